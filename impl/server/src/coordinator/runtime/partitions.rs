//! The partitions of a coordinator's topic that this broker leads.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, RwLock};

use kraftig_host::sync::{read_lock, write_lock};
use kraftig_host::task::spawn;
use kraftig_mutable::mutable;
use kraftig_spec::collect::CollectTree as _;
use kraftig_spec::types::TopicId;
use kraftig_wire::ErrorCode;
use tokio::sync::{Semaphore, mpsc};

use super::cell::StateCell;
use super::task::Task;
use super::trace::{self, CoordinatorTrace};
use super::{Settings, Shard, StateMachine};
use crate::broker::{Broker, partition_of};
use crate::storage::{Partition, TopicRef};

/// Maximum number of logs that are read at the same time. The other processors serve requests.
const MAX_LOADS: usize = 1;
/// Maximum number of queued requests. Further senders wait.
const MAX_QUEUED: usize = 1024;

/// Starts and stops the tasks of the partitions according to the metadata.
pub(crate) struct Partitions<C: StateMachine> {
    broker: Arc<Broker>,
    shared: Arc<C::Shared>,
    settings: Settings,
    loads: Arc<Semaphore>,
    /// The end offset of the metadata that was applied last.
    applied: AtomicI64,
    led: RwLock<Led<C>>,
}

struct Led<C: StateMachine> {
    topic: Option<TopicId>,
    /// The number of the topic's partitions in the cluster.
    partition_count: usize,
    shards: BTreeMap<i32, Arc<Shard<C>>>,
}

#[mutable]
impl<C: StateMachine> Partitions<C> {
    pub(crate) fn new(broker: Arc<Broker>, shared: Arc<C::Shared>, settings: Settings) -> Self {
        let led = Led { topic: None, partition_count: 0, shards: BTreeMap::new() };
        Self {
            broker,
            shared,
            settings,
            loads: Arc::new(Semaphore::new(MAX_LOADS)),
            applied: AtomicI64::new(-1),
            led: RwLock::new(led),
        }
    }

    /// Follows the metadata. Never returns.
    pub(crate) async fn run(&self) {
        let mut published_offset = self.broker.controller.published_offset();
        loop {
            self.apply_metadata();
            if published_offset.changed().await.is_err() {
                // The controller has shut down, and the node will follow.
                return std::future::pending().await;
            }
        }
    }

    /// Stops all tasks.
    pub(crate) fn close(&self) {
        let mut led = write_lock(&self.led);
        for shard in std::mem::take(&mut led.shards).values() {
            shard.stop();
        }
    }

    /// Returns a partition if this broker leads it.
    pub(crate) fn get(&self, partition: i32) -> Option<Arc<Shard<C>>> {
        let led = read_lock(&self.led);
        led.shards.get(&partition).cloned()
    }

    /// Returns all partitions that this broker leads.
    pub(crate) fn all(&self) -> Vec<Arc<Shard<C>>> {
        self.apply_metadata();
        self.current()
    }

    /// The same without applying the latest metadata, which may wait for a disk.
    pub(crate) fn current(&self) -> Vec<Arc<Shard<C>>> {
        let led = read_lock(&self.led);
        led.shards.values().cloned().collect()
    }

    /// Returns the partition that stores a group, a transactional id or a share partition.
    pub(crate) fn find(&self, id: &str) -> Result<Arc<Shard<C>>, ErrorCode> {
        let find = || {
            let led = read_lock(&self.led);
            led.shards.get(&partition_of(id, led.partition_count)).cloned()
        };
        // Clients may learn of a new leader before this broker has applied the same metadata.
        let shard = find().or_else(|| {
            self.apply_metadata();
            find()
        });
        shard.ok_or(ErrorCode::NOT_COORDINATOR)
    }

