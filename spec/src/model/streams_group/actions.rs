//! The actions of the model, and what each does.

use std::sync::Arc;

use super::bounds::{Bounds, Switch};
use super::group::{AWAY, Input, LEAVES, Outcome, Request, SOURCE};
use super::model::StreamsGroups;
use super::state::{EndpointTable, IDS, Member, Roles, State};
use super::view::View;
use crate::group::streams::{Endpoints, HeartbeatAnswer, NotReady, Status};
use crate::group::{PartitionsByName, Timer};

/// An action. Members are numbered from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// A member starts and joins.
    Join(usize),
    /// A member sends a heartbeat, or joins again after an error.
    Heartbeat(usize),
    /// The same, but the response is lost.
    LostHeartbeat(usize),
    /// A member closes all its tasks, and joins again with epoch 0.
    Rejoin(usize),
    /// A member closes the tasks that it has to give up.
    Revoke(usize),
    /// A member asks for a shutdown in a heartbeat.
    AskForShutdown(usize),
    /// A member leaves.
    Leave(usize),
    /// A member leaves, and asks for a shutdown.
    LeaveWithShutdown(usize),
    /// A static member leaves temporarily.
    StepAway(usize),
    /// A member ends without leaving.
    Crash(usize),
    /// The session of a member that has ended expires.
    Expire(usize),
    /// The session of a running member expires.
    ExpireEarly(usize),
    /// A member's time for revoking tasks ends.
    RevokeTooLate(usize),
    /// The initial delay ends.
    EndDelay,
    /// The assignment interval ends.
    EndInterval,
    /// The source topic is created, or gets a second partition.
    Grow,
    /// An administrator deletes the changelog.
    DeleteChangelog,
    /// The changelog is created as the coordinator has requested.
    Create,
    /// That creation fails.
    FailToCreate,
    /// A loading coordinator reads the log up to its end. Compaction precedes its further reads.
    Read,
    /// Another coordinator replays the log.
    Restart,
}

impl Action {
    pub(super) fn is_fault(self) -> bool {
        use Action::{
            Crash, ExpireEarly, FailToCreate, LostHeartbeat, Read, Rejoin, Restart, RevokeTooLate,
        };
        matches!(
            self,
            LostHeartbeat(_)
                | Rejoin(_)
                | Crash(_)
                | ExpireEarly(_)
                | RevokeTooLate(_)
                | FailToCreate
                | Read
                | Restart
        )
    }

    pub(super) fn is_change(self) -> bool {
        use Action::{
            AskForShutdown, DeleteChangelog, Grow, Join, Leave, LeaveWithShutdown, StepAway,
        };
        matches!(
            self,
            Join(_)
                | AskForShutdown(_)
                | Leave(_)
                | LeaveWithShutdown(_)
                | StepAway(_)
                | Grow
                | DeleteChangelog
        )
    }
}

/// An action with its result, and with what the properties need to know about it.
pub(super) struct Step<'a> {
    pub(super) bounds: Bounds,
    model: &'a StreamsGroups,
    pub(super) action: Action,
    pub(super) after: State,
    /// The coordinator before the step.
    pub(super) former: Arc<View>,
    /// The coordinator after the step.
    pub(super) group: Arc<View>,
    pub(super) request: Option<Request>,
    pub(super) outcome: Option<Arc<Outcome>>,
}

impl<'a> Step<'a> {
    pub(super) fn new(model: &'a StreamsGroups, before: &State, action: Action) -> Self {
        let (bounds, mut after) = (model.bounds, before.clone());
        after.faults += u8::from(action.is_fault());
        after.changes += u8::from(action.is_change());
        let former = model.table.view(before.coordinator);
        let group = Arc::clone(&former);
        let mut step =
            Self { bounds, model, action, after, former, group, request: None, outcome: None };
        step.act();
        step.after.wants_shutdown &= step.group.present().next().is_some();
        step
    }

    /// Returns the coordinator's response, if it has accepted a heartbeat.
    pub(super) fn accepted(&self) -> Option<&HeartbeatAnswer> {
        self.outcome.as_ref()?.answer.as_ref()?.as_ref().ok()
    }

    /// Whether the coordinator has written a target assignment.
    pub(super) fn has_assigned(&self) -> bool {
        self.outcome.as_ref().is_some_and(|it| it.has_assigned)
    }

