//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::{Action, Successor};
use super::bounds::{Bounds, Changes};
use super::network::Network;
use super::snapshots::Snapshots;
use super::state::{Node, World};
use super::value::{VOTERS, decode_voters};
use crate::model::{FAULTS, Situation};
use crate::quorum::{Role, VoterChange};
use crate::types::Offset;

witnesses! {
    |bounds: Bounds|
    // Without an elected leader, the properties hold trivially.
    LeaderElected = "a leader elected",
    ValueCommitted = "a value committed" if bounds.elects() && bounds.values >= 1,
    // Requires a leader whose entries the next leader lacks, and a majority without these entries.
    // With fewer than three voters, the former leader is part of it, and must have lost them.
    DivergentSuffixTruncated = "a divergent suffix truncated"
        if bounds.nodes >= 3 && bounds.epochs >= 2
            && (bounds.first_voters() >= 3 || bounds.may_crash()),
    // An entry of an epoch must be committed, and another one lost.
    UnflushedSuffixLost = "an unflushed suffix lost, committed entries kept"
        if bounds.may_crash() && bounds.elects()
            && (bounds.values >= 1 || bounds.loses_leader_change()),
    LeaderResigned = "a leader resigned" if bounds.resigns(),
    Timeout = "action: timeout" if bounds.elects() && (bounds.nodes >= 2 || bounds.epochs >= 2),
    Propose = "action: propose" if bounds.elects() && bounds.values >= 1,
    // The only voter leads from its start on, even if the bounds allow it no step.
    Flush = "action: flush",
    Crash = "action: crash and restart" if bounds.may_crash(),
    CrashInsideStep = "action: crash inside a step" if bounds.may_crash() && bounds.elects(),
    PreVote = "action: PreVote" if bounds.has_two_voters(),
    Vote = "action: Vote" if bounds.requests_votes(),
    BeginQuorumEpoch = "action: BeginQuorumEpoch" if bounds.has_two_voters(),
    EndQuorumEpoch = "action: EndQuorumEpoch" if bounds.has_two_voters() && bounds.resigns(),
    Fetch = "action: Fetch" if bounds.has_rpcs(),
    FetchSnapshot = "action: FetchSnapshot" if bounds.loads_snapshots(),
    SnapshotTaken = "action: snapshot taken" if bounds.stores_snapshots()
        || bounds.loads_snapshots()
        || bounds.has_snapshots() && bounds.has_rpcs() && bounds.may_crash(),
    LogCleaned = "action: log cleaned up to a snapshot"
        if bounds.stores_snapshots() || bounds.loads_snapshots(),
    SnapshotLoaded = "a snapshot loaded from another node" if bounds.loads_snapshots(),
    Upgraded = "action: voters upgraded, from the configuration into the log"
        if bounds.elects() && bounds.changes().upgrade,
    VoterAdded = "action: voter added" if bounds.adds_voter(1),
    VoterRemoved = "action: voter removed"
        if bounds.has_two_voters() && bounds.changes().removes > 0,
    DiskLost = "action: disk lost" if bounds.changes().wipes > 0,
    // The recovery uses one epoch, and the recovered node leads the next one. The only voter
    // needs an epoch before these to add another one.
    Recovered = "action: majority given up, one directory goes on"
        if bounds.changes().recovers
            && (bounds.epochs >= 2 && bounds.first_voters() >= 2 || bounds.adds_voter(3)),
    JoinedCounts = "a leader counts what a voter holds that was added"
        if bounds.has_new_directory() && bounds.adds_voter(1),
    JoinedLeads = "a voter leads that was added"
        if bounds.has_new_directory() && bounds.adds_voter(2),
    AnswerLost = "action: answer lost" if bounds.has_two_voters(),
    // With two nodes and no crashes, the resigned leader uses up the second epoch.
    PartialFetch = "action: fetch that brings a part" if bounds.has_rpcs() &&
        (bounds.values >= 1 || bounds.epochs >= 2 && (bounds.nodes >= 3 || bounds.may_crash())),
    Unattached = "role: Unattached" if bounds.nodes >= 2,
    Follower = "role: Follower" if bounds.has_rpcs(),
    Prospective = "role: Prospective" if bounds.has_two_voters(),
    Candidate = "role: Candidate" if bounds.requests_votes(),
    Leader = "role: Leader" if bounds.elects(),
    Resigned = "role: Resigned" if bounds.resigns(),
}

