//! Tests of `commands::replay`.

use std::path::PathBuf;

use kraftig_checker::commands::replay::models::missing_path;
use kraftig_checker::commands::replay::outcome_of;
use kraftig_checker::runs::{Followed, NotFollowed, Place};
use kraftig_replay::ReplayError;
use kraftig_spec::types::NodeId;

#[test]
fn a_missing_trace_is_a_verdict_and_missing_voters_an_error_of_use() {
    let why = outcome_of(Err(ReplayError::Missing(vec![9]))).unwrap().unwrap_err().why;
    assert!(why.contains("the trace of node 9 is missing"), "{why}");
    let voters = ReplayError::Voters { found: vec![1], voters: vec![1, 2] };
    assert!(outcome_of(Err(voters)).is_err());
}

#[test]
fn proof_and_model_stand_in_for_each_other_only_without_a_deviation() {
    let place = Place { node: NodeId(1), file: PathBuf::new(), line: 1 };
    let path = &Ok(Followed::default());
    let unmapped = &Err(NotFollowed::Unmapped(String::new()));
    let refused = &Err(NotFollowed::NotAllowed { place, why: String::new() });
    for (results, expected) in [
        ([path, unmapped, path], None),
        ([unmapped, path, path], None),
        ([unmapped, unmapped, path], Some("proof")),
        ([path, path, unmapped], Some("lifecycle")),
        ([refused, path, path], Some("proof")),
        ([path, refused, unmapped], Some("quorum")),
    ] {
        let [proof, quorum, lifecycle] = results.map(Clone::clone);
        let results = [("proof", proof), ("quorum", quorum), ("lifecycle", lifecycle)];
        assert_eq!(missing_path(&results).map(|(name, _)| name), expected);
    }
}
