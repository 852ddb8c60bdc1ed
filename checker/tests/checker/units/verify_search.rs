//! Tests of `commands::verify::search`.

use kraftig_checker::commands::verify::plan::{Purpose, Search};
use kraftig_checker::commands::verify::search::{Explored, row};
use kraftig_checker::report::{Subject, Verdict};
use kraftig_engine::End;

/// Returns the result of a search with a verdict, and whether it prevents a clean one.
fn result_of(name: &'static str, purpose: Purpose) -> (&'static str, bool) {
    let explored = Explored {
        subject: Subject::default(),
        verdict: Verdict::new(name, "", 0),
        count: 1,
        end: Some(End::Time),
        counterexamples: Vec::new(),
    };
    let row = row(&Search::parse("check quorum --nodes 3", purpose), &explored);
    (row.outcome.name(), row.problem.is_some())
}

#[test]
fn only_an_additional_search_may_be_incomplete() {
    assert_eq!(result_of("partial", Purpose::Additional), ("partial", false));
    assert_eq!(result_of("partial", Purpose::Required), ("partial", true));
    assert_eq!(result_of("partial", Purpose::KnownBug), ("partial", true));
    assert_eq!(result_of("violated", Purpose::Additional), ("violated", true));
    assert_eq!(result_of("vacuous", Purpose::Additional), ("vacuous", true));
}

#[test]
fn a_known_bug_must_be_found() {
    assert_eq!(result_of("violated", Purpose::KnownBug), ("found", false));
    assert_eq!(result_of("clean", Purpose::KnownBug), ("missed", true));
}
