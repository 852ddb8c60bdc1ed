//! Sends transaction markers to the partition leaders until all partitions of the transaction have
//! written them. [`Markers::end_round`] decides what their responses mean.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use kraftig_host::hash::{HashMap, HashSet};
use kraftig_host::task::spawn;
use kraftig_mutable::mutable;
use kraftig_spec::group::Text;
use kraftig_spec::transaction::{MarkerResult, Markers, Round, TopicPartition};
use kraftig_spec::types::NodeId;
use kraftig_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use kraftig_wire::messages::write_txn_markers_response::{
    WritableTxnMarkerResult, WriteTxnMarkersResponse,
};
use kraftig_wire::{ErrorCode, Str};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::state::Transactions;
use crate::broker::transactions::observed;
use crate::broker::{Broker, endpoint, write_txn_markers};
use crate::coordinator::concurrently::concurrently;
use crate::coordinator::runtime::Step;
use crate::net::client::{ClientError, ClientOptions, Connection};

/// Delay before a request to a leader is retried. It doubles up to `MAX_PAUSE`.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_millis(500);
/// Maximum number of markers per request, and of queued markers. Further senders wait.
const MAX_BATCH: usize = 1000;

/// The markers of one transaction, and the task to notify when partitions have written them.
pub(super) struct Delivery {
    /// The state that sends the markers. When it is dropped, the delivery stops.
    pub(super) sender: Weak<()>,
    pub(super) steps: mpsc::UnboundedSender<Step<Transactions>>,
    pub(super) id: Text,
    pub(super) markers: Markers,
}

/// The connections to all leaders.
pub(super) struct Senders {
    broker: Arc<Broker>,
    queues: Mutex<HashMap<NodeId, mpsc::Sender<QueuedMarker>>>,
}

/// A marker, and the channel for its result.
struct QueuedMarker {
    marker: WritableTxnMarker,
    reply: oneshot::Sender<WritableTxnMarkerResult>,
}

#[mutable]
impl Senders {
    pub(super) fn new(broker: Arc<Broker>) -> Self {
        Self { broker, queues: Mutex::default() }
    }

    /// Sends markers until all partitions have written them, or another coordinator has taken over
    /// the transaction.
    pub(super) async fn deliver(self: Arc<Self>, delivery: Delivery) {
        let Delivery { sender, steps, id, mut markers } = delivery;
        let mut pause = FIRST_PAUSE;
        while sender.strong_count() > 0 {
            let (deleted, by_leader) = self.leaders(&markers);
            let send = |(leader, partitions)| self.send(leader, &markers, partitions);
            let mut results = concurrently(by_leader.into_iter().map(send)).await.concat();
            results.extend(deleted.into_iter().map(|at| (at, MarkerResult::Deleted)));
            match markers.end_round(results) {
                Round::Ended(None) => {}
                Round::Ended(Some(written)) => {
                    let (sender, id) = (sender.clone(), id.clone());
                    // The task may have stopped.
                    let _ = steps.send(Box::new(move |ids, output| {
                        ids.markers_written(&sender, &id, written, output);
                    }));
                }
                Round::Fenced(TopicPartition { topic, partition }) => {
                    tracing::info!(
                        "Another coordinator completes a transaction of {id}: {topic}-{partition} rejects the marker"
                    );
                    return;
                }
            }
            if markers.partitions.is_empty() {
                return;
            }
            sleep(pause).await;
            pause = (2 * pause).min(MAX_PAUSE);
        }
    }

    /// Returns the deleted partitions, which need no marker, and the others by leader. Partitions
    /// without a leader are omitted until they have one.
    fn leaders(
        &self,
        markers: &Markers,
    ) -> (Vec<TopicPartition>, BTreeMap<NodeId, Vec<TopicPartition>>) {
        let image = self.broker.metadata.load();
        observed::deleted_partitions(&self.broker.trace, &image, markers);
        let (mut deleted, mut by_leader) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for at in &markers.partitions {
            let topic = image.topic(&at.topic);
            match topic.and_then(|topic| topic.partitions.get(&at.partition)) {
                None => deleted.push(at.clone()),
                Some(partition) => {
                    if let Some(leader) = partition.leader {
                        by_leader.entry(leader).or_default().push(at.clone());
                    }
                }
            }
        }
        (deleted, by_leader)
    }

