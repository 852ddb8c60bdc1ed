//! `crosscheck partition`, `crosscheck broker`: compares the reduced form of a model with the full ones.
//!
//! Each reduction of a model relies on facts about the protocol that may change. Therefore each full form must reach the same states as the
//! reduced one, apart from details that only the full form contains. This is a test, not a proof.

use std::fmt::Write as _;
use std::hash::Hash;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use hashbrown::HashSet;
use kraftig_checker::engine::{Limits, search_each};
use serde_json::{Value, json};
use stateright::Model;

use crate::mutants::Protocol;
use crate::report::grouped;

/// A protocol whose model has full forms.
pub(crate) trait Forms: Protocol<Model: Model<State: Hash>> {
    /// The reduced forms, each with its full ones.
    const FORMS: &'static [(Self::Bounds, &'static [Self::Bounds])];

    /// Returns the name of a form.
    fn form(bounds: Self::Bounds) -> String;
    /// Removes the details that only a full form contains from a state. Returns `None` if the reduced form has no corresponding state.
    fn common(state: &State<Self>, bounds: Self::Bounds) -> Option<State<Self>>;
}

type State<P> = <<P as Protocol>::Model as Model>::State;

/// Returns the common part of all states that a form reaches, and the number of its states.
fn reach<P: Forms>(
    bounds: P::Bounds,
    mutants: &[P::Mutant],
    threads: usize,
) -> Result<(u64, HashSet<State<P>>), String> {
    // States that violate a property are explored, too.
    let model = P::PROPERTIES.iter().copied().fold(P::model(bounds, mutants)?, P::without);
    let common = Mutex::new(HashSet::new());
    let keep = |state: &State<P>| {
        if let Some(state) = P::common(state, bounds) {
            common.lock().unwrap_or_else(PoisonError::into_inner).insert(state);
        }
    };
    let found = search_each(&model, &Limits::of(threads), |_| {}, keep);
    let found = super::complete(found)?;
    Ok((found.unique, common.into_inner().unwrap_or_else(PoisonError::into_inner)))
}

/// Runs the rows and reports differences.
pub(crate) fn run<P: Forms>(
    mutants: &[P::Mutant],
    threads: usize,
    as_json: bool,
) -> Result<ExitCode, String> {
    let started = Instant::now();
    let (mut lines, mut differ) = (Vec::<Value>::new(), 0);
    crate::print(&format!("{:<47} {:>10} {:>12}\n", "form", "states", "node states"))?;
    let line = |bounds, states, nodes: usize, outcome: &str| {
        let (states, nodes) = (grouped(states), grouped(nodes as u64));
        let line = format!("{:<47} {states:>10} {nodes:>12}  {outcome}", P::form(bounds));
        crate::print(&format!("{}\n", line.trim_end()))
    };
    for (bounds, long) in P::FORMS {
        let (states, short) = reach::<P>(*bounds, mutants, threads)?;
        line(*bounds, states, short.len(), "")?;
        for long in *long {
            let (states, nodes) = reach::<P>(*long, mutants, threads)?;
            let more = nodes.difference(&short).count();
            let less = short.difference(&nodes).count();
            let outcome = match (more, less) {
                (0, 0) => "equal".to_owned(),
                _ => format!("DIFFERS: {more} that the short form lacks, lacks {less} of it"),
            };
            differ += usize::from(more + less > 0);
            line(*long, states, nodes.len(), &outcome)?;
            lines.push(json!({
                "form": P::form(*long), "states": states, "node_states": nodes.len(), "short": short.len(), "only_here": more,
                "only_short": less,
            }));
        }
    }
    let verdict = if differ == 0 { "equal" } else { "differs" };
    let mut text = format!(
        "\nverdict      {}: {} rows equal, {differ} otherwise, {:.0} s\n",
        if differ == 0 { "equal" } else { "DIFFERS" },
        lines.len() - differ,
        started.elapsed().as_secs_f64()
    );
    if as_json {
        let _ = writeln!(text, "\n{}", json!({ "verdict": verdict, "rows": lines }));
    }
    crate::print(&text)?;
    Ok(ExitCode::from(u8::from(differ > 0)))
}
