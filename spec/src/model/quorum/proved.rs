//! The abstraction of the quorum model for the proof in `spec/proof/quorum.py`.
//!
//! * A node of the proof is a directory. After the loss of its disk, a node is another one, which
//!   has done nothing yet.
//! * Every log begins with the proof's first record, at offset 0 in epoch 0. If the model's logs
//!   contain the initial voters, it is that record, and an empty log counts as having it.
//! * A set of voters is identified by the offset and epoch of the record that created it.

use std::sync::LazyLock;

use super::actions::{Action, Rpc};
use super::bounds::Bounds;
use super::directory::{FIRST, LAST, generation};
use super::network::held_message;
use super::proved_messages::Held;
use super::state::{Node, World, index};
use super::value::{Value, voter_keys};
use crate::model::proof::{
    AbstractStep, Abstraction, Call, LongState, Proof, Relations, is_allowed,
};
use crate::quorum::properties::{Entry, Property, Violations};
use crate::quorum::{Role, VoterChange};
use crate::types::{Epoch, NodeId, Offset, ReplicaKey};

/// The bit of [`NAME`](crate::model::proof::NAME) in [`Violations`], after those of all properties.
pub(super) const UNPROVED: Violations = 1 << Property::ALL.len();

static PROOF: LazyLock<Proof> =
    LazyLock::new(|| Proof::exported(include_str!("../../../proof/exported/quorum.txt")));

/// Returns the proved protocol before its step "start", with these numbers of nodes, epochs and
/// sets of voters.
pub fn proved_protocol(nodes: usize, epochs: usize, voter_sets: usize) -> LongState {
    LongState::new(&PROOF, &[("Node", nodes), ("Epoch", epochs), ("Voters", voter_sets)])
}

/// Returns [`UNPROVED`] if a step breaks a rule of the proof.
pub(super) fn violations(
    bounds: Bounds,
    before: &World,
    action: Action,
    after: &World,
) -> Violations {
    let change = Change::of(bounds, before, action, after);
    let has_effect = |it: &Change| {
        it.before != it.after || it.held.as_ref().is_some_and(|held| held.sent.is_some())
    };
    let is_refused = change.is_some_and(|it| has_effect(&it) && !is_allowed(&it));
    if is_refused { UNPROVED } else { 0 }
}

pub(super) fn abstract_step(
    bounds: Bounds,
    before: &World,
    action: Action,
    after: &World,
) -> Option<AbstractStep> {
    Change::of(bounds, before, action, after).map(AbstractStep::new)
}

/// The steps to the initial world, in which an only voter already leads.
pub(super) fn abstract_start(bounds: Bounds, world: &World) -> Option<AbstractStep> {
    let numbering = Numbering::new(bounds, world);
    let after = numbering.view(world, world.nodes.iter().map(|node| node.id()));
    let blank = |view: &NodeView| NodeView {
        node: view.node,
        log: view.log[..1].to_vec(),
        ..NodeView::default()
    };
    let before = View { nodes: after.nodes.iter().map(blank).collect(), committed: (0, 0) };
    let change = Change { numbering, before, after, cause: Cause::Start, held: None };
    covers(world).then(|| AbstractStep::new(change))
}

/// Whether the proof covers this world. It ends with the recovery of a lost majority.
fn covers(world: &World) -> bool {
    !world.nodes.iter().any(|node| node.is_recovered())
}

/// A step of the model.
#[derive(Hash)]
pub(super) struct Change {
    pub(super) numbering: Numbering,
    pub(super) before: View,
    pub(super) after: View,
    pub(super) cause: Cause,
    /// What the step has to do with a message that is held back. Then only one node acts.
    pub(super) held: Option<Held>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Cause {
    Start,
    /// A leader adds or removes this node. A crash in the same step may lose the record.
    ChangeOfVoter(u8),
    Other,
}

/// The nodes that take part in a step, in the order in which they act.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct View {
    pub(super) nodes: Vec<NodeView>,
    /// The epoch and the offset of the last committed record.
    pub(super) committed: (u8, u8),
}

