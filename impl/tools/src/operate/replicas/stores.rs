//! Finds the brokers that must not receive replicas of tiered topics. Without the store of the
//! others, a replica cannot begin at its leader's local start, so its move would never complete.

use std::collections::BTreeSet;

use kraftig_client::{Client, To};
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_wire::Str;
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::describe_configs_response::DescribeConfigsResult;
use kraftig_wire::messages::describe_tiering_request::DescribeTieringRequest;

use crate::common::throttles::{BROKER, TOPIC};
use crate::common::words::{choose, subject};
use crate::operate::survey::tiering::{described, with_other_store};

/// Maximum number of topics in one request.
const MAX_TOPICS: usize = 1000;

/// Both are empty unless a cluster has tiered topics, and brokers without their store.
#[derive(Default)]
pub(crate) struct Stores {
    /// The brokers with no store, with another one, or with one that they have never reached.
    pub(super) lacking: Vec<i32>,
    /// The topics that are tiered, or whose configuration the user may not see.
    pub(super) tiered: BTreeSet<Str>,
}

impl Stores {
    /// Queries the `running` brokers. One that denies the request counts as having the store.
    pub(crate) async fn read(
        client: &Client,
        running: &BTreeSet<i32>,
        topics: &[Str],
    ) -> Result<Self, Failure> {
        let (mut lacking, mut storages, mut is_used) = (BTreeSet::new(), Vec::new(), false);
        let request = DescribeTieringRequest { max_partitions: 0, ..Default::default() };
        for &id in running {
            let is_enabled = match client.send(To::Node(id), &request, |it| it.error_code).await {
                Ok(response) if response.error_code != 0 => None,
                Ok(response) => {
                    if response.store_error.is_some() && response.marker.is_zero() {
                        lacking.insert(id);
                    }
                    storages.push(described(id, &response));
                    Some(response.is_enabled)
                }
                // Kafka shows whether it has a store, but not which one.
                Err(error) if error.is_unsupported() => {
                    let (key, names) =
                        ("remote.log.storage.system.enable", [id.to_string().into()]);
                    describe(client, To::Node(id), BROKER, &names, key)
                        .await?
                        .first()
                        .and_then(flag)
                }
                Err(error) => {
                    return fail(format!("Cannot query the store of broker {id}. {error}"));
                }
            };
            is_used |= is_enabled == Some(true);
            lacking.extend((is_enabled == Some(false)).then_some(id));
        }
        lacking.extend(with_other_store(&storages));
        let mut tiered = BTreeSet::new();
        if is_used && !lacking.is_empty() {
            for names in topics.chunks(MAX_TOPICS) {
                let mut all =
                    describe(client, To::Any, TOPIC, names, "remote.storage.enable").await?;
                all.retain(|it| flag(it) != Some(false));
                tiered.extend(all.into_iter().map(|it| it.resource_name));
            }
        }
        if tiered.is_empty() {
            return Ok(Self::default());
        }
        Ok(Self { lacking: lacking.into_iter().collect(), tiered })
    }

    /// Whether a broker may receive a replica of a topic.
    pub(crate) fn allows(&self, broker: i32, topic: &Str) -> bool {
        !(self.lacking.contains(&broker) && self.tiered.contains(topic))
    }

    pub(crate) fn warn(&self, out: &Output) {
        if !self.lacking.is_empty() {
            out.warn(format!(
                "Warning: {} {} no replicas of tiered topics, because the store there is missing, unreachable or not that of the others. Correct kraftig.remote.storage.url or the settings of Kafka's plugin, and restart.",
                subject("Broker", &self.lacking),
                choose(self.lacking.len(), "gets", "get"),
            ));
        }
    }
}

/// Returns one key of each resource.
async fn describe(
    client: &Client,
    to: To<'_>,
    resource_type: i8,
    names: &[Str],
    key: &'static str,
) -> Result<Vec<DescribeConfigsResult>, Failure> {
    let resource = |name: &Str| DescribeConfigsResource {
        resource_type,
        resource_name: name.clone(),
        configuration_keys: Some(vec![Str::from_static(key)]),
    };
    let resources = names.iter().map(resource).collect();
    let request = DescribeConfigsRequest { resources, ..Default::default() };
    Ok(client.send(to, &request, |_| 0).await?.results)
}

/// Returns whether that key is true, or `None` for an error.
fn flag(result: &DescribeConfigsResult) -> Option<bool> {
    let value = result.configs.first().and_then(|it| it.value.as_deref()).unwrap_or_default();
    (result.error_code == 0).then(|| value.trim().eq_ignore_ascii_case("true"))
}
