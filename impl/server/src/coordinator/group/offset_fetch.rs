//! `OffsetFetch` (key 9): returns the committed offsets of groups.

use kraftig_host::hash::HashSet;
use kraftig_spec::controller::{Image, Topic};
use kraftig_spec::group::{Committed, Event, Group, Offsets, Text, Unstable};
use kraftig_spec::types::TopicId;
use kraftig_wire::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use kraftig_wire::messages::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use kraftig_wire::{ErrorCode, Str};

use super::{Coordinator, errors};
use crate::coordinator::concurrently::concurrently;

/// The first version with an error code for the whole group.
const GROUP_ERRORS_SINCE: i16 = 2;
/// The first version with several groups per request.
const BATCHED_SINCE: i16 = 8;
/// The first version that identifies topics by id.
const IDS_SINCE: i16 = 10;

/// Returns the offsets of each group, topic and partition, without duplicates.
pub async fn handle(
    coordinator: &Coordinator,
    version: i16,
    request: OffsetFetchRequest,
) -> OffsetFetchResponse {
    let stable = request.require_stable;
    if version >= BATCHED_SINCE {
        let mut seen = HashSet::default();
        let groups = request.groups.into_iter().filter(|one| seen.insert(one.group_id.clone()));
        let groups =
            concurrently(groups.map(|group| fetch(coordinator, version, group, stable))).await;
        return OffsetFetchResponse { groups, ..OffsetFetchResponse::default() };
    }
    let topics = request.topics.map(|topics| {
        let topic = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            partition_indexes: topic.partition_indexes,
            ..OffsetFetchRequestTopics::default()
        });
        topic.collect()
    });
    let group =
        OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() };
    let fetched = fetch(coordinator, version, group, stable).await;
    OffsetFetchResponse {
        error_code: fetched.error_code,
        topics: fetched.topics.into_iter().map(alone).collect(),
        ..OffsetFetchResponse::default()
    }
}

/// Converts a topic to the format of the versions with one group.
fn alone(topic: OffsetFetchResponseTopics) -> OffsetFetchResponseTopic {
    let partition = |partition: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
    };
    OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic.partitions.into_iter().map(partition).collect(),
    }
}

async fn fetch(
    coordinator: &Coordinator,
    version: i16,
    mut request: OffsetFetchRequestGroup,
    stable: bool,
) -> OffsetFetchResponseGroup {
    let mut seen = HashSet::default();
    for topic in request.topics.iter_mut().flatten() {
        let (name, id) = (topic.name.clone(), topic.topic_id);
        topic.partition_indexes.retain(|index| seen.insert((name.clone(), id, *index)));
    }
    let is_written = if stable { written(coordinator, &request.group_id).await } else { Ok(()) };
    let image = coordinator.image();
    let read = |group: Option<&Group>| {
        let absent = Group::default();
        let group = group.unwrap_or(&absent);
        group.may_fetch(request.member_id.as_deref(), request.member_epoch)?;
        Ok(match &request.topics {
            Some(topics) => {
                let fetch = |topic| some(&group.offsets, &image.metadata, version, topic, stable);
                // Unknown topics come last, as in Kafka.
                let is_known = |topic: &&OffsetFetchRequestTopics| {
                    version < IDS_SINCE
                        || image.metadata.topics.contains_key(&TopicId(topic.topic_id))
                };
                let (known, unknown): (Vec<_>, Vec<_>) = topics.iter().partition(is_known);
                known.into_iter().chain(unknown).map(fetch).collect()
            }
            None => all(&group.offsets, &image.metadata, version, stable),
        })
    };
    let topics = |group: Option<&Group>| existing_topics(group, &image.metadata, version, &request);
    let fetched =
        is_written.and_then(|()| coordinator.read_offsets(&request.group_id, topics, read));
    let error = match fetched {
        Ok(Ok(topics)) => {
            let group_id = request.group_id.clone();
            return OffsetFetchResponseGroup { group_id, topics, error_code: ErrorCode::NONE.0 };
        }
        Ok(Err(error)) => errors::code(&error),
        // Older consumers find the coordinator only after this error.
        Err(ErrorCode::COORDINATOR_NOT_AVAILABLE) => ErrorCode::NOT_COORDINATOR,
        Err(error) => error,
    };
    let refused = OffsetFetchResponseGroup {
        group_id: request.group_id.clone(),
        error_code: error.0,
        topics: Vec::new(),
    };
    if version >= GROUP_ERRORS_SINCE {
        return refused;
    }
    let topics = request.topics.iter().flatten().map(|topic| all_refused(topic, error));
    OffsetFetchResponseGroup { topics: topics.collect(), ..refused }
}

