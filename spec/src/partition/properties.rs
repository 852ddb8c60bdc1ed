//! Safety properties of a partition and its replicas.
//!
//! The table of properties with their checks is `model/partition/invariants.rs`.

pub use crate::model::partition::invariants::{Property, Violations};
