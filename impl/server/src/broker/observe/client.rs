//! Traces the messages of replicas and their clients
//! ([`kraftig_spec::partition::client_trace`]).

use std::time::Duration;

use kraftig_host::hash::HashMap;
use kraftig_spec::cleanup::Purges;
use kraftig_spec::partition::client_trace::{
    self, Batches, Line, ListedOffset, Partition, Position, Read, Served, Topic, Write,
};
use kraftig_spec::partition::{Altered, EpochEnd, IsrMember, IsrRequest};
use kraftig_spec::producer::{Entry, Marker};
use kraftig_spec::types::{Epoch, NodeId, Offset, TopicId, Uuid};
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::batches;
use kraftig_wire::messages::alter_partition_request::AlterPartitionRequest;
use kraftig_wire::messages::alter_partition_response::AlterPartitionResponse;
use kraftig_wire::messages::delete_records_request::DeleteRecordsRequest;
use kraftig_wire::messages::delete_records_response::DeleteRecordsResponse;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::{FetchResponse, PartitionData};
use kraftig_wire::messages::list_offsets_request::ListOffsetsRequest;
use kraftig_wire::messages::list_offsets_response::ListOffsetsResponse;
use kraftig_wire::messages::produce_request::ProduceRequest;
use kraftig_wire::messages::produce_response::ProduceResponse;
use kraftig_wire::messages::write_txn_markers_request::WriteTxnMarkersRequest;
use kraftig_wire::messages::write_txn_markers_response::WriteTxnMarkersResponse;

use crate::broker::Broker;
use crate::storage::{ReplicaManager, describe_batches};
use crate::trace::BrokerTrace;

/// Each version of a message has either the name or the id of a topic.
fn partition(name: &str, id: Uuid, index: i32) -> Partition {
    (if id.is_zero() { Topic::Name(name.to_owned()) } else { Topic::Id(TopicId(id)) }, index)
}

fn epoch(epoch: i32) -> Option<Epoch> {
    (epoch >= 0).then_some(Epoch(epoch))
}

pub(crate) fn produce_request(number: u64, request: &ProduceRequest) -> Line {
    let mut writes = Vec::new();
    for topic in &request.topic_data {
        for data in &topic.partition_data {
            let batch = describe_batches(data.records.clone().unwrap_or_default(), true).next();
            let partition = partition(&topic.name, topic.topic_id, data.index);
            writes.extend(batch.map(|batch| (partition, Write::of(&batch))));
        }
    }
    Line::Produce { number, acks: request.acks, writes }
}

pub(crate) fn produce_response(number: u64, response: &ProduceResponse) -> Line {
    let mut results = Vec::new();
    for topic in &response.responses {
        for one in &topic.partition_responses {
            let result = match ErrorCode(one.error_code) {
                ErrorCode::NONE => Ok(Offset(one.base_offset)),
                error => Err(error.0),
            };
            results.push((partition(&topic.name, topic.topic_id, one.index), result));
        }
    }
    Line::Produced { number, results }
}

/// Runs `handle`, and traces the markers that it receives and those that it acknowledges.
pub(crate) async fn write_markers<F: Future<Output = WriteTxnMarkersResponse>>(
    replicas: &ReplicaManager,
    request: WriteTxnMarkersRequest,
    handle: impl FnOnce(WriteTxnMarkersRequest) -> F,
) -> WriteTxnMarkersResponse {
    let trace = replicas.trace_of_markers();
    if let Some((trace, number)) = trace {
        trace.write_client(|| markers_request(number, &request));
    }
    let response = handle(request).await;
    if let Some((trace, number)) = trace {
        trace.write_client(|| markers_response(number, &response));
    }
    response
}

fn markers_request(number: u64, request: &WriteTxnMarkersRequest) -> Line {
    let mut markers = Vec::new();
    for requested in &request.markers {
        let marker = Marker {
            producer_id: requested.producer_id,
            epoch: requested.producer_epoch,
            aborts: !requested.transaction_result,
            coordinator_epoch: requested.coordinator_epoch,
            timestamp: 0,
        };
        let write = Write { count: 1, records: 0, entry: Some(Entry::Marker(marker)) };
        for topic in &requested.topics {
            markers.extend(topic.partition_indexes.iter().map(|index| {
                (partition(&topic.name, Uuid::ZERO, *index), write, requested.transaction_version)
            }));
        }
    }
    Line::WriteMarkers { number, markers }
}

fn markers_response(number: u64, response: &WriteTxnMarkersResponse) -> Line {
    let mut acknowledged = Vec::new();
    for marker in &response.markers {
        for topic in &marker.topics {
            let written = topic.partitions.iter().filter(|one| one.error_code == ErrorCode::NONE.0);
            acknowledged.extend(written.map(|one| {
                (partition(&topic.name, Uuid::ZERO, one.partition_index), marker.producer_id)
            }));
        }
    }
    Line::MarkersWritten { number, acknowledged }
}

