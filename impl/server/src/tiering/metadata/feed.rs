//! Creates the metadata topic, and reads the partitions that this broker needs from their leaders.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use kraftig_formats::remote_log::partition_of;
use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_host::task::spawn_in;
use kraftig_spec::controller::{Image, max_replication_factor};
use kraftig_spec::tiering::METADATA_TOPIC;
use kraftig_spec::types::NodeId;
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use kraftig_wire::{ErrorCode, Str};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::reader::{PartitionReader, Position};
use super::requests::{CONSUMER, check, exchange};
use super::{MetadataTopic, log_error};
use crate::broker::{Peer, auto_create};
use crate::storage::{Partition, Waiter};
use crate::tiering::problems::Activity;
use crate::tiering::{MIN_TICK, Tiering, blocking};

/// Maximum time that a read waits for records.
const MAX_WAIT: Duration = Duration::from_secs(5);
/// Delay before a failed read is retried.
const READ_RETRY: Duration = Duration::from_millis(200);
/// Delay before a failed creation of the topic is retried.
const CREATION_RETRY: Duration = Duration::from_secs(5);
/// Maximum size of a read, unless its first batch is larger.
const READ_BYTES: usize = 1 << 20;

/// A leader, and the partitions that one task reads from it.
type Source = (NodeId, Vec<i32>);

impl Tiering {
    /// Reads the partitions that tiered replicas on this broker need, and those that it leads. A
    /// partition is read until the broker stops, so that no catalog becomes older.
    pub(in crate::tiering) async fn follow_metadata_topic(self: &Arc<Self>) {
        let mut published = self.broker.controller.published_offset();
        let mut readers = BTreeMap::new();
        let mut tasks = JoinSet::new();
        let mut running: BTreeMap<Source, AbortHandle> = BTreeMap::new();
        let mut create_at = Instant::now();
        loop {
            for index in self.needed_partitions(&mut create_at) {
                readers.entry(index).or_insert_with(|| Arc::new(PartitionReader::new(index)));
            }
            let mut former = std::mem::take(&mut running);
            for source in self.topic.sources(&readers) {
                let task = former.remove(&source).filter(|task| !task.is_finished());
                let task = task.unwrap_or_else(|| {
                    let own = source.1.iter().map(|index| readers[index].clone()).collect();
                    spawn_in(&mut tasks, read_from(self.clone(), source.0, own))
                });
                running.insert(source, task);
            }
            for task in former.into_values() {
                task.abort();
            }
            while tasks.try_join_next().is_some() {}
            sleep(MIN_TICK).await;
            // A replica that is created on first use is not a change of the metadata.
            let _ = timeout(self.tick(), published.changed()).await;
        }
    }

    /// Returns the partitions to read. Creates the topic if needed, but not before `create_at`.
    fn needed_partitions(&self, create_at: &mut Instant) -> Vec<i32> {
        let (image, tiered) = (self.broker.metadata.load(), self.broker.replicas.tiered());
        let is_missing = !tiered.is_empty() && image.topic(METADATA_TOPIC).is_none();
        if let Some(obstacle) = self.obstacle(&image, is_missing) {
            lock(&self.problems).add(Activity::MetadataTopic, None, &obstacle);
            return Vec::new();
        }
        lock(&self.problems).end(Activity::MetadataTopic);
        if is_missing && Instant::now() >= *create_at {
            auto_create::create(&self.broker, &[METADATA_TOPIC], None);
            *create_at = Instant::now() + CREATION_RETRY;
        }
        let needed = tiered.iter().map(|partition| partition_of(partition.key(), self.topic.count));
        needed.chain(self.topic.led(&image)).collect()
    }

    /// Returns why the topic cannot be used or created, and the way out.
    fn obstacle(&self, image: &Image, is_missing: bool) -> Option<String> {
        const KEYS: &str = "rlmm.config.remote.log.metadata.topic";
        if let Some(topic) = image.topic(METADATA_TOPIC) {
            let (actual, configured) = (topic.partitions.len(), self.topic.count);
            return self.topic.find(image).is_none().then(|| {
                format!(
                    "{METADATA_TOPIC} has {actual} partitions, but {KEYS}.num.partitions is \
                     {configured}. Both must be the number with which the topic was created"
                )
            });
        }
        let (brokers, replicas) = (max_replication_factor(image), self.config.metadata_replicas);
        (is_missing && usize::try_from(replicas).is_ok_and(|it| it > brokers)).then(|| {
            format!(
                "{METADATA_TOPIC} needs {replicas} brokers, and the cluster has {brokers}. Add \
                 brokers, or lower {KEYS}.replication.factor and restart"
            )
        })
    }
}

