//! A model as the engine sees it: states are bytes, and properties are bits.
//!
//! Only this file depends on the types of a model. The searches are compiled once for all models,
//! which costs a dynamic call for each state.

use kraftig_spec::model::{Explorable, StepProperty};
use stateright::{Expectation, Property};

use super::SearchError;

/// A step to an encoded state.
#[derive(Clone, Copy)]
pub(super) struct Step<'a> {
    pub(super) next: &'a [u8],
    /// The witnesses and the faults of the step ([`Explorable::covered`]).
    pub(super) covered: u64,
    /// The properties of steps that it violates, a bit for each.
    pub(super) violated: u64,
}

/// A model whose states are encoded.
pub(super) trait EncodedModel: Sync {
    /// Returns the names of the properties of states, in the order of their bits.
    fn state_properties(&self) -> &[&'static str];
    /// Returns the names of the properties of steps, in the order of their bits.
    fn step_properties(&self) -> &[&'static str];
    /// Returns the number of witnesses.
    fn witnesses(&self) -> usize;
    /// Calls `visit` for each initial state.
    fn each_start(&self, visit: &mut dyn FnMut(Step));
    /// Calls `visit` for each step from a state, always in the same order.
    fn each_step(&self, state: &[u8], visit: &mut dyn FnMut(Step));
    /// Returns the properties that a new state violates, a bit for each.
    fn check(&self, state: &[u8]) -> u64;
    /// See [`Explorable::remember_at_most`].
    fn remember_at_most(&self, bytes: usize);
}

/// Returns the indexes of the bits that are set.
pub(super) fn indexes(mut bits: u64) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let index = (bits != 0).then(|| bits.trailing_zeros() as usize);
        bits &= bits.wrapping_sub(1);
        index
    })
}

/// Implements [`EncodedModel`] for a model.
pub(super) struct Encoder<'a, M: Explorable> {
    model: &'a M,
    /// Called for each state that is checked.
    observe: &'a (dyn Fn(&M::State) + Sync),
    of_states: Vec<Property<M>>,
    of_steps: Vec<StepProperty<M>>,
    names: [Vec<&'static str>; 2],
}

impl<'a, M: Explorable> Encoder<'a, M> {
    pub(super) fn new(
        model: &'a M,
        observe: &'a (dyn Fn(&M::State) + Sync),
    ) -> Result<Self, SearchError> {
        let (of_states, of_steps) = (model.properties(), model.step_properties());
        assert!(of_states.len().max(of_steps.len()) <= 64, "each property needs a bit");
        let mut names = [Vec::new(), Vec::new()];
        for property in &of_states {
            if !matches!(property.expectation, Expectation::Always) {
                return Err(SearchError::Property(property.name));
            }
            names[0].push(property.name);
        }
        for property in &of_steps {
            names[1].push(property.name);
        }
        Ok(Self { model, observe, of_states, of_steps, names })
    }
}

impl<M: Explorable> EncodedModel for Encoder<'_, M> {
    fn state_properties(&self) -> &[&'static str] {
        &self.names[0]
    }

    fn step_properties(&self) -> &[&'static str] {
        &self.names[1]
    }

    fn witnesses(&self) -> usize {
        self.model.witnesses().len()
    }

    fn each_start(&self, visit: &mut dyn FnMut(Step)) {
        for state in &self.model.init_states() {
            let mut next = Vec::new();
            self.model.encode(state, &mut next);
            visit(Step { next: &next, covered: self.model.covered(None, state), violated: 0 });
        }
    }

    fn each_step(&self, state: &[u8], visit: &mut dyn FnMut(Step)) {
        let model = self.model;
        if self.of_steps.is_empty() {
            return model
                .each_successor(state, |covered, next| visit(Step { next, covered, violated: 0 }));
        }
        let (state, mut found, mut bytes) = (model.decode(state), Vec::new(), Vec::new());
        model.successors(&state, &mut found);
        for (action, next) in &found {
            let mut violated = 0;
            for (index, property) in self.of_steps.iter().enumerate() {
                violated |= u64::from(!(property.holds)(model, &state, action, next)) << index;
            }
            bytes.clear();
            model.encode(next, &mut bytes);
            visit(Step { next: &bytes, covered: model.covered(Some(action), next), violated });
        }
    }

    fn check(&self, state: &[u8]) -> u64 {
        let state = self.model.decode(state);
        (self.observe)(&state);
        if let Some(violated) = self.model.broken(&state) {
            return violated & u64::MAX.checked_shr(64 - self.of_states.len() as u32).unwrap_or(0);
        }
        let mut violated = 0;
        for (index, property) in self.of_states.iter().enumerate() {
            violated |= u64::from(!(property.condition)(self.model, &state)) << index;
        }
        violated
    }

    fn remember_at_most(&self, bytes: usize) {
        self.model.remember_at_most(bytes);
    }
}
