//! The model of sets of ACLs: its initial state, and [`System`].

use std::sync::Arc;

use super::acl::{ACLS, acl, text};
use super::actions::{Action, Transition, successors};
use super::bounds::{Bounds, BoundsError};
use super::display;
use super::invariants::{Property, Violations};
use super::state::State;
use super::witnesses::Witness;
use crate::authorizer::mutant;
use crate::controller::record::Acl;
use crate::model::system::Fields;
use crate::model::{Checked, System};

/// The model of the authorizer within bounds.
pub type AuthorizerModel = Checked<Authorizer>;

/// An authorizer with a few ACLs.
#[derive(Clone, Debug)]
pub struct Authorizer {
    pub(super) bounds: Bounds,
    pub(super) acls: Arc<[Arc<Acl>]>,
}

impl Authorizer {
    pub(super) fn acls_of(&self, state: State) -> Vec<Arc<Acl>> {
        state.numbers().map(|number| self.acls[usize::from(number)].clone()).collect()
    }
}

impl System for Authorizer {
    type World = State;
    type Action = Action;
    type Bounds = Bounds;
    type Error = BoundsError;
    type Property = Property;
    type Witness = Witness;
    type Mutant = mutant::Mutant;
    type Mutants = mutant::Mutants;

    fn new(bounds: Bounds) -> Result<Self, BoundsError> {
        bounds.check()?;
        Ok(Self { bounds, acls: (0..ACLS).map(acl).collect() })
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    fn initial(&self) -> State {
        State::EMPTY
    }

    fn successors(&self, state: &State, enabled: u64) -> Vec<Transition> {
        successors(self, *state, enabled as Violations)
    }

    fn violations(state: &State) -> u64 {
        state.violations.into()
    }

    fn faults(_: Action) -> u8 {
        0
    }

    fn describe_violation(&self, _: Property, _: &State, action: Action, _: &State) -> String {
        let (Action::Add(number) | Action::Remove(number)) = action;
        format!("the ACL {}", text(&self.acls[usize::from(number)]))
    }

    fn describe_action(&self, action: Action) -> String {
        action.to_string()
    }

    fn lanes(&self) -> Vec<String> {
        display::lanes(self.bounds)
    }

    fn describe_state(&self, state: &State) -> Vec<Fields> {
        display::state_fields(self, *state)
    }
}
