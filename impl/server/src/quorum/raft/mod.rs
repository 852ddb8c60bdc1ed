//! Handlers for the requests of other nodes to the quorum: Vote, `BeginQuorumEpoch`,
//! `EndQuorumEpoch` and Fetch of the metadata log (KIP-595, KIP-996), and `FetchSnapshot` in
//! `snapshot` (KIP-630).
//!
//! The handlers check the cluster id and the topic, in the same order as Apache Kafka. The protocol
//! checks everything else.

/// Returns the value of a result, or ends the handler with a response that has only the error:
/// `or_refuse!(VoteResponse, self.send_to_driver(request).await)`.
macro_rules! or_refuse {
    ($response:ident, $result:expr) => {
        match $result {
            Ok(value) => value,
            Err(ErrorCode(error_code)) => return $response { error_code, ..$response::default() },
        }
    };
}

/// Returns the metadata partition in a request of an election, or the error. These requests have
/// different types with the same fields: `requested!(self, request)`.
macro_rules! requested {
    ($peers:ident, $request:ident) => {
        $peers.requested($request.cluster_id.as_ref(), &$request.topics, |topic| {
            let partition = only(&topic.partitions)?;
            (*topic.topic_name == *TOPIC && partition.partition_index == PARTITION)
                .then_some(partition)
        })
    };
}

/// Converts the core's response to a request of an election. Further arguments are fields of the
/// partition: `respond!(self, vote_response::VoteResponse, version, response, endpoint, granted)`.
macro_rules! respond {
    ($peers:ident, $module:ident::$name:ident, $version:ident, $response:ident, $endpoint:ident $(, $field:ident)*) => {{
        let partition = $module::PartitionData {
            partition_index: PARTITION,
            error_code: code($response.error).0,
            leader_id: leader_id(&$response),
            leader_epoch: $response.epoch.0,
            $($field,)*
        };
        let topic_name = Str::from_static(TOPIC);
        let leader = leader_address($version, &$response, $endpoint)
            .map(|(node_id, host, port)| $module::NodeEndpoint { node_id, host, port });
        $module::$name {
            topics: vec![$module::TopicData { topic_name, partitions: vec![partition] }],
            node_endpoints: leader.into_iter().collect(),
            history: $peers.quorum.claim.get(),
            ..$module::$name::default()
        }
    }};
}

mod snapshot;

use std::time::Duration;

use bytes::Bytes;
use kraftig_spec::controller::record::Endpoint;
use kraftig_spec::quorum::{
    Answer, BeginQuorumEpoch, EndQuorumEpoch, Error, Fetch, FetchAnswer, Request, Response, Vote,
};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, ReplicaKey, TopicId};
use kraftig_wire::batch::batches;
use kraftig_wire::messages::begin_quorum_epoch_request::BeginQuorumEpochRequest;
use kraftig_wire::messages::begin_quorum_epoch_response::{self, BeginQuorumEpochResponse};
use kraftig_wire::messages::end_quorum_epoch_request::EndQuorumEpochRequest;
use kraftig_wire::messages::end_quorum_epoch_response::{self, EndQuorumEpochResponse};
use kraftig_wire::messages::fetch_response::{self, FetchResponse};
use kraftig_wire::messages::vote_response::{self, VoteResponse};
use kraftig_wire::messages::{fetch_request::FetchRequest, vote_request::VoteRequest};
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::sync::Semaphore;

use super::messages::{PARTITION, TOPIC};
use super::{Peer, QuorumHandle, QuorumStatus};

/// The voter id in a request that any voter can answer.
const ANY_VOTER: i32 = -1;
/// The error after the quorum has stopped.
const STOPPED: ErrorCode = ErrorCode::BROKER_NOT_AVAILABLE;
/// Maximum number of requests in progress.
const MAX_REQUESTS: usize = 64;
/// Maximum number of fetches that wait for records, in addition to [`MAX_REQUESTS`]. Further ones
/// get a response at once.
const MAX_WAITING_FETCHES: usize = 512;
/// The first version of Fetch with `ReplicaState` (KIP-903).
const REPLICA_STATE_VERSION: i16 = 15;
/// The first version of Fetch whose response can contain the leader's address.
const ENDPOINTS_VERSION: i16 = 17;

/// Handles the requests of other nodes to the quorum.
#[derive(Debug)]
pub struct Peers {
    quorum: QuorumHandle,
    local: NodeId,
    cluster_id: Str,
    /// The name of the listener between controllers.
    listener: String,
    request_permits: Semaphore,
    fetch_permits: Semaphore,
}

