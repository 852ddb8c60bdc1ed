//! Texts that the reports of several models share.

use super::diagram::Lane;
use super::metadata::Leadership;
use super::set::Set;
use super::system::Fields;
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
pub(crate) fn id_text(id: Option<u8>) -> String {
    id.map_or_else(String::new, |id| (id + 1).to_string())
}

/// Formats the numbers of the bits that are set: "0+2".
pub(crate) fn bits_text(mask: u8) -> String {
    let set: Vec<_> = (0..8).filter(|at| mask >> at & 1 == 1).map(|at| at.to_string()).collect();
    set.join("+")
}

/// Names the brokers that violate a property, as [`name_violators`] does.
pub(crate) fn name_brokers(brokers: Set, how: &str) -> String {
    name_violators("broker", brokers.iter().map(|id| id + 1), how)
}

/// Joins the texts of some items.
pub(crate) fn join(items: impl IntoIterator<Item = impl ToString>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}

/// Formats a value, or returns an empty text.
pub(crate) fn text(value: Option<impl ToString>) -> String {
    value.map_or_default(|value| value.to_string())
}

/// Formats a number with its noun: "no records", "1 record", "2 records".
pub(crate) fn counted(count: u8, one: &str, several: &str) -> String {
    match count {
        0 => format!("no {several}"),
        1 => format!("1 {one}"),
        count => format!("{count} {several}"),
    }
}

/// The lanes of brokers, and the controller's after them.
pub(crate) fn cluster_lanes(brokers: u8) -> Vec<Lane> {
    let brokers = (1..=brokers).map(|id| Lane::node(format!("broker {id}")));
    brokers.chain([Lane::node("controller")]).collect()
}

/// The controller's fields for a partition, with its leader epoch if the model has one.
pub(crate) fn partition_fields(partition: Leadership, epoch: Option<i8>) -> Fields {
    let leader = partition.leader.map_or_else(|| "none".to_owned(), |id| id_text(Some(id)));
    vec![
        ("leader", leader),
        ("epoch", text(epoch)),
        ("isr", partition.isr.text()),
        ("elr", partition.elr.text()),
        ("last leader", id_text(partition.last_known)),
    ]
}
