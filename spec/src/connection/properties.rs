//! Safety properties of a connection.
//!
//! The table of properties with their checks is `model/connection/invariants.rs`.

pub use crate::model::connection::invariants::{Property, Violations};
