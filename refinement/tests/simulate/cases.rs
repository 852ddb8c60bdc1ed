//! Tests of `cluster::cases`.

use std::collections::BTreeSet;

use kraftig_refinement::cluster::cases::{names, take, with_excuse};
use kraftig_refinement::cluster::run::Rule;
use kraftig_replay::{Cases, RuleCases};

#[test]
fn each_rule_has_a_name_of_its_own() {
    let names = names();
    assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len());
    assert!(names.iter().any(|name| name == "EpochsIncrease (groups)"));
}

#[test]
fn an_excused_case_counts_whatever_its_result_is() {
    take();
    for holds in [false, true] {
        assert_eq!(Rule::Starts.require(holds, String::new).is_ok(), holds);
        assert!(Rule::Starts.require_unless(Some("a"), holds, String::new).is_ok());
        assert!(with_excuse(Some("b"), || Rule::Starts.require(holds, String::new)).is_ok());
    }
    let excused = [("a".to_owned(), 2), ("b".to_owned(), 2)].into();
    assert_eq!(take().get("Starts"), RuleCases { checked: 2, excused });
    assert_eq!(take(), Cases::default());
}
