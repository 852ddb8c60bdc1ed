//! The actions of the model, its initial world, and the successors of a world.

use std::sync::Arc;

use super::bounds::{Accident, Bounds};
use super::driver::{Disk, Reply};
use super::state::{Author, Condition, Member, NODES, SECOND, Setup, World};
use crate::model::quorum::directory::FIRST;
use crate::model::quorum::network::kind;
use crate::model::quorum::state::{id, index};
use crate::quorum::{Answer, ElectionState, FetchAnswer, Role};
use crate::types::NodeId;

/// The number of messages between each pair of nodes before the initial world. The last ones change
/// nothing.
const INITIAL_ROUNDS: usize = 8;

/// An action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// A node handles a request, and the response arrives or is lost. Before a pre-vote request the
    /// timer of its sender fires, and without the pre-vote the campaign ends.
    Rpc {
        /// The requesting node.
        from: NodeId,
        /// The receiving node.
        to: NodeId,
        /// The name of the request in Kafka, or `PreVote`.
        kind: &'static str,
        /// The number of entries in the response. `None`: the response is lost.
        entries: Option<u8>,
    },
    /// The timer of a leader or a resigned leader fires.
    Timeout(NodeId),
    /// A client proposes a value to a leader.
    Propose(NodeId),
    /// A node crashes and restarts.
    Crash(NodeId),
    /// A node has the accident, and restarts with this number of entries.
    Accident(NodeId, Accident, u8),
}

/// A step, as the properties and witnesses see it.
pub(super) struct Step<'a> {
    pub(super) bounds: Bounds,
    pub(super) before: &'a World,
    pub(super) action: Action,
    pub(super) after: &'a World,
}

impl Step<'_> {
    /// Returns each node before and after the step.
    pub(super) fn nodes(&self) -> impl Iterator<Item = (&Member, &Member)> {
        let pairs = self.before.members.iter().zip(&self.after.members);
        pairs.map(|(old, new)| (&**old, &**new))
    }
}

/// Returns the indices of each sender with each of its receivers.
fn pairs() -> impl Iterator<Item = (usize, usize)> {
    let nodes = usize::from(NODES);
    let all = (0..nodes).flat_map(move |from| (0..nodes).map(move |to| (from, to)));
    all.filter(|(from, to)| from != to)
}

impl World {
    /// Returns the world in which new nodes have elected node 1, and exchanged all that they know.
    pub(super) fn initial(bounds: Bounds) -> Self {
        let mut members = [0, 1, 2].map(|node| {
            let author = Author { node, condition: Condition::Healthy };
            let setup = Setup { author, generation: FIRST, is_static: bounds.is_static() };
            Member::start(setup, Disk::default())
        });
        members[0].time_out();
        for (from, to) in (0..INITIAL_ROUNDS).flat_map(|_| pairs()) {
            let Some(request) = members[from].request_to(id(to)) else { continue };
            let claim = members[from].claim();
            let response = members[to].serve(&claim, request.clone());
            let claim = members[to].claim();
            members[from].receive(&claim, request, response);
            for member in &mut members {
                member.normalize(bounds);
            }
        }
        let mut world = Self {
            members: members.map(Arc::new),
            values: bounds.values,
            crashes: bounds.crashes,
            committed: Vec::new(),
            led: 0,
            violations: 0,
        };
        world.update_history(bounds);
        world
    }

    /// Returns all steps that change a node. A restored disk is that of the `initial` world.
    pub(super) fn successors(&self, bounds: Bounds, initial: &Self) -> Vec<(Action, Self)> {
        let mut successors = Successors { world: self, bounds, found: Vec::new() };
        for (from, to) in pairs() {
            successors.rpc(&self.members[from], &self.members[to]);
        }
        for member in &self.members {
            successors.timeout(member);
            successors.propose_and_crash(member);
        }
        if !self.has_had_accident() {
            // Nodes 2 and 3 are interchangeable until then.
            for (member, copy) in self.members.iter().zip(&initial.members).take(2) {
                successors.accident(member, copy);
            }
        }
        successors.found
    }
}

