//! The responses that consumers get from a replica. They change no state, so the properties try
//! each fetch: at every offset, of one segment or of all, and while the segment is pending.

use super::log::Batch;
use super::state::Node;
use crate::partition::consumer::{Contents, Outcome, Selection, Waits};

/// A consumer that does not want to wait at all.
const WAITS: Waits = Waits { records_ms: 0, pending_ms: 1 };

/// The result of a fetch of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Response {
    Error,
    Batches(Vec<Batch>),
}

/// Fetches `batches`, of which a read returns at most `per_read`. They are pending for `work_ms`.
fn fetch(batches: &[Batch], per_read: usize, work_ms: u32) -> Response {
    let mut contents = Contents::default();
    contents.add(Outcome::Pending { for_ms: 0 });
    if work_ms > contents.due_ms(true, WAITS) {
        return if contents.fails_pending() { Response::Error } else { Response::Batches(vec![]) };
    }
    let mut selection = Selection::default();
    for read in batches.chunks(per_read) {
        let taken =
            read.iter().filter(|batch| selection.takes(batch.entry.is_empty())).copied().collect();
        if !selection.reads_on() {
            return Response::Batches(taken);
        }
    }
    let header = batches.last().filter(|_| selection.sends_last_header());
    Response::Batches(header.copied().into_iter().collect())
}

impl Node {
    /// Iterates over the visible batches from each of them on, for both isolation levels.
    fn visible_suffixes(&self) -> impl Iterator<Item = &[Batch]> {
        let ends = [self.log.last_stable(self.high_watermark), self.high_watermark];
        let visible = ends.into_iter().map(|end| self.log.below(end));
        visible.flat_map(|batches| (0..batches.len()).map(|first| &batches[first..]))
    }

    /// Whether each fetch of visible records gets some after a short verification or download, and
    /// an error if that does not end.
    pub(super) fn sends_records_or_error(&self) -> bool {
        let mut with_records =
            self.visible_suffixes().filter(|it| !it.iter().all(|it| it.entry.is_empty()));
        with_records.all(|batches| {
            matches!(fetch(batches, 1, 1), Response::Batches(sent) if !sent.is_empty())
                && fetch(batches, 1, u32::MAX) == Response::Error
        })
    }

    /// Whether each fetch gets the next batches with records and no other, or without any the last
    /// batch.
    pub(super) fn lets_consumers_advance(&self) -> bool {
        self.visible_suffixes().all(|batches| {
            let mut expected: Vec<_> =
                batches.iter().filter(|it| !it.entry.is_empty()).copied().collect();
            if expected.is_empty() {
                expected.extend(batches.last());
            }
            [1, batches.len()].into_iter().all(|per_read| match fetch(batches, per_read, 0) {
                Response::Batches(sent) => !sent.is_empty() && expected.starts_with(&sent),
                Response::Error => false,
            })
        })
    }
}
