//! The common interface of all models except the quorum's, and its adapter to [`stateright::Model`].

use std::fmt;
use std::hash::Hash;

use super::bytes::Bytes;
use super::explorable::{Explorable, FAULTS, Landmark, Story, Told};
use super::live::{Live, Promise};
use super::proof::{self, Explanation};
use super::walk::{Move, Walk, culprits, distinct, explanations, follow};

/// A model within bounds.
pub trait System: Clone + fmt::Debug + Send + Sync + Sized + 'static {
    /// A state of the model.
    type World: Bytes + Clone + Eq + Hash + fmt::Debug + Send + Sync + 'static;
    /// An action.
    type Action: Copy + PartialEq + fmt::Debug + Send + Sync + 'static;
    /// Bounds of the explored state space.
    type Bounds: Copy + fmt::Debug + Send + Sync + 'static;
    /// Bounds that the model does not support.
    type Error: std::error::Error;
    /// A known bug that can be enabled.
    type Mutant: Copy + PartialEq + Send + Sync + 'static;
    /// A set of mutants.
    type Mutants: Copy + Default + PartialEq + fmt::Debug + Send + Sync + 'static;
    /// A safety property.
    type Property: Copy + PartialEq + Send + Sync + 'static;

    /// All mutants.
    const MUTANTS: &'static [Self::Mutant];

    /// All properties, in the order of reports.
    const PROPERTIES: &'static [Self::Property];

    /// The bit in [`Self::violations`] of a step that breaks a rule of the protocol's proof; 0 if there is no proof. It is the first one
    /// after those of all properties.
    const UNPROVED: u64 = 0;

    /// The name of a property in reports.
    fn name(property: Self::Property) -> &'static str;
    /// Describes a property in a sentence.
    fn meaning(property: Self::Property) -> &'static str;
    /// The bit of a property in [`Self::violations`].
    fn bit(property: Self::Property) -> u64;
    /// The properties that a world violates.
    fn violations(world: &Self::World) -> u64;

    /// Creates the model within `bounds`, with empty caches.
    fn new(bounds: Self::Bounds) -> Result<Self, Self::Error>;
    /// The same model with empty caches.
    #[must_use]
    fn anew(&self) -> Self;
    /// The bounds of the model.
    fn bounds(&self) -> Self::Bounds;
    /// The name and description of a mutant.
    fn about(mutant: Self::Mutant) -> (&'static str, &'static str);
    /// The expected results of the checker for a mutant.
    fn expected(mutant: Self::Mutant) -> &'static [&'static str];
    /// The set of these mutants.
    fn together(mutants: &[Self::Mutant]) -> Self::Mutants;
    /// Runs `work` with these mutants enabled in this thread.
    fn within<T>(mutants: Self::Mutants, work: impl FnOnce() -> T) -> T;

    /// The initial state.
    fn initial(&self) -> Self::World;
    /// The successors of `world`, in which nodes keep their names. Only the properties in `judged` are checked.
    fn successors(
        &self,
        world: &Self::World,
        judged: u64,
    ) -> Vec<Transition<Self::Action, Self::World>>;
    /// The canonical state of a world.
    fn canonical(&self, world: Self::World) -> Self::World {
        world
    }

    /// The landmarks that a search counts.
    fn landmarks(&self) -> Vec<Landmark>;
    /// The number of faults in an action: crashes, timeouts, and messages that are lost or late. At most 3.
    fn faults(action: Self::Action) -> u8;
    /// Names the nodes or records that violate a property after an action, and describes the violation.
    fn culprits(
        &self,
        property: Self::Property,
        before: &Self::World,
        action: Self::Action,
        after: &Self::World,
    ) -> String;
    /// Whether the assumptions of the proof hold within these bounds.
    fn has_proof(&self) -> bool {
        Self::UNPROVED != 0
    }
    /// Explains an action by steps of the proved protocol. `None` if there is no proof.
    fn explain(
        &self,
        _before: &Self::World,
        _action: Self::Action,
        _after: &Self::World,
    ) -> Option<Explanation> {
        None
    }
    /// Describes an action.
    fn text(&self, action: Self::Action) -> String;
    /// The names of the lanes in which reports show a world.
    fn lanes(&self) -> Vec<String>;
    /// The fields of each lane.
    fn told(&self, world: &Self::World) -> Vec<Vec<(&'static str, String)>>;
}

