//! Safety properties of brokers that start, stop and fail.
//!
//! The table of properties with their checks is `model/broker/invariants.rs`.

pub use crate::model::broker::invariants::{Property, Violations};
