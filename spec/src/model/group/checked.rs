//! Implements [`System`] for a group.

use std::fmt;
use std::sync::Arc;

use super::action::Action;
use super::request::{letter, timer_at};
use super::table::{Held, Table};
use super::witness::Witness;
use super::world::{Bounds, BoundsError, Successors, Transition, World};
use crate::group::properties::{Property, Violations};
use crate::group::{Group, Kind, mutant};
use crate::model::{Checked, System};

/// The model of a group within bounds. Its states refer to groups in its own cache, so that they are valid only for this model and its
/// clones.
pub type GroupModel = Checked<Members>;

/// The members of a group, and its coordinator.
#[derive(Clone, Debug)]
pub struct Members {
    pub(super) bounds: Bounds,
    pub(super) table: Arc<Table>,
}

impl System for Members {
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
        Ok(Self { bounds, table: Arc::default() })
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    fn initial(&self) -> World {
        let vacant = self.table.hold(Group::default());
        let faults = self.bounds.faults.unwrap_or(0);
        World { group: vacant, log: vacant, faults, ..World::default() }
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition> {
        Successors::successors(self.bounds, &self.table, enabled as Violations, world)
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
        let members =
            (0..usize::from(self.bounds.members)).map(|number| letter(number).to_string());
        members.chain(["coordinator", "log", "under way"].map(str::to_owned)).collect()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        let members = 0..usize::from(self.bounds.members);
        let mut lanes: Vec<_> = members.map(|number| member(world, number)).collect();
        let timers = (0..64).filter(|at| world.timers >> at & 1 == 1).map(timer_at);
        let timers: Vec<_> = timers.map(|timer| format!("{timer:?}").to_lowercase()).collect();
        let mut group = about(&self.table.get(world.group));
        group.push(("timers", timers.join(" ").replace('"', "")));
        lanes.push(group);
        lanes.push(about(&self.table.get(world.log)));
        let late =
            world.late.iter().map(|it| format!("{} {} {}", it.kind.name(), it.id.text(), it.epoch));
        lanes.push(vec![("", late.collect::<Vec<_>>().join("; "))]);
        lanes
    }
}

fn member(world: &World, number: usize) -> Vec<(&'static str, String)> {
    let member = &world.members[number];
    let generation = if member.epoch > 0 { member.epoch.to_string() } else { String::new() };
    vec![
        ("role", member.turn.name().to_owned()),
        ("id", member.id.text().to_string()),
        ("epoch", generation),
        ("reads", numbers(member.owned)),
        (
            "is to read",
            if member.target == member.owned { String::new() } else { numbers(member.target) },
        ),
    ]
}

/// Formats a set of partitions.
fn numbers(mask: u8) -> String {
    let set: Vec<_> = (0..8).filter(|at| mask >> at & 1 == 1).map(|at| at.to_string()).collect();
    set.join("+")
}

fn about(held: &Held) -> Vec<(&'static str, String)> {
    let (state, members) = match &held.group.kind {
        Kind::Classic(_) => {
            let known = held.group.describe_classic();
            let members = known.iter().flat_map(|known| &known.members).map(|member| {
                let reads = numbers(member.assignment.first().copied().unwrap_or(0));
                format!("{}:{reads}", member.id)
            });
            (known.as_ref().map_or("", |known| known.state), members.collect::<Vec<_>>())
        }
        Kind::Consumer(consumer) => {
            let members = consumer.members.iter().map(|(id, member)| {
                let current = &member.current;
                let mut reads = numbers(super::request::mask(&current.assigned));
                if !current.revoking.is_empty() {
                    reads += "-";
                    reads += &numbers(super::request::mask(&current.revoking));
                }
                format!("{id}@{}:{reads}", current.epoch)
            });
            ("Consumer", members.collect())
        }
        Kind::None | Kind::Other(_) => ("no group", Vec::new()),
    };
    let offsets: Vec<_> =
        held.offsets.iter().enumerate().filter(|(_, offset)| **offset != 0).collect();
    let offsets: Vec<_> = offsets.iter().map(|(at, offset)| format!("{at}@{offset}")).collect();
    let generation = if held.generation > 0 { held.generation.to_string() } else { String::new() };
    vec![
        ("role", state.to_owned()),
        ("epoch", generation),
        ("members", members.join(" ")),
        ("offsets", offsets.join(" ")),
    ]
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}
