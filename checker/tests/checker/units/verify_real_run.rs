//! Tests of `commands::verify::real_run`.

use std::path::PathBuf;

use kraftig_checker::commands::verify::real_run::{is_repeated, lacking_event, path_rows};
use kraftig_checker::runs::{Followed, NotFollowed, Place};
use kraftig_spec::model::lifecycle::ActionKind as Broker;
use kraftig_spec::types::NodeId;

fn results(followed: Result<Followed, NotFollowed>) -> Vec<(&'static str, bool)> {
    let rows = path_rows("quorum path", followed, 3);
    rows.iter().map(|row| (row.outcome.name(), row.problem.is_some())).collect()
}

#[test]
fn only_a_run_that_was_followed_to_its_end_is_accepted() {
    let kinds = [("vote", 2), ("snapshot", 0)].into();
    let followed = Followed { steps: 2, kinds, ..Followed::default() };
    assert_eq!(results(Ok(followed)), [("accepted", false), ("left out", false), ("note", false)]);
    assert_eq!(results(Ok(Followed::default())), [("vacuous", true), ("note", false)]);
    assert_eq!(results(Err(NotFollowed::Unmapped(String::new()))), [("left out", true)]);
    let place = Place { node: NodeId(1), file: PathBuf::new(), line: 1 };
    let refusal = NotFollowed::NotAllowed { place, why: String::new() };
    assert_eq!(results(Err(refusal)), [("refused", true)]);
}

#[test]
fn kinds_without_a_mapping_and_notes_have_their_own_rows() {
    let kinds = [("vote", 2), ("snapshot", 0)].into();
    let (unmapped, notes) = (vec!["snapshot"], vec![String::new()]);
    let followed = Followed { steps: 2, kinds, unmapped, notes, ..Followed::default() };
    let expected = [("accepted", false), ("not mapped", false), ("note", false), ("note", false)];
    assert_eq!(results(Ok(followed)), expected);
}

#[test]
fn a_path_must_have_the_events_of_the_scenario() {
    let mut path = Followed { model: "quorum", steps: 1, ..Followed::default() };
    assert_eq!([2, 3].map(|nodes| lacking_event(&path, nodes)), [None, Some("Vote")]);
    path.model = "lifecycle";
    assert_eq!(lacking_event(&path, 1), Some("completed controlled shutdown"));
    path.controlled_shutdowns = 1;
    assert_eq!(lacking_event(&path, 1), Some("crash"));
    path.kinds.insert(Broker::Kill.name(), 1);
    assert_eq!([2, 3].map(|nodes| lacking_event(&path, nodes)), [None, Some("failover")]);
    path.kinds.insert(Broker::Failover.name(), 1);
    assert_eq!(lacking_event(&path, 3), Some("return to the ISR"));
}

#[test]
fn a_run_without_a_mapping_is_repeated_unless_it_deviates() {
    let place = Place { node: NodeId(1), file: PathBuf::new(), line: 1 };
    let refusal = NotFollowed::NotAllowed { place, why: String::new() };
    let mut rows = path_rows("quorum path", Err(NotFollowed::Unmapped(String::new())), 3);
    assert!(is_repeated(&rows));
    rows.extend(path_rows("proof path", Err(refusal), 3));
    assert!(!is_repeated(&rows));
}
