//! Traces writes, reads and deletions. `WriteTxnMarkers` is traced around its handler instead,
//! which the coordinator on this node calls without a request on the wire.

use kraftig_spec::partition::client_trace::Line;
use kraftig_spec::types::TopicId;
use kraftig_wire::Request as _;
use kraftig_wire::messages::delete_records_request::DeleteRecordsRequest;
use kraftig_wire::messages::fetch_request::{FetchRequest, FetchTopic};
use kraftig_wire::messages::list_offsets_request::ListOffsetsRequest;
use kraftig_wire::messages::produce_request::ProduceRequest;

use super::{Observed, Responded};
use crate::broker::{Broker, observe};
use crate::quorum::messages::TOPIC as METADATA_TOPIC;
use crate::repair::is_for_repair;

pub(super) fn received(broker: &Broker, request: &Observed) {
    let (number, trace) = (request.number, &broker.trace);
    if let Some(produce) = request.decode::<ProduceRequest>() {
        trace.write_client(|| observe::produce_request(number, &produce));
    } else if let Some(fetch) = request.decode::<FetchRequest>().filter(is_of_partitions) {
        let request = observe::fetch_request(request.version, &fetch);
        let starts = request.follower.and_then(|(id, _)| observe::reported_starts(id, &fetch));
        trace.write_client(|| {
            if is_for_repair(&fetch) {
                Line::RepairFetch { number, request }
            } else {
                Line::Fetch { number, request }
            }
        });
        if let Some(line) = starts {
            trace.write_client(|| line);
        }
    } else if let Some(deletion) = request.decode::<DeleteRecordsRequest>() {
        trace.write_client(|| observe::deletion_request(number, &deletion));
    } else if request.key == ListOffsetsRequest::KEY {
        trace.write_client(|| Line::ListOffsets { number });
    }
}

pub(super) fn responded(broker: &Broker, response: &Responded<'_>) {
    let (number, trace) = (response.request.number, &broker.trace);
    if let Some((_, produced)) = response.decode::<ProduceRequest>() {
        trace.write_client(|| observe::produce_response(number, &produced));
    } else if let Some((fetch, fetched)) = response.decode::<FetchRequest>() {
        if is_of_partitions(&fetch) {
            let is_consumer = fetch.replica_id.max(fetch.replica_state.replica_id) < 0;
            if is_consumer && !is_for_repair(&fetch) {
                for line in observe::empty_batches(number, &fetched) {
                    trace.write_client(|| line);
                }
            }
            let response = observe::fetch_response(&fetched);
            trace.write_client(|| Line::Fetched { number, response });
        }
    } else if let Some((_, deleted)) = response.decode::<DeleteRecordsRequest>() {
        trace.write_client(|| observe::deletion_response(number, &deleted));
    } else if let Some((request, listed)) = response.decode::<ListOffsetsRequest>() {
        trace.write_client(|| Line::OffsetsListed {
            number,
            replica_id: request.replica_id,
            isolation_level: request.isolation_level,
            offsets: observe::listed_offsets(&request, &listed),
        });
    }
}

/// Whether a fetch is not one of the metadata log, which has its own trace.
fn is_of_partitions(request: &FetchRequest) -> bool {
    let is_metadata = |topic: &FetchTopic| {
        TopicId(topic.topic_id) == TopicId::METADATA || *topic.topic == *METADATA_TOPIC
    };
    !request.topics.iter().any(is_metadata)
}
