//! The adapter of a [`System`] to [`stateright::Model`] and to the search engine.

use super::bytes::Bytes;
use super::diagram::{Drawing, Lane};
use super::explorable::{Explorable, FAULTS, Path, PathStep, Witness};
use super::named::{KnownBug, Named, SafetyProperty, Situation};
use super::proof::{self, AbstractStep, Explanation};
use super::system::{System, Transition};
use super::walk::{Move, Walk, describe_violation, distinct, explanations, follow};

pub(crate) type Following<S> = Transition<<S as System>::Action, <S as System>::World>;

/// The adapter of a [`System`] to the search engine.
#[derive(Clone, Debug)]
pub struct Checked<S: System> {
    pub(crate) system: S,
    mutants: S::Mutants,
    enabled: u64,
}

impl<S: System> Checked<S> {
    /// Creates the model within `bounds`.
    pub fn new(bounds: S::Bounds) -> Result<Self, S::Error> {
        let system = S::new(bounds)?;
        let enabled = if system.has_proof() { u64::MAX } else { !S::UNPROVED };
        Ok(Self { system, mutants: S::Mutants::default(), enabled })
    }

    /// The same model with these mutants enabled. Then a search does not end with the first step
    /// that breaks a rule of the proof, but shows what comes of it; see [`Self::with_rules`].
    #[must_use]
    pub fn with_mutants(self, mutants: S::Mutants) -> Self {
        let enabled =
            self.enabled & if mutants == S::Mutants::default() { !0 } else { !S::UNPROVED };
        Self { mutants, system: self.system.with_empty_caches(), enabled }
    }

    /// The same model with the rules of the proof checked.
    #[must_use]
    pub fn with_rules(self) -> Self {
        Self { enabled: self.enabled | S::UNPROVED, ..self }
    }

    /// The same model without checks of this property.
    #[must_use]
    pub fn without(self, property: S::Property) -> Self {
        Self { enabled: self.enabled & !property.mask(), ..self }
    }

    /// The enabled mutants.
    pub fn mutants(&self) -> S::Mutants {
        self.mutants
    }

    /// Whether `property` is checked.
    pub fn is_enabled(&self, property: S::Property) -> bool {
        self.enabled & property.mask() != 0
    }

    /// The bounds of the model.
    pub fn bounds(&self) -> S::Bounds {
        self.system.bounds()
    }

    fn steps_after(&self, state: &S::World) -> Vec<Following<S>> {
        S::Mutant::within(self.mutants, || self.system.successors(state, self.enabled))
    }

    /// The successors of `state`.
    pub(crate) fn following(&self, state: &S::World) -> Vec<Following<S>> {
        let steps = self.steps_after(state).into_iter();
        steps.map(|step| Transition { next: self.system.canonical(step.next), ..step }).collect()
    }

    fn first(&self) -> S::World {
        S::Mutant::within(self.mutants, || self.system.initial())
    }
}

/// The witnesses that a search of `system` counts.
pub(crate) fn witnesses<S: System>(system: &S) -> Vec<Witness> {
    let bounds = system.bounds();
    let entry = |it: &S::Witness| Witness { name: it.name(), required: it.is_required(bounds) };
    S::Witness::ALL.iter().map(entry).collect()
}

fn is_proved<S: System>(_: &Checked<S>, state: &S::World) -> bool {
    S::violations(state) & S::UNPROVED == 0
}

fn holds<S: System, const PROPERTY: usize>(_: &Checked<S>, state: &S::World) -> bool {
    S::violations(state) & S::Property::ALL[PROPERTY].mask() == 0
}

impl<S: System> stateright::Model for Checked<S> {
    type State = S::World;
    type Action = Following<S>;

    fn init_states(&self) -> Vec<S::World> {
        vec![self.system.canonical(self.first())]
    }

    fn actions(&self, state: &S::World, actions: &mut Vec<Following<S>>) {
        actions.extend(self.following(state));
    }

    fn next_state(&self, _: &S::World, transition: Following<S>) -> Option<S::World> {
        Some(transition.next)
    }

    fn format_action(&self, transition: &Following<S>) -> String {
        self.system.describe_action(transition.action)
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        /// `stateright` takes function pointers without state, so that each property needs a
        /// function of its own.
        macro_rules! each {
            ($($property:literal)+) => { [$(holds::<S, $property>),+] };
        }
        let all: [fn(&Self, &S::World) -> bool; 24] =
            each!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23);
        assert!(S::Property::ALL.len() <= all.len(), "each property has its function");
        let named = S::Property::ALL.iter().map(|property| property.name()).zip(all);
        let is_proved: fn(&Self, &S::World) -> bool = is_proved::<S>;
        let follows = (self.enabled & S::UNPROVED != 0).then_some((proof::NAME, is_proved));
        named
            .chain(follows)
            .map(|(name, holds)| stateright::Property::always(name, holds))
            .collect()
    }
}

