//! The handler of `FetchSnapshot`, for replicas that are behind the start of the metadata log
//! (KIP-630).

use bytes::Bytes;
use kraftig_spec::controller::record::Endpoint;
use kraftig_spec::quorum::{Answer, Chunk, FetchSnapshot, Response, SnapshotAnswer};
use kraftig_spec::types::{Epoch, NodeId, Offset, SnapshotId};
use kraftig_wire::messages::fetch_snapshot_request as request;
use kraftig_wire::messages::fetch_snapshot_response::{self as response, FetchSnapshotResponse};
use kraftig_wire::{ErrorCode, Str};

use super::{PARTITION, Peers, STOPPED, TOPIC, code, leader_address, leader_id, only, replica};

impl Peers {
    /// Handles `FetchSnapshot`. Errors of the partition are in its part of the response, as KIP-630
    /// specifies (Kafka 4.2.0 fails to send them). `endpoint` returns the address of a node for the
    /// sender.
    pub async fn fetch_snapshot(
        &self,
        version: i16,
        request: &request::FetchSnapshotRequest,
        endpoint: impl Fn(NodeId) -> Option<Endpoint>,
    ) -> FetchSnapshotResponse {
        let requested = self.requested(request.cluster_id.as_ref(), &request.topics, |topic| {
            Some((topic, only(&topic.partitions)?))
        });
        let (topic, requested) = or_refuse!(FetchSnapshotResponse, requested);
        if *topic.name != *TOPIC || requested.partition != PARTITION {
            let unknown = response::PartitionSnapshot {
                index: requested.partition,
                error_code: ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0,
                ..response::PartitionSnapshot::default()
            };
            return about(topic.name.clone(), unknown);
        }
        let fetch = FetchSnapshot {
            epoch: Epoch(requested.current_leader_epoch),
            replica: replica(request.replica_id, requested.replica_directory_id),
            snapshot: SnapshotId {
                end: Offset(requested.snapshot_id.end_offset),
                epoch: Epoch(requested.snapshot_id.epoch),
            },
            position: requested.position,
        };
        let max_bytes = usize::try_from(request.max_bytes).unwrap_or_default();
        let read = self.read_snapshot(&request.history, fetch, max_bytes).await;
        let (response, bytes) = or_refuse!(FetchSnapshotResponse, read.ok_or(STOPPED));
        let leader = leader_address(version, &response, endpoint)
            .map(|(node_id, host, port)| response::NodeEndpoint { node_id, host, port });
        let node_endpoints = leader.into_iter().collect();
        let part = partition(requested, &response, bytes);
        let history = self.quorum.claim.get();
        FetchSnapshotResponse { node_endpoints, history, ..about(Str::from_static(TOPIC), part) }
    }

    /// Submits a request. Returns `None` if the quorum has stopped.
    async fn read_snapshot(
        &self,
        claim: &[u8],
        fetch: FetchSnapshot,
        max_bytes: usize,
    ) -> Option<(Response<Bytes>, Bytes)> {
        let _permit = self.request_permits.acquire().await.ok()?;
        self.quorum.fetch_snapshot(claim, fetch, max_bytes).await.ok()
    }
}

fn about(name: Str, part: response::PartitionSnapshot) -> FetchSnapshotResponse {
    FetchSnapshotResponse {
        topics: vec![response::TopicSnapshot { name, partitions: vec![part] }],
        ..FetchSnapshotResponse::default()
    }
}

fn partition(
    requested: &request::PartitionSnapshot,
    response: &Response<Bytes>,
    bytes: Bytes,
) -> response::PartitionSnapshot {
    let chunk = match response.answer {
        Answer::FetchSnapshot(SnapshotAnswer { chunk, .. }) => chunk,
        _ => None,
    };
    response::PartitionSnapshot {
        index: PARTITION,
        error_code: code(response.error).0,
        snapshot_id: response::SnapshotId {
            end_offset: requested.snapshot_id.end_offset,
            epoch: requested.snapshot_id.epoch,
        },
        current_leader: response::LeaderIdAndEpoch {
            leader_id: leader_id(response),
            leader_epoch: response.epoch.0,
        },
        size: chunk.map_or(0, |Chunk { size, .. }| size),
        position: requested.position,
        unaligned_records: bytes,
    }
}
