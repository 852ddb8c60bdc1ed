//! Queries the voters and the brokers for the decision.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use kraftig_client::HostPort;
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use kraftig_wire::messages::metadata_response::MetadataResponse;
use kraftig_wire::{ErrorCode, Str};
use tokio::time::Instant;

use super::decision::{Observation, Obstacle, Partition, View};
use crate::common::words::list;
use crate::operate::nodes::Nodes;
use crate::operate::survey::{
    Cluster, NoResult, Quorum, Stage, VoterState, query_quorum, query_voter,
};

/// Maximum wait for the voters. Firewalls often drop the connections of clients to controllers.
const VOTERS_TIMEOUT: Duration = Duration::from_secs(1);
const TOPIC_RESOURCE: i8 = 2;

/// Returns what the nodes report, or what cannot be checked.
pub(super) async fn observe(
    nodes: &Nodes,
    cluster: &Cluster,
    node: i32,
) -> Result<Observation, Obstacle> {
    // The quorum comes first, because it takes about a second, in which the ISRs may change.
    let quorum = quorum(nodes, cluster).await?;
    let unfenced: Vec<_> = cluster.brokers.iter().filter(|(_, it)| !it.is_fenced).collect();
    let queries: Vec<_> =
        unfenced.iter().map(|(id, it)| view(nodes, **id, &it.address, node)).collect();
    let results = join_all(queries).await;
    let mut views = BTreeMap::new();
    for ((&id, _), result) in unfenced.into_iter().zip(results) {
        match result {
            Ok(view) => {
                views.insert(id, view);
            }
            // Only the node itself shows whether ACLs hide some of its topics.
            Err(why) if id == node || why.is_denied() => {
                return Err(failure(&format!("Broker {id}"), &why));
            }
            Err(_) => {}
        }
    }
    if views.is_empty() {
        let sentence = "No broker that is not fenced responds at its advertised address.";
        return Err(Obstacle::unchecked(sentence.to_owned()));
    }
    let registration = cluster.brokers.get(&node);
    if let Some(broker) = registration.filter(|it| !it.is_fenced) {
        check_visibility(nodes, node, &broker.address).await?;
    }
    Ok(Observation { quorum, is_broker: registration.is_some(), views })
}

fn failure(subject: &str, why: &NoResult) -> Obstacle {
    let advice = if why.is_denied() {
        " Use a user with Describe on the cluster, and Describe and DescribeConfigs on all topics."
    } else {
        ""
    };
    Obstacle::unchecked(format!("{subject} {why}.{advice}")).retriable(!why.is_denied())
}

/// Returns the quorum as its leader reports it, with the troubles of the followers.
async fn quorum(nodes: &Nodes, cluster: &Cluster) -> Result<Quorum, Obstacle> {
    let quorum = query_quorum(nodes.stage(), &cluster.contact).await;
    let mut quorum = quorum.map_err(|why| failure("The active controller", &why))?;
    let stage = Stage { deadline: Instant::now() + VOTERS_TIMEOUT, ..nodes.stage() };
    let followers: Vec<_> =
        quorum.voters.iter_mut().filter(|it| it.state == VoterState::Follower).collect();
    let queries: Vec<_> = followers.iter().map(|it| query_voter(stage, it, &cluster.id)).collect();
    let results = join_all(queries).await;
    let is_listener_open = results.iter().any(Result::is_ok);
    for (voter, mut result) in followers.into_iter().zip(results) {
        if is_listener_open && matches!(result, Err(NoResult::Timeout)) {
            // It may only be slow.
            result = query_voter(nodes.stage(), voter, &cluster.id).await;
        }
        match result {
            Ok(report) => voter.trouble = report.trouble,
            Err(why) if is_unreachable(&why, is_listener_open) => {
                voter.state = VoterState::Unreachable;
            }
            // Clients often may not use the listener of controllers.
            Err(_) => {}
        }
    }
    Ok(quorum)
}

