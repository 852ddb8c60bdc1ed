//! `--describe`: prints the partitions and the configuration of topics.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use kraftig_client::{Client, To};
use kraftig_tools_common::client::refuse;
use kraftig_tools_common::java::sort_as_hash_map;
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::describe_configs_response::DescribeConfigsResourceResult as Config;
use kraftig_wire::messages::describe_topic_partitions_request::{
    Cursor, DescribeTopicPartitionsRequest, TopicRequest,
};
use kraftig_wire::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponsePartition as Partition;
use kraftig_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use kraftig_wire::messages::list_partition_reassignments_response::OngoingPartitionReassignment as Reassignment;
use kraftig_wire::messages::metadata_response::MetadataResponseTopic;
use kraftig_wire::{ErrorCode, Str, Uuid};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{name, timeout_ms};

const REASSIGNMENTS_TIMEOUT: Duration = Duration::from_secs(10);

/// The resource type of a topic in requests for configurations.
const TOPIC: i8 = 2;
/// The source of a configuration that is set nowhere.
const DEFAULT_CONFIG: i8 = 5;
/// Number of topics in a request for configurations. Each has a few kilobytes in the response.
const MAX_TOPICS_PER_REQUEST: usize = 1000;

#[derive(Args)]
#[group(skip)]
pub(super) struct Report {
    /// Describe only partitions with missing in-sync replicas
    #[arg(long, conflicts_with_all = ["list", "create", "alter", "delete"])]
    under_replicated_partitions: bool,
    /// Describe only partitions without a running leader
    #[arg(long, conflicts_with_all = ["list", "create", "alter", "delete"])]
    unavailable_partitions: bool,
    /// Describe only partitions with fewer in-sync replicas than min.insync.replicas
    #[arg(long, conflicts_with_all = ["list", "create", "alter", "delete"])]
    under_min_isr_partitions: bool,
    /// Describe only partitions with exactly as many in-sync replicas as min.insync.replicas
    #[arg(long, conflicts_with_all = ["list", "create", "alter", "delete"])]
    at_min_isr_partitions: bool,
    /// Describe only the configuration, and only of topics that override a default
    #[arg(long, conflicts_with_all = [
        "list", "create", "alter", "delete",
        "under_replicated_partitions", "unavailable_partitions", "under_min_isr_partitions", "at_min_isr_partitions",
    ])]
    topics_with_overrides: bool,
    /// Maximum number of partitions in one response of a broker
    #[arg(long, value_name = "COUNT", default_value_t = 2000, value_parser = clap::value_parser!(i32).range(1..))]
    partition_size_limit_per_response: i32,
}

/// A topic with everything that is printed.
struct Topic {
    about: MetadataResponseTopic,
    partitions: Vec<(Partition, Option<Reassignment>)>,
    configs: Vec<Config>,
}

impl Report {
    pub(super) async fn print(
        &self,
        client: &Client,
        topics: Vec<MetadataResponseTopic>,
        is_json: bool,
        out: &mut Output,
    ) -> Result<(), Failure> {
        let mut partitions = self.partitions(client, &topics).await?;
        let mut configs = configs(client, &topics).await?;
        // Only the active controller has them, and partitions matter most while there is none.
        let listed = timeout(REASSIGNMENTS_TIMEOUT, reassignments(client)).await;
        let mut reassignments = listed.unwrap_or_else(|_| {
            out.warn("Warning: No controller responds. Reassignments are not shown, and leaders may be outdated.");
            Ok(BTreeMap::new())
        })?;
        let cluster = client.cluster().await?;
        let running = cluster.brokers.iter().map(|broker| broker.broker_id).collect();
        let mut objects = Vec::new();
        for about in topics {
            let name = about.name.clone().unwrap_or_default();
            let mut partitions = partitions.remove(&name).unwrap_or_default();
            partitions.sort_by_key(|partition| partition.partition_index);
            let with_reassignment = |partition: Partition| {
                let index = partition.partition_index;
                (partition, reassignments.remove(&(name.clone(), index)))
            };
            let topic = Topic {
                partitions: partitions.into_iter().map(with_reassignment).collect(),
                configs: configs.remove(&name).unwrap_or_default(),
                about,
            };
            if is_json {
                objects.extend(self.object(&topic, &running));
            } else {
                self.lines(&topic, &running).into_iter().for_each(|line| out.line(line));
            }
        }
        if is_json {
            out.line(Value::from(objects));
        }
        Ok(())
    }

