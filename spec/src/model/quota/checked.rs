//! Implements [`System`] for connections that share a limit.

use super::entities::{ENTITIES, most_specific_applies, text};
use super::witness::Witness;
use super::world::{
    Action, Bounds, BoundsError, HIGH, LONG_S, LOW, MAX_AHEAD, NOW_MS, SIZES, Transition, Used,
    WINDOWS, World,
};
use crate::model::{Checked, System};
use crate::quota::properties::{Property, Violations};
use crate::quota::{Meter, mutant};

/// The model of quotas within bounds.
pub type QuotaModel = Checked<Quotas>;

/// Connections that share a limit.
#[derive(Clone, Copy, Debug)]
pub struct Quotas {
    bounds: Bounds,
}

/// The duration of all windows in seconds.
const WINDOWS_S: u8 = (WINDOWS.count as u64 * WINDOWS.size_ms / 1000) as u8;

impl World {
    fn limit(&self) -> u8 {
        self.used.0.limit as u8
    }

    /// The total size of the last request of each connection.
    fn last(&self) -> u8 {
        self.connections.iter().map(|connection| connection.last).sum()
    }

    /// Whether all earlier requests are paid for, and have left the windows.
    fn is_unused(&self) -> bool {
        self.unused_s >= WINDOWS_S + self.last().div_ceil(self.limit())
    }

    /// Accepts the bytes of a connection. Returns the violated properties.
    fn accept(&mut self, by: usize, bytes: u8) -> Violations {
        self.ahead = self.ahead.saturating_add(bytes);
        self.unused_s = 0;
        self.connections[by].last = bytes;
        let is_kept = self.ahead <= self.limit() * WINDOWS_S + self.last();
        if is_kept { 0 } else { Property::AverageIsKept.bit() }
    }

    /// Pauses a connection. Returns the violated properties.
    fn pause(&mut self, by: usize, pause_ms: u64) -> Violations {
        let seconds = u8::try_from(pause_ms.div_ceil(1000)).unwrap_or(u8::MAX);
        self.connections[by].paused_s = seconds;
        let is_short = seconds <= WINDOWS_S + self.last().div_ceil(self.limit());
        if is_short { 0 } else { Property::PausesAreShort.bit() }
    }

    /// Lets time pass.
    fn wait(&mut self, seconds: u8) {
        let ms = u64::from(seconds) * 1000;
        let Meter { rate, tokens, .. } = &mut self.used.0;
        for sample in &mut rate.samples {
            sample.began_ms -= ms;
            sample.last_ms -= ms;
        }
        tokens.refilled_ms = tokens.refilled_ms.saturating_sub(ms);
        // As a scrape of the metrics does: old windows are removed, and tokens added.
        self.used.0.is_idle(WINDOWS, NOW_MS);
        for connection in &mut self.connections {
            connection.paused_s = connection.paused_s.saturating_sub(seconds);
        }
        self.ahead = self.ahead.saturating_sub(seconds.saturating_mul(self.limit()));
        self.unused_s = self.unused_s.saturating_add(seconds).min(LONG_S);
    }
}

impl Quotas {
    /// Returns the state after an action, and the witnesses of the step.
    fn step(world: &World, action: Action) -> (World, u64) {
        let mut next = World { violations: 0, ..world.clone() };
        let mut seen = 0;
        next.violations = match action {
            Action::Change { entity } => {
                next.entities ^= 1 << entity;
                let holds = most_specific_applies(next.entities);
                if holds { 0 } else { Property::MostSpecificApplies.bit() }
            }
            Action::Produce { by, bytes } => {
                let by = usize::from(by);
                next.consumes = Some(false);
                let pause_ms = next.used.0.produce(bytes.into(), WINDOWS, NOW_MS);
                if pause_ms > 0 {
                    seen |= Witness::Paused.bit();
                }
                // The average covers at least all windows except the current one.
                let fits = world.is_unused() && bytes <= world.limit() * (WINDOWS_S - 1);
                let is_free = !fits || pause_ms == 0;
                let paused = if is_free { 0 } else { Property::ModestUseIsFree.bit() };
                next.accept(by, bytes) | next.pause(by, pause_ms) | paused
            }
            Action::Consume { by, bytes } => {
                let by = usize::from(by);
                next.consumes = Some(true);
                match next.used.0.consume(bytes.into(), WINDOWS, NOW_MS) {
                    Ok(()) => next.accept(by, bytes),
                    Err(pause_ms) => {
                        seen |= Witness::Refused.bit();
                        let unserved = Property::UnusedQuotaServes.bit();
                        next.pause(by, pause_ms) | if world.is_unused() { unserved } else { 0 }
                    }
                }
            }
            Action::Lower => {
                if world.connections.iter().any(|connection| connection.paused_s > 0) {
                    seen |= Witness::LoweredWhilePaused.bit();
                }
                next.used.0.set_limit(LOW.into());
                next.ahead = 0;
                0
            }
            Action::Wait { seconds } => {
                if world.connections.iter().any(|connection| connection.paused_s == seconds) {
                    seen |= Witness::ReadAgain.bit();
                }
                next.wait(seconds);
                0
            }
        };
        (next, seen)
    }

