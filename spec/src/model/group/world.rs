//! The group coordinator, its log, the members, and the messages between them.

use std::sync::Arc;

use thiserror::Error;

use super::action::Action;
use super::member::{MEMBER, Member, Turn};
use super::request::{
    ALL, IDS, Id, Kind, MEMBERS, PARTITIONS, Protocol, REQUEST, Request, caller, caller_at_once,
    free_late_caller, member_of, timer_at,
};
use super::table::{Held, Input, Outcome, Print, Setting, Table};
use super::witness::Witness;
use crate::group::properties::{MemberView, Property, Violations, owners};
use crate::group::{Answer, Timer};
use crate::model::bytes::Bytes;

/// The group reached a generation beyond the bounds although no more faults occur.
const ENDLESS: Violations = 1 << 7;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The group protocol that the members use.
    pub speaks: Protocol,
    /// Whether members are static: each has a `group.instance.id` (KIP-345).
    pub is_static: bool,
    /// The number of members that can join and leave.
    pub members: u8,
    /// The number of partitions of the one subscribed topic.
    pub partitions: u8,
    /// The last generation, or group epoch, that is explored.
    pub generations: u8,
    /// Maximum number of delayed or duplicated requests at a time.
    pub late: u8,
    /// Maximum number of ids of one member that are still in use. A member that needs another one waits until one is unused.
    pub ids: u8,
    /// Whether the coordinator may fail, at any time.
    pub fails: bool,
    /// For liveness: the total number of faults. Otherwise faults are not counted.
    pub faults: Option<u8>,
}

/// Bounds that the model does not support.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum BoundsError {
    /// A bound is out of range.
    #[error("--{0} {1}: the model holds {2} to {3}")]
    Range(&'static str, u8, u8, u8),
}

impl Bounds {
    pub(super) fn check(&self) -> Result<(), BoundsError> {
        let within = |name, value: u8, first: u8, last: u8| {
            let fits = (first..=last).contains(&value);
            fits.then_some(()).ok_or(BoundsError::Range(name, value, first, last))
        };
        within("members", self.members, 1, MEMBERS as u8)?;
        within("partitions", self.partitions, 1, PARTITIONS as u8)?;
        within("generations", self.generations, 0, 100)?;
        within("late", self.late, 0, 2)?;
        // A leader assigns partitions to a limited number of ids; of a static member only one id is in the group.
        let ids = if self.is_static { IDS } else { MEMBERS as u8 / self.members };
        within("ids", self.ids, 1, ids)?;
        within("faults", self.faults.unwrap_or(0), 0, 9)
    }

    /// The same bounds with this number of faults, and with more generations than these can cause if rebalances terminate.
    #[must_use]
    pub fn with_faults(self, faults: u8) -> Self {
        let generations = 3 + 2 * self.members.min(9) + 4 * faults.min(9);
        Self { generations, faults: Some(faults), ..self }
    }

    fn setting(&self) -> Setting {
        let Self { partitions, speaks, is_static, .. } = *self;
        Setting { partitions, speaks, is_static }
    }
}

/// A state of the model.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct World {
    /// The coordinator's state of the group.
    pub(super) group: Print,
    /// The group that a new coordinator would replay from the log.
    pub(super) log: Print,
    /// The running timers.
    pub(super) timers: u64,
    pub(super) members: [Member; MEMBERS],
    /// Delayed requests, in order.
    pub(super) late: Vec<Request>,
    /// The latest acknowledged offset of each partition.
    pub(super) acknowledged: [i8; PARTITIONS],
    /// The remaining number of faults.
    pub(super) faults: u8,
    /// The properties that this state or the step into it violates.
    pub(super) violations: Violations,
}

impl Bytes for World {
    fn put(&self, to: &mut Vec<u8>) {
        to.extend(self.group.0.to_le_bytes());
        to.extend(self.log.0.to_le_bytes());
        to.extend(self.timers.to_le_bytes());
        to.extend(self.acknowledged.map(|offset| offset as u8));
        to.extend([self.faults, self.violations]);
        for member in &self.members {
            to.extend(member.bytes());
        }
        for request in &self.late {
            to.extend(request.bytes());
        }
    }

