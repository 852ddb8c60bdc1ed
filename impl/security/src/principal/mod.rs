//! The names of principals that authenticate by certificates.

mod distinguished_name;
mod replacement;
mod rules;

pub(crate) use distinguished_name::{CanonicalName, canonical, rfc2253};
pub use rules::{MappingRules, NoMatchingRule};
