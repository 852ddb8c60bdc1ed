//! Steps in sequence diagrams.

use super::acl::queries;
use super::actions::{Action, index_of, with_change};
use super::display::decision_text;
use super::invariants::Check;
use super::model::Authorizer;
use super::state::State;
use crate::authorizer::Rules;
use crate::model::{Drawing, Transit};

const OPERATOR: usize = 0;
const AUTHORIZER: usize = 1;
const CLIENTS: usize = 2;

/// Draws a change of the ACLs, and one of the queries that follow it: the first that violates a
/// property, or else the first whose decision has changed.
pub(super) fn step(model: &Authorizer, state: State, action: Action) -> Drawing {
    let drawing =
        Drawing::default().request(OPERATOR, AUTHORIZER, action.to_string(), Transit::Delivered);
    let (before, rules) = (index_of(&model.acls_of(state)), Rules::default());
    let shown = with_change(model, state, &before, action, |change| {
        let notable = queries().filter_map(|query| {
            let (old, new) = (query.decide(&before, &rules), query.decide(change.index, &rules));
            let holds = Check::query(change, query, &new, old.is_allowed) == 0;
            (!holds || new != old).then(|| (holds, query, decision_text(&new)))
        });
        notable.min_by_key(|(holds, ..)| *holds)
    });
    let Some((_, query, decision)) = shown else { return drawing };
    drawing.request(CLIENTS, AUTHORIZER, query.to_string(), Transit::Delivered).response(
        AUTHORIZER,
        CLIENTS,
        decision,
        Transit::Delivered,
    )
}
