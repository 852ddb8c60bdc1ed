//! How many of a donor's batches a hole takes.
//!
//! The stored leader epochs can be wrong for a hole: if they were rebuilt from the intact batches,
//! an epoch that begins in the hole seems to begin after it. They then refuse the right batches,
//! and accept those that a former leader has not cut off yet. The digest of the segment shows the
//! first mistake, and the second one needs batches above the donor's high watermark.

use std::ops::Range;

use crate::types::Offset;

/// What speaks for a batch of a donor, in ascending order. A hole takes the batches before the
/// first one that has less than the [required](Evidence::required_trust) trust.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Trust {
    /// Only the digest of the segment can show that it is right.
    Doubtful,
    /// It has the stored epoch, but is above the donor's high watermark.
    Uncommitted,
    /// It has the stored epoch, and is below the donor's high watermark.
    Committed,
}

impl Trust {
    /// Rates the donor's first batch from the offset `from` on, which has these `offsets`. `fits`:
    /// the stored epochs [accept](super::Offered::fits) it.
    pub fn of(
        offsets: &Range<Offset>,
        from: Offset,
        fits: bool,
        donors_high_watermark: Offset,
    ) -> Self {
        let is_committed = offsets.end <= donors_high_watermark;
        // Nothing would show later that a gap has replaced records.
        let proves_gap = offsets.start > from;
        match (fits, is_committed) {
            (true, true) => Self::Committed,
            (true, false) if !proves_gap => Self::Uncommitted,
            _ => Self::Doubtful,
        }
    }
}

/// What the digest from before the damage says about a donor's batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Digest {
    /// The segment would have it again.
    Restored,
    /// The segment had no gap, and would have neither a gap nor a hole, but another digest.
    Differs,
    /// Nothing: it is unknown, or another hole or a compaction can explain a difference.
    Inconclusive,
}

/// What is known about a donor's batches as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Evidence {
    /// The result of the comparison with the segment's digest.
    pub digest: Digest,
    /// Whether the donor has another leader epoch than the intact batch after the hole.
    pub has_other_successor: bool,
    /// Whether another replica than the damaged one is elected.
    pub has_other_leader: bool,
}

impl Evidence {
    /// Returns the trust that a batch needs. Uncommitted ones are the last resort, for when no
    /// other leader can advance the donor's high watermark, and nothing may contradict them.
    pub fn required_trust(self) -> Trust {
        match self.digest {
            Digest::Restored => Trust::Doubtful,
            Digest::Inconclusive if !self.has_other_successor && !self.has_other_leader => {
                Trust::Uncommitted
            }
            Digest::Inconclusive | Digest::Differs => Trust::Committed,
        }
    }
}
