//! Queries the nodes of a survey for the other parts of a report. All requests run concurrently,
//! so a node or a disk that does not respond costs only its own parts.

use std::collections::BTreeMap;
use std::env::consts::{ARCH, OS};

use futures_util::future::join_all;
use kraftig_client::{ConnectionError, HostPort};
use kraftig_spec::controller::record::{BROKER_RESOURCE, TOPIC_RESOURCE};
use kraftig_spec::controller::topic_config::ConfigSource;
use kraftig_tools_common::client::address;
use kraftig_wire::Str;
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::describe_configs_response::DescribeConfigsResult;
use kraftig_wire::messages::describe_node_request::DescribeNodeRequest;
use kraftig_wire::messages::describe_node_response::DescribeNodeResponse;
use kraftig_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use kraftig_wire::messages::describe_quorum_response::ReplicaState;
use serde_json::{Value, json};

use super::secrets;
use crate::operate::survey::{BrokerState, NoResult, Stage, Survey};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Maximum number of topics in a request.
const MAX_TOPICS: usize = 1000;

/// A field in the report of a node.
#[derive(Clone, Copy)]
enum Part {
    Version,
    Certificates,
    Features,
    Settings,
    Metrics,
    Quorum,
    Topics,
}

impl Part {
    const OF_EVERY_NODE: [Self; 5] =
        [Self::Version, Self::Certificates, Self::Features, Self::Settings, Self::Metrics];

    fn name(self) -> &'static str {
        match self {
            Self::Version => "version",
            Self::Certificates => "certificates",
            Self::Features => "features",
            Self::Settings => "settings",
            Self::Metrics => "metrics",
            Self::Quorum => "quorum",
            Self::Topics => "topics",
        }
    }
}

/// A listener of a node, with the parts to request there.
struct Node<'a> {
    role: &'static str,
    id: Option<i32>,
    address: Option<&'a str>,
    parts: Vec<Part>,
}

/// Returns the report. Its texts may still contain secrets.
pub(super) async fn report(stage: Stage<'_>, survey: &Survey) -> Value {
    let nodes = nodes(survey);
    let results = join_all(nodes.iter().map(|node| node.report(stage, survey))).await;
    let (nodes, missing): (Vec<_>, Vec<_>) = results.into_iter().unzip();
    let mut missing = missing.concat();
    if nodes.is_empty() {
        missing.extend(survey.problems.iter().map(|it| format!("all nodes: {}", it.sentence)));
    } else if !survey.brokers.iter().any(|broker| broker.state == BrokerState::Online) {
        missing.push("topics: no broker is online".to_owned());
    }
    missing.extend(survey.unchecked.iter().map(|it| format!("{}: {}", it.subject, it.reason)));
    json!({
        "createdBy": format!("kraftig {} on {OS} {ARCH}", crate::RELEASE),
        "missing": missing,
        "nodes": nodes,
        "status": survey,
    })
}

fn nodes(survey: &Survey) -> Vec<Node<'_>> {
    let online = survey.brokers.iter().filter(|broker| broker.state == BrokerState::Online);
    let online: Vec<i32> = online.map(|broker| broker.id).collect();
    let brokers = survey.brokers.iter().map(|broker| {
        let mut parts = Part::OF_EVERY_NODE.to_vec();
        // These are the same on all brokers.
        if online.first() == Some(&broker.id) {
            parts.extend([Part::Quorum, Part::Topics]);
        }
        Node { role: "broker", id: Some(broker.id), address: broker.address.as_deref(), parts }
    });
    let controllers = survey.quorum.iter().flat_map(|quorum| &quorum.voters).map(|voter| {
        let mut parts = vec![Part::Quorum];
        if survey.is_of_controllers || voter.id.is_none_or(|id| !online.contains(&id)) {
            parts.extend(Part::OF_EVERY_NODE);
        }
        Node { role: "controller", id: voter.id, address: voter.address.as_deref(), parts }
    });
    brokers.chain(controllers).collect()
}

