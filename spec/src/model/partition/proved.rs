//! Explains the steps of the partition model by those of the protocol that is proved in
//! `spec/proof/partition.py`.
//!
//! The proof remembers what each leader ever had, and with which candidates each epoch ended. A
//! state of the model does not contain that. A step changes one or two replicas and the
//! controller's state, so the rules are evaluated on these, before and after it. Only one rule
//! cannot be evaluated: that a former leader still waits for the candidates with which its epoch
//! ended. It changes the replicas for which it waits only after a delayed response of the
//! controller (`--with late-answers`).

use super::actions::Action;
use super::bounds::{Bounds, Faults, Switch};
use super::invariants::{Property, Violations};
use super::node::{Leading, Node, Role};
use super::records::Records;
use super::state::State;
use crate::model::proof::Explanation;
use crate::model::set::Set;

const THERE_IS_A_LEADER: &str = "there is a leader";
const IN_NO_LATER_EPOCH: &str = "the replica is not in a later epoch";
const EPOCH_EXISTS: &str = "the epoch exists";
const EPOCH_IS_NEW: &str = "the epoch is new";
const ADDS_NO_CANDIDATE: &str = "no replica becomes a candidate";
const IS_NO_CANDIDATE: &str = "the replica is no candidate";
const KEEPS_COMMON: &str = "it keeps what it has in common with the leader";
const FOLLOWS_LAST: &str = "the offset is after the leader's last";

/// The bit of [`NAME`](crate::model::proof::NAME) in [`Violations`], after those of all properties.
pub(super) const UNPROVED: Violations = 1 << Property::ALL.len();

/// Whether the assumption of the proof holds: a replica that may have lost flushed records is no
/// candidate.
pub(super) fn is_covered(bounds: Bounds) -> bool {
    let has = |switch| bounds.has(switch);
    let keeps_all = bounds.faults == Faults::Kills || has(Switch::Flushes);
    keeps_all
        || !has(Switch::NoElr)
            && !has(Switch::SmallReassignments)
            && match bounds.faults {
                Faults::Kills | Faults::Unclean => true,
                Faults::Lossy => has(Switch::NoLastKnown) || has(Switch::SameBoot),
                Faults::Any => has(Switch::NoLastKnown),
            }
}

/// Explains a step.
pub(super) fn explain(
    bounds: Bounds,
    before: &State,
    action: Action,
    after: &State,
) -> Explanation {
    let explanation = Explanation::default();
    let mut change = Change { bounds, before, action, after, explanation };
    if before.partition != after.partition {
        change.controller();
    }
    for id in 0..bounds.brokers {
        if before.node(id) != after.node(id) {
            change.replica(id);
        }
    }
    change.explanation
}

/// The replicas that the controller may elect next: ISR, ELR and the last known leader, unless that
/// may have lost records.
fn candidates(state: &State) -> Set {
    let partition = &state.partition;
    let last = partition.last_known.filter(|_| partition.leader.is_none());
    let last = last.map_or(Set::NONE, Set::of).and(partition.replicas).without(state.lossy);
    partition.isr.with(partition.elr).with(last)
}

/// The replicas without which this leader commits nothing.
fn awaited(bounds: Bounds, leading: &Leading) -> Set {
    if leading.isr.len() < bounds.min_isr.min(leading.replicas.len()) {
        return Set::first(bounds.brokers);
    }
    let pending =
        leading.pending_isr.map_or(Set::NONE, |pending| pending.isr.with(pending.maybe_added));
    leading.isr.with(pending)
}

/// A step of the model, and its explanation so far.
struct Change<'a> {
    bounds: Bounds,
    before: &'a State,
    action: Action,
    after: &'a State,
    explanation: Explanation,
}

