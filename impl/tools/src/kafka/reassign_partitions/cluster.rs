//! Requests to the cluster.

use std::collections::{BTreeMap, BTreeSet};

use kraftig_client::{Client, Error, Partition, To, check};
use kraftig_tools_common::client::refuse;
use kraftig_tools_common::output::Failure;
use kraftig_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use kraftig_wire::messages::describe_cluster_response::DescribeClusterBroker;
use kraftig_wire::messages::describe_log_dirs_request::{
    DescribableLogDirTopic, DescribeLogDirsRequest,
};
use kraftig_wire::messages::describe_log_dirs_response::DescribeLogDirsResult;
use kraftig_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, IncrementalAlterConfigsRequest,
};
use kraftig_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
pub(crate) use kraftig_wire::messages::list_partition_reassignments_response::OngoingPartitionReassignment as Reassignment;
use kraftig_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use kraftig_wire::{ErrorCode, Str, Uuid};

use super::plan::{Assignment, Replica};

/// The errors of partitions.
pub(crate) type Failures = BTreeMap<Partition, Error>;

pub(crate) struct Cluster {
    pub(crate) client: Client,
    /// Whether the client knows brokers. Otherwise it knows controllers.
    pub(crate) knows_brokers: bool,
}

impl Cluster {
    fn timeout_ms(&self) -> i32 {
        let timeout = self.client.options().request_timeout;
        i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX)
    }

    /// Returns the running brokers.
    pub(super) async fn brokers(&self) -> Result<Vec<DescribeClusterBroker>, Failure> {
        let mut brokers = self.client.cluster().await?.brokers;
        brokers.sort_by_key(|broker| broker.broker_id);
        Ok(brokers)
    }

    /// Returns the replicas of all partitions of these topics. Topics that do not exist are
    /// omitted.
    pub(super) async fn replicas(&self, topics: BTreeSet<&Str>) -> Result<Assignment, Failure> {
        let topic =
            |name: &Str| MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(name.clone()) };
        let request = MetadataRequest {
            topics: Some(topics.into_iter().map(topic).collect()),
            allow_auto_topic_creation: false,
            ..MetadataRequest::default()
        };
        let response = self.client.send(To::Any, &request, |response| response.error_code).await?;
        refuse(response.error_code, None)?;
        let mut replicas = Assignment::new();
        for topic in response.topics {
            match ErrorCode(topic.error_code) {
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::LEADER_NOT_AVAILABLE => {}
                error => refuse(error.0, None)?,
            }
            let name = topic.name.unwrap_or_default();
            let partitions = topic.partitions.into_iter();
            replicas.extend(
                partitions.map(|it| ((name.clone(), it.partition_index), it.replica_nodes)),
            );
        }
        Ok(replicas)
    }

    /// Returns all active reassignments.
    pub(crate) async fn reassignments(&self) -> Result<BTreeMap<Partition, Reassignment>, Failure> {
        let request =
            ListPartitionReassignmentsRequest { timeout_ms: self.timeout_ms(), topics: None };
        let response = self.client.send(To::Controller, &request, |it| it.error_code).await?;
        refuse(response.error_code, response.error_message.as_ref())?;
        let partitions = response.topics.into_iter().flat_map(|topic| {
            let name = topic.name;
            topic.partitions.into_iter().map(move |it| ((name.clone(), it.partition_index), it))
        });
        Ok(partitions.collect())
    }

    /// Starts reassignments, or cancels them where the new replicas are `None`. Returns the errors.
    pub(crate) async fn reassign<'a>(
        &self,
        partitions: impl Iterator<Item = (&'a Partition, Option<Vec<i32>>)>,
        allow_replication_factor_change: bool,
    ) -> Result<Failures, Error> {
        let mut topics: BTreeMap<Str, Vec<ReassignablePartition>> = BTreeMap::new();
        for ((topic, index), replicas) in partitions {
            let partition = ReassignablePartition { partition_index: *index, replicas };
            topics.entry(topic.clone()).or_default().push(partition);
        }
        let topics = topics.into_iter();
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.timeout_ms(),
            allow_replication_factor_change,
            topics: topics
                .map(|(name, partitions)| ReassignableTopic { name, partitions })
                .collect(),
        };
        let response = self.client.send(To::Controller, &request, |it| it.error_code).await?;
        check(response.error_code, response.error_message.as_ref())?;
        let mut failures = Failures::new();
        for topic in response.responses {
            for it in topic.partitions {
                if let Err(error) = check(it.error_code, it.error_message.as_ref()) {
                    failures.insert((topic.name.clone(), it.partition_index), error);
                }
            }
        }
        Ok(failures)
    }

    /// Returns the log directories of the brokers with these replicas. They contain no other
    /// partitions.
    pub(super) async fn log_dirs(
        &self,
        replicas: impl IntoIterator<Item = Replica>,
    ) -> Result<LogDirs, Failure> {
        let mut brokers: BTreeMap<i32, BTreeMap<Str, Vec<i32>>> = BTreeMap::new();
        for Replica { broker, topic, partition } in replicas {
            brokers.entry(broker).or_default().entry(topic).or_default().push(partition);
        }
        let mut all = BTreeMap::new();
        for (broker, topics) in brokers {
            let topic = |(topic, partitions)| DescribableLogDirTopic { topic, partitions };
            let topics = Some(topics.into_iter().map(topic).collect());
            let request = DescribeLogDirsRequest { topics };
            let response = self.client.send(To::Node(broker), &request, |it| it.error_code).await?;
            refuse(response.error_code, None)?;
            all.insert(broker, response.results);
        }
        Ok(LogDirs(all))
    }

    /// Changes configurations.
    pub(super) async fn alter_configs(
        &self,
        to: To<'_>,
        resources: Vec<AlterConfigsResource>,
    ) -> Result<(), Error> {
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        let response = self.client.send(to, &request, |response| {
            response.responses.first().map_or(0, |resource| resource.error_code)
        });
        let mut results = response.await?.responses.into_iter();
        results.try_for_each(|it| check(it.error_code, it.error_message.as_ref()))
    }
}

/// The log directories of each broker.
pub(super) struct LogDirs(BTreeMap<i32, Vec<DescribeLogDirsResult>>);

impl LogDirs {
    /// Returns the directory of a replica, or of its copy that will replace it.
    pub(super) fn find(&self, replica: &Replica, is_future: bool) -> Option<String> {
        let has_replica = |directory: &&DescribeLogDirsResult| {
            let mut topics = directory.topics.iter().filter(|topic| topic.name == replica.topic);
            topics.any(|topic| {
                topic.partitions.iter().any(|it| {
                    it.partition_index == replica.partition && it.is_future_key == is_future
                })
            })
        };
        let directory = self.0.get(&replica.broker)?.iter().find(has_replica)?;
        Some(directory.log_dir.to_string())
    }
}