impl Node<'_> {
    /// Returns the report of this node, and a line for each reason why parts are missing.
    async fn report(&self, stage: Stage<'_>, survey: &Survey) -> (Value, Vec<String>) {
        let mut report = json!({ "role": self.role, "id": self.id, "address": self.address });
        let queries = self.parts.iter().map(|part| self.query(stage, survey, *part));
        let mut missing = BTreeMap::<String, Vec<&str>>::new();
        for (part, result) in self.parts.iter().zip(join_all(queries).await) {
            report[part.name()] = result.unwrap_or_else(|why| {
                let why = match why {
                    NoResult::Connection(ConnectionError::NotServed(api)) => {
                        format!("does not support {api}")
                    }
                    NoResult::Connection(ConnectionError::NoAddress) => "has no address".to_owned(),
                    why => why.to_string(),
                };
                missing.entry(why).or_default().push(part.name());
                Value::Null
            });
        }
        let id = self.id.map(|id| id.to_string());
        let (role, name) = (self.role, id.as_deref().or(self.address).unwrap_or_default());
        let lines =
            missing.iter().map(|(why, it)| format!("{}: {role} {name} {why}", it.join(", ")));
        (report, lines.collect())
    }

    async fn query(
        &self,
        stage: Stage<'_>,
        survey: &Survey,
        part: Part,
    ) -> Result<Value, NoResult> {
        let at = self.address.and_then(|text| address(text).ok());
        let at = &at.ok_or(NoResult::Connection(ConnectionError::NoAddress))?;
        match part {
            Part::Version => Ok(json!(&*describe(stage, at, false).await?.version)),
            Part::Certificates => Ok(certificates(&describe(stage, at, false).await?)),
            Part::Features => features(stage, at).await,
            Part::Settings => node_settings(stage, at, self.id).await,
            Part::Metrics => {
                let page = describe(stage, at, true).await?.metrics.unwrap_or_default();
                let page = String::from_utf8_lossy(&page);
                let is_header =
                    |line: &str| line.starts_with("# HELP") || line.starts_with("# TYPE");
                Ok(page.lines().filter(|line| !is_header(line)).collect())
            }
            Part::Quorum => quorum(stage, at).await,
            Part::Topics => topic_settings(stage, at, survey).await,
        }
    }
}

async fn describe(
    stage: Stage<'_>,
    at: &HostPort,
    include_metrics: bool,
) -> Result<DescribeNodeResponse, NoResult> {
    let response = stage.send(at, &DescribeNodeRequest { include_metrics }).await?;
    NoResult::check(response.error_code).map(|()| response)
}

fn certificates(node: &DescribeNodeResponse) -> Value {
    let certificates = node.certificates.iter().map(|it| {
        json!({
            "listener": &*it.listener,
            "subject": &*it.subject,
            "notBeforeMs": it.not_before_ms,
            "notAfterMs": it.not_after_ms,
        })
    });
    certificates.collect()
}

/// Returns the feature levels. The supported ones also identify a release of Kafka.
async fn features(stage: Stage<'_>, at: &HostPort) -> Result<Value, NoResult> {
    let request = ApiVersionsRequest {
        client_software_name: Str::from_static("kraftig"),
        client_software_version: Str::from_static(VERSION),
        ..Default::default()
    };
    let response = stage.send(at, &request).await?;
    NoResult::check(response.error_code)?;
    let mut features = json!({});
    for it in &response.supported_features {
        features[&*it.name]["supported"] =
            json!(format!("{} to {}", it.min_version, it.max_version));
    }
    for it in &response.finalized_features {
        features[&*it.name]["level"] = json!(it.max_version_level);
    }
    Ok(features)
}

