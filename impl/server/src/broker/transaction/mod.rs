//! Verification of transactions: a partition consults the transaction coordinator before it appends
//! the first batch (KIP-890). [`verification`] makes the decisions.
//!
//! The coordinator is the leader of the transactional id's partition of `__transaction_state`. A
//! remote coordinator has one connection with one request at a time, which contains all
//! verifications since the previous one (`connection`). The local [`TransactionCoordinator`] is
//! called directly.

mod connection;
mod errors;

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use kraftig_host::clock::Instant;
use kraftig_host::hash::HashMap;
use kraftig_host::sync::lock;
use kraftig_mutable::mutable;
use kraftig_spec::controller::Image;
use kraftig_spec::producer::{Guard, Marker};
pub(crate) use kraftig_spec::transaction::verification::Support;
use kraftig_spec::transaction::verification::{self, Outcome, Request};
use kraftig_spec::types::NodeId;
use kraftig_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use kraftig_wire::messages::add_partitions_to_txn_response::AddPartitionsToTxnResponse;
use kraftig_wire::{ErrorCode, Str};
use tokio::time::{sleep_until, timeout};

use super::dynamic_config::DynamicConfig;
use super::{TRANSACTIONS_TOPIC, observe, partition_of};
use crate::storage::{Partition, now_ms};
use crate::trace::BrokerTrace;
use connection::{CoordinatorConnection, Failure};
use errors::Errors;
pub(super) use errors::unverified;

/// Maximum time that a Produce request waits for the coordinator. A waiting request occupies memory
/// for its records.
const MAX_COORDINATOR_WAIT: Duration = Duration::from_secs(5);
/// Interval at which a waiting request checks whether the coordinator has changed.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The transaction coordinator of this node.
pub trait TransactionCoordinator: Send + Sync {
    /// Handles a request of version 4 or later, as sent by brokers. Each transaction occurs once.
    fn add_partitions(
        &self,
        request: AddPartitionsToTxnRequest,
    ) -> Pin<Box<dyn Future<Output = AddPartitionsToTxnResponse> + Send + '_>>;
}

/// The group coordinator, which stores the offsets that producers commit in transactions.
pub trait GroupOffsets: Send + Sync {
    /// Reports the end of a transaction in a partition of `__consumer_offsets` that this node
    /// leads. Its marker at `offset` is committed. May be called more than once for a marker.
    fn transaction_ended(&self, partition: i32, marker: &Marker, offset: i64);
}

/// A transaction, as identified by its producer.
#[derive(Clone, Debug)]
pub(crate) struct Transaction {
    pub(crate) id: Str,
    pub(crate) producer_id: i64,
    pub(crate) epoch: i16,
    pub(crate) support: Support,
}

/// The coordinators that partitions of this node use for transactions.
pub struct Transactions {
    cluster_id: Str,
    config: Arc<DynamicConfig>,
    metadata: Arc<ArcSwap<Image>>,
    trace: BrokerTrace,
    connections: Mutex<HashMap<NodeId, CoordinatorConnection>>,
    coordinator: OnceLock<Arc<dyn TransactionCoordinator>>,
    /// Weak, because it holds the broker.
    offsets: OnceLock<Weak<dyn GroupOffsets>>,
}

#[mutable]
impl Transactions {
    /// Creates the state of a node without a local coordinator.
    pub fn new(cluster_id: Str, config: Arc<DynamicConfig>, metadata: Arc<ArcSwap<Image>>) -> Self {
        let connections = Mutex::default();
        Self {
            cluster_id,
            config,
            metadata,
            trace: BrokerTrace::default(),
            connections,
            coordinator: OnceLock::new(),
            offsets: OnceLock::new(),
        }
    }

    /// Sets the trace of the verifications.
    pub(super) fn with_trace(self, trace: BrokerTrace) -> Self {
        Self { trace, ..self }
    }

    /// Sets the local coordinator. Later calls have no effect.
    pub fn set_coordinator(&self, coordinator: Arc<dyn TransactionCoordinator>) {
        // An existing coordinator is not replaced.
        let _ = self.coordinator.set(coordinator);
    }

    /// Sets the receiver of ended transactions. Later calls have no effect.
    pub fn set_offsets(&self, offsets: &Arc<impl GroupOffsets + 'static>) {
        let offsets = Arc::downgrade(offsets);
        let _ = self.offsets.set(offsets);
    }

    /// Returns the receiver of transactions that end in `__consumer_offsets`.
    pub(super) fn offsets(&self) -> Option<Arc<dyn GroupOffsets>> {
        self.offsets.get()?.upgrade()
    }

