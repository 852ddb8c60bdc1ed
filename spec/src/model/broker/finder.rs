//! Finds the successors of a world.

use kraftig_mutable::mutable;

use super::action::{Action, Finding, Request};
use super::bounds::{Bounds, Switch};
use super::canonical::settled;
use super::controller::{Change, Controller, Input, Outcome, Silence};
use super::judge;
use super::witness::Witness;
use super::world::{Epoch, Late, Machine, Process, Replayed, World, broker_on};
use crate::broker::properties::Violations;
use crate::broker::{Answer, Stage, epoch_at_stop};
use crate::model::set::Set;

/// An action and the resulting world.
pub type Transition = crate::model::system::Transition<Action, World>;

pub(super) struct Successors<'a> {
    bounds: Bounds,
    controller: &'a Controller,
    enabled: Violations,
    world: &'a World,
    found: Vec<(Transition, Change)>,
}

/// A run number that does not occur in canonical worlds.
const NEW_RUN: u8 = 9;

impl<'a> Successors<'a> {
    /// Returns the successors that differ from the present world.
    pub(super) fn successors(
        bounds: Bounds,
        controller: &'a Controller,
        enabled: Violations,
        world: &'a World,
    ) -> Vec<Transition> {
        let all = Self::steps(bounds, controller, enabled, world).into_iter();
        all.map(|(step, _)| step).filter(|step| step.next != *world).collect()
    }

    /// Returns all possible steps, and their changes of the partition's metadata.
    pub(super) fn steps(
        bounds: Bounds,
        controller: &'a Controller,
        enabled: Violations,
        world: &'a World,
    ) -> Vec<(Transition, Change)> {
        let mut finder = Self { bounds, controller, enabled, world, found: Vec::new() };
        for machine in 0..bounds.machines() {
            finder.process(machine);
        }
        for id in 0..bounds.brokers {
            finder.controller_acts(id);
        }
        if !world.faults_stopped {
            finder.late();
            let next = World { late: None, ..*world };
            finder.decided(next, Input::Failover, Action::Failover, |_, _| {});
            if finder.has(Switch::Heals) {
                let next = World { faults_stopped: true, late: None, ..*world };
                finder.push(Action::Calm, next, Change::default());
            }
        }
        finder.found
    }

    fn has(&self, switch: Switch) -> bool {
        self.bounds.has(switch)
    }

    fn push(&mut self, action: Action, next: World, change: Change) {
        let mut next = settled(next, self.bounds);
        let mut seen = 0;
        if next != *self.world {
            next.violations |= judge::broken(&next, self.bounds);
            next.violations &= self.enabled;
            seen = Witness::of(self.world, action, &next);
        }
        let is_fault = !next.faults_stopped;
        let step = (Transition { action, next, seen, is_fault }, change);
        if self.found.last() != Some(&step) {
            self.found.push(step);
        }
    }

    /// Adds a successor for each outcome of the controller's decision; `then` applies the response.
    fn decided(
        &mut self,
        from: World,
        input: Input,
        action: Action,
        then: impl Fn(&mut World, Answer),
    ) {
        for outcome in self.controller.outcomes(from.known, input).iter() {
            let mut next = from;
            self.decide(&mut next, input, outcome);
            then(&mut next, outcome.answer);
            self.push(action, next, outcome.change);
        }
    }

    fn decide(&self, world: &mut World, input: Input, outcome: &Outcome) {
        let brokers = self.bounds.brokers;
        world.violations |= judge::broken_by(world, input, outcome, self.bounds);
        let before = world.known.partition;
        world.known = outcome.next;
        if let Some(id) = outcome.is_replaced {
            world.epoch_is_former(id, brokers);
        }
        if let Some(id) = outcome.is_registered {
            world.is_registered(id, brokers);
        }
        if let Some(id) = outcome.waits {
            world.has_moved(id, brokers);
        }
        if let Some(leader) = world.known.partition.leader
            && !before.isr.with(before.elr).contains(leader)
            && before.leader != Some(leader)
        {
            // The records of the last known leader are the partition's content from now on.
            self.is_in_sync(world, leader);
        }
    }

    // ---------- processes

