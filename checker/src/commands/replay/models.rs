//! Reports whether a run is a path of the quorum's proof, and of the models `quorum` and
//! `lifecycle`.

use std::fmt::Write as _;
use std::path::PathBuf;

use crate::runs::{Followed, NotFollowed, Place, lifecycle, proof, quorum};
use serde_json::{Map, Value, json};

use super::{Accepted, Rejection, merged};
use crate::recording::Refusal;
use crate::report::grouped;

/// The rule of `--require-paths` in JSON.
const RULE: &str = "RunIsPathOfModel";

/// The results for `proof`, `quorum` and `lifecycle`, with these names.
pub type Results = [(&'static str, Result<Followed, NotFollowed>); 3];

/// Returns the report on the proof and both models. A correct run may exceed a model, so a run that
/// is no path is rejected only if paths are required.
pub(super) fn follow(traces: &[PathBuf], requires_paths: bool) -> Result<Accepted, Rejection> {
    let results = [
        ("proof", proof::follow(traces)),
        ("quorum", quorum::follow(traces)),
        ("lifecycle", lifecycle::follow(traces)),
    ];
    if requires_paths && let Some((name, error)) = missing_path(&results) {
        return Err(rejection(name, error));
    }

    let (mut text, mut models, mut phrases) = (String::new(), Map::new(), Vec::new());
    for (name, result) in results {
        let mut phrase = phrase(name, result.as_ref().err());
        let json = match result {
            Ok(followed) => {
                text.push_str(&lines(&followed));
                let Followed { steps, bounds, kinds, notes, gap, .. } = followed;
                phrase.extend(gap.map(|gap| format!(", {gap}")));
                json!({
                    "path": true, "steps": steps, "bounds": bounds, "kinds": kinds, "notes": notes,
                    "gap": gap,
                })
            }
            Err(error) => {
                let _ = writeln!(text, "{name:<12} {phrase}: {error}");
                let path = error.place().map(|_| false);
                merged([json!({ "path": path, "why": error.to_string() }), place(&error)])
            }
        };
        models.insert(name.to_owned(), json);
        phrases.push(phrase);
    }
    let sentence = format!("the run is {}", phrases.join("; "));
    Ok(Accepted { text, json: json!({ "models": models }), sentence })
}

/// Returns the first deviation, or else the first required comparison that was not possible.
pub fn missing_path(results: &Results) -> Option<(&'static str, &NotFollowed)> {
    // Where only one of them has a mapping, the proof stands in for the model, or the reverse.
    let has_quorum = results[..2].iter().any(|(_, result)| result.is_ok());
    let mut errors = results.iter().filter_map(|(name, it)| Some((*name, it.as_ref().err()?)));
    let deviation = errors.clone().find(|(_, error)| error.place().is_some());
    deviation.or_else(|| errors.find(|(name, _)| *name == "lifecycle" || !has_quorum))
}

/// Adds the rule of the proof that a run breaks to its rejection by the cores. The proof checks
/// what the nodes have done, whichever core they ran.
pub(super) fn with_broken_rule(traces: &[PathBuf], rejection: Rejection) -> Rejection {
    let Err(error @ NotFollowed::Unproved { .. }) = proof::follow(traces) else { return rejection };
    let why = format!("{}\nThe run is {}: {error}", rejection.why, phrase("proof", Some(&error)));
    let place = merged([rejection.place, json!({ "proof": place(&error)["proof"] })]);
    Rejection { why, place, ..rejection }
}

fn phrase(name: &str, error: Option<&NotFollowed>) -> String {
    let relation = match error.map(NotFollowed::place) {
        None => "a path of",
        Some(Some(_)) => "not a path of",
        Some(None) => "not compared with",
    };
    match name {
        "proof" => format!("{relation} the quorum's proof"),
        model => format!("{relation} the model {model}"),
    }
}

pub(super) fn lines(Followed { model, bounds, steps, kinds, notes, .. }: &Followed) -> String {
    let steps = grouped(*steps as u64);
    let bounds = if bounds.is_empty() { String::new() } else { format!(" ({})", bounds.join(" ")) };
    let taken = kinds.iter().filter(|(_, count)| **count > 0);
    let taken: Vec<_> = taken.map(|(kind, count)| format!("{kind} {count}")).collect();
    let actions = format!("{} of {} kinds of actions", taken.len(), kinds.len());
    let mut text = format!("{model:<12} a path with {steps} steps{bounds}\n");
    for line in [format!("{actions}: {}", taken.join(", "))].iter().chain(notes) {
        let _ = writeln!(text, "{:<12} {line}", "");
    }
    text
}

/// Returns the node, file and line at which a run leaves a model, if it does.
pub(super) fn place(error: &NotFollowed) -> Value {
    let Some(Place { node, file, line }) = error.place() else { return json!({}) };
    let mut json = json!({ "node": node.0, "file": file.display().to_string(), "line": line });
    if let NotFollowed::Unproved { broken, .. } = error {
        json["proof"] = json!({ "step": broken.step, "rule": broken.rule });
    }
    json
}

fn rejection(model: &str, error: &NotFollowed) -> Rejection {
    let why = format!("The run is {}.", phrase(model, Some(error)));
    let refusal = |it: &Place| Refusal { file: it.file.clone(), line: it.line, why: why.clone() };
    Rejection {
        why: format!("{why}\n{error}"),
        place: merged([json!({ "rule": RULE, "model": model }), place(error)]),
        refusal: error.place().map(refusal),
        deviates: error.place().is_some(),
    }
}
