//! The manifest of a partition: what its files have to contain, and which damage is known.
//!
//! A missing segment looks like the work of compaction or retention, and the checksum of a batch
//! covers neither its offset nor its leader epoch. The manifest tells the difference. It must never
//! list more than a crash leaves, so:
//!
//! * A segment is listed after it is complete and flushed, with its name and that of the next one.
//! * Its entry is removed, durably, before a truncation or a compaction changes its files.
//! * The local start and the log start offset are stored before a segment is deleted.
//!
//! The metadata log has no manifest.

mod format;
mod store;

use std::ops::Range;

use kraftig_spec::repair::{Holes, LostEnd};

use crate::damage::typed;
use crate::transactions::Checksum;

pub(crate) use store::Current;
pub use store::ManifestWrite;

/// The name of the manifest in the directory of a partition. Kafka and earlier releases delete a
/// file with this name when they open the log, so they never leave an outdated one.
pub const MANIFEST: &str = "09223372036854775807.index.deleted";

/// The content of a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Manifest {
    /// The local start: the first offset in the files.
    pub(crate) start: i64,
    /// The log start offset, if it is lower. The offsets up to `start` are in tiered storage.
    pub(crate) log_start: Option<i64>,
    /// If this is set, the log is empty at this offset, whatever its other files contain. It is
    /// never set in the manifest of an open log.
    pub(crate) restart_at: Option<i64>,
    pub(crate) lost_end: Option<LostEnd>,
    /// The recovery point before the end was lost. The high watermark is stored less often, so
    /// clients may have seen the offsets up to here.
    pub(crate) was_flushed: Option<i64>,
    /// The first segment whose producers and transactions were replayed across a hole, or without
    /// the remote batches of an aborted transaction.
    pub(crate) lacks_producers: Option<i64>,
    /// The last offset at which the leader epoch has decreased. The stored epochs may contradict
    /// earlier batches.
    pub(crate) epochs_from: Option<i64>,
    /// Some of the complete segments, ascending.
    pub(crate) segments: Vec<Entry>,
    pub(crate) holes: Holes,
}

/// A complete segment as it was written. Damage does not change its entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) base: i64,
    /// The base offset of the next segment.
    pub(crate) end: i64,
    pub(crate) size: u32,
    /// See [`digest_of`](crate::damage::digest_of).
    pub(crate) digest: Option<u32>,
    /// -1 if no batch has a timestamp.
    pub(crate) largest_timestamp: i64,
    /// Whether each of its offsets is in a batch of magic 2.
    pub(crate) is_dense: bool,
    /// Its `.txnindex`.
    pub(crate) aborted: Checksum,
}

impl Manifest {
    /// Returns the manifest of an intact log without listed segments.
    pub(crate) const fn new(start: i64) -> Self {
        Self {
            start,
            log_start: None,
            restart_at: None,
            lost_end: None,
            was_flushed: None,
            lacks_producers: None,
            epochs_from: None,
            segments: Vec::new(),
            holes: Holes::NONE,
        }
    }

    pub(crate) fn has_damage(&self) -> bool {
        !self.holes.is_empty() || self.lost_end.is_some() || self.lacks_producers.is_some()
    }

    /// Returns the entry of the segment at `base`.
    pub(crate) fn entry(&self, base: i64) -> Option<&Entry> {
        let index = self.segments.binary_search_by_key(&base, |entry| entry.base).ok()?;
        Some(&self.segments[index])
    }

    /// Adds an entry, or replaces the one with its base offset.
    pub(crate) fn list(&mut self, new: Entry) {
        match self.segments.binary_search_by_key(&new.base, |entry| entry.base) {
            Ok(index) => self.segments[index] = new,
            Err(index) => self.segments.insert(index, new),
        }
    }

    /// Removes the entries of the segments with these base offsets.
    pub(crate) fn unlist(&mut self, bases: &Range<i64>) {
        self.segments.retain(|entry| !bases.contains(&entry.base));
    }

    /// Sets the log start offset and the local start.
    pub(crate) fn set_starts(&mut self, log_start: i64, start: i64) {
        self.log_start = Some(log_start);
        self.start_at(start);
    }

    /// Sets the local start, and removes what is before it. A lower log start offset stays.
    pub(crate) fn start_at(&mut self, start: i64) {
        self.start = start;
        self.log_start = self.log_start.filter(|log_start| *log_start < start);
        self.segments.retain(|entry| entry.end > start);
        self.holes.remove(&typed(&(i64::MIN..start)));
    }

    /// Adds the part of `hole` that is in the log. Returns it, unless it was known.
    pub(crate) fn add_hole(&mut self, hole: &Range<i64>) -> Option<Range<i64>> {
        let hole = hole.start.max(self.start)..hole.end;
        self.holes.insert(typed(&hole)).then_some(hole)
    }

    /// Returns the offsets of the segments that are missing before the last of those at `bases`.
    /// Segments have to begin at both ends of each entry, and one has to contain the start.
    pub(crate) fn missing(&self, bases: &[i64]) -> Vec<Range<i64>> {
        let Some(last) = bases.last() else { return Vec::new() };
        let listed = self.segments.iter().flat_map(|entry| [entry.base, entry.end]);
        let mut all: Vec<i64> = listed.filter(|base| base < last).collect();
        all.extend_from_slice(bases);
        if all.iter().all(|base| *base > self.start) {
            all.push(self.start);
        }
        all.sort_unstable();
        all.dedup();
        let segments = all.windows(2).map(|pair| pair[0]..pair[1]);
        segments.filter(|segment| bases.binary_search(&segment.start).is_err()).collect()
    }
}
