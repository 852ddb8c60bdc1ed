//! The actions of the model, and the successors of a state. Those of replicas are in
//! `replication.rs`, delayed messages in `late.rs`, comparisons of logs in `comparison.rs`.

use kraftig_mutable::mutable;

use super::bounds::{Bounds, Faults, Switch};
use super::controller::{Controller, Decided, Input, Outcome, Rules, Serving};
use super::invariants::{Check, Violations};
use super::node::{BEFORE, NEWEST, Node, Role};
use super::proofs::{UNPROVED, is_refused};
use super::state::State;
use super::witnesses::Witness;
use crate::model::kit::set::{Set, node};
use crate::partition::{Event, Known};
use crate::types::Epoch;

/// An action. Brokers are numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "each variant explains its fields")]
pub enum Action {
    /// The controller fences a broker: its session has expired, or it requests to be fenced. A
    /// clean stop is part of a restart.
    Fence(u8),
    /// The controller unfences a broker.
    Unfence(u8),
    /// The controller elects a replica as requested.
    Elect(u8),
    /// An operator assigns these replicas, a bit for each.
    Reassign(u8),
    /// An operator cancels the reassignment in progress.
    Cancel,
    /// A broker replays the metadata to its end or, with `before`, to the state before the last
    /// change.
    Learn { by: u8, before: bool },
    /// A broker stops or crashes, registers again and replays the metadata. Its log keeps this
    /// number of records.
    Restart { by: u8, keeps: u8, cleanly: bool },
    /// A broker crashes. Its log keeps this number of records.
    Crash { by: u8, keeps: u8 },
    /// The next process of a crashed broker registers.
    Register(u8),
    /// A producer writes a record to a leader.
    Produce(u8),
    /// A broker flushes its log.
    Flush(u8),
    /// A follower fetches and receives this response. `None`: the response is lost.
    Fetch { by: u8, brings: Option<Brings> },
    /// A follower sends a fetch that will arrive late.
    DelayFetch(u8),
    /// The delayed fetch arrives.
    LateFetch,
    /// A response to a broker is delayed.
    DelayAnswer(u8),
    /// The delayed response arrives.
    LateAnswer(u8),
    /// A leader decides to add a replica to the ISR.
    Add { by: u8, who: u8 },
    /// A leader decides to remove a replica from the ISR.
    Drop { by: u8, who: u8 },
    /// A leader sends `AlterPartition` for the ISR that it decided on.
    Alter { by: u8, is_refused: bool },
    /// A leader sends `AlterPartition`, and the request is delayed.
    DelayAlter(u8),
    /// The delayed `AlterPartition` request arrives.
    LateAlter,
    /// The leader's `AlterPartition` request has timed out. It can still arrive, unless the leader
    /// is alone in the ISR.
    Expire(u8),
    /// From now on, no faults occur.
    Calm,
    /// A broker replays the metadata, and reports its log to the controller.
    Report(u8),
    /// A broker replays the metadata and reports its log, and the report is delayed.
    DelayReport(u8),
    /// The delayed report arrives.
    LateReport,
    /// The controller compares the logs, and waits only for the former candidates.
    Compare,
    /// The controller's wait for the former candidates times out.
    ComparisonTimeout,
    /// Another controller becomes active. It has no reports.
    Failover,
}

impl Action {
    /// The broker whose next process registers, and whether the previous one stopped cleanly.
    pub(super) fn registration(self) -> Option<(u8, bool)> {
        match self {
            Self::Restart { by, cleanly, .. } => Some((by, cleanly)),
            Self::Register(by) => Some((by, false)),
            _ => None,
        }
    }

    /// The number of faults: crashes, fenced brokers, failovers, timeouts, and messages that are
    /// lost, late or refused.
    pub(in crate::model) fn faults(self) -> u8 {
        u8::from(matches!(
            self,
            Self::Fence(_)
                | Self::Restart { cleanly: false, .. }
                | Self::Crash { .. }
                | Self::Fetch { brings: None, .. }
                | Self::DelayFetch(_)
                | Self::Drop { .. }
                | Self::Alter { is_refused: true, .. }
                | Self::DelayAlter(_)
                | Self::Expire(_)
                | Self::DelayReport(_)
                | Self::ComparisonTimeout
                | Self::Failover
        ))
    }
}

