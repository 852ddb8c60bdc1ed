//! What the administrators and the observers have seen, and its comparison with the committed log.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use kraftig_wire::{ErrorCode, Uuid};

use super::Rule;
use super::lifecycle::{self, OfflineDirectory, Registration};
use super::quorum::Samples;
use crate::cluster::anomaly::Anomaly;
use crate::cluster::workloads::metadata::{Lines, Role, State, View, difference};
use crate::cluster::world::Lifetime;

/// A request of an administrator with its response.
#[derive(Clone, Debug)]
pub struct Call {
    /// The request and its receiver.
    pub description: String,
    pub began: Duration,
    pub ended: Duration,
    pub error: ErrorCode,
    /// Whether the receiver is a controller.
    pub is_direct: bool,
    /// The high watermark of the controller right after its response, if it is known.
    pub high_watermark: Option<i64>,
}

/// A condition on the states before and after a batch.
type StepCondition = Box<dyn Fn(&State, &State) -> bool>;

/// A call whose response is true at the batches for which `holds` returns true.
pub struct Change {
    pub call: Call,
    pub holds: StepCondition,
}

/// A call that must not have an effect.
pub struct Refusal {
    pub(super) call: Call,
    pub(super) has_effect: Box<dyn Fn(&State) -> bool>,
}

/// What a listener has shown.
pub struct Reading {
    pub node: i32,
    pub role: Role,
    /// Readings of a listener with the same number are from the same process.
    pub connection: u32,
    pub began: Duration,
    pub view: View,
    pub lines: Lines,
}

/// Each list is in the order of the responses.
#[derive(Default)]
pub struct History {
    pub changes: Vec<Change>,
    pub refusals: Vec<Refusal>,
    pub readings: Vec<Reading>,
    pub offline_directories: Vec<OfflineDirectory>,
    pub quorum: Samples,
    /// The start of each process whose request to register was seen, by its incarnation id.
    pub incarnations: BTreeMap<Uuid, Duration>,
}

impl fmt::Display for Call {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { description, began, ended, error, .. } = self;
        write!(formatter, "{description}, from {began:.3?} to {ended:.3?}, has the result {error}")
    }
}

impl History {
    /// Compares the history with all states of the committed log. `session` is the timeout of a
    /// broker's session.
    pub fn check(
        &self,
        states: &[State],
        lifetimes: &[Lifetime],
        session: Duration,
    ) -> Result<(), Anomaly> {
        self.check_changes(states)?;
        for Refusal { call, has_effect } in &self.refusals {
            Rule::RefusedChangeHasNoEffect.checked();
            if let Some(state) = states.iter().find(|state| has_effect(state)) {
                let why = format!("{call}, but has an effect at offset {}", state.end - 1);
                return Err(Rule::RefusedChangeHasNoEffect.broken(why));
            }
        }
        let registrations = lifecycle::registrations(states, lifetimes, &self.incarnations);
        self.check_readings(states, &registrations)?;
        lifecycle::check(self, states, &registrations, session)
    }

    /// Counts the cases of a history that cannot be compared with the log.
    pub(super) fn excuse(&self, lifetimes: &[Lifetime], brokers: &[i32]) {
        const REASON: &str = "metadata was deleted before it was read";
        let direct = self.changes.iter().filter(|change| change.call.is_direct).count();
        for (rule, count) in [
            (Rule::ChangesAreLinearizable, self.changes.len()),
            (Rule::ChangeIsCommitted, direct),
            (Rule::RefusedChangeHasNoEffect, self.refusals.len()),
            (Rule::ShownMetadataIsCommitted, self.readings.len()),
            (Rule::ShownMetadataAdvances, self.readings.len()),
        ] {
            for _ in 0..count {
                rule.excused(REASON);
            }
        }
        for node in brokers {
            lifecycle::excuse(lifetimes, *node, REASON);
        }
    }

    /// Places each change at the earliest possible state, which leaves the most for later ones.
    fn check_changes(&self, states: &[State]) -> Result<(), Anomaly> {
        let is_end_of_epoch =
            |index: usize| states.get(index + 1).is_some_and(|it| it.epoch > states[index].epoch);
        let mut placed: Vec<(Duration, usize)> = Vec::new();
        for Change { call, holds } in &self.changes {
            Rule::ChangesAreLinearizable.checked();
            let earlier = placed.iter().filter(|(ended, _)| *ended < call.began);
            let first = earlier.map(|(_, index)| *index).max().unwrap_or_default();
            let mut possible = (1..states.len()).filter(|it| *it >= first || is_end_of_epoch(*it));
            let Some(index) = possible.find(|it| holds(&states[it - 1], &states[*it])) else {
                let from = states[first].end;
                let why = format!("{call}, which no metadata from offset {from} on justifies");
                return Err(Anomaly { at: call.ended, ..Rule::ChangesAreLinearizable.broken(why) });
            };
            if let Some(committed) = call.high_watermark {
                let end = states[index].end;
                let is_committed = Rule::ChangeIsCommitted.require(end <= committed, || {
                    format!("{call} at the high watermark {committed}, but it ends at {end}")
                });
                is_committed.map_err(|anomaly| Anomaly { at: call.ended, ..anomaly })?;
            } else if call.is_direct {
                Rule::ChangeIsCommitted.excused("the controller has shown no high watermark");
            }
            placed.push((call.ended, index));
        }
        Ok(())
    }

    fn check_readings(
        &self,
        states: &[State],
        registrations: &[Registration],
    ) -> Result<(), Anomaly> {
        let mut positions = BTreeMap::new();
        for Reading { node, role, connection, began, view, lines } in &self.readings {
            Rule::ShownMetadataIsCommitted.checked();
            Rule::ShownMetadataAdvances.checked();
            // A controller that restarts shows older metadata at first. A broker does not.
            let process = (*node, *role, (*role == Role::Controller).then_some(*connection));
            let position: &mut usize = positions.entry(process).or_default();
            if *role == Role::Broker {
                let started = registrations
                    .iter()
                    .filter(|it| it.lifetime.node == *node && it.lifetime.started < *began);
                let unfenced = started.filter_map(|it| it.unfenced_at(states)).max();
                *position = unfenced.unwrap_or_default().max(*position);
            }
            let is_shown = |state: &State| view.of(&state.image) == *lines;
            if let Some(steps) = states[*position..].iter().position(is_shown) {
                *position += steps;
                continue;
            }
            let expected = &states[*position];
            let why = format!(
                "at {began:.3?} {role} {node} had at least the metadata before offset {}, but has \
                 shown {}",
                expected.end,
                difference(lines, &view.of(&expected.image))
            );
            let is_old = states[..*position].iter().any(is_shown);
            let rule =
                if is_old { Rule::ShownMetadataAdvances } else { Rule::ShownMetadataIsCommitted };
            return Err(rule.broken(why));
        }
        Ok(())
    }
}
