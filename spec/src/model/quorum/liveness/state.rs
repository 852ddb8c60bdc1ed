//! The state of the liveness model.

use std::sync::Arc;

use crate::model::quorum::directory::{FIRST, configuration, replica};
use crate::model::quorum::state::index;
use crate::quorum::{Config, LogSummary, State, VoterSet, VotersAt};
use crate::types::{Epoch, Offset, SnapshotId};

/// A log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// The epoch of the leader that appended it.
    pub(super) epoch: Epoch,
    /// Whether it is the value that a client proposed.
    pub(super) value: bool,
    /// The voters in a voters record; none in other entries.
    pub(super) voters: NodeSet,
}

/// A set of nodes, a bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct NodeSet(pub(super) u8);

impl NodeSet {
    pub(super) const NONE: Self = Self(0);

    /// The set of the nodes with these indices.
    pub(super) fn of_indices(indices: impl IntoIterator<Item = usize>) -> Self {
        Self(indices.into_iter().fold(0, |bits, node| bits | 1 << node))
    }

    pub(super) fn of(voters: &VoterSet) -> Self {
        Self::of_indices(voters.ids().map(index))
    }

    pub(super) fn has(self, node: usize) -> bool {
        self.0 >> node & 1 == 1
    }

    /// The indices of the nodes in the set.
    pub(super) fn iter(self) -> impl Iterator<Item = usize> {
        (0..8).filter(move |node| self.has(*node))
    }

    /// The number of nodes that are in exactly one of the two sets.
    pub(super) fn distance(self, other: Self) -> u32 {
        (self.0 ^ other.0).count_ones()
    }

    /// Whether more than half of this set is in `other`.
    pub(super) fn has_majority_in(self, other: Self) -> bool {
        (self.0 & other.0).count_ones() > self.0.count_ones() / 2
    }

    pub(super) fn voters(self) -> VoterSet {
        VoterSet::of(self.iter().map(|node| replica(node as u8, FIRST)))
    }
}

/// A node: the protocol's own state, and its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) state: State,
    pub(super) log: Vec<Entry>,
}

/// The state of the value that a client proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueStatus {
    /// No value was proposed.
    None,
    /// The value is in a log and not yet committed.
    Pending,
    /// The value is committed, or lost: its result is decided.
    Decided,
}

/// All nodes, and the network between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveWorld {
    /// Node `i` has id `i + 1`.
    pub(super) members: Vec<Member>,
    /// The links that are up, a bit for each; see [`Self::link`].
    pub(super) links: u8,
    /// The remaining number of faults.
    pub(super) faults: u8,
    /// The remaining number of values that clients may propose, one after the other.
    pub(super) values: u8,
    /// The state of the latest value.
    pub(super) status: ValueStatus,
    /// The nodes whose timers have fired in this round.
    pub(super) fired: u8,
    /// The desired voters, if the log contains the voters; none if they are static.
    pub(super) desired: NodeSet,
    /// The latest voters that any node has committed; all nodes if voters are static.
    pub(super) committed: NodeSet,
}

/// Summarizes a log for elections and replication.
pub(super) fn summary(log: &[Entry], flushed: Offset) -> LogSummary {
    let mut summary = LogSummary { start: SnapshotId::NONE, ..LogSummary::default() };
    for (offset, entry) in log.iter().enumerate() {
        let end = Offset(offset as i64 + 1);
        summary.append(entry.epoch, end);
        if entry.voters != NodeSet::NONE {
            summary.voters.push(VotersAt { end, voters: entry.voters.voters() });
        }
    }
    summary.flushed = flushed;
    summary
}

impl LiveWorld {
    pub(super) fn indices(&self) -> std::ops::Range<usize> {
        0..self.members.len()
    }

    /// The bit of the link between two nodes.
    pub(super) fn link(one: usize, other: usize) -> u8 {
        let (low, high) = (one.min(other), one.max(other));
        1 << (high * (high - 1) / 2 + low)
    }

    pub(super) fn linked(&self, one: usize, other: usize) -> bool {
        self.links & Self::link(one, other) != 0
    }
}

/// The configuration of a node; `desired` is empty if voters are static.
pub(super) fn config(nodes: u8, node: u8, desired: NodeSet) -> Arc<Config> {
    let fixed = desired == NodeSet::NONE;
    configuration(nodes, node, if fixed { 0 } else { FIRST }, fixed, false)
}
