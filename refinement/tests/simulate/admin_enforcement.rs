//! Tests of `cluster::workloads::admin::enforcement`.

use kraftig_refinement::cluster::workloads::admin::Rule;
use kraftig_refinement::cluster::workloads::admin::enforcement::Policy;
use kraftig_wire::ErrorCode;

const OPEN: Policy = Policy { is_allowed: Some(true), rate: None, max_bytes: 4000 };

fn broken(policy: Policy, error: ErrorCode, is_throttled: bool) -> Vec<Rule> {
    let results = policy.judge(error, is_throttled).into_iter();
    results.filter(|(_, holds)| !holds).map(|(rule, _)| rule).collect()
}

#[test]
fn a_probe_is_refused_exactly_if_the_policy_says_so() {
    let (denied, small) =
        (Policy { is_allowed: Some(false), ..OPEN }, Policy { max_bytes: 2000, ..OPEN });
    for (policy, refusal, rule) in [
        (denied, ErrorCode::TOPIC_AUTHORIZATION_FAILED, Rule::AclTakesEffect),
        (small, ErrorCode::MESSAGE_TOO_LARGE, Rule::TopicSettingTakesEffect),
    ] {
        assert!(broken(policy, refusal, false).is_empty());
        assert!(broken(OPEN, ErrorCode::NONE, false).is_empty());
        assert_eq!(broken(policy, ErrorCode::NONE, false), [rule]);
        assert_eq!(broken(OPEN, refusal, false), [rule]);
        assert!(broken(policy, ErrorCode::KAFKA_STORAGE_ERROR, false).is_empty());
    }
}

#[test]
fn a_probe_is_throttled_exactly_if_it_has_a_quota() {
    let limited = Policy { rate: Some(100.0), ..OPEN };
    assert!(broken(limited, ErrorCode::NONE, true).is_empty());
    assert_eq!(broken(limited, ErrorCode::NONE, false), [Rule::QuotaTakesEffect]);
    assert_eq!(broken(OPEN, ErrorCode::NONE, true), [Rule::QuotaTakesEffect]);
}
