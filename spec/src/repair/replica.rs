//! The steps of a replica that concern damage.

use std::ops::Range;

use crate::partition::{Effect, Fetched, Log, Replica, Role};
use crate::types::{Epoch, Offset};

impl Replica {
    /// Whether the replica does not lead if it is elected.
    pub fn is_withheld(&self) -> bool {
        self.is_withheld
    }

    /// A replica that leads already continues to: it cannot begin a leader epoch twice. One that
    /// was elected while it was withheld begins its epoch when it is released.
    pub(crate) fn withhold(
        &mut self,
        is_withheld: bool,
        log: &impl Log,
        effects: &mut Vec<Effect>,
    ) {
        self.is_withheld = is_withheld;
        if !is_withheld && self.role == Role::Idle && self.known.leader == Some(self.id) {
            self.change_role(log, effects);
        }
    }

    /// Whether another replica is elected, which can advance the high watermark of a donor.
    pub fn has_other_leader(&self) -> bool {
        self.known.leader.is_some_and(|leader| leader != self.id)
    }

    /// Whether the replica follows the leader of this epoch, outside the ISR.
    pub fn may_copy_again(&self, leader_epoch: Epoch) -> bool {
        self.role == Role::Follower
            && self.known.leader_epoch == leader_epoch
            && !self.known.isr.contains(&self.id)
    }

    /// Deletes the log of a follower outside the ISR, to copy the leader's from its start.
    pub(crate) fn copy_again(&mut self, leaders_start: Offset, effects: &mut Vec<Effect>) {
        if self.may_copy_again(self.known.leader_epoch) {
            self.purges.has_restarted = true;
            self.purges.copies = None;
            self.restart(leaders_start, effects);
        }
    }
}

/// Returns the committed offsets that a follower loses if this response makes its log end at `end`.
/// That takes an unclean election, or damage that the leader has not noticed. The follower verifies
/// its own leader epochs first, and sets the records aside.
///
/// A follower that starts again at the leader's log start offset loses nothing: the leader has the
/// records, or has removed them on purpose.
pub fn committed_cut(
    outcome: Fetched,
    end: Offset,
    high_watermark: Offset,
) -> Option<Range<Offset>> {
    let leader_lacks = matches!(outcome, Fetched::Diverging(_) | Fetched::OutOfRange { .. });
    (leader_lacks && end < high_watermark).then_some(end..high_watermark)
}
