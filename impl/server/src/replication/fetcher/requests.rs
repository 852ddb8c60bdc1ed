//! Builds the `Fetch` requests to the leader.

use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_mutable::mutable;
use kraftig_wire::messages::fetch_request::{
    FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, ReplicaState,
};
use kraftig_wire::{Str, Uuid};

use super::{FIRST_BACKOFF_DIVISOR, Fetcher};

/// The first version that identifies topics by id.
const TOPIC_ID_VERSION: i16 = 13;
/// The first version with the broker epoch of the follower (KIP-903).
const REPLICA_STATE_VERSION: i16 = 15;

#[mutable]
impl Fetcher {
    /// Returns the next request, which has only the changes since the last one of its session.
    pub(super) fn request(&mut self, version: i16) -> FetchRequest {
        let config = &self.broker.config.replication;
        let by_id = version >= TOPIC_ID_VERSION;
        let is_full = self.session.is_full();
        let mut topics: Vec<FetchTopic> = Vec::new();
        let mut forgotten: Vec<ForgottenTopic> = Vec::new();
        if is_full {
            self.to_list = self.partitions.keys().copied().collect();
        }
        for key @ (topic_id, index) in std::mem::take(&mut self.to_list) {
            let Some(followed) = self.partitions.get_mut(&key) else { continue };
            if followed.wanted == followed.requested && !is_full {
                continue;
            }
            let (id, name) = if by_id {
                (topic_id.0, Str::default())
            } else {
                (Uuid::ZERO, Str::from(&*followed.partition.topic))
            };
            match followed.wanted {
                Some(position) => {
                    if topics.last().is_none_or(|last| (last.topic_id, &last.topic) != (id, &name))
                    {
                        topics.push(FetchTopic { topic: name, topic_id: id, partitions: vec![] });
                    }
                    let partitions = &mut topics.last_mut().expect("it has the topic").partitions;
                    partitions.push(FetchPartition {
                        partition: index,
                        current_leader_epoch: position.leader_epoch,
                        fetch_offset: position.offset,
                        last_fetched_epoch: position.last_epoch,
                        log_start_offset: position.log_start,
                        partition_max_bytes: config.fetch_max_bytes,
                        ..FetchPartition::default()
                    });
                }
                None if is_full => {}
                None => {
                    let of_topic = |one: &ForgottenTopic| (one.topic_id, &one.topic) == (id, &name);
                    if !forgotten.last().is_some_and(of_topic) {
                        let partitions = Vec::new();
                        forgotten.push(ForgottenTopic { topic: name, topic_id: id, partitions });
                    }
                    forgotten.last_mut().expect("it has the topic").partitions.push(index);
                }
            }
            followed.requested = followed.wanted;
        }
        let until = self.paused.first().map(|(at, _)| at.saturating_duration_since(Instant::now()));
        let mut wait = until.map_or(config.fetch_wait, |until| until.min(config.fetch_wait));
        if !self.to_add.is_empty() {
            wait = Duration::ZERO;
        }
        if self.starts.is_busy() {
            // `DeleteRecords` waits until the leader has received the new log start offset of this
            // replica.
            wait = wait.min(config.fetch_backoff / FIRST_BACKOFF_DIVISOR);
        }
        let me = self.broker.id().0;
        let mut request = FetchRequest {
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_response_max_bytes,
            session_id: self.session.id,
            session_epoch: self.session.epoch,
            topics,
            forgotten_topics_data: forgotten,
            cluster_id: Some(self.broker.cluster_id.clone()),
            ..FetchRequest::default()
        };
        if version >= REPLICA_STATE_VERSION {
            let replica_epoch = self.broker.epoch();
            request.replica_state = ReplicaState { replica_id: me, replica_epoch };
        } else {
            request.replica_id = me;
        }
        request
    }
}
