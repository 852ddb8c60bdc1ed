//! Queries the topics, the offsets of their partitions, and reassignments.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use kraftig_client::HostPort;
use kraftig_wire::messages::describe_metadata_response::{PartitionState, TopicState};
use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::time::{Instant, sleep};

use super::brokers::Cluster;
use super::gaps::{Gaps, Subject};
use super::nodes::{NoResult, Stage};
use super::{Broker, Partition, Reassignment, Topic};

/// The timestamps in a request for the end offset and for the first one.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;
/// The errors of a leader that does not serve a partition.
const REFUSALS: [ErrorCode; 3] = [
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
];
/// These errors also occur briefly: in a new topic, after an election, and beside a busy disk.
const MAX_RETRIES: usize = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The topic and the index of a partition.
pub(super) type Key = kraftig_client::Partition;
/// The offset of each partition, or its error.
type Offsets = BTreeMap<Key, Result<i64, ErrorCode>>;

/// The metadata, and the responses of the leaders.
#[derive(Default)]
pub(super) struct Reading {
    topics: Vec<MetadataResponseTopic>,
    pub(super) names: BTreeMap<Uuid, Str>,
    pub(super) leaders: BTreeMap<Key, i32>,
    ends: Offsets,
    /// The partitions with an open transaction.
    pub(super) unstable: Vec<Key>,
    failures: Vec<(i32, NoResult)>,
    /// The partitions whose leaders have refused each request.
    refused: BTreeSet<Key>,
}

/// Queries the topics that the user may describe, and the end offsets of their partitions.
pub(super) async fn query(stage: Stage<'_>, cluster: &Cluster) -> Result<Reading, NoResult> {
    let start = Instant::now();
    let mut reading = query_once(stage, cluster).await?;
    let needed = RETRY_PAUSE + 2 * start.elapsed();
    let mut suspects = reading.failing_with(&REFUSALS);
    // Without time for a retry, the other errors are too likely to have passed.
    reading.refused = reading.failing_with(&[ErrorCode::KAFKA_STORAGE_ERROR]);
    for _ in 0..MAX_RETRIES {
        if suspects.is_empty() || Instant::now() + needed > stage.deadline {
            break;
        }
        sleep(RETRY_PAUSE).await;
        let Ok(next) = query_once(stage, cluster).await else { break };
        suspects = &suspects & &next.failing_with(&REFUSALS);
        reading = Reading { refused: suspects.clone(), ..next };
    }
    Ok(reading)
}

async fn query_once(stage: Stage<'_>, cluster: &Cluster) -> Result<Reading, NoResult> {
    let request =
        MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
    let response = stage.send(&cluster.contact, &request).await?;
    NoResult::check(response.error_code)?;
    let mut reading = Reading::new(response.topics);
    let shares = reading.by_leader(cluster, reading.leaders.keys());
    let queries: Vec<_> = shares.iter().map(|share| ends(stage, share)).collect();
    let results = join_all(queries).await;
    for (share, result) in shares.iter().zip(results) {
        match result {
            Ok((ends, unstable)) => {
                reading.ends.extend(ends);
                reading.unstable.extend(unstable);
            }
            Err(why) => reading.failures.push((share.leader, why)),
        }
    }
    Ok(reading)
}

/// Some of the partitions of one leader.
pub(super) struct Share {
    pub(super) leader: i32,
    pub(super) address: HostPort,
    /// Sorted.
    partitions: Vec<Key>,
}

impl Share {
    /// Returns the indexes of the partitions of each topic.
    pub(super) fn topics(&self) -> Vec<(Str, Vec<i32>)> {
        let topics = self.partitions.chunk_by(|one, other| one.0 == other.0);
        topics.map(|keys| (keys[0].0.clone(), keys.iter().map(|key| key.1).collect())).collect()
    }
}

/// Returns the high watermarks, and the partitions whose last stable offset is lower.
async fn ends(stage: Stage<'_>, share: &Share) -> Result<(Offsets, Vec<Key>), NoResult> {
    let ends = offsets(stage, share, LATEST, false).await?;
    let stable = offsets(stage, share, LATEST, true).await?;
    let mut unstable = Vec::new();
    for (key, stable) in stable {
        if let (Ok(stable), Some(Ok(end))) = (stable, ends.get(&key))
            && stable < *end
        {
            unstable.push(key);
        }
    }
    Ok((ends, unstable))
}

/// Returns the first offset with this timestamp or a later one, or -1 if there is none.
pub(super) async fn offsets(
    stage: Stage<'_>,
    share: &Share,
    timestamp: i64,
    reads_committed: bool,
) -> Result<Offsets, NoResult> {
    let partition = |partition_index| ListOffsetsPartition {
        partition_index,
        current_leader_epoch: -1,
        timestamp,
    };
    let topics = share.topics().into_iter().map(|(name, indexes)| ListOffsetsTopic {
        name,
        partitions: indexes.into_iter().map(partition).collect(),
    });
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: reads_committed.into(),
        topics: topics.collect(),
        ..ListOffsetsRequest::default()
    };
    let mut offsets = Offsets::new();
    for topic in stage.send(&share.address, &request).await?.topics {
        for it in topic.partitions {
            let offset =
                if it.error_code == 0 { Ok(it.offset) } else { Err(ErrorCode(it.error_code)) };
            offsets.insert((topic.name.clone(), it.partition_index), offset);
        }
    }
    Ok(offsets)
}