    fn take(from: &mut &[u8]) -> Self {
        let mut take = |count| {
            let (taken, rest) = from.split_at(count);
            *from = rest;
            taken
        };
        let mut number = |count: usize| {
            let mut all = [0; 16];
            all[..count].copy_from_slice(take(count));
            u128::from_le_bytes(all)
        };
        let (group, log, timers) = (Print(number(16)), Print(number(16)), number(8) as u64);
        let acknowledged = std::array::from_fn(|_| number(1) as i8);
        let (faults, violations) = (number(1) as u8, number(1) as u8);
        let members = std::array::from_fn(|_| Member::of(take(MEMBER)));
        let late = std::mem::take(from).chunks(REQUEST).map(Request::of).collect();
        Self { group, log, timers, members, late, acknowledged, faults, violations }
    }
}

impl World {
    /// Whether there were more generations than the faults can explain.
    pub(super) fn is_endless(&self) -> bool {
        self.violations & ENDLESS != 0
    }
}

/// An action and the resulting world.
pub type Transition = crate::model::system::Transition<Action, World>;

/// Finds the successors of a world.
pub(super) struct Successors<'a> {
    bounds: Bounds,
    table: &'a Table,
    enabled: Violations,
    world: &'a World,
    group: Arc<Held>,
    log: Arc<Held>,
    found: Vec<Transition>,
}

/// A step of the group, before its responses are delivered or lost.
struct Stepped {
    world: World,
    outcome: Arc<Outcome>,
    seen: u64,
    is_fault: bool,
}

impl Stepped {
    /// Records the acknowledged offsets. They count as acknowledged even if the response is lost.
    fn acknowledge(&mut self, request: &Request) {
        for (_, answer) in &self.outcome.answers {
            let Answer::Commit(answer) = answer else { continue };
            let read = (0..PARTITIONS).filter(|at| request.owned >> at & 1 == 1);
            for (partition, _) in read.zip(answer).filter(|(_, error)| error.is_none()) {
                let last = &mut self.world.acknowledged[partition];
                *last = (request.shares[partition].1 as i8).max(*last);
                self.seen |= Witness::CommitIsAcknowledged.bit();
            }
        }
    }
}

impl<'a> Successors<'a> {
    pub(super) fn successors(
        bounds: Bounds,
        table: &'a Table,
        enabled: Violations,
        world: &'a World,
    ) -> Vec<Transition> {
        if world.violations != 0 {
            return Vec::new();
        }
        let (group, log) = (table.get(world.group), table.get(world.log));
        let mut finder = Self { bounds, table, enabled, world, group, log, found: Vec::new() };
        for number in 0..usize::from(bounds.members) {
            finder.member(number);
        }
        finder.late();
        // Timers are due only when nothing else can change the state.
        let is_quiet = !finder.found.iter().any(|it| !it.is_fault && it.action.is_owed());
        finder.timers(is_quiet);
        finder.expire();
        finder.fail();
        finder.found
    }

    fn is_live(&self) -> bool {
        self.bounds.faults.is_some()
    }

    /// An id that no member, request, timer or group refers to.
    fn free_id(&self, number: usize) -> Option<Id> {
        let World { members, late, timers, .. } = self.world;
        let timed = (timers >> 3 | timers >> 19 | timers >> 35) as u16;
        let known = members.iter().fold(timed, |ids, member| ids | member.knows());
        let known = late.iter().fold(known, |ids, request| ids | request.names());
        let taken = known | self.group.ids | self.log.ids;
        (0..self.bounds.ids.min(IDS)).map(|k| Id::of(number, k)).find(|id| taken & id.bit() == 0)
    }