async fn node_settings(
    stage: Stage<'_>,
    at: &HostPort,
    id: Option<i32>,
) -> Result<Value, NoResult> {
    let id = match id {
        Some(id) => id,
        None => describe(stage, at, false).await?.node_id,
    };
    let result = configs(stage, at, BROKER_RESOURCE, &[&id.to_string()]).await?.pop();
    let result = result.unwrap_or_default();
    NoResult::check(result.error_code)?;
    Ok(json!({
        "file": settings(&result, ConfigSource::StaticBroker),
        "dynamic": settings(&result, ConfigSource::DynamicBroker),
        "dynamicDefault": settings(&result, ConfigSource::DynamicDefaultBroker),
    }))
}

/// Returns the settings of each topic, or the reason why they are missing.
async fn topic_settings(
    stage: Stage<'_>,
    at: &HostPort,
    survey: &Survey,
) -> Result<Value, NoResult> {
    let names: Vec<&str> = survey.topics.iter().map(|topic| &*topic.name).collect();
    let mut topics = json!({});
    for names in names.chunks(MAX_TOPICS) {
        for result in configs(stage, at, TOPIC_RESOURCE, names).await? {
            topics[&*result.resource_name] = match NoResult::check(result.error_code) {
                Ok(()) => settings(&result, ConfigSource::DynamicTopic),
                Err(why) => json!(format!("The broker {why}")),
            };
        }
    }
    Ok(topics)
}

async fn configs(
    stage: Stage<'_>,
    at: &HostPort,
    resource_type: i8,
    names: &[&str],
) -> Result<Vec<DescribeConfigsResult>, NoResult> {
    let resources = names.iter().map(|name| DescribeConfigsResource {
        resource_type,
        resource_name: Str::from(*name),
        configuration_keys: None,
    });
    let request = DescribeConfigsRequest { resources: resources.collect(), ..Default::default() };
    Ok(stage.send(at, &request).await?.results)
}

fn settings(result: &DescribeConfigsResult, source: ConfigSource) -> Value {
    let set = result.configs.iter().filter(|it| it.config_source == source as i8);
    set.map(|it| secrets::setting(&it.name, it.value.as_deref().unwrap_or(""), it.is_sensitive))
        .collect()
}

/// Returns the state of a controller. A broker returns that of the leader.
async fn quorum(stage: Stage<'_>, at: &HostPort) -> Result<Value, NoResult> {
    let log = TopicData {
        topic_name: Str::from_static("__cluster_metadata"),
        partitions: vec![PartitionData { partition_index: 0 }],
    };
    let response = stage.send(at, &DescribeQuorumRequest { topics: vec![log] }).await?;
    NoResult::check(response.error_code)?;
    let log = response.topics.into_iter().flat_map(|it| it.partitions).next().unwrap_or_default();
    let own = &log.standing;
    let mut view = if own.role.is_empty() {
        // Among Kafka's controllers, only the leader responds.
        NoResult::check(log.error_code)?;
        json!({
            "epoch": log.leader_epoch,
            "leaderId": log.leader_id,
            "highWatermark": log.high_watermark,
        })
    } else {
        json!({
            "id": own.node_id,
            "directoryId": own.directory_id.to_string(),
            "role": &*own.role,
            "epoch": own.epoch,
            "leaderId": own.leader_id,
            "votedId": own.voted_id,
            "logStartOffset": own.log_start_offset,
            "logEndOffset": own.log_end_offset,
            "flushedOffset": own.flushed_offset,
            "highWatermark": own.high_watermark,
            "diskFull": own.disk_full,
            "obstacle": own.obstacle.as_deref(),
            "trouble": own.trouble_message.as_deref(),
        })
    };
    if log.error_code == 0 {
        view["voters"] = log.current_voters.iter().map(replica).collect();
        view["observers"] = log.observers.iter().map(replica).collect();
    }
    Ok(view)
}

fn replica(replica: &ReplicaState) -> Value {
    json!({
        "id": replica.replica_id,
        "directoryId": replica.replica_directory_id.to_string(),
        "logEndOffset": replica.log_end_offset,
        "lastFetchMs": replica.last_fetch_timestamp,
        "lastCaughtUpMs": replica.last_caught_up_timestamp,
    })
}
