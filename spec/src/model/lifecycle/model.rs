//! The model of the broker lifecycle: its initial state, its actions, and the next state.

use std::sync::Arc;

use super::actions::{Action, Delivery};
use super::bounds::{Bounds, BoundsError, Switch};
use super::properties::{Property, check_step};
use super::state::{Broker, Remaining, Response, State};
use super::witnesses::Witness;
use crate::broker::{Event, mutant};
use crate::model::Checked;
use crate::model::broker::{Controller, Known, Rating};
use crate::model::kit::{Bounded, Checker, Model};

/// The model of the broker lifecycle within bounds.
pub type LifecycleModel = Checked<Lifecycle>;

/// Brokers with their processes and disks, and the controller that they register with.
#[derive(Clone, Debug)]
pub struct Lifecycle {
    pub(super) bounds: Bounds,
    pub(super) controller: Arc<Controller>,
}

impl Model for Lifecycle {
    type State = State;
    type Action = Action;
    type Property = Property;
    type Witness = Witness;
    type Mutant = mutant::Mutant;

    /// All brokers are online and in sync, and the first one leads. Each has gone through the
    /// events of a start, and has the broker epoch 0. With [`Switch::Offline`], none has started.
    fn init_state(&self) -> State {
        let Bounds { brokers, stops, starts, faults, .. } = self.bounds;
        let mut state = State {
            brokers: vec![Broker::default(); brokers.into()],
            controller: Known::initial(brokers),
            log_end: 1,
            remaining: Remaining { stops, starts, faults },
            violations: 0,
        };
        if self.bounds.has(Switch::Offline) {
            return State { controller: Known::default(), ..state };
        }
        let unfenced =
            Response::Heartbeat { is_caught_up: true, is_fenced: false, should_shut_down: false };
        for id in state.ids() {
            let metadata = state.metadata(id);
            let broker = state.broker_mut(id);
            broker.start(self.bounds);
            broker.complete_work();
            broker.step(Event::Join);
            broker.complete_recovery();
            broker.receive(Response::Registered(0));
            broker.apply(metadata);
            broker.receive(unfenced);
            // A broker sends its next heartbeat as soon as it serves.
            broker.receive(unfenced);
            broker.reported = self.bounds.has(Switch::Stalls).then_some(Rating::Fit);
        }
        if !self.bounds.has(Switch::Timers) {
            state.forget_timers();
        }
        state
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        for id in state.ids() {
            state.add_machine_actions(id, self.bounds, &mut actions);
            state.add_network_actions(id, &mut actions);
            state.add_controller_actions(id, self.bounds, &mut actions);
        }
        if self.bounds.has(Switch::Comparisons) && state.controller.lacks_candidates() {
            actions.push(Action::Compare);
        }
        actions.push(Action::Failover);
        actions.retain(|action| state.allows(*action));
        actions
    }

    fn next_state(&self, state: &State, action: Action, checker: &mut Checker) -> Option<State> {
        let mut next = self.apply(state, action, checker)?;
        if !self.bounds.has(Switch::Timers) {
            next.forget_timers();
        }
        if self.bounds.has(Switch::SelfFencing) {
            next.end_expiries();
        }
        next.queue_metadata();
        // This bug fences and unfences a broker forever. No state of other code is omitted.
        if mutant::Mutant::SilenceIsRefusal.is_on() {
            let mut processes = next.brokers.iter().filter_map(|broker| broker.process.as_ref());
            if processes.any(|process| process.unreplayed.len() > self.bounds.max_unreplayed()) {
                return None;
            }
        }

        // A property that is violated remains so in all later states.
        checker.report(state.violations);
        checker.report(check_step(state, action, &next, self.bounds));
        if checker.changes_nothing(state, &next) && !may_change_nothing(action) {
            return None;
        }

        next.remaining.starts -= u8::from(state.is_restart(action));
        next.remaining.stops -= u8::from(matches!(action, Action::Stop(_)));
        next.remaining.faults -= u8::from(action.is_fault());
        checker.reach_all(Witness::of(state, action, &next));
        Some(next)
    }

    fn is_fault(action: Action) -> bool {
        action.is_fault()
    }

    /// Fairness applies to each broker, so liveness properties need the names.
    fn representative(&self, state: State) -> State {
        if self.bounds.has(Switch::Timers) { state } else { state.sorted() }
    }
}

/// Whether an action is offered even if it only counts as a fault, because a real run takes it.
fn may_change_nothing(action: Action) -> bool {
    matches!(
        action,
        Action::Failover | Action::Overdue(_) | Action::Request(_, _, Delivery::Repeated)
    )
}

impl Bounded for Lifecycle {
    type Bounds = Bounds;
    type Error = BoundsError;

    fn with_bounds(bounds: Bounds) -> Result<Self, BoundsError> {
        bounds.check()?;
        let controller = Arc::new(Controller::new(bounds.reduced()));
        Ok(Self { bounds, controller })
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }
}

impl State {
    fn forget_timers(&mut self) {
        for process in self.brokers.iter_mut().filter_map(|broker| broker.process.as_mut()) {
            process.timers = 0;
        }
    }
}
