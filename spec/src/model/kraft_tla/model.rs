//! Implements [`stateright::Model`] and the interface of the search engine.

use std::fmt;

use stateright::Model;

use super::actions::{Action, apply, candidates, step};
use super::bounds::{Bounds, BoundsError};
use super::bytes::Codec;
use super::invariants::Property;
use super::server::Server;
use super::state::State;
use super::symmetry::Renamings;
use super::{display, drawing, witnesses};
use crate::model::kit::walk::{describe_violation, distinct, follow};
use crate::model::{Drawing, Explorable, Lane, Move, Path, PathStep, Walk, Witness};

/// The model of the quorum according to the public `TLA+` specification, within bounds.
pub struct KraftTla {
    bounds: Bounds,
    check_illegal_state: bool,
    /// `None` if states that differ in names are different.
    renamings: Option<Renamings>,
    codec: Codec,
}

impl KraftTla {
    /// `symmetry`: whether states that differ only in the names of servers are equal.
    /// `check_illegal_state`: whether to check that no server is `Role::Illegal`.
    pub fn new(
        bounds: Bounds,
        symmetry: bool,
        check_illegal_state: bool,
    ) -> Result<Self, BoundsError> {
        bounds.check()?;
        let renamings = symmetry.then(|| Renamings::new(bounds));
        Ok(Self { bounds, check_illegal_state, renamings, codec: Codec::new(bounds) })
    }

    /// The bounds of the model.
    pub fn bounds(&self) -> Bounds {
        self.bounds
    }

    /// The initial state.
    pub fn initial(&self) -> State {
        let mut state = State::default();
        for id in 1..=self.bounds.servers {
            state.set(id, Server::new());
        }
        self.canonical(state)
    }

    /// The representative of all states that differ from this one only in the names of servers, if
    /// the model uses symmetry reduction.
    #[must_use]
    pub fn canonical(&self, mut state: State) -> State {
        if let Some(renamings) = &self.renamings {
            renamings.canonical(&mut state);
        }
        state
    }

    /// The number of states that a state of this model represents.
    pub fn orbit(&self, state: &State) -> u64 {
        self.renamings.as_ref().map_or(1, |renamings| renamings.orbit(state))
    }

    /// Calls `visit` with each possible action and the resulting state. All results reuse one
    /// allocation.
    fn visit_successors(&self, state: &State, mut visit: impl FnMut(Action, &State)) {
        let capacity = state.messages.len() + usize::from(self.bounds.servers);
        let mut next = State { messages: Vec::with_capacity(capacity), ..State::default() };
        candidates(self.bounds, state, |action| {
            if step(self.bounds, state, action, &mut next) {
                if let Some(renamings) = &self.renamings {
                    renamings.canonical(&mut next);
                }
                visit(action, &next);
            }
        });
    }
}

impl fmt::Debug for KraftTla {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KraftTla")
            .field("bounds", &self.bounds)
            .field("symmetry", &self.renamings.is_some())
            .field("check_illegal_state", &self.check_illegal_state)
            .finish_non_exhaustive()
    }
}

impl Model for KraftTla {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.initial()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        candidates(self.bounds, state, |action| actions.push(action));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        apply(self.bounds, state, action).map(|next| self.canonical(next))
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        let is_enabled =
            |it: &Property| self.check_illegal_state || *it != Property::NoIllegalState;
        let enabled = Property::ALL.into_iter().filter(is_enabled);
        enabled.map(|it| stateright::Property::always(it.name(), it.condition())).collect()
    }
}

impl Explorable for KraftTla {
    fn encode(&self, state: &State, to: &mut Vec<u8>) {
        self.codec.encode(state, to);
    }

    fn decode(&self, bytes: &[u8]) -> State {
        self.codec.decode(bytes)
    }

    fn successors(&self, state: &State, found: &mut Vec<(Action, State)>) {
        self.visit_successors(state, |action, next| found.push((action, next.clone())));
    }

    fn each_successor(&self, bytes: &[u8], mut visit: impl FnMut(u64, &[u8])) {
        let mut encoded = Vec::with_capacity(2 * bytes.len());
        self.visit_successors(&self.decode(bytes), |action, next| {
            encoded.clear();
            self.encode(next, &mut encoded);
            visit(self.covered(Some(&action), next), &encoded);
        });
    }

    fn witnesses(&self) -> Vec<Witness> {
        witnesses::all(self.bounds)
    }

    fn covered(&self, action: Option<&Action>, next: &State) -> u64 {
        witnesses::of_step(self.bounds, action, next)
    }

    fn meaning(&self, property: &str) -> &'static str {
        Property::named(property).map_or("", Property::meaning)
    }

    fn describe_violation(&self, path: &[State], property: &str) -> Option<String> {
        describe_violation(self, path, property)
    }

    fn describe_path(&self, path: &[State]) -> Path {
        follow(self, path).1
    }
}

impl Walk for KraftTla {
    type World = State;
    type Event = Action;

    fn diagram_lanes(&self) -> Vec<Lane> {
        let servers = (1..=self.bounds.servers).map(|id| Lane::node(format!("server {id}")));
        servers.chain(["clients", "network"].map(Lane::other)).collect()
    }

    fn start_world(&self) -> State {
        self.initial()
    }

    fn moves(&self, state: &State) -> Vec<Move<Self>> {
        let mut actions = Vec::new();
        self.actions(state, &mut actions);
        let step = |event: Action| {
            let world = apply(self.bounds, state, event)?;
            let state = self.canonical(world.clone());
            Some(Move { event, faults: event.what.faults(), world, state })
        };
        distinct(self, actions.into_iter().filter_map(step))
    }

    fn describe_step(&self, event: Option<&Action>, state: &State) -> PathStep {
        let action = event.map_or_else(|| "all begin".to_owned(), |event| format!("{event:?}"));
        let message = event.and_then(|event| event.message);
        let message = message.map(|it| (usize::from(it.from()) - 1, usize::from(it.to()) - 1));
        PathStep { action, message, lanes: display::lanes(self.bounds, state) }
    }

    fn draw_step(&self, before: &State, event: &Action, after: &State) -> Drawing {
        drawing::step(before, *event, after)
    }

    fn named(&self, world: &State, _: &State) -> State {
        world.clone()
    }

    fn world(&self, state: &State) -> State {
        state.clone()
    }

    fn describe_violating_step(
        &self,
        property: &str,
        before: &State,
        _: &Action,
        after: &State,
    ) -> Option<String> {
        Some(display::violation(self, Property::named(property)?, before, after))
    }
}