    fn actions(self, world: &World) -> Vec<Action> {
        let mut actions = Vec::new();
        if *world == (World { entities: world.entities, ..self.initial() }) {
            actions.extend((0..ENTITIES).map(|entity| Action::Change { entity }));
        }
        if world.entities > 0 || world.ahead > MAX_AHEAD {
            return actions;
        }
        for by in 0..self.bounds.connections {
            if world.connections[usize::from(by)].paused_s > 0 {
                continue;
            }
            if world.consumes != Some(true) {
                actions.extend(SIZES.map(|bytes| Action::Produce { by, bytes }));
            }
            if world.consumes != Some(false) {
                actions.extend(SIZES.map(|bytes| Action::Consume { by, bytes }));
            }
        }
        if world.limit() > LOW {
            actions.push(Action::Lower);
        }
        let pauses = world.connections.iter().map(|connection| connection.paused_s);
        let next = pauses.filter(|pause| *pause > 1).min();
        let waits = [Some(1), next].into_iter().flatten();
        actions.extend(waits.map(|seconds| Action::Wait { seconds }));
        actions
    }
}

impl System for Quotas {
    type World = World;
    type Action = Action;
    type Bounds = Bounds;
    type Error = BoundsError;
    type Property = Property;
    type Witness = Witness;
    type Mutant = mutant::Mutant;
    type Mutants = mutant::Mutants;

    fn new(bounds: Bounds) -> Result<Self, BoundsError> {
        bounds.check()?;
        Ok(Self { bounds })
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    fn initial(&self) -> World {
        let mut meter = Meter::default();
        meter.set_limit(HIGH.into());
        World {
            entities: 0,
            consumes: None,
            used: Used(meter),
            connections: Default::default(),
            ahead: 0,
            unused_s: LONG_S,
            violations: 0,
        }
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition> {
        let step = |action| {
            let (next, seen) = Self::step(world, action);
            let next = World { violations: next.violations & enabled as Violations, ..next };
            Transition { action, next, seen, is_fault: false }
        };
        self.actions(world).into_iter().map(step).collect()
    }

    fn violations(world: &World) -> u64 {
        world.violations.into()
    }

    fn faults(_: Action) -> u8 {
        0
    }

    fn describe_violation(
        &self,
        property: Property,
        _: &World,
        action: Action,
        after: &World,
    ) -> String {
        match action {
            Action::Produce { by, .. } | Action::Consume { by, .. } => {
                let pause = after.connections[usize::from(by)].paused_s;
                format!("connection {}, paused for {pause} s", by + 1)
            }
            Action::Change { entity } => format!("the quota of {}", text(entity)),
            Action::Lower | Action::Wait { .. } => property.name().to_owned(),
        }
    }

    fn describe_action(&self, action: Action) -> String {
        action.to_string()
    }

    fn lanes(&self) -> Vec<String> {
        let connections =
            (1..=self.bounds.connections).map(|number| format!("connection {number}"));
        connections.chain(["limit", "quotas"].map(str::to_owned)).collect()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        let number = |number: u8| if number == 0 { String::new() } else { number.to_string() };
        let connections = world.connections.iter().take(self.bounds.connections.into());
        let mut lanes: Vec<_> = connections
            .map(|it| vec![("paused for", number(it.paused_s)), ("last bytes", number(it.last))])
            .collect();
        lanes.push(vec![
            ("bytes per second", number(world.limit())),
            ("bytes ahead", number(world.ahead)),
        ]);
        let entities = (0..ENTITIES).filter(|entity| world.entities >> entity & 1 == 1);
        lanes.push(vec![("", entities.map(text).collect::<Vec<_>>().join("; "))]);
        lanes
    }
}
