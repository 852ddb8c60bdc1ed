//! Tests of `commands::verify::summary`.

use kraftig_checker::commands::verify::row::{Outcome, Row};
use kraftig_checker::commands::verify::summary::verdict;

fn status(outcomes: &[(Outcome, bool)], is_interrupted: bool) -> u8 {
    let row = |(outcome, has_problem): &(Outcome, bool)| Row {
        problem: has_problem.then(String::new),
        ..Row::new("quorum", "safety", *outcome, String::new())
    };
    verdict(&outcomes.iter().map(row).collect::<Vec<_>>(), 3, None, is_interrupted).status
}

#[test]
fn the_worst_problem_is_the_verdict() {
    let additional = [(Outcome::Complete, false), (Outcome::Partial, false)];
    assert_eq!((status(&additional, false), status(&additional, true)), (0, 3));
    let problems = [(Outcome::LeftOut, true), (Outcome::Vacuous, true), (Outcome::Missed, true)];
    assert_eq!([1, 2, 3].map(|count| status(&problems[..count], false)), [3, 4, 1]);
    assert_eq!(status(&problems, true), 1);
}

#[test]
fn an_injected_bug_that_is_not_found_is_vacuous() {
    let status = |is_interrupted| verdict(&[], 3, Some("stores-no-vote"), is_interrupted).status;
    assert_eq!([false, true].map(status), [4, 3]);
}
