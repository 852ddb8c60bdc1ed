//! Changes of configurations, quotas and credentials by administrators.

use kraftig_log::bootstrap;
use kraftig_server::Node;
use kraftig_wire::messages::MetadataRecord;
use kraftig_wire::messages::alter_client_quotas_request::{
    self as quotas, AlterClientQuotasRequest,
};
use kraftig_wire::messages::alter_configs_request::{self as all, AlterConfigsRequest};
use kraftig_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialUpsertion,
};
use kraftig_wire::messages::config_record::ConfigRecord;
use kraftig_wire::messages::describe_client_quotas_request::DescribeClientQuotasRequest;
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use kraftig_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use kraftig_wire::messages::list_config_resources_request::ListConfigResourcesRequest;
use kraftig_wire::{ErrorCode, Str};

use crate::client::Client;
use crate::directories::produce;
use crate::requests::create;
use crate::{BROKER, CONTROLLER, connect, format, fresh, start};

const TOPIC: i8 = 2;
const NODE: i8 = 4;
const LOGGERS: i8 = 8;
const METRICS: i8 = 16;
const GROUP: i8 = 32;

/// Returns a change that sets or deletes a configuration.
fn change(kind: i8, name: &str, key: &str, value: Option<&str>) -> AlterConfigsResource {
    let config = AlterableConfig {
        name: Str::from(key),
        config_operation: i8::from(value.is_none()),
        value: value.map(Str::from),
    };
    AlterConfigsResource {
        resource_type: kind,
        resource_name: Str::from(name),
        configs: vec![config],
    }
}

/// Changes configurations. Returns the error and the message of each resource.
async fn alter(
    client: &mut Client,
    resources: Vec<AlterConfigsResource>,
) -> Vec<(ErrorCode, Option<Str>)> {
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let responses = client.call(1, &request).await.responses.into_iter();
    responses.map(|one| (ErrorCode(one.error_code), one.error_message)).collect()
}

