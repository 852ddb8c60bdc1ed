//! The extent of all searches together: the largest bounds, and what none of them has checked.

use serde_json::json;

use super::plan::{MAIN_MODELS, Method};
use super::row::{Outcome, Row};
use super::search::Searched;

/// The flags with which a larger number is another system, and not more behaviours of the same.
const SIZES: [&str; 3] = ["--nodes", "--brokers", "--voters"];

/// Returns the rows for the searches, by model and check. A complete search is omitted if a larger
/// one includes it.
pub(super) fn rows(searches: Vec<Searched>, nodes: u8) -> Vec<Row> {
    let mut groups: Vec<Vec<Searched>> = Vec::new();
    for searched in searches {
        let name = |it: &Searched| (it.row.subject, it.row.check);
        match groups.iter_mut().find(|group| name(&group[0]) == name(&searched)) {
            Some(group) => group.push(searched),
            None => groups.push(vec![searched]),
        }
    }
    let subjects: Vec<_> = groups.iter().map(|group| group[0].row.subject).collect();
    groups.sort_by_key(|group| subjects.iter().position(|it| *it == group[0].row.subject));
    groups.into_iter().flat_map(|group| rows_of_check(group, nodes)).collect()
}

/// Returns the rows for the searches of one model and check.
fn rows_of_check(group: Vec<Searched>, nodes: u8) -> Vec<Row> {
    let complete = || group.iter().filter(|it| it.row.outcome == Outcome::Complete);
    let left_out = left_out(&complete().collect::<Vec<_>>(), nodes);
    let bounds: Vec<String> = complete().map(|it| it.search.flags.clone()).collect();
    let is_included = |it: &Searched| {
        let flags = &it.search.flags;
        it.row.outcome == Outcome::Complete
            && bounds.iter().any(|other| other != flags && includes(other, flags))
    };
    let mut rows: Vec<Row> =
        group.into_iter().filter(|it| !is_included(it)).map(|it| it.row).collect();
    rows.sort_by_key(|row| row.outcome != Outcome::Complete);
    rows.extend(left_out);
    rows
}

/// Returns a row for what none of these complete searches has checked, if there is anything.
fn left_out(complete: &[&Searched], nodes: u8) -> Option<Row> {
    // A second opinion repeats a part of the other searches.
    let search = &complete.first().filter(|it| it.search.method != Method::Stateright)?.search;
    let mut properties = search.properties();
    properties.retain(|name| !complete.iter().any(|it| it.checked.contains(name)));
    let number = nodes.to_string();
    let has_nodes = |it: &&Searched| it.search.flags.split(' ').nth(1) == Some(number.as_str());
    let lacks_nodes = MAIN_MODELS.contains(&search.model.name) && !complete.iter().any(has_nodes);
    let mut details: Vec<String> = properties.iter().map(|name| (*name).to_owned()).collect();
    if lacks_nodes {
        details.insert(0, format!("{nodes} nodes"));
    }
    let row = Row::new(search.model.name, search.check(), Outcome::LeftOut, details.join(", "));
    (!details.is_empty()).then(|| row.with_field("properties", json!(properties)))
}

/// Returns whether the bounds `larger` allow each behaviour that `smaller` allows: both have the
/// same flags, and no number is smaller.
pub fn includes(larger: &str, smaller: &str) -> bool {
    let (larger, smaller): (Vec<_>, Vec<_>) =
        (larger.split(' ').collect(), smaller.split(' ').collect());
    let is_within = |index: usize| match (larger[index].parse::<u8>(), smaller[index].parse::<u8>())
    {
        (Ok(more), Ok(less)) if !SIZES.contains(&larger[index - 1]) => more >= less,
        _ => larger[index] == smaller[index],
    };
    larger.len() == smaller.len() && (0..larger.len()).all(is_within)
}
