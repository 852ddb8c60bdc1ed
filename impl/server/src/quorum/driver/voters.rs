//! Changes of the voters that are in progress.

use std::slice;

use kraftig_spec::quorum::{self, Event, VoterChange, VoterChangeError, VoterSet};
use kraftig_spec::types::Offset;
use tokio::sync::oneshot;

use super::super::voters::MAX_VOTERS_BYTES;
use super::super::{Acknowledge, ChangeError, ChangeVoters};
use super::{Driver, Environment, QuorumError};

/// Receives the result of a change.
pub(in super::super) type ChangeReply = oneshot::Sender<Result<(), ChangeError>>;

/// An uncommitted change of the voters.
pub(super) struct Change {
    /// The end offset of its batch.
    end: Offset,
    reply: ChangeReply,
}

impl<E: Environment> Driver<E> {
    /// Changes a voter if this node is the leader and the protocol permits it. Returns the new log
    /// end offset.
    pub fn change_voters(
        &mut self,
        change: ChangeVoters,
        when: Acknowledge,
        reply: ChangeReply,
    ) -> Result<Option<Offset>, QuorumError> {
        self.has_space_for(MAX_VOTERS_BYTES)?;
        // The caller may have disconnected.
        match self.may_change_voters(&change) {
            Err(error @ ChangeError::TooLarge) => {
                let _ = reply.send(Err(error));
                return Ok(None);
            }
            Ok(()) if self.is_in_log(&change) => {
                let _ = reply.send(Ok(()));
                return Ok(None);
            }
            _ => {}
        }
        let by = |change| Event::ChangeVoters { change };
        let (event, voters) = match change {
            ChangeVoters::Add(voter) => {
                let key = voter.replica;
                let progress = self.replicas.get(key);
                let end = progress.and_then(|progress| progress.caught_up).unwrap_or_default();
                (by(VoterChange::Add { key, end }), vec![voter])
            }
            ChangeVoters::Remove(key) => (by(VoterChange::Remove(key)), Vec::new()),
            ChangeVoters::Update(voter) => (by(VoterChange::Update(voter.replica)), vec![voter]),
            ChangeVoters::Upgrade(voters) => {
                let keys = VoterSet::of(voters.iter().map(|voter| voter.replica));
                (Event::UpgradeVoters { voters: keys }, voters)
            }
        };
        self.storage.set_changed(voters);
        let outcome = self.step(event)?;
        self.storage.set_changed(Vec::new());
        let end = self.state.log().end;
        let is_appended = outcome.voters_refused.is_none();
        // The caller may have disconnected.
        match (outcome.voters_refused, when) {
            (Some(error), _) => drop(reply.send(Err(error.into()))),
            (None, Acknowledge::Appended) => drop(reply.send(Ok(()))),
            (None, Acknowledge::Committed) => self.changes.push(Change { end, reply }),
        }
        Ok(is_appended.then_some(end))
    }

    /// Checks whether this node could change the voters now, assuming that a new one has caught up:
    /// the protocol must permit it, and the record must not be too large.
    pub(in super::super) fn may_change_voters(
        &self,
        change: &ChangeVoters,
    ) -> Result<(), ChangeError> {
        let changed = |change| quorum::changed_voters(&self.state, change);
        let (keys, described) = match change {
            ChangeVoters::Add(voter) => {
                let end = Offset(i64::MAX);
                (changed(VoterChange::Add { key: voter.replica, end })?, slice::from_ref(voter))
            }
            // The remaining voters fit, as they are in the previous record.
            ChangeVoters::Remove(key) => return Ok(changed(VoterChange::Remove(*key)).map(drop)?),
            ChangeVoters::Update(voter) => {
                (changed(VoterChange::Update(voter.replica))?, slice::from_ref(voter))
            }
            ChangeVoters::Upgrade(voters) => {
                let keys = VoterSet::of(voters.iter().map(|voter| voter.replica));
                quorum::may_upgrade(&self.state, &keys)?;
                (keys, &voters[..])
            }
        };
        if self.storage.can_name(&keys, described) { Ok(()) } else { Err(ChangeError::TooLarge) }
    }

    /// Whether the log already contains the change. A follower repeats its request if the response
    /// was lost. Apache Kafka then appends a duplicate, which blocks other changes until it is
    /// committed.
    fn is_in_log(&self, change: &ChangeVoters) -> bool {
        let ChangeVoters::Update(voter) = change else { return false };
        self.storage.voters().get(voter.replica.id).is_some_and(|known| known.is_as(voter))
    }

    /// Completes the changes that are committed before `to`.
    pub(super) fn answer_changes(&mut self, to: Offset) {
        for change in self.changes.extract_if(.., |change| change.end <= to) {
            let _ = change.reply.send(Ok(()));
        }
    }

    /// Fails all changes after the loss of leadership. The next leader determines their result.
    pub(super) fn fail_changes(&mut self) {
        for change in self.changes.drain(..) {
            let _ = change.reply.send(Err(VoterChangeError::NotLeaderOrFollower.into()));
        }
    }
}
