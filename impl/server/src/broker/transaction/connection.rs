//! The connection to a transaction coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use kraftig_host::hash::HashSet;
use kraftig_host::task::spawn;
use kraftig_spec::collect::CollectTree as _;
use kraftig_spec::controller::Image;
use kraftig_spec::types::NodeId;
use kraftig_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTransaction,
};
use kraftig_wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnResponse, AddPartitionsToTxnTopicResult,
};
use kraftig_wire::{ErrorCode, Str};
use tokio::sync::{mpsc, oneshot};

use crate::broker::dynamic_config::DynamicConfig;
use crate::broker::{Peer, observe};
use crate::net::client::{ClientError, Connection};
use crate::trace::BrokerTrace;

/// The first version with several transactions per request.
const BATCHED_VERSION: i16 = 4;
/// Maximum number of transactions per request, and capacity of the queue.
const MAX_SIZE: usize = 1000;

/// The reason why there is no result for a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// The coordinator does not support requests with several transactions.
    NotServed,
    /// The request has failed.
    Error(ErrorCode),
}

/// The result of one transaction. `None` if the response does not contain it.
type Results = Result<Option<Vec<AddPartitionsToTxnTopicResult>>, Failure>;

struct Queued {
    transaction: AddPartitionsToTxnTransaction,
    reply: oneshot::Sender<Results>,
}

/// A handle of the task that has the connection. The task ends when the last handle is dropped.
#[derive(Clone, Debug)]
pub(super) struct CoordinatorConnection {
    sender: mpsc::Sender<Queued>,
}

impl CoordinatorConnection {
    pub(super) fn open(
        to: NodeId,
        cluster_id: Str,
        config: Arc<DynamicConfig>,
        metadata: Arc<ArcSwap<Image>>,
        trace: BrokerTrace,
    ) -> Self {
        let (sender, queue) = mpsc::channel(MAX_SIZE);
        let ms = u64::try_from(config.current().broker.request_timeout_ms).unwrap_or_default();
        let peer = Peer::from_parts(to, cluster_id, config, metadata, Duration::from_millis(ms));
        spawn(serve(peer, trace, queue));
        Self { sender }
    }

    /// Returns the coordinator's result for the partitions of a transaction.
    pub(super) async fn add_partitions(
        &self,
        transaction: AddPartitionsToTxnTransaction,
    ) -> Results {
        let failed = Failure::Error(ErrorCode::NETWORK_EXCEPTION);
        let (reply, answer) = oneshot::channel();
        // The task ends only when the node stops.
        self.sender.send(Queued { transaction, reply }).await.map_err(|_| failed)?;
        answer.await.unwrap_or(Err(failed))
    }
}

/// Sends the queued transactions, one request at a time.
async fn serve(mut peer: Peer, trace: BrokerTrace, mut queue: mpsc::Receiver<Queued>) {
    let mut waiting = Vec::new();
    while !waiting.is_empty() || queue.recv_many(&mut waiting, MAX_SIZE).await > 0 {
        while waiting.len() < MAX_SIZE
            && let Ok(more) = queue.try_recv()
        {
            waiting.push(more);
        }
        // A response has one result per transaction, so further requests for the same one wait
        // for the next batch.
        let mut ids = HashSet::default();
        waiting.retain(|queued: &Queued| !queued.reply.is_closed());
        let (now, later): (Vec<_>, _) = waiting
            .drain(..)
            .partition(|queued| ids.insert(queued.transaction.transactional_id.clone()));
        waiting = later;
        if now.is_empty() {
            continue;
        }
        let transactions = now.iter().map(|queued| queued.transaction.clone()).collect();
        let request = AddPartitionsToTxnRequest { transactions, ..Default::default() };
        let mut answer = send_request(&mut peer, &trace, &request).await;
        for Queued { transaction, reply } in now {
            let results = answer.as_mut().map(|all| all.remove(&transaction.transactional_id));
            // The caller may have disconnected.
            let _ = reply.send(results.map_err(|failure| *failure));
        }
    }
}

async fn send_request(
    peer: &mut Peer,
    trace: &BrokerTrace,
    request: &AddPartitionsToTxnRequest,
) -> Result<BTreeMap<Str, Vec<AddPartitionsToTxnTopicResult>>, Failure> {
    match peer.request(|connection| exchange(connection, trace, request)).await {
        Ok(response) => results(response),
        Err(ClientError::NotServed(_)) => Err(Failure::NotServed),
        Err(error) => {
            // Logged at debug level, because producers receive the error and retry until there is
            // another coordinator.
            let id = peer.id;
            tracing::debug!("Cannot reach the transaction coordinator on broker {id}: {error}");
            Err(Failure::Error(ErrorCode::NETWORK_EXCEPTION))
        }
    }
}

async fn exchange(
    connection: Arc<Connection>,
    trace: &BrokerTrace,
    request: &AddPartitionsToTxnRequest,
) -> Result<AddPartitionsToTxnResponse, ClientError> {
    let version = connection.version::<AddPartitionsToTxnRequest>().ok();
    let Some(version) = version.filter(|version| *version >= BATCHED_VERSION) else {
        observe::verification_unsupported(trace);
        return Err(ClientError::NotServed("AddPartitionsToTxnRequest of several transactions"));
    };
    let response = connection.send_version(version, request).await?;
    observe::partitions_confirmed(trace, request, &response);
    Ok(response)
}

/// Returns the results of a response by transaction.
pub(super) fn results(
    response: AddPartitionsToTxnResponse,
) -> Result<BTreeMap<Str, Vec<AddPartitionsToTxnTopicResult>>, Failure> {
    match ErrorCode(response.error_code) {
        ErrorCode::NONE => {
            let results = response.results_by_transaction.into_iter();
            Ok(results.map(|result| (result.transactional_id, result.topic_results)).collect_tree())
        }
        error => Err(Failure::Error(error)),
    }
}