/// Returns the names and ids of the topics that a request reads.
fn existing_topics(
    group: Option<&Group>,
    image: &Image,
    version: i16,
    request: &OffsetFetchRequestGroup,
) -> Vec<(Text, TopicId)> {
    let topics: Vec<_> = if let Some(topics) = &request.topics {
        topics.iter().filter_map(|topic| find(image, version, topic)).collect()
    } else {
        let offsets = group.into_iter().flat_map(|group| group.offsets.iter());
        offsets.filter_map(|(name, _)| Some(&**image.topic(name)?)).collect()
    };
    topics.into_iter().map(|topic| (topic.name.clone(), topic.id)).collect()
}

fn find<'a>(
    image: &'a Image,
    version: i16,
    requested: &OffsetFetchRequestTopics,
) -> Option<&'a Topic> {
    let topic = if version < IDS_SINCE {
        image.topic(&requested.name)
    } else {
        image.topics.get(&TopicId(requested.topic_id))
    };
    topic.map(|topic| &**topic)
}

/// Waits until the earlier changes of the group are committed, so that a read returns them.
async fn written(coordinator: &Coordinator, group: &str) -> Result<(), ErrorCode> {
    coordinator.request(None, group, Event::SettleOffsets).await.map(|_| ())
}

/// Returns the requested partitions of a topic.
fn some(
    offsets: &Offsets,
    image: &Image,
    version: i16,
    requested: &OffsetFetchRequestTopics,
    stable: bool,
) -> OffsetFetchResponseTopics {
    let (name, id) = match find(image, version, requested) {
        Some(topic) => (&*topic.name, topic.id),
        None if version < IDS_SINCE => (&*requested.name, TopicId::default()),
        None => return all_refused(requested, ErrorCode::UNKNOWN_TOPIC_ID),
    };
    let fetch = |index: &i32| partition(*index, offsets.fetch(name, id, *index, stable));
    let partitions = requested.partition_indexes.iter().map(fetch).collect();
    OffsetFetchResponseTopics {
        name: requested.name.clone(),
        topic_id: requested.topic_id,
        partitions,
    }
}

/// Returns each partition with a committed offset.
fn all(
    offsets: &Offsets,
    image: &Image,
    version: i16,
    stable: bool,
) -> Vec<OffsetFetchResponseTopics> {
    let topics = offsets.iter().filter_map(|(name, partitions)| {
        let id = image.topic(name).map_or_default(|topic| topic.id);
        // A deleted topic has no name, which these versions need.
        if version >= IDS_SINCE && id.0.is_zero() {
            return None;
        }
        let partitions = partitions.iter().filter_map(|(index, _)| {
            let fetched = offsets.fetch(name, id, *index, stable);
            (fetched != Ok(None)).then(|| partition(*index, fetched))
        });
        let partitions = partitions.collect();
        Some(OffsetFetchResponseTopics { name: Str::from(&**name), topic_id: id.0, partitions })
    });
    topics.collect()
}

fn all_refused(
    requested: &OffsetFetchRequestTopics,
    error: ErrorCode,
) -> OffsetFetchResponseTopics {
    let refused = |index: &i32| refused(*index, error);
    OffsetFetchResponseTopics {
        name: requested.name.clone(),
        topic_id: requested.topic_id,
        partitions: requested.partition_indexes.iter().map(refused).collect(),
    }
}

fn partition(
    index: i32,
    fetched: Result<Option<&Committed>, Unstable>,
) -> OffsetFetchResponsePartitions {
    match fetched {
        Ok(Some(committed)) => OffsetFetchResponsePartitions {
            partition_index: index,
            committed_offset: committed.offset,
            committed_leader_epoch: committed.leader_epoch,
            metadata: Some(Str::from(&*committed.metadata)),
            error_code: ErrorCode::NONE.0,
        },
        Ok(None) => refused(index, ErrorCode::NONE),
        Err(Unstable) => refused(index, ErrorCode::UNSTABLE_OFFSET_COMMIT),
    }
}

/// Returns a partition without an offset. `error` may be `NONE`.
fn refused(index: i32, error: ErrorCode) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index: index,
        committed_offset: -1,
        committed_leader_epoch: -1,
        metadata: Some(Str::default()),
        error_code: error.0,
    }
}
