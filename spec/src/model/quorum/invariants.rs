//! Checks the [properties](crate::quorum::properties) on states, on effects and on steps of the
//! model. Those of a single kind of action are checked where the action is computed.

use std::rc::Rc;

use super::state::{Node, World};
use super::value::{Value, common_prefix, decode_voters};
use crate::quorum::properties::{self, Entry, Property, Violations};
use crate::quorum::{Effect, Event, State, VoterSet, holds_as_much, loses_nothing};
use crate::types::{Epoch, Offset};

/// Returns the bit of `property` if it does not hold.
pub(super) fn check(property: Property, holds: bool) -> Violations {
    if holds { 0 } else { property.bit() }
}

impl World {
    /// The properties that this world violates.
    pub fn violations(&self) -> Violations {
        let views: Vec<_> = self.checked_nodes().map(Node::view).collect();
        let voters_record = |(at, entry): (usize, &Entry<Value>)| {
            decode_voters(entry.value).map(|voters| (voters, is_recovery(&self.committed, at)))
        };
        let records: Vec<(VoterSet, bool)> =
            self.committed.iter().enumerate().filter_map(voters_record).collect();
        let by_one = records.windows(2).all(|sets| {
            let [(before, _), (after, recovered)] = sets else { return true };
            *recovered || properties::changes_by_one(before, after)
        });
        let committing = self.committing_voters(records.last().map(|(voters, _)| voters));
        check(Property::VotersChangeByOne, by_one)
            | properties::violations(&committing, &views, &self.committed)
    }

    /// The nodes that no operator has declared lost.
    fn checked_nodes(&self) -> impl Iterator<Item = &Node> {
        (0..self.nodes.len()).filter(|node| !self.is_lost(*node)).map(|node| &*self.nodes[node])
    }

    /// The sets of voters that may have committed the last entry.
    fn committing_voters(&self, last: Option<&VoterSet>) -> Vec<VoterSet> {
        let Some(last) = last else {
            return vec![self.nodes.iter().map(|node| node.id()).collect()];
        };
        let mut sets = vec![last.clone()];
        for node in self.checked_nodes() {
            let uncommitted = node.log.iter().skip(self.committed.len());
            sets.extend(uncommitted.filter_map(|entry| decode_voters(entry.value)).take(1));
        }
        sets
    }

    /// Whether a leader commits only entries that a majority of its known voters has flushed. Only
    /// the leader's own voter set counts: the next set may rightly lack such a majority
    /// (KAFKA-16580).
    pub(super) fn commits_by_majority(
        &self,
        node: usize,
        after: &State,
        effects: &[Effect<Value>],
    ) -> bool {
        let leads = after.is_leader() || self.nodes[node].state.is_leader();
        let to = effects.iter().find_map(|effect| match effect {
            Effect::AdvanceHighWatermark { to } if leads => Some(*to),
            _ => None,
        });
        let Some(to) = to else { return true };
        let own: Vec<_> = self.nodes[node].log.iter().take_while(|e| e.end <= to).collect();
        let voters = after.voters();
        let holds = |(index, other): (usize, &Rc<Node>)| {
            let flushed = if index == node { after.log.flushed } else { other.state.log.flushed };
            let same = other.log.iter().take(own.len()).eq(own.iter().copied());
            voters.contains(other.state.config.local) && flushed >= to && same
        };
        let holders = self.nodes.iter().enumerate().filter(|it| holds(*it)).count();
        let present = self.nodes.iter().filter(|it| voters.contains(it.state.config.local)).count();
        // A voter whose directory is lost may have had the entries.
        voters.is_fixed() || voters.is_majority(holders + voters.len() - present)
    }

    /// Whether the first `kept` committed entries suffice, given that the operator has compared all
    /// directories that hold no more than the chosen one ([`Property::RecoveryKeepsCommitted`]).
    pub(super) fn recovery_keeps_committed(&self, node: usize, kept: usize) -> bool {
        let Self { nodes, committed, .. } = self;
        let chosen = &nodes[node].state;
        let mut compared =
            nodes.iter().filter(|other| holds_as_much(&chosen.log, &other.state.log));
        let keys: Vec<_> = compared.clone().map(|other| other.state.config.local).collect();
        compared.all(|other| common_prefix(committed, &other.log) <= kept)
            && (!loses_nothing(chosen.voters(), &keys) || kept == committed.len())
    }
}

/// The properties that an effect of `node` violates, checked before it is applied. `after` is the
/// node's state after its step.
pub(super) fn check_effect(
    node: &Node,
    effect: &Effect<Value>,
    after: &State,
    committed: &[Entry<Value>],
) -> Violations {
    let truncation = |to| {
        let holds = properties::truncation_keeps_committed(&node.log, to, committed);
        check(Property::NoTruncationBelowHighWatermark, holds)
    };
    match effect {
        Effect::Truncate { to } => {
            let leads = node.state.is_leader() && after.is_leader();
            truncation(*to) | check(Property::LeaderAppendOnly, !leads)
        }
        Effect::ReplaceLog { snapshot } => truncation(snapshot.end),
        Effect::InstallSnapshot { snapshot } => {
            // Chunks arrive in order, so that the content equals the leader's snapshot.
            let content = committed.get(..snapshot.end.0 as usize).unwrap_or_default();
            let holds = properties::snapshot_equals_prefix(*snapshot, content, committed);
            check(Property::SnapshotEqualsPrefix, holds)
        }
        _ => 0,
    }
}

/// The properties that a complete step violates. `log` is the node's log after the step.
pub(super) fn check_step(
    before: &State,
    event: &Event<Value>,
    after: &State,
    log: &[Entry<Value>],
) -> Violations {
    let voters = World::voters_before(log, Offset(i64::MAX));
    let voters = voters.as_ref().unwrap_or(&after.config.voters);
    check(Property::CampaignHasPreVotes, properties::campaign_has_pre_votes(before, event, after))
        | check(Property::VotersAreOfLog, voters == after.voters())
}

/// Whether an entry is the voters record of a recovery: the first of its epoch, which has no
/// leader.
fn is_recovery(log: &[Entry<Value>], at: usize) -> bool {
    let entry = &log[at];
    let before = at.checked_sub(1).map_or(Epoch(0), |last| log[last].epoch);
    entry.leader.is_none() && entry.epoch > before && entry.end > Offset(1)
}