impl Change<'_> {
    /// The part of a log that counts as replicated.
    fn flushed(&self, node: &Node) -> Records {
        if self.bounds.has(Switch::Flushes) { node.log.before(node.flushed) } else { node.log }
    }

    /// Whether the process of this broker ends or registers.
    fn restarts(&self, id: u8) -> bool {
        match self.action {
            Action::Restart { by, .. } | Action::Crash { by, .. } | Action::Register(by) => {
                by == id
            }
            _ => false,
        }
    }

    fn controller(&mut self) {
        let (was, is) = (&self.before.partition, &self.after.partition);
        let (former, next) = (candidates(self.before), candidates(self.after));
        // Only AlterPartition adds replicas to the ISR.
        let may_add = match self.action {
            Action::Alter { .. } | Action::LateAlter | Action::DelayAnswer(_) => next,
            _ => Set::NONE,
        };
        for id in next.without(former).and(may_add).iter() {
            self.joins(id);
        }
        let former = former.with(may_add);
        let adds_none = (ADDS_NO_CANDIDATE, next.without(former).is_empty());
        if is.epoch == was.epoch && is.leader == was.leader {
            let stays = is.leader.is_none_or(|leader| next.contains(leader));
            if !former.without(next).is_empty() {
                self.explanation.add(
                    "remove a candidate",
                    &[("former epochs do not change", true), ("the leader stays", stays)],
                );
            }
            self.explanation.require("elect", adds_none.0, adds_none.1);
            return;
        }
        let is_new = (EPOCH_IS_NEW, is.epoch > was.epoch);
        match is.leader {
            None => self.explanation.add("begin an epoch without a leader", &[is_new, adds_none]),
            Some(leader) => {
                let may_lead = former.contains(leader) && next.contains(leader);
                let may_lead = ("the leader is a candidate", may_lead);
                self.explanation.add("elect", &[is_new, adds_none, may_lead]);
            }
        }
    }

    /// The controller adds a replica to the ISR.
    fn joins(&mut self, id: u8) {
        let partition = &self.before.partition;
        let joining = self.before.node(id);
        let leader = partition.leader.map(|leader| self.before.node(leader));
        let leader = leader.filter(|leader| leader.epoch == partition.epoch);
        let leading = leader.and_then(Node::leading);
        let flushed = self.flushed(joining);
        let log = leader.map_or_else(Records::default, |leader| leader.log);
        // A crashed broker cannot be distinguished from a silent one: what it lost counts when it
        // registers.
        let is_down = self.before.long.down.contains(id);
        let has = |end| is_down || flushed.holds(log.before(end));
        let is_former = |epoch: &&i8| **epoch < partition.epoch;
        let start = log.epochs().iter().take_while(is_former).count() as u8;
        let peer = leading.and_then(|leading| leading.peers[usize::from(id)]);
        let acknowledged = peer.map_or(0, |peer| peer.end);
        let committed = leader.map_or(0, |leader| leader.high_watermark);
        let is_awaited = leading.is_some_and(|it| awaited(self.bounds, it).contains(id));
        self.explanation.add(
            "add a candidate",
            &[
                ("the present leader requests it", leading.is_some()),
                ("the leader waits for it", is_awaited),
                ("it is in the leader's epoch", is_down || joining.epoch == partition.epoch),
                ("it has everything from before the epoch", has(start)),
                ("it has acknowledged everything committed", has(committed)),
                ("it has not lost what it acknowledged", has(acknowledged)),
            ],
        );
    }

    fn replica(&mut self, id: u8) {
        let (was, is) = (self.before.node(id), self.after.node(id));
        if self.restarts(id) {
            self.log_after_restart(id);
        } else if was.log != is.log {
            self.log(id);
        }
        if is.flushed > was.flushed {
            self.explanation.add("flush", &[]);
        }
        let leading = is.leading();
        let former = was.leading().filter(|_| was.epoch == is.epoch);
        let is_later = is.epoch >= was.epoch || self.restarts(id) || is.epoch < 0;
        match leading {
            Some(leading) if former.is_none() => self.leads(id, leading, is_later),
            _ if is.epoch > was.epoch => {
                let exists = is.epoch <= self.after.partition.epoch;
                self.explanation.add("enter a later epoch", &[(EPOCH_EXISTS, exists)]);
            }
            _ => self.explanation.require("acknowledge", IN_NO_LATER_EPOCH, is_later),
        }
        let Some(leading) = leading else { return };
        if let Some(former) = former {
            let [was, is] = [former, leading].map(|it| awaited(self.bounds, it));
            if !is.without(was).is_empty() {
                self.explanation.add("wait for a replica", &[]);
            }
            if !was.without(is).is_empty() {
                let covers = self.waits_for_candidates(id, leading);
                let rule = (IS_NO_CANDIDATE, covers);
                self.explanation.add("stop waiting for a replica", &[rule]);
            }
        }
        for peer in Set::first(self.bounds.brokers).iter() {
            let known = |leading: &Leading| leading.peers[usize::from(peer)];
            let end = known(leading);
            if end != former.and_then(known) {
                self.acknowledges(id, peer, end.map_or(0, |peer| peer.end));
            }
        }
        if is.high_watermark > was.high_watermark {
            self.commits(id, leading);
        }
    }

    /// A replica starts to lead.
    fn leads(&mut self, id: u8, leading: &Leading, is_later: bool) {
        let epoch = self.after.node(id).epoch;
        let elections = [Some(self.after.partition), self.after.long.before];
        let mut elections = elections.iter().flatten();
        let is_elected = elections.any(|it| it.epoch == epoch && it.leader == Some(id));
        let mut leaders = self.before.nodes.iter().filter(|node| node.leading().is_some());
        let is_first = leaders.all(|node| node.epoch != epoch);
        self.explanation.add(
            "lead",
            &[
                ("it is elected", is_elected),
                ("it is not in a later epoch", is_later),
                ("it did not lead before", is_first),
                ("it waits for all candidates", self.waits_for_candidates(id, leading)),
            ],
        );
    }

    /// Whether a leader waits for the candidates of its epoch, as far as these are known.
    fn waits_for_candidates(&self, id: u8, leading: &Leading) -> bool {
        let is_former = self.after.node(id).epoch != self.after.partition.epoch;
        let awaited = awaited(self.bounds, leading).with(Set::of(id));
        is_former || candidates(self.after).without(awaited).is_empty()
    }

    /// A process ends, and the next one registers. With `--with restarts`, a loss counts from the
    /// registration on, because a crashed broker cannot be distinguished from a silent one before.
    fn log_after_restart(&mut self, id: u8) {
        let (was, is) = (self.before.node(id), self.after.node(id));
        let loses = match self.action {
            Action::Crash { .. } => return,
            Action::Register(_) => self.before.lossy.contains(id),
            _ => is.log.end < self.flushed(was).end,
        };
        if loses {
            self.loses_records(id);
        } else if is.log != was.log {
            let remains = is.log.holds(self.flushed(was));
            self.explanation.add("crash", &[("flushed records remain", remains)]);
        }
    }

    fn loses_records(&mut self, id: u8) {
        let is_candidate = candidates(self.after).contains(id);
        self.explanation
            .add("lose flushed records", &[(EPOCH_EXISTS, true), (IS_NO_CANDIDATE, !is_candidate)]);
    }

    /// The log of a running replica has changed.
    fn log(&mut self, id: u8) {
        let (was, is) = (self.before.node(id), self.after.node(id));
        if !self.after.partition.replicas.contains(id) && is.log.end == 0 {
            // The broker deletes a replica that a reassignment removed.
            self.loses_records(id);
            return;
        }
        if was.leading().is_some() {
            let appends = is.log.end > was.log.end && is.log.holds(was.log);
            self.explanation.add("append", &[(THERE_IS_A_LEADER, true), (FOLLOWS_LAST, appends)]);
            return;
        }
        let late = match self.action {
            Action::LateAnswer(_) => self.before.late_answer,
            _ => None,
        };
        let leader = match was.role {
            Role::Follower(leader) => Some(self.before.node(leader)),
            _ => None,
        };
        let leader = leader.filter(|it| it.epoch == was.epoch && it.leading().is_some());
        // A delayed response can come from a leader whose log is not in the state any more.
        let sent = late.as_ref().and_then(|late| late.records().copied());
        let log = sent.or(leader.map(|leader| leader.log));
        let in_epoch = late.is_none_or(|late| late.epoch == was.epoch);
        let is_cut = is.log.end < was.log.end && was.log.holds(is.log);
        // What a replica receives continues its log only if both logs were the same up to there.
        let continues = is_cut || log.is_none_or(|log| log.holds(is.log));
        let keeps = continues && log.is_none_or(|log| was.log.agrees(log) <= is.log.end);
        self.explanation.add(
            if is_cut { "truncate" } else { "fetch" },
            &[
                (THERE_IS_A_LEADER, log.is_some() || late.is_some()),
                (IN_NO_LATER_EPOCH, in_epoch),
                (KEEPS_COMMON, keeps),
            ],
        );
    }

    /// A leader counts the records before `end` as flushed by a follower.
    fn acknowledges(&mut self, leader: u8, by: u8, end: u8) {
        let leader = self.after.node(leader);
        let follower = self.before.node(by);
        let flushed = self.flushed(follower);
        let has_these = flushed.holds(leader.log.before(end));
        let has_others = flushed.agrees(leader.log) > end;
        // A delayed fetch was true when it was sent. Since then, only a candidate cannot have lost
        // records.
        let is_late = matches!(self.action, Action::LateFetch);
        let is_current = leader.epoch == self.before.partition.epoch;
        let is_bound = !is_late || is_current && candidates(self.before).contains(by);
        let in_epoch = is_late || follower.epoch == leader.epoch;
        if end > 0 {
            self.explanation.add(
                "acknowledge",
                &[
                    (THERE_IS_A_LEADER, true),
                    (IN_NO_LATER_EPOCH, in_epoch),
                    ("it has flushed these records of the leader", has_these || !is_bound),
                    ("it has flushed no others of the leader", is_late || !has_others),
                ],
            );
        }
    }

    /// A leader advances its high watermark.
    fn commits(&mut self, id: u8, leading: &Leading) {
        let leader = self.after.node(id);
        let committed = leader.high_watermark;
        let has = |peer: u8| leading.peers[usize::from(peer)].is_some_and(|it| it.end >= committed);
        let others = awaited(self.bounds, leading).without(Set::of(id));
        let is_flushed = self.flushed(leader).end >= committed;
        self.explanation.add(
            "commit",
            &[
                ("the leader has the record", leader.log.end >= committed),
                (
                    "all that it waits for have acknowledged it",
                    is_flushed && others.iter().all(has),
                ),
            ],
        );
    }
}
