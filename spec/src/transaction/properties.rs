//! Safety properties of transactional ids, their producers and partitions.

use super::TopicPartition;
use super::record::State;
use super::state::{Producer, Transaction};

properties! {
    /// A property of a state or of a step.
    pub enum Property: u8 {
        /// A transaction is committed in all of its partitions or in none, as reported to its
        /// producer.
        AllOrNothing,
        /// A transaction is committed only if its own producer requested that.
        CommitsAreWanted,
        /// The coordinator will end every transaction that is open in a partition.
        OpenIsKnown,
        /// Once a newer producer writes, no older one does.
        OneWriter,
        /// A request of a replaced producer changes nothing.
        FormerChangesNothing,
        /// The log contains every epoch that a producer received.
        GivenIsWritten,
    }
}

/// Whether the coordinator will send the partition a marker for what this producer id has written to it.
pub fn will_hear(transaction: &Transaction, producer_id: i64, partition: &TopicPartition) -> bool {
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
