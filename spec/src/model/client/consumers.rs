//! What consumers receive from a broker.

use std::ops::Range;

use super::bounds::Bounds;
use super::broker::Broker;
use crate::partition::{Ends, Reader};
use crate::producer::{AbortedTransaction, Entry, aborted_in};
use crate::types::Offset;

/// The values of `isolation.level` in a Fetch request.
const READ_UNCOMMITTED: i8 = 0;
const READ_COMMITTED: i8 = 1;

/// The results of all fetches that consumers can send to a broker: with both isolation levels, from
/// each offset, and with each limit of the size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Reads {
    /// The offset up to which `read_uncommitted` consumers read.
    pub(super) uncommitted_end: u8,
    /// The offset up to which `read_committed` consumers read.
    pub(super) committed_end: u8,
    /// The offsets of the records that a `read_committed` consumer returns to its application.
    pub(super) returned: Offsets,
    /// The offsets of the records that a `read_committed` consumer skips as aborted.
    pub(super) skipped: Offsets,
}

/// A set of offsets, a bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Offsets(pub(super) u32);

impl Offsets {
    fn insert(&mut self, offset: u8) {
        self.0 |= 1 << offset;
    }

    pub(super) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(super) fn iter(self) -> impl Iterator<Item = u8> {
        (0..self.0.checked_ilog2().map_or(0, |last| last as u8 + 1))
            .filter(move |offset| self.0 >> offset & 1 == 1)
    }
}

impl Reads {
    /// Sends all fetches to a broker.
    pub(super) fn of(broker: &mut Broker, bounds: Bounds) -> Self {
        let [uncommitted, committed] =
            [READ_UNCOMMITTED, READ_COMMITTED].map(|level| Reader::of_fetch(false, level, true));
        let mut reads = Self {
            uncommitted_end: visible_end(broker, uncommitted),
            committed_end: visible_end(broker, committed),
            ..Self::default()
        };
        for end in 1..=reads.committed_end {
            for start in 0..end {
                let aborted = if committed.isolation.lists_aborted() {
                    aborted_in(&broker.aborted, &(start.into()..end.into()))
                } else {
                    Vec::new()
                };
                reads.consume(broker, start..end, aborted, bounds);
            }
        }
        reads
    }

    /// Returns the offset up to which any consumer reads.
    pub(super) fn end(&self) -> u8 {
        self.uncommitted_end.max(self.committed_end)
    }

    /// Filters a response as Kafka's consumer does: it skips the records of a producer from the
    /// first offset of a listed transaction until the producer's next abort marker.
    fn consume(
        &mut self,
        broker: &Broker,
        offsets: Range<u8>,
        mut listed: Vec<AbortedTransaction>,
        bounds: Bounds,
    ) {
        let mut aborting = Vec::new();
        for offset in offsets {
            let begun = listed.extract_if(.., |it| it.first_offset <= i64::from(offset));
            aborting.extend(begun.map(|it| it.producer_id));
            match broker.log[usize::from(offset)].write.entry(bounds) {
                Entry::Batch(batch) if aborting.contains(&batch.producer_id) => {
                    self.skipped.insert(offset);
                }
                Entry::Batch(_) => self.returned.insert(offset),
                Entry::Marker(marker) if marker.aborts => {
                    aborting.retain(|id| *id != marker.producer_id);
                }
                Entry::Marker(_) => {}
            }
        }
    }
}

/// Returns the offset up to which a broker serves a reader.
fn visible_end(broker: &mut Broker, reader: Reader) -> u8 {
    if broker.replica.serves(reader, None).is_err() {
        return 0;
    }
    let high_watermark = broker.replica.high_watermark();
    let ends = Ends {
        last_stable_offset: Offset(broker.producer_state.last_stable_offset(0, high_watermark.0)),
        high_watermark,
        log_end: Offset(broker.end().into()),
    };
    reader.isolation.visible_end(ends).min(ends.log_end).0 as u8
}
