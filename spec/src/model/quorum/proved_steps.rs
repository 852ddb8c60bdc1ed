//! The steps of the proof that a step of the quorum model consists of.
//!
//! They follow from the difference between the nodes before and after the step. A mistake here
//! cannot hide a bug: the proof's rules decide whether the steps are allowed, and their result is
//! compared with the nodes.

use super::proved::{Cause, Change, NodeView, Record};
use super::proved_messages::Fact;
use crate::model::proof::Call;

pub(super) fn calls(change: &Change) -> Vec<Call> {
    let Change { before, after, cause, .. } = change;
    let mut calls = Vec::new();
    if *cause == Cause::Start {
        calls.push(Call::new("start", &[("first_epoch", 0), ("start", 0), ("first_voters", 0)]));
    }
    let pairs = || before.nodes.iter().zip(&after.nodes);
    for (was, is) in pairs() {
        let peer = pairs().find(|(other, _)| other.node != was.node && *cause != Cause::Start);
        let (epoch, flushed, has_campaigned) = (was.epoch, was.flushed, was.vote == Some(was.node));
        let calls = &mut calls;
        Steps { change, was, is, peer, epoch, flushed, has_campaigned, calls }.add_all();
    }
    calls
}

/// The steps of one node. It may crash within the model's step, and an only voter is then elected
/// again.
struct Steps<'a> {
    change: &'a Change,
    was: &'a NodeView,
    is: &'a NodeView,
    /// The other node of an RPC, before and after the step.
    peer: Option<(&'a NodeView, &'a NodeView)>,
    /// The node's epoch after the calls so far.
    epoch: u8,
    /// The offset of its last flushed record after these.
    flushed: u8,
    /// Whether it has campaigned in `epoch`.
    has_campaigned: bool,
    calls: &'a mut Vec<Call>,
}

