//! The requests to the brokers that may have the records of a hole.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use kraftig_spec::types::NodeId;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::describe_damage_request::DescribeDamageRequest;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::{FetchResponse, PartitionData};
use tokio::time::sleep;

use super::donation::{DEBUGGER, FETCH_VERSION, request};
use crate::broker::{Broker, Peer};
use crate::replication::Bound;
use crate::storage::Partition;
use crate::warnings::warn_occasionally;

/// Maximum duration of a request, including the time to connect. A donor that takes longer to
/// verify a segment has finished that at a later attempt.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The donors of one pass over the damaged replicas.
pub(super) struct Donors {
    broker: Arc<Broker>,
    by_id: BTreeMap<NodeId, Donor>,
}

impl Donors {
    pub(super) fn new(broker: Arc<Broker>) -> Self {
        Self { broker, by_id: BTreeMap::new() }
    }

    pub(super) fn get(&mut self, id: NodeId) -> &mut Donor {
        let broker = &self.broker;
        self.by_id.entry(id).or_insert_with(|| Donor {
            peer: Peer::with_timeout(broker, id, TIMEOUT),
            bytes_per_second: broker.config.repair.repair_bytes_per_second,
            is_reachable: true,
        })
    }
}

/// Another broker, on a connection that only repairs use.
pub(super) struct Donor {
    peer: Peer,
    bytes_per_second: u64,
    /// After a failure, no more requests are sent. Otherwise each partition would wait for it.
    is_reachable: bool,
}

impl Donor {
    pub(super) fn id(&self) -> NodeId {
        self.peer.id
    }

    pub(super) fn is_reachable(&self) -> bool {
        self.is_reachable
    }

    /// Fetches records from `offset` on, and then waits as the rate limit requires.
    pub(super) async fn fetch(
        &mut self,
        partition: &Partition,
        offset: i64,
    ) -> Result<PartitionData, ErrorCode> {
        let response = self.send(&request(partition.key(), offset)).await;
        let response = response.ok_or(ErrorCode::NETWORK_EXCEPTION)?;
        // A broker of Kafka returns no partitions to a client that exceeds its quota.
        let found = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let found = found.ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
        if found.error_code != ErrorCode::NONE.0 {
            return Err(ErrorCode(found.error_code));
        }
        let bytes = found.records.as_deref().unwrap_or_default().len() as u64;
        sleep(Duration::from_micros(bytes * 1_000_000 / self.bytes_per_second)).await;
        Ok(found)
    }

    /// Returns the first offset on the donor's disk.
    pub(super) async fn local_start(&mut self, partition: &Partition) -> Result<i64, ErrorCode> {
        if !self.is_reachable {
            return Err(ErrorCode::NETWORK_EXCEPTION);
        }
        let request = &Bound::LocalStart.request(DEBUGGER, partition, -1);
        let sent = self.peer.request(|connection| async move { connection.send(request).await });
        Bound::offset_in(&sent.await.map_err(|_| ErrorCode::NETWORK_EXCEPTION)?)
    }

    /// Returns the holes of the donor's replica. Kafka's brokers report none.
    pub(super) async fn holes(&mut self, partition: &Partition) -> Vec<Range<i64>> {
        if !self.is_reachable {
            return Vec::new();
        }
        let described = self.peer.request(|connection| async move {
            if connection.version::<DescribeDamageRequest>().is_err() {
                return Ok(Vec::new());
            }
            Ok(connection.send(&DescribeDamageRequest::default()).await?.partitions)
        });
        let mut damaged = described.await.unwrap_or_default().into_iter();
        let key = (partition.topic_id.0, partition.index);
        let found = damaged.find(|it| (it.topic_id, it.partition_index) == key);
        found.iter().flat_map(|it| &it.holes).map(|it| it.start_offset..it.end_offset).collect()
    }

    async fn send(&mut self, request: &FetchRequest) -> Option<FetchResponse> {
        if !self.is_reachable {
            return None;
        }
        let sent = self.peer.request(|connection| async move {
            connection.send_version(FETCH_VERSION, request).await
        });
        match sent.await {
            Ok(response) => Some(response),
            Err(error) => {
                let id = self.id();
                warn_occasionally!("Cannot fetch records for a repair from broker {id}: {error}");
                self.is_reachable = false;
                None
            }
        }
    }
}
