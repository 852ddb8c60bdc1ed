//! The parts of the metadata that requests describe, in a form that can be compared.

use std::collections::BTreeSet;
use std::fmt::Display;

use kraftig_spec::controller::record::{
    BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE, TOPIC_RESOURCE,
};
use kraftig_spec::controller::topic_config::ConfigSource;
use kraftig_spec::controller::{ConfigResource, Image, KRAFT_VERSION, is_reassigned};
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::describe_acls_request::DescribeAclsRequest;
use kraftig_wire::messages::describe_client_quotas_request::DescribeClientQuotasRequest;
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::describe_topic_partitions_request::DescribeTopicPartitionsRequest;
use kraftig_wire::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use kraftig_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::{ErrorCode, Str, Uuid};

use super::{Listener, ids};

/// The configurations that are compared.
const KEYS: [&str; 6] = [
    "max.message.bytes",
    "retention.ms",
    "min.insync.replicas",
    "log.retention.bytes",
    "consumer.session.timeout.ms",
    "interval.ms",
];
/// The value in a filter of ACLs that matches everything.
const ANY: i8 = 1;

/// A line for each fact.
pub(crate) type Lines = BTreeSet<String>;

/// A part of the metadata. Each node describes it from its own copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    /// The response to Metadata.
    Leaders,
    /// The response to `DescribeTopicPartitions`, which adds the ELRs.
    Partitions,
    Brokers,
    /// The configurations of resources, by their types and names.
    Configs(&'static [(i8, &'static str)]),
    Quotas,
    Credentials,
    Acls,
    Features,
    Reassignments,
}

impl View {
    /// Returns what a node shows, or `None` after an error.
    pub(crate) async fn read(self, listener: &Listener) -> Option<Lines> {
        match self {
            Self::Leaders => read_leaders(listener).await,
            Self::Partitions => read_partitions(listener).await,
            Self::Brokers => read_brokers(listener).await,
            Self::Configs(resources) => read_configs(listener, resources).await,
            Self::Quotas => read_quotas(listener).await,
            Self::Credentials => read_credentials(listener).await,
            Self::Acls => read_acls(listener).await,
            Self::Features => read_features(listener).await,
            Self::Reassignments => read_reassignments(listener).await,
        }
    }

    /// Returns what a node with this image must show.
    pub(crate) fn of(self, image: &Image) -> Lines {
        match self {
            Self::Leaders | Self::Partitions => partitions_of(image, self == Self::Partitions),
            Self::Brokers => {
                let reachable = image.brokers.values().filter(|it| !it.end_points.is_empty());
                reachable.map(|it| broker(it.id.0, it.fenced)).collect()
            }
            Self::Configs(resources) => {
                let mut lines = Lines::new();
                for &(resource_type, name) in resources {
                    let resource = ConfigResource { resource_type, name: name.into() };
                    let of_key = |key: &&str| Some(line(name, key, image.config(&resource, key)?));
                    lines.extend(KEYS.iter().filter_map(of_key));
                }
                lines
            }
            Self::Quotas => {
                let mut lines = Lines::new();
                for (entity, quotas) in &image.client_quotas {
                    let name: String = entity.values().flatten().map(String::as_str).collect();
                    lines.extend(quotas.iter().map(|(key, quota)| line(&name, key, quota.0)));
                }
                lines
            }
            Self::Credentials => {
                let all = image.scram_credentials.iter();
                all.map(|((mechanism, user), it)| line(user, mechanism, it.iterations)).collect()
            }
            Self::Acls => {
                let all = image.acls.values();
                all.map(|acl| line(&acl.resource_name, &acl.principal, acl.operation)).collect()
            }
            Self::Features => image.features.iter().map(|(name, it)| feature(name, *it)).collect(),
            Self::Reassignments => {
                let reassigned = image.partitions().filter(|(_, _, it)| is_reassigned(it));
                let lines = reassigned.map(|(topic, index, it)| {
                    let (adding, removing) = (ids(&it.adding_replicas), ids(&it.removing_replicas));
                    reassignment(&topic.name, index, &adding, &removing)
                });
                lines.collect()
            }
        }
    }
}

/// Describes how the lines of a node differ from the expected ones.
pub(crate) fn difference(shown: &Lines, expected: &Lines) -> String {
    let (more, less) = (shown - expected, expected - shown);
    format!("{more:?} instead of {less:?}")
}

fn partitions_of(image: &Image, has_elrs: bool) -> Lines {
    let lines = image.partitions().map(|(topic, index, it)| {
        let it = image.shown(it);
        let leader = (it.leader.map_or(-1, |leader| leader.0), it.leader_epoch);
        let line = partition(&topic.name, topic.id.0, index, leader, &ids(&it.replicas));
        let line = with_isr(&line, &ids(&it.isr));
        if has_elrs { with_elrs(&line, &ids(&it.elr), &ids(&it.last_known_elr)) } else { line }
    });
    lines.collect()
}

fn partition(topic: &str, id: Uuid, index: i32, leader: (i32, i32), replicas: &[i32]) -> String {
    let (leader, epoch) = leader;
    format!("{topic}-{index} ({id}): leader {leader}, epoch {epoch}, replicas {replicas:?}")
}

fn with_isr(partition: &str, isr: &[i32]) -> String {
    format!("{partition}, ISR {isr:?}")
}

fn with_elrs(partition: &str, elr: &[i32], last_known: &[i32]) -> String {
    format!("{partition}, ELR {elr:?}, last known {last_known:?}")
}

fn broker(id: i32, is_fenced: bool) -> String {
    format!("broker {id} is {}", if is_fenced { "fenced" } else { "unfenced" })
}