/// Returns a value and its source.
async fn describe(client: &mut Client, kind: i8, name: &str, key: &str) -> (Option<Str>, i8) {
    let resource = DescribeConfigsResource {
        resource_type: kind,
        resource_name: Str::from(name),
        configuration_keys: Some(vec![Str::from(key)]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let mut results = client.call(4, &request).await.results;
    let config = results[0].configs.pop();
    config.map_or((None, 0), |config| (config.value, config.config_source))
}

async fn with_topic(more: &[(&str, &str)]) -> (tempfile::TempDir, Node, Client) {
    let (dir, node) = fresh(more).await;
    let mut client = connect(&node, BROKER).await;
    client.call(7, &create(&["t"], 1)).await;
    (dir, node, client)
}

const FINE: (ErrorCode, Option<Str>) = (ErrorCode::NONE, None);
const SIZE: &str = "max.message.bytes";

/// An acknowledged change applies to the next request.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_takes_effect_at_once_and_stays() {
    let (dir, node, mut client) = with_topic(&[]).await;
    let too_large = ErrorCode::MESSAGE_TOO_LARGE;
    let key = "message.max.bytes";
    // The more specific setting takes precedence.
    for (change, error, shown) in [
        (change(TOPIC, "t", SIZE, Some("20")), too_large, ("20", 1)),
        (change(TOPIC, "t", SIZE, None), ErrorCode::NONE, ("1048588", 5)),
        (change(NODE, "", key, Some("21")), too_large, ("21", 3)),
        (change(NODE, "1", key, Some("2000")), ErrorCode::NONE, ("2000", 2)),
        (change(NODE, "1", key, None), too_large, ("21", 3)),
        (change(TOPIC, "t", SIZE, Some("3000")), ErrorCode::NONE, ("3000", 1)),
    ] {
        assert_eq!(alter(&mut client, vec![change]).await, [FINE]);
        assert_eq!(produce(&mut client, 0).await.0, error, "{shown:?}");
        let shown = (Some(Str::from(shown.0)), shown.1);
        assert_eq!(describe(&mut client, TOPIC, "t", SIZE).await, shown);
    }
    node.stop().await;
    let node = start(dir.path(), &[]).await;
    let mut client = connect(&node, BROKER).await;
    assert_eq!(describe(&mut client, TOPIC, "t", SIZE).await, (Some(Str::from("3000")), 1));
    assert_eq!(describe(&mut client, NODE, "1", key).await, (Some(Str::from("21")), 3));
    // This replaces all configurations of the topic.
    let config = all::AlterableConfig { name: Str::from("flush.ms"), value: Some(Str::from("9")) };
    let resource = all::AlterConfigsResource {
        resource_type: TOPIC,
        resource_name: Str::from("t"),
        configs: vec![config],
    };
    let request = AlterConfigsRequest { resources: vec![resource], validate_only: false };
    for version in 0..=2 {
        let response = client.call(version, &request).await.responses.remove(0);
        assert_eq!((response.error_code, response.error_message), (0, None), "version {version}");
    }
    assert_eq!(describe(&mut client, TOPIC, "t", SIZE).await, (Some(Str::from("21")), 3));
    node.stop().await;
}

/// The metadata log of Kafka 3.9 may contain them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn configurations_that_kafka_4_removed_are_shown_and_can_be_deleted() {
    let dir = tempfile::tempdir().unwrap();
    format(dir.path());
    let old = [
        (TOPIC, "t", "message.downconversion.enable", 1),
        (NODE, "", "log.message.downconversion.enable", 3),
        (NODE, "1", "log.message.timestamp.difference.max.ms", 2),
    ];
    let mut records = bootstrap::read(dir.path()).unwrap().unwrap();
    // The valid range of this key has changed.
    let illegal = (NODE, "", "log.segment.bytes", 0);
    records.extend(old.iter().chain([&illegal]).map(|&(resource_type, resource_name, name, _)| {
        MetadataRecord::Config(ConfigRecord {
            resource_type,
            resource_name: resource_name.into(),
            name: name.into(),
            value: Some("1".into()),
        })
    }));
    bootstrap::write(dir.path(), &records, 0).unwrap();
    let node = start(dir.path(), &[]).await;
    let mut client = connect(&node, BROKER).await;
    client.call(7, &create(&["t"], 1)).await;
    for (kind, name, key, source) in old {
        assert_eq!(describe(&mut client, kind, name, key).await, (None, source), "{key}");
        let other = if kind == TOPIC { "retention.ms" } else { "log.retention.ms" };
        let changed = alter(&mut client, vec![change(kind, name, other, Some("7000"))]).await;
        assert_eq!(changed, [FINE], "{key}");
        assert_eq!(alter(&mut client, vec![change(kind, name, key, None)]).await, [FINE]);
        assert_eq!(describe(&mut client, kind, name, key).await, (None, 0), "{key}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn configurations_are_described_with_documentation() {
    let (_dir, node, mut client) = with_topic(&[]).await;
    for (kind, name, key, text) in [
        (
            NODE,
            "1",
            "log.segment.bytes",
            Some("Maximum size of a segment. Topic: `segment.bytes`."),
        ),
        (TOPIC, "t", "segment.bytes", Some("Maximum size of a segment.")),
        (TOPIC, "t", "preallocate", Some("Segments are not preallocated.")),
        (
            GROUP,
            "g",
            "consumer.session.timeout.ms",
            Some("Session timeout of members (consumer protocol)."),
        ),
        (METRICS, "m", "interval.ms", Some("Has no effect on this node.")),
        (LOGGERS, "1", "kraftig_server.api", Some("")),
    ] {
        for include_documentation in [true, false] {
            let resource = DescribeConfigsResource {
                resource_type: kind,
                resource_name: Str::from(name),
                configuration_keys: Some(vec![Str::from(key)]),
            };
            let request = DescribeConfigsRequest {
                resources: vec![resource],
                include_documentation,
                ..Default::default()
            };
            let config = client.call(4, &request).await.results.remove(0).configs.remove(0);
            let text = text.filter(|_| include_documentation || kind == LOGGERS);
            assert_eq!(config.documentation.as_deref(), text, "{key}");
        }
    }
    node.stop().await;
}

/// The broker handles some of the resources, the controller the others.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_resource_is_answered_in_its_place() {
    let (_dir, node, mut client) = with_topic(&[]).await;
    let changes = || {
        vec![
            change(TOPIC, "nope", SIZE, Some("1")),
            change(LOGGERS, "1", "kraftig_server.api", Some("WARN")),
            change(NODE, "1", "broker.rack", Some("a")),
            change(TOPIC, "t", SIZE, Some("70")),
            change(NODE, "7", "log.retention.ms", Some("1")),
        ]
    };
    let errors: Vec<_> = alter(&mut client, changes()).await.into_iter().map(|one| one.0).collect();
    let (unknown, invalid) = (ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::INVALID_REQUEST);
    assert_eq!(errors, [unknown, ErrorCode::NONE, invalid, ErrorCode::NONE, invalid]);
    let level = describe(&mut client, LOGGERS, "1", "kraftig_server.api").await;
    assert_eq!(level, (Some(Str::from("WARN")), 6));
    let unset = change(LOGGERS, "1", "kraftig_server.api", None);
    // A controller handles both, but does not know the keys of a broker.
    let mut controller = connect(&node, CONTROLLER).await;
    let removed = change(TOPIC, "t", SIZE, None);
    assert_eq!(alter(&mut controller, vec![unset, removed]).await, [FINE, FINE]);
    let level = describe(&mut client, LOGGERS, "1", "kraftig_server.api").await;
    assert_eq!(level, (Some(Str::from("INFO")), 6));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limits_of_connections_follow_the_configuration() {
    let (_dir, node, mut client) = with_topic(&[]).await;
    let key = "max.connections.per.ip";
    assert_eq!(alter(&mut client, vec![change(NODE, "1", key, Some("1"))]).await, [FINE]);
    // The connection is closed without a response.
    assert!(connect(&node, BROKER).await.receive().await.is_none());
    assert_eq!(alter(&mut client, vec![change(NODE, "1", key, None)]).await, [FINE]);
    connect(&node, BROKER).await.call(7, &create(&["u"], 1)).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quotas_credentials_and_subscriptions_are_returned() {
    let (_dir, node, mut client) = with_topic(&[]).await;
    let user = |name: &str| quotas::EntityData {
        entity_type: Str::from_static("user"),
        entity_name: Some(Str::from(name)),
    };
    let rate = quotas::OpData {
        key: Str::from_static("producer_byte_rate"),
        value: 1024.0,
        remove: false,
    };
    let entry = |name| quotas::EntryData { entity: vec![user(name)], ops: vec![rate.clone()] };
    let request =
        AlterClientQuotasRequest { entries: vec![entry("alice"), entry("")], validate_only: false };
    let entries = client.call(1, &request).await.entries;
    let errors: Vec<i16> = entries.iter().map(|entry| entry.error_code).collect();
    assert_eq!(errors, [0, ErrorCode::INVALID_REQUEST.0]);
    let found = client.call(1, &DescribeClientQuotasRequest::default()).await.entries.unwrap();
    assert_eq!((found.len(), found[0].values[0].value), (1, 1024.0));

    let upsertion = ScramCredentialUpsertion {
        name: Str::from_static("alice"),
        mechanism: 2,
        iterations: 4096,
        ..ScramCredentialUpsertion::default()
    };
    let request =
        AlterUserScramCredentialsRequest { upsertions: vec![upsertion], ..Default::default() };
    assert_eq!(client.call(0, &request).await.results[0].error_code, 0);
    let all = DescribeUserScramCredentialsRequest::default();
    let found = client.call(0, &all).await.results.remove(0);
    let info = &found.credential_infos[0];
    assert_eq!((&*found.user, info.mechanism, info.iterations), ("alice", 2, 4096));

    let interval = change(METRICS, "latency", "interval.ms", Some("9000"));
    assert_eq!(alter(&mut client, vec![interval]).await, [FINE]);
    let mut types = Vec::new();
    for version in 0..=1 {
        let listed = client.call(version, &ListConfigResourcesRequest::default()).await;
        let found = listed.config_resources.iter().map(|one| one.resource_type);
        types.push(found.collect::<Vec<_>>());
    }
    assert_eq!(types, [vec![METRICS], vec![METRICS, LOGGERS, NODE, TOPIC]]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_store_is_checked_when_its_path_is_set_again() {
    let store = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&store, include_bytes!("../../../security/tests/data/node.pem")).unwrap();
    let (key, path) = ("listener.name.tls.ssl.keystore.location", store.path().to_str().unwrap());
    let (_dir, node) = fresh(&[
        ("listeners", "PLAINTEXT://127.0.0.1:0,TLS://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
        ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,TLS:SSL,CONTROLLER:PLAINTEXT"),
        ("ssl.keystore.type", "PEM"),
        (key, path),
    ])
    .await;
    let mut client = connect(&node, BROKER).await;
    let reload = || vec![change(NODE, "1", key, Some(path))];
    assert_eq!(alter(&mut client, reload()).await[0].0, ErrorCode::NONE);
    std::fs::write(&store, "damaged").unwrap();
    let (error, message) = alter(&mut client, reload()).await.remove(0);
    assert_ne!(error, ErrorCode::NONE);
    assert!(message.as_ref().is_some_and(|text| text.contains("no certificate")), "{message:?}");
    node.stop().await;
}