/// Traces the `Fetch` request of a follower before it is sent.
pub(crate) fn fetch_sent(
    trace: &BrokerTrace,
    leader: NodeId,
    version: i16,
    request: &FetchRequest,
) {
    trace.write_client(|| Line::FetchSent { leader, request: fetch_request(version, request) });
}

/// Traces the response that a follower receives.
pub(crate) fn fetch_received(trace: &BrokerTrace, leader: NodeId, response: &FetchResponse) {
    trace.write_client(|| Line::FetchReceived { leader, response: fetch_response(response) });
}

pub(crate) fn fetch_request(version: i16, request: &FetchRequest) -> client_trace::FetchRequest {
    let positions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| {
            let position = Position {
                leader_epoch: epoch(one.current_leader_epoch),
                offset: Offset(one.fetch_offset),
                last_epoch: epoch(one.last_fetched_epoch),
            };
            (partition(&topic.topic, topic.topic_id, one.partition), position)
        })
    });
    let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
        topic.partitions.iter().map(|index| partition(&topic.topic, topic.topic_id, *index))
    });
    // Each version has one of the two fields.
    let id = request.replica_id.max(request.replica_state.replica_id);
    client_trace::FetchRequest {
        version,
        follower: (id >= 0).then_some((NodeId(id), request.replica_state.replica_epoch)),
        isolation_level: request.isolation_level,
        session: (request.session_id, request.session_epoch),
        positions: positions.collect(),
        forgotten: forgotten.collect(),
    }
}

pub(crate) fn fetch_response(response: &FetchResponse) -> client_trace::FetchResponse {
    let reads = response.responses.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions
            .map(|one| (partition(&topic.topic, topic.topic_id, one.partition_index), read(one)))
    });
    let is_throttled = response.throttle_time_ms > 0 && response.responses.is_empty();
    let session = match ErrorCode(response.error_code) {
        // Unlike other empty responses, it does not claim that the partitions are unchanged.
        ErrorCode::NONE if is_throttled => Err(ErrorCode::THROTTLING_QUOTA_EXCEEDED.0),
        ErrorCode::NONE => Ok(response.session_id),
        error => Err(error.0),
    };
    client_trace::FetchResponse { session, reads: reads.collect() }
}

/// Returns a line for each empty batch in the response to a consumer.
pub(crate) fn empty_batches(number: u64, response: &FetchResponse) -> Vec<Line> {
    let mut lines = Vec::new();
    for topic in &response.responses {
        for one in &topic.partitions {
            let all = batches(one.records.clone().unwrap_or_default()).map_while(Result::ok);
            let headers: Vec<_> = all.map(|batch| *batch.header()).collect();
            let empty = headers.iter().filter(|header| header.is_empty());
            lines.extend(empty.map(|header| Line::EmptyBatchSent {
                number,
                partition: partition(&topic.topic, topic.topic_id, one.partition_index),
                is_alone: headers.len() == 1,
                is_control: header.is_control(),
            }));
        }
    }
    lines
}

fn read(data: &PartitionData) -> Read {
    let batches = Batches::of(describe_batches(data.records.clone().unwrap_or_default(), false));
    if data.error_code != ErrorCode::NONE.0 {
        return Read::Error(data.error_code);
    }
    if let Some(epoch) = epoch(data.diverging_epoch.epoch) {
        return Read::Diverging(EpochEnd { epoch, end: Offset(data.diverging_epoch.end_offset) });
    }
    if data.preferred_read_replica >= 0 && batches.is_none() {
        return Read::Redirected(NodeId(data.preferred_read_replica));
    }
    let aborted = data.aborted_transactions.iter().flatten();
    let served = Served {
        log_start: Offset(data.log_start_offset),
        last_stable_offset: Offset(data.last_stable_offset),
        high_watermark: Offset(data.high_watermark),
        batches,
        aborted: aborted.map(|one| (one.producer_id, one.first_offset)).collect(),
    };
    if data.purged_end > 0 {
        Read::Purged(served, Purges { end: Offset(data.purged_end), count: data.purge_count })
    } else {
        Read::Served(served)
    }
}

/// Returns the line for the log start offsets in the request of a follower, if any is above 0.
pub(crate) fn reported_starts(follower: NodeId, request: &FetchRequest) -> Option<Line> {
    let mut starts = Vec::new();
    for topic in &request.topics {
        for one in topic.partitions.iter().filter(|one| one.log_start_offset > 0) {
            let start = Offset(one.log_start_offset);
            starts.push((partition(&topic.topic, topic.topic_id, one.partition), start));
        }
    }
    (!starts.is_empty()).then_some(Line::StartsReported { follower, starts })
}