    /// A newly started member.
    fn started(&self, number: usize) -> Option<Member> {
        if self.bounds.speaks == Protocol::Consumer {
            let id = self.free_id(number)?;
            return Some(Member { turn: Turn::Reads, id, fields_set: ALL, ..Member::default() });
        }
        Some(Member { turn: Turn::Joins, ..Member::default() })
    }

    fn member(&mut self, number: usize) {
        let mut member = self.world.members[number];
        if member.runs() {
            self.becomes(Action::Dies(number as u8), number, Member::default(), true);
        } else {
            let Some(started) = self.started(number) else { return };
            if self.is_live() {
                return self.becomes(Action::Starts(number as u8), number, started, false);
            }
            // A member that has sent nothing yet is equivalent to one that does not run.
            member = started;
        }
        if member.waits() {
            let mut next = member;
            next.gives_up();
            self.becomes(Action::GivesUp(number as u8), number, next, true);
        }
        let mut next = member;
        next.settles();
        if next.owned != member.owned && self.bounds.speaks == Protocol::Consumer {
            self.becomes(Action::Settles(number as u8), number, next, false);
        }
        for kind in Kind::ALL {
            self.speaks(number, member, kind);
        }
    }

    /// Replaces a member's state without any message.
    fn becomes(&mut self, action: Action, number: usize, member: Member, is_fault: bool) {
        let mut next = self.world.clone();
        next.members[number] = member;
        self.push(action, next, 0, is_fault);
    }

    fn speaks(&mut self, number: usize, member: Member, kind: Kind) {
        let Bounds { speaks, is_static, late, .. } = self.bounds;
        let Some(mut request) = member.request(number, kind, speaks) else { return };
        let is_parked = matches!(kind, Kind::Join | Kind::Sync);
        match kind {
            // A static member stops without leaving, and keeps its assignment. Commits do not affect liveness.
            Kind::Leave if is_static => return,
            Kind::Commit if self.is_live() => return,
            Kind::Join if request.id == Id::NONE => {
                let Some(id) = self.free_id(number) else { return };
                request.new_id = id;
            }
            _ => {}
        }
        let caller = if is_parked { caller(number) } else { caller_at_once(number) };
        let mut sent = member;
        sent.sent(kind, speaks);
        let mut world = self.world.clone();
        world.members[number] = sent;
        let (kind, by) = (request.kind, number as u8);
        let action_of = |again| move |lost| Action::Asks { kind, by, again, lost };
        let is_fault = kind == Kind::Leave;
        self.handle_request(world.clone(), request, caller, is_fault, action_of(false));
        if kind == Kind::Heartbeat || self.world.late.len() >= usize::from(late) {
            return;
        }
        world.late.push(Request { new_id: Id::NONE, ..request });
        self.handle_request(world.clone(), request, caller, true, action_of(true));
        if is_parked {
            world.members[number].gives_up();
        }
        self.push(Action::Delays { kind, by }, world, 0, true);
    }

    /// The group handles a request.
    fn handle_request(
        &mut self,
        world: World,
        request: Request,
        caller: u8,
        is_fault: bool,
        action: impl Fn(u8) -> Action,
    ) {
        let input = Input::Request(request, caller);
        let Some(mut stepped) = self.step(world, input, is_fault) else { return };
        if is_of_past(&self.group, &request) {
            stepped.seen |= Witness::PastIsRefused.bit();
            let Outcome { next, records, .. } = &*stepped.outcome;
            if *next != self.group.print || !records.is_empty() {
                stepped.world.violations |= Property::PastChangesNothing.bit();
            }
        }
        stepped.acknowledge(&request);
        self.answer(&stepped, action);
    }