    /// Sends markers to a leader and returns the result of each partition. Empty if the leader is
    /// unreachable, or has been replaced for all of them.
    async fn send(
        &self,
        leader: NodeId,
        markers: &Markers,
        partitions: Vec<TopicPartition>,
    ) -> Vec<(TopicPartition, MarkerResult)> {
        let replaced = self.replaced(leader, partitions.clone());
        let marker = marker(markers, partitions);
        let result = if leader == self.broker.id() {
            self.write_locally(WriteTxnMarkersRequest { markers: vec![marker] }).await.markers.pop()
        } else {
            let (reply, result) = oneshot::channel();
            let queue = self.queue(leader);
            let answer = async {
                // The task runs until the node shuts down.
                let _ = queue.send(QueuedMarker { marker, reply }).await;
                result.await.ok()
            };
            // A failed host may not even refuse the connection, so this also ends when the leader
            // is replaced.
            tokio::select! {
                answer = answer => answer,
                () = replaced => None,
            }
        };
        let topics = result.into_iter().flat_map(|result| result.topics);
        let partitions = topics.flat_map(|topic| {
            let name = Text::from(&*topic.name);
            topic.partitions.into_iter().map(move |result| {
                let at = TopicPartition { topic: name.clone(), partition: result.partition_index };
                (at, marker_result(ErrorCode(result.error_code)))
            })
        });
        partitions.collect()
    }

    /// Writes markers to partitions that this broker leads.
    async fn write_locally(&self, request: WriteTxnMarkersRequest) -> WriteTxnMarkersResponse {
        let Broker { replicas, transactions, trace, .. } = &*self.broker;
        let traced = trace.is_enabled().then(|| request.clone());
        observed::markers_sent(trace, self.broker.id(), &request);
        observed::markers_received(trace, &request);
        let patience = self.broker.request_timeout();
        let response = write_txn_markers::handle(replicas, transactions, patience, request).await;
        if let Some(request) = traced {
            observed::markers_acknowledged(trace, self.broker.id(), &request, &response);
        }
        response
    }

    /// Waits until a broker leads none of these partitions.
    async fn replaced(&self, leader: NodeId, partitions: Vec<TopicPartition>) {
        let mut shown = self.broker.controller.shown();
        let leads = |at: &TopicPartition| {
            let image = self.broker.metadata.load();
            let partition = image.topic(&at.topic).and_then(|it| it.partitions.get(&at.partition));
            partition.is_some_and(|partition| partition.leader == Some(leader))
        };
        while partitions.iter().any(leads) {
            if shown.changed().await.is_err() {
                // The controller has shut down, and the node will follow.
                return std::future::pending().await;
            }
        }
    }

    fn queue(&self, to: NodeId) -> mpsc::Sender<QueuedMarker> {
        let mut queues = self.queues.lock().unwrap_or_else(PoisonError::into_inner);
        let open = || {
            let (sender, queue) = mpsc::channel(MAX_BATCH);
            spawn(Leader { to, broker: self.broker.clone(), connection: None }.serve(queue));
            sender
        };
        queues.entry(to).or_insert_with(open).clone()
    }
}

/// Returns the marker of a transaction for partitions of one leader.
#[mutable]
fn marker(markers: &Markers, partitions: Vec<TopicPartition>) -> WritableTxnMarker {
    let mut topics = BTreeMap::<Text, Vec<i32>>::new();
    for at in partitions {
        topics.entry(at.topic).or_default().push(at.partition);
    }
    let topics = topics.into_iter().map(|(topic, partition_indexes)| WritableTxnMarkerTopic {
        name: Str::from(&*topic),
        partition_indexes,
    });
    WritableTxnMarker {
        producer_id: markers.producer.id,
        producer_epoch: markers.producer.epoch,
        transaction_result: markers.commits,
        topics: topics.collect(),
        coordinator_epoch: markers.coordinator_epoch,
        transaction_version: i8::try_from(markers.version).unwrap_or(i8::MAX),
    }
}

