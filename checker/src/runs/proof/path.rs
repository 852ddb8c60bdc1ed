//! Takes the proof's step for a step of a node. This file only supplies the arguments: the exported
//! rules decide whether the step is allowed.

use std::cmp::max_by_key;
use std::collections::{BTreeMap, BTreeSet};

use kraftig_spec::model::proof::{BrokenRule, LongState};
use kraftig_spec::model::quorum::proved_protocol;
use kraftig_spec::quorum::Position;
use kraftig_spec::types::{Epoch, NodeId, Offset};

use super::records::{Record, Records};
use super::step::Step;
use crate::runs::{Followed, NotFollowed};

// The time for a step grows with products of these numbers.
const MAX_EPOCHS: usize = 256;
pub(super) const MAX_REPLICAS: usize = 64;
const MAX_VOTER_SETS: usize = 64;

/// The extent was taken from a first reading.
const CHANGED: Obstacle = Obstacle::Differs("the file has changed while it was read");

/// The name of the rule that Raft's figure 8 breaks does not say this.
const OLD_RECORD: &str =
    "a commit ends with a record of an earlier epoch, for which no acknowledgement counts";

/// Why a step is not possible now.
#[derive(Clone, Copy)]
pub(super) enum Obstacle {
    /// A rule does not hold.
    Rule(BrokenRule),
    /// The step would result in another log than the replica has.
    Differs(&'static str),
    /// A rule needs the votes or acknowledgements of more replicas. If the leader has named those
    /// that it has counted, `awaited` is one of them.
    Minority { broken: BrokenRule, awaited: Option<NodeId> },
    /// No other replica has done what the step refers to.
    Missing(&'static str),
}

impl Obstacle {
    /// The higher the rank, the more likely the replica only waits for another one.
    pub(super) fn rank(self) -> u8 {
        match self {
            Self::Rule(_) => 0,
            Self::Differs(_) => 1,
            Self::Minority { .. } => 2,
            Self::Missing(_) => 3,
        }
    }
}

type Taken = Result<(), Obstacle>;

/// The epochs and the changes of voters in a run. The proof's state needs them in advance.
#[derive(Default)]
pub(super) struct Extent {
    epochs: BTreeSet<Epoch>,
    changes_of_voters: usize,
}

impl Extent {
    pub(super) fn add(&mut self, step: &Step) {
        if self.epochs.len() <= MAX_EPOCHS {
            self.epochs.extend(step.epoch());
        }
        self.changes_of_voters += usize::from(matches!(step, Step::Append { voters: Some(_), .. }));
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.epochs.extend(&other.epochs);
        self.changes_of_voters += other.changes_of_voters;
    }
}

/// The state of a node, for a diagram.
pub struct View {
    /// Its epoch.
    pub epoch: Epoch,
    /// Each epoch of its log, with the first offset.
    pub log: Vec<(Epoch, Offset)>,
    /// The end of its log.
    pub end: Offset,
}

/// A path of the proved protocol. Replicas, epochs and sets of voters are numbered from 0.
pub(super) struct Path {
    state: LongState,
    nodes: Vec<Node>,
    /// The epochs that any replica enters, in ascending order.
    epochs: Vec<Epoch>,
    /// The leader of each of them.
    leaders: Vec<Option<usize>>,
    voter_sets: Vec<BTreeSet<NodeId>>,
    max_voter_sets: usize,
    records: Records,
    /// The last record that any leader has committed.
    committed: Record,
    /// How often each step was taken.
    counts: BTreeMap<&'static str, usize>,
    loaded_snapshots: usize,
    /// Whether a leader has tried to commit a record of an earlier epoch.
    commits_old_record: bool,
}

#[derive(Clone, Copy)]
struct Node {
    id: NodeId,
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
    /// Whether the leader has named those that it has counted, and they are no majority.
    counts_too_few: bool,
    /// A voter that the leader has counted, and that does not support the step yet.
    awaited: Option<NodeId>,
    /// Whether the step changes at most one voter.
    is_near: bool,
}

impl Path {
    /// Returns the path after the step "start".
    pub(super) fn new(
        ids: Vec<NodeId>,
        first_voters: &BTreeSet<NodeId>,
        extent: &Extent,
    ) -> Result<Self, NotFollowed> {
        let epochs: Vec<_> = (&extent.epochs | &BTreeSet::from([Epoch(0)])).into_iter().collect();
        let sets = extent.changes_of_voters + 1;
        if epochs.len() > MAX_EPOCHS || ids.len() > MAX_REPLICAS || sets > MAX_VOTER_SETS {
            return Err(NotFollowed::Unmapped(format!(
                "the run has more than {MAX_EPOCHS} epochs, {MAX_REPLICAS} disks or \
                 {MAX_VOTER_SETS} sets of voters"
            )));
        }
        let node = |id| Node { id, epoch: 0, last: Record::default(), committed: 0 };
        let mut state = proved_protocol(ids.len(), epochs.len(), sets);
        let arguments = [("first_epoch", 0), ("first_voters", 0), ("start", 0)];
        state.take("start", &arguments, &|_, _| false).expect("no epoch precedes the first one");
        Ok(Self {
            counts: state.steps().filter(|step| *step != "start").map(|step| (step, 0)).collect(),
            state,
            nodes: ids.into_iter().map(node).collect(),
            leaders: vec![None; epochs.len()],
            epochs,
            voter_sets: vec![first_voters.clone()],
            max_voter_sets: sets,
            records: Records::default(),
            committed: Record::default(),
            loaded_snapshots: 0,
            commits_old_record: false,
        })
    }

    pub(super) fn epoch(&self, id: NodeId) -> Epoch {
        self.index(id).map_or(Epoch(0), |node| self.epochs[self.nodes[node].epoch])
    }

    pub(super) fn view(&self, id: NodeId) -> View {
        let last = self.index(id).map_or_default(|node| self.nodes[node].last);
        View { epoch: self.epoch(id), log: self.records.epochs(last), end: last.position.end }
    }

    pub(super) fn summary(self) -> Followed {
        let mut notes = vec![
            format!("batches: {}", self.records.count()),
            format!("loaded snapshots: {}", self.loaded_snapshots),
        ];
        notes.extend(self.commits_old_record.then(|| OLD_RECORD.to_owned()));
        let (steps, kinds) = (self.counts.values().sum(), self.counts);
        Followed { model: "proof", steps, kinds, notes, ..Followed::default() }
    }

    /// Takes the proof's steps for a step of a node. After an obstacle, it can be tried again.
    pub(super) fn take(&mut self, id: NodeId, step: &Step) -> Taken {
        let node = self.index(id).expect("the path has each replica");
        let Node { epoch, last, .. } = self.nodes[node];
        if step.epoch().is_some_and(|epoch| self.epochs.binary_search(&epoch).is_err()) {
            return Err(CHANGED);
        }
        match *step {
            Step::Enter { epoch } if epoch < self.epoch(id) => {
                Err(Obstacle::Differs("the node is in a later epoch already"))
            }
            Step::Enter { epoch } => self.enter("enter an epoch", node, epoch, &[]),
            Step::Campaign { epoch } => {
                let former = self.number(epoch).saturating_sub(1);
                self.enter("campaign", node, epoch, &[("former", former)])
            }
            Step::Vote { epoch, candidate } => self.vote(node, epoch, candidate),
            Step::Lead { ref by } => self.become_leader(node, by.as_deref()),
            Step::Append { end, ref voters } => self.append(node, end, voters.as_deref()),
            Step::Fetch { start, end, last_epoch } => {
                let record = self.fetched_record(epoch, end, last_epoch)?;
                if end < last.position.end || start.is_some_and(|it| it != last.position.end) {
                    return Err(Obstacle::Differs(
                        "the batch has another place in its leader's log",
                    ));
                }
                self.fetch(node, record)
            }
            Step::Truncate { end } => self.truncate(node, self.records.cut(last, end)),
            Step::Load { end, last_epoch } => {
                self.load(node, self.record(Position { epoch: last_epoch, end })?)
            }
            Step::Flush { end } => self.step("flush", node, self.records.cut(last, end)),
            // A fetch acknowledges only records of its own epoch, and those before them.
            Step::Acknowledge { end } => match self.records.cut(last, end) {
                record if self.epoch_of(record) != epoch => Ok(()),
                record => self.step("acknowledge", node, record),
            },
            Step::Crash { end } => self.change_log("crash", node, self.own_record(node, end)?),
            Step::Learn { end } => self.require_committed(self.own_record(node, end)?),
            Step::Commit { end, ref by } => self.commit(node, end, by.as_deref()),
        }
    }

    fn vote(&mut self, node: usize, epoch: Epoch, candidate: NodeId) -> Taken {
        let has_campaigned =
            |other: &usize| self.state.holds("vote", &[*other, self.number(epoch), *other]);
        let other = self.index(candidate).filter(has_campaigned);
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

    /// The proof's step also creates the leader's first record. No node can fetch that before the
    /// first append gives it an end.
    fn become_leader(&mut self, node: usize, by: Option<&[NodeId]>) -> Taken {
        let Node { epoch, last, .. } = self.nodes[node];
        let support = self.support(node, "vote", [epoch, node], by);
        let arguments = [("own_end", last.offset), ("own_epoch", self.epoch_of(last))];
        self.create("become leader", node, last.voters, &arguments, &support)?;
        self.leaders[epoch] = Some(node);
        self.records.begin(self.epochs[epoch], last);
        Ok(())
    }

    /// In the proof, a leader creates a record, and then fetches it like any other node.
    fn append(&mut self, node: usize, end: Offset, voters: Option<&[NodeId]>) -> Taken {
        let Node { epoch, last, committed, .. } = self.nodes[node];
        self.require_leader(node)?;
        let leaders_log = self.records.of_leader(self.epochs[epoch]).unwrap_or_default();
        let is_first = self.epoch_of(leaders_log) != epoch;
        if end <= last.position.end || is_first && last != leaders_log {
            return Err(Obstacle::Differs("the batch does not continue the log in its epoch"));
        }
        let former = &self.voter_sets[last.voters];
        let named = voters.map(|ids| ids.iter().copied().collect::<BTreeSet<_>>());
        let mut voters = last.voters;
        // An upgrade, or a new address, names the same voters again.
        if let Some(named) = named.filter(|named| named != former) {
            voters = self.voter_sets.len();
            if voters == self.max_voter_sets {
                return Err(CHANGED);
            }
            if is_first {
                return Err(Obstacle::Differs("the first batch of an epoch changes the voters"));
            }
            let is_near = named.symmetric_difference(former).count() <= 1;
            let support = self.support(node, "acknowledged", [epoch, committed], None);
            let (support, arguments) =
                (Support { is_near, ..support }, [("former_voters", last.voters)]);
            self.create("change the voters", node, voters, &arguments, &support)?;
            self.voter_sets.push(named);
        } else if !is_first {
            self.create("append", node, voters, &[], &Support::default())?;
        }
        let record = self.records.add(Position { epoch: self.epochs[epoch], end }, voters);
        self.change_log("fetch", node, record)
    }

    /// Takes a step that creates a record after the node's log, with the number of its voters.
    fn create(
        &mut self,
        step: &'static str,
        node: usize,
        voters: usize,
        arguments: &[(&str, usize)],
        support: &Support,
    ) -> Taken {
        let Node { epoch, last, .. } = self.nodes[node];
        let record = [("epoch", epoch), ("end", last.offset + 1), ("voters", voters)];
        self.call(step, node, &[arguments, &record].concat(), support)
    }

    fn fetch(&mut self, node: usize, record: Record) -> Taken {
        let tuple = [self.nodes[node].epoch, record.offset, self.epoch_of(record)];
        if !self.state.holds("leader_log", &tuple) {
            return Err(Obstacle::Missing("the leader of the node's epoch lacks this batch"));
        }
        self.change_log("fetch", node, record)
    }

    fn truncate(&mut self, node: usize, kept: Record) -> Taken {
        if kept == self.nodes[node].last {
            return Ok(());
        }
        if !self.state.holds("elected", &[self.nodes[node].epoch]) {
            return Err(Obstacle::Missing("the node's epoch has no leader"));
        }
        self.change_log("truncate", node, kept)
    }

    fn load(&mut self, node: usize, snapshot: Record) -> Taken {
        let common = self.records.common(self.nodes[node].last, snapshot);
        if common != snapshot {
            self.truncate(node, common)?;
            self.fetch(node, snapshot)?;
            self.loaded_snapshots += 1;
        }
        Ok(())
    }

    fn commit(&mut self, node: usize, end: Offset, by: Option<&[NodeId]>) -> Taken {
        let Node { epoch, last, .. } = self.nodes[node];
        self.require_leader(node)?;
        let record = self.records.cut(last, end);
        let support = self.support(node, "acknowledged", [epoch, record.offset], by);
        if !support.counts_too_few {
            self.own_record(node, end)?;
        }
        self.commits_old_record |= self.epoch_of(record) != epoch;
        let arguments = [("epoch", epoch), ("end", record.offset), ("voters", last.voters)];
        self.call("commit", node, &arguments, &support)?;
        self.nodes[node].committed = self.nodes[node].committed.max(record.offset);
        self.committed = max_by_key(self.committed, record, |record| record.offset);
        Ok(())
    }

    /// The proof's steps of a leader name only its epoch.
    fn require_leader(&self, node: usize) -> Taken {
        if self.leaders[self.nodes[node].epoch] == Some(node) {
            Ok(())
        } else {
            Err(Obstacle::Differs("the node is not the leader of its epoch"))
        }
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

    /// Returns the voters in the log of `node` that are in a relation with these elements. If the
    /// node has named those that it has counted, no others count, and all of these must be.
    fn support(
        &self,
        node: usize,
        relation: &str,
        [epoch, element]: [usize; 2],
        by: Option<&[NodeId]>,
    ) -> Support {
        let voters = &self.voter_sets[self.nodes[node].last.voters];
        let is_majority = |count: usize| 2 * count > voters.len();
        let counted = || voters.iter().copied().filter(|id| by.is_none_or(|by| by.contains(id)));
        let supporter =
            |id| self.index(id).filter(|it| self.state.holds(relation, &[*it, epoch, element]));
        let nodes: Vec<_> = counted().filter_map(supporter).collect();
        let awaited = by.and_then(|_| counted().find(|id| supporter(*id).is_none()));
        Support {
            is_majority: is_majority(nodes.len()) && awaited.is_none(),
            counts_too_few: !is_majority(counted().count()),
            nodes,
            awaited,
            is_near: false,
        }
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
            [("epoch", self.nodes[node].epoch), ("end", record.offset), ("voters", record.voters)];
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
            if broken.rule.starts_with("a majority") && !support.counts_too_few {
                Obstacle::Minority { broken, awaited: support.awaited }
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

    /// Returns the record that ends at this offset, for a node that fetches in this epoch.
    fn fetched_record(
        &self,
        epoch: usize,
        end: Offset,
        last_epoch: Option<Epoch>,
    ) -> Result<Record, Obstacle> {
        let log = self.records.of_leader(self.epochs[epoch]);
        let record = log.map(|log| self.records.cut(log, end)).filter(|it| it.position.end == end);
        match (record, last_epoch) {
            (Some(record), Some(epoch)) if record.position.epoch != epoch => {
                Err(Obstacle::Differs("the leader's batch with this end is of another epoch"))
            }
            (Some(record), _) => Ok(record),
            (None, Some(epoch)) => self.record(Position { epoch, end }),
            (None, None) => {
                Err(Obstacle::Missing("the leader of the node's epoch lacks this batch"))
            }
        }
    }

    /// Returns the record of a node's log that ends at this offset.
    fn own_record(&self, node: usize, end: Offset) -> Result<Record, Obstacle> {
        let record = Some(self.records.cut(self.nodes[node].last, end));
        let record = record.filter(|record| record.position.end == end);
        record.ok_or(Obstacle::Differs("no batch of the node's log ends at this offset"))
    }

    fn index(&self, id: NodeId) -> Option<usize> {
        self.nodes.iter().position(|node| node.id == id)
    }

    fn epoch_of(&self, record: Record) -> usize {
        self.number(record.position.epoch)
    }

    fn number(&self, epoch: Epoch) -> usize {
        self.epochs.partition_point(|other| *other < epoch)
    }
}
