//! The state of the quorum model.

use std::rc::Rc;

use super::action::Action;
use super::bounds::{Bounds, Changes};
use super::directory::{FIRST, configuration, replica};
use super::lost_majority::is_recovery;
use super::message::Message;
use super::network::Network;
use super::next::Next;
use super::node::{Node, summary};
use super::snapshots::Snapshots;
use super::value::{Value, named_by, naming};
use crate::quorum::properties::{self, Entry, Property, Violations};
use crate::quorum::{ElectionState, Restored, VoterSet};
use crate::types::{Epoch, NodeId, Offset, SnapshotId};

/// All nodes, and the history that the properties depend on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct World {
    /// Node `i` has id `i + 1`. A step changes one or two nodes, and shares the others with the previous world.
    pub nodes: Vec<Rc<Node>>,
    /// All entries that any node has ever committed.
    pub committed: Vec<Entry<Value>>,
    /// The number of proposed values.
    pub used: u8,
    /// The remaining number of crashes, if they are counted.
    pub crashes_left: Option<u8>,
    /// The remaining changes of voters, if they can change.
    pub changes: Option<Changes>,
    /// The model of the network.
    pub network: Network,
    /// Whether there are snapshots, and whether they are part of the state.
    pub snapshots: Snapshots,
    /// The messages in flight.
    pub messages: Vec<Rc<Message>>,
}

/// A possible next world.
#[derive(Clone, Debug)]
pub struct Successor {
    /// The action that leads to it.
    pub action: Action,
    /// The world.
    pub world: World,
    /// The properties that the step violates.
    pub violations: Violations,
    /// Whether a truncation removed entries from a log.
    pub truncated: bool,
    /// Whether a crash lost entries of a log.
    pub lost: bool,
    /// Whether a fetch returned fewer entries than were available.
    pub partial: bool,
    /// Whether a snapshot was loaded.
    pub installed: bool,
}

impl World {
    /// The initial world, with nodes that have never run.
    pub fn initial(bounds: Bounds) -> Self {
        let dynamic = bounds.voters.is_some();
        let fixed = bounds.voters.is_none_or(|(_, changes)| changes.upgrade);
        let first = bounds.voters.filter(|_| !fixed).map(|(voters, _)| {
            let named = (0..voters).map(|node| replica(node, FIRST));
            let value = naming(&VoterSet::of(named));
            Entry { end: Offset(1), epoch: Epoch(1), value, leader: None }
        });
        let committed: Vec<_> = first.into_iter().collect();
        let node = |id| {
            let votes = !fixed && bounds.voters.is_some_and(|(voters, _)| id < voters);
            let (log, epoch) = if votes { (&committed[..], Epoch(1)) } else { (&[][..], Epoch(0)) };
            let summary =
                summary(log, SnapshotId::NONE, SnapshotId::NONE, Offset(log.len() as i64));
            let election = ElectionState { epoch, ..ElectionState::default() };
            let restored = Restored { election, snapshot_voters: None, log: summary };
            let generation = if dynamic { FIRST } else { 0 };
            let config = configuration(bounds.nodes, id, generation, fixed, false);
            Node::restart(config, restored, log, &committed)
        };
        Self {
            nodes: (0..bounds.nodes).map(node).map(Rc::new).collect(),
            changes: bounds.voters.map(|(_, changes)| changes),
            committed: committed.clone(),
            used: 0,
            crashes_left: bounds.crashes,
            network: Network::Rpc,
            snapshots: bounds.snapshots,
            messages: Vec::new(),
        }
    }

    /// Returns all steps that change the world or violate a property.
    pub fn successors(&self, bounds: Bounds) -> Vec<Successor> {
        let mut next = Next { world: self, bounds, found: Vec::new() };
        for node in 0..self.nodes.len() {
            next.alone(node);
            next.voters(node);
            next.recover(node);
            for other in 0..self.nodes.len() {
                next.with(node, other);
            }
        }
        next.messages();
        next.found
    }

    /// Returns the steps that involve a node, alone or with another one.
    pub(super) fn concerning(
        &self,
        bounds: Bounds,
        node: usize,
        other: Option<usize>,
    ) -> Vec<Successor> {
        let mut next = Next { world: self, bounds, found: Vec::new() };
        match other {
            None => next.alone(node),
            Some(other) => next.with(node, other),
        }
        next.found
    }

    /// The properties that this world violates.
    pub fn violations(&self) -> Violations {
        let enabled = (0..self.nodes.len()).filter(|node| !self.is_lost(*node));
        let views: Vec<_> = enabled.map(|node| self.nodes[node].view()).collect();
        let named = |(at, entry): (usize, &Entry<Value>)| {
            named_by(entry.value).map(|voters| (voters, is_recovery(&self.committed, at)))
        };
        let named: Vec<(VoterSet, bool)> =
            self.committed.iter().enumerate().filter_map(named).collect();
        let linear = named.windows(2).all(|sets| {
            let [(before, _), (after, recovered)] = sets else { return true };
            *recovered || properties::changes_by_one(before, after)
        });
        let broken = if linear { 0 } else { Property::VotersChangeByOne.bit() };
        let committing = self.committing(named.last().map(|(voters, _)| voters));
        broken | properties::violations(&committing, &views, &self.committed)
    }

    /// The sets of voters that may have committed the last entry.
    fn committing(&self, last: Option<&VoterSet>) -> Vec<VoterSet> {
        let Some(last) = last else {
            return vec![self.nodes.iter().map(|node| node.id()).collect()];
        };
        let mut sets = vec![last.clone()];
        for (_, node) in self.nodes.iter().enumerate().filter(|(node, _)| !self.is_lost(*node)) {
            let following = node.log.iter().skip(self.committed.len());
            sets.extend(following.filter_map(|entry| named_by(entry.value)).take(1));
        }
        sets
    }

    /// The last voters record that a snapshot contains.
    pub(super) fn voters_before(committed: &[Entry<Value>], end: Offset) -> Option<VoterSet> {
        let before = committed.iter().take_while(|entry| entry.end <= end);
        before.filter_map(|entry| named_by(entry.value)).last()
    }
}

pub(super) fn index(id: NodeId) -> usize {
    id.0 as usize - 1
}
