//! Implements [`System`] for the lifecycle of brokers.

use std::fmt;
use std::sync::Arc;

use super::action::{Action, Named, Request, machine, process};
use super::bounds::{Bounds, BoundsError, Switch, Switches};
use super::canonical::{canonical, settled};
use super::controller::Controller;
use super::finder::{Successors, Transition};
use super::witness::Witness;
use super::world::{Epoch, Machine, Process, Registered, Replayed, Session, World};
use crate::broker::properties::{Property, Violations};
use crate::broker::{Stage, mutant};
use crate::model::set::Set;
use crate::model::{Checked, System};

/// The model of broker lifecycles within bounds.
pub type BrokerModel = Checked<BrokerLifecycle>;

/// The lifecycle of brokers, and the controller that they register with.
#[derive(Clone, Debug)]
pub struct BrokerLifecycle {
    pub(super) bounds: Bounds,
    pub(super) controller: Arc<Controller>,
}

impl System for BrokerLifecycle {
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
        Ok(Self { bounds, controller: Arc::new(Controller::new(bounds)) })
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    /// All brokers are online, and the first one leads.
    fn initial(&self) -> World {
        let Bounds { brokers, .. } = self.bounds;
        let all = Set::first(brokers);
        let mut world = World::default();
        world.known.partition.isr = all;
        world.known.partition.leader = Some(0);
        for id in all.iter() {
            let session = Some(Session { replayed: Replayed::NONE, waits: false });
            let process = Process { machine: id, run: 1 };
            let broker = Registered { process, session, ..Registered::default() };
            world.known.brokers[usize::from(id)] = Some(broker);
            *world.machine_mut(id) = Machine {
                stage: Some(Stage::Serving),
                run: 1,
                epoch: Epoch::Present,
                replayed: Set::of(id),
                ..Machine::default()
            };
        }
        for rival in brokers..self.bounds.machines() {
            world.machine_mut(rival).lacks = true;
        }
        settled(world, self.bounds)
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition> {
        Successors::successors(self.bounds, &self.controller, enabled as Violations, world)
    }

    fn violations(world: &World) -> u64 {
        world.violations.into()
    }

    fn canonical(&self, world: World) -> World {
        canonical(&world, self.bounds)
    }

    fn faults(action: Action) -> u8 {
        action.faults()
    }

    fn describe_violation(
        &self,
        property: Property,
        before: &World,
        action: Action,
        after: &World,
    ) -> String {
        self.accuse(property, before, Some(action), after)
    }

    fn describe_action(&self, action: Action) -> String {
        Named(action, self.bounds.brokers).to_string()
    }

    fn lanes(&self) -> Vec<String> {
        let Bounds { brokers, .. } = self.bounds;
        let processes =
            (0..self.bounds.machines()).map(|at| format!("process {}", machine(at, brokers)));
        let registrations = (1..=brokers).map(|id| format!("registration {id}"));
        let beside = ["partition", "under way"].map(str::to_owned);
        processes.chain(registrations).chain(beside).collect()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        let Bounds { brokers, .. } = self.bounds;
        let machines = 0..self.bounds.machines();
        let mut lanes: Vec<_> = machines.map(|at| about(*world.machine(at), at, brokers)).collect();
        lanes.extend((0..brokers).map(|id| registration(world.registered(id), brokers)));
        let number = |id: Option<u8>| id.map_or_else(String::new, |id| (id + 1).to_string());
        let partition = &world.known.partition;
        lanes.push(vec![
            ("leader", number(partition.leader)),
            ("isr", partition.isr.text()),
            ("elr", partition.elr.text()),
            ("last leader", number(partition.last_known)),
        ]);
        let late = world.late.map_or("", |late| match Request::of(late) {
            Request::Registration => "registration",
            Request::Heartbeat => "heartbeat",
            Request::Leave => "wish to stop",
        });
        lanes.push(vec![("", late.to_owned())]);
        lanes
    }
}

pub(super) fn about(machine: Machine, at: u8, brokers: u8) -> Vec<(&'static str, String)> {
    let stage = match machine.stage {
        None => "",
        Some(Stage::Registering) => "registers",
        Some(Stage::Joining) => "joins",
        Some(Stage::Serving) => "serves",
        Some(Stage::Leaving) => "wants to stop",
        Some(Stage::Stopping) => "stops",
    };
    let former = if machine.epoch == Epoch::Former { "former" } else { "" };
    let found = match machine.found {
        Epoch::None => "",
        Epoch::Former => "a former one",
        Epoch::Present => "the last one",
    };
    let own = Set::of(super::world::broker_on(at, brokers));
    let behind = if machine.epoch == Epoch::Present && machine.replayed.and(own).is_empty() {
        "behind"
    } else {
        ""
    };
    vec![
        ("role", stage.to_owned()),
        ("registration", former.to_owned()),
        ("metadata", behind.to_owned()),
        ("clean stop of", found.to_owned()),
        ("records", if machine.lacks { "lacking" } else { "" }.to_owned()),
    ]
}

pub(super) fn registration(broker: Option<Registered>, brokers: u8) -> Vec<(&'static str, String)> {
    let state = match broker {
        None => "unregistered",
        Some(Registered { is_fenced: true, .. }) => "fenced",
        Some(Registered { stops: true, .. }) => "stopping",
        Some(_) => "online",
    };
    let by = broker.map_or_else(String::new, |broker| {
        let by = process(broker.process, brokers);
        if broker.process.run == 1 { by } else { format!("{by}, ended") }
    });
    vec![("role", state.to_owned()), ("process", by)]
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl World {
    /// Reduces the state to what every form has to reach: the registrations, the partition, and the stage of each process. `None`: a
    /// registered process has ended or does not know of its registration, which is not a state of the short form.
    #[must_use]
    pub fn node_state(&self, bounds: Bounds) -> Option<Self> {
        let knows = |at: u8| self.machine(at).epoch == Epoch::Present;
        let is_state =
            |id: &u8| self.registered(*id).is_none() || self.runs(*id).is_some_and(knows);
        if !(0..bounds.brokers).all(|id| is_state(&id)) {
            return None;
        }
        let mut state = Self { late: None, violations: 0, ..*self };
        state.machines.iter_mut().for_each(|machine| machine.lacks = false);
        for session in state.known.brokers.iter_mut().flatten().filter_map(|it| it.session.as_mut())
        {
            session.replayed = Replayed::NONE;
        }
        let long = Switches::of(&[Switch::Restarts, Switch::Replays]);
        let bounds = Bounds { with: bounds.with.without(long), ..bounds };
        Some(canonical(&settled(state, bounds), bounds))
    }
}
