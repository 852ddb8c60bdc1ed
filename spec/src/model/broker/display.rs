//! States, actions and violations as text.

use super::actions::{Action, Request};
use super::bounds::Bounds;
use super::invariants::{Check, Property};
use super::model::BrokerLifecycle;
use super::state::{Epoch, Late, Machine, Registered, State, broker_on};
use crate::broker::Stage;
use crate::model::set::Set;
use crate::model::system::Fields;
use crate::model::text::{id_text, name_brokers};

display_as_debug!(State);

/// The names of the lanes.
pub(super) fn lanes(bounds: Bounds) -> Vec<String> {
    let brokers = bounds.brokers;
    let processes = (0..bounds.machines()).map(|at| format!("process {}", machine(at, brokers)));
    let registrations = (1..=brokers).map(|id| format!("registration {id}"));
    let beside = ["partition", "under way"].map(str::to_owned);
    processes.chain(registrations).chain(beside).collect()
}

/// The fields of each lane.
pub(super) fn state_fields(bounds: Bounds, state: &State) -> Vec<Fields> {
    let brokers = bounds.brokers;
    let machines = 0..bounds.machines();
    let mut lanes: Vec<_> =
        machines.map(|at| process_fields(*state.machine(at), at, brokers)).collect();
    lanes.extend((0..brokers).map(|id| registration_fields(state.registered(id), brokers)));
    let partition = &state.known.partition;
    lanes.push(vec![
        ("leader", id_text(partition.leader)),
        ("isr", partition.isr.text()),
        ("elr", partition.elr.text()),
        ("last leader", id_text(partition.last_known)),
    ]);
    let late = state.late.map_or("", |late| Request::of(late).noun());
    lanes.push(vec![("", late.to_owned())]);
    lanes
}

fn process_fields(machine: Machine, at: u8, brokers: u8) -> Fields {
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
    let own = Set::of(broker_on(at, brokers));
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

/// The state of a broker in the controller.
pub(in crate::model) fn registration_text(broker: Option<Registered>) -> &'static str {
    match broker {
        None => "unregistered",
        Some(Registered { is_fenced: true, .. }) => "fenced",
        Some(Registered { stops: true, .. }) => "stopping",
        Some(_) => "online",
    }
}

fn registration_fields(broker: Option<Registered>, brokers: u8) -> Fields {
    let state = registration_text(broker);
    let by = broker.map_or_else(String::new, |broker| {
        let by = machine(broker.process.machine, brokers);
        if broker.process.run == 1 { by } else { format!("{by}, ended") }
    });
    vec![("role", state.to_owned()), ("process", by)]
}

impl State {
    /// The stage of a broker's process and the state of its registration, for the cluster model.
    pub(in crate::model) fn broker_fields(&self, id: u8, brokers: u8) -> Fields {
        let first = |mut fields: Fields| fields.swap_remove(0).1;
        vec![
            ("process", first(process_fields(*self.machine(id), id, brokers))),
            ("registration", first(registration_fields(self.registered(id), brokers))),
        ]
    }
}

/// The name of a machine: the number of its broker, or a letter for the rival.
fn machine(machine: u8, brokers: u8) -> String {
    if machine < brokers { (machine + 1).to_string() } else { "1b".to_owned() }
}

/// Describes an action in a cluster with this number of brokers.
pub(super) fn action_text(action: Action, brokers: u8) -> String {
    let name = |at: u8| machine(at, brokers);
    match action {
        Action::Start(by) => format!("{} starts", name(by)),
        Action::Restart { by, cleanly } => {
            let how = if cleanly { "stops" } else { "crashes" };
            format!("{} {how}, and its next process registers", name(by))
        }
        Action::Ask { by, what, is_answered } => {
            let loss = if is_answered { "" } else { ", the answer is lost" };
            format!("{} {}{loss}", name(by), what.text())
        }
        Action::Delay { by, what } => {
            format!("{} {}, which is delayed", name(by), what.text())
        }
        Action::Late(what) => format!("the late {} arrives", what.noun()),
        Action::Replay(by) => format!("{} replays the metadata", name(by)),
        Action::Stop(by) => format!("{} is asked to stop", name(by)),
        Action::GiveUp(by) => format!("{} hears nothing, and stops", name(by)),
        Action::Crash(by) => format!("{} crashes", name(by)),
        Action::Expire(id) => format!("the session of {} is over", id + 1),
        Action::Probe { id, finding } => format!("{} {}", id + 1, finding.name()),
        Action::Unregister(id) => format!("{} is unregistered", id + 1),
        Action::Failover => "another controller becomes active".to_owned(),
        Action::Join(id) => format!("{} joins the ISR", id + 1),
        Action::Elect(id) => format!("{} is elected", id + 1),
        Action::Calm => "nothing fails any more".to_owned(),
    }
}

impl Request {
    fn text(self) -> &'static str {
        match self {
            Self::Registration => "registers",
            Self::Heartbeat => "sends a heartbeat",
            Self::Leave => "asks whether it may stop",
        }
    }

    fn noun(self) -> &'static str {
        match self {
            Self::Registration => "registration",
            Self::Heartbeat => "heartbeat",
            Self::Leave => "wish to stop",
        }
    }
}

impl BrokerLifecycle {
    /// Names the brokers that violate a property after a step, and describes the violation.
    pub(in crate::model) fn violation(
        &self,
        property: Property,
        before: &State,
        action: Option<Action>,
        after: &State,
    ) -> String {
        let actor = action.and_then(|action| actor(self.bounds, before, action));
        describe_violation(property, after, self.bounds, actor)
    }
}

/// Names the brokers that violate a property in a state, or else the broker of the last step.
pub(in crate::model) fn describe_violation(
    property: Property,
    state: &State,
    bounds: Bounds,
    actor: Option<u8>,
) -> String {
    let check = &Check::ALL[property as usize];
    let mut found = Set::first(bounds.brokers).filter(|id| !(check.broker)(state, bounds, id));
    if found.is_empty() {
        found = actor.map_or(Set::NONE, Set::of);
    }
    name_brokers(found, check.violation)
}

/// The broker that an action concerns.
fn actor(bounds: Bounds, before: &State, action: Action) -> Option<u8> {
    let of = |machine: u8| Some(broker_on(machine, bounds.brokers));
    match action {
        Action::Start(by)
        | Action::Restart { by, .. }
        | Action::Ask { by, .. }
        | Action::Delay { by, .. }
        | Action::Replay(by)
        | Action::Stop(by)
        | Action::GiveUp(by)
        | Action::Crash(by) => of(by),
        Action::Expire(id)
        | Action::Probe { id, .. }
        | Action::Unregister(id)
        | Action::Join(id)
        | Action::Elect(id) => Some(id),
        Action::Late(_) => match before.late? {
            Late::Registration { process, .. } => of(process.machine),
            Late::Heartbeat { broker, .. } => Some(broker),
        },
        Action::Failover | Action::Calm => None,
    }
}