    /// Runs one step of the group. Returns `None` if it leads beyond the bounds.
    fn step(&mut self, mut world: World, input: Input, is_fault: bool) -> Option<Stepped> {
        let outcome = self.table.step(&self.group, input, self.bounds.setting());
        let next = self.table.get(outcome.next);
        if next.generation > self.bounds.generations.into() {
            if !self.is_live() {
                return None;
            }
            world.violations |= ENDLESS;
        }
        let Outcome { records, answers, set, cancelled, .. } = &*outcome;
        world.group = next.print;
        world.log = self.table.written(world.log, self.group.print, input, records);
        world.timers = (world.timers | set) & !cancelled;

        let mut seen = 0;
        if next.members != 0 && world.log != self.world.log {
            seen |= Witness::GenerationIsComplete.bit();
        }
        if next.members & self.group.members != self.group.members {
            seen |= Witness::MemberIsRemoved.bit();
        }
        let mut waiting = self.group.callers;
        if let Input::Request(_, caller) = input {
            waiting |= 1 << caller;
        }
        for (caller, _) in answers {
            if waiting >> caller & 1 == 0 {
                world.violations |= Property::AnsweredOnce.bit();
            }
            waiting &= !(1 << caller);
        }
        if waiting != next.callers {
            world.violations |= Property::AnsweredOnce.bit();
        }
        Some(Stepped { world, outcome, seen, is_fault })
    }

    /// Delivers the responses of a step, with each possible set of lost ones.
    fn answer(&mut self, stepped: &Stepped, action: impl Fn(u8) -> Action) {
        let Stepped { world, outcome, seen, is_fault } = stepped;
        let Bounds { speaks, partitions, .. } = self.bounds;
        let responses: Vec<(usize, &Answer)> = outcome
            .answers
            .iter()
            .filter_map(|(caller, answer)| {
                let number = member_of(*caller)?;
                world.members[number].listens(number, *caller).then_some((number, answer))
            })
            .collect();
        let receivers = responses.iter().fold(0, |receivers, (number, _)| receivers | 1 << number);
        for lost in (0..1 << MEMBERS as u8).filter(|lost: &u8| lost & !receivers == 0) {
            let mut next = world.clone();
            for (number, answer) in responses.iter().filter(|(number, _)| lost >> number & 1 == 0) {
                next.members[*number].receive(answer, speaks, partitions);
            }
            self.push(action(lost), next, *seen, *is_fault || lost != 0);
        }
    }

    /// A delayed request arrives. Its sender no longer waits for the response.
    fn late(&mut self) {
        for at in 0..self.world.late.len() {
            let mut world = self.world.clone();
            let mut request = world.late.remove(at);
            if request.id == Id::NONE {
                let Some(id) = self.free_id(request.member.into()) else { continue };
                request.new_id = id;
            }
            let caller = free_late_caller(self.group.callers);
            let by = usize::from(request.member);
            let speaks_for = request.id != Id::NONE && world.members[by].id == request.id;
            if matches!(request.kind, Kind::Join | Kind::ConsumerHeartbeat) && speaks_for {
                world.members[by].spoken_for = true;
            }
            let (kind, by) = (request.kind, request.member);
            self.handle_request(world, request, caller, false, |lost| Action::Arrives {
                kind,
                by,
                lost,
            });
        }
    }

    fn timers(&mut self, is_quiet: bool) {
        for at in (0..u64::BITS as u8).filter(|at| self.world.timers >> at & 1 == 1) {
            let timer = timer_at(at);
            // Heartbeats of running members arrive in time, and these members meet all deadlines.
            let is_due = match &timer {
                Timer::Join | Timer::Sync | Timer::Assignment => is_quiet,
                Timer::Session(id) | Timer::Pending(id) | Timer::Revocation(id) => {
                    let id = Id::named(id);
                    let mut members = self.world.members.iter().enumerate();
                    let is_of = |(number, it): (usize, &Member)| {
                        // A member that waits for its first response may have an id without knowing it.
                        let may_be = it.waits() && it.id == Id::NONE;
                        it.runs() && (it.id == id || may_be && id.member() == Some(number))
                    };
                    is_quiet && !members.any(is_of)
                }
            };
            let mut world = self.world.clone();
            world.timers &= !(1 << at);
            let Some(mut stepped) = self.step(world, Input::Fire(at), !is_due) else { continue };
            if !self.is_live() && stepped.outcome.next == self.group.print {
                // The timer fired early without effect. This is equivalent to firing later.
                stepped.world.timers = self.world.timers;
            }
            self.answer(&stepped, |lost| Action::Fires { timer: at, lost });
        }
    }

