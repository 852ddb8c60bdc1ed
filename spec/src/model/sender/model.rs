//! Implements [`System`] for a producer and a leader.

use super::actions::Action;
use super::display;
use super::invariants::Witness;
use super::state::{MAX_RECORDS, World};
use crate::model::{Checked, System, Transition};
use crate::producer::REMEMBERED_BATCHES;
use crate::sender::properties::{Property, Violations};
use crate::sender::{Config, Mode, mutant};

/// Maximum number of faults and of retries.
const MAX_FAULTS: u8 = 16;

/// The model of a producer's sender within bounds.
pub type SenderModel = Checked<Senders>;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of records that the application adds.
    pub records: u8,
    /// The number of faults.
    pub faults: u8,
    /// The producer's `retries`.
    pub retries: u8,
    /// Whether the records belong to one transaction. Otherwise the producer is idempotent.
    pub is_transactional: bool,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of records is out of range.
    #[error("{0} records: there are 1 to {MAX_RECORDS}")]
    Records(u8),
    /// The number of faults or retries is out of range.
    #[error("{0} faults or retries: there are at most {MAX_FAULTS}")]
    Faults(u8),
}

impl Bounds {
    pub(super) fn config(self) -> Config {
        Config {
            mode: if self.is_transactional { Mode::Transactional } else { Mode::Idempotent },
            retries: self.retries.into(),
            max_in_flight: REMEMBERED_BATCHES,
        }
    }
}

/// A producer and the leader of its partition.
#[derive(Clone, Copy, Debug)]
pub struct Senders {
    bounds: Bounds,
}

impl System for Senders {
    type World = World;
    type Action = Action;
    type Bounds = Bounds;
    type Error = BoundsError;
    type Property = Property;
    type Witness = Witness;
    type Mutant = mutant::Mutant;
    type Mutants = mutant::Mutants;

    fn new(bounds: Bounds) -> Result<Self, BoundsError> {
        if !(1..=MAX_RECORDS).contains(&bounds.records.into()) {
            return Err(BoundsError::Records(bounds.records));
        }
        match bounds.faults.max(bounds.retries) {
            0..=MAX_FAULTS => Ok(Self { bounds }),
            count => Err(BoundsError::Faults(count)),
        }
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    fn initial(&self) -> World {
        World::default()
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition<Action, World>> {
        let step = |action: Action| {
            let mut next = World { violations: 0, ..world.clone() };
            let seen = next.apply(self.bounds, action);
            next.check_state(self.bounds);
            next.violations &= enabled as Violations;
            Transition { action, next, seen, is_fault: action.is_fault() }
        };
        world.actions(self.bounds).into_iter().map(step).collect()
    }

    fn violations(world: &World) -> u64 {
        world.violations.into()
    }

    fn faults(action: Action) -> u8 {
        action.is_fault().into()
    }

    fn describe_violation(
        &self,
        property: Property,
        before: &World,
        _: Action,
        after: &World,
    ) -> String {
        display::violation(property, before, after)
    }

    fn describe_action(&self, action: Action) -> String {
        action.to_string()
    }

    fn lanes(&self) -> Vec<String> {
        ["producer", "network", "leader"].map(str::to_owned).into()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        display::lanes(world)
    }
}
