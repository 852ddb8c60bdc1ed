//! Finds the successors of a world.

use kraftig_mutable::mutable;

use super::action::Action;
use super::bounds::{Bounds, Faults, Switch};
use super::controller::{Controller, Decided, Input, Outcome, Serving};
use super::judge;
use super::node::{BEFORE, NEWEST, Node, Role};
use super::proved::{UNPROVED, explain};
use super::set::{Set, node};
use super::witness::Witness;
use super::world::World;
use crate::partition::properties::{Property, Violations};
use crate::partition::{Event, Known};
use crate::types::Epoch;

/// An action and the resulting world.
pub type Transition = crate::model::system::Transition<Action, World>;

pub(super) struct Successors<'a> {
    pub(super) bounds: Bounds,
    controller: &'a Controller,
    enabled: Violations,
    pub(super) world: &'a World,
    found: Vec<Transition>,
}

#[mutable]
impl<'a> Successors<'a> {
    pub(super) fn new(
        bounds: Bounds,
        controller: &'a Controller,
        enabled: Violations,
        world: &'a World,
    ) -> Self {
        Self { bounds, controller, enabled, world, found: Vec::new() }
    }

    /// The world after this broker has replayed all metadata.
    pub(super) fn with_newest_metadata(&self, id: u8) -> World {
        let mut next = *self.world;
        self.learn(&mut next, id, self.world.partition, NEWEST);
        next
    }

    pub(super) fn successors(
        bounds: Bounds,
        controller: &'a Controller,
        enabled: Violations,
        world: &'a World,
    ) -> Vec<Transition> {
        let mut finder = Self::new(bounds, controller, enabled, world);
        finder.controller_acts();
        for id in 0..bounds.brokers {
            finder.learns(id);
            finder.replicates(id);
            if world.long.down.contains(id) {
                finder.registers(id);
            }
            if !world.faults_stopped {
                finder.restarts(id);
            }
        }
        if !world.faults_stopped {
            finder.late();
            if bounds.has(Switch::Heals) {
                finder.calms_down();
            }
        }
        finder.found
    }

