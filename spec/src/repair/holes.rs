//! The holes of a log, and what may be done with a log that has some.

use std::ops::Range;

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use super::LostEnd;
use crate::types::Offset;

/// The ranges of offsets whose batches are missing or wrong. They ascend, and neither overlap nor
/// touch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Holes(Vec<Range<Offset>>);

#[mutable]
impl Holes {
    /// The value of an intact log.
    pub const NONE: Self = Self(Vec::new());

    /// Returns the ranges.
    pub fn ranges(&self) -> &[Range<Offset>] {
        &self.0
    }

    /// Whether there is no hole.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether both have a common offset.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.0.iter().any(|own| other.0.iter().any(|it| it.start < own.end && own.start < it.end))
    }

    /// Adds a range. Returns whether it has an offset that was in no hole.
    pub fn insert(&mut self, new: Range<Offset>) -> bool {
        if new.is_empty() || self.0.iter().any(|it| it.start <= new.start && new.end <= it.end) {
            return false;
        }
        let first = self.0.partition_point(|hole| hole.end < new.start);
        let after = self.0.partition_point(|hole| hole.start <= new.end);
        let merged = self
            .0
            .drain(first..after)
            .fold(new, |merged, hole| merged.start.min(hole.start)..merged.end.max(hole.end));
        self.0.insert(first, merged);
        true
    }

    /// Removes a range that is repaired, given up, or no longer in the log.
    pub fn remove(&mut self, range: &Range<Offset>) {
        if range.is_empty() {
            return;
        }
        let rest = |hole: &Range<Offset>| {
            [hole.start..hole.end.min(range.start), hole.start.max(range.end)..hole.end]
        };
        self.0 = self.0.iter().flat_map(rest).filter(|part| !part.is_empty()).collect();
    }

    /// Returns the offset at which a read from `offset` has to stop, if it would otherwise go on to
    /// `end`. `None` if `offset` is in a hole: the reader gets an error, and never the records
    /// after the hole. It would take the hole for a gap that compaction has left.
    pub fn readable_end(&self, offset: Offset, end: Offset) -> Option<Offset> {
        match self.0.iter().find(|hole| hole.end > offset) {
            Some(hole) if hole.start <= offset => None,
            Some(hole) => Some(end.min(hole.start)),
            None => Some(end),
        }
    }

    /// Whether the log may be compacted. A hole may have the records of a transaction whose marker
    /// seems to be unneeded, or those that a tombstone cancels. The repair would bring them back.
    pub fn allows_compaction(&self) -> bool {
        self.is_empty()
    }

    /// Returns where a truncation to `end` has to cut. A log cannot end in a hole, because only its
    /// last batch shows its end.
    pub fn truncation_end(&self, end: Offset) -> Offset {
        let around = self.0.iter().find(|hole| hole.start < end && end <= hole.end);
        around.map_or(end, |hole| hole.start)
    }

    /// Returns what a truncation to `end` loses, if it has to cut committed offsets below `end`.
    /// That is stored before the truncation.
    pub fn loss_by_truncation(&self, end: Offset, high_watermark: Offset) -> Option<LostEnd> {
        let lost = LostEnd { committed: high_watermark.min(end) };
        lost.is_short(self.truncation_end(end)).then_some(lost)
    }
}
