//! The last three lines of `verify`: what was searched, what ran, and what connects them.

use super::row::{Outcome, Row};
use crate::report::singular;

/// Returns each line with its name.
pub(super) fn lines(rows: &[Row]) -> [(&'static str, String); 3] {
    [("searched", searched(rows)), ("ran", ran(rows)), ("connected", connected(rows))]
}

fn searched(rows: &[Row]) -> String {
    let complete = || rows.iter().filter(|row| row.is_search() && row.outcome == Outcome::Complete);
    let count = complete().count();
    if count == 0 {
        return "no search is complete".to_owned();
    }
    let bound = |row: &Row, name: &str| row.fields["bounds"][name].as_u64().unwrap_or(0);
    let quorum = || complete().filter(|row| (row.subject, row.check) == ("quorum", "safety"));
    let mut parts = vec![format!("{count} separate and complete")];
    if quorum()
        .any(|it| bound(it, "nodes") > 1 && bound(it, "epochs") > 1 && bound(it, "values") > 0)
    {
        parts.push("one has a record and a change of the leader".to_owned());
    }
    let late = quorum().filter(|it| bound(it, "inFlight") > 0);
    let largest = late.map(|it| ["nodes", "epochs", "values"].map(|name| bound(it, name))).max();
    parts.extend(largest.map(|[voters, epochs, values]| {
        singular(&format!(
            "one has a late message, with {voters} voters, {epochs} epochs, {values} values"
        ))
    }));
    parts.join("; ")
}

fn ran(rows: &[Row]) -> String {
    match rows.iter().find(|row| row.check == "run") {
        Some(run) if run.outcome == Outcome::Complete => {
            singular(&format!("{} over TCP: {}", run.size_text(), run.details))
        }
        _ => "no real run is complete".to_owned(),
    }
}

fn connected(rows: &[Row]) -> String {
    let paths: Vec<_> = rows.iter().filter(|row| row.is_path() && !row.is_detail()).collect();
    if rows.iter().any(|row| row.outcome == Outcome::Refused) {
        "no: the run deviates"
    } else if paths.is_empty() || paths.iter().any(|row| row.outcome != Outcome::Accepted) {
        "not shown: no complete run was mapped to the proof and both models"
    } else if let Some(gap) = paths.iter().find_map(|row| row.fields["gap"].as_str()) {
        return format!("the run is a path of the same models and of the quorum's proof, {gap}");
    } else {
        "the run is a path of the same models, in larger bounds, and of the quorum's proof"
    }
    .to_owned()
}
