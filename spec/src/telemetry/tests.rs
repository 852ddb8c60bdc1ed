use super::*;
use crate::controller::record::{CLIENT_METRICS_RESOURCE, GROUP_RESOURCE, TOPIC_RESOURCE};
use crate::controller::{ConfigResource, Image};
use crate::types::Uuid;

const MAX_BYTES: usize = 100;

fn client() -> Client {
    Client {
        instance_id: Uuid([7; 16]),
        id: Some("orders".into()),
        software_name: "java".into(),
        software_version: "4.4.0".into(),
        address: "10.0.0.1".into(),
        port: 4711,
    }
}

/// Expressions match only themselves.
fn select(subscriptions: &[(&str, &str, &str)], client: &Client) -> Selection {
    let all: Vec<_> = subscriptions.iter().map(|it| Subscription::new(it.0, it.1, it.2)).collect();
    Selection::new(&all, client, &|regex, text| regex == text)
}

/// Returns an instance that got its selection at time 0, and a valid push.
fn subscribed(interval_ms: &str) -> (Instance, Push) {
    let mut instance = Instance::new(select(&[("*", interval_ms, "")], &client()), 0);
    let push = Push {
        instance_id: client().instance_id,
        subscription_id: instance.get(0).unwrap().id(),
        is_terminating: false,
        compression_type: 4,
        bytes: MAX_BYTES,
    };
    (instance, push)
}

#[test]
fn subscriptions_are_the_resources_of_their_type() {
    let mut image = Image::default();
    for resource_type in [TOPIC_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE] {
        let mut configs = imbl::OrdMap::new();
        configs.insert("metrics".into(), " a, b".into());
        image.configs.insert(ConfigResource { resource_type, name: "s".into() }, configs);
    }
    assert_eq!(Subscription::all(&image), [Subscription::new("a,b", "300000", "")]);
}

#[test]
fn all_patterns_of_a_subscription_must_match() {
    let matches = |patterns: &str| !select(&[("*", "", patterns)], &client()).is_empty();
    assert!(matches(""));
    assert!(matches(&format!("client_instance_id={}", client().instance_id)));
    assert!(matches("client_id = orders, client_source_address=10.0.0.1,client_source_port=4711"));
    assert!(matches("client_software_name=java,client_software_version=4.4.0"));
    assert!(matches("client_id=other,client_id=orders"));
    for patterns in ["client_id=orders,client_source_port=1", "user=orders", "client_id"] {
        assert!(!matches(patterns), "{patterns}");
    }
    assert!(select(&[("*", "", "client_id=")], &Client { id: None, ..client() }).is_empty());
}

#[test]
fn matching_subscriptions_add_up() {
    let all = [("b.,a.", "2000", ""), ("a.,c", "1000", ""), ("d", "100", "client_id=other")];
    let selection = select(&all, &client());
    assert_eq!(selection.prefixes(), ["a.", "b.", "c"]);
    assert_eq!(selection.interval_ms(), 1000);
    assert!(selection.contains("a.x") && !selection.contains("a") && !selection.contains("d"));

    let everything = select(&[("a", "3600000", ""), ("*", "3600000", "")], &client());
    assert_eq!(everything.prefixes(), ["*"]);
    assert!(everything.contains("x"));
    assert_eq!(everything.interval_ms(), 300_000);
    assert!(!select(&[], &client()).contains("x"));
}

#[test]
fn the_id_depends_on_metrics_interval_and_instance() {
    let id = |metrics, interval_ms, client| select(&[(metrics, interval_ms, "")], &client).id();
    let first = id("a,b", "100", client());
    assert_eq!(first, id("b,a", "100", Client { port: 1, ..client() }));
    assert_ne!(first, id("a", "100", client()));
    assert_ne!(first, id("a,b", "101", client()));
    assert_ne!(first, id("a,b", "100", Client { instance_id: Uuid([8; 16]), ..client() }));
}

#[test]
fn only_the_first_push_may_be_early() {
    let (mut instance, push) = subscribed("1000");
    assert_eq!(instance.get(499), Err(Refusal::Throttled));
    assert_eq!(instance.push(&push, MAX_BYTES, 500), Ok(()));
    assert_eq!(instance.push(&push, MAX_BYTES, 1499), Err(Refusal::Throttled));
    assert_eq!(instance.push(&push, MAX_BYTES, 1500), Ok(()));
    assert_eq!(instance.get(2499), Err(Refusal::Throttled));
    assert!(instance.get(2500).is_ok());
}

#[test]
fn another_broker_accepts_a_push_without_a_get() {
    let (first, push) = subscribed("1000");
    assert_eq!(Instance::new(first.selection().clone(), 5).push(&push, MAX_BYTES, 5), Ok(()));
}

#[test]
fn only_an_outdated_client_may_get_its_selection_early() {
    let (instance, valid) = subscribed("1000");
    for (push, refusal, may_get) in [
        (Push { instance_id: Uuid::ZERO, ..valid }, Refusal::InvalidRequest, false),
        (Push { subscription_id: 0, ..valid }, Refusal::UnknownSubscription, true),
        (Push { compression_type: 5, ..valid }, Refusal::UnsupportedCompression, true),
        (Push { compression_type: -1, ..valid }, Refusal::UnsupportedCompression, true),
        (Push { bytes: MAX_BYTES + 1, ..valid }, Refusal::TooLarge, false),
    ] {
        let mut instance = instance.clone();
        assert_eq!(instance.push(&push, MAX_BYTES, 1), Err(refusal));
        assert_eq!(instance.get(2).is_ok(), may_get, "{refusal:?}");
        assert_eq!(instance.get(3), Err(Refusal::Throttled));
    }
}

#[test]
fn a_terminating_push_may_be_early_and_is_the_last() {
    let (mut instance, push) = subscribed("1000");
    assert_eq!(instance.push(&push, MAX_BYTES, 1), Ok(()));
    assert_eq!(instance.push(&Push { is_terminating: true, ..push }, MAX_BYTES, 2), Ok(()));
    for now_ms in [5000, 10_000] {
        assert_eq!(instance.push(&push, MAX_BYTES, now_ms), Err(Refusal::InvalidRequest));
    }
}

#[test]
fn instances_expire_after_three_intervals_or_a_minute() {
    for (interval_ms, is_connected, expiry_ms) in
        [("1000", true, 60_000), ("100000", true, 300_000), ("100000", false, 60_000)]
    {
        let (instance, _) = subscribed(interval_ms);
        assert!(!instance.is_expired(is_connected, expiry_ms - 1));
        assert!(instance.is_expired(is_connected, expiry_ms));
    }
}
