//! The actions of the log and of the drivers.

use super::bounds::Bounds;
use super::invariants::Check;
use super::state::{Driver, Node, Output, Record, Request, State, last_id};
use super::witnesses::Witness;
use crate::coordinator::{self, Access, Effect, Event, Failure, Kind};
use crate::types::{Epoch, Offset};

/// A step of the model. The first number is the index of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// A replica with all committed records leads the next epoch.
    Elect(u8),
    /// A replica follows the leader: it stops leading and truncates its log, or copies a record.
    Follow(u8),
    /// The leader's high watermark advances by a record.
    Commit(u8),
    /// The driver reports that its replica leads, or no longer leads.
    ReportLeadership(u8),
    /// The driver reports the high watermark.
    ReportCommit(u8),
    /// The driver completes a load.
    Load(u8),
    /// The state machine decides on a request.
    Decide(u8, Request),
    /// The driver appends the records of all decisions. That fails if the replica no longer leads.
    Append(u8),
    /// The driver reports the append.
    ReportAppend(u8),
    /// An append fails after this number of records.
    FailAppend(u8, u8),
    /// The driver reports that the log lacks replicas.
    LoseReplicas(u8),
    /// The driver reports that the log has enough replicas.
    RegainReplicas(u8),
    /// A node restarts with its log.
    Restart(u8),
}

impl Action {
    pub(super) fn is_fault(self) -> bool {
        matches!(self, Self::FailAppend(..) | Self::LoseReplicas(_) | Self::Restart(_))
    }
}

/// Receives each effect of the core in an action.
type Observer<'a> = &'a mut dyn FnMut(&Effect<Output>);

fn offset(end: u8) -> Offset {
    Offset(end.into())
}

impl State {
    /// Returns the actions that are enabled.
    pub(super) fn actions(&self, bounds: Bounds) -> Vec<Action> {
        let mut actions = Vec::new();
        for (at, node) in (0..).zip(&self.nodes) {
            let Driver { loading, speculative, unappended, appended, .. } = &node.driver;
            let is_leader = node.leads == Some(self.epoch);
            let is_behind = |leader: &Node| node.leads.is_some() || node.log != leader.log;
            let is_electable = self.epoch < bounds.epochs && node.log.starts_with(&self.committed);
            let has_commit = node.driver.committed < node.high_watermark;
            let enabled = [
                (Action::Elect(at), is_electable),
                (Action::Follow(at), !is_leader && self.leader().is_some_and(is_behind)),
                (
                    Action::Commit(at),
                    is_leader && usize::from(node.high_watermark) < node.log.len(),
                ),
                (Action::ReportLeadership(at), node.leads != node.epoch()),
                (Action::ReportCommit(at), node.is_current() && has_commit),
                (Action::Load(at), node.is_current() && loading.is_some()),
                (Action::Append(at), !unappended.is_empty()),
                (Action::ReportAppend(at), appended.is_some()),
                (Action::LoseReplicas(at), node.epoch().is_some() && !node.driver.lacks_replicas),
                (Action::RegainReplicas(at), node.driver.lacks_replicas),
                (Action::Restart(at), node.leads.is_some() || node.epoch().is_some()),
            ];
            actions.extend(enabled.into_iter().filter(|it| it.1).map(|it| it.0));
            if node.is_current() && !unappended.is_empty() {
                actions.extend((0..=unappended.len() as u8).map(|it| Action::FailAppend(at, it)));
            }
            // Neither driver decides during an append.
            if let Some(state) = speculative
                && appended.is_none()
                && self.requests < bounds.requests
            {
                let is_allowed = |request: &Request| match node.core.access() {
                    Access::Inactive | Access::Loading => false,
                    Access::ReadOnly => !request.decide(state).0,
                    Access::ReadWrite => true,
                };
                let requests = Request::ALL.into_iter().filter(is_allowed);
                actions.extend(requests.map(|request| Action::Decide(at, request)));
            }
        }
        actions.retain(|action| !action.is_fault() || self.faults < bounds.faults);
        actions
    }

    /// Applies an action. Returns the witnesses that it reaches.
    pub(super) fn apply(&mut self, action: Action, observe: Observer<'_>) -> u64 {
        self.faults += u8::from(action.is_fault());
        match action {
            Action::Elect(at) => self.elect(at),
            Action::Follow(at) => self.follow(at),
            Action::Commit(at) => self.commit(at),
            Action::ReportLeadership(at) => self.report_leadership(at, observe),
            Action::ReportCommit(at) => {
                let node = self.node(at);
                node.driver.committed = node.high_watermark;
                let end = offset(node.high_watermark);
                let is_early = node.driver.appended.is_some_and(|it| offset(it) == end);
                Witness::CommitBeforeAppend.when(is_early)
                    | self.step(at, Event::Committed { end }, observe)
            }
            Action::Load(at) => self.load(at, observe),
            Action::Decide(at, request) => self.decide(at, request, observe),
            Action::Append(at) => self.append(at, observe),
            Action::ReportAppend(at) => {
                let end = offset(self.node(at).driver.appended.take().unwrap_or_default());
                self.step(at, Event::Appended { end }, observe)
            }
            Action::FailAppend(at, written) => {
                let node = self.node(at);
                let records = std::mem::take(&mut node.driver.unappended);
                node.log.extend(&records[..written.into()]);
                self.step(at, Event::AppendFailed, observe)
            }
            Action::LoseReplicas(at) => {
                self.node(at).driver.lacks_replicas = true;
                self.step(at, Event::LacksReplicas, observe)
            }
            Action::RegainReplicas(at) => {
                self.node(at).driver.lacks_replicas = false;
                self.step(at, Event::HasReplicas, observe)
            }
            Action::Restart(at) => {
                let node = self.node(at);
                *node = Node { log: std::mem::take(&mut node.log), ..Node::default() };
                0
            }
        }
    }

