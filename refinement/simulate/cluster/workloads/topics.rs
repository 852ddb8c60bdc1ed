//! Creates the topics of workloads, and reads their partitions without a consumer.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::disk;
use kraftig_log::partition_dir::replica_name;
use kraftig_wire::batch::{Batch, BatchHeader, batches};
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use kraftig_wire::messages::fetch_response::PartitionData;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::metadata_response::MetadataResponsePartition;
use kraftig_wire::messages::produce_request::ProduceRequest;
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::time::sleep;

use super::brokers::Brokers;
use super::tiering;
use crate::cluster::context::Context;
use crate::cluster::settings::pick;
use crate::cluster::world::log_directories;
use crate::requests;

/// The timestamps in `ListOffsets` that mean the end and the start of a log.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;
/// The replica id in `ListOffsets` for which followers respond, too, and with their log end offset.
const DEBUGGER: i32 = -2;
/// Maximum size of the records of a batch after their decompression.
const MAX_BATCH_BYTES: usize = 1 << 20;

/// A topic that exists.
#[derive(Clone, Debug)]
pub(super) struct Topic {
    pub(super) name: Str,
    pub(super) id: Uuid,
}

/// The committed part of a replica's log.
#[derive(Debug)]
pub struct ReplicaLog {
    pub start: i64,
    pub high_watermark: i64,
    /// They include markers and aborted transactions, but no empty batches before others. The first
    /// one may begin before the log.
    pub batches: Vec<Batch>,
}

impl ReplicaLog {
    /// Returns the values of the records by offset. A damaged batch has none.
    pub(super) fn values(&self) -> BTreeMap<i64, Vec<u8>> {
        let mut values = BTreeMap::new();
        for batch in self.batches.iter().filter(|batch| batch.verify_crc().is_ok()) {
            let Ok(records) = batch.records(MAX_BATCH_BYTES) else { continue };
            for record in &records {
                let Ok(record) = record else { break };
                values.insert(record.offset, record.value.unwrap_or_default().to_vec());
            }
        }
        values
    }
}

impl Topic {
    /// Creates a topic with the default replication factor. Tries until a broker lists it. The seed
    /// decides whether it is [tiered](tiering::configs).
    pub(super) async fn create(
        context: &Context,
        name: &str,
        partitions: i32,
        configs: &[(&str, String)],
    ) -> Self {
        let factor = context.settings().replication_factor();
        Self::create_replicated(context, name, (partitions, factor), configs).await
    }

    /// The same with another replication factor.
    pub(super) async fn create_replicated(
        context: &Context,
        name: &str,
        (partitions, replication_factor): (i32, i16),
        configs: &[(&str, String)],
    ) -> Self {
        let mut request = requests::create(&[name], partitions);
        request.timeout_ms = 1000;
        request.topics[0].replication_factor = replication_factor;
        let configs = [configs, &tiering::configs(context, name, configs)[..]].concat();
        request.topics[0].configs = requests::topic_configs(&configs);
        let (mut brokers, mut random) = (Brokers::new(name), context.random(name));
        loop {
            let node = pick(&mut random, &context.settings().brokers());
            let response = brokers.send(node, &request).await;
            let result = response.and_then(|mut response| response.topics.pop());
            let result = result.map(|it| (ErrorCode(it.error_code), it.error_message));
            context.waits_for(format!("the creation of {name}, after {result:?}"));
            sleep(Duration::from_millis(50)).await;
            // The response is not sufficient: a topic that already exists may not be committed.
            if let Some((id, _)) = metadata(&mut brokers, node, name).await {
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
        Some(metadata(brokers, node, &self.name).await?.1)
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
        let mut request = requests::list_offset(&self.name, partition_index, timestamp);
        request.replica_id = DEBUGGER;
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
        let mut request = self.fetch(Vec::new());
        loop {
            request.topics[0].partitions = vec![position(partition, offset)];
            let data: PartitionData =
                brokers.send(node, &request).await?.responses.pop()?.partitions.pop()?;
            if data.error_code != 0 {
                return None;
            }
            let before = read.len();
            read.extend(batches(data.records.unwrap_or_default()).map_while(Result::ok));
            offset = read.last().map_or(offset, |batch: &Batch| batch.header().next_offset());
            if offset >= data.high_watermark {
                let high_watermark = data.high_watermark;
                return Some(ReplicaLog { start, high_watermark, batches: read });
            }
            if read.len() == before {
                return None;
            }
        }
    }

    /// Returns the headers of the batches in the segments of a replica. Some may be missing while a
    /// compaction renames the files.
    pub(super) fn stored_headers(
        &self,
        context: &Context,
        node: i32,
        partition: i32,
    ) -> Vec<BatchHeader> {
        let mut headers = Vec::new();
        let nodes = context.settings().nodes.iter().filter(|it| it.id == node);
        for directory in nodes.flat_map(|it| log_directories(*it)) {
            let directory = directory.join(replica_name(&self.name, partition));
            let names = disk::list(&directory).unwrap_or_default();
            let paths = names.iter().map(|name| directory.join(name));
            for path in paths.filter(|path| path.extension().is_some_and(|it| it == "log")) {
                let stored = batches(disk::read(&path).unwrap_or_default().into());
                headers.extend(stored.map_while(Result::ok).map(|batch| *batch.header()));
            }
        }
        headers
    }

    /// Returns the Fetch request of a consumer without a session that does not wait.
    pub(super) fn fetch(&self, partitions: Vec<FetchPartition>) -> FetchRequest {
        let topic = FetchTopic { topic: self.name.clone(), topic_id: self.id, partitions };
        FetchRequest { min_bytes: 1, topics: vec![topic], ..FetchRequest::default() }
    }

    /// Returns a Produce request for any version.
    pub(super) fn produce(
        &self,
        partition: i32,
        acks: i16,
        batch: Bytes,
        timeout_ms: i32,
    ) -> ProduceRequest {
        let mut request = requests::produce(&self.name, partition, acks, batch);
        (request.timeout_ms, request.topic_data[0].topic_id) = (timeout_ms, self.id);
        request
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
    name: &str,
) -> Option<(Uuid, Vec<MetadataResponsePartition>)> {
    let request =
        MetadataRequest { allow_auto_topic_creation: false, ..requests::metadata(&[name]) };
    let mut topic = brokers.send(node, &request).await?.topics.pop()?;
    topic.partitions.sort_by_key(|partition| partition.partition_index);
    (topic.error_code == 0).then_some((topic.topic_id, topic.partitions))
}
