//! Queries what the warnings of a producer need to know about its topic.

use std::time::Duration;

use kraftig_client::{Client, To};
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use tokio::time::timeout;

const TOPIC_RESOURCE: i8 = 2;
/// The result only serves a warning, so the records do not wait long for it.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns `retention.ms`, unless the topic keeps its records, or its settings are not visible.
pub(super) async fn retention_ms(client: &Client, topic: &str) -> Option<i64> {
    let resource = DescribeConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.into(),
        configuration_keys: Some(vec!["retention.ms".into(), "cleanup.policy".into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = client.send(To::Any, &request, |_| 0);
    let result = timeout(TIMEOUT, response).await.ok()?.ok()?.results.pop()?;
    let value = |key: &str| result.configs.iter().find(|it| it.name == key)?.value.as_deref();
    let deletes = value("cleanup.policy")?.contains("delete");
    value("retention.ms")?.parse().ok().filter(|ms| deletes && *ms >= 0)
}

pub(super) async fn partition_count(client: &Client, topic: &str) -> Option<usize> {
    let topic = MetadataRequestTopic { name: Some(topic.into()), ..Default::default() };
    let topics = Some(vec![topic]);
    let request =
        MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    let response = client.send(To::Any, &request, |_| 0);
    Some(timeout(TIMEOUT, response).await.ok()?.ok()?.topics.pop()?.partitions.len())
}
