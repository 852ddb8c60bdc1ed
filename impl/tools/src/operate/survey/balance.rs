//! The notes on uneven brokers, and on throttles that no reassignment needs.
//!
//! The planner would take too long for a survey. So a note only requires one step that the planner
//! would not leave undone.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use kraftig_wire::Str;
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};

use super::brokers::Cluster;
use super::findings::{Commands, Kind};
use super::nodes::Stage;
use super::{Broker, BrokerState, Finding, Partition, Survey};
use crate::common::throttles::{BROKER, BROKER_SOURCE, RATES};
use crate::common::words::{choose, count, number, subject};

/// Returns the keys of the rates that are set for each broker. A broker without a result is
/// omitted, because the user may lack the ACL for its configuration.
pub(super) async fn throttles(
    stage: Stage<'_>,
    cluster: &Cluster,
    brokers: &[Broker],
) -> BTreeMap<i32, Vec<String>> {
    let online = brokers.iter().filter(|broker| broker.state == BrokerState::Online);
    let queries: Vec<_> = online.map(|broker| throttle(stage, cluster, broker.id)).collect();
    join_all(queries).await.into_iter().flatten().collect()
}

async fn throttle(stage: Stage<'_>, cluster: &Cluster, id: i32) -> Option<(i32, Vec<String>)> {
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: Str::from(id.to_string()),
        configuration_keys: Some(RATES.map(Str::from_static).to_vec()),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = stage.send(&cluster.brokers.get(&id)?.address, &request).await.ok()?;
    let own =
        response.results.first()?.configs.iter().filter(|it| it.config_source == BROKER_SOURCE);
    let keys: Vec<String> = own.map(|it| it.name.to_string()).collect();
    (!keys.is_empty()).then_some((id, keys))
}

/// Returns the notes. There are none while replicas move.
pub(super) fn notes(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let mut notes = Vec::new();
    if survey.reassignments.as_ref().is_none_or(|moving| !moving.is_empty()) {
        return notes;
    }
    if let Some((first, keys)) = survey.throttles.first_key_value() {
        let ids: Vec<i32> = survey.throttles.keys().copied().collect();
        let (who, verb) = (subject("Broker", &ids), choose(ids.len(), "has", "have"));
        let arguments = format!("--alter --broker {first} --delete-config {}", keys.join(","));
        notes.push(Finding::new(
            Kind::ThrottleForgotten,
            format!("{who} {verb} a replication throttle, but no partition is moving."),
            commands.tool("configs", &arguments),
        ));
    }
    // A broker that is missing or cordoned is uneven for a reason.
    let is_usable = |it: &Broker| {
        it.state == BrokerState::Online && it.disks.iter().any(|it| !it.failed && !it.is_cordoned)
    };
    if survey.brokers.iter().all(is_usable) {
        let partitions: Vec<_> = survey.topics.iter().flat_map(|topic| &topic.partitions).collect();
        let brokers: BTreeMap<_, _> = survey.brokers.iter().map(|it| (it.id, it)).collect();
        let sentence = uneven_replicas(&brokers, &partitions)
            .or_else(|| uneven_leaders(&brokers, &partitions));
        let command = commands.tool("cluster balance", "");
        notes.extend(sentence.map(|sentence| Finding::new(Kind::Imbalance, sentence, command)));
    }
    notes
}

/// Returns whether a number exceeds another by more than 2, and by more than a fifth of itself.
fn is_uneven(more: usize, fewer: usize) -> bool {
    more > fewer + (more / 5).max(2)
}

/// Compares the fullest and the emptiest broker of the cluster, and then those of each rack.
fn uneven_replicas(brokers: &BTreeMap<i32, &Broker>, partitions: &[&Partition]) -> Option<String> {
    let mut racks: BTreeMap<Option<&str>, Vec<&Broker>> = BTreeMap::new();
    for &broker in brokers.values() {
        racks.entry(broker.rack.as_deref()).or_default().push(broker);
    }
    let all: Vec<&Broker> = brokers.values().copied().collect();
    std::iter::once(all).chain(racks.into_values()).find_map(|group| {
        let from = *group.iter().max_by_key(|it| it.replicas)?;
        let to = *group.iter().min_by_key(|it| it.replicas)?;
        let can_move = |replicas: &[i32]| {
            let in_rack_of = |broker: &Broker| {
                let known = replicas.iter().filter_map(|id| brokers.get(id));
                known.filter(|it| it.rack == broker.rack).count()
            };
            replicas.contains(&from.id)
                && !replicas.contains(&to.id)
                && (from.rack == to.rack || in_rack_of(from) > in_rack_of(to))
        };
        let applies = is_uneven(from.replicas, to.replicas)
            && partitions.iter().any(|partition| can_move(&partition.replicas));
        let (more, fewer) = (count(from.replicas, "replica"), number(to.replicas));
        let advice = if to.replicas == 0 {
            " If that was drained, stop and unregister it instead of balancing."
        } else {
            ""
        };
        let (from, to) = (from.id, to.id);
        applies.then(|| format!("Broker {from} has {more}, and broker {to} has {fewer}.{advice}"))
    })
}

/// Compares the two brokers that differ most, of which one could pass a partition to the other.
fn uneven_leaders(brokers: &BTreeMap<i32, &Broker>, partitions: &[&Partition]) -> Option<String> {
    let pairs = partitions.iter().filter_map(|partition| {
        let in_sync = partition.isr.iter().filter_map(|id| brokers.get(id));
        Some((brokers.get(&partition.leader?)?, in_sync.min_by_key(|it| it.leaders)?))
    });
    let uneven = pairs.filter(|(from, to)| is_uneven(from.leaders, to.leaders));
    let (from, to) = uneven.max_by_key(|(from, to)| from.leaders - to.leaders)?;
    let (more, fewer) = (count(from.leaders, "partition"), number(to.leaders));
    Some(format!("Broker {} leads {more}, and broker {} leads {fewer}.", from.id, to.id))
}
