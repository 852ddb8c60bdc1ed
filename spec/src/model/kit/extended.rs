//! Adds properties to a model, for programs outside of this crate.

use stateright::{Expectation, Model, Property};

/// Whether a property holds in a state.
type Condition<M> = fn(&M, &<M as Model>::State) -> bool;

/// A model with further properties. Its states and actions are those of the original.
///
/// The model's own properties remain, as one with the name [`Self::BUILT_IN`]. The example
/// `own_property` has a complete search.
pub struct Extended<M: Model> {
    original: M,
    built_in: Vec<Condition<M>>,
    added: Vec<(Expectation, &'static str, Condition<Self>)>,
}

impl<M: Model> Extended<M> {
    /// The name of the property that all safety properties of the original model hold.
    pub const BUILT_IN: &'static str = "the built-in properties";

    /// Creates the model without further properties.
    pub fn new(original: M) -> Self {
        let properties = original.properties().into_iter();
        let safety = properties.filter(|property| property.expectation == Expectation::Always);
        let built_in = safety.map(|property| property.condition).collect();
        Self { original, built_in, added: Vec::new() }
    }

    /// Adds a property that must hold in every state.
    #[must_use]
    pub fn always(mut self, name: &'static str, condition: Condition<Self>) -> Self {
        self.added.push((Expectation::Always, name, condition));
        self
    }

    /// Adds a property that must hold in at least one state. The search finds a path to it.
    #[must_use]
    pub fn sometimes(mut self, name: &'static str, condition: Condition<Self>) -> Self {
        self.added.push((Expectation::Sometimes, name, condition));
        self
    }

    /// Returns the original model.
    pub fn original(&self) -> &M {
        &self.original
    }
}

impl<M: Model> Model for Extended<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.original.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        self.original.actions(state, actions);
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.original.next_state(state, action)
    }

    fn within_boundary(&self, state: &M::State) -> bool {
        self.original.within_boundary(state)
    }

    fn format_action(&self, action: &M::Action) -> String
    where
        M::Action: std::fmt::Debug,
    {
        self.original.format_action(action)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let built_in = Property::<Self>::always(Self::BUILT_IN, |model, state| {
            model.built_in.iter().all(|holds| holds(&model.original, state))
        });
        let added = self.added.iter().cloned();
        let added =
            added.map(|(expectation, name, condition)| Property { expectation, name, condition });
        [built_in].into_iter().chain(added).collect()
    }
}