/// The content of a response to a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Brings {
    /// The number of records.
    Records(u8),
    /// The offset where the logs diverge.
    Difference,
}

/// An action and the resulting state.
pub type Transition = crate::model::Transition<Action, State>;

pub(super) struct Successors<'a> {
    pub(super) bounds: Bounds,
    pub(super) controller: &'a Controller,
    enabled: Violations,
    pub(super) state: &'a State,
    found: Vec<Transition>,
}

#[mutable]
impl<'a> Successors<'a> {
    pub(super) fn new(
        bounds: Bounds,
        controller: &'a Controller,
        enabled: Violations,
        state: &'a State,
    ) -> Self {
        Self { bounds, controller, enabled, state, found: Vec::new() }
    }

    /// The state after this broker has replayed all metadata.
    pub(super) fn with_newest_metadata(&self, id: u8) -> State {
        let mut next = *self.state;
        self.learn(&mut next, id, self.state.partition, NEWEST);
        next
    }

    pub(super) fn successors(
        bounds: Bounds,
        controller: &'a Controller,
        enabled: Violations,
        state: &'a State,
    ) -> Vec<Transition> {
        let mut successors = Self::new(bounds, controller, enabled, state);
        successors.controller_acts();
        for id in 0..bounds.brokers {
            successors.learns(id);
            successors.replicates(id);
            if state.long.down.contains(id) {
                successors.registers(id);
            }
            if !state.faults_stopped {
                successors.restarts(id);
            }
        }
        if bounds.compares_logs() {
            successors.compares();
        }
        if !state.faults_stopped {
            successors.late();
            if bounds.has(Switch::Heals) {
                successors.stop_faults();
            }
        }
        successors.found
    }

    /// Adds the actions that a replica takes by itself.
    fn replicates(&mut self, id: u8) {
        self.fetches(id);
        self.changes_isr(id);
        self.alters(id);
        self.flushes(id);
        if !self.state.faults_stopped {
            self.produces(id);
        }
    }

    /// Returns only the actions that replicas take by themselves.
    pub(super) fn replication(mut self) -> Vec<Transition> {
        for id in 0..self.bounds.brokers {
            self.replicates(id);
        }
        self.found
    }

    pub(super) fn has(&self, switch: Switch) -> bool {
        self.bounds.has(switch)
    }

    /// Adds a successor, unless it equals the present state or exceeds the bounds.
    pub(super) fn push(&mut self, action: Action, mut next: State) {
        if next == *self.state {
            return;
        }
        if self.bounds.epochs.is_some_and(|epochs| next.partition.epoch >= epochs as i8) {
            return;
        }
        let rules = self.controller.rules();
        next.violations |= check_brokers(&next, rules) | Check::action(action, &next, rules);
        if self.enabled & UNPROVED != 0 && is_refused(self.bounds, self.state, action, &next) {
            next.violations |= UNPROVED;
        }
        next.violations &= self.enabled;
        let seen = Witness::of(self.state, Some(action), &next, rules);
        let is_fault = !next.faults_stopped;
        self.found.push(Transition { action, next, seen, is_fault });
    }

    // ---------- the controller

    pub(super) fn serving(&self) -> Serving {
        let all = Set::first(self.bounds.brokers);
        if self.has(Switch::Fencing) {
            Serving::Known(all.without(self.state.long.fenced))
        } else if self.state.faults_stopped {
            Serving::Known(all)
        } else {
            Serving::Open
        }
    }

    pub(super) fn outcomes(&self, input: Input) -> std::sync::Arc<[Outcome]> {
        self.controller.outcomes(self.state.partition, input, self.serving())
    }

