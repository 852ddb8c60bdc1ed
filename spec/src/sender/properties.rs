//! Safety properties of a producer's sender.
//!
//! The table of properties with their checks is `model/sender/invariants.rs`.

pub use crate::model::sender::invariants::{Property, Violations};
