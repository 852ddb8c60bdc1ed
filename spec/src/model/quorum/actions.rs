//! The actions of the model, and the successors of a world.
//!
//! [`network`](super::network), [`snapshots`](super::snapshots) and
//! [`lost_majority`](super::lost_majority) add the actions of their subjects.

use std::rc::Rc;

use super::bounds::Bounds;
use super::directory::{LAST, configuration, generation};
use super::effects::Draft;
use super::proved;
use super::state::{Node, World};
use super::value::{VOTERS, Value};
use crate::quorum::properties::{Property, Violations};
use crate::quorum::{Event, NewBatch, Restored, Role, State, Timer, VoterChange, VoterSet};
use crate::types::{Epoch, NodeId, Offset};

/// An action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// A timer of a node fires.
    Timeout(NodeId, Option<CrashPoint>),
    /// A client proposes the next value to a leader.
    Propose(NodeId, Option<CrashPoint>),
    /// A flush completes: all entries before the offset are on disk.
    Flush(NodeId, Offset, Option<CrashPoint>),
    /// A node takes a snapshot of all entries before the offset.
    Snapshot(NodeId, Offset),
    /// A node deletes the entries of its log before the offset.
    Clean(NodeId, Offset, Option<CrashPoint>),
    /// A leader changes the voters.
    ChangeVoters(NodeId, VoterChange, Option<CrashPoint>),
    /// A leader upgrades to voters that are stored in the log.
    UpgradeVoters(NodeId, Option<CrashPoint>),
    /// A node loses its disk, and restarts with an empty one.
    Wipe(NodeId),
    /// An operator declares the other voters lost, and makes this node the only voter.
    Recover(NodeId),
    /// A node loses power and restarts. Its log keeps this number of entries. With deferred
    /// snapshots, the offset is the end of its latest snapshot.
    Crash(NodeId, u8, Offset),
    /// A node loads the snapshot that ends at the offset from its leader.
    Load(NodeId, NodeId, Offset, Option<CrashPoint>),
    /// A leader resigns, on its own or because no majority fetched from it.
    Resign(NodeId),
    /// A node handles a request, and its response arrives or is lost.
    Rpc(Rpc),
    /// A request is sent, and the network holds it back.
    Send(MessageLabel),
    /// A request arrives. The number of entries in the response; `None` if there is no response,
    /// because the receiver crashes or parks the fetch.
    Receive(MessageLabel, Option<CrashPoint>, Option<u8>),
    /// A response arrives with this number of entries.
    Arrive(MessageLabel, Option<CrashPoint>, u8),
    /// A message is lost.
    Lose(MessageLabel),
}

/// A crash within a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CrashPoint {
    /// The number of effects that were completed.
    pub effects: u8,
    /// The number of entries that remain in the log.
    pub keeps: u8,
}

/// An RPC and its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Rpc {
    /// The requesting node.
    pub from: NodeId,
    /// The receiving node.
    pub to: NodeId,
    /// The name of the request in Kafka, or `PreVote`.
    pub kind: &'static str,
    /// The crash of the receiver while it handled the request, if it crashed.
    pub receiver: Option<CrashPoint>,
    /// The number of entries in the response. `None`: the response was lost, or never sent.
    pub arrives: Option<u8>,
    /// The crash of the requesting node while it handled the response, if it crashed.
    pub sender: Option<CrashPoint>,
}

/// A message in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MessageLabel {
    /// The requesting node.
    pub from: NodeId,
    /// The receiver of the request.
    pub to: NodeId,
    /// The name of the request in Kafka, or `PreVote`.
    pub kind: &'static str,
    /// Whether the message is the response.
    pub answer: bool,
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

/// Returns a number of entries for an [`Action`]. Only the logs of real runs exceed its maximum.
pub(super) fn entry_count(entries: usize) -> u8 {
    u8::try_from(entries).unwrap_or(u8::MAX)
}

impl Action {
    /// The number of nodes that crash between the effects of their steps.
    pub fn crashes_inside(self) -> u8 {
        match self {
            Self::Timeout(_, crash)
            | Self::Propose(_, crash)
            | Self::Flush(_, _, crash)
            | Self::Clean(_, _, crash)
            | Self::ChangeVoters(_, _, crash)
            | Self::UpgradeVoters(_, crash)
            | Self::Load(_, _, _, crash)
            | Self::Receive(_, crash, _)
            | Self::Arrive(_, crash, _) => crash.is_some().into(),
            Self::Rpc(rpc) => u8::from(rpc.receiver.is_some()) + u8::from(rpc.sender.is_some()),
            _ => 0,
        }
    }

