//! Slow flushes and lost packets, which last until the end of the faults.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use kraftig_host::simulated::block;

use crate::cluster::wire::Verdict;
use crate::lasting::retransmissions;
use crate::quorum::random::Random;

/// The delays of the disks, and of the messages between nodes.
pub(super) struct Slowness {
    pub(super) random: Random,
    /// By node, the range of the duration of a flush in microseconds.
    pub(super) flush_us: BTreeMap<i32, RangeInclusive<u64>>,
    /// The percentage of lost packets.
    pub(super) packet_loss: u64,
}

impl Slowness {
    /// Returns one without delays.
    pub(super) fn new(seed: u64) -> Self {
        Self { random: Random::new(seed), flush_us: BTreeMap::new(), packet_loss: 0 }
    }

    /// Blocks the calling thread of a node for the duration of a flush.
    pub(super) fn flush(&mut self, node: i32) {
        if let Some(range) = self.flush_us.get(&node) {
            block(self.random.micros(range.clone()));
        }
    }

    /// Returns what happens to the next message.
    pub(super) fn verdict(&mut self) -> Verdict {
        let delay = retransmissions(self.packet_loss, &mut self.random);
        if delay.is_zero() { Verdict::Deliver } else { Verdict::Hold(delay) }
    }
}
