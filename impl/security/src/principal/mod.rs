//! The names of principals that authenticate by certificates.

mod replacement;
mod rules;

pub use rules::{MappingRules, NoMatchingRule};
