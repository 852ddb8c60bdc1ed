//! Which batches of another replica may fill a hole.
//!
//! Any replica can be the donor, in sync or not. Two logs that have a batch of the same leader
//! epoch at the same offset have the same history up to there, so the epochs of the damaged log
//! tell whether a batch belongs into it.
//!
//! Compaction makes replicas differ, and a mix of two logs can be wrong where each one is right:
//!
//! * The donor has purged a tombstone or marker from the range. This log may have the records that
//!   it cancels before the hole.
//! * This log has purged one after the range. The donor may have the records that it cancels.

use std::ops::Range;

use kraftig_mutable::mutable;

use crate::types::{Epoch, Offset};

/// A batch of a donor, with a valid checksum.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Offered {
    /// Its offsets.
    pub offsets: Range<Offset>,
    /// Its leader epoch.
    pub leader_epoch: Epoch,
    /// Whether the damaged log has a valid batch with these offsets and this checksum. It is then
    /// in the hole only because it contradicts the stored epochs, and either may be wrong.
    pub has_same_content: bool,
}

impl Offered {
    /// Whether the batch belongs into `hole`. `own_epoch` is the leader epoch that the damaged log
    /// has stored for its first offset, if it has one.
    pub fn fits(&self, hole: &Range<Offset>, own_epoch: Option<Epoch>) -> bool {
        let is_same_history = own_epoch.unwrap_or(Epoch(-1)) == self.leader_epoch;
        self.is_inside(hole) && (is_same_history || self.has_same_content)
    }

    /// Whether the batch ends in `hole`. It may begin before: a log starts in a hole if records
    /// were deleted up to the middle of a batch.
    pub fn is_inside(&self, hole: &Range<Offset>) -> bool {
        hole.start < self.offsets.end && self.offsets.end <= hole.end
    }
}

/// The batches of a donor for a hole, or for a part of it. Each of them has the required
/// [trust](super::Trust), and the donor has shown that it has no others in `offsets`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Splice {
    /// The offsets that would no longer be in a hole.
    pub offsets: Range<Offset>,
    /// Whether the segment would have the digest that it had before the damage.
    pub restores_digest: bool,
    /// Whether the batches have a record for each of the offsets.
    pub is_complete: bool,
    /// Whether compaction may have removed records from the range on any replica.
    pub may_be_compacted: bool,
    /// The offset below which this log may lack tombstones and markers.
    pub own_purged_end: Offset,
    /// The same for the donor. `None` if it does not announce its purges.
    pub donors_purged_end: Option<Offset>,
}

/// What the batches of a donor are good for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Remedy {
    /// They fill the hole.
    Splice,
    /// Nothing: the donor lacks records that this log had.
    OtherDonor,
    /// They must not be mixed with this log. If that holds for all donors, the replica
    /// [copies the log again](crate::partition::Event::CopyAgain), but only from a leader whose
    /// whole log it has just read without an error.
    CopyAgain,
}

#[mutable]
impl Splice {
    /// Decides on the batches.
    pub fn verdict(&self) -> Remedy {
        if self.restores_digest {
            return Remedy::Splice;
        }
        if !self.is_complete && !self.may_be_compacted {
            return Remedy::OtherDonor;
        }
        let start = self.offsets.start;
        let lacks_no_purge =
            self.is_complete || self.donors_purged_end.is_some_and(|it| it <= start);
        let revives_nothing = self.own_purged_end <= start;
        if lacks_no_purge && revives_nothing { Remedy::Splice } else { Remedy::CopyAgain }
    }
}
