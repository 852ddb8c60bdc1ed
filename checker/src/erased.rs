//! Models without their types.
//!
//! Only this module and `encoded.rs` of the engine are compiled for each model.

#[cfg(feature = "replay")]
pub(crate) mod run;
pub(crate) mod second_opinion;

use std::fmt::Debug;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;
use std::sync::Arc;

use kraftig_engine::liveness::{Lasso, Results, check_liveness};
use kraftig_engine::{self as engine, End, Found, Limits, Progress, Violation, Walked};
use kraftig_spec::model::proof::{self, Link};
use kraftig_spec::model::{
    Diagram, Drawing, Explorable, Lane, Live, Move, PathStep, Walk, Witness, draw_path, follow,
};
use stateright::Model;

use crate::bug_effect::CorrectSteps;
use crate::counterexample::{Counterexample, explained, in_proof};
use crate::report::Report;

/// A model within bounds.
pub trait AnyModel: Send + Sync {
    fn type_name(&self) -> &'static str;
    /// Returns the name and the meaning of each property.
    fn properties(&self) -> Vec<(&'static str, &'static str)>;
    fn witnesses(&self) -> Vec<Witness>;
    fn lanes(&self) -> Vec<Lane>;
    /// Calls [`engine::search`].
    fn search(&self, limits: &Limits, progress: &mut dyn FnMut(&Progress))
    -> Result<Found, String>;
    /// Calls [`engine::swarm`].
    fn swarm(
        &self,
        threads: usize,
        depth: usize,
        seeds: &mut dyn Iterator<Item = u64>,
        progress: &mut dyn FnMut(&Walked),
    ) -> Result<Walked, String>;
    /// Runs Stateright's search. Returns a report with the counts and the violated properties, and
    /// the reason if the search was stopped.
    fn search_with_stateright(
        self: Box<Self>,
        limits: &Limits,
    ) -> Result<(Report, Option<End>), String>;
    /// Calls [`proof::link`]. `proof_name` selects one of several proofs.
    fn link(
        &self,
        proof_name: Option<&str>,
        max_histories: usize,
        formulas: Option<&'static str>,
    ) -> Result<Link, String>;
    /// Describes a violation. `correct` is the same model without its known bugs.
    fn counterexample(
        &self,
        title: String,
        violation: &Violation,
        correct: Option<&Arc<dyn AnyModel>>,
    ) -> Counterexample;
    /// Describes the violation of a property after the steps with these indices.
    fn counterexample_along(
        &self,
        title: String,
        property: &str,
        indices: &[usize],
        correct: Option<&Arc<dyn AnyModel>>,
    ) -> Counterexample;
    /// Returns the index in [`Position::next`] of each step to a violation.
    fn indices(&self, violation: &Violation) -> Vec<usize>;
    /// Returns the start of a walk.
    fn start(self: Arc<Self>) -> Position;
}

impl<M: Walk<State: Hash + Debug, Action: PartialEq + Debug> + Send + 'static> AnyModel for M {
    fn type_name(&self) -> &'static str {
        std::any::type_name::<M>()
    }

    fn properties(&self) -> Vec<(&'static str, &'static str)> {
        let of_states = Model::properties(self).into_iter().map(|property| property.name);
        let of_steps = self.step_properties().into_iter().map(|property| property.name);
        of_states.chain(of_steps).map(|name| (name, self.meaning(name))).collect()
    }

    fn witnesses(&self) -> Vec<Witness> {
        Explorable::witnesses(self)
    }

    fn lanes(&self) -> Vec<Lane> {
        self.diagram_lanes()
    }

    fn search(
        &self,
        limits: &Limits,
        progress: &mut dyn FnMut(&Progress),
    ) -> Result<Found, String> {
        engine::search(self, limits, progress).map_err(|error| error.to_string())
    }

    fn swarm(
        &self,
        threads: usize,
        depth: usize,
        seeds: &mut dyn Iterator<Item = u64>,
        progress: &mut dyn FnMut(&Walked),
    ) -> Result<Walked, String> {
        engine::swarm(self, threads, depth, seeds, progress).map_err(|error| error.to_string())
    }

    fn search_with_stateright(
        self: Box<Self>,
        limits: &Limits,
    ) -> Result<(Report, Option<End>), String> {
        if !self.step_properties().is_empty() {
            return Err("--engine stateright cannot check properties of steps".to_owned());
        }
        Ok(second_opinion::search(*self, limits))
    }

    fn link(
        &self,
        proof_name: Option<&str>,
        max_histories: usize,
        formulas: Option<&'static str>,
    ) -> Result<Link, String> {
        let select = |name: &str| {
            self.with_proof(name).ok_or_else(|| format!("this model has no proof '{name}'"))
        };
        let selected = proof_name.map(select).transpose()?;
        let model = selected.as_ref().unwrap_or(self);
        proof::link(model, max_histories, formulas).map_err(|error| error.to_string())
    }

    fn counterexample(
        &self,
        title: String,
        violation: &Violation,
        correct: Option<&Arc<dyn AnyModel>>,
    ) -> Counterexample {
        counterexample(self, title, violation.property, &engine::path(self, violation), correct)
    }

    fn counterexample_along(
        &self,
        title: String,
        property: &str,
        indices: &[usize],
        correct: Option<&Arc<dyn AnyModel>>,
    ) -> Counterexample {
        let (mut world, mut states) = (self.start_world(), self.init_states());
        for index in indices {
            let next = self.moves(&world).swap_remove(*index);
            states.push(next.state);
            world = next.world;
        }
        counterexample(self, title, property, &states, correct)
    }

    fn indices(&self, violation: &Violation) -> Vec<usize> {
        follow(self, &engine::path(self, violation)).0
    }

    fn start(self: Arc<Self>) -> Position {
        let start = Walk::start(&*self);
        Position::new(self, None, start.world, start.state)
    }
}