    /// Applies a decision of the controller to the metadata.
    pub(super) fn decide(&self, state: &mut State, outcome: &Outcome) {
        if !outcome.is_recorded {
            return;
        }
        let before = state.partition;
        let next = outcome.next;
        // A broker may crash after its report. Like a member of the ISR that crashes, it does not
        // act before its next registration, which leads to another comparison.
        let crashed = if self.bounds.compares_logs() { state.long.down } else { Set::NONE };
        if let Some(winner) = next.leader
            && next.leader != before.leader
            && !before.isr.with(before.elr).with(crashed).contains(winner)
        {
            state.violations |= Check::unclean_election(state, winner);
            let log = state.node(winner).log;
            if !log.holds(state.committed) {
                state.committed = state.committed.before(log.agrees(state.committed));
            }
        }
        for node in &mut state.nodes {
            if let Some(leading) = node.leading_mut() {
                leading.is_current = false;
            }
        }
        state.partition = next;
        let in_sync = next.isr.without(state.long.down);
        state.lossy = state.lossy.without(in_sync).and(next.replicas);
        state.overtakes_late(next.epoch != before.epoch);
        if next.epoch != before.epoch {
            state.reports.begin_leader_epoch(self.has(Switch::OldReports));
        }
        if self.has(Switch::Replays) {
            state.long.before = Some(before);
            state.long.registered = Set::NONE;
        }
    }

    pub(super) fn decided(&mut self, action: Action, input: Input, first: impl Fn(&mut State)) {
        for outcome in self.outcomes(input).iter() {
            let mut next = *self.state;
            first(&mut next);
            self.decide(&mut next, outcome);
            self.push(action, next);
        }
    }

    fn controller_acts(&mut self) {
        let State { partition, long, faults_stopped, .. } = *self.state;
        let tracks_fencing = self.has(Switch::Fencing);
        for id in 0..self.bounds.brokers {
            let one = Set::of(id);
            let is_fenced =
                if tracks_fencing { long.fenced.contains(id) } else { partition.leader.is_none() };
            let may_be_fenced = tracks_fencing || partition.isr.contains(id);
            if is_fenced && !long.down.contains(id) {
                self.decided(Action::Unfence(id), Input::Unfence(id), |state| {
                    state.long.fenced = state.long.fenced.without(one);
                });
            }
            if !is_fenced && may_be_fenced && !faults_stopped {
                self.decided(Action::Fence(id), Input::Fence(id), |state| {
                    if tracks_fencing {
                        state.long.fenced = state.long.fenced.with(one);
                    }
                });
            }
            let may_lead = partition.isr.contains(id) && partition.leader.is_some();
            if self.has(Switch::Elections) && may_lead && !faults_stopped {
                self.decided(Action::Elect(id), Input::Elect(id), |_| {});
            }
        }
        if !faults_stopped {
            self.reassigns();
        }
    }

    fn reassigns(&mut self) {
        let enough = match (self.has(Switch::Reassignments), self.has(Switch::SmallReassignments)) {
            (_, true) => 1,
            (true, false) => self.bounds.min_isr,
            (false, false) => return,
        };
        let all = Set::first(self.bounds.brokers).subsets().filter(|to| to.len() >= enough);
        let all = all.map(|to| (Action::Reassign(to.0), Input::Reassign(to)));
        for (action, input) in all.chain([(Action::Cancel, Input::Cancel)]) {
            for outcome in self.outcomes(input).iter() {
                if outcome.next.isr.len() >= enough {
                    let mut next = *self.state;
                    self.decide(&mut next, outcome);
                    self.push(action, next);
                }
            }
        }
    }

    // ---------- registrations and restarts

    fn learns(&mut self, id: u8) {
        let State { partition, long, .. } = self.state;
        if long.down.contains(id) {
            return;
        }
        let mut next = *self.state;
        next.long.starting = next.long.starting.without(Set::of(id));
        self.learn(&mut next, id, *partition, NEWEST);
        self.push(Action::Learn { by: id, before: false }, next);
        if let Some(before) = long.before
            && !long.registered.contains(id)
            && self.state.node(id).epoch < before.epoch
        {
            let mut next = *self.state;
            self.learn(&mut next, id, before, BEFORE);
            self.push(Action::Learn { by: id, before: true }, next);
        }
    }

    fn learn(&self, state: &mut State, id: u8, partition: Decided, partition_epoch: i32) {
        if !partition.replicas.contains(id) {
            // The broker deletes its replica.
            *state.node_mut(id) = Node { epoch: -1, ..Node::default() };
            return;
        }
        let known = Known {
            leader: partition.leader.map(node),
            leader_epoch: Epoch(partition.epoch.into()),
            partition_epoch,
            replicas: partition.replicas.ids(),
            isr: partition.isr.ids(),
            min_isr: self.bounds.min_isr.into(),
        };
        self.step(state, id, Event::Known(known), None);
        if partition_epoch == NEWEST {
            state.overtakes_answer(id);
        }
    }