impl MetadataTopic {
    /// Groups the partitions by their leaders. Each one that this broker leads is a source itself.
    fn sources(&self, readers: &BTreeMap<i32, Arc<PartitionReader>>) -> Vec<Source> {
        let mut by_leader: BTreeMap<NodeId, Vec<i32>> = BTreeMap::new();
        for route in readers.keys().filter_map(|index| self.route(*index).ok()) {
            by_leader.entry(route.leader).or_default().push(route.index);
        }
        let own = by_leader.remove(&self.broker.id()).unwrap_or_default();
        own.into_iter().map(|index| (self.broker.id(), vec![index])).chain(by_leader).collect()
    }

    /// Reads from the replica on this broker until that fails.
    async fn read_locally(&self, reader: &PartitionReader) -> Result<Infallible, ErrorCode> {
        let route = reader.position(self).await?.route;
        let subscription = Subscription::new(self.local(route).await?);
        loop {
            let at = reader.position(self).await?;
            let partition = subscription.partition.clone();
            let read = blocking(move || {
                let epoch = at.route.leader_epoch;
                // Unlike a read, this gets past a gap at the end of the log.
                let slice = partition.fetch(at.offset, epoch, READ_BYTES, true, CONSUMER)?.slice;
                slice
                    .map(|it| it.read())
                    .transpose()
                    .map_err(|error| partition.failed(error.into()))
            });
            let Some(bytes) = read.await? else {
                let _ = timeout(MAX_WAIT, subscription.waiter.signal.notified()).await;
                continue;
            };
            reader
                .apply(self, at, bytes)
                .inspect_err(|_| subscription.partition.suspect(at.offset))?;
        }
    }

    /// Sends one Fetch request, and applies its response. Returns `false` after any error.
    async fn fetch(&self, peer: &mut Peer, readers: &[Arc<PartitionReader>]) -> bool {
        let mut positions = Vec::new();
        for reader in readers {
            match reader.position(self).await {
                Ok(at) => positions.push((reader, at)),
                Err(error) => reader.failed(self, error),
            }
        }
        let mut is_complete = positions.len() == readers.len();
        let Some(topic_id) = positions.first().map(|(_, at)| at.route.topic_id) else {
            return false;
        };
        positions.retain(|(_, at)| at.route.topic_id == topic_id);
        let partitions = positions.iter().map(|(_, at)| fetch_partition(*at)).collect();
        let topic = Str::from_static(METADATA_TOPIC);
        let request = FetchRequest {
            max_wait_ms: if is_complete { MAX_WAIT.as_millis() as i32 } else { 0 },
            min_bytes: 1,
            max_bytes: READ_BYTES as i32,
            topics: vec![FetchTopic { topic, topic_id: topic_id.0, partitions }],
            ..FetchRequest::default()
        };
        let response = exchange(peer, &request).await;
        let response = response.and_then(|it| check(it.error_code).map(|()| it.responses));
        let Ok(topics) = response.inspect_err(|error| log_error(*error)) else { return false };
        for result in topics.into_iter().flat_map(|topic| topic.partitions) {
            let requested =
                positions.iter().find(|(_, at)| at.route.index == result.partition_index);
            let Some((reader, at)) = requested else { continue };
            let records = result.records.unwrap_or_default();
            if let Err(error) =
                check(result.error_code).and_then(|()| reader.apply(self, *at, records))
            {
                reader.failed(self, error);
                is_complete = false;
            }
        }
        is_complete
    }
}

/// Reads partitions from their leader until it is dropped.
async fn read_from(tiering: Arc<Tiering>, leader: NodeId, readers: Vec<Arc<PartitionReader>>) {
    let topic = &tiering.topic;
    let limit = MAX_WAIT + tiering.broker.request_timeout();
    let mut peer = Peer::with_timeout(&tiering.broker, leader, limit);
    loop {
        if leader == tiering.broker.id() {
            let Err(error) = topic.read_locally(&readers[0]).await;
            readers[0].failed(topic, error);
        } else {
            while topic.fetch(&mut peer, &readers).await {}
        }
        sleep(READ_RETRY).await;
    }
}

fn fetch_partition(at: Position) -> FetchPartition {
    FetchPartition {
        partition: at.route.index,
        current_leader_epoch: at.route.leader_epoch,
        fetch_offset: at.offset,
        partition_max_bytes: READ_BYTES as i32,
        ..FetchPartition::default()
    }
}

/// A waiter that is notified of the changes of a partition, until this is dropped.
struct Subscription {
    partition: Arc<Partition>,
    waiter: Arc<Waiter>,
}

impl Subscription {
    fn new(partition: Arc<Partition>) -> Self {
        let waiter = Arc::default();
        partition.subscribe(&waiter);
        Self { partition, waiter }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.partition.unsubscribe(&self.waiter);
    }
}
