//! `StreamsGroupHeartbeat` (key 88): joins, sends a heartbeat, or leaves, for a member of a streams
//! group.

use std::sync::Arc;

use kraftig_formats::groups::streams_parts::{collected, listed, pairs, topology};
use kraftig_formats::groups::text;
use kraftig_mutable::mutable;
use kraftig_spec::group::streams::{
    Endpoint, EndpointPartitions, Error, Heartbeat, HeartbeatAnswer, InternalTopic, NotReady,
    Status, Task, TaskOffsets, Topology,
};
use kraftig_spec::group::{Answer, Client, Event, PartitionsByName};
use kraftig_wire::messages::streams_group_heartbeat_request::{
    self as request, StreamsGroupHeartbeatRequest,
};
use kraftig_wire::messages::streams_group_heartbeat_response::{
    self as response, StreamsGroupHeartbeatResponse,
};
use kraftig_wire::{ErrorCode, Str};

use super::super::Coordinator;
use super::super::request::{client, optional};
use super::texts;
use crate::net::RequestContext;
use crate::warnings::warn_occasionally;

pub use super::texts::message;

/// The first version whose clients accept the status for missing tags.
const MISSING_TAGS_SINCE: i16 = 1;
/// The first version whose clients report task offsets. Earlier ones get no interval, as from
/// Kafka 4.2.
const TASK_OFFSETS_SINCE: i16 = 1;

/// Returns the member's epoch, and its tasks if they have changed. The caller has to create the
/// topics that are returned with the response.
pub async fn handle(
    coordinator: &Coordinator,
    context: &RequestContext,
    version: i16,
    request: &StreamsGroupHeartbeatRequest,
) -> (StreamsGroupHeartbeatResponse, Vec<InternalTopic>) {
    let mut heartbeat = match heartbeat(client(context), request) {
        Ok(heartbeat) => heartbeat,
        Err(error) => return (refused(request, &error), Vec::new()),
    };
    let (task_offset_interval_ms, acceptable_recovery_lag) = {
        let (image, config) = (coordinator.image(), coordinator.broker.dynamic.current());
        let (own, broker) = (image.streams_config(&request.group_id), &config.streams);
        heartbeat.required_tags = own.rack_aware_tags(broker);
        (own.task_offset_interval_ms(broker), own.acceptable_recovery_lag(broker))
    };
    let event = |caller| Event::StreamsHeartbeat(caller, Box::new(heartbeat));
    match coordinator.request(None, &request.group_id, event).await {
        Ok(Answer::StreamsHeartbeat(Ok(answer))) => {
            warn_if_not_ready(&request.group_id, &answer);
            let mut response = accepted(request.member_id.clone(), version, &answer);
            if request.member_epoch >= 0 && version >= TASK_OFFSETS_SINCE {
                response.task_offset_interval_ms = task_offset_interval_ms;
                response.acceptable_recovery_lag = acceptable_recovery_lag;
            }
            (response, missing_topics(&answer))
        }
        Ok(Answer::StreamsHeartbeat(Err(error))) => (refused(request, &error), Vec::new()),
        other => {
            let error_code = other.err().unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR).0;
            (StreamsGroupHeartbeatResponse { error_code, ..Default::default() }, Vec::new())
        }
    }
}

/// Returns the response for an error.
pub fn refused(
    request: &StreamsGroupHeartbeatRequest,
    error: &Error,
) -> StreamsGroupHeartbeatResponse {
    let (code, message) = texts::error(request, error);
    let error_message = Some(message);
    StreamsGroupHeartbeatResponse { error_code: code.0, error_message, ..Default::default() }
}

/// Converts the topology of a request.
pub fn streams_topology(topology: &request::Topology) -> Topology {
    topology!(topology, request)
}

