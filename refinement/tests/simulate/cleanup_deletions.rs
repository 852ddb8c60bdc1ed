//! Tests of `cluster::workloads::cleanup::deletions`.

use std::time::Duration;

use kraftig_refinement::cluster::workloads::cleanup::deletions::Deletions;

#[test]
fn a_deletion_binds_its_broker_and_all_later_leaders() {
    let at = Duration::from_secs;
    let mut deletions = Deletions::default();
    deletions.add(60, 1, at(2));
    deletions.served_in(3, 1, at(1));
    deletions.served_in(4, 2, at(3));
    assert!(deletions.check(0, 2, Some(4), at(3)).is_ok(), "node 1 may lead a later epoch");

    deletions.served_in(5, 1, at(3));
    assert!(deletions.check(59, 1, None, at(4)).is_err());
    assert!(deletions.check(59, 2, Some(6), at(4)).is_err());
    assert!(deletions.check(60, 2, Some(6), at(4)).is_ok());
    assert!(deletions.check(0, 2, Some(4), at(4)).is_ok(), "a deposed leader");
    assert!(deletions.check(0, 3, None, at(4)).is_ok(), "a follower");
    assert!(deletions.check(0, 1, Some(5), at(1)).is_ok(), "an earlier request");
}
