//! Liveness properties of brokers.

use super::actions::{Action, Request};
use super::bounds::{Bounds, Switch, Switches};
use super::model::BrokerLifecycle;
use super::state::{Epoch, Registered, State, broker_on};
use crate::broker::Stage;
use crate::model::{Liveness, LivenessModel};

/// The model for checking liveness properties of brokers.
pub type LiveBroker = LivenessModel<BrokerLifecycle>;

liveness_properties! {
    for LiveBroker;
    /// Every process eventually serves, unless its registration was replaced or removed, or another
    /// process has its id.
    BrokersServe: EventuallyAlways(|model, state| {
        let bounds = model.bounds();
        !state.faults_stopped || (0..bounds.machines()).all(|at| serves(bounds, state, at))
    }),
    /// Every process that wants to stop eventually stops.
    StopsEnd: EventuallyAlways(|model, state| {
        let is_leaving = |at| state.machine(at).stage == Some(Stage::Leaving);
        !state.faults_stopped || !(0..model.bounds().machines()).any(is_leaving)
    }),
    /// Every broker whose process has ended is eventually fenced.
    EndedAreFenced: EventuallyAlways(|model, state| {
        let runs_or_is_fenced = |id| state.runs(id).is_some() || state.is_fenced(id);
        !state.faults_stopped || (0..model.bounds().brokers).all(runs_or_is_fenced)
    }),
}

/// Whether `BrokersServe` holds for the process on this machine.
fn serves(bounds: Bounds, state: &State, at: u8) -> bool {
    let machine = state.machine(at);
    let id = broker_on(at, bounds.brokers);
    match (machine.stage, machine.epoch) {
        (None | Some(Stage::Leaving | Stage::Stopping), _) | (_, Epoch::Former) => true,
        (Some(Stage::Registering), _) => state.runs(id).is_some_and(|other| other != at),
        (Some(current), _) => {
            current == Stage::Serving && state.registered(id).is_some_and(Registered::is_online)
        }
    }
}

impl Liveness for BrokerLifecycle {
    type LivenessProperty = LivenessProperty;
    aliases_of!(impl Liveness);

    const FAIR: &'static [&'static str] = &[
        "processes register",
        "brokers replay",
        "heartbeats arrive",
        "processes that want to stop ask",
        "sessions end",
    ];

    fn with_end_of_faults(bounds: Bounds) -> Bounds {
        // The properties concern running processes, so that the state has to contain whether a
        // process runs.
        let with = Switches::of(&[Switch::Heals, Switch::Restarts, Switch::Replays]);
        Bounds { with: bounds.with.and(with), ..bounds }
    }

    fn fairness_of(action: Action) -> u64 {
        match action {
            Action::Ask { what: Request::Registration, .. } => 1,
            Action::Replay(_) => 1 << 1,
            Action::Ask { what: Request::Heartbeat, .. } => 1 << 2,
            Action::Ask { what: Request::Leave, .. } => 1 << 3,
            Action::Expire(_) => 1 << 4,
            _ => 0,
        }
    }
}
