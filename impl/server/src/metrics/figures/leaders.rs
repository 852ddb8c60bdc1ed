//! Requests the high watermarks of partitions from their leaders, within a time limit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_host::task::{block_in_place, spawn_in};
use kraftig_spec::controller::Image;
use kraftig_spec::types::NodeId;
use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::list_offsets_response::ListOffsetsResponse;
use kraftig_wire::{ErrorCode, Str};
use tokio::task::JoinSet;
use tokio::time::timeout_at;

use crate::broker::{Broker, Peer};
use crate::storage::Key;

/// Maximum time that a scrape waits for other brokers.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The replica id of a consumer, which gets the high watermark.
const CONSUMER: i32 = -1;
/// The timestamp that requests the end offset.
const LATEST: i64 = -1;

/// The high watermarks of partitions.
pub(super) type Ends = BTreeMap<Key, i64>;

/// The connections that the last scrape has used.
#[derive(Default)]
pub(in super::super) struct Leaders(Mutex<BTreeMap<NodeId, Peer>>);

impl Leaders {
    /// Returns the high watermarks of those partitions whose leader reports it in time.
    pub(super) async fn ends(
        &self,
        broker: &Broker,
        image: &Image,
        partitions: &BTreeSet<Key>,
    ) -> Ends {
        let mut ends = Ends::new();
        let requests = block_in_place(|| plan(broker, image, partitions, &mut ends));
        let mut idle = std::mem::take(&mut *lock(&self.0));
        let mut tasks = JoinSet::new();
        for (leader, topics) in requests {
            let peer =
                idle.remove(&leader).unwrap_or_else(|| Peer::with_timeout(broker, leader, TIMEOUT));
            spawn_in(&mut tasks, request(peer, topics));
        }
        let deadline = Instant::now() + TIMEOUT;
        while let Ok(Some(result)) = timeout_at(deadline, tasks.join_next()).await {
            let Ok(Some((peer, response))) = result else { continue };
            lock(&self.0).insert(peer.id, peer);
            for topic in response.topics {
                let Some(id) = image.topic(&topic.name).map(|it| it.id) else { continue };
                let found = topic.partitions.iter().filter(|it| it.error_code == ErrorCode::NONE.0);
                ends.extend(found.map(|it| ((id, it.partition_index), it.offset)));
            }
        }
        ends
    }
}

/// Adds the partitions that this broker leads to `ends`. Returns the others by leader.
fn plan(
    broker: &Broker,
    image: &Image,
    partitions: &BTreeSet<Key>,
    ends: &mut Ends,
) -> BTreeMap<NodeId, Vec<ListOffsetsTopic>> {
    let mut own = BTreeSet::new();
    let mut requests: BTreeMap<NodeId, Vec<ListOffsetsTopic>> = BTreeMap::new();
    for &(id, index) in partitions {
        let Some(topic) = image.topics.get(&id) else { continue };
        let Some(partition) = topic.partitions.get(&index) else { continue };
        let Some(leader) = partition.leader else { continue };
        if leader == broker.id() {
            own.insert((id, index));
            // Such a partition is created on its first use, and is empty until then.
            if partition.replicas.len() == 1 {
                ends.insert((id, index), 0);
            }
            continue;
        }
        let wanted = ListOffsetsPartition {
            partition_index: index,
            timestamp: LATEST,
            ..ListOffsetsPartition::default()
        };
        let topics = requests.entry(leader).or_default();
        // The partitions are sorted by topic.
        if let Some(last) = topics.last_mut().filter(|last| last.name.as_str() == &*topic.name) {
            last.partitions.push(wanted);
        } else {
            let name = Str::from(&*topic.name);
            topics.push(ListOffsetsTopic { name, partitions: vec![wanted] });
        }
    }
    for partition in broker.replicas.hosted_partitions(own) {
        if let Some(figures) = partition.figures() {
            ends.insert(partition.key(), figures.high_watermark);
        } else {
            ends.remove(&partition.key());
        }
    }
    requests
}

async fn request(
    mut peer: Peer,
    topics: Vec<ListOffsetsTopic>,
) -> Option<(Peer, ListOffsetsResponse)> {
    let request = ListOffsetsRequest { replica_id: CONSUMER, topics, ..Default::default() };
    let request = &request;
    let response = peer.request(|connection| async move { connection.send(request).await }).await;
    match response {
        Ok(response) => Some((peer, response)),
        Err(error) => {
            tracing::debug!("Cannot get end offsets for metrics from broker {}: {error}", peer.id);
            None
        }
    }
}
