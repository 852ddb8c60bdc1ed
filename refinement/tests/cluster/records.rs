//! Writes to the only partition of a topic and reads it, without a coordinator.

use std::net::SocketAddr;
use std::time::{SystemTime, UNIX_EPOCH};

use kraftig_wire::ErrorCode;
use kraftig_wire::batch::BatchBuilder;
use kraftig_wire::messages::produce_request::ProduceRequest;
use kraftig_wire::messages::write_txn_markers_request::WritableTxnMarker;
use tokio::time::sleep;

use crate::common::client::Client;
use crate::common::requests;
use crate::nodes::RETRY;

/// The number of records in each batch.
const RECORDS: i32 = 2;
/// The replica ids in `ListOffsets`.
const CONSUMER: i32 = -1;
const DEBUGGER: i32 = -2;
/// The timestamps in `ListOffsets`.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;

/// A batch to write.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Batch {
    /// One without a producer.
    Plain,
    /// A producer's id, and the number of its batches before this one.
    Idempotent(i64, i32),
    /// The first batch of a producer's transaction in epoch 0.
    Transactional(i64),
    /// One without a producer, whose records have this key.
    Keyed(&'static str),
    /// One that deletes this key.
    Tombstone(&'static str),
}

/// The replica of a topic's partition on a node. Each request has its own connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Replica {
    pub(crate) address: SocketAddr,
    pub(crate) topic: &'static str,
}

impl Replica {
    /// Writes a batch, and waits as long as `acks` requires.
    pub(crate) async fn write(self, batch: Batch, acks: i16) -> ErrorCode {
        self.produce(self.request(batch, acks)).await
    }

    /// Writes a batch with `acks=all`, and waits only briefly.
    pub(crate) async fn write_impatiently(self, batch: Batch) -> ErrorCode {
        self.produce(ProduceRequest { timeout_ms: 20, ..self.request(batch, -1) }).await
    }

    async fn produce(self, request: ProduceRequest) -> ErrorCode {
        let response = Client::connect(self.address).await.call(9, &request).await;
        ErrorCode(response.responses[0].partition_responses[0].error_code)
    }

    fn request(self, batch: Batch, acks: i16) -> ProduceRequest {
        let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let now = time.as_millis() as i64;
        let (mut builder, id, sequence) = match batch {
            Batch::Plain | Batch::Keyed(_) | Batch::Tombstone(_) => {
                (BatchBuilder::new(0, -1, now), -1, -1)
            }
            Batch::Idempotent(id, before) => (BatchBuilder::new(0, -1, now), id, before * RECORDS),
            Batch::Transactional(id) => (BatchBuilder::new_transactional(0, -1, now, id, 0), id, 0),
        };
        let value = time.as_nanos().to_be_bytes();
        let (key, value) = match batch {
            Batch::Keyed(key) => (Some(key.as_bytes()), Some(&value[..])),
            Batch::Tombstone(key) => (Some(key.as_bytes()), None),
            _ => (None, Some(&value[..])),
        };
        for _ in 0..RECORDS {
            builder.push(key, value);
        }
        let bytes = requests::with_producer(builder.build(), id, 0, sequence).freeze();
        let transactional_id = matches!(batch, Batch::Transactional(_)).then(|| "id".into());
        ProduceRequest { transactional_id, ..requests::produce(self.topic, 0, acks, bytes) }
    }

    /// Writes a marker, as a coordinator with `transaction.version` 2 does. Epoch 1 ends a
    /// [transaction](Batch::Transactional).
    pub(crate) async fn end(self, producer_id: i64, epoch: i16, commits: bool) -> ErrorCode {
        let marker = WritableTxnMarker {
            producer_id,
            producer_epoch: epoch,
            transaction_result: commits,
            transaction_version: 2,
            ..Default::default()
        };
        let request = requests::write_marker(self.topic, 0, marker).request;
        let response = Client::connect(self.address).await.call(2, &request).await;
        ErrorCode(response.markers[0].topics[0].partitions[0].error_code)
    }

    /// Returns the log end offset, or -1 if the replica neither leads nor follows.
    pub(crate) async fn log_end(self) -> i64 {
        self.list_offset(&mut Client::connect(self.address).await, DEBUGGER, 0, LATEST).await
    }

    /// Starts a write, and returns when it is in the log.
    pub(crate) async fn pending(
        self,
        write: impl Future<Output = ErrorCode> + Send + 'static,
    ) -> tokio::task::JoinHandle<ErrorCode> {
        let before = self.log_end().await;
        let pending = tokio::spawn(write);
        while self.log_end().await == before {
            sleep(RETRY).await;
        }
        pending
    }

    async fn list_offset(
        self,
        client: &mut Client,
        replica_id: i32,
        isolation_level: i8,
        timestamp: i64,
    ) -> i64 {
        let mut request = requests::list_offset(self.topic, 0, timestamp);
        (request.replica_id, request.isolation_level) = (replica_id, isolation_level);
        client.call(7, &request).await.topics[0].partitions[0].offset
    }

    /// Writes while the partition is idle in the session of a consumer, which then fetches again.
    pub(crate) async fn write_while_idle(self) {
        let mut client = Client::connect(self.address).await;
        let mut request = requests::fetch(self.topic, 0, self.log_end().await);
        request.session_epoch = 0;
        request.session_id = client.call(12, &request).await.session_id;
        request.topics.clear();
        // The second write shows the replay that the notifications of the first one are complete.
        for writes in [0, 2] {
            for _ in 0..writes {
                assert_eq!(self.write(Batch::Plain, -1).await, ErrorCode::NONE);
            }
            request.session_epoch += 1;
            client.call(12, &request).await;
        }
    }

    /// Reads each offset as each kind of consumer. The replay checks the responses.
    pub(crate) async fn read_all(self) {
        let (mut client, end) = (Client::connect(self.address).await, self.log_end().await);
        for isolation_level in [0, 1] {
            // A session, in which only the first request has all partitions.
            let (mut session_id, mut session_epoch) = (0, 0);
            for offset in 0..=end + 1 {
                let mut request = requests::fetch(self.topic, 0, offset);
                request.isolation_level = isolation_level;
                client.call(12, &request).await;
                (request.session_id, request.session_epoch) = (session_id, session_epoch);
                request.topics[0].partitions[0].partition_max_bytes = 1;
                session_id = client.call(12, &request).await.session_id;
                session_epoch += 1;
            }
            for timestamp in [LATEST, EARLIEST, MAX_TIMESTAMP, 0, i64::MAX] {
                self.list_offset(&mut client, CONSUMER, isolation_level, timestamp).await;
            }
        }
        // Before version 11, only the leader serves consumers.
        for (version, leader_epoch) in [(4, -1), (10, -1), (12, 0), (12, i32::MAX)] {
            let mut request = requests::fetch(self.topic, 0, 0);
            request.topics[0].partitions[0].current_leader_epoch = leader_epoch;
            client.call(version, &request).await;
        }
    }
}