/// Describes a path whose last state violates a property.
fn counterexample<M: Walk>(
    model: &M,
    title: String,
    property: &str,
    states: &[M::State],
    correct: Option<&Arc<dyn AnyModel>>,
) -> Counterexample {
    let why = explained(model.meaning(property), model.describe_violation(states, property))
        + &in_proof(property, &model.explanations(states));
    let path = draw_path(model, states);
    let start = correct.map(|model| Arc::clone(model).start());
    let bug = start.and_then(|start| CorrectSteps::after(start, &path, true).err());
    Counterexample { bug, ..Counterexample::new(title, why, path) }
}

/// A state on a walk, in which nodes keep their names, and the step that led to it.
pub struct Position {
    /// The hash of the canonical state. It is equal for states that differ only in names.
    pub fingerprint: u64,
    /// The properties that the state violates.
    pub(crate) violated: Vec<&'static str>,
    /// The number of faults in the step.
    pub(crate) faults: u8,
    /// The number of the model's steps in it. A walk along a real run takes many at once.
    pub(crate) length: usize,
    step: Box<dyn AnyStep>,
}

/// Restores the state of a position, without the step that led to it. Unlike a position, it is
/// compact and can be sent to other threads.
pub(crate) type SavedPosition = Arc<dyn Fn() -> Position + Send + Sync>;

impl Position {
    fn new<M: Walk<State: Hash, Action: Debug> + Send + 'static>(
        model: Arc<M>,
        origin: Option<(Rc<M::World>, M::Event)>,
        world: M::World,
        state: M::State,
    ) -> Self {
        let mut hasher = DefaultHasher::new();
        state.hash(&mut hasher);
        let mut violated = Vec::new();
        if model.broken(&state) != Some(0) {
            let properties = Model::properties(&*model).into_iter();
            violated
                .extend(properties.filter(|it| !(it.condition)(&model, &state)).map(|it| it.name));
        }
        let step = Box::new(Step { model, origin, world: Rc::new(world), state });
        Self { fingerprint: hasher.finish(), violated, faults: 0, length: 1, step }
    }

    /// Returns the result of each possible step. As in a search, there are none after a violation.
    pub fn next(&self) -> Vec<Self> {
        if self.violated.is_empty() { self.step.next() } else { Vec::new() }
    }

    /// Describes the step and the state.
    pub fn describe(&self) -> PathStep {
        self.step.describe()
    }

    /// Describes the step and the state, with what the step draws.
    pub fn draw(&self) -> (PathStep, Drawing) {
        (self.step.describe(), self.step.draw())
    }

    /// Returns the witnesses that any next step reaches, as bits ([`Explorable::covered`]).
    pub(crate) fn next_witnesses(&self) -> u64 {
        if self.violated.is_empty() { self.step.next_witnesses() } else { 0 }
    }

    /// Returns the index in [`Self::next`] of a step that reaches the witness with this index.
    pub(crate) fn step_to_witness(&self, witness: usize) -> Option<usize> {
        self.step.step_to_witness(witness)
    }

    /// Returns each violated property with an explanation.
    pub(crate) fn violations(&self) -> Vec<(&'static str, String)> {
        self.violated.iter().map(|name| (*name, self.step.describe_violation(name))).collect()
    }

    pub(crate) fn save(&self) -> SavedPosition {
        self.step.save()
    }

    /// Returns whether the first of the next steps is that of a real run.
    pub(crate) fn continues_run(&self) -> bool {
        self.step.continues_run()
    }
}

