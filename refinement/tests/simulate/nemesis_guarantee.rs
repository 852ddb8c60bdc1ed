//! Tests of `cluster::nemesis::guarantee`.

use std::collections::BTreeSet;

use kraftig_refinement::cluster::nemesis::damage::Cost;
use kraftig_refinement::cluster::nemesis::guarantee::Guarantee;

fn with_limit(limit: usize) -> Guarantee {
    Guarantee {
        at_risk: vec![1, 2, 3],
        replaceable: vec![2, 3],
        limit,
        harmed: BTreeSet::new(),
        damaged: Vec::new(),
        unreliable: None,
    }
}

#[test]
fn a_broker_that_has_lost_records_counts_until_it_has_recovered() {
    let mut guarantee = with_limit(1);
    assert!(guarantee.admit_loss(1));
    assert!(guarantee.admit_loss(1));
    assert!(!guarantee.admit_loss(2));
    guarantee.recover(1);
    assert!(guarantee.admit_loss(2));
}

#[test]
fn a_new_disk_counts_even_if_all_records_are_flushed() {
    let mut guarantee = with_limit(1);
    assert!(!guarantee.admit_replacement(1));
    assert!(guarantee.admit_replacement(2));
    assert!(!guarantee.admit_loss(1));
    guarantee.at_risk.clear();
    assert!(guarantee.admit_loss(1));
    assert!(!guarantee.admit_replacement(3));
}

#[test]
fn damage_leaves_the_other_copies_intact() {
    let mut guarantee = with_limit(1);
    guarantee.add_damage(1, "t-0".to_owned(), Cost::SharedRecords);
    assert!(!guarantee.covers_damage(1, "t-1") && !guarantee.covers_damage(2, "t-0"));
    assert!(!guarantee.admit_replacement(2));
    assert!(guarantee.covers_damage(2, "t-1"));
    guarantee.add_damage(2, "t-1".to_owned(), Cost::LaterRecords);
    guarantee.recover(2);
    assert!(!guarantee.admit_loss(3) && !guarantee.covers_damage(3, "t-2"));
}

#[test]
fn controllers_do_not_count() {
    assert!(with_limit(0).admit_loss(4));
}