impl Peers {
    /// Creates the handlers for the node `local`. `listener` is the name of the listener between
    /// controllers.
    pub fn new(quorum: QuorumHandle, local: NodeId, cluster_id: Str, listener: String) -> Self {
        Self {
            quorum,
            local,
            cluster_id,
            listener,
            request_permits: Semaphore::new(MAX_REQUESTS),
            fetch_permits: Semaphore::new(MAX_WAITING_FETCHES),
        }
    }

    /// Handles Vote. `endpoint` returns the address of a node for the sender.
    pub async fn vote(
        &self,
        version: i16,
        request: &VoteRequest,
        endpoint: impl Fn(NodeId) -> Option<Endpoint>,
    ) -> VoteResponse {
        let requested = or_refuse!(VoteResponse, requested!(self, request));
        let vote = Vote {
            pre_vote: requested.pre_vote,
            epoch: Epoch(requested.replica_epoch),
            candidate: replica(requested.replica_id, requested.replica_directory_id),
            voter: self.voter(request.voter_id, requested.voter_directory_id),
            last_epoch: Epoch(requested.last_offset_epoch),
            last_end: Offset(requested.last_offset),
        };
        let response = or_refuse!(
            VoteResponse,
            self.send_to_driver(&request.history, Request::Vote(vote)).await
        );
        let vote_granted = matches!(response.answer, Answer::Vote(answer) if answer.granted);
        respond!(self, vote_response::VoteResponse, version, response, endpoint, vote_granted)
    }

    /// Handles `BeginQuorumEpoch`. `endpoint` returns the address of a node for the sender.
    pub async fn begin_quorum_epoch(
        &self,
        version: i16,
        request: &BeginQuorumEpochRequest,
        endpoint: impl Fn(NodeId) -> Option<Endpoint>,
    ) -> BeginQuorumEpochResponse {
        let requested = or_refuse!(BeginQuorumEpochResponse, requested!(self, request));
        let (epoch, leader) = (Epoch(requested.leader_epoch), NodeId(requested.leader_id));
        let voter = self.voter(request.voter_id, requested.voter_directory_id);
        let begin = BeginQuorumEpoch { epoch, leader, voter };
        let response = or_refuse!(
            BeginQuorumEpochResponse,
            self.send_to_driver(&request.history, Request::BeginQuorumEpoch(begin)).await
        );
        // Use the address that the leader announces for itself.
        let is_leader = response.error == Error::None
            && (response.epoch, response.leader) == (epoch, Some(leader))
            && leader != self.local;
        let at = request.leader_endpoints.iter().find(|at| *at.name == *self.listener);
        if let Some(at) = at.filter(|at| is_leader && at.port > 0 && !at.host.is_empty()) {
            self.quorum.located(Peer { id: leader, host: at.host.to_string(), port: at.port });
        }
        respond!(
            self,
            begin_quorum_epoch_response::BeginQuorumEpochResponse,
            version,
            response,
            endpoint
        )
    }

    /// Handles `EndQuorumEpoch`. `endpoint` returns the address of a node for the sender.
    pub async fn end_quorum_epoch(
        &self,
        version: i16,
        request: &EndQuorumEpochRequest,
        endpoint: impl Fn(NodeId) -> Option<Endpoint>,
    ) -> EndQuorumEpochResponse {
        let requested = or_refuse!(EndQuorumEpochResponse, requested!(self, request));
        let successors = if version > 0 {
            requested.preferred_candidates.iter().map(|one| NodeId(one.candidate_id)).collect()
        } else {
            requested.preferred_successors.iter().map(|id| NodeId(*id)).collect()
        };
        let end = EndQuorumEpoch {
            epoch: Epoch(requested.leader_epoch),
            leader: NodeId(requested.leader_id),
            successors,
        };
        let response = or_refuse!(
            EndQuorumEpochResponse,
            self.send_to_driver(&request.history, Request::EndQuorumEpoch(end)).await
        );
        respond!(
            self,
            end_quorum_epoch_response::EndQuorumEpochResponse,
            version,
            response,
            endpoint
        )
    }

