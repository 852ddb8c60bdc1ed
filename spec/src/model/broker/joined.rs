//! The lifecycle of brokers as a component of the cluster model. [`crate::model::partition`] models their replicas.

use super::action::Action;
use super::canonical::signature;
use super::checked::{BrokerLifecycle, about, registration};
use super::controller::Change;
use super::finder::{Successors, Transition};
use super::judge;
use super::world::{Registered, World};
use crate::broker::Stage;
use crate::broker::properties::{Property, Violations};
use crate::model::metadata::Leadership;
use crate::model::set::Set;

impl BrokerLifecycle {
    /// Returns all possible steps, and their changes of the partition's metadata. The replicas decide which brokers join the ISR.
    pub(in crate::model) fn steps(
        &self,
        world: &World,
        enabled: Violations,
    ) -> impl Iterator<Item = (Transition, Change)> {
        let steps = Successors::steps(self.bounds, &self.controller, by_lives(enabled), world);
        let steps = steps.into_iter().filter(|(step, _)| !matches!(step.action, Action::Join(_)));
        steps.map(|(mut step, change)| {
            step.next.machines.iter_mut().for_each(|machine| machine.lacks = false);
            (step, change)
        })
    }

    /// Checks the properties of a world.
    pub(in crate::model) fn judge(&self, world: &mut World, enabled: Violations) {
        world.violations |= judge::broken(world, self.bounds) & by_lives(enabled);
    }
}

/// Excludes the property that the cluster model checks on the replicas' logs.
fn by_lives(enabled: Violations) -> Violations {
    enabled & !Property::EligibleLacksNothing.bit()
}

impl World {
    pub(in crate::model) fn leadership(&self) -> Leadership {
        self.known.partition
    }

    pub(in crate::model) fn set_leadership(&mut self, leadership: Leadership) {
        self.known.partition = leadership;
    }

    /// The brokers that are registered, unfenced, and not about to stop.
    pub(in crate::model) fn online(&self) -> Set {
        let all = (0..).zip(self.known.brokers);
        let online = all.filter(|(_, broker)| broker.is_some_and(Registered::is_online));
        online.fold(Set::NONE, |all, (id, _)| all.with(Set::of(id)))
    }

    /// Whether a broker may stop only after others have replayed a change of leaderships.
    pub(in crate::model) fn waits_for(&self, id: u8) -> bool {
        self.waits().contains(id)
    }

    pub(in crate::model) fn is_fenced(&self, id: u8) -> bool {
        self.registered(id).is_none_or(|broker| broker.is_fenced)
    }

    /// Whether any broker wants to stop.
    pub(in crate::model) fn wants_to_stop(&self) -> bool {
        self.machines.iter().any(|machine| machine.stage == Some(Stage::Leaving))
    }

    /// A hash of a broker's state that does not depend on names.
    pub(in crate::model) fn signature(&self, id: u8) -> u64 {
        signature(self, id)
    }

    /// Describes a broker.
    pub(in crate::model) fn about(&self, id: u8, brokers: u8) -> [(&'static str, String); 2] {
        let text = |fields: Vec<(&'static str, String)>| fields.into_iter().next();
        let process = text(about(*self.machine(id), id, brokers));
        let registered = text(registration(self.registered(id), brokers));
        let word =
            |field: Option<(&'static str, String)>| field.map_or_else(String::new, |it| it.1);
        [("process", word(process)), ("registration", word(registered))]
    }
}
