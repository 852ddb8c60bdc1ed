//! Idempotent and transactional producers of a partition (KIP-98, 360, 890): the expected sequence
//! numbers, the open transactions and the last stable offset.
//!
//! All of this state except the verifications follows from the batches in the log, so followers
//! have it too, and it is restored after a crash. The leader validates before it appends:
//! [`State::check`] for a batch, [`State::take_marker`] for the marker that ends a transaction.
//! [`State::append`] and [`State::end`] apply what is in the log without validation.
//! [`State::continues`] validates a batch whose predecessor is not in the log yet.
//!
//! **Verification.** The first batch of a transaction is appended only after the transaction
//! coordinator has confirmed that the partition belongs to the transaction. Otherwise the
//! transaction would stay open in the partition forever. The leader calls [`State::verify`], sends
//! a request to the coordinator, and appends with the [`Guard`] that it received. A marker
//! invalidates the guard, so a response from before the marker cannot open a transaction after it.

mod clients;
mod log;
#[cfg(feature = "mutants")]
pub mod mutant;
pub(crate) mod state;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

pub use clients::{needs_new_epoch, reuses_sequences};
pub use log::{Entry, aborted_in, is_usable_snapshot};
pub use state::State;

/// Number of batches per producer that are remembered to detect duplicates.
pub const REMEMBERED_BATCHES: usize = 5;

/// The `transaction.version` from which on each transaction has its own epoch: a marker's epoch is
/// that of the transaction's batches plus 1.
pub const EPOCH_PER_TRANSACTION: i8 = 2;

/// The producers of a partition by producer id.
pub type Producers = BTreeMap<i64, Producer>;

/// The state of a producer in a partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Producer {
    /// The producer's epoch.
    pub epoch: i16,
    /// The last batches, oldest first; at most [`REMEMBERED_BATCHES`]. Empty after a marker with a
    /// new epoch.
    pub batches: VecDeque<ProducedBatch>,
    /// The timestamp of the last append, in ms.
    pub last_timestamp: i64,
    /// The epoch of the transaction coordinator that ended the last transaction, or -1.
    pub coordinator_epoch: i32,
    /// The first offset of the open transaction, or -1.
    pub current_transaction_first_offset: i64,
}

/// A batch that a producer has appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ProducedBatch {
    /// The sequence number of the last record.
    pub last_sequence: i32,
    /// The offset of the last record.
    pub last_offset: i64,
    /// The last offset minus the first.
    pub offset_delta: i32,
    /// The largest timestamp, in ms.
    pub timestamp: i64,
}

impl ProducedBatch {
    /// The sequence number of the first record. Sequence numbers wrap from `i32::MAX` to 0.
    pub fn first_sequence(&self) -> i32 {
        let first = i64::from(self.last_sequence) - i64::from(self.offset_delta);
        if first >= 0 { first as i32 } else { (first + i64::from(i32::MAX) + 1) as i32 }
    }

    /// The offset of the first record.
    pub fn first_offset(&self) -> i64 {
        self.last_offset - i64::from(self.offset_delta)
    }
}

/// The fields of a record batch that producer state depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Batch {
    /// The producer's id.
    pub producer_id: i64,
    /// The producer's epoch.
    pub epoch: i16,
    /// The sequence number of the first record.
    pub first_sequence: i32,
    /// The last offset minus the first.
    pub offset_delta: i32,
    /// The largest timestamp, in ms.
    pub timestamp: i64,
    /// Whether the batch belongs to a transaction.
    pub is_transactional: bool,
}

impl Batch {
    /// The sequence number of the last record. Sequence numbers wrap from `i32::MAX` to 0.
    /// Committed offsets have none: -1.
    pub fn last_sequence(&self) -> i32 {
        if self.first_sequence < 0 {
            return self.first_sequence;
        }
        ((i64::from(self.first_sequence) + i64::from(self.offset_delta)) & i64::from(i32::MAX))
            as i32
    }
}

/// The control record that ends a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Marker {
    /// The id of the transaction's producer.
    pub producer_id: i64,
    /// The producer's epoch.
    pub epoch: i16,
    /// Whether the transaction is aborted; otherwise it is committed.
    pub aborts: bool,
    /// The epoch of the transaction coordinator.
    pub coordinator_epoch: i32,
    /// The time of the marker, in ms.
    pub timestamp: i64,
}

/// An aborted transaction in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AbortedTransaction {
    /// The producer's id.
    pub producer_id: i64,
    /// The offset of the transaction's first record.
    pub first_offset: i64,
    /// The offset of the marker.
    pub last_offset: i64,
    /// The last stable offset after the marker.
    pub last_stable_offset: i64,
}

/// The sender of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Origin {
    /// A producer, which assigns sequence numbers.
    Producer,
    /// A group coordinator that writes the offsets committed by a producer. They have no sequence
    /// numbers.
    GroupCoordinator,
}

/// Identifies a verification. A batch with a valid guard was verified after the last marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Guard(pub(crate) u64);

impl Guard {
    /// Allows any transaction, for partitions without verification
    /// (`transaction.partition.verification.enable=false`).
    pub const UNVERIFIED: Self = Self(0);
}

/// The position of a batch in its producer's sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    /// The next batch.
    Next,
    /// A batch that is already in the log.
    Duplicate(ProducedBatch),
}

/// The reason why a batch or a marker is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Refusal {
    /// Its epoch is outdated: `INVALID_PRODUCER_EPOCH`.
    FormerEpoch,
    /// A preceding batch is missing, or the batch is older than the remembered ones:
    /// `OUT_OF_ORDER_SEQUENCE_NUMBER`.
    OutOfOrder,
    /// Its transaction is neither open here nor verified, or it has none while one is open:
    /// `INVALID_TXN_STATE`.
    NotInTransaction,
    /// A newer coordinator has ended a transaction of the producer:
    /// `TRANSACTION_COORDINATOR_FENCED`.
    FormerCoordinator,
    /// It has sequence numbers of a transaction that has ended, so it is either late or has other
    /// records: `UNKNOWN_PRODUCER_ID`, after which clients abort and take a new epoch.
    SequenceOfEndedTransaction,
}
