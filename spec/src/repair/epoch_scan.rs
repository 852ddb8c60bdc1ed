//! Decides whether a batch or the stored leader epochs are wrong. No checksum covers either.

use std::ops::Range;

use super::{Holes, Scan};
use crate::types::Offset;

/// A [`Scan`] for which a single batch that contradicts the stored epochs is damage. If several in
/// a row do, or an unflushed one after which none fits, the stored epochs are wrong.
#[derive(Clone, Debug)]
pub struct EpochScan {
    scan: Scan,
    unflushed_from: Option<Offset>,
    /// The last batch, if it is the first one in a row that contradicts them.
    held: Option<Range<Offset>>,
    is_in_row: bool,
}

impl EpochScan {
    /// `unflushed_from`: the recovery point, if a crash may have left the epochs incomplete after
    /// it.
    pub fn new(scan: Scan, unflushed_from: Option<Offset>) -> Self {
        Self { scan, unflushed_from, held: None, is_in_row: false }
    }

    /// Passes a batch with a valid checksum.
    pub fn batch(&mut self, offsets: Range<Offset>, is_contradiction: bool) {
        let was_in_row = std::mem::replace(&mut self.is_in_row, is_contradiction);
        match self.held.take() {
            Some(held) if is_contradiction => self.scan.batch(held),
            Some(_) => self.scan.damage(),
            None => {}
        }
        if is_contradiction && !was_in_row {
            self.held = Some(offsets);
        } else {
            self.scan.batch(offsets);
        }
    }

    /// See [`Scan::damage`].
    pub fn damage(&mut self) {
        self.end_row();
        self.scan.damage();
    }

    /// Whether the result may depend on the first batch of the next segment.
    pub fn awaits_successor(&self) -> bool {
        self.held.is_some() && self.unflushed_from.is_some()
    }

    /// Notes that the first batch of the next segment has its stored epoch. The epochs are then no
    /// older than this segment.
    pub fn successor_fits(&mut self) {
        self.unflushed_from = None;
    }

    /// See [`Scan::finish`].
    pub fn finish(mut self, has_other_digest: bool) -> Holes {
        self.end_row();
        self.scan.finish(has_other_digest)
    }

    /// Decides about the held batch if no batch follows it.
    fn end_row(&mut self) {
        match self.held.take() {
            Some(held) if self.unflushed_from.is_some_and(|from| from <= held.start) => {
                self.scan.batch(held);
            }
            Some(_) => self.scan.damage(),
            None => {}
        }
    }
}