/// Implements the items of [`System`] for mutants and properties with the protocol's modules `mutant` and `properties`.
macro_rules! of_protocol {
    () => {
        type Mutant = mutant::Mutant;
        type Mutants = mutant::Mutants;
        type Property = properties::Property;

        const MUTANTS: &'static [mutant::Mutant] = &mutant::Mutant::ALL;
        const PROPERTIES: &'static [properties::Property] = &properties::Property::ALL;

        fn name(property: properties::Property) -> &'static str {
            property.name()
        }

        fn meaning(property: properties::Property) -> &'static str {
            property.meaning()
        }

        fn bit(property: properties::Property) -> u64 {
            u64::from(property.bit())
        }

        fn about(mutant: mutant::Mutant) -> (&'static str, &'static str) {
            (mutant.name(), mutant.bug())
        }

        fn expected(mutant: mutant::Mutant) -> &'static [&'static str] {
            mutant.expected()
        }

        fn together(mutants: &[mutant::Mutant]) -> mutant::Mutants {
            mutant::Mutants::of(mutants)
        }

        fn within<T>(mutants: mutant::Mutants, work: impl FnOnce() -> T) -> T {
            mutant::within(mutants, work)
        }
    };
}

/// Implements the items of [`System`] for `World`, `Action`, `Witness` and `bounds`.
macro_rules! of_world {
    () => {
        type World = World;
        type Action = Action;
        type Bounds = Bounds;
        type Error = BoundsError;

        fn bounds(&self) -> Bounds {
            self.bounds
        }

        fn violations(world: &World) -> u64 {
            world.violations.into()
        }

        fn landmarks(&self) -> Vec<crate::model::Landmark> {
            let landmark = |witness: Witness| crate::model::Landmark {
                name: witness.name(),
                required: witness.required(self.bounds),
            };
            Witness::ALL.map(landmark).to_vec()
        }
    };
}

pub(super) use of_protocol;
pub(super) use of_world;

/// An action and the resulting world.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition<A, W> {
    pub(super) action: A,
    pub(super) next: W,
    /// The landmarks that the step reaches, a bit for each.
    pub(super) seen: u64,
    /// Whether the step is a fault, or further faults may follow it. Such steps are not subject to fairness.
    pub(super) is_fault: bool,
}

type Following<S> = Transition<<S as System>::Action, <S as System>::World>;

/// The adapter of a [`System`] to the search engine.
#[derive(Clone, Debug)]
pub struct Checked<S: System> {
    system: S,
    mutants: S::Mutants,
    judged: u64,
}

impl<S: System> Checked<S> {
    /// Creates the model within `bounds`.
    pub fn new(bounds: S::Bounds) -> Result<Self, S::Error> {
        let system = S::new(bounds)?;
        let judged = if system.has_proof() { u64::MAX } else { !S::UNPROVED };
        Ok(Self { system, mutants: S::Mutants::default(), judged })
    }

    /// The same model with these mutants enabled. Then a search does not end with the first step that breaks a rule of the proof, but shows
    /// what comes of it; see [`Self::with_rules`].
    #[must_use]
    pub fn with_mutants(self, mutants: S::Mutants) -> Self {
        let judged = self.judged & if mutants == S::Mutants::default() { !0 } else { !S::UNPROVED };
        Self { mutants, system: self.system.anew(), judged }
    }

    /// The same model with the rules of the proof checked.
    #[must_use]
    pub fn with_rules(self) -> Self {
        Self { judged: self.judged | S::UNPROVED, ..self }
    }

    /// The same model without checks of this property.
    #[must_use]
    pub fn without(self, property: S::Property) -> Self {
        Self { judged: self.judged & !S::bit(property), ..self }
    }

    /// The enabled mutants.
    pub fn mutants(&self) -> S::Mutants {
        self.mutants
    }

    /// Whether `property` is checked.
    pub fn judges(&self, property: S::Property) -> bool {
        self.judged & S::bit(property) != 0
    }

    /// The bounds of the model.
    pub fn bounds(&self) -> S::Bounds {
        self.system.bounds()
    }

    fn steps_after(&self, world: &S::World) -> Vec<Following<S>> {
        S::within(self.mutants, || self.system.successors(world, self.judged))
    }

    /// The successors of `state`.
    pub(super) fn following(&self, state: &S::World) -> Vec<Following<S>> {
        let steps = self.steps_after(state).into_iter();
        steps.map(|step| Transition { next: self.system.canonical(step.next), ..step }).collect()
    }

