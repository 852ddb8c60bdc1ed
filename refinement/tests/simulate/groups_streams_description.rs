//! Tests of `cluster::workloads::groups::streams::description`.

use kraftig_refinement::cluster::workloads::groups::streams::description::Description;
use kraftig_wire::Str;

/// Returns the rule that is broken if these processes have the same task.
fn broken_rule(active: &[&str], standby: &[&str]) -> String {
    let [active, standby] = [active, standby].map(|processes| {
        processes.iter().map(|process| (("topic".into(), 0), Str::from(*process))).collect()
    });
    let description = Description { state: Str::default(), members: 3, active, standby };
    description.check().err().map_or_default(|anomaly| anomaly.rule)
}

#[test]
fn a_task_is_active_once_and_in_no_process_twice() {
    assert_eq!(broken_rule(&["a"], &["b", "c"]), "");
    assert_eq!(broken_rule(&["a", "b"], &[]), "OneOwner");
    assert_eq!(broken_rule(&["a"], &["a"]), "OneRole");
    assert_eq!(broken_rule(&["a"], &["b", "b"]), "OneRole");
}
