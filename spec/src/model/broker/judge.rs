//! Checks the properties of worlds and steps.

use super::action::Finding;
use super::bounds::{Bounds, Switch};
use super::controller::{Input, Outcome, Silence};
use super::world::{Known, Registered, Replayed, World};
use crate::broker::Answer;
use crate::broker::properties::{Property, Violations};
use crate::model::set::{Set, waits_for_leader};

/// Collects violated properties.
#[derive(Default)]
struct Judge(Violations);

impl Judge {
    fn judge(&mut self, property: Property, holds: bool) {
        if !holds {
            self.0 |= property.bit();
        }
    }
}

/// The properties that a state violates.
pub(super) fn broken(world: &World, bounds: Bounds) -> Violations {
    let mut found = Judge::default();
    for id in Set::first(bounds.brokers).iter() {
        judge(&mut found, world, bounds, id);
    }
    found.0
}

/// The brokers that violate a property of a state.
pub(super) fn culprits(world: &World, bounds: Bounds, property: Property) -> Set {
    let breaks = |id: &u8| {
        let mut found = Judge::default();
        judge(&mut found, world, bounds, *id);
        found.0 & property.bit() != 0
    };
    let all = Set::first(bounds.brokers).iter().filter(breaks);
    all.fold(Set::NONE, |all, id| all.with(Set::of(id)))
}

/// Checks the properties of one broker's state.
fn judge(found: &mut Judge, world: &World, bounds: Bounds, id: u8) {
    let partition = world.known.partition;
    let waits = waits_for_leader(partition.leader, Set::first(bounds.brokers));
    found.judge(Property::InSyncIsOnline, waits || is_online_in_sync(&world.known, id));
    if partition.isr.with(partition.elr).contains(id)
        && let Some(machine) = world.runs(id)
    {
        found.judge(Property::EligibleLacksNothing, !world.machine(machine).lacks);
    }
}

/// Whether a broker is online if it leads or is in the ISR.
fn is_online_in_sync(known: &Known, id: u8) -> bool {
    let Known { brokers, partition } = known;
    let is_in_sync = partition.isr.contains(id) || partition.leader == Some(id);
    !is_in_sync || brokers[usize::from(id)].is_some_and(Registered::is_online)
}

/// The properties that a decision of the controller violates.
pub(super) fn broken_by(
    before: &World,
    input: Input,
    outcome: &Outcome,
    bounds: Bounds,
) -> Violations {
    let mut found = Judge::default();
    match input {
        Input::Expire(id) | Input::Probe { broker: id, finding: Finding::Refused } => {
            // A partition waits for its leader only after a clean stop.
            found.judge(Property::InSyncIsOnline, is_online_in_sync(&outcome.next, id));
        }
        Input::Probe { finding, .. } => {
            let property = match finding {
                Finding::FormerRefused => Property::FormerChangesNothing,
                _ => Property::ServingKeepsItsPlace,
            };
            found.judge(property, outcome.next == before.known);
        }
        Input::Register { silence, .. } => {
            if let Some(id) = outcome.is_replaced {
                let serves = before.registered(id).is_some_and(|broker| !broker.is_fenced)
                    && before.runs(id).is_some();
                found.judge(Property::ServingKeepsItsPlace, !serves || silence == Silence::Over);
            }
        }
        Input::Heartbeat { broker: id, is_present, replayed, .. } => {
            let changes = outcome.next != before.known;
            found.judge(Property::FormerChangesNothing, is_present || !changes);
            let Some(was) = before.registered(id) else { return found.0 };
            let is_fenced =
                outcome.next.brokers[usize::from(id)].is_some_and(|broker| broker.is_fenced);
            if was.is_fenced && !is_fenced {
                found.judge(Property::UnfencedHasReplayed, replayed.contains(id));
                found.judge(Property::StoppedStaysFenced, !was.was_stopped);
                found.judge(Property::InSyncIsOnline, is_online_in_sync(&outcome.next, id));
            }
            let Answer::Heartbeat(reply) = outcome.answer else { return found.0 };
            if reply.should_shut_down {
                let leader = before.known.partition.leader;
                let waits = waits_for_leader(leader, Set::first(bounds.brokers));
                found.judge(Property::StopsWithoutLeading, leader != Some(id) || waits);
                let waits = was.session.is_some_and(|session| session.waits);
                found.judge(Property::StopIsSeen, !waits || is_seen(before, id, bounds));
            }
        }
        _ => {}
    }
    found.0
}

/// Whether all other online brokers have replayed that a broker leads no partitions. If the state does not contain what they have
/// replayed, their last heartbeats count.
fn is_seen(world: &World, by: u8, bounds: Bounds) -> bool {
    let tracks_replays = bounds.has(Switch::Replays);
    (0..).zip(world.known.brokers).all(|(id, broker)| {
        let Some(broker) = broker.filter(|broker| id != by && broker.is_online()) else {
            return true;
        };
        let reported = || broker.session.map_or(Replayed::NONE, |session| session.replayed);
        world.runs(id).is_none_or(|machine| {
            let replayed =
                if tracks_replays { world.machine(machine).replayed } else { reported() };
            replayed.contains(by)
        })
    })
}
