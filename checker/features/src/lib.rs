//! A crate without code that checker and simulator depend on.
//!
//! Cargo enables the features that the selected packages need. Without this crate, the build of the
//! checker would compile many crates again that the node's build has compiled, and that of the
//! simulator would compile the models again. If a feature is missing in its manifest, a test in
//! `tests/test_budget.py` names it.