    /// The number of faults: crashes, timeouts, lost disks, and lost or late messages.
    pub(super) fn faults(self) -> u8 {
        let is_fault = match self {
            Self::Timeout(..)
            | Self::Resign(_)
            | Self::Crash(..)
            | Self::Wipe(_)
            | Self::Send(_)
            | Self::Lose(_) => true,
            // The response to the decisive pre-vote is not lost: it arrives in a later step.
            Self::Rpc(Rpc { kind, receiver: None, arrives: None, .. }) => kind != "PreVote",
            _ => false,
        };
        u8::from(is_fault) + self.crashes_inside()
    }
}

impl World {
    /// Returns all steps that change the world or violate a property. At most one message is held
    /// back.
    pub fn successors(&self, bounds: Bounds) -> Vec<Successor> {
        let mut successors = Successors::new(self, bounds);
        successors.add_all(self.network.in_flight().into());
        successors.found
    }
}

/// Collects the successors of a world.
pub(super) struct Successors<'a> {
    pub(super) world: &'a World,
    pub(super) bounds: Bounds,
    /// Whether each step is compared with the rules of the proof. That needs short logs.
    pub(super) checks_proof: bool,
    pub(super) found: Vec<Successor>,
}

impl<'a> Successors<'a> {
    pub(super) fn new(world: &'a World, bounds: Bounds) -> Self {
        Self { world, bounds, checks_proof: true, found: Vec::new() }
    }

    /// Adds all actions, with a network that holds back at most `in_flight` messages.
    pub(super) fn add_all(&mut self, in_flight: usize) {
        for node in 0..self.world.nodes.len() {
            self.add_node(node);
            self.change_voters(node);
            self.lose_disk(node);
            self.recover(node);
            for other in 0..self.world.nodes.len() {
                self.add_pair(node, other);
            }
        }
        self.add_held_messages(in_flight);
    }

    /// Adds a successor, unless it is beyond the bounds or its step has no effect.
    pub(super) fn push(&mut self, draft: Draft, action: Action) {
        let Draft { world, mut violations, truncated, lost, partial, installed, .. } = draft;
        // If the log contains the voters from the start, the world begins after epoch 1.
        let has_record = self.bounds.voters.is_some_and(|(_, changes)| !changes.upgrade);
        let epochs = i32::from(self.bounds.epochs) + i32::from(has_record);
        let beyond = |node: &Node| node.state.election.epoch > Epoch(epochs);
        if world == *self.world && violations == 0 || world.nodes.iter().any(|node| beyond(node)) {
            return;
        }
        if self.checks_proof {
            violations |= proved::violations(self.bounds, self.world, action, &world);
        }
        let next = Successor { action, world, violations, truncated, lost, partial, installed };
        self.found.push(next);
    }

    /// Adds a step that violates a property and changes nothing.
    pub(super) fn push_violation(&mut self, property: Property, action: Action) {
        self.push(Draft { violations: property.bit(), ..Draft::new(self.world) }, action);
    }

    /// Adds all outcomes of an event at a node.
    pub(super) fn push_event(
        &mut self,
        node: usize,
        event: &Event<Value>,
        action: impl Fn(Option<CrashPoint>) -> Action,
    ) {
        for (draft, crash) in Draft::new(self.world).outcomes(node, event) {
            self.push(draft, action(crash));
        }
    }

    /// Adds the actions that involve only this node.
    pub(super) fn add_node(&mut self, node: usize) {
        self.local_actions(node);
        self.crashes(node);
        self.snapshots(node);
    }

    /// Adds the actions in which a node completes a request to another one.
    pub(super) fn add_pair(&mut self, node: usize, other: usize) {
        self.load(node, other);
        self.add_rpcs(node, other);
    }

