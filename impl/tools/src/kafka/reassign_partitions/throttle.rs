//! Limits for the rate at which replicas are copied (KIP-73).

use std::collections::{BTreeMap, BTreeSet};

use kraftig_client::{Error, Partition, To};
use kraftig_tools_common::java::sort_as_hash_map;
use kraftig_tools_common::output::{Failure, Output};
use kraftig_wire::Str;
use kraftig_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};

use super::cluster::{Cluster, Reassignment};
use super::plan::{Assignment, Plan};
use crate::common::throttles::{BROKER, RATES, REPLICAS, TOPIC};

const DIRECTORY_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// The brokers that send and receive the records of a partition.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Move {
    sources: BTreeSet<i32>,
    destinations: BTreeSet<i32>,
}

/// Returns the moves of all partitions that are or will be reassigned.
pub(super) fn moves(
    active: &BTreeMap<Partition, Reassignment>,
    proposed: &Assignment,
    current: &Assignment,
) -> BTreeMap<Partition, Move> {
    let active = active.iter().map(|(partition, it)| {
        let destinations: BTreeSet<i32> = it.adding_replicas.iter().copied().collect();
        let sources = it.replicas.iter().copied().filter(|id| !destinations.contains(id));
        (partition.clone(), Move { sources: sources.collect(), destinations })
    });
    let mut moves: BTreeMap<Partition, Move> = active.collect();
    for (partition, replicas) in proposed {
        let sources = match moves.remove(partition) {
            Some(active) => active.sources,
            None => current.get(partition).into_iter().flatten().copied().collect(),
        };
        let destinations = replicas.iter().copied().filter(|id| !sources.contains(id)).collect();
        moves.insert(partition.clone(), Move { sources, destinations });
    }
    moves
}

/// Limits the rate between the brokers of these moves.
pub(super) async fn limit_replication(
    cluster: &Cluster,
    moves: &BTreeMap<Partition, Move>,
    rate: i64,
    out: &mut Output,
) -> Result<(), Failure> {
    let topics: BTreeSet<&Str> = moves.keys().map(|(topic, _)| topic).collect();
    let of_topic = |topic: &Str| {
        let replicas = |brokers: fn(&Move) -> &BTreeSet<i32>| {
            let of_topic = moves.iter().filter(|((name, _), _)| name == topic);
            let replicas: BTreeSet<String> = of_topic
                .flat_map(|((_, index), it)| {
                    brokers(it).iter().map(move |id| format!("{index}:{id}"))
                })
                .collect();
            Some(replicas.into_iter().collect::<Vec<_>>().join(","))
        };
        let [leaders, followers] = REPLICAS;
        let configs = [
            config(leaders, replicas(|it| &it.sources)),
            config(followers, replicas(|it| &it.destinations)),
        ];
        resource(TOPIC, topic, &configs)
    };
    cluster.alter_configs(To::Controller, topics.into_iter().map(of_topic).collect()).await?;
    let brokers = moves.values().flat_map(|it| it.sources.union(&it.destinations)).copied();
    let rate = rate.to_string();
    let configs = RATES.map(|key| config(key, Some(rate.clone())));
    alter_brokers(cluster, &brokers.collect(), &configs, out).await?;
    out.line(format!("The inter-broker throttle limit was set to {rate} B/s"));
    Ok(())
}

/// Limits the rate between the log directories of these brokers.
pub(super) async fn limit_directory_moves(
    cluster: &Cluster,
    brokers: &BTreeSet<i32>,
    rate: i64,
    out: &mut Output,
) -> Result<(), Failure> {
    alter_brokers(cluster, brokers, &[config(DIRECTORY_RATE, Some(rate.to_string()))], out).await?;
    out.line(format!("The replica-alter-dir throttle limit was set to {rate} B/s"));
    Ok(())
}

/// Removes the limits of all brokers, and of the topics in the plan. Any broker may have sent
/// records.
pub(super) async fn clear(cluster: &Cluster, plan: &Plan, out: &mut Output) -> Result<(), Failure> {
    let mut brokers: BTreeSet<i32> =
        plan.partitions.iter().flat_map(|(_, replicas)| replicas).copied().collect();
    if cluster.knows_brokers {
        brokers.extend(cluster.brokers().await?.iter().map(|broker| broker.broker_id));
    }
    let plural = |count| if count == 1 { "" } else { "s" };
    let ids: Vec<String> = brokers.iter().map(ToString::to_string).collect();
    out.line(format!(
        "Clearing broker-level throttles on broker{} {}",
        plural(ids.len()),
        ids.join(",")
    ));
    let configs = [RATES[0], RATES[1], DIRECTORY_RATE].map(|key| config(key, None));
    alter_brokers(cluster, &brokers, &configs, out).await?;

    let topics: BTreeSet<&Str> = plan.partitions.iter().map(|((topic, _), _)| topic).collect();
    let mut topics: Vec<&str> = topics.into_iter().map(Str::as_str).collect();
    sort_as_hash_map(&mut topics, |topic| topic);
    out.line(format!(
        "Clearing topic-level throttles on topic{} {}",
        plural(topics.len()),
        topics.join(",")
    ));
    let configs = REPLICAS.map(|key| config(key, None));
    let topics = topics.into_iter().map(|topic| resource(TOPIC, topic, &configs)).collect();
    Ok(cluster.alter_configs(To::Controller, topics).await?)
}

/// Changes configurations of brokers. A broker that is not running is skipped with a warning,
/// because only itself accepts the change.
async fn alter_brokers(
    cluster: &Cluster,
    brokers: &BTreeSet<i32>,
    configs: &[AlterableConfig],
    out: &mut Output,
) -> Result<(), Failure> {
    for id in brokers {
        let to = if cluster.knows_brokers { To::Node(*id) } else { To::Controller };
        let resource = resource(BROKER, &id.to_string(), configs);
        match cluster.alter_configs(to, vec![resource]).await {
            Err(Error::UnknownNode(id)) => {
                out.warn(format!("Broker {id} is not running. Its throttles are unchanged."));
                out.set_failed();
            }
            result => result?,
        }
    }
    Ok(())
}

/// Returns the change of a configuration. `None` deletes it.
fn config(key: &'static str, value: Option<String>) -> AlterableConfig {
    AlterableConfig {
        name: Str::from_static(key),
        config_operation: i8::from(value.is_none()),
        value: value.map(Str::from),
    }
}

fn resource(resource_type: i8, name: &str, configs: &[AlterableConfig]) -> AlterConfigsResource {
    AlterConfigsResource { resource_type, resource_name: name.into(), configs: configs.to_vec() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_come_from_the_replicas_before_all_reassignments() {
        let partition = |index| (Str::from("orders"), index);
        let active = Reassignment {
            partition_index: 0,
            replicas: vec![1, 2, 3],
            adding_replicas: vec![3],
            removing_replicas: vec![1],
        };
        let active = BTreeMap::from([(partition(0), active)]);
        let proposed = Assignment::from([(partition(0), vec![2, 4]), (partition(1), vec![2, 3])]);
        let current = Assignment::from([(partition(0), vec![1, 2, 3]), (partition(1), vec![1, 2])]);
        let expected = |sources: [i32; 2], destination| Move {
            sources: sources.into(),
            destinations: [destination].into(),
        };
        assert_eq!(
            moves(&active, &proposed, &current),
            BTreeMap::from([
                (partition(0), expected([1, 2], 4)),
                (partition(1), expected([1, 2], 3))
            ])
        );
    }
}
