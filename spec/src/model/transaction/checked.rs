//! Implements [`System`] for a transactional id.

use std::fmt;

use super::action::{Action, epoch, name};
use super::bytes::mask;
use super::finder::{Successors, Transition, initial};
use super::mutant;
use super::witness::Witness;
use super::world::{Bounds, BoundsError, PARTITIONS, World};
use crate::model::{Checked, System};
use crate::transaction::properties::{Property, Violations};

/// The model of a transactional id within bounds.
pub type TransactionModel = Checked<Transactions>;

/// The producers with one transactional id, their coordinator, and partitions.
#[derive(Clone, Copy, Debug)]
pub struct Transactions {
    pub(super) bounds: Bounds,
}

impl System for Transactions {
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
        initial(self.bounds)
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition> {
        Successors::successors(self.bounds, enabled as Violations, world)
    }

    fn violations(world: &World) -> u64 {
        world.violations.into()
    }

    fn faults(action: Action) -> u8 {
        action.faults()
    }

    fn describe_violation(
        &self,
        property: Property,
        _: &World,
        action: Action,
        after: &World,
    ) -> String {
        self.accuse(property, action, after)
    }

    fn describe_action(&self, action: Action) -> String {
        action.to_string()
    }

    fn lanes(&self) -> Vec<String> {
        let producers = (0..self.bounds.producers).map(|number| name(number).to_string());
        let partitions = (0..PARTITIONS).map(|number| format!("partition {number}"));
        let coordinator = std::iter::once("coordinator".to_owned());
        let late = std::iter::once("under way".to_owned());
        producers.chain(coordinator).chain(partitions).chain(late).collect()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        let clients = world.clients.iter().take(self.bounds.producers.into());
        let mut lanes: Vec<_> = clients
            .map(|client| {
                let attempt = client.attempt.map(|at| format!("t{at}")).unwrap_or_default();
                vec![
                    ("role", client.turn.name().to_owned()),
                    ("is", client.producer.map(epoch).unwrap_or_default()),
                    ("in", attempt),
                    ("acknowledged", numbers(client.acknowledged)),
                ]
            })
            .collect();
        let value = world.transaction.value();
        let partitions = value.map(|value| numbers(mask(&value.partitions)));
        let waits = value.map(|_| numbers(mask(&world.transaction.unmarked)));
        lanes.push(vec![
            ("role", value.map_or("unknown id", |value| value.state.name()).to_owned()),
            ("for", value.map(|value| epoch(value.producer)).unwrap_or_default()),
            ("partitions", partitions.unwrap_or_default()),
            ("waits for", waits.unwrap_or_default()),
        ]);
        for logs in &world.logs {
            let known = logs.iter().enumerate().filter(|(_, log)| log.epoch >= 0);
            let known = known.map(|(id, log)| {
                let producer = crate::transaction::Producer { id: id as i64 + 1, epoch: log.epoch };
                let open = (0..8).filter(|at| log.open >> at & 1 == 1).map(|at| format!(" t{at}"));
                format!("{}{}", epoch(producer), open.collect::<String>())
            });
            lanes.push(vec![("", known.collect::<Vec<_>>().join("; "))]);
        }
        let late: Vec<_> = world.late.iter().map(ToString::to_string).collect();
        lanes.push(vec![("", late.join("; "))]);
        lanes
    }
}

/// Formats a set of partitions.
fn numbers(mask: u8) -> String {
    let set: Vec<_> = (0..8).filter(|at| mask >> at & 1 == 1).map(|at| at.to_string()).collect();
    set.join("+")
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}
