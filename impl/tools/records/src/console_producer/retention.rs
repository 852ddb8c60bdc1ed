//! Finds out whether a topic would delete a record because of its old timestamp.

use std::time::Duration;

use kraftig_client::{Client, To};
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use tokio::time::timeout;

const TOPIC_RESOURCE: i8 = 2;
/// The result only serves a warning, so the records do not wait long for it.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns `retention.ms`, unless the topic keeps its records, or the user may not see its settings.
pub(super) async fn of_topic(client: &Client, topic: &str) -> Option<i64> {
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
