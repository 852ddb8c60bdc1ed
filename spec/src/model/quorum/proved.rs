//! Explains the steps of the quorum model by those of the protocol that is proved in
//! `spec/proof/quorum.py`.
//!
//! The state of the proof contains all votes, and all records that a leader ever had. A state of
//! the model does not, and need not: a vote is counted in the step in which it is given, a follower
//! fetches while its leader leads, and nodes keep what they decided in their present epoch. So each
//! rule can be evaluated on the nodes that a step involves.

use std::collections::BTreeSet;

use super::actions::{Action, Rpc};
use super::network::Network;
use super::state::{Node, World, index};
use super::value::{Value, common_prefix, decode_voters};
use crate::model::proof::Explanation;
use crate::quorum::properties::{Entry, Property, Violations, changes_by_one};
use crate::quorum::{Progress, Role, VoterChange, VoterSet};
use crate::types::{Epoch, NodeId, Offset};

/// The bit of [`NAME`](crate::model::proof::NAME) in [`Violations`], after those of all properties.
pub(super) const UNPROVED: Violations = 1 << Property::ALL.len();

const VOTE: &str = "vote";
const BECOME_LEADER: &str = "become leader";
const APPEND: &str = "append";
const CHANGE: &str = "change the voters";

const NO_OTHER_VOTE: &str = "the voter has not voted for another candidate";
const NOT_LATER: &str = "the voter is not in a later epoch";
const FOLLOWER_NOT_LATER: &str = "the follower is not in a later epoch";
const MAJORITY_VOTED: &str = "a majority voted for it";
const LEADER: &str = "there is a leader";
const AFTER_LAST: &str = "the offset is after the leader's last";

/// Whether the proof covers the steps of this world. It does not contain messages in flight, and
/// ends with the recovery of a lost majority.
pub(super) fn covers(world: &World) -> bool {
    world.network == Network::Rpc && !world.nodes.iter().any(|node| node.is_recovered())
}

/// Returns [`UNPROVED`] if a step breaks a rule of the proof.
pub(super) fn violations(before: &World, action: Action, after: &World) -> Violations {
    if covers(before) && explain(before, action, after).broken.is_some() { UNPROVED } else { 0 }
}

/// Explains a step from a world that the proof [covers].
pub(super) fn explain(before: &World, action: Action, after: &World) -> Explanation {
    let mut explanation = Explanation::default();
    let mut change = |node: NodeId, peer: Option<NodeId>| {
        let [was, is] = [before, after].map(|world| &*world.nodes[index(node)]);
        let peer = peer.map(|peer| [before, after].map(|world| &*world.nodes[index(peer)]));
        let committed = [before, after].map(|world| &world.committed[..]);
        if was != is || committed[0].len() != committed[1].len() {
            Change { action, was, is, peer, committed, explanation: &mut explanation }.explain();
        }
    };
    match action {
        Action::Rpc(Rpc { from, to, .. }) => {
            // The receiver acts first.
            change(to, Some(from));
            change(from, Some(to));
        }
        Action::Load(node, leader, ..) => {
            change(leader, None);
            change(node, Some(leader));
        }
        Action::Timeout(node, _)
        | Action::Propose(node, _)
        | Action::Flush(node, ..)
        | Action::Snapshot(node, _)
        | Action::Clean(node, ..)
        | Action::ChangeVoters(node, ..)
        | Action::UpgradeVoters(node, _)
        | Action::Crash(node, ..)
        | Action::Resign(node) => change(node, None),
        // The decisive pre-vote of a node arrives.
        Action::Arrive(label, ..) => change(label.from, None),
        // After the loss of its disk, a node is another node of the proof, which has done nothing
        // yet.
        Action::Wipe(_)
        | Action::Recover(_)
        | Action::Send(_)
        | Action::Receive(..)
        | Action::Lose(_) => {}
    }
    explanation
}

