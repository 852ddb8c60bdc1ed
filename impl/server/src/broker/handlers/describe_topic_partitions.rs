//! `DescribeTopicPartitions`: returns topics by name, with a limited number of partitions per
//! response (KIP-966).

use std::collections::BTreeSet;

use kraftig_spec::controller::{Partition, Topic};
use kraftig_spec::types::NodeId;
use kraftig_wire::messages::describe_topic_partitions_request::{
    Cursor as RequestCursor, DescribeTopicPartitionsRequest, TopicRequest,
};
use kraftig_wire::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::{ErrorCode, Message, Str};

use super::metadata::View;
use crate::broker::{Broker, RequestContext, TOPIC_OPERATIONS, is_internal, is_topic_name};

/// Returns the requested topics, or all topics, from the cursor on. If they exceed the limit, the
/// response contains the next cursor.
pub fn handle(
    broker: &Broker,
    context: &RequestContext,
    request: &DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    let image = broker.metadata.load();
    let view =
        View::new(&image, &context.listener.name, MetadataRequest::MAX_VERSION, TOPIC_OPERATIONS);
    let cursor = request.cursor.as_ref();
    if cursor.is_some_and(|at| !is_valid(at, request)) {
        return refuse(request);
    }
    let requested: BTreeSet<&str> = if request.topics.is_empty() {
        image.topic_ids.keys().map(AsRef::as_ref).collect()
    } else {
        request.topics.iter().map(|topic| topic.name.as_str()).collect()
    };
    let most = broker.config.broker.request_partition_limit;
    let mut left = most.min(request.response_partition_limit).max(1) as usize;
    let mut response = DescribeTopicPartitionsResponse::default();
    for name in
        requested.into_iter().filter(|name| cursor.is_none_or(|at| *name >= at.topic_name.as_str()))
    {
        let from =
            cursor.filter(|at| at.topic_name.as_str() == name).map_or(0, |at| at.partition_index);
        let Some(topic) = image.topic(name) else {
            response.topics.push(no_topic(name));
            continue;
        };
        if left == 0 {
            response.next_cursor =
                Some(Cursor { topic_name: Str::from(name), partition_index: from });
            break;
        }
        let mut partitions = topic.partitions.iter().filter(|(number, _)| **number >= from);
        let taken = partitions.by_ref().take(left);
        let taken: Vec<_> =
            taken.map(|(number, partition)| described(&view, *number, partition)).collect();
        left -= taken.len();
        response.topics.push(with_partitions(topic, &view, taken));
        if let Some((number, _)) = partitions.next() {
            let topic_name = Str::from(name);
            response.next_cursor = Some(Cursor { topic_name, partition_index: *number });
            break;
        }
    }
    response
}

/// Whether the cursor is valid: it has to be at a partition of a requested topic.
fn is_valid(cursor: &RequestCursor, request: &DescribeTopicPartitionsRequest) -> bool {
    let is_requested = request.topics.iter().any(|topic| topic.name == cursor.topic_name);
    cursor.partition_index >= 0 && (is_requested || request.topics.is_empty())
}

fn refuse(request: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let refused = |topic: &TopicRequest| DescribeTopicPartitionsResponseTopic {
        error_code: ErrorCode::INVALID_REQUEST.0,
        name: Some(topic.name.clone()),
        ..DescribeTopicPartitionsResponseTopic::default()
    };
    DescribeTopicPartitionsResponse {
        topics: request.topics.iter().map(refused).collect(),
        ..DescribeTopicPartitionsResponse::default()
    }
}

fn with_partitions(
    topic: &Topic,
    view: &View<'_>,
    partitions: Vec<DescribeTopicPartitionsResponsePartition>,
) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        name: Some(Str::from(topic.name.as_ref())),
        topic_id: topic.id.0,
        is_internal: is_internal(&topic.name),
        partitions,
        topic_authorized_operations: view.topic_operations,
        ..DescribeTopicPartitionsResponseTopic::default()
    }
}

fn no_topic(name: &str) -> DescribeTopicPartitionsResponseTopic {
    let error = if is_topic_name(name) {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
    } else {
        ErrorCode::INVALID_TOPIC_EXCEPTION
    };
    DescribeTopicPartitionsResponseTopic {
        error_code: error.0,
        name: Some(Str::from(name)),
        is_internal: is_internal(name),
        ..DescribeTopicPartitionsResponseTopic::default()
    }
}

pub(in crate::broker) fn described(
    view: &View<'_>,
    number: i32,
    partition: &Partition,
) -> DescribeTopicPartitionsResponsePartition {
    let ids = |nodes: &[NodeId]| Some(nodes.iter().map(|id| id.0).collect());
    let known = view.partition(number, partition);
    let partition = view.image.shown(partition);
    DescribeTopicPartitionsResponsePartition {
        // A missing leader is not an error here. The response contains it.
        error_code: ErrorCode::NONE.0,
        partition_index: number,
        leader_id: known.leader_id,
        leader_epoch: known.leader_epoch,
        replica_nodes: known.replica_nodes,
        isr_nodes: known.isr_nodes,
        eligible_leader_replicas: ids(&partition.elr),
        last_known_elr: ids(&partition.last_known_elr),
        offline_replicas: known.offline_replicas,
    }
}
