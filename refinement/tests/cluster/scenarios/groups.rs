//! Scenarios.

scenarios! {}