    fn first(&self) -> S::World {
        S::within(self.mutants, || self.system.initial())
    }
}

fn is_proved<S: System>(_: &Checked<S>, world: &S::World) -> bool {
    S::violations(world) & S::UNPROVED == 0
}

fn holds<S: System, const PROPERTY: usize>(_: &Checked<S>, world: &S::World) -> bool {
    S::violations(world) & S::bit(S::PROPERTIES[PROPERTY]) == 0
}

impl<S: System> stateright::Model for Checked<S> {
    type State = S::World;
    type Action = Following<S>;

    fn init_states(&self) -> Vec<S::World> {
        vec![self.system.canonical(self.first())]
    }

    fn actions(&self, world: &S::World, actions: &mut Vec<Following<S>>) {
        actions.extend(self.following(world));
    }

    fn next_state(&self, _: &S::World, transition: Following<S>) -> Option<S::World> {
        Some(transition.next)
    }

    fn format_action(&self, transition: &Following<S>) -> String {
        self.system.text(transition.action)
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        /// `stateright` takes function pointers without state, so that each property needs a function of its own.
        macro_rules! each {
            ($($property:literal)+) => { [$(holds::<S, $property>),+] };
        }
        let all: [fn(&Self, &S::World) -> bool; 24] =
            each!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23);
        assert!(S::PROPERTIES.len() <= all.len(), "each property has its function");
        let named = S::PROPERTIES.iter().map(|property| S::name(*property)).zip(all);
        let is_proved: fn(&Self, &S::World) -> bool = is_proved::<S>;
        let follows = (self.judged & S::UNPROVED != 0).then_some((proof::NAME, is_proved));
        named
            .chain(follows)
            .map(|(name, holds)| stateright::Property::always(name, holds))
            .collect()
    }
}

impl<S: System> Explorable for Checked<S> {
    fn encode(&self, world: &S::World, to: &mut Vec<u8>) {
        world.put(to);
    }

    fn decode(&self, mut bytes: &[u8]) -> S::World {
        Bytes::take(&mut bytes)
    }

    fn broken(&self, world: &S::World) -> Option<u64> {
        let broken = S::violations(world);
        if broken == 0 {
            return Some(0);
        }
        let bits = S::PROPERTIES.iter().map(|property| S::bit(*property)).chain([S::UNPROVED]);
        let bits = bits.enumerate().filter(|(_, bit)| broken & bit != 0);
        Some(bits.fold(0, |all, (place, _)| all | 1 << place))
    }

    fn landmarks(&self) -> Vec<Landmark> {
        self.system.landmarks()
    }

    fn covered(&self, transition: Option<&Following<S>>, _: &S::World) -> u64 {
        transition.map_or(0, |transition| {
            transition.seen | u64::from(S::faults(transition.action)) << FAULTS
        })
    }

    fn meaning(&self, property: &str) -> &'static str {
        let other = if property == proof::NAME { proof::MEANING } else { "" };
        named::<S>(property).map_or(other, S::meaning)
    }

    fn culprits(&self, path: &[S::World], property: &str) -> Option<String> {
        culprits(self, path, property)
    }

    fn explanations(&self, path: &[S::World]) -> Vec<Explanation> {
        explanations(self, path)
    }

    fn story(&self, path: &[S::World]) -> Story {
        follow(self, path).1
    }
}

fn named<S: System>(property: &str) -> Option<S::Property> {
    S::PROPERTIES.iter().copied().find(|it| S::name(*it) == property)
}

impl<S: System> Walk for Checked<S> {
    type World = S::World;
    type Event = S::Action;

    fn lanes(&self) -> Vec<String> {
        self.system.lanes()
    }

    fn start_world(&self) -> S::World {
        self.first()
    }

    fn moves(&self, world: &S::World) -> Vec<Move<Self>> {
        let steps = self.steps_after(world).into_iter();
        let moves = steps.map(|Transition { action, next, .. }| Move {
            event: action,
            faults: S::faults(action),
            state: self.system.canonical(next.clone()),
            world: next,
        });
        distinct(self, moves)
    }

    fn tell(&self, event: Option<&S::Action>, world: &S::World) -> Told {
        let action = event.map_or_else(|| "start".to_owned(), |event| self.system.text(*event));
        Told { action, message: None, lanes: self.system.told(world) }
    }

    fn named(&self, world: &S::World, _: &S::World) -> S::World {
        world.clone()
    }

    fn world(&self, state: &S::World) -> S::World {
        state.clone()
    }

