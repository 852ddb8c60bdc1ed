//! A hash table from fingerprints to their positions in a list, with four bytes per slot.

use super::pages::Pages;
use super::visited::{Fingerprint, SHARD_BITS};

/// A slot contains the position plus 1, and as many bits of the fingerprint as fit, which avoids
/// most comparisons with the list. 0 marks a free slot. Collisions are resolved by linear probing,
/// starting from the slot that the other bits of the fingerprint select.
///
/// At most three quarters of the slots are used, and the table grows by half: 5.3 to 8 bytes per
/// entry.
#[derive(Debug, Default)]
pub(super) struct Places {
    slots: Vec<u32>,
}

/// Number of bits of a slot that contain the position plus 1.
const PLACE_BITS: u32 = 32 - SHARD_BITS;
const PLACE: u32 = (1 << PLACE_BITS) - 1;
const FEWEST: usize = 64;

/// Returns the bits of a fingerprint that a slot contains.
fn tag(fingerprint: Fingerprint) -> u32 {
    (fingerprint as u32) << PLACE_BITS
}

impl Places {
    /// Returns the position of a fingerprint in the list, or the free slot to use for it.
    pub(super) fn find(
        &self,
        fingerprint: Fingerprint,
        list: &Pages<Fingerprint>,
    ) -> Result<usize, usize> {
        let tag = tag(fingerprint);
        let mut at = self.first(fingerprint);
        while let Some(slot) = self.slots.get(at) {
            if *slot == 0 {
                return Err(at);
            }
            if slot & !PLACE == tag {
                let place = (slot & PLACE) as usize - 1;
                if list.get(place) == fingerprint {
                    return Ok(place);
                }
            }
            at = if at + 1 == self.slots.len() { 0 } else { at + 1 };
        }
        Err(at)
    }

    /// Returns the first slot that [`Self::find`] reads, or 0 if there is none.
    pub(super) fn slot(&self, fingerprint: Fingerprint) -> u32 {
        self.slots.get(self.first(fingerprint)).copied().unwrap_or(0)
    }

    /// Returns the first position that [`Self::find`] reads in the list.
    pub(super) fn likely(&self, fingerprint: Fingerprint) -> Option<usize> {
        let mut at = self.first(fingerprint);
        loop {
            let slot = *self.slots.get(at)?;
            if slot == 0 || slot & !PLACE == tag(fingerprint) {
                return ((slot & PLACE) as usize).checked_sub(1);
            }
            at = if at + 1 == self.slots.len() { 0 } else { at + 1 };
        }
    }

    /// Returns the slot at which the search for a fingerprint begins: its high bits, scaled to the
    /// number of slots.
    fn first(&self, fingerprint: Fingerprint) -> usize {
        ((u128::from(fingerprint as u64) * self.slots.len() as u128) >> 64) as usize
    }

    /// Fills a slot that was returned by [`Self::find`].
    pub(super) fn put(&mut self, slot: usize, fingerprint: Fingerprint, place: usize) {
        self.slots[slot] = tag(fingerprint) | (place as u32 + 1);
    }

    /// Grows the table if it has too few free slots for another entry.
    pub(super) fn reserve(&mut self, list: &Pages<Fingerprint>) {
        let slots = self.slots.len();
        if 4 * (list.len() + 1) <= 3 * slots {
            return;
        }
        // The old slots are freed first, because they can be computed again from the list.
        self.slots = Vec::new();
        self.slots = vec![0; (slots / 2 * 3).max(FEWEST)];
        for place in 0..list.len() {
            let fingerprint = list.get(place);
            let mut at = self.first(fingerprint);
            while self.slots[at] != 0 {
                at = if at + 1 == self.slots.len() { 0 } else { at + 1 };
            }
            self.put(at, fingerprint, place);
        }
    }

    /// Returns the size in memory.
    pub(super) fn bytes(&self) -> usize {
        self.slots.capacity() * size_of::<u32>()
    }
}
