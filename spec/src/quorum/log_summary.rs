//! A summary of the log: offsets, epochs and voters, but no records.

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use super::event::Diverging;
use super::voters::{VoterSet, VotersAt};
use crate::types::{Epoch, Offset, SnapshotId};

/// The first record of an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EpochStart {
    /// The epoch.
    pub epoch: Epoch,
    /// Its offset.
    pub start: Offset,
}

/// The end of a log, or of a part of it. Positions are ordered as votes compare logs.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position {
    /// The epoch of the last record.
    pub epoch: Epoch,
    /// The offset after it.
    pub end: Offset,
}

impl From<SnapshotId> for Position {
    fn from(SnapshotId { end, epoch }: SnapshotId) -> Self {
        Self { epoch, end }
    }
}

/// Everything about a log that elections and replication depend on: three offsets, the snapshots,
/// the voters, and Kafka's leader epoch cache.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LogSummary {
    /// The snapshot after which the log starts. None if it starts at offset 0.
    pub start: SnapshotId,
    /// The latest snapshot on disk.
    pub latest: SnapshotId,
    /// The log end offset: one more than that of the last record.
    pub end: Offset,
    /// All records before this offset are flushed.
    pub flushed: Offset,
    /// The voter sets in the log, in the snapshot before it, or from the format of the directory,
    /// by ascending offset. Empty with static voters.
    pub voters: Vec<VotersAt>,
    /// The epochs with records after the epoch of `start`, in ascending order.
    pub epochs: Vec<EpochStart>,
}

/// Returns the snapshot after which a log starts. No file stores it. `base` is the offset of the
/// log's first record, and `snapshots` are those on disk, the oldest first.
///
/// If the beginning of the log was deleted, the log starts after the oldest snapshot that is part
/// of its history. A snapshot that is not was about to replace the log; the log then starts at
/// `base`, after no existing snapshot.
pub fn begins_after(
    base: Offset,
    end: Offset,
    epochs: &[EpochStart],
    snapshots: &[SnapshotId],
) -> SnapshotId {
    let nowhere = SnapshotId { end: base, epoch: Epoch(0) };
    let Some(first) = snapshots.first().copied() else { return nowhere };
    let before = epochs.iter().rev().find(|known| known.start < first.end);
    let lies_on_it = if first.end == base {
        epochs.first().is_none_or(|next| next.epoch >= first.epoch)
    } else {
        first.end <= end && before.is_some_and(|last| last.epoch == first.epoch)
    };
    if base == Offset::ZERO || !lies_on_it { nowhere } else { first }
}

#[mutable]
impl LogSummary {
    /// Returns the epoch of the last record, which may be in the snapshot before the log. Returns 0
    /// for a new log.
    pub fn last_epoch(&self) -> Epoch {
        self.epochs.last().map_or(self.start.epoch, |last| last.epoch)
    }

    /// Returns the end of the log.
    pub fn position(&self) -> Position {
        Position { epoch: self.last_epoch(), end: self.end }
    }

    /// Returns the position at `end`, which must not be before the start of the log.
    pub(crate) fn position_at(&self, end: Offset) -> Position {
        Position { epoch: self.epoch_before(end), end }
    }

    /// Returns the largest offset up to which this log can match that of a leader.
    pub(super) fn agrees_until(&self, diverging: Diverging) -> Offset {
        let own = self.end_of_epoch(diverging.epoch);
        if own.epoch == diverging.epoch { own.end.min(diverging.end) } else { own.end }
    }

    /// Whether all records are flushed.
    pub(super) fn is_flushed(&self) -> bool {
        self.flushed == self.end
    }

    /// Returns the epoch of the last record before `end`. `end` must not be before the start of the
    /// log.
    pub(super) fn epoch_before(&self, end: Offset) -> Epoch {
        let before = self.epochs.partition_point(|known| known.start < end);
        before.checked_sub(1).map_or(self.start.epoch, |last| self.epochs[last].epoch)
    }

    /// Whether the log has a record of the snapshot's epoch where the snapshot ends. It then
    /// contains the same records as the snapshot (log matching).
    pub(super) fn contains(&self, snapshot: SnapshotId) -> bool {
        (self.start.end..=self.end).contains(&snapshot.end)
            && self.epoch_before(snapshot.end) == snapshot.epoch
    }

    /// Returns the latest epoch up to `epoch` that has records, and the offset where it ends
    /// (KIP-101, KIP-279). If there is none, returns `epoch` and the start of the log. All records
    /// in a snapshot count as records of its last epoch.
    pub fn end_of_epoch(&self, epoch: Epoch) -> Diverging {
        let after = self.epochs.partition_point(|known| known.epoch <= epoch);
        let end = self.epochs.get(after).map_or(self.end, |next| next.start);
        match after.checked_sub(1) {
            Some(floor) => Diverging { epoch: self.epochs[floor].epoch, end },
            None if (1..=epoch.0).contains(&self.start.epoch.0) => {
                Diverging { epoch: self.start.epoch, end }
            }
            None => Diverging { epoch, end },
        }
    }

    pub(crate) fn append(&mut self, epoch: Epoch, end: Offset) {
        if epoch > self.last_epoch() {
            self.epochs.push(EpochStart { epoch, start: self.end });
        }
        self.end = end;
    }

    pub(super) fn truncate(&mut self, to: Offset) {
        self.epochs.retain(|known| known.start < to);
        self.voters.retain(|known| known.end <= to);
        self.end = to;
        self.flushed = self.flushed.min(to);
    }

    /// Deletes the records that are in the snapshot `to`. They count as flushed, because the
    /// snapshot is.
    pub(crate) fn clean(&mut self, to: SnapshotId) {
        self.start = to;
        self.flushed = self.flushed.max(to.end);
        let later = self.voters.partition_point(|known| known.end <= to.end);
        if let Some(last) = later.checked_sub(1) {
            self.voters.drain(..last);
            self.voters[0].end = to.end;
        }
        self.forget_early_epochs();
    }

    /// Removes the epochs up to that of `start`, which `start` itself stands for.
    pub(super) fn forget_early_epochs(&mut self) {
        let start = self.start;
        self.epochs.retain(|known| known.epoch > start.epoch);
    }

    /// Deletes all records. The log continues after `snapshot`, which contains `voters`.
    pub(crate) fn replace(&mut self, snapshot: SnapshotId, voters: Option<VoterSet>) {
        let at_snapshot = |voters| VotersAt { end: snapshot.end, voters };
        *self = Self {
            start: snapshot,
            latest: snapshot,
            end: snapshot.end,
            flushed: snapshot.end,
            epochs: Vec::new(),
            voters: voters.map(at_snapshot).into_iter().collect(),
        };
    }
}