    fn process(&mut self, at: u8) {
        let world = *self.world;
        let machine = *world.machine(at);
        let tracks_ends = self.has(Switch::Restarts);
        if !tracks_ends && !world.faults_stopped {
            self.restarts(at);
        }
        let Some(stage) = machine.stage else {
            if !world.faults_stopped && tracks_ends {
                self.change(Action::Start(at), at, |machine| {
                    (machine.stage, machine.run) = (Some(Stage::Registering), NEW_RUN);
                });
            }
            return;
        };
        for request in self.requests(at, machine, stage) {
            let what = Request::of(request);
            for input in inputs(&world, request, self.bounds) {
                let on_response = |world: &mut World, answer| {
                    // The short form derives the stage from the registration.
                    if tracks_ends {
                        receive(world.machine_mut(at), stage, answer);
                    }
                };
                self.decided(
                    world,
                    input,
                    Action::Ask { by: at, what, is_answered: true },
                    on_response,
                );
                if tracks_ends && !world.faults_stopped {
                    let action = Action::Ask { by: at, what, is_answered: false };
                    self.decided(world, input, action, |_, _| {});
                }
            }
            if self.has(Switch::Late) && !world.faults_stopped {
                let next = World { late: Some(request), ..world };
                self.push(Action::Delay { by: at, what }, next, Change::default());
            }
        }
        if self.has(Switch::Replays) && machine.epoch == Epoch::Present {
            self.change(Action::Replay(at), at, |machine| machine.replayed = Set(u8::MAX));
        }
        if world.faults_stopped {
            return;
        }
        if tracks_ends {
            self.change(Action::Crash(at), at, crashes);
            match stage {
                // Before it serves, a broker leads no partition that it would have to move.
                Stage::Registering | Stage::Joining => self.change(Action::Stop(at), at, stops),
                Stage::Leaving | Stage::Stopping => {
                    self.change(Action::GiveUp(at), at, |it| receive(it, stage, Answer::Silence));
                }
                Stage::Serving => {
                    self.change(Action::Stop(at), at, |it| it.stage = Some(Stage::Leaving));
                }
            }
        }
    }

    /// Ends the process on a machine, and registers the next one.
    fn restarts(&mut self, at: u8) {
        for cleanly in [false, true] {
            let mut ended = *self.world;
            let machine = ended.machine_mut(at);
            match (machine.stage, cleanly) {
                (None, true) => continue,
                (None, false) => {}
                (Some(_), true) => stops(machine),
                (Some(_), false) => crashes(machine),
            }
            let Machine { found, lacks, .. } = *machine;
            let stage = Some(Stage::Registering);
            *machine = Machine { stage, run: NEW_RUN, found, lacks, ..Machine::default() };
            let process = Process { machine: at, run: NEW_RUN };
            let request = Late::Registration { process, found };
            for input in inputs(&ended, request, self.bounds) {
                let action = Action::Restart { by: at, cleanly };
                self.decided(ended, input, action, |world, answer| {
                    receive(world.machine_mut(at), Stage::Registering, answer);
                });
            }
        }
    }

    fn change(&mut self, action: Action, at: u8, change: impl Fn(&mut Machine)) {
        let mut next = *self.world;
        change(next.machine_mut(at));
        self.push(action, next, Change::default());
    }

    /// The requests that a process can send.
    fn requests(&self, at: u8, machine: Machine, stage: Stage) -> Vec<Late> {
        if stage == Stage::Registering {
            let process = Process { machine: at, run: machine.run };
            return vec![Late::Registration { process, found: machine.found }];
        }
        let broker = broker_on(at, self.bounds.brokers);
        let may_stop = !self.has(Switch::Restarts) && !self.world.faults_stopped;
        let wishes: &[bool] = match stage {
            Stage::Leaving => &[true],
            Stage::Serving if may_stop => &[false, true],
            _ => &[false],
        };
        let is_former = machine.epoch != Epoch::Present;
        let heartbeat_with = |replayed| {
            let heartbeat =
                move |stops: &bool| Late::Heartbeat { broker, replayed, stops: *stops, is_former };
            wishes.iter().map(heartbeat)
        };
        if self.has(Switch::Replays) {
            return heartbeat_with(machine.replayed).collect();
        }
        // The process may have replayed any further records since its last heartbeat.
        let session = self.world.registered(broker).and_then(|broker| broker.session);
        let reported = session.map_or(Replayed::NONE, |session| session.replayed);
        let more = reported.with(Set::of(broker));
        let more = self.world.waits().without(more).subsets().map(|some| some.with(more));
        [reported].into_iter().chain(more).flat_map(heartbeat_with).collect()
    }

