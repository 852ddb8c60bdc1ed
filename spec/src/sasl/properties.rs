//! Safety properties of the authentication.
//!
//! The table of properties with their checks is `model/sasl/invariants.rs`.

pub use crate::model::sasl::invariants::{Property, Violations};