    /// Adds the actions that a replica takes by itself.
    fn replicates(&mut self, id: u8) {
        self.fetches(id);
        self.changes_isr(id);
        self.alters(id);
        self.flushes(id);
        if !self.world.faults_stopped {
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

    /// Adds a successor, unless it equals the present world or exceeds the bounds.
    pub(super) fn push(&mut self, action: Action, mut next: World) {
        if next == *self.world {
            return;
        }
        if self.bounds.epochs.is_some_and(|epochs| next.partition.epoch >= epochs as i8) {
            return;
        }
        next.violations |= judge::broken(&next, self.controller.rules());
        next.violations |= judge::broken_by(action, &next, self.controller.rules());
        if self.enabled & UNPROVED != 0
            && explain(self.bounds, self.world, action, &next).broken.is_some()
        {
            next.violations |= UNPROVED;
        }
        next.violations &= self.enabled;
        let seen = Witness::of(self.world, Some(action), &next, self.controller.rules());
        let is_fault = !next.faults_stopped;
        self.found.push(Transition { action, next, seen, is_fault });
    }

    // ---------- the controller

    pub(super) fn outcomes(&self, input: Input) -> std::sync::Arc<[Outcome]> {
        let all = Set::first(self.bounds.brokers);
        let serving = if self.has(Switch::Fencing) {
            Serving::Known(all.without(self.world.long.fenced))
        } else if self.world.faults_stopped {
            Serving::Known(all)
        } else {
            Serving::Open
        };
        self.controller.outcomes(self.world.partition, input, serving)
    }

    /// Applies a decision of the controller to the metadata.
    pub(super) fn decide(&self, world: &mut World, outcome: &Outcome) {
        if !outcome.is_recorded {
            return;
        }
        let before = world.partition;
        let next = outcome.next;
        if let Some(winner) = next.leader
            && next.leader != before.leader
            && !before.isr.with(before.elr).contains(winner)
        {
            let log = world.node(winner).log;
            if !log.holds(world.committed) {
                world.violations |= Property::NothingCommittedIsGivenUp.bit();
                world.committed = world.committed.before(log.agrees(world.committed));
            }
        }
        for node in &mut world.nodes {
            if let Some(leading) = node.leading_mut() {
                leading.is_current = false;
            }
        }
        world.partition = next;
        let in_sync = next.isr.without(world.long.down);
        world.lossy = world.lossy.without(in_sync).and(next.replicas);
        world.overtakes_late(next.epoch != before.epoch);
        if self.has(Switch::Replays) {
            world.long.before = Some(before);
            world.long.registered = Set::NONE;
        }
    }

    pub(super) fn decided(&mut self, action: Action, input: Input, first: impl Fn(&mut World)) {
        for outcome in self.outcomes(input).iter() {
            let mut next = *self.world;
            first(&mut next);
            self.decide(&mut next, outcome);
            self.push(action, next);
        }
    }

    fn controller_acts(&mut self) {
        let World { partition, long, faults_stopped, .. } = *self.world;
        let tracks_fencing = self.has(Switch::Fencing);
        for id in 0..self.bounds.brokers {
            let one = Set::of(id);
            let is_fenced =
                if tracks_fencing { long.fenced.contains(id) } else { partition.leader.is_none() };
            let may_be_fenced = tracks_fencing || partition.isr.contains(id);
            if is_fenced && !long.down.contains(id) {
                self.decided(Action::Unfence(id), Input::Unfence(id), |world| {
                    world.long.fenced = world.long.fenced.without(one);
                });
            }
            if !is_fenced && may_be_fenced && !faults_stopped {
                self.decided(Action::Fence(id), Input::Fence(id), |world| {
                    if tracks_fencing {
                        world.long.fenced = world.long.fenced.with(one);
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
                    let mut next = *self.world;
                    self.decide(&mut next, outcome);
                    self.push(action, next);
                }
            }
        }
    }

    // ---------- registrations and restarts

    fn learns(&mut self, id: u8) {
        let World { partition, long, .. } = self.world;
        if long.down.contains(id) {
            return;
        }
        let mut next = *self.world;
        next.long.starting = next.long.starting.without(Set::of(id));
        self.learn(&mut next, id, *partition, NEWEST);
        self.push(Action::Learn { by: id, before: false }, next);
        if let Some(before) = long.before
            && !long.registered.contains(id)
            && self.world.node(id).epoch < before.epoch
        {
            let mut next = *self.world;
            self.learn(&mut next, id, before, BEFORE);
            self.push(Action::Learn { by: id, before: true }, next);
        }
    }

    fn learn(&self, world: &mut World, id: u8, partition: Decided, partition_epoch: i32) {
        if !partition.replicas.contains(id) {
            // The broker deletes its replica.
            *world.node_mut(id) = Node { epoch: -1, ..Node::default() };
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
        self.step(world, id, Event::Known(known), None);
        if partition_epoch == NEWEST {
            world.overtakes_answer(id);
        }
    }

    fn restarts(&mut self, id: u8) {
        let log = self.world.node(id).log;
        if !self.world.partition.replicas.contains(id) || self.world.long.down.contains(id) {
            return;
        }
        for keeps in self.kept(id) {
            // A broker can prove that its machine was not restarted, and registers as cleanly stopped.
            let cleanly = keeps == log.end && self.has(Switch::SameBoot);
            self.restart(id, keeps, cleanly);
        }
        if self.has(Switch::Stops) {
            self.restart(id, log.end, true);
        }
    }

    /// The possible numbers of records that remain after a crash.
    pub(super) fn kept(&self, id: u8) -> impl Iterator<Item = u8> + use<> {
        let Self { bounds, world, .. } = *self;
        let end = world.node(id).log.end;
        let durable = if self.has(Switch::Flushes) { world.node(id).flushed } else { 0 };
        let faulty = world.lossy.with(Set::of(id)).len();
        (durable..=end).filter(move |keeps| match bounds.faults {
            Faults::Kills => *keeps == end,
            Faults::Unclean => faulty < bounds.min_isr,
            Faults::Lossy => *keeps == end || faulty < bounds.min_isr,
            Faults::Any => true,
        })
    }

    /// The worlds after a process has ended. Its checkpointed high watermark may be any earlier one.
    pub(super) fn ended(
        &self,
        id: u8,
        keeps: u8,
        cleanly: bool,
    ) -> impl Iterator<Item = World> + use<> {
        let counts = match self.bounds.faults {
            Faults::Kills | Faults::Any => false,
            Faults::Unclean => !cleanly,
            Faults::Lossy => keeps < self.world.node(id).log.end,
        };
        let mut ended = *self.world;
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
        let mut ended = *self.world;
        ended.long.down = ended.long.down.without(Set::of(id));
        self.register(&ended, id, false, Action::Register(id));
    }

    fn register(&mut self, ended: &World, id: u8, stopped_cleanly: bool, action: Action) {
        for outcome in self.outcomes(Input::Register { broker: id, stopped_cleanly }).iter() {
            let mut next = *ended;
            next.processes[usize::from(id)] += 1;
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

    fn calms_down(&mut self) {
        let (late_fetch, late_alter, late_answer) = (None, None, None);
        let next =
            World { faults_stopped: true, late_fetch, late_alter, late_answer, ..*self.world };
        self.push(Action::Calm, next);
    }
}
