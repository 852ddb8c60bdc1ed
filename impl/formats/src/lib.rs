//! Converts the records that a cluster stores between the types of the cores (`kraftig-spec`) and
//! Kafka's bytes (`kraftig-wire`).
//!
//! The server writes these records, and the replay of its traces reads them. This crate lies below
//! both, so the checker does not have to build the server.

pub mod groups;
pub mod metadata;
#[cfg(feature = "mutants")]
pub mod mutant;
mod pattern;
pub mod remote_log;

pub use pattern::is_regex;