pub(crate) fn deletion_request(number: u64, request: &DeleteRecordsRequest) -> Line {
    let mut offsets = Vec::new();
    for topic in &request.topics {
        for one in &topic.partitions {
            let partition = partition(&topic.name, Uuid::ZERO, one.partition_index);
            offsets.push((partition, Offset(one.offset)));
        }
    }
    Line::DeleteRecords { number, offsets }
}

pub(crate) fn deletion_response(number: u64, response: &DeleteRecordsResponse) -> Line {
    let mut low_watermarks = Vec::new();
    for topic in &response.topics {
        for one in topic.partitions.iter().filter(|one| one.error_code == ErrorCode::NONE.0) {
            let partition = partition(&topic.name, Uuid::ZERO, one.partition_index);
            low_watermarks.push((partition, Offset(one.low_watermark)));
        }
    }
    Line::RecordsDeleted { number, low_watermarks }
}

/// Traces the `ListOffsets` response that a follower receives.
pub(crate) fn offsets_received(
    trace: &BrokerTrace,
    leader: NodeId,
    request: &ListOffsetsRequest,
    response: &ListOffsetsResponse,
) {
    trace.write_client(|| Line::OffsetsReceived {
        leader,
        offsets: listed_offsets(request, response),
    });
}

/// Returns the partitions without an error. One that the request has twice is omitted, because it
/// is unknown which of the two a response belongs to.
pub(crate) fn listed_offsets(
    request: &ListOffsetsRequest,
    response: &ListOffsetsResponse,
) -> Vec<(Partition, ListedOffset)> {
    let mut requested = HashMap::default();
    for topic in &request.topics {
        for one in &topic.partitions {
            let entry = requested.entry((&*topic.name, one.partition_index));
            entry.and_modify(|first| *first = None).or_insert(Some(one));
        }
    }
    let mut offsets = Vec::new();
    for topic in &response.topics {
        for one in topic.partitions.iter().filter(|one| one.error_code == ErrorCode::NONE.0) {
            if let Some(Some(query)) = requested.get(&(&*topic.name, one.partition_index)) {
                let listed = ListedOffset {
                    leader_epoch: epoch(query.current_leader_epoch),
                    timestamp: query.timestamp,
                    offset: Offset(one.offset),
                };
                offsets.push((partition(&topic.name, Uuid::ZERO, one.partition_index), listed));
            }
        }
    }
    offsets
}

/// Traces each copy of an `AlterPartition` request before it is sent.
pub(crate) fn isr_requested(broker: &Broker, request: &AlterPartitionRequest) {
    broker.trace.write_client(|| {
        alter_partition_request(request, broker.replicas.clock(), broker.request_timeout())
    });
}

/// Traces the response that a leader receives.
pub(crate) fn isr_received(trace: &BrokerTrace, response: &AlterPartitionResponse) {
    trace.write_client(|| alter_partition_response(response));
}

fn alter_partition_request(
    request: &AlterPartitionRequest,
    at_ms: i64,
    lifetime: Duration,
) -> Line {
    let mut requests = Vec::new();
    for topic in &request.topics {
        for one in &topic.partitions {
            let isr = one.new_isr_with_epochs.iter().map(|member| IsrMember {
                id: NodeId(member.broker_id),
                broker_epoch: member.broker_epoch,
            });
            let request = IsrRequest {
                leader_epoch: Epoch(one.leader_epoch),
                partition_epoch: one.partition_epoch,
                isr: isr.collect(),
            };
            requests.push((partition("", topic.topic_id, one.partition_index), request));
        }
    }
    Line::IsrRequested {
        broker: NodeId(request.broker_id),
        broker_epoch: request.broker_epoch,
        at_ms,
        lifetime_ms: lifetime.as_millis() as i64,
        requests,
    }
}

fn alter_partition_response(response: &AlterPartitionResponse) -> Line {
    let mut results = Vec::new();
    for topic in response.topics.iter().filter(|_| response.error_code == ErrorCode::NONE.0) {
        for one in &topic.partitions {
            let result = match ErrorCode(one.error_code) {
                ErrorCode::NONE => Ok(Altered {
                    leader_epoch: Epoch(one.leader_epoch),
                    partition_epoch: one.partition_epoch,
                    isr: one.isr.iter().copied().map(NodeId).collect(),
                }),
                error => Err(error.0),
            };
            results.push((partition("", topic.topic_id, one.partition_index), result));
        }
    }
    Line::IsrReceived(results)
}
