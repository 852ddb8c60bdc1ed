//! A crate without code that all tests depend on.
//!
//! Cargo enables the features that the selected packages need. Without this crate, `cargo test -p`
//! would select other features than `cargo test --workspace`, and compile nearly everything again.
//! It is only a dev-dependency, so it affects no build but that of the whole workspace. If a
//! feature is missing in its manifest, a test in `checker/tests/checker/manifests.rs` names it.
//! Features that the node needs belong into `checker/features`, on which this crate depends.
