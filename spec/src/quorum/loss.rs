//! A node whose disk has lost what it had flushed.
//!
//! Other nodes rely on the records that it has acknowledged and on the votes that it has granted.
//! Until it has fetched the records again, it does not campaign, and votes as if it still had them
//! (Protocol-Aware Recovery, FAST 2018).
//!
//! If it does not know what it had, it first asks *all* other voters, as the recovery of
//! Viewstamped Replication does. Whoever relies on it is among them. Until then it grants no vote,
//! and fetches as a client, whose requests acknowledge nothing.

use std::collections::BTreeSet;

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use super::event::{Effect, Refusal};
use super::log_summary::Position;
use super::state::{Contact, Role, State};
use super::step::Step;
use crate::types::{DirectoryId, Epoch, NodeId, ReplicaKey};

/// The sender of a fetch that is no replica. Kafka's leaders serve it, too.
const CLIENT: ReplicaKey = ReplicaKey { id: NodeId(-1), directory: DirectoryId::ABSENT };

/// What a node has lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Loss {
    /// The node may have acknowledged all records up to here.
    pub had: Position,
    /// Set while the node asks the other voters what it may have had.
    pub survey: Option<Survey>,
}

/// The answers of the other voters so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Survey {
    /// The voters that have answered.
    pub answered: BTreeSet<NodeId>,
    /// The latest of their epochs.
    pub epoch: Epoch,
    /// The voters in the most up-to-date of their logs. The node's own may be outdated.
    pub voters: Vec<NodeId>,
}

impl Loss {
    /// Returns the loss of a node whose log has reached `had`. If it `is_unsure`, it may have had
    /// more, or has lost its election state.
    pub fn new(had: Position, is_unsure: bool) -> Self {
        Self { had, survey: is_unsure.then(Survey::default) }
    }
}

#[mutable]
impl State {
    /// Returns what this node has lost and not yet fetched again.
    pub fn loss(&self) -> Option<&Loss> {
        self.loss.as_deref()
    }

    /// Whether this node has given up, because the other voters have another history.
    pub fn is_contradicted(&self) -> bool {
        self.is_contradicted
    }

    /// Whether this node does not know yet what it has lost.
    pub fn is_unsure(&self) -> bool {
        self.loss().is_some_and(|loss| loss.survey.is_some())
    }

    /// Returns the voters whose answers this node needs, to know what it has lost.
    pub fn unanswered(&self) -> Vec<NodeId> {
        let Some(survey) = self.loss().and_then(|loss| loss.survey.as_ref()) else {
            return Vec::new();
        };
        let only_theirs = survey.voters.iter().copied().filter(|id| !self.voters().has(*id));
        let is_awaited = |id: &NodeId| *id != self.config.local.id && !survey.answered.contains(id);
        self.voters().ids().chain(only_theirs).filter(is_awaited).collect()
    }

    /// Whether a log that ends at `log` has all records that this node has lost.
    pub(super) fn covers_loss(&self, log: Position) -> bool {
        self.loss().is_none_or(|loss| log >= loss.had)
    }

    /// Returns the sender of this node's fetches. A node that has forgotten its epoch could help a
    /// deposed leader to commit.
    pub(super) fn fetches_as(&self) -> ReplicaKey {
        if self.is_unsure() { CLIENT } else { self.config.local }
    }
}

#[mutable]
impl<P> Step<'_, P> {
    /// Begins a survey, because another node knows that this one had more records.
    pub(super) fn forget(&mut self) {
        let had = self.state.loss().map_or_default(|loss| loss.had);
        self.state.loss = Some(Box::new(Loss::new(had, true)));
        self.withdraw();
    }

    /// Handles the answer of a node in a survey.
    pub(super) fn surveyed(
        &mut self,
        node: NodeId,
        epoch: Epoch,
        log: Position,
        voters: &[NodeId],
    ) {
        // This node may be among its own bootstrap servers.
        let is_other_voter = node != self.state.config.local.id
            && (self.state.voters().has(node) || voters.contains(&node));
        if let Some(Loss { had, survey: Some(survey) }) = self.state.loss.as_deref_mut()
            && is_other_voter
        {
            survey.answered.insert(node);
            survey.epoch = survey.epoch.max(epoch);
            if log >= *had || survey.voters.is_empty() {
                survey.voters = voters.to_vec();
            }
            *had = log.max(*had);
            self.finish_survey();
        }
    }

    /// Ends the survey if all other voters have answered.
    fn finish_survey(&mut self) {
        if !self.state.unanswered().is_empty() {
            return;
        }
        let Some(survey) = self.state.loss.as_mut().and_then(|loss| loss.survey.take()) else {
            return;
        };
        // This node may have voted in the latest epoch. It grants no second vote there if it knows
        // the leader, or if it leaves the epoch.
        let election = self.state.election;
        let may_vote_twice = election.epoch < survey.epoch
            || election.epoch == survey.epoch && election.leader.is_none();
        if may_vote_twice {
            match survey.epoch.next() {
                Some(epoch) => self.transition_to_unattached(epoch),
                None => self.effects.push(Effect::Refuse { refusal: Refusal::LastEpoch }),
            }
        }
    }

    /// Ends the loss once the flushed log is as up to date as it was. Records of a later epoch
    /// count, too: their leader had all that were committed.
    pub(super) fn finish_repair(&mut self) {
        let State { log, loss, .. } = &*self.state;
        let is_repaired = loss
            .as_ref()
            .is_some_and(|loss| loss.survey.is_none() && log.position_at(log.flushed) >= loss.had);
        if is_repaired {
            self.state.loss = None;
            self.follow_abstention();
        }
    }

    /// Stops for good, and leaves the disk as it is.
    pub(super) fn give_up(&mut self) {
        self.state.is_contradicted = true;
        self.withdraw();
    }

    /// Ends the leadership or the campaign of this node.
    pub(super) fn withdraw(&mut self) {
        self.resign();
        if matches!(self.state.role, Role::Prospective { .. } | Role::Candidate { .. }) {
            self.abandon_campaign(Contact::None);
        }
    }
}
