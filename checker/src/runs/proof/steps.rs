//! Takes the proof's step for a change of a replica. This file only supplies the arguments: the
//! exported rules decide whether the step is allowed.

use std::cmp::max_by_key;
use std::collections::{BTreeMap, BTreeSet};

use kraftig_spec::model::proof::{BrokenRule, LongState};
use kraftig_spec::model::quorum::proved_protocol;
use kraftig_spec::quorum::properties::changes_by_one;
use kraftig_spec::quorum::{Position, VoterSet};
use kraftig_spec::types::{Epoch, Offset, ReplicaKey};

use super::changes::{Change, Replica};
use super::records::{Record, Records};
use crate::runs::{Followed, NotFollowed};

// The time for a step grows with products of these numbers.
const MAX_EPOCHS: usize = 256;
const MAX_REPLICAS: usize = 64;
const MAX_VOTER_SETS: usize = 64;

/// Why a change is not possible now.
pub(super) enum Obstacle {
    /// A rule does not hold.
    Rule(BrokenRule),
    /// The step would result in another log than the replica has.
    Differs(&'static str),
    /// A rule needs the votes or acknowledgements of more replicas.
    Minority(BrokenRule),
    /// No other replica has done what the change refers to.
    Missing(&'static str),
}

impl Obstacle {
    /// The higher the rank, the more likely the replica only waits for another one.
    pub(super) fn rank(&self) -> u8 {
        match self {
            Self::Rule(_) | Self::Differs(_) => 0,
            Self::Minority(_) => 1,
            Self::Missing(_) => 2,
        }
    }
}

type Taken = Result<(), Obstacle>;

/// A path of the proved protocol. Replicas, epochs and sets of voters are numbered from 0.
pub(super) struct Path {
    state: LongState,
    nodes: Vec<Node>,
    /// The epochs that any replica enters, in ascending order.
    epochs: Vec<Epoch>,
    voter_sets: Vec<VoterSet>,
    records: Records,
    /// The last record that any leader has committed.
    committed: Record,
    /// How often each step was taken.
    counts: BTreeMap<&'static str, usize>,
    loaded_snapshots: usize,
}

#[derive(Clone, Copy)]
struct Node {
    key: ReplicaKey,
    epoch: usize,
    /// The last record of its log.
    last: Record,
    /// The offset of the last record that it has committed as a leader.
    committed: usize,
}

/// The voters that support a step.
#[derive(Default)]
struct Support {
    nodes: Vec<usize>,
    is_majority: bool,
    /// Whether the step changes at most one voter.
    is_near: bool,
}

impl Path {
    /// Returns the path after the step "start".
    pub(super) fn new(replicas: &[Replica]) -> Result<Self, NotFollowed> {
        let unmapped = |why: &str| NotFollowed::Unmapped(why.to_owned());
        let mut first_voters = replicas.iter().filter_map(|it| it.first_voters.as_ref());
        let first = first_voters.next().ok_or_else(|| unmapped("no first voter has a trace"))?;
        if first_voters.any(|other| other != first) {
            return Err(unmapped("the nodes begin with different voters"));
        }
        let (mut epochs, mut sets) = (BTreeSet::from([Epoch(0)]), 1);
        for (_, change) in replicas.iter().flat_map(|replica| &replica.changes) {
            if let Change::Enter(epoch) | Change::Campaign(epoch) | Change::Vote(epoch, _) = change
            {
                epochs.insert(*epoch);
            }
            sets += usize::from(matches!(change, Change::Append(_, Some(_))));
        }
        if epochs.len() > MAX_EPOCHS || replicas.len() > MAX_REPLICAS || sets > MAX_VOTER_SETS {
            return Err(unmapped(&format!(
                "the run has more than {MAX_EPOCHS} epochs, {MAX_REPLICAS} disks or \
                 {MAX_VOTER_SETS} sets of voters"
            )));
        }
        let node =
            |it: &Replica| Node { key: it.key, epoch: 0, last: Record::default(), committed: 0 };
        // A static voter is its first disk. Otherwise two majorities need not have a common one.
        let with_disk = |voter: ReplicaKey| {
            let mut disks = replicas.iter().map(|replica| replica.key);
            disks.find(|disk| disk.id == voter.id && first.contains(*disk)).unwrap_or(voter)
        };
        let mut state = proved_protocol(replicas.len(), epochs.len(), sets);
        let arguments = [("first_epoch", 0), ("first_voters", 0), ("start", 0)];
        state.take("start", &arguments, &|_, _| false).expect("no epoch precedes the first one");
        Ok(Self {
            counts: state.steps().filter(|step| *step != "start").map(|step| (step, 0)).collect(),
            state,
            nodes: replicas.iter().map(node).collect(),
            epochs: epochs.into_iter().collect(),
            voter_sets: vec![VoterSet::of(first.keys().map(with_disk))],
            records: Records::default(),
            committed: Record::default(),
            loaded_snapshots: 0,
        })
    }

    pub(super) fn epoch(&self, node: usize) -> usize {
        self.nodes[node].epoch
    }

    pub(super) fn summary(self) -> Followed {
        let notes = vec![
            format!("batches: {}", self.records.count()),
            format!("loaded snapshots: {}", self.loaded_snapshots),
        ];
        let (steps, kinds) = (self.counts.values().sum(), self.counts);
        Followed { model: "proof", steps, kinds, notes, ..Followed::default() }
    }

    /// Takes the step for a change, if it needs one. After an obstacle, nothing has changed.
    pub(super) fn take(&mut self, node: usize, change: &Change) -> Taken {
        let last = self.nodes[node].last;
        match *change {
            Change::Enter(epoch) => self.enter("enter an epoch", node, epoch, &[]),
            Change::Campaign(epoch) => {
                let former = self.number(epoch).saturating_sub(1);
                self.enter("campaign", node, epoch, &[("former", former)])
            }
            Change::Vote(epoch, candidate) => self.vote(node, epoch, candidate),
            Change::BecomeLeader(position) => self.become_leader(node, position),
            Change::Append(position, ref voters) => self.append(node, position, voters.as_ref()),
            Change::Fetch(position) => match self.record(position)? {
                record if record.offset == last.offset + 1 => self.fetch(node, record),
                _ => Err(Obstacle::Differs("the batch has another place in its leader's log")),
            },
            Change::Truncate(end) => self.truncate(node, self.records.cut(last, end)),
            Change::MakeRoomFor(snapshot) => {
                let snapshot = self.record(snapshot)?;
                let common = self.records.common(last, snapshot);
                self.truncate(node, if common == snapshot { last } else { common })
            }
            Change::Load(snapshot) => match self.record(snapshot)? {
                snapshot if snapshot.offset <= last.offset => Ok(()),
                snapshot => self.fetch(node, snapshot).inspect(|()| self.loaded_snapshots += 1),
            },
            Change::Flush(end) => self.step("flush", node, self.records.cut(last, end)),
            // A fetch acknowledges only records of its own epoch, and those before them.
            Change::Acknowledge(end) => match self.records.cut(last, end) {
                record if self.epoch_of(record) != self.epoch(node) => Ok(()),
                record => self.step("acknowledge", node, record),
            },
            Change::Crash(end) => self.change_log("crash", node, self.own_record(node, end)?),
            Change::Learn(end) => self.require_committed(self.own_record(node, end)?),
            Change::Commit(end) => self.commit(node, self.own_record(node, end)?),
        }
    }

    fn vote(&mut self, node: usize, epoch: Epoch, candidate: ReplicaKey) -> Taken {
        let (named, number) = (VoterSet::of([candidate]), self.number(epoch));
        let is_candidate = |other: &usize| {
            named.contains(self.nodes[*other].key)
                && self.state.holds("vote", &[*other, number, *other])
        };
        let other = (0..self.nodes.len()).find(is_candidate);
        let other = other.ok_or(Obstacle::Missing("the candidate has not campaigned"))?;
        let (own, theirs) = (self.nodes[node].last, self.nodes[other].last);
        let arguments = [
            ("other", other),
            ("own_end", own.offset),
            ("own_epoch", self.epoch_of(own)),
            ("other_end", theirs.offset),
            ("other_epoch", self.epoch_of(theirs)),
        ];
        self.enter("vote", node, epoch, &arguments)
    }

    fn become_leader(&mut self, node: usize, position: Position) -> Taken {
        let Node { epoch, last, .. } = self.nodes[node];
        let support = self.support(node, "vote", [epoch, node]);
        let arguments = [("own_end", last.offset), ("own_epoch", self.epoch_of(last))];
        self.create("become leader", node, (position, last.voters), &arguments, &support)
    }

    fn append(&mut self, node: usize, position: Position, voters: Option<&VoterSet>) -> Taken {
        let Node { epoch, last, committed, .. } = self.nodes[node];
        let former = &self.voter_sets[last.voters];
        // An upgrade, or a new address, names the same voters again.
        let Some(voters) = voters.filter(|voters| *voters != former) else {
            return self.create("append", node, (position, last.voters), &[], &Support::default());
        };
        let is_near = changes_by_one(former, voters);
        let support = Support { is_near, ..self.support(node, "acknowledged", [epoch, committed]) };
        let (record, arguments) =
            ((position, self.voter_sets.len()), [("former_voters", last.voters)]);
        self.create("change the voters", node, record, &arguments, &support)?;
        self.voter_sets.push(voters.clone());
        Ok(())
    }

    /// Takes a step that creates a record, with the number of its voters.
    fn create(
        &mut self,
        step: &'static str,
        node: usize,
        (position, voters): (Position, usize),
        arguments: &[(&str, usize)],
        support: &Support,
    ) -> Taken {
        let Node { epoch, last, .. } = self.nodes[node];
        if position.epoch != self.epochs[epoch] || position.end <= last.position.end {
            return Err(Obstacle::Differs("the batch does not continue the log in its epoch"));
        }
        let record = [("epoch", epoch), ("end", last.offset + 1), ("voters", voters)];
        self.call(step, node, &[arguments, &record].concat(), support)?;
        self.records.add(last, position, voters);
        Ok(())
    }

    fn fetch(&mut self, node: usize, record: Record) -> Taken {
        let tuple = [self.epoch(node), record.offset, self.epoch_of(record)];
        if !self.state.holds("leader_log", &tuple) {
            return Err(Obstacle::Missing("the leader of the node's epoch lacks this batch"));
        }
        self.change_log("fetch", node, record)
    }

    fn truncate(&mut self, node: usize, kept: Record) -> Taken {
        if kept == self.nodes[node].last {
            return Ok(());
        }
        if !self.state.holds("elected", &[self.epoch(node)]) {
            return Err(Obstacle::Missing("the node's epoch has no leader"));
        }
        self.change_log("truncate", node, kept)
    }

    fn commit(&mut self, node: usize, record: Record) -> Taken {
        let Node { epoch, last, .. } = self.nodes[node];
        let support = self.support(node, "acknowledged", [epoch, record.offset]);
        let arguments = [("epoch", epoch), ("end", record.offset), ("voters", last.voters)];
        self.call("commit", node, &arguments, &support)?;
        self.nodes[node].committed = record.offset;
        self.committed = max_by_key(self.committed, record, |record| record.offset);
        Ok(())
    }

    /// The proof has no step for a follower that learns of a commit. Its theorems cover the record
    /// only if a leader has committed it.
    fn require_committed(&self, record: Record) -> Taken {
        let tuple = [self.epoch_of(self.committed), record.offset, self.epoch_of(record)];
        let is_committed =
            record.offset <= self.committed.offset && self.state.holds("leader_log", &tuple);
        if is_committed {
            Ok(())
        } else {
            Err(Obstacle::Missing("no leader has committed this batch"))
        }
    }

    /// Returns the voters in the log of `node` that are in a relation with these elements.
    fn support(&self, node: usize, relation: &str, [epoch, element]: [usize; 2]) -> Support {
        let voters = &self.voter_sets[self.nodes[node].last.voters];
        let supports = |other: &usize| {
            voters.keys().any(|voter| voter == self.nodes[*other].key)
                && self.state.holds(relation, &[*other, epoch, element])
        };
        let nodes: Vec<_> = (0..self.nodes.len()).filter(supports).collect();
        Support { is_majority: 2 * nodes.len() > voters.len(), nodes, is_near: false }
    }

    /// Takes a step after which the node is in this epoch.
    fn enter(
        &mut self,
        step: &'static str,
        node: usize,
        epoch: Epoch,
        arguments: &[(&str, usize)],
    ) -> Taken {
        let epoch = self.number(epoch);
        self.call(step, node, &[arguments, &[("epoch", epoch)]].concat(), &Support::default())?;
        self.nodes[node].epoch = epoch;
        Ok(())
    }

    /// Takes a step after which the node's log ends with this record.
    fn change_log(&mut self, step: &'static str, node: usize, last: Record) -> Taken {
        self.step(step, node, last)?;
        self.nodes[node].last = last;
        Ok(())
    }

    /// Takes a step about a record, in the node's epoch.
    fn step(&mut self, step: &'static str, node: usize, record: Record) -> Taken {
        let arguments =
            [("epoch", self.epoch(node)), ("end", record.offset), ("voters", record.voters)];
        self.call(step, node, &arguments, &Support::default())
    }

    fn call(
        &mut self,
        step: &'static str,
        node: usize,
        arguments: &[(&str, usize)],
        support: &Support,
    ) -> Taken {
        let given = |relation: &str, tuple: &[usize]| match relation {
            "in_majority" => support.nodes.contains(&tuple[0]),
            "majority_of" => support.is_majority,
            "near" => support.is_near,
            _ => false,
        };
        let arguments = [arguments, &[("node", node), ("majority", 0)]].concat();
        self.state.take(step, &arguments, &given).map_err(|broken| {
            if broken.rule.starts_with("a majority") {
                Obstacle::Minority(broken)
            } else {
                Obstacle::Rule(broken)
            }
        })?;
        *self.counts.entry(step).or_default() += 1;
        Ok(())
    }

    fn record(&self, position: Position) -> Result<Record, Obstacle> {
        self.records.at(position).ok_or(Obstacle::Missing("no leader has created this batch"))
    }

    /// Returns the record of a node's log that ends at this offset.
    fn own_record(&self, node: usize, end: Offset) -> Result<Record, Obstacle> {
        let record = Some(self.records.cut(self.nodes[node].last, end));
        let record = record.filter(|record| record.position.end == end);
        record.ok_or(Obstacle::Differs("no batch of the node's log ends at this offset"))
    }

    fn epoch_of(&self, record: Record) -> usize {
        self.number(record.position.epoch)
    }

    fn number(&self, epoch: Epoch) -> usize {
        self.epochs.partition_point(|other| *other < epoch)
    }
}