impl Witness {
    /// Whether a complete search within these bounds must reach it.
    pub fn required(self, bounds: Bounds, _network: Network) -> bool {
        self.is_required(bounds)
    }

    fn bit_if(self, is_reached: bool) -> u64 {
        if is_reached { self.bit() } else { 0 }
    }
}

impl Successor {
    /// Returns the witnesses that the step and the resulting world reach.
    pub fn witnesses(&self) -> Vec<Witness> {
        let reached = of_step(self) | of_world(&self.world);
        Witness::ALL.into_iter().filter(|witness| reached & witness.bit() != 0).collect()
    }
}

/// What can happen within bounds.
impl Bounds {
    fn elects(self) -> bool {
        self.epochs >= 1
    }

    fn has_rpcs(self) -> bool {
        self.elects() && self.nodes >= 2
    }

    fn first_voters(self) -> u8 {
        self.voters.map_or(self.nodes, |(first, _)| first)
    }

    /// The only voter sends no requests, and becomes the leader in the step in which it campaigns.
    fn has_two_voters(self) -> bool {
        self.elects() && self.first_voters() >= 2 || self.adds_voter(1)
    }

    /// The only voter uses one epoch to add another one.
    fn requests_votes(self) -> bool {
        self.elects() && self.first_voters() >= 2 || self.adds_voter(2)
    }

    /// Whether a crash can lose the first entry of an epoch after a commit. A single node without a
    /// voters record needs an epoch for the commit, one for that entry, and one for its restart.
    fn loses_leader_change(self) -> bool {
        if self.nodes == 1 && self.voters.is_none() {
            self.epochs >= 3 && self.crashes != Some(1)
        } else {
            self.epochs >= 2
        }
    }

    /// Whether a directory exists that is not among the initial voters.
    fn has_new_directory(self) -> bool {
        self.first_voters() < self.nodes || self.changes().wipes > 0
    }

    /// The only voter starts a new campaign when it restarts.
    fn may_crash(self) -> bool {
        self.crashes != Some(0) && (self.nodes >= 2 || self.epochs >= 2)
    }

    fn resigns(self) -> bool {
        self.elects() && (self.resign || self.may_crash())
    }

    fn has_snapshots(self) -> bool {
        self.elects() && self.snapshots != Snapshots::None
    }

    fn stores_snapshots(self) -> bool {
        self.elects() && self.snapshots == Snapshots::Stored
    }

    /// The leader's entries are committed without the third node, or without its own flush.
    fn loads_snapshots(self) -> bool {
        self.has_snapshots() && self.nodes >= 3
    }

    fn changes(self) -> Changes {
        self.voters.map_or_default(|(_, changes)| changes)
    }

    /// Whether a voter can be added with this number of epochs. If all nodes vote and none is
    /// removed, only a node that was declared lost can be added again, which requires another
    /// epoch.
    fn adds_voter(self, epochs: u8) -> bool {
        let Some((first, changes)) = self.voters else { return false };
        let is_full = first == self.nodes && changes.removes == 0;
        let has_candidate = self.nodes >= 2 && (!is_full || changes.recovers && changes.wipes > 0);
        changes.adds > 0 && has_candidate && self.epochs >= epochs + u8::from(is_full)
    }
}