trait AnyStep {
    fn next(&self) -> Vec<Position>;
    fn describe(&self) -> PathStep;
    fn draw(&self) -> Drawing;
    fn next_witnesses(&self) -> u64;
    fn step_to_witness(&self, witness: usize) -> Option<usize>;
    fn describe_violation(&self, property: &str) -> String;
    fn save(&self) -> SavedPosition;
    fn continues_run(&self) -> bool {
        false
    }
}

struct Step<M: Walk> {
    model: Arc<M>,
    /// The previous world and the event, except at the start.
    origin: Option<(Rc<M::World>, M::Event)>,
    world: Rc<M::World>,
    /// The canonical state of the world.
    state: M::State,
}

impl<M: Walk<State: Hash, Action: Debug> + Send + 'static> AnyStep for Step<M> {
    fn next(&self) -> Vec<Position> {
        let position = |Move { event, faults, world, state }: Move<M>| {
            let origin = (Rc::clone(&self.world), event);
            let position = Position::new(Arc::clone(&self.model), Some(origin), world, state);
            Position { faults, ..position }
        };
        self.model.moves(&self.world).into_iter().map(position).collect()
    }

    fn describe(&self) -> PathStep {
        self.model.describe_step(self.origin.as_ref().map(|(_, event)| event), &self.world)
    }

    fn draw(&self) -> Drawing {
        let Some((before, event)) = &self.origin else { return Drawing::default() };
        self.model.draw_step(before, event, &self.world)
    }

    fn next_witnesses(&self) -> u64 {
        let mut successors = Vec::new();
        self.model.successors(&self.state, &mut successors);
        let covered =
            successors.iter().map(|(action, next)| self.model.covered(Some(action), next));
        covered.fold(0, |all, bits| all | bits)
    }

    fn step_to_witness(&self, witness: usize) -> Option<usize> {
        let Self { model, world, state, .. } = self;
        let mut successors = Vec::new();
        model.successors(&model.named(world, state), &mut successors);
        let (action, next) = successors
            .iter()
            .find(|(action, next)| model.covered(Some(action), next) >> witness & 1 == 1)?;
        // Several events may lead to that state.
        let action = model.format_action(action);
        let moves = model.moves(world).into_iter().enumerate().filter(|(_, it)| it.state == *next);
        let differs =
            |it: &Move<M>| model.describe_step(Some(&it.event), &it.world).action != action;
        moves.min_by_key(|(_, it)| differs(it)).map(|(index, _)| index)
    }

    fn describe_violation(&self, property: &str) -> String {
        let violators = self.origin.as_ref().and_then(|(before, event)| {
            self.model.describe_violating_step(property, before, event, &self.world)
        });
        explained(self.model.meaning(property), violators)
    }

    fn save(&self) -> SavedPosition {
        let (model, state) = (Arc::clone(&self.model), self.state.clone());
        let named = model.named(&self.world, &state);
        Arc::new(move || {
            Position::new(Arc::clone(&model), None, model.world(&named), state.clone())
        })
    }
}

/// Checks the liveness properties of a model within limits, and reports its progress.
pub(crate) type LivenessCheck =
    Box<dyn Fn(&Limits, &mut dyn FnMut(&Progress)) -> Results<Counterexample>>;

/// The initial state, and each step with the resulting state.
type Steps<M> = [(Option<<M as Model>::Action>, <M as Model>::State)];

pub(crate) fn liveness_check<M: Live + 'static>(
    model: M,
    draw: fn(&M, &Steps<M>) -> Diagram,
) -> LivenessCheck {
    Box::new(move |limits, progress| {
        check_liveness(&model, limits, progress, |name, Lasso { mut stem, around }| {
            let begins = stem.len() - 1;
            stem.extend(around.into_iter().map(|(action, state)| (Some(action), state)));
            Counterexample::lasso(name, draw(&model, &stem), begins)
        })
    })
}