    fn local_actions(&mut self, node: usize) {
        let Node { state, promised, .. } = &*self.world.nodes[node];
        let id = state.config.local.id;
        let State { role, election, log, .. } = state;
        if self.bounds.resign {
            self.push_event(node, &Event::Resign, |_| Action::Resign(id));
        }
        // A timer may fire just as it is cancelled, so that the core has to ignore timers of other
        // roles.
        for timer in [Timer::Election, Timer::Fetch, Timer::BeginQuorumEpoch, Timer::CheckQuorum] {
            if timer != Timer::CheckQuorum || self.bounds.resign {
                let event = Event::TimerFired { timer };
                self.push_event(node, &event, |crash| Action::Timeout(id, crash));
            }
        }
        if *promised || self.bounds.assumes_pre_votes && matches!(role, Role::Prospective { .. }) {
            self.deliver_decisive_pre_vote(node);
        }
        // The core has to reject records if the node does not lead, or if they belong to its
        // earlier leadership.
        if self.world.used < self.bounds.values {
            let payload = self.unused_value();
            let first = self.found.len();
            for epoch in [election.epoch, Epoch(election.epoch.0 - 1)] {
                let batches = vec![NewBatch { records: 1, payload }];
                let event = Event::Append { epoch, batches };
                self.push_event(node, &event, |crash| Action::Propose(id, crash));
            }
            for successor in &mut self.found[first..] {
                successor.world.used += 1;
            }
        }
        // A follower fetches more only after it has flushed its whole log, so that partial flushes
        // have no effect.
        let next =
            if state.is_leader() { log.flushed.0 + 1 } else { log.end.0.max(log.flushed.0 + 1) };
        for end in next..=log.end.0 {
            let event = Event::Flushed { end: Offset(end) };
            self.push_event(node, &event, |crash| Action::Flush(id, Offset(end), crash));
        }
    }

    /// Adds changes of the voters by a leader.
    fn change_voters(&mut self, node: usize) {
        let Some(changes) = self.world.changes else { return };
        let state = &self.world.nodes[node].state;
        let id = state.config.local.id;
        let mut candidates = Vec::new();
        if changes.upgrade && state.log.voters.is_empty() {
            let voters = VoterSet::of(self.world.nodes.iter().map(|node| node.state.config.local));
            let event = Event::UpgradeVoters { voters };
            self.push_event(node, &event, |crash| Action::UpgradeVoters(id, crash));
        }
        if changes.adds > 0 {
            // The core must not rely on how far a new voter has caught up: it may lack all entries.
            let end = Offset(i64::MAX);
            // A node that was declared lost is not added: the operator either knows that it is
            // lost, or does not know the node.
            let all = 0..self.world.nodes.len();
            let known = all.filter(|other| !self.world.are_disconnected(node, *other));
            let keys = known.map(|other| self.world.nodes[other].state.config.local);
            candidates.extend(keys.map(|key| VoterChange::Add { key, end }));
        }
        if changes.removes > 0 {
            candidates.extend(state.voters().keys().map(VoterChange::Remove));
        }
        for change in candidates {
            let first = self.found.len();
            self.push_event(node, &Event::ChangeVoters { change }, |crash| {
                Action::ChangeVoters(id, change, crash)
            });
            for successor in &mut self.found[first..] {
                let Some(left) = &mut successor.world.changes else { continue };
                match change {
                    VoterChange::Add { .. } => left.adds -= 1,
                    _ => left.removes -= 1,
                }
            }
        }
    }

    /// Adds the loss of a node's disk.
    fn lose_disk(&mut self, node: usize) {
        let Some(changes) = self.world.changes else { return };
        let local = self.world.nodes[node].state.config.local;
        let generation = generation(local);
        // The only remaining voter after a recovery does not lose its disk too.
        if changes.wipes > 0 && generation < LAST && !self.world.nodes[node].is_recovered() {
            let mut draft = Draft::new(self.world);
            let config = configuration(self.bounds.nodes, node as u8, generation + 1, false, false);
            let blank = Node::restart(config, Restored::default(), &[], &[]);
            draft.world.nodes[node] = Rc::new(blank);
            if let Some(left) = &mut draft.world.changes {
                left.wipes -= 1;
            }
            self.push(draft, Action::Wipe(local.id));
        }
    }

    /// The smallest value that is in no log and no message. A value that is lost everywhere can be
    /// used again. If the first 63 are in use, as in a real run, it follows the largest one.
    fn unused_value(&self) -> Value {
        let World { nodes, committed, messages, .. } = self.world;
        let known = nodes.iter().flat_map(|node| node.log.iter()).chain(committed);
        let sent = messages.iter().flat_map(|message| message.values());
        // 0 is the value of a leader change record.
        let (mut small, mut largest) = (1_u64, 0);
        for value in known.map(|entry| entry.value).chain(sent).filter(|it| it & VOTERS == 0) {
            small |= 1_u64.checked_shl(value.into()).unwrap_or(0);
            largest = value.max(largest);
        }
        if small == u64::MAX { largest + 1 } else { small.trailing_ones() as Value }
    }

    fn crashes(&mut self, node: usize) {
        if self.world.crashes_left == Some(0) {
            return;
        }
        let Node { state, log, .. } = &*self.world.nodes[node];
        let keeps = state.log.flushed.0 as usize..=log.len();
        for (draft, keeps, snapshot) in Draft::new(self.world).crashes(node, state.election, keeps)
        {
            self.push(draft, Action::Crash(state.config.local.id, keeps, snapshot));
        }
    }
}
