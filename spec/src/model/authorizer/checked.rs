//! Implements [`System`] for sets of ACLs.

use std::sync::Arc;

use super::acl::{ACLS, acl, text};
use super::judge::{Judge, allowed};
use super::witness::Witness;
use super::world::{Action, Bounds, BoundsError, Transition, World};
use crate::authorizer::properties::{Property, Violations};
use crate::authorizer::{Acls, mutant};
use crate::controller::record::Acl;
use crate::model::{Checked, System};

/// The model of the authorizer within bounds.
pub type AuthorizerModel = Checked<Authorizer>;

/// An authorizer with a few ACLs.
#[derive(Clone, Debug)]
pub struct Authorizer {
    bounds: Bounds,
    acls: Arc<[Arc<Acl>]>,
}

impl Authorizer {
    fn acls_of(&self, world: World) -> Vec<Arc<Acl>> {
        world.numbers().map(|number| self.acls[usize::from(number)].clone()).collect()
    }
}

fn index_of(acls: &[Arc<Acl>]) -> Acls {
    let mut index = Acls::default();
    for acl in acls {
        index.insert(acl.clone());
    }
    index
}

impl System for Authorizer {
    type World = World;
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

    fn initial(&self) -> World {
        World::EMPTY
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition> {
        let before = index_of(&self.acls_of(*world));
        let allowed = allowed(&before);
        let has_place = world.numbers().count() < self.bounds.acls.into();
        let is_known = |number: &u8| world.numbers().any(|known| known == *number);
        let additions = (0..ACLS).filter(|number| has_place && !is_known(number)).map(Action::Add);
        let step = |action| {
            let mut index = before.clone();
            let (Action::Add(number) | Action::Remove(number)) = action;
            let changed = &self.acls[usize::from(number)];
            match action {
                Action::Add(_) => index.insert(changed.clone()),
                Action::Remove(_) => index.remove(changed),
            }
            let next = World { violations: 0, ..*world }.after(action);
            let acls = self.acls_of(next);
            let new_index = &index_of(&acls);
            let acls: &Vec<&Acl> = &acls.iter().map(AsRef::as_ref).collect();
            let judge = Judge { acls, index: &index, new_index, before: allowed, action, changed };
            let (violations, seen) = judge.judge();
            let next = World { violations: violations & enabled as Violations, ..next };
            Transition { action, next, seen, is_fault: false }
        };
        additions.chain(world.numbers().map(Action::Remove)).map(step).collect()
    }

    fn violations(world: &World) -> u64 {
        world.violations.into()
    }

    fn faults(_: Action) -> u8 {
        0
    }

    fn describe_violation(&self, _: Property, _: &World, action: Action, _: &World) -> String {
        let (Action::Add(number) | Action::Remove(number)) = action;
        format!("the ACL {}", text(&self.acls[usize::from(number)]))
    }

    fn describe_action(&self, action: Action) -> String {
        action.to_string()
    }

    fn lanes(&self) -> Vec<String> {
        (1..=self.bounds.acls).map(|number| format!("ACL {number}")).collect()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        let texts = self.acls_of(*world).into_iter().map(|acl| text(&acl));
        let texts = texts.chain(std::iter::repeat(String::new()));
        texts.take(self.bounds.acls.into()).map(|text| vec![("", text)]).collect()
    }
}
