//! Reads what a response claims, independently of the server's conversions.

use bytes::Bytes;
use kraftig_spec::share::partition::{Acknowledge, Acknowledgement};
use kraftig_spec::share::session;
use kraftig_spec::share::state::{self, Key, Response, Stored, Write};
use kraftig_spec::types::Offset;
use kraftig_wire::messages::delete_share_group_state_request::DeleteShareGroupStateRequest;
use kraftig_wire::messages::initialize_share_group_state_request::InitializeShareGroupStateRequest;
use kraftig_wire::messages::read_share_group_state_request::ReadShareGroupStateRequest;
use kraftig_wire::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use kraftig_wire::messages::share_fetch_request::ShareFetchRequest;
use kraftig_wire::messages::share_fetch_response::AcquiredRecords;
use kraftig_wire::messages::write_share_group_state_request::{
    PartitionData, WriteShareGroupStateRequest,
};
use kraftig_wire::{Message as _, Reader, Request, Str, decode_request_header};

use super::answers::Success;
use super::records::{key, state_batches};

/// A request without its header.
pub(super) struct Body {
    pub(super) api: i16,
    pub(super) version: i16,
    pub(super) bytes: Bytes,
}

impl Body {
    pub(super) fn of_request(frame: &Bytes) -> Option<Self> {
        let mut reader = Reader::new(frame.clone());
        let header = decode_request_header(&mut reader).ok()?;
        let bytes = frame.slice(frame.len() - reader.remaining()..);
        Some(Self { api: header.request_api_key, version: header.request_api_version, bytes })
    }

    /// Returns the request and its response if they belong to this API.
    fn decode<R: Request>(&self, response: &Bytes) -> Option<(R, R::Response)> {
        let mut reader = (self.api == R::KEY).then(|| Reader::new(self.bytes.clone()))?;
        let request = R::decode(&mut reader, self.version).ok()?;
        Some((request, R::Response::decode(&mut Reader::new(response.clone()), self.version).ok()?))
    }
}

/// Returns the partitions that have succeeded if a request for stored states is an `$api`. The
/// closure converts the fields of a partition to a request, its epoch if it is a deletion, and a
/// response.
macro_rules! successes {
    ($api:ty, $request:expr, $response:expr, |$data:pat_param, $result:pat_param| $convert:expr) => {{
        let (request, response) = $request.decode::<$api>($response).unwrap_or_default();
        let mut successes = Vec::new();
        for topic in &response.results {
            for result in topic.partitions.iter().filter(|it| it.error_code == 0) {
                let requested = request.topics.iter().filter(|it| it.topic_id == topic.topic_id);
                let requested = requested.flat_map(|it| &it.partitions);
                let mut requested = requested.filter(|it| it.partition == result.partition);
                // The results of a repeated partition cannot be told apart.
                if let (Some($data), None, $result) = (requested.next(), requested.next(), result) {
                    let key = key(&request.group_id, topic.topic_id, result.partition);
                    let (request, deletion_epoch, response) = $convert;
                    successes.push(Success { key, request, deletion_epoch, response });
                }
            }
        }
        successes
    }};
}

/// Returns the reads and changes of stored states that a response confirms.
pub(super) fn state_successes(request: &Body, response: &Bytes) -> impl Iterator<Item = Success> {
    let initialized = successes!(InitializeShareGroupStateRequest, request, response, |data, _| {
        let (state_epoch, start) = (data.state_epoch, Offset(data.start_offset));
        (state::Request::Initialize { state_epoch, start }, None, Response::Done)
    });
    let read = successes!(ReadShareGroupStateRequest, request, response, |data, result| {
        let batches = state_batches!(result.state_batches);
        let stored = Stored::new(result.state_epoch, Offset(result.start_offset), batches);
        (state::Request::Read { leader_epoch: data.leader_epoch }, None, Response::Stored(stored))
    });
    let written = successes!(WriteShareGroupStateRequest, request, response, |data, _| {
        (state::Request::Write(write(data)), None, Response::Done)
    });
    let deleted = successes!(DeleteShareGroupStateRequest, request, response, |data, _| {
        let epoch = (data.state_epoch >= 0).then_some(data.state_epoch);
        (state::Request::Delete, epoch, Response::Done)
    });
    [initialized, read, written, deleted].into_iter().flatten()
}

