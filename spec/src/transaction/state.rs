//! The state of a transactional id, and its context.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::TopicPartition;
use super::record::{State, Value};

/// A producer: its id, and the epoch that distinguishes it from its predecessors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Producer {
    /// `producerId`.
    pub id: i64,
    /// `producerEpoch`.
    pub epoch: i16,
}

impl Producer {
    /// The last epoch in which a producer writes. The markers that fence it need one more; then it
    /// gets another id.
    pub const LAST_EPOCH: i16 = i16::MAX - 1;

    pub(super) fn is_exhausted(self) -> bool {
        self.epoch >= Self::LAST_EPOCH
    }
}

/// The state of a transactional id. The default is one that does not exist.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Transaction {
    /// The value of the last record.
    pub(crate) value: Option<Value>,
    /// The producer's previous id and epoch, if it may not have received the current ones.
    pub(crate) former: Option<Producer>,
    /// The partitions that still lack a marker for the end of the transaction.
    pub(crate) unmarked: BTreeSet<TopicPartition>,
}

impl Transaction {
    /// Whether the transactional id does not exist and can be removed.
    pub fn is_gone(&self) -> bool {
        self.value.is_none()
    }

    /// Returns the value of the last record, for listing and describing transactions.
    pub fn value(&self) -> Option<&Value> {
        self.value.as_ref()
    }

    /// Returns the partitions of the transaction. While it ends, only those that lack their marker.
    pub fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        let ongoing = self.value.as_ref().filter(|value| value.state == State::Ongoing);
        ongoing.map_or(&self.unmarked, |value| &value.partitions).iter()
    }
}

/// What a transactional id depends on besides its state and events.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The node's configuration.
    pub config: &'a Config,
    /// Milliseconds since 1970.
    pub now: i64,
    /// The leader epoch of the partition of `__transaction_state`.
    pub coordinator_epoch: i32,
    /// The cluster's `transaction.version`.
    pub version: i16,
    /// An unused producer id. It is consumed if the first effect is
    /// [`super::Effect::TakeProducerId`].
    pub producer_id: Option<i64>,
    /// Whether this record fits into the log.
    pub fits: &'a dyn Fn(&Value) -> bool,
}

/// The configuration keys that transactions use. Names and defaults are Kafka's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "each is the key of its name")]
pub struct Config {
    pub transaction_max_timeout_ms: i32,
    pub transactional_id_expiration_ms: i64,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            transaction_max_timeout_ms: 15 * 60_000,
            transactional_id_expiration_ms: 7 * 24 * 3_600_000,
        }
    }
}