    fn late(&mut self) {
        let Some(late) = self.world.late else { return };
        for input in inputs(self.world, late, self.bounds) {
            self.decided(*self.world, input, Action::Late(Request::of(late)), |_, _| {});
        }
    }

    // ---------- the controller

    fn controller_acts(&mut self, id: u8) {
        let world = *self.world;
        let Some(broker) = world.registered(id) else { return };
        let partition = world.known.partition;
        if !broker.is_fenced && (!world.faults_stopped || world.runs(id).is_none()) {
            self.decided(world, Input::Expire(id), Action::Expire(id), |_, _| {});
            for finding in Finding::ALL {
                // The address of a running process may begin to refuse too, if it is a proxy's.
                if finding == Finding::Refused || world.runs(id).is_some() {
                    let input = Input::Probe { broker: id, finding };
                    self.decided(world, input, Action::Probe { id, finding }, |_, _| {});
                }
            }
        }
        if self.has_caught_up(id) {
            let input = Input::Join(id);
            for outcome in self.controller.outcomes(world.known, input).iter() {
                let mut next = world;
                self.decide(&mut next, input, outcome);
                if next.known.partition.isr.contains(id) {
                    self.is_in_sync(&mut next, id);
                }
                self.push(Action::Join(id), next, outcome.change);
            }
        }
        if world.faults_stopped {
            return;
        }
        if partition.isr.contains(id) && partition.leader.is_some() {
            self.decided(world, Input::Elect(id), Action::Elect(id), |_, _| {});
        }
        if self.has(Switch::Unregister) {
            self.decided(world, Input::Unregister(id), Action::Unregister(id), |_, _| {});
        }
    }

    /// Whether a replica outside the ISR may have fetched all records from a running leader under its current registration.
    fn has_caught_up(&self, id: u8) -> bool {
        let world = self.world;
        let runs = |id: u8| {
            world.runs(id).is_some_and(|machine| world.machine(machine).epoch == Epoch::Present)
        };
        let partition = world.known.partition;
        !partition.isr.contains(id) && runs(id) && partition.leader.is_some_and(runs)
    }

    /// From now on, records are committed with this replica. Another machine with the same id lacks them.
    fn is_in_sync(&self, world: &mut World, id: u8) {
        let in_sync = world.registered(id).map(|broker| broker.process.machine);
        for at in 0..self.bounds.machines() {
            if broker_on(at, self.bounds.brokers) == id {
                world.machine_mut(at).lacks = Some(at) != in_sync;
            }
        }
    }
}

/// The events that a request causes at the controller.
fn inputs(world: &World, request: Late, bounds: Bounds) -> Vec<Input> {
    match request {
        Late::Heartbeat { broker, replayed, stops, is_former } => {
            vec![Input::Heartbeat { broker, is_present: !is_former, replayed, stops }]
        }
        Late::Registration { process, found } => {
            let id = broker_on(process.machine, bounds.brokers);
            let silences: &[Silence] = match (world.runs(id), world.faults_stopped) {
                (Some(_), true) => &[Silence::Short],
                // A running process may be disconnected for as long as a session lasts.
                (Some(_), false) => &[Silence::Short, Silence::Over],
                (None, _) => &[Silence::Long, Silence::Over],
            };
            let input = |silence: &Silence| Input::Register { process, found, silence: *silence };
            silences.iter().map(input).collect()
        }
    }
}

/// A process receives a response.
fn receive(machine: &mut Machine, stage: Stage, answer: Answer) {
    if answer == Answer::Registered {
        machine.epoch = Epoch::Present;
    }
    match stage.after(answer) {
        Stage::Stopping => stops(machine),
        next => machine.stage = Some(next),
    }
}

/// A process stops cleanly and stores the epoch of its registration.
fn stops(machine: &mut Machine) {
    let number = |epoch: Epoch| epoch as i64 - 1;
    let epoch = epoch_at_stop(number(machine.found), number(machine.epoch));
    let left = [Epoch::Former, Epoch::Present].into_iter().find(|it| Some(number(*it)) == epoch);
    (machine.stage, machine.found) = (None, left.unwrap_or_default());
}

/// A process crashes. If it was registered, some of its records may not be on disk.
#[mutable]
fn crashes(machine: &mut Machine) {
    machine.lacks |= machine.epoch != Epoch::None;
    (machine.stage, machine.found) = (None, Epoch::None);
}