    /// Prepares to append batches of a transaction, each with the sequence number of its first
    /// record. Returns the guard for each append that needs one. If the transaction is not open
    /// yet, waits for its coordinator.
    pub(crate) async fn verify(
        &self,
        transaction: &Transaction,
        batches: &[(Arc<Partition>, i32)],
    ) -> Vec<Result<Option<Guard>, ErrorCode>> {
        let config = self.config.current();
        let is_enabled = config.broker.verifies_transactions;
        observe::batches_received(&self.trace, transaction, is_enabled);
        let Some(request) = verification::request_for(transaction.support, is_enabled) else {
            return vec![Ok(Some(Guard::UNVERIFIED)); batches.len()];
        };
        let ms = |ms: i32| Duration::from_millis(u64::try_from(ms).unwrap_or_default());
        let patience =
            ms(config.broker.add_partitions_retry_max_ms.min(config.broker.request_timeout_ms));
        let begun = Instant::now();
        loop {
            let guard_of = |(partition, sequence): &(Arc<Partition>, i32)| {
                let Transaction { producer_id, epoch, .. } = *transaction;
                partition.verify(producer_id, epoch, *sequence, request == Request::Add, now_ms())
            };
            let mut guards: Vec<_> = batches.iter().map(guard_of).collect();
            let mut topics = BTreeMap::<Str, Vec<i32>>::new();
            for ((partition, _), _) in
                batches.iter().zip(&guards).filter(|(_, guard)| matches!(guard, Ok(Some(_))))
            {
                topics.entry(Str::from(&*partition.topic)).or_default().push(partition.index);
            }
            if topics.is_empty() {
                return guards;
            }
            let next = Instant::now() + ms(config.broker.add_partitions_retry_ms);
            let errors = self.send_to_coordinator(transaction, request, topics).await;
            let may_wait = begun.elapsed() < patience;
            let mut retries = false;
            for ((partition, _), guard) in batches.iter().zip(&mut guards) {
                let Ok(Some(_)) = guard else { continue };
                let (response, error) = errors.of(&partition.topic, partition.index);
                match verification::outcome(transaction.support, response, may_wait) {
                    Outcome::Append => {}
                    Outcome::Retry => retries = true,
                    Outcome::InvalidProducerEpoch => {
                        *guard = Err(ErrorCode::INVALID_PRODUCER_EPOCH);
                    }
                    Outcome::InvalidTxnState => *guard = Err(ErrorCode::INVALID_TXN_STATE),
                    Outcome::ForwardError => *guard = Err(error),
                }
            }
            if !retries {
                return guards;
            }
            // The coordinator may have waited for the end, too.
            sleep_until(next).await;
        }
    }

    /// Requests that the coordinator adds partitions to a transaction, or verifies that they belong
    /// to it.
    async fn send_to_coordinator(
        &self,
        transaction: &Transaction,
        request: Request,
        topics: BTreeMap<Str, Vec<i32>>,
    ) -> Errors {
        let Some(coordinator) = self.coordinator_of(&transaction.id) else {
            return Errors::Of(ErrorCode::COORDINATOR_NOT_AVAILABLE);
        };
        let topics = topics.into_iter();
        let to_add = AddPartitionsToTxnTransaction {
            transactional_id: transaction.id.clone(),
            producer_id: transaction.producer_id,
            producer_epoch: transaction.epoch,
            verify_only: request == Request::Verify,
            topics: topics
                .map(|(name, partitions)| AddPartitionsToTxnTopic { name, partitions })
                .collect(),
        };
        let answer = Box::pin(async {
            if coordinator != self.config.current().node_id {
                return self.connection(coordinator).add_partitions(to_add).await;
            }
            let Some(coordinator) = self.coordinator.get() else {
                return Err(Failure::Error(ErrorCode::COORDINATOR_NOT_AVAILABLE));
            };
            let request =
                AddPartitionsToTxnRequest { transactions: vec![to_add], ..Default::default() };
            connection::results(coordinator.add_partitions(request).await)
                .map(|mut results| results.remove(&transaction.id))
        });
        let Some(results) = self.with_time_limit(&transaction.id, coordinator, answer).await else {
            return Errors::Of(ErrorCode::NETWORK_EXCEPTION);
        };
        match results {
            Ok(Some(topics)) => Errors::each(topics),
            Ok(None) => Errors::Of(ErrorCode::UNKNOWN_SERVER_ERROR),
            Err(Failure::NotServed) => Errors::NotServed,
            Err(Failure::Error(error)) => Errors::Of(error),
        }
    }

    /// Returns the coordinator's response, or `None` after a timeout or a change of the
    /// coordinator.
    async fn with_time_limit<T>(
        &self,
        id: &str,
        coordinator: NodeId,
        mut answer: impl Future<Output = T> + Unpin,
    ) -> Option<T> {
        let begun = Instant::now();
        loop {
            if let Ok(answer) = timeout(CHECK_INTERVAL, &mut answer).await {
                return Some(answer);
            }
            if begun.elapsed() >= MAX_COORDINATOR_WAIT
                || self.coordinator_of(id) != Some(coordinator)
            {
                return None;
            }
        }
    }

    /// Returns the coordinator of a transaction, if it is available.
    fn coordinator_of(&self, id: &str) -> Option<NodeId> {
        let image = self.metadata.load();
        let partitions = &image.topic(TRANSACTIONS_TOPIC)?.partitions;
        let leader = partitions.get(&partition_of(id, partitions.len()))?.leader?;
        image.brokers.get(&leader).is_some_and(|broker| !broker.fenced).then_some(leader)
    }

    fn connection(&self, to: NodeId) -> CoordinatorConnection {
        let mut connections = lock(&self.connections);
        let open = || {
            let Self { config, metadata, trace, .. } = self;
            CoordinatorConnection::open(
                to,
                self.cluster_id.clone(),
                config.clone(),
                metadata.clone(),
                trace.clone(),
            )
        };
        connections.entry(to).or_insert_with(open).clone()
    }
}