impl Steps<'_> {
    fn add_all(&mut self) {
        let Self { was, is, .. } = *self;
        if let Some(Fact::Acknowledgement { node, end, .. }) = self.sent() {
            self.acknowledge(was, node, end);
        }
        self.vote();
        let kept = last_common(was, is);
        self.remove_after(kept);
        let last = is.log.len() as u8 - 1;
        let is_earlier =
            |offset: &u8| self.source(*offset).is_some() || was.leads && is.has(*offset, was.epoch);
        let before_election = (kept + 1..=last).take_while(is_earlier).last().unwrap_or(kept);
        (kept + 1..=before_election).for_each(|offset| self.receive(offset));
        self.flush(is.flushed.min(before_election));
        if was.leads {
            self.lead(before_election);
        }
        (before_election + 1..=last).for_each(|offset| self.receive(offset));
        self.flush(is.flushed);
        if is.vote == Some(is.node) {
            self.campaign(is.epoch);
        } else if is.epoch > self.epoch {
            self.enter("enter an epoch", is.epoch, &[]);
        }
    }

    /// What the node states in a message that is held back.
    fn sent(&self) -> Option<Fact> {
        self.change.held.as_ref()?.sent
    }

    fn call(&mut self, step: &'static str, arguments: &[(&'static str, u8)]) {
        self.calls.push(Call::new(step, &[arguments, &[("node", self.is.node)]].concat()));
    }

    /// Adds a step in which the node enters an epoch.
    fn enter(&mut self, step: &'static str, epoch: u8, arguments: &[(&'static str, u8)]) {
        self.call(step, &[arguments, &[("epoch", epoch)]].concat());
        self.has_campaigned &= epoch == self.epoch;
        self.epoch = epoch;
    }

    /// Adds a step that needs a majority of the voters of `record`, and may replace them by those
    /// of `next`.
    fn call_with_majority(
        &mut self,
        step: &'static str,
        arguments: &[(&'static str, u8)],
        record: Record,
        next: Record,
    ) {
        // A majority is a number with a bit for each node id.
        let (ids, members) = (self.change.numbering.ids, record.members);
        let contains = move |q: u8, n: u8| members >> n & 1 == 1 && q >> (n % ids) & 1 == 1;
        let size = move |q: u8| (0..32).filter(|n| contains(q, *n)).count() as u32;
        self.calls.push(Call::new(step, arguments).given(move |name, tuple| match (name, tuple) {
            ("in_majority", &[n, q]) => contains(q, n),
            ("majority_of", &[q, v]) => v == record.voters && 2 * size(q) > members.count_ones(),
            ("near", &[v, w]) => {
                (v, w) == (record.voters, next.voters) && (members ^ next.members).count_ones() <= 1
            }
            _ => false,
        }));
    }

    fn vote(&mut self) {
        let Self { was, is, .. } = *self;
        let is_new = (was.epoch, was.vote) != (is.epoch, is.vote);
        if let Some(other) = is.vote.filter(|other| is_new && *other != is.node) {
            self.enter("vote", is.epoch, &[("other", other)]);
        } else if let Some(Fact::Vote { epoch, candidate, .. }) = self.sent()
            && is.epoch > epoch
        {
            self.enter("vote", epoch, &[("other", candidate)]);
        } else if let Some((candidate, next)) = self.peer {
            // If the voter has moved on to a later epoch, only the candidate shows the vote.
            let is_counted = (next.granted & !candidate.granted) >> is.node & 1 == 1;
            let is_elected = next.leads && !candidate.leads && next.epoch == candidate.epoch;
            if (is_counted || is_elected) && is.epoch > candidate.epoch {
                self.enter("vote", candidate.epoch, &[("other", candidate.node)]);
            }
        }
    }

    fn campaign(&mut self, epoch: u8) {
        if epoch != self.epoch || !self.has_campaigned {
            self.enter("campaign", epoch, &[]);
            self.has_campaigned = true;
        }
    }

    fn remove_after(&mut self, end: u8) {
        if end < self.flushed {
            let epoch = self.leader_epoch().unwrap_or(self.is.epoch);
            self.enter("truncate", epoch, &[("end", end)]);
            self.flushed = end;
        } else if self.was.record(end + 1).is_some() {
            // The proof does not distinguish why records that are not flushed disappear.
            self.call("crash", &[("end", end)]);
        }
    }

    fn flush(&mut self, end: u8) {
        if end > self.flushed {
            self.call("flush", &[("end", end)]);
            self.flushed = end;
        }
    }

    /// The epoch of the leader that responds to the node in this step.
    fn leader_epoch(&self) -> Option<u8> {
        match self.change.held.as_ref().and_then(|held| held.received) {
            Some(Fact::Leader { epoch }) => Some(epoch),
            _ => self.peer.filter(|(peer, _)| peer.leads).map(|(peer, _)| peer.epoch),
        }
    }

    /// The epoch of the leader from which a new record comes, unless the node has created the
    /// record.
    fn source(&self, offset: u8) -> Option<u8> {
        let record = self.is.record(offset)?;
        self.leader_epoch().filter(|epoch| match self.peer {
            Some((leader, _)) => leader.record(offset) == Some(record),
            None => record.epoch <= *epoch,
        })
    }

    /// Adds a record to the log. In the proof, a leader fetches its own records, too.
    fn receive(&mut self, end: u8) {
        let [last, record] = [end - 1, end].map(|offset| self.is.log[usize::from(offset)]);
        let epoch = self.source(end).unwrap_or(record.epoch);
        if self.source(end).is_none() {
            if last.epoch == epoch {
                self.append(end, last, record);
            } else {
                self.campaign(epoch);
                let node = self.is.node;
                let arguments =
                    [("node", node), ("epoch", epoch), ("end", end), ("voters", last.voters)];
                self.call_with_majority("become leader", &arguments, last, last);
            }
        }
        self.enter("fetch", epoch, &[("end", end)]);
    }

    fn append(&mut self, end: u8, last: Record, record: Record) {
        let arguments = [
            ("epoch", record.epoch),
            ("end", end),
            ("voters", record.voters),
            ("former_voters", last.voters),
        ];
        if record.voters == last.voters {
            self.call("append", &arguments);
        } else {
            self.call_with_majority("change the voters", &arguments, last, record);
        }
    }

    /// Adds the acknowledgements and the commit of a leader whose last record is at `end`.
    fn lead(&mut self, end: u8) {
        let Self { change, was, is, .. } = *self;
        let still_leads = is.leads && is.epoch == was.epoch;
        let [committed_before, committed] = [change.before.committed.1, change.after.committed.1];
        // After a crash or a resignation, only the committed records show what the node committed.
        let commits = if still_leads && is.committed > was.committed {
            Some(is.committed)
        } else {
            (committed > committed_before).then_some(committed)
        };
        if self.flushed > was.flushed && (still_leads || commits.is_some()) {
            self.acknowledge(is, is.node, self.flushed);
        }
        // A fetch that was held back has acknowledged its records when it was sent.
        if still_leads && change.held.is_none() {
            for &(node, end) in is.progress.iter().filter(|it| !was.progress.contains(it)) {
                self.acknowledge(is, node, end);
            }
        }
        let Some(committed) = commits else { return };
        if let Some((peer, _)) = self.peer.filter(|_| !still_leads) {
            self.acknowledge(was, peer.node, peer.flushed.min(last_common(peer, was)));
        }
        let mut last = was.log[was.log.len() - 1];
        if was.record(end).is_none() {
            last = is.log[usize::from(end)];
        } else if let Cause::ChangeOfVoter(node) = change.cause {
            // The new voters have committed a record, but a crash has lost the change.
            let members = Some(last.members ^ 1 << node);
            let reverted = change.numbering.next_record(&was.log, was.epoch, members);
            self.append(was.log.len() as u8, last, reverted);
            last = reverted;
        }
        let arguments = [("epoch", was.epoch), ("end", committed), ("voters", last.voters)];
        self.call_with_majority("commit", &arguments, last, last);
    }

    /// Only records of the present epoch are acknowledged in the proof. `holder` has the record.
    fn acknowledge(&mut self, holder: &NodeView, node: u8, end: u8) {
        let epoch = self.was.epoch;
        if let Some(Record { voters, .. }) = holder.record(end).filter(|it| it.epoch == epoch) {
            let arguments = [("node", node), ("epoch", epoch), ("end", end), ("voters", voters)];
            self.calls.push(Call::new("acknowledge", &arguments));
        }
    }
}

/// The offset of the last record in the common prefix of two logs.
fn last_common(one: &NodeView, other: &NodeView) -> u8 {
    one.log.iter().zip(&other.log).take_while(|(a, b)| a == b).count() as u8 - 1
}