    /// Handles Fetch of the metadata log. The size of the response is limited by the request and by
    /// the leader. `endpoint` returns the address of a node for the sender.
    pub async fn fetch(
        &self,
        version: i16,
        request: &FetchRequest,
        endpoint: impl Fn(NodeId) -> Option<Endpoint>,
    ) -> FetchResponse {
        let requested = self.requested(request.cluster_id.as_ref(), &request.topics, |topic| {
            let partition = only(&topic.partitions)?;
            (topic.topic_id == TopicId::METADATA.0 && partition.partition == PARTITION)
                .then_some(partition)
        });
        let requested = or_refuse!(FetchResponse, requested);
        let id = if version < REPLICA_STATE_VERSION {
            request.replica_id
        } else {
            request.replica_state.replica_id
        };
        let permit =
            if request.max_wait_ms > 0 { self.fetch_permits.try_acquire().ok() } else { None };
        let fetch = Request::Fetch(Fetch {
            epoch: Epoch(requested.current_leader_epoch),
            replica: replica(id, requested.replica_directory_id),
            offset: Offset(requested.fetch_offset),
            last_fetched_epoch: Epoch(requested.last_fetched_epoch),
            high_watermark: Offset(requested.high_watermark),
            may_park: permit.is_some(),
        });
        let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or_default());
        let response = if request.max_wait_ms < 0 {
            Ok(self.refused_fetch())
        } else if permit.is_some() {
            self.quorum.request_with(&request.history, fetch, wait).await.or(Err(STOPPED))
        } else {
            self.send_to_driver(&request.history, fetch).await
        };
        let response = or_refuse!(FetchResponse, response);
        let max_bytes = usize::try_from(request.max_bytes).unwrap_or_default();
        let response = response.map(|records| first_batches(records, max_bytes));
        let leader =
            (version >= ENDPOINTS_VERSION).then(|| leader_address(version, &response, endpoint));
        let leader = leader.flatten().map(|(node_id, host, port)| fetch_response::NodeEndpoint {
            node_id,
            host,
            port: port.into(),
            rack: None,
        });
        FetchResponse {
            responses: vec![fetch_response::FetchableTopicResponse {
                topic_id: TopicId::METADATA.0,
                partitions: vec![fetched(response, self.quorum.status().start)],
                ..fetch_response::FetchableTopicResponse::default()
            }],
            node_endpoints: leader.into_iter().collect(),
            history: self.quorum.claim.get(),
            ..FetchResponse::default()
        }
    }

    /// The response to a fetch with a negative maximum wait time.
    fn refused_fetch(&self) -> Response<Bytes> {
        let QuorumStatus { epoch, leader, .. } = self.quorum.status();
        let answer =
            FetchAnswer { high_watermark: None, diverging: None, snapshot: None, records: None };
        Response { epoch, leader, error: Error::InvalidRequest, answer: Answer::Fetch(answer) }
    }

    pub(crate) fn is_cluster(&self, id: Option<&Str>) -> bool {
        is_cluster(id, &self.cluster_id)
    }

    /// The voter that should answer. This node, if the request names none.
    fn voter(&self, id: i32, directory: Uuid) -> ReplicaKey {
        if id == ANY_VOTER { replica(self.local.0, Uuid::ZERO) } else { replica(id, directory) }
    }

    /// Checks that a request is for this cluster and has one topic, and returns what `find` finds
    /// in that topic.
    fn requested<'a, T, P>(
        &self,
        cluster_id: Option<&Str>,
        topics: &'a [T],
        find: impl FnOnce(&'a T) -> Option<P>,
    ) -> Result<P, ErrorCode> {
        if !self.is_cluster(cluster_id) {
            return Err(ErrorCode::INCONSISTENT_CLUSTER_ID);
        }
        only(topics).and_then(find).ok_or(ErrorCode::INVALID_REQUEST)
    }

    /// Submits a request. Fails if the quorum has stopped.
    async fn send_to_driver(
        &self,
        claim: &[u8],
        request: Request,
    ) -> Result<Response<Bytes>, ErrorCode> {
        let _permit = self.request_permits.acquire().await.or(Err(STOPPED))?;
        self.quorum.request_with(claim, request, Duration::ZERO).await.or(Err(STOPPED))
    }
}

/// Returns the first batches that fit into `max_bytes`, but at least one.
fn first_batches(records: &Bytes, max_bytes: usize) -> Bytes {
    let mut end = 0;
    for batch in batches(records.clone()).flatten() {
        let next = end + batch.bytes().len();
        if end > 0 && next > max_bytes {
            return records.slice(..end);
        }
        end = next;
    }
    records.clone()
}

