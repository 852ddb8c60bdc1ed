//! Which batches a read may return from a segment that is not verified as a whole.
//!
//! The checksum of a batch covers neither its offset nor its leader epoch, and the index of aborted
//! transactions may have no checksum at all. A read confirms them with the batches around. If it
//! cannot, as in the gaps that compaction leaves, only a [`Scan`](super::Scan) of the segment can
//! tell whether that is damage.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::partition::Epochs;
use crate::producer::AbortedTransaction;
use crate::types::{Epoch, Offset};

/// Returns whether a batch with a valid checksum is the one that was written at the offset `from`.
/// `following` is the first offset of the next batch, or else the end of the segment. One damage
/// cannot move two batches by the same distance, or change both a batch and the stored `epochs`.
/// It can move a batch into a gap before the next one, so this is not for compacted segments.
pub fn is_in_place(
    (offsets, leader_epoch): (&Range<Offset>, Epoch),
    from: Offset,
    following: Offset,
    epochs: &Epochs,
) -> bool {
    let has_epoch = |offset: i64| epochs.epoch_at(offset) == Some(leader_epoch.0);
    offsets.contains(&from)
        && offsets.end == following
        && has_epoch(from.0)
        && has_epoch(offsets.end.0 - 1)
}

/// Compares the aborted transactions that a read lists with the markers in the log. It is passed
/// the batches of the read, and then later ones until it [is complete](Self::is_complete).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbortCheck {
    /// The listed transactions whose marker has not been passed.
    listed: Vec<AbortedTransaction>,
    /// The producers with a batch in the read whose marker has not been passed, each with the
    /// offset of its first such batch.
    open: BTreeMap<i64, Offset>,
}

impl AbortCheck {
    /// Begins before the first batch of a read.
    pub fn new(listed: Vec<AbortedTransaction>) -> Self {
        Self { listed, open: BTreeMap::new() }
    }

    /// Passes a batch of the read that has records of a transaction.
    pub fn batch(&mut self, producer_id: i64, offset: Offset) {
        self.open.entry(producer_id).or_insert(offset);
    }

    /// Passes a marker. Returns whether the list is right for the batches that it ends.
    #[must_use]
    pub fn marker(&mut self, producer_id: i64, offset: Offset, aborts: bool) -> bool {
        let has_begun = |it: &mut AbortedTransaction| {
            it.producer_id == producer_id && it.first_offset <= offset.0
        };
        let begun: Vec<_> = self.listed.extract_if(.., has_begun).collect();
        let Some(first) = self.open.remove(&producer_id) else {
            // A reader forgets here all that has begun, so none of it may be a later transaction.
            return begun.iter().all(|it| it.last_offset == offset.0);
        };
        match begun[..] {
            [] => !aborts,
            [one] => aborts && one.first_offset <= first.0 && one.last_offset == offset.0,
            _ => false,
        }
    }

    /// Whether each transaction of the read has had its marker.
    pub fn is_complete(&self) -> bool {
        self.open.is_empty()
    }
}

#[cfg(all(test, not(feature = "model")))]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_in_place_if_the_next_one_and_the_epochs_confirm_it() {
        let epochs = Epochs::from_entries(vec![(1, 11), (2, 20)]).unwrap();
        let is_confirmed = |offsets: Range<i64>, epoch, from, following| {
            let offsets = Offset(offsets.start)..Offset(offsets.end);
            is_in_place((&offsets, Epoch(epoch)), Offset(from), Offset(following), &epochs)
        };
        assert!(is_confirmed(10..15, 1, 11, 15), "the log starts within the batch");
        assert!(!is_confirmed(12..15, 1, 11, 15), "a gap before it");
        assert!(!is_confirmed(11..15, 1, 11, 16), "a gap after it");
        assert!(!is_confirmed(11..15, 1, 11, 14), "an overlap");
        assert!(!is_confirmed(11..15, 2, 11, 15), "another epoch");
        assert!(!is_confirmed(18..22, 1, 18, 22), "an epoch begins within it");
        assert!(!is_confirmed(18..22, 2, 18, 22), "its epoch begins within it");
    }

    #[test]
    fn a_list_is_right_only_if_it_has_exactly_the_aborted_batches() {
        // Producer 7 aborts the offsets 10 to 11, commits 12 to 13, and aborts 14 to 15.
        let is_right = |listed: &[(i64, i64, i64)]| {
            let listed = listed.iter().map(|&(producer_id, first_offset, last_offset)| {
                AbortedTransaction { producer_id, first_offset, last_offset, last_stable_offset: 0 }
            });
            let mut check = AbortCheck::new(listed.collect());
            [(10, true), (12, false), (14, true)].into_iter().all(|(offset, aborts)| {
                check.batch(7, Offset(offset));
                !check.is_complete() && check.marker(7, Offset(offset + 1), aborts)
            })
        };
        assert!(is_right(&[(7, 3, 11), (7, 14, 15)]));
        assert!(is_right(&[(8, 3, 20), (7, 10, 11), (7, 14, 15)]), "a producer without batches");
        assert!(!is_right(&[(7, 10, 11)]), "a missing entry");
        assert!(!is_right(&[(7, 11, 11), (7, 14, 15)]), "a late beginning");
        assert!(!is_right(&[(7, 10, 11), (7, 12, 15)]), "it includes the committed batch");
        assert!(!is_right(&[(7, 10, 11), (7, 6, 15)]), "it begins before the previous marker");
        assert!(!is_right(&[(7, 10, 13), (7, 14, 15)]), "a late end");
    }
}
