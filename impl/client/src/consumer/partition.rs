//! The state of a partition that a consumer reads, and the next request for it.

use kraftig_host::clock::Instant;
use kraftig_wire::{ErrorCode, Uuid};

use super::options::Reset;
use super::position::{EpochOffset, NO_EPOCH, Position};
use crate::topic::Topic;
use crate::{Error, Partition};

/// The position, or how it is found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Cursor {
    /// The committed offset, or `auto.offset.reset` without one.
    Committed,
    Reset(Reset),
    At(Position),
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) cursor: Cursor,
    /// `None` until the metadata contains the partition.
    pub(super) topic_id: Option<Uuid>,
    pub(super) leader: Option<i32>,
    pub(super) leader_epoch: i32,
    /// The leader epoch in which the position is known to match the leader's log.
    pub(super) validated_in: Option<i32>,
    /// The end of the readable records. `None` until a fetch has succeeded, and after an error.
    pub(super) end: Option<i64>,
    /// The error of the last request.
    pub(super) error: Option<Error>,
    pub(super) retry_at: Option<Instant>,
    pub(super) committed: Option<EpochOffset>,
}

/// A request for a partition. Its result is valid as long as the partition has the same target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) partition: Partition,
    pub(super) topic_id: Uuid,
    pub(super) leader_epoch: i32,
    pub(super) step: Step,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Find the first offset to read.
    Reset(Reset),
    /// Find the end of this epoch in the leader's log.
    Validate(i32),
    /// Fetch from this offset.
    Fetch(i64),
}

impl State {
    pub(super) fn new(cursor: Cursor) -> Self {
        Self {
            cursor,
            topic_id: None,
            leader: None,
            leader_epoch: NO_EPOCH,
            validated_in: None,
            end: None,
            error: None,
            retry_at: None,
            committed: None,
        }
    }

    pub(super) fn position(&self) -> Option<&Position> {
        match &self.cursor {
            Cursor::At(position) => Some(position),
            Cursor::Committed | Cursor::Reset(_) => None,
        }
    }

    /// Returns the position unless it is committed.
    pub(super) fn uncommitted(&self) -> Option<EpochOffset> {
        self.position().map(Position::next_to_return).filter(|it| Some(*it) != self.committed)
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.position().zip(self.end).is_some_and(|(position, end)| position.returned >= end)
    }

    /// Returns whether the partition has no leader that is known to serve it.
    pub(super) fn needs_metadata(&self) -> bool {
        self.leader.is_none() || self.error.is_some() || self.is_ahead_of_leader()
    }

    /// A committed offset may be from a later epoch than the metadata.
    pub(super) fn is_ahead_of_leader(&self) -> bool {
        self.epoch_to_validate().is_some_and(|epoch| epoch > self.leader_epoch)
    }

    /// Returns the epoch of the position if another leader may have truncated the log since then.
    fn epoch_to_validate(&self) -> Option<i32> {
        let epoch = self.position()?.next_to_fetch().epoch;
        let is_valid = epoch == self.leader_epoch || self.validated_in == Some(self.leader_epoch);
        (!is_valid && epoch >= 0 && self.leader_epoch >= 0).then_some(epoch)
    }

    /// Returns the leader, and the next request for it.
    pub(super) fn target(&self, partition: &Partition) -> Option<(i32, Target)> {
        let step = match &self.cursor {
            Cursor::Committed => return None,
            Cursor::Reset(reset) => Step::Reset(*reset),
            Cursor::At(_) if self.is_ahead_of_leader() => return None,
            Cursor::At(position) => match self.epoch_to_validate() {
                Some(epoch) => Step::Validate(epoch),
                None => Step::Fetch(position.next_to_fetch().offset),
            },
        };
        let (topic_id, leader_epoch) = (self.topic_id?, self.leader_epoch);
        Some((self.leader?, Target { partition: partition.clone(), topic_id, leader_epoch, step }))
    }

    /// Returns whether the topic has been deleted and created again. Other metadata does not count
    /// while the leader serves the partition, because it may be outdated.
    pub(super) fn is_replaced_by(&self, topic: &Topic) -> bool {
        topic.error == ErrorCode::NONE
            && self.topic_id.is_some_and(|id| id != topic.id)
            && self.needs_metadata()
    }

    /// Adopts the leader in the metadata, unless a later one is known. A replaced leader lacks the
    /// newest records, so its log would look truncated.
    pub(super) fn update(&mut self, topic: &Topic, index: i32) {
        let index = usize::try_from(index).unwrap_or(usize::MAX);
        let Some((&leader, &epoch)) = topic.leaders.get(index).zip(topic.leader_epochs.get(index))
        else {
            return;
        };
        // Metadata without epochs cannot be compared.
        let is_outdated = epoch != NO_EPOCH && epoch < self.leader_epoch;
        if *self.topic_id.get_or_insert(topic.id) != topic.id || is_outdated {
            return;
        }
        if (leader, epoch) != (self.leader, self.leader_epoch) {
            (self.leader, self.leader_epoch) = (leader, epoch);
            (self.end, self.error, self.retry_at) = (None, None, None);
        }
    }

    /// Records an error after which the request is repeated.
    pub(super) fn fail(&mut self, error: Error, retry_at: Instant) {
        (self.end, self.error, self.retry_at) = (None, Some(error), Some(retry_at));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(leader: i32, epoch: i32) -> Topic {
        Topic {
            name: "t".into(),
            id: Uuid::ZERO,
            is_internal: false,
            leaders: vec![Some(leader)],
            leader_epochs: vec![epoch],
            error: ErrorCode::NONE,
        }
    }

    #[test]
    fn a_position_is_validated_with_each_new_leader() {
        let committed = EpochOffset { offset: 7, epoch: 2 };
        let mut state = State::new(Cursor::At(Position::new(committed)));
        let next = |state: &State| {
            state.target(&("t".into(), 0)).map(|(id, it)| (id, it.leader_epoch, it.step))
        };
        state.update(&topic(1, 1), 0);
        assert_eq!((next(&state), state.needs_metadata()), (None, true), "outdated metadata");
        state.update(&topic(1, 2), 0);
        assert_eq!(next(&state), Some((1, 2, Step::Fetch(7))));
        state.update(&topic(5, 3), 0);
        assert_eq!(next(&state), Some((5, 3, Step::Validate(2))));
        state.validated_in = Some(3);
        state.update(&topic(1, 2), 0);
        assert_eq!(next(&state), Some((5, 3, Step::Fetch(7))), "outdated metadata");
        state.update(&topic(5, 4), 0);
        assert_eq!(next(&state), Some((5, 4, Step::Validate(2))));
        let code = ErrorCode::NOT_LEADER_OR_FOLLOWER;
        state.fail(Error::Response { code, message: None }, Instant::now());
        state.update(&topic(1, 3), 0);
        assert_eq!(next(&state), Some((5, 4, Step::Validate(2))), "outdated, after an error");
        state.update(&topic(1, NO_EPOCH), 0);
        assert_eq!(next(&state), Some((1, NO_EPOCH, Step::Fetch(7))), "without epochs");
    }
}
