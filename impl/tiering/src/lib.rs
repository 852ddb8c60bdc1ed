//! The objects of tiered segments, and the interface of their stores.
//!
//! This crate depends on no other one of the workspace, so it is compiled only once.

mod store;

pub use store::{Failure, MIN_PART_BYTES, Parts, Reply, Store, StoreError};
