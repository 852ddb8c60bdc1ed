//! Creates the topics of workloads, and reads their partitions without a consumer.

use std::time::Duration;

use kraftig_wire::batch::{Batch, batches};
use kraftig_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use kraftig_wire::messages::fetch_response::PartitionData;
use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use kraftig_wire::messages::metadata_response::MetadataResponsePartition;
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::time::sleep;

use super::brokers::Brokers;
use crate::cluster::context::Context;
use crate::cluster::settings::pick;

/// The timestamps in `ListOffsets` that mean the end and the start of a log.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;
/// The replica id in `ListOffsets` for which followers respond, too, and with their log end offset.
const DEBUGGER: i32 = -2;

/// A topic that exists.
#[derive(Clone, Debug)]
pub(super) struct Topic {
    pub(super) name: Str,
    pub(super) id: Uuid,
}

/// The committed part of a replica's log.
#[derive(Debug)]
pub(super) struct ReplicaLog {
    pub(super) high_watermark: i64,
    /// They include markers and aborted transactions. The first one may begin before the log.
    pub(super) batches: Vec<Batch>,
}

impl Topic {
    /// Creates a topic with the default replication factor. Tries until a broker lists it.
    pub(super) async fn create(
        context: &Context,
        name: &str,
        partitions: i32,
        configs: &[(&str, String)],
    ) -> Self {
        let config = |(name, value): &(&str, String)| CreatableTopicConfig {
            name: (*name).into(),
            value: Some(value.into()),
        };
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: context.settings().replication_factor(),
            assignments: Vec::new(),
            configs: configs.iter().map(config).collect(),
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, validate_only: false };
        let (mut brokers, mut random) = (Brokers::new(name), context.random(name));
        loop {
            let node = pick(&mut random, &context.settings().brokers());
            let response = brokers.send(node, &request).await;
            let result = response.and_then(|mut response| response.topics.pop());
            let result = result.map(|it| (ErrorCode(it.error_code), it.error_message));
            context.waits_for(format!("the creation of {name}, after {result:?}"));
            sleep(Duration::from_millis(50)).await;
            // The response is not sufficient: a topic that already exists may not be committed.
            if let Some((id, _)) = metadata(&mut brokers, node, name.into()).await {
                return Self { name: name.into(), id };
            }
            sleep(Duration::from_millis(200)).await;
        }
    }

    /// Returns the partitions in the order of their indexes, as a broker describes them.
    pub(super) async fn partitions(
        &self,
        brokers: &mut Brokers,
        node: i32,
    ) -> Option<Vec<MetadataResponsePartition>> {
        Some(metadata(brokers, node, self.name.clone()).await?.1)
    }

    /// Returns the log start offset ([`EARLIEST`]) or the log end offset ([`LATEST`]) of a leader
    /// or a follower.
    pub(super) async fn log_offset(
        &self,
        brokers: &mut Brokers,
        node: i32,
        partition_index: i32,
        timestamp: i64,
    ) -> Option<i64> {
        let partition =
            ListOffsetsPartition { partition_index, current_leader_epoch: -1, timestamp };
        let request = ListOffsetsRequest { replica_id: DEBUGGER, ..self.list_offsets(partition) };
        let found = brokers.send(node, &request).await?.topics.pop()?.partitions.pop()?;
        (found.error_code == 0).then_some(found.offset)
    }

    /// Reads the log of a leader or a follower from its start to its high watermark. Returns `None`
    /// after any error.
    pub(super) async fn read_replica(
        &self,
        brokers: &mut Brokers,
        node: i32,
        partition: i32,
    ) -> Option<ReplicaLog> {
        let start = self.log_offset(brokers, node, partition, EARLIEST).await?;
        let (mut read, mut offset) = (Vec::new(), start);
        loop {
            let request = self.fetch(vec![position(partition, offset)]);
            let data: PartitionData =
                brokers.send(node, &request).await?.responses.pop()?.partitions.pop()?;
            if data.error_code != 0 {
                return None;
            }
            let before = read.len();
            read.extend(batches(data.records.unwrap_or_default()).map_while(Result::ok));
            offset = read.last().map_or(offset, |batch: &Batch| batch.header().next_offset());
            if offset >= data.high_watermark {
                return Some(ReplicaLog { high_watermark: data.high_watermark, batches: read });
            }
            if read.len() == before {
                return None;
            }
        }
    }

    /// Returns the Fetch request of a consumer without a session that does not wait.
    pub(super) fn fetch(&self, partitions: Vec<FetchPartition>) -> FetchRequest {
        let topic = FetchTopic { topic: self.name.clone(), topic_id: self.id, partitions };
        FetchRequest { min_bytes: 1, topics: vec![topic], ..FetchRequest::default() }
    }

    /// Returns the `ListOffsets` request of a consumer.
    pub(super) fn list_offsets(&self, partition: ListOffsetsPartition) -> ListOffsetsRequest {
        let topic = ListOffsetsTopic { name: self.name.clone(), partitions: vec![partition] };
        ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..ListOffsetsRequest::default() }
    }
}

/// Returns the part of a Fetch request for a partition, without a leader epoch.
pub(super) fn position(partition: i32, fetch_offset: i64) -> FetchPartition {
    let partition_max_bytes = 1 << 20;
    FetchPartition { partition, fetch_offset, partition_max_bytes, ..FetchPartition::default() }
}

/// Returns the id and the partitions of a topic, as a broker describes them.
pub(super) async fn metadata(
    brokers: &mut Brokers,
    node: i32,
    name: Str,
) -> Option<(Uuid, Vec<MetadataResponsePartition>)> {
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(name) }]),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    };
    let mut topic = brokers.send(node, &request).await?.topics.pop()?;
    topic.partitions.sort_by_key(|partition| partition.partition_index);
    (topic.error_code == 0).then_some((topic.topic_id, topic.partitions))
}
