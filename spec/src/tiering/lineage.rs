//! Which remote segments have the records of a log.

use std::ops::Range;

use super::segment::{RemoteSegment, intersection};
use crate::types::Offset;

/// The offsets and leader epochs of a replica's log.
///
/// After an unclean election, the store has segments of several histories. Two logs with the same
/// epoch at an offset are equal up to it, so the epochs tell them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lineage<'a> {
    /// The leader epochs and their first offsets, from the log start offset on.
    pub epochs: &'a [(i32, i64)],
    /// The log start offset.
    pub start: Offset,
    /// The first offset on the disk. It is not below `start`.
    pub local_start: Offset,
    /// The log end offset.
    pub end: Offset,
}

impl Lineage<'_> {
    /// Returns the offset up to which a segment has the records of this log. That is below its end
    /// if this log is shorter, or continues differently.
    pub fn common_end(&self, segment: &RemoteSegment) -> Option<Offset> {
        let common = |(epoch, offsets)| intersection(&offsets, &self.offsets_of(epoch)?);
        segment.runs().rev().find_map(common).map(|offsets| offsets.end)
    }

    /// Whether a segment is finished, and all its records are those of this log. Only such a
    /// segment replaces local ones: a new replica needs the producers at its end.
    pub fn includes(&self, segment: &RemoteSegment) -> bool {
        segment.is_finished() && self.common_end(segment) == Some(segment.offsets.end)
    }

    /// Whether a leader may report the end of `epoch`, or compare a follower's log with it.
    ///
    /// Without the epochs of its remote records, each earlier epoch seems to end where its first
    /// one begins. A follower would keep diverged records below that offset, and continue behind
    /// them if that is on the leader's disk. So the leader waits until its epochs are
    /// [completed](super::Catalog::completed_epochs), or its log starts behind those records.
    pub fn knows_end_of(&self, epoch: i32, leader_epoch: i32) -> bool {
        let missing = self.without_epochs();
        let first_epoch = self.epochs.first().map_or(leader_epoch, |(first, _)| *first);
        missing.is_empty() || missing.end < self.local_start || !(0..first_epoch).contains(&epoch)
    }

    /// Returns the offsets of a leader epoch.
    pub(super) fn offsets_of(&self, epoch: i32) -> Option<Range<Offset>> {
        let index = self.epochs.binary_search_by_key(&epoch, |(epoch, _)| *epoch).ok()?;
        let next = self.epochs.get(index + 1).map_or(self.end, |(_, next)| Offset(*next));
        Some(Offset(self.epochs[index].1)..next.min(self.end))
    }

    /// Returns the offsets in the store whose leader epochs this log lacks. It has lost the file of
    /// its epochs, or Kafka has not completed its start as a new replica.
    pub(super) fn without_epochs(&self) -> Range<Offset> {
        let first = self.epochs.first().map_or(self.end, |(_, start)| Offset(*start));
        self.start..first.min(self.local_start)
    }

    /// Returns the leader epochs of `offsets`, and their first offsets among them.
    pub(super) fn epochs_in(&self, offsets: &Range<Offset>) -> Vec<(i32, i64)> {
        let entry = |(epoch, _): &(i32, i64)| {
            Some((*epoch, intersection(offsets, &self.offsets_of(*epoch)?)?.start.0))
        };
        self.epochs.iter().filter_map(entry).collect()
    }
}