fn fetched(response: Response<Bytes>, log_start: Offset) -> fetch_response::PartitionData {
    use fetch_response::{EpochEndOffset, LeaderIdAndEpoch, PartitionData, SnapshotId};
    let current_leader =
        LeaderIdAndEpoch { leader_id: leader_id(&response), leader_epoch: response.epoch.0 };
    let data = PartitionData {
        partition_index: PARTITION,
        error_code: code(response.error).0,
        last_stable_offset: -1,
        preferred_read_replica: -1,
        aborted_transactions: Some(Vec::new()),
        current_leader,
        // As in Apache Kafka, an error contains no offsets.
        log_start_offset: 0,
        ..PartitionData::default()
    };
    match response.answer {
        Answer::Fetch(FetchAnswer { high_watermark, diverging, snapshot, records })
            if response.error == Error::None =>
        {
            PartitionData {
                high_watermark: high_watermark.map_or(-1, |to| to.0),
                log_start_offset: log_start.0,
                diverging_epoch: diverging.map_or_else(EpochEndOffset::default, |at| {
                    EpochEndOffset { epoch: at.epoch.0, end_offset: at.end.0 }
                }),
                snapshot_id: snapshot.map_or_else(SnapshotId::default, |id| SnapshotId {
                    end_offset: id.end.0,
                    epoch: id.epoch.0,
                }),
                records: Some(records.unwrap_or_default()),
                ..data
            }
        }
        _ => PartitionData { high_watermark: -1, records: Some(Bytes::new()), ..data },
    }
}

/// Whether a request is for this cluster. The id is optional.
pub(crate) fn is_cluster(id: Option<&Str>, own: &Str) -> bool {
    id.is_none_or(|id| id == own)
}

fn only<T>(items: &[T]) -> Option<&T> {
    match items {
        [item] => Some(item),
        _ => None,
    }
}

pub(crate) fn replica(id: i32, directory: Uuid) -> ReplicaKey {
    ReplicaKey { id: NodeId(id), directory: DirectoryId(directory) }
}

fn leader_id(response: &Response<Bytes>) -> i32 {
    response.leader.map_or(-1, |id| id.0)
}

/// Returns the id, host and port of the leader for a response. Version 0 has no field for them.
fn leader_address(
    version: i16,
    response: &Response<Bytes>,
    endpoint: impl Fn(NodeId) -> Option<Endpoint>,
) -> Option<(i32, Str, u16)> {
    let leader = response.leader.filter(|_| version > 0)?;
    let Endpoint { host, port, .. } = endpoint(leader)?;
    Some((leader.0, Str::from(host), port))
}

fn code(error: Error) -> ErrorCode {
    match error {
        Error::None => ErrorCode::NONE,
        Error::NotLeaderOrFollower => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        Error::InvalidRequest => ErrorCode::INVALID_REQUEST,
        Error::FencedLeaderEpoch => ErrorCode::FENCED_LEADER_EPOCH,
        Error::UnknownLeaderEpoch => ErrorCode::UNKNOWN_LEADER_EPOCH,
        Error::SnapshotNotFound => ErrorCode::SNAPSHOT_NOT_FOUND,
        Error::PositionOutOfRange => ErrorCode::POSITION_OUT_OF_RANGE,
        Error::InvalidVoterKey => ErrorCode::INVALID_VOTER_KEY,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_no_log_start() {
        let fetched = |error| {
            let answer = Answer::Fetch(FetchAnswer {
                high_watermark: Some(Offset(9)),
                diverging: None,
                snapshot: None,
                records: None,
            });
            let response = Response { epoch: Epoch(3), leader: Some(NodeId(1)), error, answer };
            let data = super::fetched(response, Offset(7));
            (data.log_start_offset, data.high_watermark, data.last_stable_offset)
        };
        assert_eq!(fetched(Error::None), (7, 9, -1));
        assert_eq!(fetched(Error::FencedLeaderEpoch), (0, -1, -1));
    }

    #[test]
    fn a_fetch_returns_whole_batches_and_at_least_one() {
        let mut builder = kraftig_wire::batch::BatchBuilder::new(0, 0, 0);
        builder.push(None, Some(b"value"));
        let one = builder.build();
        let (size, three) = (one.len(), Bytes::from(one.repeat(3)));
        for (max_bytes, count) in [(0, 1), (2 * size - 1, 1), (2 * size, 2), (usize::MAX, 3)] {
            assert_eq!(first_batches(&three, max_bytes).len(), count * size);
        }
    }
}
