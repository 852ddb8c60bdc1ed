//! Safety properties of share groups.
//!
//! The table of properties with their checks is `model/share/invariants.rs`.

pub use crate::model::share::invariants::{Property, Violations};