#[mutable]
pub(in super::super) fn heartbeat(
    client: Client,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<Heartbeat, Error> {
    // The group reports an empty member id, which has precedence.
    let is_blank = |id: &str| id.chars().all(|c| c <= ' ');
    if is_blank(&request.group_id) && !is_blank(&request.member_id) {
        return Err(Error::InvalidRequest("GroupId can't be empty.".into()));
    }
    let roles = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let lists = roles.map(|list| list.as_deref().unwrap_or_default());
    // A task needs several times the memory of its index in the request.
    let count =
        |list: &[request::TaskIds]| list.iter().map(|it| it.partitions.len()).sum::<usize>();
    if lists.into_iter().any(|list| count(list) > Topology::MAX_TASKS) {
        let max = Topology::MAX_TASKS;
        return Err(Error::InvalidRequest(format!("A member can have at most {max} tasks.")));
    }
    let max = Topology::MAX_ID_BYTES;
    if lists.into_iter().flatten().any(|it| it.subtopology_id.len() > max) {
        let message = format!("The id of a subtopology can have at most {max} bytes.");
        return Err(Error::InvalidRequest(message));
    }

    let mut heartbeat = Heartbeat::default();
    heartbeat.member = text(&request.member_id);
    heartbeat.epoch = request.member_epoch;
    heartbeat.instance = optional(request.instance_id.as_ref());
    heartbeat.rack = optional(request.rack_id.as_ref());
    heartbeat.client = client;
    heartbeat.rebalance_ms = Some(request.rebalance_timeout_ms).filter(|ms| *ms != -1);
    heartbeat.topology = request.topology.as_ref().map(|it| Arc::new(streams_topology(it)));
    if roles.iter().any(|list| list.is_some()) {
        heartbeat.owned = Some(collected(lists, |it| (&it.subtopology_id, &it.partitions[..])));
    }
    heartbeat.has_all_roles = roles.iter().all(|list| list.is_some());
    heartbeat.process = optional(request.process_id.as_ref());
    heartbeat.endpoint =
        request.user_endpoint.as_ref().map(|it| Endpoint { host: text(&it.host), port: it.port });
    heartbeat.tags = request.client_tags.as_ref().map(|tags| pairs!(tags));
    heartbeat.task_offsets = request.task_offsets.as_deref().map(task_offsets);
    heartbeat.task_end_offsets = request.task_end_offsets.as_deref().map(task_offsets);
    heartbeat.asks_for_shutdown = request.shutdown_application;
    heartbeat.endpoints_epoch = request.endpoint_information_epoch;
    Ok(heartbeat)
}

fn task_offsets(offsets: &[request::TaskOffset]) -> TaskOffsets {
    let entries = offsets.iter().map(|it| {
        (Task { subtopology: text(&it.subtopology_id), partition: it.partition }, it.offset)
    });
    entries.collect()
}

#[mutable]
pub(in super::super) fn accepted(
    member_id: Str,
    version: i16,
    answer: &HeartbeatAnswer,
) -> StreamsGroupHeartbeatResponse {
    let is_supported = |status: &&Status| {
        version >= MISSING_TAGS_SINCE || !matches!(status, Status::MissingTags(_))
    };
    let entry = |_, subtopology_id, partitions| response::TaskIds { subtopology_id, partitions };
    let [active_tasks, standby_tasks, warmup_tasks] =
        answer.tasks.as_ref().map_or_default(|tasks| listed(tasks, entry).map(Some));
    let endpoints = answer.endpoints.as_ref().map(|it| it.entries.iter().map(endpoint).collect());
    StreamsGroupHeartbeatResponse {
        member_id,
        member_epoch: answer.epoch,
        heartbeat_interval_ms: answer.heartbeat_ms,
        status: Some(answer.statuses.iter().filter(is_supported).map(texts::status).collect()),
        active_tasks,
        standby_tasks,
        warmup_tasks,
        endpoint_information_epoch: answer.endpoints_epoch,
        partitions_by_user_endpoint: endpoints,
        ..StreamsGroupHeartbeatResponse::default()
    }
}

fn endpoint(entry: &EndpointPartitions) -> response::EndpointToPartitions {
    let topics = |topics: &PartitionsByName| {
        let topics = topics.iter().map(|(topic, partitions)| response::TopicPartition {
            topic: Str::from(&**topic),
            partitions: partitions.iter().copied().collect(),
        });
        topics.collect()
    };
    let Endpoint { host, port } = &entry.endpoint;
    response::EndpointToPartitions {
        user_endpoint: response::Endpoint { host: Str::from(&**host), port: *port },
        active_partitions: topics(&entry.active),
        standby_partitions: topics(&entry.standby),
    }
}

/// Missing internal topics need no warning: they are created after the heartbeat.
fn warn_if_not_ready(group: &str, answer: &HeartbeatAnswer) {
    for status in &answer.statuses {
        if let Status::NotReady(NotReady::MissingSources(_) | NotReady::IncorrectlyPartitioned(_)) =
            status
        {
            warn_occasionally!(
                "Streams group {group} gets no tasks: {}",
                texts::status(status).status_detail
            );
        }
    }
}

fn missing_topics(answer: &HeartbeatAnswer) -> Vec<InternalTopic> {
    let topics = answer.statuses.iter().find_map(|status| match status {
        Status::NotReady(NotReady::MissingInternal(topics)) => Some(topics.to_vec()),
        _ => None,
    });
    topics.unwrap_or_default()
}