    fn node(&mut self, at: u8) -> &mut Node {
        &mut self.nodes[usize::from(at)]
    }

    fn elect(&mut self, at: u8) -> u64 {
        self.epoch += 1;
        self.acknowledged.push(Vec::new());
        self.node(at).leads = Some(self.epoch);
        0
    }

    fn follow(&mut self, at: u8) -> u64 {
        let Some(log) = self.leader().map(|leader| leader.log.clone()) else { return 0 };
        let node = self.node(at);
        let common = node.log.iter().zip(&log).take_while(|(own, other)| own == other).count();
        let is_truncated = common < node.log.len();
        if node.leads.take().is_some() || is_truncated {
            node.log.truncate(common);
        } else {
            node.log.push(log[common]);
        }
        Witness::EndLost.when(is_truncated)
    }

    fn commit(&mut self, at: u8) -> u64 {
        let node = self.node(at);
        let index = usize::from(node.high_watermark);
        let record = node.log[index];
        node.high_watermark += 1;
        if index < self.committed.len() {
            return 0;
        }
        self.violations |= Check::commit(&self.committed, record);
        self.committed.push(record);
        let is_inherited = self.node(at).driver.speculative.is_none();
        Witness::EndSurvived.when(is_inherited && self.epoch > 1)
    }

    fn report_leadership(&mut self, at: u8, observe: Observer<'_>) -> u64 {
        let node = self.node(at);
        let Some(epoch) = node.leads else { return self.step(at, Event::Resigned, observe) };
        let returns = node.driver.speculative.as_ref().is_some_and(|state| *state != node.log);
        let event =
            Event::Elected { epoch: Epoch(epoch.into()), end: offset(node.log.len() as u8) };
        Witness::LeadershipReturned.when(returns) | self.step(at, event, observe)
    }

    fn load(&mut self, at: u8, observe: Observer<'_>) -> u64 {
        let node = self.node(at);
        let end = node.driver.loading.take().unwrap_or_default();
        node.driver.speculative = Some(node.log[..end.into()].to_vec());
        let is_uncommitted = usize::from(end) > self.committed.len();
        Witness::LoadedUncommitted.when(is_uncommitted)
            | self.step(at, Event::Loaded { end: offset(end) }, observe)
    }

    fn decide(&mut self, at: u8, request: Request, observe: Observer<'_>) -> u64 {
        self.requests += 1;
        let id = self.requests;
        let driver = &mut self.node(at).driver;
        let Some(state) = &mut driver.speculative else { return 0 };
        let (writes, kind) = request.decide(state);
        if writes {
            let record = Record { id, value: request, after: last_id(state) };
            state.push(record);
            driver.unappended.push(record);
        }
        let output = Output { kind, state: state.clone() };
        let mut seen = Witness::Batched.when(driver.unappended.len() > 1);
        if writes {
            seen |= self.step(at, Event::Wrote, observe);
        }
        self.node(at).driver.outputs += 1;
        seen | self.step(at, Event::Output(kind, output), observe)
    }

    fn append(&mut self, at: u8, observe: Observer<'_>) -> u64 {
        let node = self.node(at);
        let records = std::mem::take(&mut node.driver.unappended);
        if !node.is_current() {
            return self.step(at, Event::AppendFailed, observe);
        }
        node.log.extend(records);
        node.driver.appended = Some(node.log.len() as u8);
        0
    }

    /// Passes an event to the core of a node, and executes the effects.
    fn step(&mut self, at: u8, event: Event<Output>, observe: Observer<'_>) -> u64 {
        let epoch = self.node(at).epoch();
        let mut seen = 0;
        for effect in coordinator::step(&mut self.node(at).core, event) {
            observe(&effect);
            let driver = &mut self.nodes[usize::from(at)].driver;
            match effect {
                Effect::Load { end } => driver.loading = Some(end.0 as u8),
                Effect::AllCommitted => {
                    // Readers may now see the whole state.
                    let state = driver.speculative.clone().unwrap_or_default();
                    let output = Output { kind: Kind::Response, state };
                    self.violations |= Check::release(&self.committed, &output, false);
                }
                Effect::Release(output) => {
                    driver.outputs -= 1;
                    let lacks_replicas = driver.lacks_replicas;
                    self.violations |= Check::release(&self.committed, &output, lacks_replicas);
                    seen |= self.release(output, epoch.unwrap_or(self.epoch));
                }
                Effect::Fail(_, failure) => {
                    driver.outputs -= 1;
                    seen |= Witness::FailedAtResignation.when(failure == Failure::NotActive)
                        | Witness::FailedWithoutReplicas.when(failure == Failure::LacksReplicas);
                }
                Effect::Unload => *driver = Driver { outputs: driver.outputs, ..Driver::default() },
            }
        }
        seen
    }

    fn release(&mut self, Output { kind, state }: Output, epoch: u8) -> u64 {
        let is_early = !self.committed.starts_with(&state);
        let is_stale = epoch < self.epoch && state.len() < self.committed.len();
        let seen = match kind {
            Kind::Response => {
                Witness::Acknowledged.when(!state.is_empty())
                    | Witness::StaleResponse.when(is_stale)
            }
            Kind::Action => Witness::MarkerSent.bit(),
            Kind::KeepAlive => return Witness::EarlyKeepAlive.when(is_early),
            Kind::Rejection => return Witness::EarlyRejection.when(is_early),
        };
        let acknowledged = &mut self.acknowledged[usize::from(epoch) - 1];
        if state.len() > acknowledged.len() {
            *acknowledged = state;
        }
        seen
    }
}
