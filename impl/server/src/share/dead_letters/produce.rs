//! Writes a batch with `acks=all` to the leader of a partition.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use kraftig_host::hash::HashMap;
use kraftig_host::sync::lock;
use kraftig_spec::share::dead_letters::Destination;
use kraftig_spec::types::NodeId;
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kraftig_wire::{ErrorCode, Str};

use crate::broker::{Broker, Peer};

/// The idle connections to other brokers. Each has at most as many as there were concurrent
/// requests.
#[derive(Default)]
pub(super) struct Producer {
    idle: Mutex<HashMap<NodeId, Vec<Peer>>>,
}

impl Producer {
    /// Returns the result of the partition. The batch may be written in spite of an error.
    pub(super) async fn produce(
        &self,
        broker: &Arc<Broker>,
        leader: NodeId,
        to: &Destination,
        batch: Bytes,
    ) -> ErrorCode {
        let topic = TopicProduceData {
            name: Str::from(&*to.name),
            topic_id: to.id.0,
            partition_data: vec![PartitionProduceData {
                index: to.partition,
                records: Some(batch),
            }],
        };
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: broker.config.broker.request_timeout_ms,
            topic_data: vec![topic],
        };
        let response = if leader == broker.id() {
            broker.produce_locally(request).await
        } else {
            let idle = lock(&self.idle).get_mut(&leader).and_then(Vec::pop);
            let mut peer = idle.unwrap_or_else(|| Peer::new(broker, leader));
            let request = &request;
            match peer.request(|connection| async move { connection.send(request).await }).await {
                Ok(response) => {
                    lock(&self.idle).entry(leader).or_default().push(peer);
                    response
                }
                Err(error) => {
                    tracing::debug!("Cannot send dead letters to broker {leader}: {error}");
                    return ErrorCode::NETWORK_EXCEPTION;
                }
            }
        };
        let result = response.responses.first().and_then(|it| it.partition_responses.first());
        result.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |result| ErrorCode(result.error_code))
    }
}
