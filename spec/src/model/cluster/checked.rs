//! Implements [`System`] for a whole cluster.

use super::bounds::{Bounds, BoundsError};
use super::finder::{Action, Successors, Transition};
use super::mutant;
use super::properties::{LIVES, Property, WHOLE};
use super::world::World;
use crate::model::set::Set;
use crate::model::symmetry::{Signature, smallest};
use crate::model::{Checked, Named, Situation, System};
use crate::model::{broker, partition};

/// The model of a cluster within bounds.
pub type ClusterModel = Checked<Cluster>;

/// Brokers with a replica each, and their controller.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) bounds: Bounds,
    pub(super) lives: broker::BrokerLifecycle,
    pub(super) replicas: partition::Replicas,
}

impl System for Cluster {
    type World = World;
    type Action = Action;
    type Bounds = Bounds;
    type Error = BoundsError;
    type Property = Property;
    type Witness = Witness;
    type Mutant = mutant::Mutant;
    type Mutants = mutant::Mutants;

    fn violations(world: &World) -> u64 {
        let World { lives, replicas, violations, .. } = world;
        partition::Replicas::violations(replicas)
            | broker::BrokerLifecycle::violations(lives) << LIVES
            | u64::from(*violations) << WHOLE
    }

    fn new(bounds: Bounds) -> Result<Self, BoundsError> {
        let replicas = partition::Replicas::new(bounds.replicas())?;
        Ok(Self { bounds, lives: broker::BrokerLifecycle::new(bounds.lives())?, replicas })
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    /// All brokers are online, all replicas are in sync, and the first one leads.
    fn initial(&self) -> World {
        let world = World {
            lives: self.lives.initial(),
            replicas: self.replicas.initial(),
            acting: Set::first(self.bounds.brokers),
            violations: 0,
        };
        world.joined()
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition> {
        let enabled = enabled & Property::ALL.iter().fold(0, |all, property| all | property.bit());
        Successors { cluster: self, world, enabled }.successors()
    }

    fn canonical(&self, world: World) -> World {
        let world = World { replicas: self.replicas.ranked(&world.replicas), ..world };
        smallest(&world, self.bounds.brokers, |id| {
            let mut signature = Signature::new();
            signature.add(world.lives.signature(id));
            signature.add(world.replicas.signature(id));
            signature.get()
        })
    }

    fn faults(action: Action) -> u8 {
        match action {
            Action::Life(action) => action.faults(),
            Action::Replica(action) => action.faults(),
        }
    }

    fn describe_violation(
        &self,
        property: Property,
        before: &World,
        action: Action,
        after: &World,
    ) -> String {
        self.accuse(property, before, action, after)
    }

    fn describe_action(&self, action: Action) -> String {
        match action {
            Action::Life(action) => self.lives.describe_action(action),
            Action::Replica(action) => self.replicas.describe_action(action),
        }
    }

    fn lanes(&self) -> Vec<String> {
        let brokers = (1..=self.bounds.brokers).map(|id| format!("broker {id}"));
        brokers.chain(["controller", "committed"].map(str::to_owned)).collect()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        let Bounds { brokers, .. } = self.bounds;
        let broker = |id| {
            let replica = world.replicas.about(id);
            replica.into_iter().chain(world.lives.about(id, brokers)).collect()
        };
        let mut lanes: Vec<_> = (0..brokers).map(broker).collect();
        let leadership = world.replicas.leadership();
        let number = |id: Option<u8>| id.map_or_else(String::new, |id| (id + 1).to_string());
        lanes.push(vec![
            ("leader", number(leadership.leader)),
            ("epoch", world.replicas.leader_epoch().to_string()),
            ("isr", leadership.isr.text()),
            ("elr", leadership.elr.text()),
            ("last leader", number(leadership.last_known)),
        ]);
        lanes.push(vec![("", world.replicas.committed())]);
        lanes
    }
}

/// A situation that a search must reach for its result to be meaningful.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Witness {
    /// A witness of replicas.
    Replica(partition::Witness),
    /// A witness of brokers.
    Life(broker::Witness),
}

impl Named for Witness {
    const ALL: &'static [Self] =
        &concatenated!(Replica: partition::Witness::ALL, Life: broker::Witness::ALL);

    fn name(self) -> &'static str {
        match self {
            Self::Replica(witness) => witness.name(),
            Self::Life(witness) => witness.name(),
        }
    }
}

impl Situation<Bounds> for Witness {
    fn is_required(self, bounds: Bounds) -> bool {
        match self {
            Self::Replica(witness) => witness.is_required(bounds.replicas()),
            // A replica is always eligible: fewer than `min.insync.replicas` brokers lose records
            // at a time.
            Self::Life(broker::Witness::LastKnownElected) => false,
            Self::Life(witness) => witness.is_required(bounds.lives()),
        }
    }
}
