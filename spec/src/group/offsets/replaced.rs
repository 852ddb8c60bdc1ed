//! What a read needs to hide a change of an offset whose record is not committed yet.

use super::{Committed, Offsets, TopicPartition};

/// An offset before such a change.
#[derive(Debug)]
pub(in crate::group) struct Replaced {
    at: TopicPartition,
    previous: Option<Committed>,
    /// Whether a transaction may have replaced `previous` in the committed part of the log. The
    /// group no longer shows that once the change has discarded a pending offset or the group.
    is_unstable: bool,
}

impl Replaced {
    /// Saves an offset that is about to change.
    pub(in crate::group) fn of(offsets: &Offsets, at: &TopicPartition, is_deletion: bool) -> Self {
        let previous = offsets.get(&at.topic, at.partition).cloned();
        // A deleted group forgets that it is transactional, so `settle_offsets` would not show
        // whether another coordinator has committed a transaction since.
        let may_be_outdated = is_deletion && offsets.is_transactional && previous.is_some();
        Self { at: at.clone(), previous, is_unstable: offsets.is_open(at) || may_be_outdated }
    }

    /// Notes a transaction that has begun after the change, before its marker is applied.
    pub(in crate::group) fn note_transactions(&mut self, offsets: &Offsets) {
        self.is_unstable |= offsets.is_open(&self.at);
    }

    /// Reverts the change in a copy of the offsets.
    pub(in crate::group) fn restore(&self, offsets: &mut Offsets) {
        offsets.restore(&self.at, self.previous.as_ref());
        if self.is_unstable {
            offsets.open.get_or_insert_default().mark(&self.at);
        }
    }
}
