//! The engine of `kraftig-check`, as a library for its benchmarks and for the tests of clusters.

pub mod engine;
pub mod os;
#[cfg(feature = "replay")]
pub mod runs;