/// Collects the successors of a world.
struct Successors<'a> {
    world: &'a World,
    bounds: Bounds,
    found: Vec<(Action, World)>,
}

impl Successors<'_> {
    /// Adds the world with these nodes, unless it is beyond the bounds or no node has changed.
    fn push(&mut self, action: Action, changed: impl IntoIterator<Item = Member>) {
        let mut members = self.world.members.clone();
        for mut member in changed {
            if member.state.election.epoch > self.bounds.last_epoch() {
                return;
            }
            member.normalize(self.bounds);
            let place = index(member.id());
            members[place] = Arc::new(member);
        }
        if members == self.world.members {
            return;
        }
        let mut next = World { members, violations: 0, ..self.world.clone() };
        match action {
            Action::Propose(_) => next.values -= 1,
            Action::Crash(_) => next.crashes = next.crashes.map(|left| left - 1),
            _ => {}
        }
        next.update_history(self.bounds);
        self.found.push((action, next));
    }

    /// Adds each outcome of the request from one node to another, if there is one.
    fn rpc(&mut self, sender: &Member, receiver: &Member) {
        let (from, to) = (sender.id(), receiver.id());
        let Some(request) = sender.request_to(to) else { return };
        let mut receiver = receiver.clone();
        let response = receiver.serve(&sender.claim(), request.clone());
        let (claim, available) = (receiver.claim(), entries_in(&response));
        for entries in (available.min(1)..=available).map(Some).chain([None]) {
            let mut sender = sender.clone();
            if let Some(count) = entries {
                let part = response.map(|all| all[..usize::from(count)].to_vec());
                sender.receive(&claim, request.clone(), part);
            }
            if matches!(sender.state.role, Role::Prospective { .. }) {
                sender.time_out();
            }
            let action = Action::Rpc { from, to, kind: kind(&request), entries };
            self.push(action, [sender, receiver.clone()]);
        }
    }

    fn timeout(&mut self, member: &Member) {
        let (world, mut member) = (self.world, member.clone());
        member.time_out();
        if matches!(member.state.role, Role::Prospective { .. }) {
            for receiver in &world.members {
                self.rpc(&member, receiver);
            }
        } else {
            self.push(Action::Timeout(member.id()), [member]);
        }
    }

    fn propose_and_crash(&mut self, member: &Member) {
        if self.world.values > 0 && member.state.is_leader() {
            let mut leader = member.clone();
            leader.propose();
            self.push(Action::Propose(member.id()), [leader]);
        }
        if self.world.crashes != Some(0) {
            self.push(Action::Crash(member.id()), [Member::start(member.setup, member.disk())]);
        }
    }

    /// Adds the accident of a node. `copy` is the same node in the initial world.
    fn accident(&mut self, member: &Member, copy: &Member) {
        let accident = self.bounds.accident;
        let (mut setup, mut disk) = (member.setup, member.disk());
        setup.author.condition =
            if accident.leaves_alone() { Condition::Alone } else { Condition::Harmed };
        match accident {
            Accident::None => return,
            Accident::Blank if !setup.is_static => disk = Disk::default(),
            Accident::Blank | Accident::Standalone => {
                (setup.generation, disk) = (SECOND, Disk::default());
            }
            Accident::OtherVoters | Accident::Damaged => {}
            Accident::LostVote => {
                (disk.election, disk.marks.is_unsure) = (ElectionState::default(), true);
            }
            Accident::Restored => disk = copy.disk(),
        }
        let (length, is_cut) = (disk.log.len() as u8, accident == Accident::Damaged);
        for kept in (0..=length).filter(|kept| (*kept < length) == is_cut) {
            let mut disk = disk.clone();
            disk.log.truncate(kept.into());
            disk.known = disk.known.min(kept);
            let action = Action::Accident(member.id(), accident, kept);
            self.push(action, [Member::start(setup, disk)]);
        }
    }
}

fn entries_in(response: &Reply) -> u8 {
    match &response.answer {
        Answer::Fetch(FetchAnswer { records: Some(batches), .. }) => batches.len() as u8,
        _ => 0,
    }
}