/// The change of a node in a step.
struct Change<'a> {
    action: Action,
    was: &'a Node,
    is: &'a Node,
    /// The other node of an RPC, before and after the step.
    peer: Option<[&'a Node; 2]>,
    /// The committed entries before and after the step.
    committed: [&'a [Entry<Value>]; 2],
    explanation: &'a mut Explanation,
}

impl Change<'_> {
    fn explain(&mut self) {
        self.epoch_and_vote();
        self.election();
        self.log();
        self.change_of_voters();
        self.acknowledgements();
        self.commit();
    }

    fn id(&self) -> NodeId {
        self.is.id()
    }

    fn stays_in_epoch(&self) -> bool {
        self.was.state.election.epoch == self.is.state.election.epoch
    }

    /// Whether the node is or was the leader of its present epoch.
    fn leads(&self) -> bool {
        self.is.state.election.leader == Some(self.id())
    }

    fn became_leader(&self) -> bool {
        let led = self.stays_in_epoch() && self.was.state.election.leader == Some(self.id());
        self.leads() && !led
    }

    fn epoch_and_vote(&mut self) {
        let (old, new) = (self.was.state.election, self.is.state.election);
        let (id, stays) = (self.id(), self.stays_in_epoch());
        let is_later = new.epoch > old.epoch;
        self.explanation.require(VOTE, NOT_LATER, new.epoch >= old.epoch);
        if stays {
            // With a known leader, a node votes for no other candidate, and its own vote is not
            // needed any more.
            let keeps_leader = old.leader.is_none() || new.leader == old.leader;
            let keeps_vote = old.voted.is_none() || new.voted == old.voted || new.leader.is_some();
            self.explanation.require(VOTE, NO_OTHER_VOTE, keeps_leader && keeps_vote);
        }
        let campaigned = stays && has_voted_for(self.was, id);
        if (has_voted_for(self.is, id) || self.became_leader()) && !campaigned {
            self.explanation.add("campaign", &[("the epoch is new to the candidate", is_later)]);
        } else if is_later {
            self.explanation.add("enter an epoch", &[]);
        }
        let Some(candidate) = new.voted.filter(|voted| voted.id != id) else { return };
        if stays && old.voted == new.voted {
            return;
        }
        let candidate = self.peer.map(|[was, _]| was).filter(|peer| peer.id() == candidate.id);
        let is = |holds: &dyn Fn(&Node) -> bool| candidate.is_some_and(holds);
        let campaigns =
            |node: &Node| node.state.election.epoch == new.epoch && has_voted_for(node, node.id());
        let own_end = end(&self.was.log);
        self.explanation.add(
            VOTE,
            &[
                ("there is a candidate", is(&campaigns)),
                (NOT_LATER, new.epoch >= old.epoch),
                (NO_OTHER_VOTE, !stays || old.voted.is_none() && old.leader.is_none()),
                ("the candidate's log is flushed", is(&|it| flushed(it) == it.log.len())),
                ("the candidate's log is up to date", is(&|it| end(&it.log) >= own_end)),
            ],
        );
    }

    /// Checks the votes that a candidate counts.
    fn election(&mut self) {
        let (id, stays) = (self.id(), self.stays_in_epoch());
        let (former, epoch) = (self.was.state.election, self.is.state.election.epoch);
        let counted = |node: &Node| match &node.state.role {
            Role::Candidate { granted, .. } => granted.clone(),
            _ => BTreeSet::new(),
        };
        let mut granting = if stays { counted(self.was) } else { BTreeSet::new() };
        granting.insert(id);
        // The candidate counts the vote of its peer in the step in which that voted.
        if let Some([_, peer]) = self.peer
            && peer.state.election.epoch == epoch
            && has_voted_for(peer, id)
            && voters(self.was, &self.was.log).contains(peer.state.config.local)
        {
            granting.insert(peer.id());
        }
        if !self.became_leader() {
            let counts = counted(self.is).is_subset(&granting);
            return self.explanation.require(BECOME_LEADER, MAJORITY_VOTED, counts);
        }
        // An only voter is elected when it restarts, and the same step may have appended or lost a
        // change of the voters before. A node that crashed after its election does not lead any
        // more.
        let (candidate, log) = if self.is.state.is_leader() {
            (self.is, &self.is.log[..self.is.log.partition_point(|entry| entry.epoch < epoch)])
        } else {
            (self.was, &self.was.log[..])
        };
        let voters = voters(candidate, log);
        let local = self.is.state.config.local;
        let granting = voters.ids().filter(|voter| granting.contains(voter));
        let count = granting.filter(|voter| *voter != id || voters.contains(local)).count();
        self.explanation.add(
            BECOME_LEADER,
            &[
                ("the candidate is not in a later epoch", epoch >= former.epoch),
                ("the epoch has no leader yet", !stays || former.leader.is_none()),
                ("the voters are those in its log", *candidate.state.voters() == voters),
                (MAJORITY_VOTED, 2 * count > voters.len()),
                ("its first record follows its log", true),
            ],
        );
    }

    fn log(&mut self) {
        let kept = common_prefix(&self.was.log, &self.is.log);
        let loses = kept < self.was.log.len();
        let keeps_flushed = kept >= flushed(self.was);
        let leader = self.peer.map(|[was, _]| was).filter(|peer| {
            peer.state.is_leader() && peer.state.election.epoch == self.is.state.election.epoch
        });
        if self.was.state.is_leader() && self.is.state.is_leader() && self.stays_in_epoch() {
            // A leader that lost records would append others at the same offsets.
            self.explanation.require(APPEND, AFTER_LAST, !loses);
        } else if let Some(leader) = leader.filter(|_| !keeps_flushed) {
            let keeps_common = common_prefix(&self.was.log, &leader.log) <= kept;
            let keeps_common = ("it keeps what the leader has", keeps_common);
            self.explanation
                .add("truncate", &[(LEADER, true), (FOLLOWER_NOT_LATER, true), keeps_common]);
        } else if loses {
            self.explanation.add("crash", &[("it keeps what is flushed", keeps_flushed)]);
        }
        if kept < self.is.log.len() {
            if self.leads() {
                let has_all = self.was.state.is_leader() || self.became_leader();
                self.explanation.add(APPEND, &[(LEADER, true), (AFTER_LAST, has_all)]);
            } else {
                let is_part = leader.is_some_and(|leader| leader.log.starts_with(&self.is.log));
                let is_part = ("the follower's log is part of the leader's", is_part);
                self.explanation.add("fetch", &[(FOLLOWER_NOT_LATER, true), is_part]);
            }
        }
        if flushed(self.is) > flushed(self.was).min(kept) {
            self.explanation.add("flush", &[]);
        }
    }

    /// Checks whether a leader may change the voters. The first record that names them, with their
    /// directories, changes nothing.
    fn change_of_voters(&mut self) {
        let Action::ChangeVoters(..) = self.action else { return };
        let [committed, after] = self.committed;
        if self.is.log.len() <= self.was.log.len() && committed.len() == after.len() {
            return;
        }
        let epoch = self.was.state.election.epoch;
        let high_watermark = self.was.state.high_watermark.unwrap_or_default();
        let last_change =
            self.was.log.iter().rev().find(|entry| decode_voters(entry.value).is_some());
        let is_committed = last_change.is_none_or(|last| last.end <= high_watermark);
        let known = self.was.log.iter().take_while(|entry| entry.end <= high_watermark);
        let has_committed = known.last().is_some_and(|last| last.epoch == epoch);
        let former = voters(self.was, &self.was.log);
        let by_one = changes_by_one(&former, &self.new_voters());
        let has_all = |voter: &NodeId| {
            let own = former.contains(self.was.state.config.local).then_some(flushed(self.was));
            let end = if *voter == self.id() {
                Offset(own.unwrap_or(0) as i64)
            } else {
                self.acknowledged(*voter).map_or(Offset::ZERO, |known| known.end)
            };
            end >= high_watermark
        };
        let by_majority = 2 * former.ids().filter(has_all).count() > former.len();
        self.explanation.add(
            CHANGE,
            &[
                (LEADER, self.was.state.is_leader()),
                (AFTER_LAST, true),
                ("the voters change by one", by_one),
                // In the proof, each change results in a set of its own.
                ("this set of voters is new", true),
                ("a record of the leader's epoch is committed", has_committed),
                ("the last change is committed", is_committed),
                ("a majority has acknowledged everything committed", by_majority),
            ],
        );
    }

    /// The voters that a leader uses after the step. A crash may lose the record that names them.
    fn new_voters(&self) -> VoterSet {
        let former = voters(self.was, &self.was.log);
        match self.action {
            Action::ChangeVoters(_, VoterChange::Add { key, .. }, _) => former.with(key),
            Action::ChangeVoters(_, VoterChange::Remove(key), _) => former.without(key.id),
            _ => former,
        }
    }

    /// Checks which records a leader counts as flushed by a follower: those before the offset from
    /// which it fetches.
    fn acknowledgements(&mut self) {
        let epoch = self.was.state.election.epoch;
        let Role::Leader { progress, .. } = &self.is.state.role else { return };
        for (id, Progress { directory, end }) in progress {
            let known = self.acknowledged(*id).filter(|known| known.directory == *directory);
            let is_own = |entry: &Entry<Value>| entry.end == *end && entry.epoch == epoch;
            if known.is_some_and(|known| *end <= known.end) || !self.is.log.iter().any(is_own) {
                continue;
            }
            let end = end.0 as usize;
            let peer = self.peer.map(|[was, _]| was).filter(|peer| peer.id() == *id);
            let is = |holds: &dyn Fn(&Node) -> bool| peer.is_some_and(holds);
            self.explanation.add(
                "acknowledge",
                &[
                    (FOLLOWER_NOT_LATER, is(&|it| it.state.election.epoch == epoch)),
                    (
                        "it has a record of the leader",
                        is(&|it| common_prefix(&it.log, &self.is.log) >= end),
                    ),
                    ("it has flushed its log up to there", is(&|it| flushed(it) >= end)),
                ],
            );
        }
    }

    /// The leader's progress of a follower before the step.
    fn acknowledged(&self, follower: NodeId) -> Option<Progress> {
        match &self.was.state.role {
            Role::Leader { progress, .. } => progress.get(&follower).copied(),
            _ => None,
        }
    }

    /// Checks the majority by which a leader commits. A later leader may have committed the same
    /// records before.
    fn commit(&mut self) {
        let (was, is) = (&self.was.state, &self.is.state);
        let [before, after] = self.committed;
        let advances = is.is_leader() && is.high_watermark > was.high_watermark;
        if !was.is_leader() || !advances && after.len() == before.len() {
            return;
        }
        // After a crash, only the committed entries show what the leader committed.
        let end = is.high_watermark.filter(|_| advances).unwrap_or(Offset(after.len() as i64));
        let voters = self.new_voters();
        let local = was.config.local;
        let has_it = |voter: &NodeId| {
            if *voter == local.id {
                return voters.contains(local) && flushed(self.is) as i64 >= end.0;
            }
            let known = self.acknowledged(*voter).is_some_and(|known| known.end >= end);
            // The fetch that commits a record acknowledges it, too.
            let peer = self.peer.map(|[was, _]| was).filter(|peer| peer.id() == *voter);
            known
                || peer.is_some_and(|peer| {
                    voters.contains(peer.state.config.local)
                        && peer.state.election.epoch == was.election.epoch
                        && flushed(peer).min(common_prefix(&peer.log, &self.was.log)) as i64
                            >= end.0
                })
        };
        let holders = voters.ids().filter(has_it).count();
        // Only records of the leader's own epoch count (Raft, figure 8).
        let last = self.is.log.iter().chain(after).find(|entry| entry.end == end);
        let is_own = last.is_some_and(|last| last.epoch == was.election.epoch);
        let majority = ("a majority has acknowledged it", is_own && 2 * holders > voters.len());
        self.explanation.add("commit", &[(LEADER, true), majority]);
    }
}

/// The voters that a log names last, or else the static ones.
fn voters(node: &Node, log: &[Entry<Value>]) -> VoterSet {
    let named = log.iter().rev().find_map(|entry| decode_voters(entry.value));
    named.unwrap_or_else(|| node.state.config.voters.clone())
}

fn has_voted_for(node: &Node, candidate: NodeId) -> bool {
    node.state.election.voted.is_some_and(|voted| voted.id == candidate)
}

/// The number of flushed entries. An entry of the model has one record.
fn flushed(node: &Node) -> usize {
    (node.state.log.flushed.0 as usize).min(node.log.len())
}

/// The epoch and the end of the last entry, by which voters compare logs.
fn end(log: &[Entry<Value>]) -> Option<(Epoch, Offset)> {
    log.last().map(|entry| (entry.epoch, entry.end))
}