    /// Runs offset expiration, which must not remove anything while the group has members.
    fn expire(&mut self) {
        if self.is_live() || self.group.members == 0 {
            return;
        }
        if let Some(stepped) = self.step(self.world.clone(), Input::Expire, false) {
            self.answer(&stepped, |_| Action::Expires);
        }
    }

    /// The coordinator fails, and another one replays the log. Pending requests get no response.
    fn fail(&mut self) {
        if !self.bounds.fails {
            return;
        }
        let outcome = self.table.step(&self.log, Input::Start, self.bounds.setting());
        let world = World { group: outcome.next, timers: outcome.set, ..self.world.clone() };
        let in_rebalance = self.group.callers != 0;
        let seen = if in_rebalance { Witness::FailsInRebalance.bit() } else { 0 };
        self.push(Action::Fails, world, seen, true);
    }

    /// Adds a successor in its canonical form.
    fn push(&mut self, action: Action, mut next: World, mut seen: u64, is_fault: bool) {
        if self.is_live() && is_fault {
            let Some(left) = next.faults.checked_sub(1) else { return };
            next.faults = left;
        }
        let mut group = self.table.get(next.group);
        let log = self.table.get(next.log);
        for (number, member) in next.members.iter_mut().enumerate() {
            let is_awaited = group.callers >> caller(number) & 1 == 1;
            if member.waits() && !is_awaited {
                // The response will never arrive.
                member.gives_up();
            } else if !member.waits() && is_awaited {
                let forgotten = Input::Forget(caller(number));
                let forgotten = self.table.step(&group, forgotten, self.bounds.setting());
                group = self.table.get(forgotten.next);
                next.group = group.print;
            }
            member.tidy();
            let is_new = Member { turn: Turn::Joins, ..Member::default() };
            if !self.is_live() && (*member == is_new || member.is_new_consumer()) {
                *member = Member::default();
            }
        }
        next.late.sort_unstable();

        if self.is_live() {
            next.violations &= ENDLESS;
        } else {
            // A static member that missed a rebalance stays in the group, but its partitions are assigned to other members.
            let is_placed = self.bounds.is_static && self.bounds.speaks != Protocol::Consumer;
            let takes_part = |it: &Member| !is_placed || i32::from(it.epoch) == group.generation;
            let views = next.members.map(|member| MemberView {
                is_member: group.members & member.id.bit() != 0 && takes_part(&member),
                reads: member.owned.into(),
                since: member.since.into(),
                is_spoken_for: member.spoken_for,
            });
            next.violations |= owners(&views);
            let mut offsets = next.acknowledged.iter().zip(&log.offsets);
            if offsets.any(|(acknowledged, offset)| offset < acknowledged) {
                next.violations |= Property::CommitsStay.bit();
            }
            if !log.matches(&group) {
                next.violations |= Property::LogIsGroup.bit();
            }
            next.violations &= self.enabled;
        }
        if next.members.iter().filter(|member| member.owned != 0).count() > 1 {
            seen |= Witness::SeveralRead.bit();
        }
        if next != *self.world {
            self.found.push(Transition { action, next, seen, is_fault });
        }
    }
}

/// Whether a request names a past generation or an id that is not a member.
fn is_of_past(group: &Held, request: &Request) -> bool {
    let epochs = match request.kind {
        Kind::Join | Kind::Leave => return false,
        Kind::ConsumerHeartbeat if request.epoch <= 0 => return false,
        _ => group.epochs(request.id),
    };
    match epochs {
        None => true,
        Some((current, previous)) => {
            // The response with the current epoch may have been lost.
            let counts = request.kind == Kind::ConsumerHeartbeat && request.epoch == previous;
            request.epoch != current && !counts
        }
    }
}