/// A node in the proof's numbering. Sets of nodes have a bit for each.
#[derive(Default, PartialEq, Eq, Hash)]
pub(super) struct NodeView {
    pub(super) node: u8,
    pub(super) epoch: u8,
    /// Its vote in this epoch. The model forgets a vote for another node once there is a leader.
    pub(super) vote: Option<u8>,
    pub(super) has_leader: bool,
    pub(super) leads: bool,
    /// The nodes whose votes it counts as a candidate.
    pub(super) granted: u32,
    /// The record at each offset.
    pub(super) log: Vec<Record>,
    /// The offset of the last flushed record.
    pub(super) flushed: u8,
    /// As a leader, the offset of the last committed record.
    pub(super) committed: u8,
    /// As a leader, each follower with the offset of its last flushed record.
    pub(super) progress: Vec<(u8, u8)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Record {
    pub(super) epoch: u8,
    /// The voters of a log that ends with this record, as an element of the proof's sort.
    pub(super) voters: u8,
    /// The nodes in `voters`.
    pub(super) members: u32,
}

/// Maps nodes, epochs, offsets and voters to the elements of the proof's sorts.
#[derive(Clone, Copy, Hash)]
pub(super) struct Numbering {
    /// The number of node ids. Directory `d` of the node with index `i` is `d * ids + i`.
    pub(super) ids: u8,
    directories: u8,
    epochs: u8,
    offsets: u8,
    changes_voters: bool,
    /// 1 if the model's logs contain the initial voters, in epoch 1; otherwise 0.
    skipped: u8,
    first_members: u32,
}

impl Numbering {
    fn new(bounds: Bounds, world: &World) -> Self {
        let changes = bounds.voters.map_or_default(|(_, changes)| changes);
        let has_record = bounds.voters.is_some() && !changes.upgrade;
        let records = [bounds.epochs, bounds.values, changes.adds, changes.removes];
        let mut numbering = Self {
            ids: bounds.nodes,
            directories: 1 + changes.wipes.min(LAST - FIRST),
            epochs: bounds.epochs + 1,
            offsets: records.into_iter().fold(1 + u8::from(changes.upgrade), u8::saturating_add),
            changes_voters: changes.adds > 0 || changes.removes > 0,
            skipped: has_record.into(),
            first_members: (1 << bounds.nodes) - 1,
        };
        if let Some(first) = world.committed.first().filter(|_| has_record) {
            numbering.first_members = numbering.members(first).unwrap_or(0);
        }
        numbering
    }

    pub(super) fn node(self, key: ReplicaKey) -> u8 {
        generation(key).saturating_sub(FIRST) * self.ids + index(key.id) as u8
    }

    pub(super) fn epoch(self, epoch: Epoch) -> u8 {
        (epoch.0 as u8).saturating_sub(self.skipped)
    }

    /// The offset of the last record before `end`.
    pub(super) fn offset(self, end: Offset) -> u8 {
        (end.0 as u8).saturating_sub(self.skipped)
    }

    fn members(self, entry: &Entry<Value>) -> Option<u32> {
        Some(voter_keys(entry.value)?.fold(0, |all, key| all | 1 << self.node(key)))
    }

    /// The record after `log`. If the members differ from the former ones, they are a new set.
    pub(super) fn next_record(self, log: &[Record], epoch: u8, members: Option<u32>) -> Record {
        let last = log[log.len() - 1];
        match members.filter(|members| *members != last.members) {
            Some(members) => {
                let voters = ((log.len() - 1) as u8).saturating_mul(self.epochs);
                Record { epoch, voters: voters.saturating_add(epoch), members }
            }
            None => Record { epoch, ..last },
        }
    }

    fn view(self, world: &World, nodes: impl Iterator<Item = NodeId>) -> View {
        let last = world.committed.last();
        View {
            nodes: nodes.map(|id| self.node_view(&world.nodes[index(id)])).collect(),
            committed: last.map_or((0, 0), |last| (self.epoch(last.epoch), self.offset(last.end))),
        }
    }

    pub(super) fn node_view(self, Node { state, log: entries, .. }: &Node) -> NodeView {
        let mut log = Vec::with_capacity(entries.len() + 1);
        log.push(Record { epoch: 0, voters: 0, members: self.first_members });
        for entry in entries.iter().skip(self.skipped.into()) {
            log.push(self.next_record(&log, self.epoch(entry.epoch), self.members(entry)));
        }
        let (local, election) = (state.config.local, state.election);
        let vote = if election.leader == Some(local.id) { Some(local) } else { election.voted };
        let mut view = NodeView {
            node: self.node(local),
            epoch: self.epoch(election.epoch),
            vote: vote.map(|key| self.node(key)),
            has_leader: election.leader.is_some(),
            flushed: self.offset(state.log.flushed).min(log.len() as u8 - 1),
            log,
            ..NodeView::default()
        };
        match &state.role {
            Role::Candidate { granted, .. } => {
                let others = state.voters().keys().filter(|key| key.id != local.id);
                let counted = others.filter(|key| granted.contains(&key.id));
                view.granted = counted.fold(0, |all, key| all | 1 << self.node(key));
            }
            Role::Leader { progress, .. } => {
                view.leads = true;
                view.committed = state.high_watermark.map_or(0, |end| self.offset(end));
                for (id, known) in progress {
                    let key = ReplicaKey { id: *id, directory: known.directory };
                    view.progress.push((self.node(key), self.offset(known.end)));
                }
            }
            _ => {}
        }
        view
    }
}

impl Change {
    fn of(bounds: Bounds, before: &World, action: Action, after: &World) -> Option<Self> {
        if !covers(before) || !covers(after) {
            return None;
        }
        let nodes = match action {
            Action::Rpc(Rpc { from, to, .. }) | Action::Load(from, to, ..) => {
                [Some(to), Some(from)]
            }
            Action::Timeout(node, _)
            | Action::Propose(node, _)
            | Action::Flush(node, ..)
            | Action::Snapshot(node, _)
            | Action::Clean(node, ..)
            | Action::ChangeVoters(node, ..)
            | Action::UpgradeVoters(node, _)
            | Action::Crash(node, ..)
            | Action::Resign(node) => [Some(node), None],
            Action::Send(label) | Action::Arrive(label, ..) => [Some(label.from), None],
            Action::Receive(label, ..) => [Some(label.to), None],
            Action::Wipe(_) | Action::Recover(_) | Action::Lose(_) => [None, None],
        };
        let numbering = Numbering::new(bounds, before);
        let cause = match action {
            Action::ChangeVoters(_, VoterChange::Add { key, .. } | VoterChange::Remove(key), _) => {
                Cause::ChangeOfVoter(numbering.node(key))
            }
            _ => Cause::Other,
        };
        let message = held_message(before, action, after);
        let held = message.and_then(|message| Held::of(numbering, before, action, message));
        let [before, after] =
            [before, after].map(|world| numbering.view(world, nodes.into_iter().flatten()));
        Some(Self { numbering, before, after, cause, held })
    }
}

impl Abstraction for Change {
    fn proof(&self) -> &'static Proof {
        &PROOF
    }

