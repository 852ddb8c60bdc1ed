//! Tests of `commands::replay`.

use kraftig_checker::commands::replay::outcome_of;
use kraftig_replay::ReplayError;

#[test]
fn a_missing_trace_is_a_verdict_and_missing_voters_an_error_of_use() {
    let why = outcome_of(Err(ReplayError::Missing(vec![9]))).unwrap().unwrap_err().why;
    assert!(why.contains("the trace of node 9 is missing"), "{why}");
    let voters = ReplayError::Voters { found: vec![1], voters: vec![1, 2] };
    assert!(outcome_of(Err(voters)).is_err());
}
