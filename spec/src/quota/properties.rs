//! Safety properties of quotas.
//!
//! The table of properties with their checks is `model/quota/invariants.rs`.

pub use crate::model::quota::invariants::{Property, Violations};
