//! Batches of a remote segment in memory.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::{AbortedTransaction, ReadSlice};
use kraftig_spec::tiering::{Lineage, RemoteSegment};
use kraftig_wire::batch::HEADER_SIZE;

/// The leader epoch of a replica, and the number of its truncations. While they are the same, its
/// log only grows, so its transactions keep their results.
pub(crate) type Generation = (i32, u64);

/// Complete and verified batches of one remote segment.
#[derive(Debug)]
pub(crate) struct Window {
    pub(crate) segment: Arc<RemoteSegment>,
    /// That of the replica when the download began.
    pub(crate) generation: Generation,
    /// The offsets for which it has all batches. Never empty, but there may be no batch.
    pub(crate) offsets: Range<i64>,
    pub(crate) bytes: Bytes,
    /// The offset and the position in `bytes` after each batch.
    pub(crate) ends: Vec<(i64, usize)>,
    /// The position in the segment after the last batch.
    pub(crate) next_position: u64,
    /// The aborted transactions with records before `stable_end`, in the order of their markers.
    pub(crate) aborted: Vec<AbortedTransaction>,
    pub(crate) stable_end: i64,
}

/// A read below the local start.
#[derive(Clone, Copy, Debug)]
pub(in crate::storage) struct Query {
    pub(in crate::storage) offset: i64,
    /// The end of the records that the reader may see.
    pub(in crate::storage) end: i64,
    pub(in crate::storage) max_bytes: usize,
    pub(in crate::storage) min_one_batch: bool,
    pub(in crate::storage) lists_aborted: bool,
}

/// The result of a read from a window. The default has no records.
#[derive(Debug, Default)]
pub(in crate::storage) struct Served {
    pub(in crate::storage) slice: Option<ReadSlice>,
    /// The number of visible bytes in the window, from the offset on.
    pub(in crate::storage) available: usize,
    /// Whether there are visible records after the window.
    pub(in crate::storage) continues: bool,
    pub(in crate::storage) aborted: Vec<AbortedTransaction>,
    /// The time since their download was requested, if the records are omitted until then.
    pub(in crate::storage) pending_for: Option<Duration>,
    /// Whether one of the batches has the size of a header.
    pub(in crate::storage) may_have_empty_batch: bool,
    /// Whether the slice ends with the last batch of the window.
    pub(super) is_last: bool,
}

impl Window {
    /// Whether it has the records of `log` from `offset` on.
    pub(super) fn has(&self, offset: i64, log: Lineage<'_>, generation: Generation) -> bool {
        self.generation == generation
            && self.offsets.contains(&offset)
            && log.common_end(&self.segment).is_some_and(|end| end.0 >= self.offsets.end)
    }

    /// Whether one of its batches ends after `offset`.
    pub(super) fn has_batch_from(&self, offset: i64) -> bool {
        self.ends.last().is_some_and(|(next, _)| *next > offset)
    }

    /// Returns `None` if the reader needs aborted transactions that were not collected.
    pub(super) fn read(&self, query: Query) -> Option<Served> {
        let count_before = |end: i64| self.ends.partition_point(|(next, _)| *next <= end);
        let (first, visible) = (count_before(query.offset), count_before(query.end));
        if visible <= first {
            return Some(Served::default());
        }
        let stable = if query.lists_aborted { count_before(self.stable_end) } else { visible };
        let readable = self.ends.get(first..visible.min(stable)).filter(|it| !it.is_empty())?;
        let from = self.ends[..first].last().map_or(0, |(_, position)| *position);
        let fitting = readable.partition_point(|(_, to)| to - from <= query.max_bytes);
        let count = fitting.max(usize::from(query.min_one_batch));
        let mut served = Served {
            available: self.ends[visible - 1].1 - from,
            continues: query.end > self.offsets.end,
            is_last: first + count == self.ends.len(),
            ..Served::default()
        };
        if let Some(&(next, to)) = readable[..count].last() {
            served.slice = ReadSlice::from_bytes(self.bytes.slice(from..to));
            let mut start = from;
            let mut sizes =
                readable[..count].iter().map(|(_, end)| end - std::mem::replace(&mut start, *end));
            served.may_have_empty_batch = sizes.any(|size| size == HEADER_SIZE);
            if query.lists_aborted {
                let overlapping =
                    self.aborted.iter().filter(|it| it.overlaps(&(query.offset..next)));
                served.aborted.extend(overlapping);
            }
        }
        Some(served)
    }
}
