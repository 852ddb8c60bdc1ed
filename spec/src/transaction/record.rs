//! The record of a transactional id: the fields of Kafka's `TransactionLogValue`. The caller
//! encodes it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::TopicPartition;
use super::state::Producer;

/// The value of a transactional id's record.
///
/// Version 0 of the record has neither `previous_producer_id` nor `next_producer_id` nor
/// `client_version`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Value {
    /// The current producer: `ProducerId` and `ProducerEpoch`. While a transaction ends, its
    /// markers have this id and epoch.
    pub producer: Producer,
    /// The producer id of the previous record, or -1.
    pub previous_producer_id: i64,
    /// The producer id after the end of the transaction, or -1 if it stays the same.
    pub next_producer_id: i64,
    /// `transaction.timeout.ms` of the producer.
    pub timeout_ms: i32,
    /// `TransactionStatus`.
    pub state: State,
    /// The transaction's partitions. Written as null in [`State::Empty`].
    pub partitions: BTreeSet<TopicPartition>,
    /// The time of the record, in milliseconds since 1970.
    pub updated: i64,
    /// The start of the transaction, in milliseconds since 1970, or else -1 or [`Value::RENEWED`].
    pub started: i64,
    /// `ClientTransactionVersion`: 2 if the end of a transaction gives the producer a new epoch.
    pub client_version: i16,
}

/// The state of a transaction.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "camelCase")]
pub enum State {
    /// The producer has not begun a transaction.
    #[default]
    Empty,
    /// The transaction is open.
    Ongoing,
    /// The transaction is committed, but some partitions lack their marker.
    PrepareCommit,
    /// The transaction is aborted, but some partitions lack their marker.
    PrepareAbort,
    /// The transaction is committed in all partitions.
    CompleteCommit,
    /// The transaction is aborted in all partitions.
    CompleteAbort,
    /// The transactional id is being deleted. Kafka defines this state, but never writes it.
    Dead,
    /// The producer is being fenced. Kafka defines this state, but never writes it.
    PrepareEpochFence,
}

impl State {
    /// All states, by their numbers in the record.
    pub const ALL: [Self; 8] = [
        Self::Empty,
        Self::Ongoing,
        Self::PrepareCommit,
        Self::PrepareAbort,
        Self::CompleteCommit,
        Self::CompleteAbort,
        Self::Dead,
        Self::PrepareEpochFence,
    ];

    /// The state's number in the record.
    pub fn id(self) -> i8 {
        self as i8
    }

    /// Returns the state with this number.
    pub fn from_id(id: i8) -> Option<Self> {
        Self::ALL.get(usize::try_from(id).ok()?).copied()
    }

    /// The state's name in `DescribeTransactions` and `ListTransactions`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::PrepareCommit => "PrepareCommit",
            Self::PrepareAbort => "PrepareAbort",
            Self::CompleteCommit => "CompleteCommit",
            Self::CompleteAbort => "CompleteAbort",
            Self::Dead => "Dead",
            Self::PrepareEpochFence => "PrepareEpochFence",
        }
    }

    /// Whether the transaction has ended, but some partitions lack their marker.
    pub fn is_prepared(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::PrepareAbort)
    }
}

impl Value {
    /// `started` in [`State::Empty`], if the producer with the previous epoch has requested this
    /// one. Kafka takes it for no time, like -1, and then fences a retry of that request.
    pub const RENEWED: i64 = -2;

    /// Returns the producer after the end of the transaction.
    pub(crate) fn successor(&self) -> Producer {
        if self.next_producer_id < 0 {
            self.producer
        } else {
            Producer { id: self.next_producer_id, epoch: 0 }
        }
    }

    /// Returns the producer's id and epoch before its last request changed them. It may retry with
    /// them, as the response may be lost.
    pub(super) fn former(&self) -> Option<Producer> {
        let has_changed = match self.state {
            State::Empty => self.started == Self::RENEWED,
            State::Ongoing => false,
            _ => self.client_version >= 2,
        };
        if !has_changed {
            None
        } else if self.producer.epoch > 0 {
            Some(Producer { id: self.producer.id, epoch: self.producer.epoch - 1 })
        } else if self.previous_producer_id != self.producer.id {
            Some(Producer { id: self.previous_producer_id, epoch: Producer::LAST_EPOCH })
        } else {
            None
        }
    }
}
