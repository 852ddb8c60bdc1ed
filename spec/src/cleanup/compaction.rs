//! Compaction: which batches and records stay.
//!
//! Tombstones and markers go in two passes (KIP-534). The first one gives their batch a *delete
//! horizon*, `delete.retention.ms` ahead. A pass after that time purges them.

use std::ops::Range;

use kraftig_mutable::mutable;

use super::transactions::Transactions;
use crate::producer::AbortedTransaction;
use crate::types::{Epoch, Offset};

/// Returns the offset below which a log may be compacted. A record must not be removed because of a
/// later one that is aborted, truncated, or lost with the power.
#[mutable]
pub fn compactable_end(last_stable: Offset, flushed: Offset) -> Offset {
    last_stable.min(flushed)
}

/// Returns the offset at which a leader epoch begins in a log with the offsets `log`, if its first
/// batch is appended at `base_offset`.
///
/// The first epoch of a copy begins at the log start offset, also if a compaction has removed the
/// records there. Older epochs would otherwise seem to end at the first batch, and a former leader
/// would keep its diverged records below it.
#[mutable]
pub fn epoch_start(base_offset: Offset, log: Range<Offset>) -> Offset {
    // The batch at offset 0 begins an epoch, so it is never removed.
    let may_start_in_gap = log.is_empty() && log.start > Offset::ZERO;
    if may_start_in_gap { base_offset.min(log.start) } else { base_offset }
}

/// What a batch contains, or contained before a compaction has emptied it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Content {
    /// Records outside of a transaction.
    Plain,
    /// Records of a transaction.
    Transactional,
    /// A marker that commits.
    Commit,
    /// A marker that aborts.
    Abort,
    /// Another control batch, or one whose marker was removed.
    OtherControl,
}

impl Content {
    /// Whether this is a control batch.
    pub fn is_control(self) -> bool {
        !matches!(self, Self::Plain | Self::Transactional)
    }
}

/// The header of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Batch {
    /// The offset after its last record, before any was removed.
    pub end: Offset,
    /// The epoch of the leader that appended it, or -1 in message formats 0 and 1.
    pub leader_epoch: Epoch,
    /// Its producer, or -1.
    pub producer_id: i64,
    /// What it contains.
    pub content: Content,
    /// Whether it has no records any more.
    pub is_empty: bool,
    /// The time from which its tombstones or its marker may be purged, in ms.
    pub delete_horizon: Option<i64>,
}

/// A record in a batch that is not a control batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Record {
    /// Its offset.
    pub offset: Offset,
    /// Whether it has a key.
    pub has_key: bool,
    /// Whether it has no value.
    pub is_tombstone: bool,
    /// The offset of the last record with its key in the dirty part of the log, if there is one.
    pub latest: Option<Offset>,
}

/// What a compaction does with a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BatchFate {
    /// What happens to its records. `None` if each has its [own fate](Pass::record).
    pub records: Option<RecordFate>,
    /// Whether its header stays if no record does.
    pub keeps_header: bool,
    /// The transaction that its marker aborts, if the index of aborted transactions still needs it.
    pub aborted: Option<AbortedTransaction>,
}

/// What a compaction does with a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordFate {
    /// It is removed.
    Goes,
    /// It stays.
    Stays,
    /// It stays, and its batch gets a delete horizon.
    StaysUntilHorizon,
}

/// One compaction, which passes the batches of a log from the first one on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Pass {
    transactions: Transactions,
    keys_end: Offset,
    purge_limit: Offset,
    now: i64,
    /// The leader epoch of the previous batch.
    leader_epoch: Epoch,
    purged: Option<Offset>,
}

#[mutable]
impl Pass {
    /// Begins a compaction at the time `now`, which knows the keys of the dirty part up to
    /// `keys_end`. It purges nothing from the
    /// [`purge_limit`](crate::partition::Replica::purge_limit) on.
    pub fn new(
        transactions: Transactions,
        keys_end: Offset,
        purge_limit: Offset,
        now: i64,
    ) -> Self {
        Self { transactions, keys_end, purge_limit, now, leader_epoch: Epoch(-1), purged: None }
    }

    /// Decides about the next batch. `is_needed` is whether its header has to stay for the state of
    /// its producer, or for the end of the compaction.
    pub fn batch(&mut self, batch: &Batch, is_needed: bool) -> BatchFate {
        // A replica that copies this log learns from the batches where each epoch begins. Without
        // that, it would take the diverged records of a former leader for those of an older epoch.
        let begins_epoch =
            batch.leader_epoch >= Epoch(0) && batch.leader_epoch != self.leader_epoch;
        self.leader_epoch = batch.leader_epoch;
        let (is_void, aborted) = self.transactions.pass(batch);
        let records = match (batch.content.is_control(), is_void) {
            _ if batch.is_empty => Some(RecordFate::Goes),
            (false, false) => None,
            (false, true) => Some(RecordFate::Goes),
            (true, false) => Some(RecordFate::Stays),
            (true, true) => Some(self.purge_if_due(batch)),
        };
        BatchFate { records, keeps_header: is_needed || begins_epoch, aborted }
    }

    /// Decides about a record of the current batch.
    #[inline]
    pub fn record(&mut self, batch: &Batch, record: Record) -> RecordFate {
        let is_replaced = record.latest.is_some_and(|latest| latest > record.offset);
        if record.offset >= self.keys_end {
            // The earlier records of its key may still be there.
            RecordFate::Stays
        } else if !record.has_key || is_replaced {
            RecordFate::Goes
        } else if record.is_tombstone {
            self.purge_if_due(batch)
        } else {
            RecordFate::Stays
        }
    }

    /// Decides about a tombstone or a marker that cancels nothing in this log any more.
    #[inline]
    fn purge_if_due(&mut self, batch: &Batch) -> RecordFate {
        let Some(horizon) = batch.delete_horizon else { return RecordFate::StaysUntilHorizon };
        if self.now < horizon || batch.end > self.purge_limit {
            return RecordFate::Stays;
        }
        self.purged = Some(batch.end);
        RecordFate::Goes
    }

    /// Returns the end of the last batch that has lost a tombstone or marker since the last call.
    /// The log has to [store that](crate::partition::Replica::to_store_for_purge) before it uses
    /// the result.
    pub fn take_purged(&mut self) -> Option<Offset> {
        self.purged.take()
    }
}
