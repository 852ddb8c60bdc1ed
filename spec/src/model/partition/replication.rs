//! The actions of replicas, and the effects of responses.

use super::actions::{Action, Brings, Successors};
use super::bounds::Switch;
use super::controller::{Alter, Answer, Decided, Input};
use super::invariants::Check;
use super::late::{Content, LateAlter, LateAnswer, LateFetch};
use super::node::{NEWEST, Node, Role};
use super::records::Records;
use super::state::State;
use crate::model::kit::set::{BROKERS, Set, node, number};
use crate::partition::{
    self, AlterFailure, Effect, EpochEnd, Event, Fetch, FetchError, Request, requests, step,
};
use crate::types::{Epoch, Offset};

impl Successors<'_> {
    /// Runs one step of a replica and carries out its effects. `records`: the log from which the
    /// records of a response come, up to their end.
    pub(super) fn step(
        &self,
        state: &mut State,
        id: u8,
        event: Event,
        records: Option<&Records>,
    ) -> Option<partition::Answer> {
        let mut replica = state.node(id).replica(id, self.bounds.min_isr);
        let log = state.node(id).seen(self.has(Switch::Flushes));
        let mut answer = None;
        for effect in step(&mut replica, &log, &|_| false, event) {
            let node = state.node_mut(id);
            match effect {
                Effect::Append => {
                    let records = records.expect("only an answer brings records");
                    for offset in node.log.end..records.end {
                        node.log.push(records.at(offset).expect("the answer brings it"));
                    }
                }
                Effect::Truncate(to) => {
                    node.log = node.log.before(to.0 as u8);
                    node.flushed = node.flushed.min(to.0 as u8);
                }
                Effect::Restart(_) => (node.log, node.flushed) = (Records::default(), 0),
                Effect::HighWatermark(to) => covers(state, id, to, replica.is_leader()),
                Effect::Answer(it) => answer = Some(it),
                Effect::Bootstrap { .. } => unreachable!("no log of this model is tiered"),
                Effect::DeleteBefore(_)
                | Effect::StorePurged(_)
                | Effect::Leads
                | Effect::LeadsNoMore => {}
            }
        }
        let processes = state.processes;
        state.node_mut(id).take(&replica, processes);
        answer
    }

    pub(super) fn produces(&mut self, id: u8) {
        let node = self.state.node(id);
        if node.leading().is_none() || node.log.end >= self.bounds.length {
            return;
        }
        let mut next = *self.state;
        let (offset, epoch) = (node.log.end, node.epoch);
        next.violations |= Check::append(self.state, offset, epoch);
        next.node_mut(id).log.push((epoch, self.state.has_record(offset, epoch)));
        self.step(&mut next, id, Event::Grown, None);
        self.push(Action::Produce(id), next);
    }

    pub(super) fn flushes(&mut self, id: u8) {
        if !self.has(Switch::Flushes) || self.state.long.down.contains(id) {
            return;
        }
        let mut next = *self.state;
        let node = next.node_mut(id);
        node.flushed = node.log.end;
        self.step(&mut next, id, Event::Grown, None);
        self.push(Action::Flush(id), next);
    }

    pub(super) fn fetches(&mut self, id: u8) {
        let own = self.state.node(id);
        let is_under_way = |late: &LateAnswer| {
            late.to == id && late.epoch == own.epoch && !late.is_of_controller()
        };
        // A follower has at most one fetch in flight to its leader.
        if !matches!(own.role, Role::Follower(_))
            || self.state.late_answer.as_ref().is_some_and(is_under_way)
        {
            return;
        }
        let replica = own.replica(id, self.bounds.min_isr);
        let request = requests(&replica, &own.seen(self.has(Switch::Flushes)));
        let Some(Request::Fetch { leader, leader_epoch, offset, last_epoch }) = request else {
            return;
        };
        let leader = leader.0 as u8;
        let process = self.state.processes[usize::from(id)];
        let fetch = Fetch {
            from: node(id),
            broker_epoch: process.into(),
            leader_epoch: Some(leader_epoch),
            offset,
            last_epoch,
        };
        if self.has(Switch::LateFetch)
            && !self.state.faults_stopped
            && self.state.late_fetch.is_none()
        {
            let late = LateFetch {
                by: id,
                process,
                leader,
                epoch: own.epoch,
                offset: offset.0 as u8,
                last_epoch: last_epoch.map(|epoch| epoch.0 as i8),
            };
            let next = State { late_fetch: Some(late), ..*self.state };
            self.push(Action::DelayFetch(id), next);
        }
        let mut after_request = *self.state;
        let answer = self.step(&mut after_request, leader, Event::Fetch(fetch), None);
        if !self.state.faults_stopped {
            self.push(Action::Fetch { by: id, brings: None }, after_request);
        }
        let epoch = own.epoch;
        let mut arrives = |content: Content, brings: Brings| {
            let late = LateAnswer { to: id, epoch, content };
            let mut next = after_request;
            self.step(&mut next, id, late.event(), late.records());
            self.push(Action::Fetch { by: id, brings: Some(brings) }, next);
            self.delays(after_request, late);
        };
        let leading = after_request.node(leader);
        let offset = offset.0 as u8;
        match answer {
            Some(partition::Answer::Records) => {
                let Node { log, high_watermark, .. } = *leading;
                let first = if log.end > offset { offset + 1 } else { offset };
                for end in first..=log.end.max(offset) {
                    let log = log.before(end);
                    let content = Content::Records { offset, end, log, high_watermark };
                    arrives(content, Brings::Records(end - offset));
                }
            }
            Some(partition::Answer::Diverging(EpochEnd { epoch, end })) => {
                let (epoch, end) = (epoch.0 as i8, end.0 as u8);
                arrives(Content::Differs { offset, epoch, end }, Brings::Difference);
            }
            Some(partition::Answer::Error(FetchError::OutOfRange)) => {
                arrives(Content::EndsAt { offset, end: leading.log.end }, Brings::Difference);
            }
            Some(partition::Answer::Error(_)) | None => {}
        }
    }

    pub(super) fn changes_isr(&mut self, id: u8) {
        let Some(leading) = self.state.node(id).leading() else { return };
        let isr = leading.isr;
        for who in Set::first(self.bounds.brokers).without(Set::of(id)).iter() {
            let mut next = *self.state;
            if !isr.contains(who) {
                self.step(&mut next, id, Event::Add(node(who)), None);
                self.push(Action::Add { by: id, who }, next);
            } else if !self.state.faults_stopped {
                self.step(&mut next, id, Event::Drop(vec![node(who)]), None);
                self.push(Action::Drop { by: id, who }, next);
            }
        }
    }

    pub(super) fn alters(&mut self, id: u8) {
        let is_answered = |late: &LateAnswer| late.to == id && late.is_of_controller();
        if self.state.late_answer.as_ref().is_some_and(is_answered) {
            // A broker has at most one request in flight.
            return;
        }
        let own = self.state.node(id);
        let replica = own.replica(id, self.bounds.min_isr);
        let request = requests(&replica, &own.seen(self.has(Switch::Flushes)));
        let Some(Request::AlterPartition { leader_epoch, partition_epoch, isr }) = request else {
            return;
        };
        let mut processes = [0; BROKERS];
        for member in &isr {
            processes[usize::from(number(member.id))] = member.broker_epoch as u8;
        }
        let isr = isr.iter().map(|member| member.id).collect();
        let request = Alter {
            leader: id,
            leads: leader_epoch == Epoch(self.state.partition.epoch.into()),
            is_current: partition_epoch == NEWEST,
            isr,
            former: self.state.former(isr, processes),
            reorders: own.leading().is_some_and(|leading| leading.isr == isr),
        };
        let is_open = request.leads && request.is_current;
        for outcome in self.outcomes(Input::Alter(request)).iter() {
            let mut next = *self.state;
            self.decide(&mut next, outcome);
            let is_refused = outcome.answer != Answer::Done;
            if outcome.is_recorded && !self.state.faults_stopped {
                // The response is lost. The leader learns the result from the metadata.
                self.push(Action::Alter { by: id, is_refused }, next);
            }
            let Decided { epoch, isr, .. } = next.partition;
            let late = LateAnswer { to: id, epoch, content: Content::of(outcome.answer, isr) };
            self.delays(next, late);
            self.step(&mut next, id, late.event(), None);
            self.push(Action::Alter { by: id, is_refused }, next);
        }
        let may_be_late = self.has(Switch::LateAlter) && !self.state.faults_stopped;
        if may_be_late && is_open && self.state.late_alter.is_none() {
            let mut next = *self.state;
            next.late_alter = Some(LateAlter {
                leader: id,
                leads: true,
                is_current: true,
                isr,
                processes,
                reorders: request.reorders,
            });
            self.step(&mut next, id, Event::Altered(Err(AlterFailure::Unanswered)), None);
            self.push(Action::DelayAlter(id), next);
        }
        if may_be_late && is_open {
            let mut next = *self.state;
            // The guarantees assume a limit of the delay only for an ISR of one.
            if replica.known.isr.len() == 1 {
                next.late_alter = None;
            }
            self.step(&mut next, id, Event::Altered(Err(AlterFailure::Expired)), None);
            self.push(Action::Expire(id), next);
        }
    }
}

/// Checks the records below a replica's new high watermark. Those of a leader become committed.
fn covers(state: &mut State, id: u8, to: Offset, is_leader: bool) {
    let log = state.node(id).log;
    let covered = log.before(to.0 as u8);
    state.violations |= Check::high_watermark(state, log, to, is_leader);
    if is_leader && !state.committed.holds(covered) {
        state.committed = covered;
    }
}
