//! `explore --run`: opens a real run as a path of a model.

use std::path::PathBuf;

use crate::runs::{Followed, lifecycle, quorum};
use serde_json::json;

use super::{Explorer, SearchStatus};
use crate::catalog;
use crate::commands::replay::require_accepted;
use crate::erased::run::AnyRun;
use crate::report::{Subject, Verdict, grouped};

/// Replaces the model of an explorer by the one that allows the run in these traces.
pub(super) fn open(explorer: Explorer, traces: &[PathBuf]) -> Result<Explorer, String> {
    let name = explorer.subject.name;
    if explorer.correct.is_some() {
        return Err("--run follows the correct model: omit --mutant".to_owned());
    }
    // A model is compared only with steps that the cores have accepted.
    require_accepted(traces).map_err(|why| format!("--run: {why}"))?;
    let run = match name {
        "quorum" => quorum::run(traces).map(AnyRun::new),
        "lifecycle" => lifecycle::run(traces).map(AnyRun::new),
        _ => return Err(format!("--run: runs are paths of quorum and lifecycle, not of {name}")),
    };
    let AnyRun { followed, model, start } = run.map_err(|error| format!("--run: {error}"))?;
    let Followed { steps, bounds, notes, .. } = followed;
    // The logs of a run are too long for the flags of `quorum`, whose first one is `--nodes`.
    let similar = if name == "quorum" { &bounds[..2] } else { &bounds };
    let left_out = catalog::named(name).with_flags(&similar.join(" "))?.subject.left_out;
    let bounds_json = json!({ "run": { "steps": steps, "bounds": bounds, "notes": notes } });
    let flags: Vec<_> = bounds.chunks(2).map(|flag| flag.join(" ").replace("--", "")).collect();
    let bounds = format!("a real run of {} steps ({})", grouped(steps as u64), flags.join(", "));
    let sentence = "the real run is a path of the model, with bounds beyond a search".to_owned();
    let verdict = Verdict::new("not run", &[vec![sentence], notes].concat().join("; "), 3);
    *explorer.search_status() = SearchStatus { verdict, is_done: true, ..SearchStatus::default() };
    let subject = Subject { bounds, bounds_json, left_out, ..explorer.subject };
    Ok(Explorer { subject, model, run: Some(start), ..explorer })
}
