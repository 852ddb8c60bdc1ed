//! Tests of `cluster::workloads::groups::streams`.

use kraftig_refinement::cluster::workloads::groups::streams::check_partitions;

#[test]
fn an_internal_topic_has_a_partition_for_each_task() {
    let broken_rule = |count| check_partitions("topic", count).err().map_or_default(|it| it.rule);
    let rule = "InternalTopicsAreCreated";
    assert_eq!([1, 2, 3].map(broken_rule), [rule, "", rule]);
}