/// Whether a failed query shows that a voter may be unable to vote, although it fetches. A
/// controller of Kafka fetches before it opens its listener. A firewall explains a timeout only if
/// no follower responds.
fn is_unreachable(why: &NoResult, is_listener_open: bool) -> bool {
    why.is_refused() || is_listener_open && matches!(why, NoResult::Timeout)
}

/// Returns the partitions of `node` according to the broker `id`.
async fn view(nodes: &Nodes, id: i32, address: &HostPort, node: i32) -> Result<View, NoResult> {
    let mut view = partitions_of(node, id, nodes.metadata(address).await?)?;
    let topics: BTreeSet<&String> = view.keys().map(|(topic, _)| topic).collect();
    if topics.is_empty() {
        return Ok(view);
    }
    // Each broker is queried, because the default of a topic may be in the broker's file.
    let resources = topics.into_iter().map(|topic| DescribeConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: Str::from(topic),
        configuration_keys: Some(vec![Str::from_static("min.insync.replicas")]),
    });
    let request = DescribeConfigsRequest { resources: resources.collect(), ..Default::default() };
    let response = nodes.stage().send(address, &request).await?;
    let mut values: BTreeMap<&str, usize> = BTreeMap::new();
    for result in &response.results {
        NoResult::check(result.error_code)?;
        let value = result.configs.first().and_then(|it| it.value.as_ref()?.parse::<usize>().ok());
        values.extend(value.map(|value| (result.resource_name.as_str(), value)));
    }
    for ((topic, _), partition) in &mut view {
        let value = values.get(topic.as_str());
        partition.min_isr = *value.ok_or(NoResult::Response(ErrorCode::INVALID_CONFIG))?;
    }
    Ok(view)
}

/// Returns the partitions of `node` in the response of the broker `id`, without their `min_isr`.
fn partitions_of(node: i32, id: i32, metadata: MetadataResponse) -> Result<View, NoResult> {
    if metadata.brokers.iter().all(|broker| broker.node_id != id) {
        // It has been fenced since the first request.
        return Err(NoResult::Response(ErrorCode::BROKER_NOT_AVAILABLE));
    }
    let mut view = View::new();
    for topic in metadata.topics {
        let name = topic.name.unwrap_or_default();
        for it in topic.partitions.into_iter().filter(|it| it.replica_nodes.contains(&node)) {
            let isr = if it.leader_id >= 0 { it.isr_nodes } else { Vec::new() };
            let replication_factor = it.replica_nodes.len();
            let partition = Partition { replication_factor, isr, min_isr: replication_factor };
            view.insert((name.to_string(), it.partition_index), partition);
        }
    }
    Ok(view)
}

/// Fails if the node stores topics that the user may not describe. Metadata omits them silently.
async fn check_visibility(nodes: &Nodes, node: i32, address: &HostPort) -> Result<(), Obstacle> {
    let failed = |why: NoResult| failure(&format!("Broker {node}"), &why);
    let mut hidden = nodes.stored_topics(address).await.map_err(failed)?;
    let metadata = nodes.metadata(address).await.map_err(failed)?;
    for name in metadata.topics.into_iter().filter_map(|topic| topic.name) {
        hidden.remove(&name);
    }
    if hidden.is_empty() {
        return Ok(());
    }
    // The error for a topic that is requested by its name shows why it is missing.
    let topic =
        |name: &Str| MetadataRequestTopic { name: Some(name.clone()), ..Default::default() };
    let topics = Some(hidden.iter().map(topic).collect());
    let request =
        MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    let response = nodes.stage().send(address, &request).await.map_err(failed)?;
    let mut errors = response.topics.iter().map(|it| ErrorCode(it.error_code));
    let is_denied = errors.any(|it| it == ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    let sentence = if is_denied {
        format!("This user may not describe {}.", list(&hidden))
    } else {
        format!("Broker {node} is creating or deleting {}.", list(&hidden))
    };
    Err(Obstacle::unchecked(sentence).retriable(!is_denied))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_voter_counts_only_if_a_firewall_may_hide_all() {
        assert!(is_unreachable(&NoResult::Timeout, true));
        assert!(!is_unreachable(&NoResult::Timeout, false));
    }
}