    /// Returns the partitions of each topic.
    async fn partitions(
        &self,
        client: &Client,
        topics: &[MetadataResponseTopic],
    ) -> Result<BTreeMap<Str, Vec<Partition>>, Failure> {
        let limit = self.partition_size_limit_per_response;
        let mut found: BTreeMap<Str, Vec<Partition>> = BTreeMap::new();
        let mut pending = topics;
        let mut cursor: Option<Cursor> = None;
        while !pending.is_empty() {
            // A topic has at least one partition, so the response cannot contain more topics.
            let (batch, later) = pending.split_at(pending.len().min(limit as usize));
            let topic = |it: &MetadataResponseTopic| TopicRequest { name: name(it).into() };
            let request = DescribeTopicPartitionsRequest {
                topics: batch.iter().map(topic).collect(),
                response_partition_limit: limit,
                cursor: cursor.clone(),
            };
            let response = match client.send(To::Any, &request, |_| 0).await {
                Err(error) if error.is_unsupported() => return Ok(without_elr(topics)),
                response => response?,
            };
            for topic in response.topics {
                refuse(topic.error_code, None)?;
                found.entry(topic.name.unwrap_or_default()).or_default().extend(topic.partitions);
            }
            let next = response.next_cursor.map(|next| Cursor {
                topic_name: next.topic_name,
                partition_index: next.partition_index,
            });
            match &next {
                None => pending = later,
                Some(next) if cursor.as_ref() == Some(next) => {
                    return fail("The broker returns the same partitions again.");
                }
                Some(next) => {
                    let described = pending.partition_point(|it| name(it) < &*next.topic_name);
                    pending = &pending[described..];
                }
            }
            cursor = next;
        }
        Ok(found)
    }

    fn selects_partitions(&self) -> bool {
        self.under_replicated_partitions
            || self.unavailable_partitions
            || self.under_min_isr_partitions
            || self.at_min_isr_partitions
    }

    /// Returns whether the flags select a partition.
    fn selects(
        &self,
        topic: &Topic,
        (partition, reassignment): &(Partition, Option<Reassignment>),
        running: &BTreeSet<i32>,
    ) -> bool {
        let in_sync = partition.isr_nodes.len();
        let has_leader = partition.leader_id >= 0;
        !self.selects_partitions()
            || self.under_replicated_partitions
                && in_sync < replication_factor(partition, reassignment.as_ref())
            || self.unavailable_partitions && !running.contains(&partition.leader_id)
            || self.under_min_isr_partitions && (!has_leader || in_sync < topic.min_isr())
            || self.at_min_isr_partitions && in_sync == topic.min_isr()
    }

    fn lines(&self, topic: &Topic, running: &BTreeSet<i32>) -> Vec<String> {
        let overrides: Vec<String> =
            topic.overrides().map(|it| format!("{}={}", it.name, value(it))).collect();
        let mut lines = Vec::new();
        if !self.selects_partitions() && (!self.topics_with_overrides || !overrides.is_empty()) {
            let id = Some(topic.about.topic_id).filter(|id| *id != Uuid::ZERO);
            lines.push(format!(
                "Topic: {}{}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}",
                name(&topic.about),
                id.map_or_default(|id| format!("\tTopicId: {id}")),
                topic.partitions.len(),
                topic.replication_factor(),
                overrides.join(",")
            ));
        }
        if self.topics_with_overrides {
            return lines;
        }
        let selected = topic.partitions.iter().filter(|it| self.selects(topic, it, running));
        for (partition, reassignment) in selected {
            let leader = match partition.leader_id {
                ..0 => "none".to_owned(),
                id => id.to_string(),
            };
            let moving = reassignment.as_ref().map(|it| {
                let (adding, removing) = (ids(&it.adding_replicas), ids(&it.removing_replicas));
                format!("\tAdding Replicas: {adding}\tRemoving Replicas: {removing}")
            });
            let optional = |brokers: Option<&[i32]>| brokers.map_or("N/A".to_owned(), ids);
            lines.push(format!(
                "\tTopic: {}\tPartition: {}\tLeader: {leader}\tReplicas: {}\tIsr: {}{}\tElr: {}\tLastKnownElr: {}",
                name(&topic.about),
                partition.partition_index,
                ids(&partition.replica_nodes),
                ids(&partition.isr_nodes),
                moving.unwrap_or_default(),
                optional(partition.eligible_leader_replicas.as_deref()),
                optional(partition.last_known_elr.as_deref()),
            ));
        }
        lines
    }

