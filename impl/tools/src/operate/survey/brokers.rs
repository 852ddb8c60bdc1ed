//! Finds the brokers, and queries whether they respond, their disks, and their damaged replicas.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use kraftig_client::{ConnectionError, HostPort};
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::describe_cluster_response::DescribeClusterBroker;
use kraftig_wire::messages::describe_damage_response::DescribeDamageResponse;
use kraftig_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use kraftig_wire::messages::describe_obstacles_request::DescribeObstaclesRequest;
use kraftig_wire::messages::describe_obstacles_response::DescribeObstaclesResponse;

use super::description::Description;
use super::gaps::{Gaps, Subject};
use super::nodes::{NoResult, Stage, first_success};
use super::{Broker, BrokerState, Disk, Survey, TieredStorage, Topic, damage, tiering};

/// The cluster according to one broker.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) id: String,
    /// The address of that broker.
    pub(crate) contact: HostPort,
    pub(crate) brokers: BTreeMap<i32, Registration>,
    /// The internal topics that clients of this broker need, but that it cannot create.
    uncreatable_topics: Vec<String>,
}

impl Cluster {
    pub(super) fn without_brokers(id: String, contact: HostPort) -> Self {
        Self { id, contact, brokers: BTreeMap::new(), uncreatable_topics: Vec::new() }
    }
}

#[derive(Clone)]
pub(crate) struct Registration {
    pub(crate) address: HostPort,
    rack: Option<String>,
    pub(crate) is_fenced: bool,
}

/// Queries the bootstrap addresses and the brokers of the previous survey at once. The error is
/// that of each bootstrap address.
pub(crate) async fn discover(
    stage: Stage<'_>,
    bootstrap: &[HostPort],
    previous: Option<&Cluster>,
) -> Result<Cluster, Vec<NoResult>> {
    let mut queries: Vec<_> = bootstrap.iter().map(|at| describe(stage, at, None)).collect();
    if let Some(Cluster { id, brokers, .. }) = previous {
        // The metadata of a fenced broker may be outdated.
        let others =
            brokers.values().filter(|it| !it.is_fenced && !bootstrap.contains(&it.address));
        queries.extend(others.map(|it| describe(stage, &it.address, Some(id.as_str()))));
    }
    first_success(queries).await.map_err(|errors| errors[..bootstrap.len()].to_vec())
}

pub(super) async fn describe(
    stage: Stage<'_>,
    address: &HostPort,
    expected_id: Option<&str>,
) -> Result<Cluster, NoResult> {
    let request = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
    let response = match stage.send(address, &request).await {
        // Brokers before Kafka 4.0 cannot list the fenced ones.
        Err(NoResult::Connection(ConnectionError::Encode(_))) => {
            stage.send(address, &DescribeClusterRequest::default()).await?
        }
        result => result?,
    };
    NoResult::check(response.error_code)?;
    NoResult::check_cluster(&response.cluster_id, expected_id.unwrap_or(&response.cluster_id))?;
    let registration = |broker: &DescribeClusterBroker| {
        let port = u16::try_from(broker.port).unwrap_or_default();
        let address = HostPort { host: broker.host.to_string(), port };
        let rack = broker.rack.as_ref().map(ToString::to_string);
        (broker.broker_id, Registration { address, rack, is_fenced: broker.is_fenced })
    };
    Ok(Cluster {
        id: response.cluster_id.to_string(),
        contact: address.clone(),
        brokers: response.brokers.iter().map(registration).collect(),
        uncreatable_topics: response.uncreatable_topics.iter().map(ToString::to_string).collect(),
    })
}

/// The responses of a registered broker.
pub(super) struct Reading {
    id: i32,
    registration: Registration,
    /// The internal topics that it cannot create, if it responds.
    probe: Result<Vec<String>, NoResult>,
    disks: Result<Vec<Disk>, NoResult>,
    /// `None` if it lacks the API, or has not described its disks.
    damage: Result<Option<DescribeDamageResponse>, NoResult>,
    tiering: Result<Option<TieredStorage>, NoResult>,
    obstacles: Result<Option<DescribeObstaclesResponse>, NoResult>,
    description: Option<Description>,
}

/// Queries every broker. The metadata alone is not enough: without a quorum, no broker is fenced.
pub(super) async fn query(stage: Stage<'_>, cluster: &Cluster) -> Vec<Reading> {
    let queries = cluster.brokers.iter().map(|(id, it)| query_one(stage, &cluster.id, *id, it));
    let queries: Vec<_> = queries.collect();
    join_all(queries).await
}

async fn query_one(
    stage: Stage<'_>,
    cluster_id: &str,
    id: i32,
    registration: &Registration,
) -> Reading {
    let address = &registration.address;
    let probe = describe(stage, address, Some(cluster_id)).await.map(|it| it.uncreatable_topics);
    let (disks, obstacles, description) = match &probe {
        Ok(_) => tokio::join!(
            disks(stage, address),
            obstacles(stage, address),
            Description::query(stage, address)
        ),
        Err(why) => (Err(why.clone()), Ok(None), None),
    };
    // On a stalled disk, each further request would block a thread of the broker.
    let responds =
        disks.is_ok() && obstacles.iter().flatten().all(|it| it.stalled_log_dirs.is_empty());
    let damage = if responds { damage::query(stage, address).await } else { Ok(None) };
    // A broker without the older API also lacks this one.
    let tiering = match &damage {
        Ok(Some(_)) => tiering::query(stage, address, id).await,
        _ => Ok(None),
    };
    let registration = registration.clone();
    Reading { id, registration, probe, disks, damage, tiering, obstacles, description }
}