fn write(data: &PartitionData) -> Write {
    let (state_epoch, leader_epoch) = (data.state_epoch, data.leader_epoch);
    if data.first_start_offset >= 0 {
        return Write::first_start(state_epoch, leader_epoch, Offset(data.first_start_offset));
    }
    Write {
        state_epoch,
        leader_epoch,
        start: Offset(data.start_offset),
        complete_count: data.delivery_complete_count,
        batches: state_batches!(data.state_batches),
    }
}

/// A `ShareFetch` or a `ShareAcknowledge` whose response has no error for the whole request.
pub struct Served {
    pub session: session::Key,
    pub epoch: i32,
    /// The acknowledgements that have succeeded.
    pub acknowledged: Vec<(Key, Acknowledge)>,
    pub acquired: Vec<(Key, Vec<AcquiredRecords>)>,
    /// The partitions whose fetch has failed.
    pub failed: Vec<Key>,
    /// The lock duration that the response announces.
    pub lock_ms: i32,
}

/// Returns a [`Served`] without acquired records. `$error` names the field of a partition that has
/// the result of its acknowledgements.
macro_rules! acknowledged {
    ($request:expr, $response:expr, $error:ident) => {{
        let text = |text: &Option<Str>| text.as_deref().unwrap_or_default().into();
        let session = session::Key::new(text(&$request.group_id), text(&$request.member_id));
        let mut acknowledged = Vec::new();
        for topic in &$response.responses {
            for result in topic.partitions.iter().filter(|it| it.$error == 0) {
                let requested = $request.topics.iter().filter(|it| it.topic_id == topic.topic_id);
                let requested = requested.flat_map(|it| &it.partitions);
                // Of a repeated partition, the last one counts.
                let last = requested.rev().find(|it| it.partition_index == result.partition_index);
                let ranges =
                    last.into_iter().flat_map(|it| &it.acknowledgement_batches).map(|it| {
                        let (first, last) = (Offset(it.first_offset), Offset(it.last_offset));
                        Acknowledgement::new(first, last, it.acknowledge_types.clone())
                    });
                let (member, is_renewal) = (session.member.clone(), $request.is_renew_ack);
                let acknowledge = Acknowledge::new(member, ranges.collect(), is_renewal);
                let key = key(&session.group, topic.topic_id, result.partition_index);
                acknowledged.extend((!acknowledge.ranges.is_empty()).then_some((key, acknowledge)));
            }
        }
        let epoch = $request.share_session_epoch;
        let lock_ms = $response.acquisition_lock_timeout_ms;
        Served { session, epoch, acknowledged, acquired: Vec::new(), failed: Vec::new(), lock_ms }
    }};
}

/// Returns what the response to a member confirms.
pub(super) fn served(request: &Body, response: &Bytes) -> Option<Served> {
    if let Some((request, response)) = request.decode::<ShareAcknowledgeRequest>(response) {
        return (response.error_code == 0).then(|| acknowledged!(request, response, error_code));
    }
    let (request, response) =
        request.decode::<ShareFetchRequest>(response).filter(|(_, it)| it.error_code == 0)?;
    let mut served = acknowledged!(request, response, acknowledge_error_code);
    for topic in response.responses {
        for data in topic.partitions {
            let key = key(&served.session.group, topic.topic_id, data.partition_index);
            if !data.acquired_records.is_empty() {
                served.acquired.push((key, data.acquired_records));
            } else if data.error_code != 0 {
                served.failed.push(key);
            }
        }
    }
    Some(served)
}