    /// Returns a topic as JSON, or `None` if the flags select nothing of it.
    fn object(&self, topic: &Topic, running: &BTreeSet<i32>) -> Option<Value> {
        let overrides = topic.overrides().map(|it| (it.name.to_string(), value(it).into()));
        let overrides: serde_json::Map<String, Value> = overrides.collect();
        let partition = |(partition, reassignment): &(Partition, Option<Reassignment>)| {
            let reassignment = reassignment.as_ref();
            json!({
                "partition": partition.partition_index,
                "leader": Some(partition.leader_id).filter(|id| *id >= 0),
                "replicas": partition.replica_nodes,
                "isr": partition.isr_nodes,
                "addingReplicas": reassignment.map_or(&[][..], |it| &it.adding_replicas),
                "removingReplicas": reassignment.map_or(&[][..], |it| &it.removing_replicas),
                "elr": partition.eligible_leader_replicas,
                "lastKnownElr": partition.last_known_elr,
            })
        };
        let selected = topic.partitions.iter().filter(|it| self.selects(topic, it, running));
        let partitions: Vec<Value> = selected.map(partition).collect();
        let is_selected = if self.topics_with_overrides {
            !overrides.is_empty()
        } else {
            !self.selects_partitions() || !partitions.is_empty()
        };
        is_selected.then(|| {
            json!({
                "topic": name(&topic.about),
                "topicId": topic.about.topic_id.to_string(),
                "partitionCount": topic.partitions.len(),
                "replicationFactor": topic.replication_factor(),
                "configs": overrides,
                "partitions": partitions,
            })
        })
    }
}

impl Topic {
    /// Returns the configurations that are set for the topic or the brokers.
    fn overrides(&self) -> impl Iterator<Item = &Config> {
        self.configs.iter().filter(|config| config.config_source != DEFAULT_CONFIG)
    }

    fn min_isr(&self) -> usize {
        let config = self.configs.iter().find(|config| &*config.name == "min.insync.replicas");
        config.and_then(|config| value(config).parse().ok()).unwrap_or(1)
    }

    fn replication_factor(&self) -> usize {
        let first = self.partitions.first();
        first.map_or(0, |(partition, it)| replication_factor(partition, it.as_ref()))
    }
}

/// Returns the number of replicas without those that a reassignment is adding.
fn replication_factor(partition: &Partition, reassignment: Option<&Reassignment>) -> usize {
    let changes = |it: &&Reassignment, id| {
        it.adding_replicas.contains(id) || it.removing_replicas.contains(id)
    };
    // The reassignment may have been completed between the two responses.
    match reassignment.filter(|it| partition.replica_nodes.iter().any(|id| changes(it, id))) {
        Some(it) => it.replicas.len().saturating_sub(it.adding_replicas.len()),
        None => partition.replica_nodes.len(),
    }
}

fn value(config: &Config) -> &str {
    config.value.as_deref().unwrap_or("null")
}

fn ids(brokers: &[i32]) -> String {
    brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// Converts the metadata of brokers that do not describe eligible leader replicas (before Kafka
/// 3.8).
fn without_elr(topics: &[MetadataResponseTopic]) -> BTreeMap<Str, Vec<Partition>> {
    let partitions = |topic: &MetadataResponseTopic| {
        let partitions = topic.partitions.iter().map(|it| Partition {
            partition_index: it.partition_index,
            leader_id: it.leader_id,
            replica_nodes: it.replica_nodes.clone(),
            isr_nodes: it.isr_nodes.clone(),
            eligible_leader_replicas: None,
            last_known_elr: None,
            ..Partition::default()
        });
        (topic.name.clone().unwrap_or_default(), partitions.collect())
    };
    topics.iter().map(partitions).collect()
}

async fn configs(
    client: &Client,
    topics: &[MetadataResponseTopic],
) -> Result<BTreeMap<Str, Vec<Config>>, Failure> {
    let resource = |topic: &MetadataResponseTopic| DescribeConfigsResource {
        resource_type: TOPIC,
        resource_name: topic.name.clone().unwrap_or_default(),
        configuration_keys: None,
    };
    let mut configs = BTreeMap::new();
    for topics in topics.chunks(MAX_TOPICS_PER_REQUEST) {
        let resources = topics.iter().map(resource).collect();
        let request = DescribeConfigsRequest { resources, ..DescribeConfigsRequest::default() };
        for mut topic in client.send(To::Any, &request, |_| 0).await?.results {
            refuse(topic.error_code, topic.error_message.as_ref())?;
            sort_as_hash_map(&mut topic.configs, |config| &config.name);
            configs.insert(topic.resource_name, topic.configs);
        }
    }
    Ok(configs)
}

/// Returns all reassignments in progress. As in Kafka, there are none if the client may not list
/// them.
async fn reassignments(client: &Client) -> Result<BTreeMap<(Str, i32), Reassignment>, Failure> {
    let request =
        ListPartitionReassignmentsRequest { timeout_ms: timeout_ms(client), topics: None };
    let response = match client.send(To::Controller, &request, |it| it.error_code).await {
        Err(error) if error.is_unsupported() => return Ok(BTreeMap::new()),
        response => response?,
    };
    if ErrorCode(response.error_code) == ErrorCode::CLUSTER_AUTHORIZATION_FAILED {
        return Ok(BTreeMap::new());
    }
    refuse(response.error_code, response.error_message.as_ref())?;
    let partitions = response.topics.into_iter().flat_map(|topic| {
        let name = topic.name;
        topic.partitions.into_iter().map(move |it| ((name.clone(), it.partition_index), it))
    });
    Ok(partitions.collect())
}
