//! Tests of reports on a running node.

use kraftig_spec::controller::record::GROUP_RESOURCE;
use kraftig_spec::partition::{Isolation, Reader};
use kraftig_wire::batch::{BatchBuilder, batches};
use kraftig_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kraftig_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};

use super::*;
use crate::dev::DevDirectory;
use crate::net::client::{ClientOptions, Connection, SharedSecurity};
use crate::{Node, ServerOptions};

/// Returns records with three deliveries.
pub(super) fn acquired(first: i64, last: i64) -> Acquired {
    serde_json::from_value(serde_json::json!({ "first": first, "last": last, "count": 3 })).unwrap()
}

/// Creates the topics `jobs`, with the records `a` to `c` in partition 1, and `dlq.closed`.
async fn create_topics(connection: &Connection) -> TopicId {
    let topic = |name: &str| CreatableTopic {
        name: name.into(),
        num_partitions: 2,
        replication_factor: 1,
        ..CreatableTopic::default()
    };
    let topics = vec![topic("jobs"), topic("dlq.closed")];
    let create = CreateTopicsRequest { topics, timeout_ms: 30_000, validate_only: false };
    let created = connection.send(&create).await.unwrap().topics;
    let topic_id = created.iter().find(|topic| &*topic.name == "jobs").unwrap().topic_id;
    let mut batch = BatchBuilder::new(0, -1, now_ms());
    for value in [b"a", b"b", b"c"] {
        batch.push(None, Some(value));
    }
    let partition_data = vec![PartitionProduceData { index: 1, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "jobs".into(), topic_id, partition_data }];
    let produce =
        ProduceRequest { transactional_id: None, acks: -1, timeout_ms: 30_000, topic_data };
    let response = connection.send(&produce).await.unwrap();
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    TopicId(topic_id)
}

/// Raises the feature levels to those that have dead letters.
async fn upgrade(connection: &Connection) {
    for (feature, max_version_level) in [("metadata.version", 33), ("share.version", 2)] {
        let update = FeatureUpdateKey {
            feature: feature.into(),
            max_version_level,
            upgrade_type: 1,
            ..FeatureUpdateKey::default()
        };
        let request = UpdateFeaturesRequest {
            timeout_ms: 30_000,
            feature_updates: vec![update],
            ..UpdateFeaturesRequest::default()
        };
        assert_eq!(connection.send(&request).await.unwrap().error_code, 0);
    }
}

async fn configure(connection: &Connection, group: &str, topic: &str, copies: &str) {
    let configs = [("topic.name", topic), ("copy.record.enable", copies)].map(|(name, value)| {
        AlterableConfig {
            name: format!("errors.deadletterqueue.{name}").into(),
            config_operation: 0,
            value: Some(value.into()),
        }
    });
    let resources = vec![AlterConfigsResource {
        resource_type: GROUP_RESOURCE,
        resource_name: group.into(),
        configs: configs.into(),
    }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    assert_eq!(connection.send(&request).await.unwrap().responses[0].error_code, 0);
}

/// Returns the value and the values of the headers of each record in a partition.
fn read(broker: &Broker, topic: &str, index: i32) -> Vec<String> {
    let partition = broker.replicas.find(TopicRef::Name(topic), index).unwrap();
    let reader = Reader { isolation: Isolation::Uncommitted, may_follow: false };
    let slice = partition.read(0, -1, 1 << 20, true, reader).unwrap().slice;
    let mut lines = Vec::new();
    for batch in batches(slice.map_or_default(|slice| slice.read().unwrap())) {
        for record in batch.unwrap().records(1 << 20).unwrap().iter().map(Result::unwrap) {
            let parts = [record.value].into_iter().chain(record.headers.iter().map(|it| it.value));
            let parts = parts.map(|part| String::from_utf8_lossy(part.unwrap_or(b"-")));
            lines.push(parts.collect::<Vec<_>>().join(" "));
        }
    }
    lines
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_letters_go_only_to_topics_that_accept_them() {
    let keys = [("errors.deadletterqueue.auto.create.topics.enable", "true")];
    let (_directory, config) = DevDirectory::create(&keys).unwrap();
    let node = Node::start(config, ServerOptions::default()).await.unwrap();
    let broker = node.services().upgrade().unwrap().broker.clone();
    let at = node.address("PLAINTEXT").unwrap();
    let options = ClientOptions {
        connect_timeout: Duration::from_mins(1),
        ..ClientOptions::of(&broker.config, &SharedSecurity::default())
    };
    let connection = Connection::open(&at.ip().to_string(), at.port(), &options).await.unwrap();
    upgrade(&connection).await;
    let jobs = create_topics(&connection).await;
    configure(&connection, "copies", "dlq.jobs", "true").await;
    configure(&connection, "headers", "dlq.jobs", "false").await;
    configure(&connection, "refused", "dlq.closed", "true").await;

    let letters = DeadLetters::new(broker.clone());
    for (group, records, cause) in [
        ("copies", acquired(1, 2), Cause::Rejected),
        ("headers", acquired(0, 0), Cause::DeliveryLimit),
        ("refused", acquired(0, 1), Cause::Rejected),
    ] {
        letters
            .report(&Key::new(group.into(), jobs, 1), Queued::now(records, cause), &mut None)
            .await;
    }
    let expected = [
        "b jobs 1 1 copies 3 Offset rejected by client.",
        "c jobs 1 2 copies 3 Offset rejected by client.",
        "- jobs 1 0 headers 3 Offset delivery count exceeded the threshold.",
    ];
    assert_eq!(read(&broker, "dlq.jobs", 0), expected);
    assert_eq!(read(&broker, "dlq.closed", 1), [""; 0]);
    assert_eq!((letters.figures().written, letters.figures().lost), (3, 2));
    node.stop().await;
}