impl Reading {
    fn new(topics: Vec<MetadataResponseTopic>) -> Self {
        let mut reading = Self { topics, ..Self::default() };
        for topic in &reading.topics {
            let name = topic.name.clone().unwrap_or_default();
            let key = |it: &MetadataResponsePartition| (name.clone(), it.partition_index);
            reading.leaders.extend(topic.partitions.iter().map(|it| (key(it), it.leader_id)));
            reading.names.insert(topic.topic_id, name);
        }
        reading
    }

    /// Returns the partitions in the metadata of a controller, without their offsets.
    pub(super) fn of_controller(topics: &[TopicState]) -> Self {
        let partition = |it: &PartitionState| MetadataResponsePartition {
            partition_index: it.partition_index,
            leader_id: it.leader_id,
            replica_nodes: it.replicas.clone(),
            isr_nodes: it.isr.clone(),
            ..MetadataResponsePartition::default()
        };
        let topic = |it: &TopicState| MetadataResponseTopic {
            name: Some(it.name.clone()),
            topic_id: it.topic_id,
            is_internal: it.is_internal,
            partitions: it.partitions.iter().map(partition).collect(),
            ..MetadataResponseTopic::default()
        };
        Self::new(topics.iter().map(topic).collect())
    }

    /// Splits partitions among their leaders. Those without a leader are omitted.
    pub(super) fn by_leader<'a>(
        &self,
        cluster: &Cluster,
        partitions: impl IntoIterator<Item = &'a Key>,
    ) -> Vec<Share> {
        let mut shares: BTreeMap<i32, BTreeSet<&Key>> = BTreeMap::new();
        for key in partitions {
            if let Some(leader) = self.leaders.get(key) {
                shares.entry(*leader).or_default().insert(key);
            }
        }
        let share = |(leader, keys): (i32, BTreeSet<&Key>)| {
            let address = cluster.brokers.get(&leader)?.address.clone();
            Some(Share { leader, address, partitions: keys.into_iter().cloned().collect() })
        };
        shares.into_iter().filter_map(share).collect()
    }

    fn failing_with(&self, errors: &[ErrorCode]) -> BTreeSet<Key> {
        let failing = self.ends.iter().filter(|(_, end)| end.is_err_and(|it| errors.contains(&it)));
        failing.map(|(key, _)| key.clone()).collect()
    }

    pub(super) fn has_leaderless(&self) -> bool {
        self.leaders.values().any(|leader| *leader < 0)
    }

    pub(super) fn exists(&self, key: &Key) -> bool {
        self.leaders.contains_key(key)
    }

    /// Returns the number of partitions of a topic.
    pub(super) fn count(&self, topic: &Str) -> i32 {
        self.leaders.range((topic.clone(), 0)..=(topic.clone(), i32::MAX)).count() as i32
    }

    pub(super) fn end(&self, key: &Key) -> Option<i64> {
        self.ends.get(key)?.ok()
    }

    /// Returns the topics, whose states are not assessed yet.
    pub(super) fn topics(&self, brokers: &[Broker], gaps: &mut Gaps) -> Vec<Topic> {
        for (id, why) in &self.failures {
            // The end offsets show which partitions have open transactions.
            gaps.add(Subject::Transactions, Some(*id), why.clone());
            if brokers.iter().any(|broker| broker.id == *id && broker.error.is_none()) {
                gaps.add(Subject::Partitions, Some(*id), why.clone());
            }
        }
        let partition = |name: &Str, it: &MetadataResponsePartition| {
            let key = (name.clone(), it.partition_index);
            Partition {
                index: it.partition_index,
                is_refused: self.refused.contains(&key),
                leader: Some(it.leader_id).filter(|id| *id >= 0),
                replicas: it.replica_nodes.clone(),
                isr: it.isr_nodes.clone(),
                end_offset: self.end(&key),
                ..Partition::default()
            }
        };
        let topic = |topic: &MetadataResponseTopic| {
            let name = topic.name.clone().unwrap_or_default();
            let mut partitions: Vec<_> =
                topic.partitions.iter().map(|it| partition(&name, it)).collect();
            partitions.sort_by_key(|partition| partition.index);
            let internal = topic.is_internal;
            Topic { name: name.to_string(), internal, records_per_second: None, partitions }
        };
        let mut topics: Vec<Topic> = self.topics.iter().map(topic).collect();
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        topics
    }
}

/// Queries the active controller for the partitions that are moving.
pub(super) async fn reassignments(
    stage: Stage<'_>,
    broker: &HostPort,
) -> Result<Vec<Reassignment>, NoResult> {
    let response = stage.send(broker, &ListPartitionReassignmentsRequest::default()).await?;
    NoResult::check(response.error_code)?;
    let mut reassignments = Vec::new();
    for topic in response.topics {
        reassignments.extend(topic.partitions.into_iter().map(|it| Reassignment {
            topic: topic.name.to_string(),
            partition: it.partition_index,
            adding: it.adding_replicas,
            removing: it.removing_replicas,
        }));
    }
    reassignments.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    Ok(reassignments)
}
