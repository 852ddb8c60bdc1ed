//! The broker as a client of `__remote_log_metadata`.

mod feed;
mod reader;
mod requests;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use kraftig_formats::remote_log::{Entry, partition_of};
use kraftig_host::hash::HashMap;
use kraftig_spec::controller::{Image, Topic};
use kraftig_spec::tiering::{Catalog, METADATA_TOPIC, Record};
use kraftig_spec::types::{NodeId, TopicId};
use kraftig_wire::batch::BatchBuilder;
use kraftig_wire::{ErrorCode, Str};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::Tiering;
use crate::broker::{Broker, Peer};
use crate::config::TieringConfig;
use crate::storage::{Key, now_ms};
use crate::warnings::warn_occasionally;
use requests::Bound;

/// The errors that an election or a restart causes, and that a retry overcomes.
const TRANSIENT: [ErrorCode; 9] = [
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::UNKNOWN_TOPIC_ID,
    ErrorCode::LEADER_NOT_AVAILABLE,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::FENCED_LEADER_EPOCH,
    ErrorCode::UNKNOWN_LEADER_EPOCH,
    ErrorCode::OFFSET_NOT_AVAILABLE,
    ErrorCode::REPLICA_NOT_AVAILABLE,
    ErrorCode::NETWORK_EXCEPTION,
];

/// Writes the records about remote segments, and waits until the catalogs have them.
pub(super) struct MetadataTopic {
    broker: Arc<Broker>,
    /// The configured number of partitions.
    count: i32,
    /// Maximum duration of a [`sync`](Tiering::sync). The settle time allows for it.
    timeout: Duration,
    /// The idle connections. A broker has at most as many as there were concurrent requests.
    idle: Mutex<HashMap<NodeId, Vec<Peer>>>,
    /// Notified when records are published in the catalogs.
    advanced: Notify,
}

/// A partition of the topic, and its leader.
#[derive(Clone, Copy, Debug)]
struct Route {
    topic_id: TopicId,
    index: i32,
    leader: NodeId,
    leader_epoch: i32,
}

impl MetadataTopic {
    pub(super) fn new(broker: Arc<Broker>, config: &TieringConfig) -> Self {
        Self {
            count: config.metadata_partitions,
            timeout: config.request_timeout.min(broker.request_timeout()),
            idle: Mutex::default(),
            advanced: Notify::new(),
            broker,
        }
    }

    /// Returns the topic, unless it has another number of partitions. The records of a partition
    /// would then be expected in the wrong place.
    fn find<'a>(&self, image: &'a Image) -> Option<&'a Arc<Topic>> {
        image.topic(METADATA_TOPIC).filter(|topic| topic.partitions.len() == self.count as usize)
    }

    /// Returns the partitions of the topic that this broker leads.
    pub(super) fn led(&self, image: &Image) -> Vec<i32> {
        let partitions = self.find(image).into_iter().flat_map(|topic| &topic.partitions);
        let own = partitions.filter(|(_, partition)| partition.leader == Some(self.broker.id()));
        own.map(|(index, _)| *index).collect()
    }

    fn route(&self, index: i32) -> Result<Route, ErrorCode> {
        let image = self.broker.metadata.load();
        let topic = self.find(&image).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
        let partition =
            topic.partitions.get(&index).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
        let leader = partition.leader.ok_or(ErrorCode::LEADER_NOT_AVAILABLE)?;
        Ok(Route { topic_id: topic.id, index, leader, leader_epoch: partition.leader_epoch })
    }

    /// Commits records about a partition in one batch, and waits until its catalog has them. They
    /// may be committed in spite of an error.
    pub(super) async fn write(
        &self,
        topic: &str,
        key: Key,
        records: Vec<Record>,
    ) -> Result<(), ErrorCode> {
        let route = self.route(partition_of(key, self.count))?;
        let may_repeat = !records.iter().any(|record| matches!(record, Record::Added(_)));
        let (count, now) = (records.len() as i64, now_ms());
        let mut batch = BatchBuilder::new(0, -1, now);
        for record in records {
            let entry = Entry { topic: Str::from(topic), key, record };
            let value = entry.encode(self.broker.id(), now);
            batch.push(None, Some(&value.map_err(|_| ErrorCode::INVALID_RECORD)?[..]));
        }
        let base = self.produce(route, batch.build(), may_repeat).await?;
        let applied = timeout(self.timeout, self.catalog_at(key, route, base + count)).await;
        applied.map(drop).map_err(|_| ErrorCode::REQUEST_TIMED_OUT)
    }

    /// Waits until the records before `end` are applied, and returns the catalog of a partition.
    async fn catalog_at(&self, key: Key, route: Route, end: i64) -> Arc<Catalog> {
        loop {
            // Created before the check, so that no change is missed.
            let advanced = self.advanced.notified();
            if let Some(prefix) = self.broker.replicas.catalogs().prefix(route.index)
                && prefix.topic_id == route.topic_id
                && prefix.end >= end
            {
                return prefix.catalog(key);
            }
            advanced.await;
        }
    }
}

impl Tiering {
    /// Returns the catalog of a tiered replica, with all records that were committed before the
    /// call. Only a leader of the metadata topic that was replaced without the knowledge of either
    /// broker can omit some.
    pub(crate) async fn sync(&self, key: Key) -> Result<Arc<Catalog>, ErrorCode> {
        let topic = &self.topic;
        let route = topic.route(partition_of(key, topic.count))?;
        let sync = async {
            let end = topic.offset(route, Bound::End).await?;
            Ok(topic.catalog_at(key, route, end).await)
        };
        timeout(topic.timeout, sync).await.unwrap_or(Err(ErrorCode::REQUEST_TIMED_OUT))
    }
}

/// Logs the error of a request for the topic, which the caller retries.
pub(super) fn log_error(error: ErrorCode) {
    if TRANSIENT.contains(&error) {
        tracing::debug!("Cannot use {METADATA_TOPIC}: {error}");
    } else {
        warn_occasionally!("Cannot use {METADATA_TOPIC}: {error}. Tiered storage waits for it");
    }
}