    fn restarts(&mut self, id: u8) {
        let log = self.state.node(id).log;
        if !self.state.partition.replicas.contains(id) || self.state.long.down.contains(id) {
            return;
        }
        for keeps in self.kept(id) {
            // A broker can prove that its machine was not restarted, and registers as cleanly
            // stopped.
            let cleanly = keeps == log.end && self.has(Switch::SameBoot);
            self.restart(id, keeps, cleanly);
        }
        if self.has(Switch::Stops) {
            self.restart(id, log.end, true);
        }
    }

    /// The possible numbers of records that remain after a crash.
    pub(super) fn kept(&self, id: u8) -> impl Iterator<Item = u8> + use<> {
        let Self { bounds, state, .. } = *self;
        let end = state.node(id).log.end;
        let durable = if self.has(Switch::Flushes) { state.node(id).flushed } else { 0 };
        let faulty = state.lossy.with(Set::of(id)).len();
        (durable..=end).filter(move |keeps| match bounds.faults {
            Faults::Kills => *keeps == end,
            Faults::Unclean => faulty < bounds.min_isr,
            Faults::Lossy => *keeps == end || faulty < bounds.min_isr,
            Faults::Any => true,
        })
    }

    /// The states after a process has ended. Its checkpointed high watermark may be any earlier
    /// one.
    pub(super) fn ended(
        &self,
        id: u8,
        keeps: u8,
        cleanly: bool,
    ) -> impl Iterator<Item = State> + use<> {
        let counts = match self.bounds.faults {
            Faults::Kills | Faults::Any => false,
            Faults::Unclean => !cleanly,
            Faults::Lossy => keeps < self.state.node(id).log.end,
        };
        let mut ended = *self.state;
        if counts {
            ended.lossy = ended.lossy.with(Set::of(id));
        }
        ended.disconnects(id);
        let node = ended.node_mut(id);
        node.log = node.log.before(keeps);
        node.flushed = if self.bounds.has(Switch::Flushes) { keeps } else { 0 };
        (node.role, node.epoch) = (Role::Idle, -1);
        (0..=node.high_watermark.min(keeps)).map(move |high_watermark| {
            ended.node_mut(id).high_watermark = high_watermark;
            ended
        })
    }

    fn restart(&mut self, id: u8, keeps: u8, cleanly: bool) {
        for ended in self.ended(id, keeps, cleanly) {
            if self.has(Switch::Restarts) && !cleanly {
                let mut next = ended;
                next.long.down = next.long.down.with(Set::of(id));
                self.push(Action::Crash { by: id, keeps }, next);
            } else {
                self.register(&ended, id, cleanly, Action::Restart { by: id, keeps, cleanly });
            }
        }
    }

    fn registers(&mut self, id: u8) {
        let mut ended = *self.state;
        ended.long.down = ended.long.down.without(Set::of(id));
        self.register(&ended, id, false, Action::Register(id));
    }

    fn register(&mut self, ended: &State, id: u8, stopped_cleanly: bool, action: Action) {
        for outcome in self.outcomes(Input::Register { broker: id, stopped_cleanly }).iter() {
            let mut next = *ended;
            next.processes[usize::from(id)] += 1;
            next.reports.register(id);
            self.decide(&mut next, outcome);
            if self.has(Switch::Fencing) {
                next.long.fenced = next.long.fenced.with(Set::of(id));
            }
            if self.has(Switch::Replays) {
                next.long.registered = next.long.registered.with(Set::of(id));
            }
            if self.has(Switch::Restarts) {
                next.long.starting = next.long.starting.with(Set::of(id));
            } else {
                let partition = next.partition;
                self.learn(&mut next, id, partition, NEWEST);
            }
            self.push(action, next);
        }
    }

    fn stop_faults(&mut self) {
        let (late_fetch, late_alter, late_answer) = (None, None, None);
        let mut next =
            State { faults_stopped: true, late_fetch, late_alter, late_answer, ..*self.state };
        next.reports.late = None;
        self.push(Action::Calm, next);
    }
}

/// The properties that the brokers of a state violate.
pub(super) fn check_brokers(state: &State, rules: Rules) -> Violations {
    (0..rules.brokers).fold(0, |all, id| all | Check::broker(state, rules, id))
}