/// The witnesses of a step, except for those of the resulting world, and its faults, as in
/// [`Explorable::covered`].
///
/// [`Explorable::covered`]: crate::model::Explorable::covered
pub(super) fn of_step(successor: &Successor) -> u64 {
    let Successor { action, world, truncated, lost, partial, installed, .. } = successor;
    let has_value = world.committed.iter().any(|it| it.leader.is_none() && it.value & VOTERS == 0);
    of_action(*action)
        | Witness::CrashInsideStep.bit_if(action.crashes_inside() > 0)
        | Witness::PartialFetch.bit_if(*partial)
        | Witness::SnapshotLoaded.bit_if(*installed)
        | Witness::DivergentSuffixTruncated.bit_if(*truncated)
        | Witness::UnflushedSuffixLost.bit_if(*lost && !world.committed.is_empty())
        | Witness::ValueCommitted.bit_if(has_value)
        | u64::from(action.faults()) << FAULTS
}

fn of_action(action: Action) -> u64 {
    match action {
        Action::Timeout(..) => Witness::Timeout.bit(),
        Action::Propose(..) => Witness::Propose.bit(),
        Action::Flush(..) => Witness::Flush.bit(),
        Action::Crash(_, _, Offset::ZERO) => Witness::Crash.bit(),
        Action::Crash(..) => Witness::Crash.bit() | Witness::SnapshotTaken.bit(),
        Action::Load(..) => Witness::SnapshotTaken.bit() | Witness::FetchSnapshot.bit(),
        Action::Resign(_) => Witness::LeaderResigned.bit(),
        Action::Snapshot(..) => Witness::SnapshotTaken.bit(),
        Action::Clean(..) => Witness::LogCleaned.bit(),
        Action::Wipe(_) => Witness::DiskLost.bit(),
        Action::Recover(_) => Witness::Recovered.bit(),
        Action::UpgradeVoters(..) => Witness::Upgraded.bit(),
        Action::ChangeVoters(_, VoterChange::Add { .. }, _) => Witness::VoterAdded.bit(),
        Action::ChangeVoters(..) => Witness::VoterRemoved.bit(),
        Action::Rpc(rpc) => {
            of_request(rpc.kind) | Witness::AnswerLost.bit_if(rpc.arrives.is_none())
        }
        Action::Receive(label, ..) => of_request(label.kind),
        Action::Lose(label) => Witness::AnswerLost.bit_if(label.answer),
        Action::Send(_) | Action::Arrive(..) => 0,
    }
}

fn of_request(kind: &str) -> u64 {
    match kind {
        "PreVote" => Witness::PreVote.bit(),
        "Vote" => Witness::Vote.bit(),
        "EndQuorumEpoch" => Witness::EndQuorumEpoch.bit(),
        "Fetch" => Witness::Fetch.bit(),
        "FetchSnapshot" => Witness::FetchSnapshot.bit(),
        _ => Witness::BeginQuorumEpoch.bit(),
    }
}

/// The witnesses of a world, regardless of the step that led to it.
pub(super) fn of_world(world: &World) -> u64 {
    world.nodes.iter().fold(of_added_voters(world), |all, node| all | of_role(node))
}

/// The witnesses of a node's role.
pub(super) fn of_role(node: &Node) -> u64 {
    match node.state.role() {
        Role::Unattached => Witness::Unattached.bit(),
        Role::Follower { .. } => Witness::Follower.bit(),
        Role::Prospective { .. } => Witness::Prospective.bit(),
        Role::Candidate { .. } => Witness::Candidate.bit(),
        Role::Leader { .. } => Witness::Leader.bit() | Witness::LeaderElected.bit(),
        Role::Resigned { .. } => Witness::Resigned.bit(),
    }
}

/// The witnesses of voters that were added later.
fn of_added_voters(world: &World) -> u64 {
    let Some(first) = world.committed.first().and_then(|entry| decode_voters(entry.value)) else {
        return 0;
    };
    let mut reached = 0;
    for node in &world.nodes {
        let Role::Leader { progress, .. } = node.state.role() else { continue };
        reached |= Witness::JoinedLeads.bit_if(!first.contains(node.state.config().local));
        let voters = node.state.voters();
        let mut holding = progress.iter().filter(|(_, known)| known.end > Offset::ZERO);
        let counts = holding.any(|(id, _)| voters.has(*id) && !first.contains(voters.key(*id)));
        reached |= Witness::JoinedCounts.bit_if(counts);
    }
    reached
}
