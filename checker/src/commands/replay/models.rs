//! Reports whether a run is a path of the models `quorum` and `lifecycle`.

use std::fmt::Write as _;
use std::path::PathBuf;

use crate::runs::{Followed, NotFollowed, Place, lifecycle, quorum};
use serde_json::{Map, Value, json};

use super::{Accepted, Rejection, merged};
use crate::recording::Refusal;
use crate::report::grouped;

/// The rule of `--require-paths` in JSON.
const RULE: &str = "RunIsPathOfModel";

type Follow = fn(&[PathBuf]) -> Result<Followed, NotFollowed>;

const MODELS: [(&str, Follow); 2] = [("quorum", quorum::follow), ("lifecycle", lifecycle::follow)];

/// Returns the report on both models. A correct run may exceed a model, so a run that is no path is
/// rejected only if paths are required.
pub(super) fn follow(traces: &[PathBuf], requires_paths: bool) -> Result<Accepted, Rejection> {
    let (mut text, mut models, mut phrases) = (String::new(), Map::new(), Vec::new());
    for (name, follow) in MODELS {
        let result = follow(traces);
        let phrase = match result.as_ref().map_err(NotFollowed::place) {
            Ok(_) => format!("a path of the model {name}"),
            Err(Some(_)) => format!("not a path of the model {name}"),
            Err(None) => format!("not compared with the model {name}"),
        };
        let json = match result {
            Ok(followed) => {
                text.push_str(&lines(&followed));
                let Followed { steps, bounds, kinds, notes, .. } = followed;
                json!({
                    "path": true, "steps": steps, "bounds": bounds, "kinds": kinds, "notes": notes,
                })
            }
            Err(error) if requires_paths => return Err(rejection(name, &phrase, &error)),
            Err(error) => {
                let _ = writeln!(text, "{name:<12} {phrase}: {error}");
                let path = error.place().map(|_| false);
                merged([json!({ "path": path, "why": error.to_string() }), place(&error)])
            }
        };
        models.insert(name.to_owned(), json);
        phrases.push(phrase);
    }
    let sentence = format!("the run is {}", phrases.join(", and "));
    Ok(Accepted { text, json: json!({ "models": models }), sentence })
}

fn lines(Followed { model, bounds, steps, kinds, notes, .. }: &Followed) -> String {
    let (steps, bounds) = (grouped(*steps as u64), bounds.join(" "));
    let taken = kinds.iter().filter(|(_, count)| **count > 0);
    let taken: Vec<_> = taken.map(|(kind, count)| format!("{kind} {count}")).collect();
    let actions = format!("{} of {} kinds of actions", taken.len(), kinds.len());
    let mut text = format!("{model:<12} a path of the model with {steps} steps ({bounds})\n");
    for line in [format!("{actions}: {}", taken.join(", "))].iter().chain(notes) {
        let _ = writeln!(text, "{:<12} {line}", "");
    }
    text
}

/// Returns the node, file and line at which a run leaves a model, if it does.
fn place(error: &NotFollowed) -> Value {
    match error.place() {
        Some(Place { node, file, line }) => {
            json!({ "node": node.0, "file": file.display().to_string(), "line": line })
        }
        None => json!({}),
    }
}

fn rejection(model: &str, phrase: &str, error: &NotFollowed) -> Rejection {
    let why = format!("The run is {phrase}.");
    let refusal = |it: &Place| Refusal { file: it.file.clone(), line: it.line, why: why.clone() };
    Rejection {
        why: format!("{why}\n{error}"),
        place: merged([json!({ "rule": RULE, "model": model }), place(error)]),
        refusal: error.place().map(refusal),
    }
}
