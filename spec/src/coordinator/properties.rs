//! Safety properties of a coordinator.
//!
//! The table of properties with their checks is `model/coordinator/invariants.rs`.

pub use crate::model::coordinator::invariants::{Property, Violations};