    fn sizes(&self) -> Vec<(&'static str, u8)> {
        let Numbering { ids, directories, epochs, offsets, changes_voters, .. } = self.numbering;
        let mut sizes = vec![
            ("Node", ids * directories),
            ("Epoch", epochs),
            ("Offset", offsets),
            ("Voters", if changes_voters { offsets.saturating_mul(epochs) } else { 1 }),
            ("Majority", 1 << ids),
        ];
        // A known bug may exceed the bounds.
        let sender = self.held.as_ref().and_then(|held| held.sender.as_ref());
        for node in self.before.nodes.iter().chain(&self.after.nodes).chain(sender) {
            sizes.extend([("Epoch", node.epoch + 1), ("Offset", node.log.len() as u8)]);
            for record in &node.log {
                sizes.extend([("Epoch", record.epoch + 1), ("Voters", record.voters + 1)]);
            }
        }
        sizes
    }

    fn before(&self, relations: &mut Relations) {
        self.before.set(relations);
        if let Some(held) = &self.held {
            held.set_before(&self.before.nodes[0], relations);
        }
    }

    fn after(&self, relations: &mut Relations) {
        self.after.set(relations);
        if let Some(held) = &self.held {
            held.set_after(&self.after.nodes[0], relations);
        }
    }

    fn calls(&self) -> Vec<Call> {
        super::proved_steps::calls(self)
    }

    fn closed(&self) -> &'static [&'static str] {
        &["vote", "elected", "acknowledged", "committed"]
    }
}

impl View {
    fn set(&self, relations: &mut Relations) {
        for node in &self.nodes {
            node.set(relations);
        }
        let last = self.committed;
        relations.set("committed", &[], |[e, i]| {
            if (e, i) == last { Some(true) } else { (i > last.1).then_some(false) }
        });
    }
}

impl NodeView {
    pub(super) fn record(&self, offset: u8) -> Option<Record> {
        self.log.get(usize::from(offset)).copied()
    }

    pub(super) fn has(&self, offset: u8, epoch: u8) -> bool {
        self.record(offset).is_some_and(|record| record.epoch == epoch)
    }

    pub(super) fn set(&self, relations: &mut Relations) {
        let Self { node, epoch, vote, has_leader, granted, flushed, .. } = *self;
        relations.set("left", &[node], |[e]| e < epoch);
        relations.set("log", &[node], |[i, e]| self.has(i, e));
        relations.set("flushed", &[node], |[i]| i <= flushed);
        relations.set("vote", &[node], |[e, x]| {
            let is_stored = e > epoch || e == epoch && (vote.is_some() || !has_leader);
            is_stored.then_some(e == epoch && vote == Some(x))
        });
        relations.set("vote", &[], |[n, e, x]| {
            (granted >> n & 1 == 1 && (e, x) == (epoch, node)).then_some(true)
        });
        for (offset, record) in (0..).zip(&self.log) {
            relations.set("voters_at", &[offset, record.epoch], |[v]| v == record.voters);
        }
        if self.leads {
            self.set_as_leader(relations);
        }
    }

    fn set_as_leader(&self, relations: &mut Relations) {
        let epoch = self.epoch;
        let is_own = |offset: u8| self.has(offset, epoch);
        let voters = |offset: u8| self.record(offset).map(|record| record.voters);
        let last = self.log.len() as u8 - 1;
        relations.set("elected", &[], |[e]| (e == epoch).then_some(true));
        relations.set("leader_log", &[epoch], |[i, f]| self.has(i, f));
        relations.set("first", &[epoch], |[i]| i > 0 && is_own(i) && !is_own(i - 1));
        relations.set("current", &[epoch], |[v]| voters(last) == Some(v));
        relations.set("replaced", &[epoch], |[v, k]| {
            k > 0 && is_own(k) && voters(k - 1) == Some(v) && voters(k) != Some(v)
        });
        relations.set("committed", &[epoch], |[i]| is_own(i) && i <= self.committed);
        for &(node, end) in self.progress.iter().chain([&(self.node, self.flushed)]) {
            relations
                .set("acknowledged", &[node, epoch], |[i]| (is_own(i) && i <= end).then_some(true));
        }
    }
}