/// Returns the line for a configuration, a quota, a credential or an ACL.
pub(crate) fn line(owner: &str, key: impl Display, value: impl Display) -> String {
    format!("{owner}: {key}={value}")
}

fn feature(name: &str, level: i16) -> String {
    format!("{name}={level}")
}

fn reassignment(topic: &str, index: i32, adding: &[i32], removing: &[i32]) -> String {
    format!("{topic}-{index} adds {adding:?} and removes {removing:?}")
}

async fn read_leaders(listener: &Listener) -> Option<Lines> {
    let request = MetadataRequest { topics: None, ..MetadataRequest::default() };
    let mut lines = Lines::new();
    for topic in listener.send(&request).await?.topics {
        let name = topic.name.unwrap_or_default();
        for it in topic.partitions {
            let (index, leader) = (it.partition_index, (it.leader_id, it.leader_epoch));
            let line = partition(&name, topic.topic_id, index, leader, &it.replica_nodes);
            lines.insert(with_isr(&line, &it.isr_nodes));
        }
    }
    Some(lines)
}

async fn read_partitions(listener: &Listener) -> Option<Lines> {
    let mut lines = Lines::new();
    for topic in listener.send(&DescribeTopicPartitionsRequest::default()).await?.topics {
        let name = topic.name.unwrap_or_default();
        for it in topic.partitions {
            let (index, leader) = (it.partition_index, (it.leader_id, it.leader_epoch));
            let line = partition(&name, topic.topic_id, index, leader, &it.replica_nodes);
            let elr = it.eligible_leader_replicas.unwrap_or_default();
            let last_known = it.last_known_elr.unwrap_or_default();
            lines.insert(with_elrs(&with_isr(&line, &it.isr_nodes), &elr, &last_known));
        }
    }
    Some(lines)
}

async fn read_brokers(listener: &Listener) -> Option<Lines> {
    let request = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
    let response = listener.send(&request).await.filter(|it| it.error_code == 0)?;
    Some(response.brokers.iter().map(|it| broker(it.broker_id, it.is_fenced)).collect())
}

async fn read_configs(listener: &Listener, resources: &[(i8, &str)]) -> Option<Lines> {
    let resource = |&(resource_type, name): &(i8, &str)| DescribeConfigsResource {
        resource_type,
        resource_name: name.into(),
        configuration_keys: Some(KEYS.map(Str::from_static).into()),
    };
    let resources = resources.iter().map(resource).collect();
    let request = DescribeConfigsRequest { resources, ..DescribeConfigsRequest::default() };
    let mut lines = Lines::new();
    for result in listener.send(&request).await?.results {
        // The other values are inherited.
        let own = match result.resource_type {
            TOPIC_RESOURCE => ConfigSource::DynamicTopic,
            BROKER_RESOURCE => ConfigSource::DynamicDefaultBroker,
            GROUP_RESOURCE => ConfigSource::Group,
            CLIENT_METRICS_RESOURCE => ConfigSource::ClientMetrics,
            _ => return None,
        } as i8;
        if ![ErrorCode::NONE, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION]
            .contains(&ErrorCode(result.error_code))
        {
            return None;
        }
        for config in result.configs.into_iter().filter(|it| it.config_source == own) {
            let set = config.value.unwrap_or_default();
            lines.insert(line(&result.resource_name, config.name, set));
        }
    }
    Some(lines)
}

async fn read_quotas(listener: &Listener) -> Option<Lines> {
    let mut lines = Lines::new();
    for entry in listener.send(&DescribeClientQuotasRequest::default()).await?.entries? {
        let name: String = entry.entity.iter().filter_map(|it| it.entity_name.as_deref()).collect();
        lines.extend(entry.values.iter().map(|quota| line(&name, &quota.key, quota.value)));
    }
    Some(lines)
}

async fn read_credentials(listener: &Listener) -> Option<Lines> {
    let request = DescribeUserScramCredentialsRequest { users: None };
    let mut lines = Lines::new();
    for result in listener.send(&request).await.filter(|it| it.error_code == 0)?.results {
        let credentials = result.credential_infos.iter();
        lines.extend(credentials.map(|it| line(&result.user, it.mechanism, it.iterations)));
    }
    Some(lines)
}

async fn read_acls(listener: &Listener) -> Option<Lines> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let mut lines = Lines::new();
    for resource in listener.send(&request).await.filter(|it| it.error_code == 0)?.resources {
        let acls = resource.acls.iter();
        lines.extend(acls.map(|acl| line(&resource.resource_name, &acl.principal, acl.operation)));
    }
    Some(lines)
}

async fn read_features(listener: &Listener) -> Option<Lines> {
    let request = ApiVersionsRequest {
        client_software_name: "kraftig".into(),
        client_software_version: "0".into(),
        ..Default::default()
    };
    let response = listener.send(&request).await.filter(|it| it.error_code == 0)?;
    // That level follows the voters, which take effect before they are committed.
    let committed = response.finalized_features.iter().filter(|it| it.name != KRAFT_VERSION);
    Some(committed.map(|it| feature(&it.name, it.max_version_level)).collect())
}

async fn read_reassignments(listener: &Listener) -> Option<Lines> {
    let request = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
    let mut lines = Lines::new();
    for topic in listener.send(&request).await.filter(|it| it.error_code == 0)?.topics {
        for it in topic.partitions {
            let (adding, removing) = (it.adding_replicas, it.removing_replicas);
            lines.insert(reassignment(&topic.name, it.partition_index, &adding, &removing));
        }
    }
    Some(lines)
}
