//! Safety properties of transactional ids, their producers and partitions.
//!
//! The table of properties with their checks is `model/transaction/invariants.rs`.

use super::TopicPartition;
use super::record::State;
use super::state::{Producer, Transaction};

pub use crate::model::transaction::invariants::{Property, Violations};

/// Whether the coordinator will send the partition a marker for what this producer id has written
/// to it.
pub fn will_get_marker(
    transaction: &Transaction,
    producer_id: i64,
    partition: &TopicPartition,
) -> bool {
    transaction.value().is_some_and(|value| {
        let is_ongoing = value.state == State::Ongoing || value.state.is_prepared();
        value.producer.id == producer_id
            && is_ongoing
            && transaction.partitions().any(|it| it == partition)
    })
}

/// Whether another producer has replaced this one.
pub fn is_replaced(transaction: &Transaction, producer: Producer) -> bool {
    transaction.value().is_none_or(|value| {
        let known = [Some(value.producer), Some(value.successor()), transaction.former];
        !known.contains(&Some(producer))
    })
}

aliases_of!(will_get_marker);