    fn act(&mut self) {
        let after = &mut self.after;
        match self.action {
            Action::Join(at) => {
                after.has_second_id ^= self.former.members[after.id(at)].is_some();
                self.heartbeat(at, Member::default());
            }
            Action::Rejoin(at) => self.heartbeat(at, Member::default()),
            Action::Heartbeat(at) | Action::LostHeartbeat(at) | Action::AskForShutdown(at) => {
                let member = after.members[at].unwrap_or_default();
                self.heartbeat(at, member);
            }
            Action::Revoke(at) => {
                let revoke = |it: Member| Member { owned: it.received, must_report: true, ..it };
                after.members[at] = after.members[at].map(revoke);
            }
            Action::Leave(at) | Action::LeaveWithShutdown(at) => self.leave(at, LEAVES),
            Action::StepAway(at) => self.leave(at, AWAY),
            Action::Crash(at) => after.members[at] = None,
            Action::Expire(at) | Action::ExpireEarly(at) => {
                let id = IDS[after.id(at)];
                self.apply(Input::Timer(Timer::Session(id.into())));
            }
            Action::RevokeTooLate(at) => {
                let id = IDS[after.id(at)];
                self.apply(Input::Timer(Timer::Revocation(id.into())));
            }
            Action::EndDelay => self.apply(Input::Timer(Timer::Assignment)),
            Action::EndInterval => after.is_within_interval = false,
            Action::Grow => after.topics.source += 1,
            Action::DeleteChangelog => after.topics.changelog = 0,
            Action::Create => after.topics.changelog = std::mem::take(&mut after.creating),
            Action::FailToCreate => after.creating = 0,
            Action::Read => self.apply(Input::Read),
            Action::Restart => {
                after.wants_shutdown = false;
                self.apply(Input::Start);
            }
        }
    }

    fn apply(&mut self, input: Input) {
        let (table, after) = (&self.model.table, &mut self.after);
        let occasion = (input, after.topics, after.is_within_interval);
        let outcome = table.step(self.bounds, after.coordinator, &occasion);
        after.coordinator = outcome.coordinator;
        after.is_within_interval |= outcome.has_assigned && self.bounds.has(Switch::Delays);
        self.group = table.view(outcome.coordinator);
        self.outcome = Some(outcome);
    }

    fn send(&mut self, at: usize, member: Member) {
        let asks_for_shutdown =
            matches!(self.action, Action::AskForShutdown(_) | Action::LeaveWithShutdown(_));
        let Member { epoch, owned, must_report, endpoints_epoch, .. } = member;
        let owned = (must_report || epoch == 0).then_some(owned);
        let id = self.after.id(at);
        let request = Request { id, epoch, owned, endpoints_epoch, asks_for_shutdown };
        self.request = Some(request);
        self.apply(Input::Heartbeat(request));
        self.after.wants_shutdown |= asks_for_shutdown && self.accepted().is_some();
        let statuses = self.accepted().into_iter().flat_map(|it| &it.statuses);
        let missing = statuses.filter_map(|status| match status {
            Status::NotReady(NotReady::MissingInternal(topics)) => topics.first(),
            _ => None,
        });
        let requested = missing.map(|topic| topic.partitions as u8).max();
        if self.after.creating == 0 {
            self.after.creating = requested.unwrap_or(0);
        }
    }

    fn leave(&mut self, at: usize, epoch: i8) {
        self.after.members[at] = None;
        self.send(at, Member { epoch, ..Member::default() });
    }

    fn heartbeat(&mut self, at: usize, member: Member) {
        self.send(at, member);
        self.after.members[at] = Some(if self.action == Action::LostHeartbeat(at) {
            Member { must_report: true, ..member }
        } else {
            self.accepted().map_or_default(|answer| member.receive(answer))
        });
    }
}

impl Member {
    /// Starts the new tasks of a response. A standby becomes active at once, but not the reverse.
    fn receive(self, answer: &HeartbeatAnswer) -> Self {
        let received = answer.tasks.as_ref().map_or(self.received, Roles::of);
        let Roles { active, standby } = self.owned.and(received);
        let owned = Roles { active, standby: standby & !active };
        Self {
            epoch: answer.epoch as i8,
            received,
            owned,
            must_report: owned != self.owned,
            endpoints_epoch: answer.endpoints_epoch.cast_unsigned(),
            endpoints: answer.endpoints.as_deref().map_or(self.endpoints, endpoint_table),
            is_shutting_down: self.is_shutting_down
                || answer.statuses.iter().any(|it| matches!(it, Status::Shutdown(_))),
        }
    }
}

fn endpoint_table(endpoints: &Endpoints) -> EndpointTable {
    let set = |partitions: &PartitionsByName| {
        partitions.get(SOURCE).into_iter().flatten().fold(0_u8, |set, at| set | 1 << at)
    };
    let mut table = EndpointTable::default();
    for entry in &endpoints.entries {
        let roles = Roles { active: set(&entry.active), standby: set(&entry.standby) };
        table[usize::from(entry.endpoint.port)] = Some(roles);
    }
    table
}