impl<S: System> Explorable for Checked<S> {
    fn encode(&self, state: &S::World, to: &mut Vec<u8>) {
        state.put(to);
    }

    fn decode(&self, mut bytes: &[u8]) -> S::World {
        Bytes::take(&mut bytes)
    }

    fn broken(&self, state: &S::World) -> Option<u64> {
        let broken = S::violations(state);
        if broken == 0 {
            return Some(0);
        }
        let bits = S::Property::ALL.iter().map(|property| property.mask()).chain([S::UNPROVED]);
        let bits = bits.enumerate().filter(|(_, bit)| broken & bit != 0);
        Some(bits.fold(0, |all, (place, _)| all | 1 << place))
    }

    fn witnesses(&self) -> Vec<Witness> {
        witnesses(&self.system)
    }

    fn covered(&self, transition: Option<&Following<S>>, _: &S::World) -> u64 {
        transition.map_or(0, |transition| {
            transition.seen | u64::from(S::faults(transition.action)) << FAULTS
        })
    }

    fn meaning(&self, property: &str) -> &'static str {
        let other = if property == proof::NAME { proof::MEANING } else { "" };
        S::Property::named(property).map_or(other, SafetyProperty::meaning)
    }

    fn describe_violation(&self, path: &[S::World], property: &str) -> Option<String> {
        describe_violation(self, path, property)
    }

    fn explanations(&self, path: &[S::World]) -> Vec<Explanation> {
        explanations(self, path)
    }

    fn describe_path(&self, path: &[S::World]) -> Path {
        follow(self, path).1
    }
}

impl<S: System> Walk for Checked<S> {
    type World = S::World;
    type Event = S::Action;

    fn diagram_lanes(&self) -> Vec<Lane> {
        self.system.diagram_lanes()
    }

    fn start_world(&self) -> S::World {
        self.first()
    }

    fn moves(&self, state: &S::World) -> Vec<Move<Self>> {
        let steps = self.steps_after(state).into_iter();
        let moves = steps.map(|Transition { action, next, .. }| Move {
            event: action,
            faults: S::faults(action),
            state: self.system.canonical(next.clone()),
            world: next,
        });
        distinct(self, moves)
    }

    fn describe_step(&self, event: Option<&S::Action>, state: &S::World) -> PathStep {
        let action =
            event.map_or_else(|| "start".to_owned(), |event| self.system.describe_action(*event));
        let message = event.and_then(|event| self.system.message_lanes(*event));
        PathStep { action, message, lanes: self.system.describe_state(state) }
    }

    /// Actions do not contain their responses, so models compute them again, with the same bugs.
    fn draw_step(&self, before: &S::World, event: &S::Action, after: &S::World) -> Drawing {
        S::Mutant::within(self.mutants, || self.system.draw_step(before, *event, after))
    }

    fn named(&self, state: &S::World, _: &S::World) -> S::World {
        state.clone()
    }

    fn world(&self, state: &S::World) -> S::World {
        state.clone()
    }

    fn describe_violating_step(
        &self,
        property: &str,
        before: &S::World,
        event: &S::Action,
        after: &S::World,
    ) -> Option<String> {
        match S::Property::named(property) {
            Some(property) => Some(S::Mutant::within(self.mutants, || {
                self.system.describe_violation(property, before, *event, after)
            })),
            None => Some(self.explain(before, event, after)?.broken?.to_string()),
        }
    }

    fn reduced(&self, state: S::World) -> S::World {
        self.system.reduced(state)
    }

    fn with_proof(&self, name: &str) -> Option<Self> {
        let system = self.system.with_proof(name)?;
        Some(Self { system, mutants: self.mutants, enabled: self.enabled })
    }

    fn abstract_start(&self) -> Option<AbstractStep> {
        self.system.abstract_start(&self.first())
    }

    fn abstract_step(
        &self,
        before: &S::World,
        event: &S::Action,
        after: &S::World,
    ) -> Option<AbstractStep> {
        self.system.abstract_step(before, *event, after)
    }

    fn explain(
        &self,
        before: &S::World,
        event: &S::Action,
        after: &S::World,
    ) -> Option<Explanation> {
        self.system.explain(before, *event, after)
    }
}
