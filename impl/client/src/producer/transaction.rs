//! The requests of a transactional producer to its coordinator.
//!
//! The producer adds each partition to its transaction before it writes to it. Brokers of all
//! releases support this protocol, while the later one (KIP-890) depends on `transaction.version`.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::BytesMut;
use kraftig_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use kraftig_wire::messages::add_partitions_to_txn_response::AddPartitionsToTxnResponse;
use kraftig_wire::messages::end_txn_request::EndTxnRequest;
use kraftig_wire::messages::init_producer_id_request::InitProducerIdRequest;
use kraftig_wire::messages::produce_request::ProduceRequest;
use kraftig_wire::{DecodeError, EncodeError, ErrorCode, Message, Reader, Request, Str};

use super::ProduceError;
use super::batch::Identity;
use super::request::send_until_final;
use crate::{Client, Error, To};

/// A request that is sent in no later version than `VERSION`.
#[derive(Default)]
pub(super) struct UpTo<R, const VERSION: i16>(pub(super) R);

/// The last versions of the requests before KIP-890.
pub(super) type TransactionalProduce = UpTo<ProduceRequest, 11>;
type AddPartitions = UpTo<AddPartitionsToTxnRequest, 3>;
type EndTransaction = UpTo<EndTxnRequest, 4>;

impl<R: Request, const VERSION: i16> Message for UpTo<R, VERSION> {
    const NAME: &'static str = R::NAME;
    const MIN_VERSION: i16 = R::MIN_VERSION;
    const MAX_VERSION: i16 = VERSION;
    const FLEXIBLE_SINCE: i16 = R::FLEXIBLE_SINCE;

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        R::decode(reader, version).map(Self)
    }

    fn encode(&self, buffer: &mut BytesMut, version: i16) -> Result<(), EncodeError> {
        self.0.encode(buffer, version)
    }
}

impl<R: Request, const VERSION: i16> Request for UpTo<R, VERSION> {
    const KEY: i16 = R::KEY;
    type Response = R::Response;
}

/// The transactions of a producer, one after the other.
#[derive(Debug)]
pub(super) struct Transactions {
    client: Arc<Client>,
    pub(super) id: Str,
    pub(super) identity: Identity,
    open: Mutex<Open>,
}

/// The current transaction.
#[derive(Debug, Default)]
struct Open {
    partitions: BTreeSet<i32>,
    /// The first error of a record. It remains, because later records of the partition lack a
    /// sequence number that its leader accepts.
    error: Option<ProduceError>,
}

impl Transactions {
    /// Requests the producer id. This fences earlier producers with the same transactional id, and
    /// aborts their open transaction.
    pub(super) async fn init(
        client: Arc<Client>,
        id: Str,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.clone()),
            transaction_timeout_ms: timeout.as_millis() as i32,
            producer_id: -1,
            producer_epoch: -1,
        };
        let response = send_until_final(&client, To::Transaction(&id), &request, |response| {
            response.error_code
        })
        .await?;
        let identity = Identity {
            id: response.producer_id,
            epoch: response.producer_epoch,
            is_transactional: true,
        };
        Ok(Self { client, id, identity, open: Mutex::default() })
    }

    /// Returns whether the current transaction includes a partition.
    pub(super) fn includes(&self, partition: i32) -> bool {
        self.open().partitions.contains(&partition)
    }

    /// Adds partitions to the current transaction, unless it includes them.
    pub(super) async fn add(&self, topic: &Str, mut partitions: Vec<i32>) -> Result<(), Error> {
        partitions.retain(|partition| !self.includes(*partition));
        if partitions.is_empty() {
            return Ok(());
        }
        let topic = AddPartitionsToTxnTopic { name: topic.clone(), partitions: partitions.clone() };
        let request: AddPartitions = UpTo(AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.clone(),
            v3_and_below_producer_id: self.identity.id,
            v3_and_below_producer_epoch: self.identity.epoch,
            v3_and_below_topics: vec![topic],
            ..AddPartitionsToTxnRequest::default()
        });
        send_until_final(&self.client, To::Transaction(&self.id), &request, first_error).await?;
        self.open().partitions.extend(partitions);
        Ok(())
    }

    /// Records that a record was not delivered, so that no transaction is committed any more.
    pub(super) fn fail(&self, error: &ProduceError) {
        self.open().error.get_or_insert_with(|| error.clone());
    }

    /// Returns the error that prevents all further commits, if there is one.
    pub(super) fn check(&self) -> Result<(), ProduceError> {
        self.open().error.clone().map_or(Ok(()), Err)
    }

    /// Commits the current transaction. If a record has failed, aborts it and returns the record's
    /// error.
    pub(super) async fn commit(&self) -> Result<(), ProduceError> {
        let error = self.open().error.clone();
        let mut ended = Ok(());
        if !self.open().partitions.is_empty() {
            let request: EndTransaction = UpTo(EndTxnRequest {
                transactional_id: self.id.clone(),
                producer_id: self.identity.id,
                producer_epoch: self.identity.epoch,
                committed: error.is_none(),
            });
            let response =
                send_until_final(&self.client, To::Transaction(&self.id), &request, |response| {
                    response.error_code
                });
            ended = response.await.map(drop).map_err(ProduceError::from);
            self.open().partitions.clear();
        }
        // After an error it is unknown whether the transaction has ended.
        error.map_or(ended, Err).inspect_err(|error| self.fail(error))
    }

    fn open(&self) -> MutexGuard<'_, Open> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the error that has prevented adding the partitions, or 0.
fn first_error(response: &AddPartitionsToTxnResponse) -> i16 {
    let topics = response.results_by_topic_v3_and_below.iter();
    let mut codes =
        topics.flat_map(|it| &it.results_by_partition).map(|it| it.partition_error_code);
    let is_cause = |code: &i16| ![0, ErrorCode::OPERATION_NOT_ATTEMPTED.0].contains(code);
    codes.find(is_cause).unwrap_or_default()
}