    /// Applies the committed metadata, unless that has been done.
    pub(crate) fn apply_metadata(&self) {
        let is_applied = |end| end <= self.applied.load(Ordering::Acquire);
        if is_applied(self.broker.metadata.load().end.0) {
            return;
        }
        let image = self.broker.metadata.load_full();
        let topic = image.topic(C::TOPIC);
        let topic_id = topic.map(|topic| topic.id);
        let leader = Some(self.broker.id());
        let partitions = topic.into_iter().flat_map(|topic| &topic.partitions);
        let epochs: BTreeMap<i32, i32> = partitions
            .filter(|(_, partition)| partition.leader == leader)
            .map(|(index, partition)| (*index, partition.leader_epoch))
            .collect_tree();
        let known: BTreeMap<i32, i32> = {
            let led = read_lock(&self.led);
            // A new topic of the same name starts with the same epochs.
            let shards = led.shards.iter().filter(|_| led.topic == topic_id);
            shards.map(|(index, shard)| (*index, shard.leader_epoch)).collect_tree()
        };
        let mut new = Vec::new();
        for (&index, &epoch) in &epochs {
            if known.get(&index) != Some(&epoch)
                && let Some(topic) = topic_id
                && let Ok(partition) = self.broker.replicas.find(TopicRef::Id(topic.0), index)
            {
                // Disk I/O may hold the lock of a partition, so this check runs before `led` is
                // locked for writing.
                let empty_at = empty_at(&partition, epoch);
                new.push((index, epoch, partition, empty_at));
            }
        }
        let mut led = write_lock(&self.led);
        // A concurrent call may have applied a newer image.
        if is_applied(image.end.0) {
            return;
        }
        let step = C::update(&self.shared, &image);
        trace::applied(&self.broker.trace, C::TOPIC, image.end);
        let is_same_topic = led.topic == topic_id;
        led.topic = topic_id;
        led.partition_count = topic.map_or(0, |topic| topic.partitions.len());
        led.shards.retain(|index, shard| {
            let is_led = is_same_topic && epochs.get(index) == Some(&shard.leader_epoch);
            if !is_led {
                shard.stop();
            }
            is_led
        });
        let count = led.partition_count;
        for (index, epoch, partition, empty_at) in new {
            let start = || Arc::new(self.start(partition, count, epoch, empty_at));
            led.shards.entry(index).or_insert_with(start);
        }
        if known != epochs {
            trace::leads(&self.broker.trace, C::TOPIC, &epochs);
        }
        if let Some(step) = step {
            for shard in led.shards.values() {
                let step = step.clone();
                shard.schedule(move |state, _| step(state));
            }
        }
        self.applied.store(image.end.0, Ordering::Release);
    }

    /// Starts the task of one of `count` partitions. An empty one is served immediately.
    fn start(
        &self,
        partition: Arc<Partition>,
        count: usize,
        leader_epoch: i32,
        empty_at: Option<i64>,
    ) -> Shard<C> {
        let trace = CoordinatorTrace::new(&self.broker.trace, &partition, count, leader_epoch);
        let state = Arc::new(StateCell::new(trace));
        let (requests, queue) = mpsc::channel(MAX_QUEUED);
        let (shared, settings) = (self.shared.clone(), self.settings.clone());
        let served = (partition.clone(), leader_epoch);
        let mut task =
            Task::new(shared, settings, self.loads.clone(), served, state.clone(), queue);
        if let Some(end) = empty_at {
            task.serve_empty(end);
        }
        let steps = task.output.steps.clone();
        let directory = partition.directory.clone();
        let task = spawn(async move { directory.access(task.run()).await }).abort_handle();
        Shard { partition, leader_epoch, state, requests, steps, task }
    }
}

/// Returns the end of a log that is empty in this leader epoch. A withheld one may have lost its
/// records.
fn empty_at(partition: &Partition, leader_epoch: i32) -> Option<i64> {
    let offsets = partition.offsets().filter(|_| !partition.is_withheld())?;
    let is_empty = offsets.start == offsets.high_watermark && partition.is_empty();
    (is_empty && partition.leadership().epoch == leader_epoch).then_some(offsets.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_belong_to_the_same_partitions_as_in_kafka() {
        // Java's `Utils.abs("...".hashCode()) % 50`.
        let cases = [("", 0), ("a", 47), ("polygenelubricants", 0), ("gruppe-ä-😀", 0), ("g1", 42)];
        for (id, partition) in cases {
            assert_eq!(partition_of(id, 50), partition, "{id}");
        }
        assert_eq!(partition_of("a", 0), 0);
    }
}