/// Returns `None` if the broker lacks the API.
async fn obstacles(
    stage: Stage<'_>,
    address: &HostPort,
) -> Result<Option<DescribeObstaclesResponse>, NoResult> {
    match stage.send(address, &DescribeObstaclesRequest::default()).await {
        Ok(response) => NoResult::check(response.error_code).map(|()| Some(response)),
        Err(NoResult::Connection(ConnectionError::NotServed(_))) => Ok(None),
        Err(why) => Err(why),
    }
}

async fn disks(stage: Stage<'_>, address: &HostPort) -> Result<Vec<Disk>, NoResult> {
    // The sizes of the partitions are not needed, and there may be many.
    let request = DescribeLogDirsRequest { topics: Some(Vec::new()) };
    let response = stage.send(address, &request).await?;
    NoResult::check(response.error_code)?;
    let known = |bytes: i64| Some(bytes).filter(|bytes| *bytes >= 0);
    let disks = response.results.iter().map(|directory| Disk {
        path: directory.log_dir.to_string(),
        failed: directory.error_code != 0,
        total_bytes: known(directory.total_bytes),
        free_bytes: known(directory.usable_bytes),
        is_cordoned: directory.is_cordoned,
        ..Disk::default()
    });
    Ok(disks.collect())
}

impl Reading {
    pub(super) fn uncreatable_topics(&self) -> impl Iterator<Item = String> {
        self.probe.iter().flatten().cloned()
    }

    /// Adds its damaged replicas, its tiered storage and its description to `survey`.
    pub(super) fn into_broker(self, survey: &mut Survey, gaps: &mut Gaps) -> Broker {
        let Self { id, registration, probe, disks, damage, tiering, obstacles, description } = self;
        if let Some(description) = description {
            description.add_to(survey);
        }
        survey.tiered_storage.extend(gaps.accept(Subject::Disks, Some(id), tiering).flatten());
        let response = gaps.accept(Subject::Disks, Some(id), damage).flatten();
        let mut broker = Broker {
            address: Some(registration.address.to_string()),
            rack: registration.rack,
            disks: gaps.accept(Subject::Disks, Some(id), disks).unwrap_or_default(),
            integrity: response.map(|response| damage::add(survey, id, &response)),
            hides_stalls: matches!(obstacles, Ok(None)),
            ..Broker::new(id, registration.is_fenced, probe.err())
        };
        if let Some(obstacles) = gaps.accept(Subject::Disks, Some(id), obstacles).flatten() {
            broker.add_obstacles(obstacles);
        }
        broker
    }
}

impl Broker {
    /// `failure` is the reason why the broker does not respond.
    pub(super) fn new(id: i32, fenced: bool, failure: Option<NoResult>) -> Self {
        let state = match &failure {
            None if fenced => BrokerState::Fenced,
            None => BrokerState::Online,
            Some(NoResult::Timeout) => BrokerState::Silent,
            Some(why) if why.is_refused() => BrokerState::Down,
            Some(_) => BrokerState::Unreachable,
        };
        let error = failure.as_ref().map(ToString::to_string);
        Self { id, state, fenced, error, failure, ..Self::default() }
    }

    fn add_obstacles(&mut self, response: DescribeObstaclesResponse) {
        if self.disks.is_empty() {
            let paths = response.stalled_log_dirs.iter().map(ToString::to_string);
            self.disks = paths.map(|path| Disk { path, ..Disk::default() }).collect();
        }
        for disk in &mut self.disks {
            disk.stalled = response.stalled_log_dirs.iter().any(|it| **it == *disk.path);
            disk.refuses_appends = response.full_log_dirs.iter().any(|it| **it == *disk.path);
        }
        self.exhausted_file_limit = Some(response.exhausted_file_limit).filter(|limit| *limit > 0);
        self.silent_followers = Some(response.silent_followers);
        for replica in response.replicas {
            let of_topic = self.obstacles.entry(replica.topic_name.to_string()).or_default();
            of_topic.insert(replica.partition_index, replica);
        }
    }
}

/// If a broker has responded at `contact`, but none does at its advertised address, the addresses
/// are wrong for this client. That is common with containers.
pub(super) fn mark_misadvertised(brokers: &mut [Broker], contact: &HostPort) {
    let contact = Some(contact.to_string());
    if brokers.iter().all(|broker| broker.error.is_some() && broker.address != contact) {
        for broker in brokers.iter_mut().filter(|broker| !broker.fenced) {
            broker.state = BrokerState::Unreachable;
        }
    }
}

/// Counts the replicas of each broker, and adds the brokers that are only known as replicas.
pub(super) fn with_replicas(brokers: Vec<Broker>, topics: &[Topic]) -> Vec<Broker> {
    let mut brokers: BTreeMap<i32, Broker> = brokers.into_iter().map(|it| (it.id, it)).collect();
    for partition in topics.iter().flat_map(|topic| &topic.partitions) {
        for &id in &partition.replicas {
            let broker = brokers.entry(id).or_insert_with(|| Broker {
                state: BrokerState::Down,
                error: Some(
                    "is fenced, is not registered, or lacks the listener of this client".to_owned(),
                ),
                ..Broker::new(id, true, None)
            });
            broker.replicas += 1;
            broker.leaders += usize::from(partition.leader == Some(id));
        }
    }
    brokers.into_values().collect()
}
