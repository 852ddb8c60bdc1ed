//! The search and the steps of a path for other programs: JSON with the paths and fields of Stateright's explorer.
//!
//! `/.status` returns the progress of the search. `/.states/0/3` lists the possible steps after the fourth step from the initial state. The
//! first number is the index of the initial state, of which there is only one.

use std::hash::{DefaultHasher, Hash, Hasher};

use kraftig_spec::model::{Step, Walk};
use serde_json::{Value, json};

use super::{Standing, broken, following, indices, text};
use crate::report::Subject;

/// Returns the response for a path, or `None` if it is not one of these.
pub(super) fn answer<M>(
    subject: &Subject,
    model: &M,
    standing: &Standing,
    path: &str,
) -> Option<Value>
where
    M: Walk<State: Hash>,
{
    if path == "/.status" {
        return Some(status(subject, model, standing));
    }
    let way = path.strip_prefix("/.states")?;
    let way = way.strip_suffix('/').unwrap_or(way);
    let is_start = way.is_empty();
    let steps = if is_start { vec![model.start()] } else { after(model, &indices(way)?)? };
    let properties = properties(subject, model, standing);
    let lanes = model.lanes();
    let view = |(index, Step { told, state, .. }): (usize, Step<M>)| {
        let world = text::of_world(&lanes, &told);
        let mut view = json!({
            "state": world,
            "fingerprint": fingerprint(&state).to_string(),
            "properties": properties,
            "actionIndex": index,
        });
        if !is_start {
            view["outcome"] = format!("{}\n\n{world}", told.action).into();
            view["action"] = told.action.into();
        }
        view
    };
    Some(steps.into_iter().enumerate().map(view).collect())
}

fn status<M: Walk>(subject: &Subject, model: &M, standing: &Standing) -> Value {
    json!({
        "done": standing.verdict != "searching",
        "complete": standing.complete,
        // Programs know the models by their paths in `kraftig_spec`.
        "model": std::any::type_name::<M>().replace("kraftig_spec_instrumented", "kraftig_spec"),
        "state_count": standing.generated,
        "unique_state_count": standing.unique,
        "max_depth": standing.levels,
        "properties": properties(subject, model, standing),
        "recent_path": sample(model, standing.levels),
    })
}

/// Returns the kind of a property. After a search, `Always` without a counterexample means that the
/// property holds, so one that was not checked in all states has another kind.
pub(super) fn expectation(is_left_out: bool, is_undecided: bool) -> &'static str {
    match (is_left_out, is_undecided) {
        (true, _) => "LeftOut",
        (false, true) => "Undecided",
        (false, false) => "Always",
    }
}

/// Returns the kind and name of each property, and the path to its violation.
fn properties<M: Walk>(subject: &Subject, model: &M, standing: &Standing) -> Value {
    let is_cut = standing.verdict != "searching" && !standing.complete;
    let property = |property: stateright::Property<M>| {
        let found = standing.counterexamples.iter().find(|it| it.property == property.name);
        let way = found.map(|found| {
            let steps = found.way.iter().map(|index| format!("/{index}"));
            format!("0{}", steps.collect::<String>())
        });
        let is_left_out = subject.left_out.contains(&property.name);
        json!([expectation(is_left_out, is_cut && way.is_none()), property.name, way])
    };
    model.properties().into_iter().map(property).collect()
}

/// Returns the actions of a path that the search has visited. Any path within its levels will do.
fn sample<M: Walk>(model: &M, levels: usize) -> Option<String> {
    let (mut last, mut actions) = (model.start(), Vec::new());
    for _ in 1..levels {
        let mut steps = next(model, &last);
        if steps.is_empty() {
            break;
        }
        last = steps.swap_remove(fastrand::usize(..steps.len()));
        actions.push(last.told.action.clone());
    }
    (levels > 0).then(|| format!("{actions:?}"))
}

/// Returns the possible steps after a path, if the path exists.
fn after<M: Walk>(model: &M, way: &[usize]) -> Option<Vec<Step<M>>> {
    let mut steps = vec![model.start()];
    for index in way {
        let step = steps.into_iter().nth(*index)?;
        steps = next(model, &step);
    }
    (!way.is_empty()).then_some(steps)
}

fn next<M: Walk>(model: &M, step: &Step<M>) -> Vec<Step<M>> {
    following(model, &step.world, &broken(model, &step.state))
}

/// Returns a number that identifies a state.
fn fingerprint(state: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.hash(&mut hasher);
    hasher.finish()
}