#[mutable]
fn marker_result(error: ErrorCode) -> MarkerResult {
    match error {
        ErrorCode::NONE => MarkerResult::Written,
        ErrorCode::UNSUPPORTED_FOR_MESSAGE_FORMAT | ErrorCode::UNSUPPORTED_VERSION => {
            MarkerResult::Unsupported
        }
        ErrorCode::INVALID_PRODUCER_EPOCH | ErrorCode::TRANSACTION_COORDINATOR_FENCED => {
            MarkerResult::Fenced
        }
        _ => MarkerResult::Failed,
    }
}

/// A task with a connection to one leader. It sends one request at a time. The next request
/// contains all markers that have been queued in the meantime.
struct Leader {
    to: NodeId,
    broker: Arc<Broker>,
    connection: Option<Connection>,
}

impl Leader {
    async fn serve(mut self, mut queue: mpsc::Receiver<QueuedMarker>) {
        let mut waiting = Vec::new();
        while !waiting.is_empty() || queue.recv_many(&mut waiting, MAX_BATCH).await > 0 {
            // Callers that have given up will contact another leader.
            waiting.retain(|queued: &QueuedMarker| !queued.reply.is_closed());
            if waiting.is_empty() {
                continue;
            }
            // A response identifies markers by producer id only, so further markers of a producer
            // wait for the next request.
            let mut producers = HashSet::default();
            let (mut now, later): (Vec<QueuedMarker>, _) = waiting
                .drain(..)
                .partition(|queued: &QueuedMarker| producers.insert(queued.marker.producer_id));
            waiting = later;
            let markers = now.iter().map(|queued| queued.marker.clone()).collect();
            let results = match self.request(&WriteTxnMarkersRequest { markers }).await {
                Ok(results) => results,
                Err(error) => {
                    tracing::debug!("Cannot send markers to broker {}: {error}", self.to);
                    continue;
                }
            };
            for result in results {
                if let Some(at) =
                    now.iter().position(|queued| queued.marker.producer_id == result.producer_id)
                {
                    // The caller may have stopped waiting.
                    let _ = now.swap_remove(at).reply.send(result);
                }
            }
        }
    }

    async fn request(
        &mut self,
        request: &WriteTxnMarkersRequest,
    ) -> Result<Vec<WritableTxnMarkerResult>, ClientError> {
        // The leader may use the whole request timeout itself.
        let limit = self.broker.request_timeout() + Duration::from_secs(1);
        let late = |_| Err(ClientError::ConnectTimeout(limit));
        let is_new = self.connection.is_none();
        let mut answer = timeout(limit, self.send(request)).await.unwrap_or_else(late);
        if matches!(answer, Err(ClientError::Closed)) && !is_new {
            // The leader has restarted since the last request, or has closed the idle connection.
            answer = timeout(limit, self.send(request)).await.unwrap_or_else(late);
        }
        answer
    }

    async fn send(
        &mut self,
        request: &WriteTxnMarkersRequest,
    ) -> Result<Vec<WritableTxnMarkerResult>, ClientError> {
        // Not stored again if the request fails: the connection is unusable then.
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        observed::markers_sent(&self.broker.trace, self.to, request);
        let answer = connection.send(request).await?;
        observed::markers_acknowledged(&self.broker.trace, self.to, request, &answer);
        self.connection = Some(connection);
        Ok(answer.markers)
    }

    async fn connect(&self) -> Result<Connection, ClientError> {
        let config = &self.broker.config;
        let at = {
            let image = self.broker.metadata.load();
            let leader = image.brokers.get(&self.to).ok_or(ClientError::NoAddress)?;
            let listener = &config.listeners.inter_broker_name;
            endpoint(&leader.end_points, listener).ok_or(ClientError::NoAddress)?.clone()
        };
        let options = ClientOptions::of(config, self.broker.dynamic.security.brokers());
        Connection::open(&at.host, at.port, &options).await
    }
}
