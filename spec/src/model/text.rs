//! Texts that the reports of several models share.

use super::set::Set;
use super::walk::name_violators;

/// Implements `Display` as `Debug`.
macro_rules! display_as_debug {
    ($name:ty) => {
        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, "{self:?}")
            }
        }
    };
}

/// Formats the number of a broker, from 1.
pub(super) fn id_text(id: Option<u8>) -> String {
    id.map_or_else(String::new, |id| (id + 1).to_string())
}

/// Formats the numbers of the bits that are set: "0+2".
pub(super) fn bits_text(mask: u8) -> String {
    let set: Vec<_> = (0..8).filter(|at| mask >> at & 1 == 1).map(|at| at.to_string()).collect();
    set.join("+")
}

/// Names the brokers that violate a property, as [`name_violators`] does.
pub(super) fn name_brokers(brokers: Set, how: &str) -> String {
    name_violators("broker", brokers.iter().map(|id| id + 1), how)
}
