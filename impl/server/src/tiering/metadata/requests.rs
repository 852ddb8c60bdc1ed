//! Produce and `ListOffsets` for a partition of the metadata topic, on this broker or another one.

use std::sync::Arc;

use bytes::Bytes;
use kraftig_host::sync::lock;
use kraftig_spec::tiering::METADATA_TOPIC;
use kraftig_spec::types::NodeId;
use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kraftig_wire::{ErrorCode, Request, Str};

use super::{MetadataTopic, Route};
use crate::broker::Peer;
use crate::storage::{Isolation, Partition, Reader, TopicRef, Wanted};
use crate::tiering::blocking;

/// The broker reads the committed records from the leader, as a consumer does.
pub(super) const CONSUMER: Reader = Reader { isolation: Isolation::Uncommitted, may_follow: false };

/// An end of the committed records. Its number is the timestamp in `ListOffsets`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Bound {
    Start = -2,
    End = -1,
}

impl MetadataTopic {
    /// Writes a batch with `acks=all`, and returns its base offset.
    pub(super) async fn produce(
        &self,
        route: Route,
        batch: Bytes,
        may_repeat: bool,
    ) -> Result<i64, ErrorCode> {
        let topic = TopicProduceData {
            name: Str::from_static(METADATA_TOPIC),
            topic_id: route.topic_id.0,
            partition_data: vec![PartitionProduceData { index: route.index, records: Some(batch) }],
        };
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: self.broker.config.broker.request_timeout_ms,
            topic_data: vec![topic],
        };
        let response = if route.leader == self.broker.id() {
            self.broker.produce_locally(request).await
        } else if may_repeat {
            self.send(route.leader, &request).await?
        } else {
            // A peer repeats a request only on a connection that it has used before.
            exchange(&mut Peer::new(&self.broker, route.leader), &request).await?
        };
        let result = response.responses.first().and_then(|it| it.partition_responses.first());
        let result = result.ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)?;
        check(result.error_code).map(|()| result.base_offset)
    }

    /// Returns the log start offset or the high watermark. A new leader refuses the latter until it
    /// includes all committed records (KIP-207).
    pub(super) async fn offset(&self, route: Route, bound: Bound) -> Result<i64, ErrorCode> {
        if route.leader == self.broker.id() {
            let wanted = match bound {
                Bound::Start => Wanted::Earliest,
                Bound::End => Wanted::Latest,
            };
            let partition = self.local(route).await?;
            let found = blocking(move || partition.find(wanted, route.leader_epoch, CONSUMER));
            return found.await?.map(|it| it.offset).ok_or(ErrorCode::OFFSET_NOT_AVAILABLE);
        }
        let partition = ListOffsetsPartition {
            partition_index: route.index,
            current_leader_epoch: route.leader_epoch,
            timestamp: bound as i64,
        };
        let name = Str::from_static(METADATA_TOPIC);
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: 0,
            topics: vec![ListOffsetsTopic { name, partitions: vec![partition] }],
            timeout_ms: self.broker.config.broker.request_timeout_ms,
        };
        let response = self.send(route.leader, &request).await?;
        let result = response.topics.first().and_then(|topic| topic.partitions.first());
        let result = result.ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)?;
        check(result.error_code)?;
        (result.offset >= 0).then_some(result.offset).ok_or(ErrorCode::OFFSET_NOT_AVAILABLE)
    }

    /// Returns the replica on this broker, which may be created for that.
    pub(super) async fn local(&self, route: Route) -> Result<Arc<Partition>, ErrorCode> {
        let replicas = self.broker.replicas.clone();
        blocking(move || replicas.find(TopicRef::Id(route.topic_id.0), route.index)).await
    }

    /// Sends a request, possibly twice, on an idle connection or a new one.
    async fn send<R: Request>(&self, to: NodeId, request: &R) -> Result<R::Response, ErrorCode> {
        let idle = lock(&self.idle).get_mut(&to).and_then(Vec::pop);
        let mut peer = idle.unwrap_or_else(|| Peer::new(&self.broker, to));
        let response = exchange(&mut peer, request).await?;
        lock(&self.idle).entry(to).or_default().push(peer);
        Ok(response)
    }
}

pub(super) async fn exchange<R: Request>(
    peer: &mut Peer,
    request: &R,
) -> Result<R::Response, ErrorCode> {
    let response = peer.request(|connection| async move { connection.send(request).await });
    let response = Box::pin(response).await;
    response.map_err(|error| {
        tracing::debug!("Cannot reach broker {} for {METADATA_TOPIC}: {error}", peer.id);
        ErrorCode::NETWORK_EXCEPTION
    })
}

/// Converts the error code of a response.
pub(super) fn check(code: i16) -> Result<(), ErrorCode> {
    match ErrorCode(code) {
        ErrorCode::NONE => Ok(()),
        error => Err(error),
    }
}
