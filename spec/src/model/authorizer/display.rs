//! States and actions as text.

use std::fmt;

use super::acl::{acl, text};
use super::actions::Action;
use super::bounds::Bounds;
use super::model::Authorizer;
use super::state::State;
use crate::model::system::Fields;

/// The names of the lanes.
pub(super) fn lanes(bounds: Bounds) -> Vec<String> {
    (1..=bounds.acls).map(|number| format!("ACL {number}")).collect()
}

/// The fields of each lane.
pub(super) fn state_fields(model: &Authorizer, state: State) -> Vec<Fields> {
    let texts = model.acls_of(state).into_iter().map(|acl| text(&acl));
    let texts = texts.chain(std::iter::repeat(String::new()));
    texts.take(model.bounds.acls.into()).map(|text| vec![("", text)]).collect()
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add(number) => write!(f, "add {}", text(&acl(*number))),
            Self::Remove(number) => write!(f, "remove {}", text(&acl(*number))),
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let acls: Vec<_> = self.numbers().map(|number| text(&acl(number))).collect();
        f.write_str(&acls.join("; "))
    }
}
