//! `ListOffsets` (key 2): returns offsets by time, and the start and end of logs.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::task::spawn_in;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::list_offsets_request::{ListOffsetsRequest, ListOffsetsTopic};
use kraftig_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::broker::Broker;
use crate::storage::{Partition, Reader, ReplicaManager, TopicRef, Wanted};

/// The first version whose clients know `OFFSET_NOT_AVAILABLE`.
const NOT_AVAILABLE_VERSION: i16 = 5;
/// Maximum number of partitions that a request searches in tiered storage at the same time.
const MAX_SEARCHES: usize = 4;

/// The negative timestamps, their meaning, and the first version with each.
const SPECIAL: [(i64, i16, Wanted); 6] = [
    (-1, 1, Wanted::Latest),
    (-2, 1, Wanted::Earliest),
    (-3, 7, Wanted::MaxTimestamp),
    (-4, 8, Wanted::EarliestLocal),
    (-5, 9, Wanted::LastTiered),
    (-6, 11, Wanted::EarliestUntiered),
];

/// A search by time that needs tiered storage.
struct RemoteSearch {
    partition: Arc<Partition>,
    wanted: Wanted,
    epoch: i32,
}

/// Returns the requested offsets. Waits for searches in tiered storage, until the timeout of the
/// request (KIP-1075).
pub async fn handle_with_tiers(
    broker: &Broker,
    version: i16,
    request: ListOffsetsRequest,
) -> ListOffsetsResponse {
    let reader = Reader::of_list_offsets(request.replica_id, request.isolation_level);
    let timeout = u64::try_from(request.timeout_ms).ok().filter(|ms| *ms > 0);
    let mut searches = Vec::new();
    let mut listed = list(&broker.replicas, version, request, &mut searches);
    if !searches.is_empty() {
        let default = broker.config.tiering.as_ref().map(|it| it.list_offsets_timeout);
        let timeout = timeout.map(Duration::from_millis).or(default).unwrap_or_default();
        let results = Box::pin(search_all(searches, reader, timeout)).await;
        let partitions = listed.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        let remote =
            partitions.filter(|it| it.error_code == ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE.0);
        for (partition, found) in remote.zip(results) {
            *partition = response(version, partition.partition_index, found);
        }
    }
    listed
}

/// Returns the results of the searches, in their order.
async fn search_all(
    searches: Vec<RemoteSearch>,
    reader: Reader,
    timeout: Duration,
) -> Vec<Result<Found, ErrorCode>> {
    let mut results = vec![Err(ErrorCode::REQUEST_TIMED_OUT); searches.len()];
    let (mut queued, mut running) = (searches.into_iter().enumerate(), JoinSet::new());
    let mut timer = pin!(sleep(timeout));
    loop {
        let free = MAX_SEARCHES - running.len();
        for (index, RemoteSearch { partition, wanted, epoch }) in queued.by_ref().take(free) {
            spawn_in(&mut running, async move {
                (index, partition.search(wanted, epoch, reader).await)
            });
        }
        let finished = tokio::select! {
            biased;
            finished = running.join_next() => finished,
            () = &mut timer => None,
        };
        let Some(Ok((index, found))) = finished else { return results };
        results[index] = found;
    }
}

/// Returns the requested offsets without waiting. A search by time that needs tiered storage has
/// the error `OFFSET_MOVED_TO_TIERED_STORAGE`.
pub fn handle(
    replicas: &ReplicaManager,
    version: i16,
    request: ListOffsetsRequest,
) -> ListOffsetsResponse {
    list(replicas, version, request, &mut Vec::new())
}

/// Like [`handle`], and adds a search for each partition with that error.
fn list(
    replicas: &ReplicaManager,
    version: i16,
    request: ListOffsetsRequest,
    searches: &mut Vec<RemoteSearch>,
) -> ListOffsetsResponse {
    let reader = Reader::of_list_offsets(request.replica_id, request.isolation_level);
    let topics = request.topics.into_iter().map(|topic| {
        let ListOffsetsTopic { name, partitions } = topic;
        let indexes = partitions.iter().map(|requested| requested.partition_index);
        let (repeated, mut refused) = (repeated(indexes.clone().collect()), BTreeSet::new());
        let mut responses = Vec::with_capacity(partitions.len());
        for (requested, existing) in partitions.iter().zip(replicas.find_existing(&name, indexes)) {
            let index = requested.partition_index;
            if !repeated.contains(&index) {
                let found = wanted(version, requested.timestamp).and_then(|wanted| {
                    let partition =
                        existing.map_or_else(|| replicas.find(TopicRef::Name(&name), index), Ok)?;
                    find(partition, wanted, requested.current_leader_epoch, reader, searches)
                });
                responses.push(response(version, index, found));
            } else if refused.insert(index) {
                responses.push(response(version, index, Err(ErrorCode::INVALID_REQUEST)));
            }
        }
        ListOffsetsTopicResponse { partitions: responses, name: name.detach() }
    });
    ListOffsetsResponse { topics: topics.collect(), ..ListOffsetsResponse::default() }
}

/// Returns the indexes that occur more than once.
fn repeated(mut indexes: Vec<i32>) -> BTreeSet<i32> {
    indexes.sort_unstable();
    indexes.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect()
}

fn wanted(version: i16, timestamp: i64) -> Result<Wanted, ErrorCode> {
    if timestamp >= 0 {
        return Ok(Wanted::Timestamp(timestamp));
    }
    let special = SPECIAL.iter().find(|(value, since, _)| *value == timestamp && *since <= version);
    Ok(special.ok_or(ErrorCode::UNSUPPORTED_VERSION)?.2)
}

type Found = Option<kraftig_log::TimestampedOffset>;

fn find(
    partition: Arc<Partition>,
    wanted: Wanted,
    epoch: i32,
    reader: Reader,
    searches: &mut Vec<RemoteSearch>,
) -> Result<Found, ErrorCode> {
    let found = partition.directory.try_access(|| partition.find(wanted, epoch, reader))?;
    if found == Err(ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE) {
        searches.push(RemoteSearch { partition, wanted, epoch });
    }
    found
}

fn response(
    version: i16,
    partition_index: i32,
    found: Result<Found, ErrorCode>,
) -> ListOffsetsPartitionResponse {
    let (error, found) = match found {
        Ok(found) => (ErrorCode::NONE, found),
        Err(ErrorCode::OFFSET_NOT_AVAILABLE) if version < NOT_AVAILABLE_VERSION => {
            (ErrorCode::LEADER_NOT_AVAILABLE, None)
        }
        Err(error) => (error, None),
    };
    ListOffsetsPartitionResponse {
        partition_index,
        error_code: error.0,
        timestamp: found.map_or(-1, |found| found.timestamp),
        offset: found.map_or(-1, |found| found.offset),
        // Earlier versions do not have the field.
        leader_epoch: found.filter(|_| version >= 4).map_or(-1, |found| found.leader_epoch),
    }
}