    fn blame(
        &self,
        property: &str,
        before: &S::World,
        event: &S::Action,
        after: &S::World,
    ) -> Option<String> {
        match named::<S>(property) {
            Some(property) => Some(self.system.culprits(property, before, *event, after)),
            None => Some(self.explain(before, event, after)?.broken?.to_string()),
        }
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

/// A system in which no more faults occur from some time on.
pub trait Healing: System {
    /// A liveness property.
    type Promise: Copy + 'static;

    /// All liveness properties.
    const PROMISES: &'static [Self::Promise];
    /// The names of the groups of actions that are fair. Groups depend on the kind of action and not on the broker, because symmetry
    /// reduction renames brokers from state to state.
    const FAIR: &'static [&'static str];

    /// The same bounds, with an action after which no more faults occur.
    fn healing(bounds: Self::Bounds) -> Self::Bounds;
    /// The groups that an action belongs to, a bit for each.
    fn fairness_of(action: Self::Action) -> u64;
    /// The name of a liveness property in reports.
    fn promised(promise: Self::Promise) -> &'static str;
    /// The liveness properties in their temporal form.
    fn promises() -> Vec<Promise<Healed<Self>>>;
}

/// The adapter of a system for checking liveness properties.
#[derive(Clone, Debug)]
pub struct Healed<S: System>(Checked<S>);

impl<S: Healing> Healed<S> {
    /// Creates the model within `bounds`. At any time, faults may cease.
    pub fn new(bounds: S::Bounds) -> Result<Self, S::Error> {
        Checked::new(S::healing(bounds)).map(Self)
    }

    /// The same model with these mutants enabled.
    #[must_use]
    pub fn with_mutants(self, mutants: S::Mutants) -> Self {
        Self(self.0.with_mutants(mutants))
    }

    /// The bounds of the model.
    pub fn bounds(&self) -> S::Bounds {
        self.0.bounds()
    }

    pub(super) fn system(&self) -> &S {
        &self.0.system
    }

    /// Describes a path with known states.
    pub fn tell(&self, path: &[(Option<Following<S>>, S::World)]) -> Story {
        let states: Vec<S::World> = path.iter().map(|(_, state)| state.clone()).collect();
        self.0.story(&states)
    }
}

impl<S: Healing> stateright::Model for Healed<S> {
    type State = S::World;
    type Action = Following<S>;

    fn init_states(&self) -> Vec<S::World> {
        self.0.init_states()
    }

    fn actions(&self, world: &S::World, actions: &mut Vec<Following<S>>) {
        self.0.actions(world, actions);
    }

    fn next_state(&self, _: &S::World, transition: Following<S>) -> Option<S::World> {
        Some(transition.next)
    }

    fn format_action(&self, transition: &Following<S>) -> String {
        self.0.format_action(transition)
    }
}

impl<S: Healing> Explorable for Healed<S> {
    fn encode(&self, world: &S::World, to: &mut Vec<u8>) {
        self.0.encode(world, to);
    }

    fn decode(&self, bytes: &[u8]) -> S::World {
        self.0.decode(bytes)
    }

    fn story(&self, path: &[S::World]) -> Story {
        self.0.story(path)
    }
}

impl<S: Healing> Live for Healed<S> {
    fn fair(&self) -> Vec<String> {
        S::FAIR.iter().map(|name| (*name).to_owned()).collect()
    }

    fn fairness_of(&self, transition: &Following<S>) -> u64 {
        if transition.is_fault { 0 } else { S::fairness_of(transition.action) }
    }

    fn promises(&self) -> Vec<Promise<Self>> {
        S::promises()
    }
}

/// Returns the number of states, and checks that none violates a property and that their encoding is reversible.
#[cfg(test)]
pub(super) fn count<S: System>(bounds: S::Bounds) -> usize {
    use stateright::Model;

    let model: Checked<S> = Checked::new(bounds).unwrap();
    let mut waiting = model.init_states();
    let mut seen: std::collections::HashSet<S::World> = waiting.iter().cloned().collect();
    let mut bytes = Vec::new();
    while let Some(world) = waiting.pop() {
        assert_eq!(model.broken(&world), Some(0), "{world:?}");
        bytes.clear();
        model.encode(&world, &mut bytes);
        assert_eq!(model.decode(&bytes), world);
        let following = model.following(&world).into_iter().map(|it| it.next);
        waiting.extend(following.filter(|next| seen.insert(next.clone())));
    }
    seen.len()
}
