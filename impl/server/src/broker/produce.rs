//! Produce (key 0): appends record batches to partitions.

use std::collections::BTreeSet;
use std::mem::take;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use kraftig_host::clock::Instant;
use kraftig_host::hash::HashMap;
use kraftig_host::process::Local;
use kraftig_host::task::{block_in_place, spawn};
use kraftig_mutable::mutable;
use kraftig_spec::producer::Guard;
use kraftig_wire::batch::BatchHeader;
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kraftig_wire::messages::produce_response::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse,
    ProduceResponse, TopicProduceResponse,
};
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::timeout_at;

use super::leaders::Leaders;
use super::transactions::{Support, Transaction, Transactions, unverified};
use crate::net::half_of_cores;
use crate::storage::{
    Appended, Commit, MAX_DECOMPRESSED, Partition, Refusal, ReplicaManager, Source, TopicRef,
    flush, now_ms, prepare,
};

/// The first version that identifies topics by id.
const TOPIC_ID_VERSION: i16 = 13;
/// The first version that returns the current leader.
const CURRENT_LEADER_VERSION: i16 = 10;
/// The client id that may write to internal topics.
const ADMIN_CLIENT_ID: &str = "__admin_client";
/// Maximum decompressed size of a batch that is prepared without a permit from `EXPANDING`.
const DECOMPRESSED: usize = 4 << 20;
/// Limits the number of larger batches that are prepared at the same time. Otherwise small requests
/// could use all processors and a lot of memory.
static EXPANDING: Local<Semaphore> = Local::new(|| Semaphore::new(half_of_cores()));

/// The response to a Produce request.
#[derive(Debug, PartialEq)]
pub enum Answer {
    /// The response.
    Response(ProduceResponse),
    /// No response, because of `acks=0`.
    Silence,
    /// The connection is closed, because a request with `acks=0` has failed.
    Close,
}

/// The settings of a request that apply to all of its partitions.
struct ProduceOptions {
    version: i16,
    acks: i16,
    /// The transactional id.
    transaction: Option<Str>,
    internal_allowed: bool,
    now: i64,
}

impl ProduceOptions {
    /// Returns an error if the request may not write to a partition, whatever its records are.
    fn check(&self, partition: &Partition) -> Result<(), ErrorCode> {
        if !(-1..=1).contains(&self.acks) {
            return Err(ErrorCode::INVALID_REQUIRED_ACKS);
        }
        if !self.internal_allowed && super::is_internal(&partition.topic) {
            return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
        }
        Ok(())
    }

    /// Returns the name or the id of a topic, whichever the version of the request uses.
    fn topic<'a>(&self, name: &'a str, id: Uuid) -> TopicRef<'a> {
        if self.version >= TOPIC_ID_VERSION { TopicRef::Id(id) } else { TopicRef::Name(name) }
    }

    /// Returns whether the response for a partition has to name its current leader.
    fn needs_leader(&self, response: &PartitionProduceResponse) -> bool {
        self.version >= CURRENT_LEADER_VERSION
            && response.error_code == ErrorCode::NOT_LEADER_OR_FOLLOWER.0
    }
}

/// Appends the records to all partitions, and then waits until they are replicated and flushed as
/// `acks` and the topics require. Before the wait, calls `release` to release the memory of the
/// request.
pub async fn handle(
    replicas: &ReplicaManager,
    transactions: &Transactions,
    leaders: Leaders<'_>,
    client_id: Option<&str>,
    version: i16,
    request: ProduceRequest,
    release: impl FnOnce(BytesMut),
) -> Answer {
    let options = ProduceOptions {
        version,
        acks: request.acks,
        // Copied, as the topic names below.
        transaction: request.transactional_id.as_ref().map(Str::detach),
        internal_allowed: client_id == Some(ADMIN_CLIENT_ID),
        now: now_ms(),
    };
    drop(request.transactional_id);
    let verified = verify(replicas, transactions, &options, &request.topic_data).await;
    let mut produce = Produce {
        replicas,
        options,
        responses: Vec::with_capacity(request.topic_data.len()),
        flushes: Vec::new(),
        commits: Vec::new(),
        redirects: Redirects { leaders, ids: Vec::new() },
    };
    let buffer = produce.append_all(request.topic_data, verified).await;
    release(buffer);
    produce.await_flushes().await;
    produce.await_commits(request.timeout_ms).await;
    produce.respond()
}

/// The position of a topic in the request and the response, and that of a partition in the topic.
type Position = (usize, usize);

/// The guard or the error for each batch of a transaction.
type Verified = HashMap<Position, Result<Option<Guard>, Refusal>>;

/// A request in progress.
struct Produce<'a> {
    replicas: &'a ReplicaManager,
    options: ProduceOptions,
    responses: Vec<TopicProduceResponse>,
    /// The appends that have to be flushed before the response.
    flushes: Vec<(Position, JoinHandle<Result<(), ErrorCode>>)>,
    /// The appends that have to be replicated before the response.
    commits: Vec<(Position, Commit)>,
    redirects: Redirects<'a>,
}

impl Produce<'_> {
    /// Appends the records to each partition. Returns the buffer of the last appended batch.
    async fn append_all(
        &mut self,
        topics: Vec<TopicProduceData>,
        mut verified: Verified,
    ) -> BytesMut {
        let mut buffer = BytesMut::new();
        for TopicProduceData { name: given, topic_id, partition_data } in topics {
            // Copied, so that only the records refer to the buffer of the request. Then they need
            // not be copied.
            let name = given.detach();
            drop(given);
            let topic = self.options.topic(&name, topic_id);
            let mut partition_responses = Vec::with_capacity(partition_data.len());
            for data in partition_data {
                let position = (self.responses.len(), partition_responses.len());
                let index = data.index;
                let partition = self.replicas.find(topic, index);
                let outcome = match (&partition, verified.remove(&position).unwrap_or(Ok(None))) {
                    (Ok(partition), Ok(guard)) => {
                        // Pinned here, because a move of the future would need its memory twice.
                        let append =
                            pin!(append(&self.options, partition, data, guard, &mut buffer));
                        partition.directory.access(append).await
                    }
                    (Ok(_), Err(refusal)) => Err(refusal),
                    (Err(error), _) => Err((*error).into()),
                };
                partition_responses.push(self.record(
                    position,
                    topic,
                    index,
                    partition.ok(),
                    outcome,
                ));
            }
            self.responses.push(TopicProduceResponse { name, topic_id, partition_responses });
        }
        buffer
    }

    /// Counts the outcome of an append and stores what it has to wait for. Returns the response for
    /// the partition, which a failed wait changes.
    fn record(
        &mut self,
        position: Position,
        topic: TopicRef<'_>,
        index: i32,
        partition: Option<Arc<Partition>>,
        outcome: Result<Appended, Refusal>,
    ) -> PartitionProduceResponse {
        if let Some(partition) = &partition {
            let error = outcome.as_ref().err().map(|refusal| refusal.error);
            partition.traffic.produced(error);
            if let Some(error) = error {
                tracing::debug!("Refused records for {}-{index}: {error}", partition.topic);
            }
        }
        match outcome {
            Ok(mut appended) => {
                self.commits.extend(appended.commit.take().map(|commit| (position, commit)));
                if let Some(partition) = partition.filter(|_| appended.must_flush) {
                    self.flushes.push((position, spawn(flush(partition, appended.end_offset))));
                }
                accepted(index, &appended)
            }
            Err(refusal) => {
                let mut response = refused(index, partition.as_deref(), refusal);
                if self.options.needs_leader(&response) {
                    self.redirects.add(&mut response, topic, partition.as_deref());
                }
                response
            }
        }
    }

    async fn await_flushes(&mut self) {
        for ((topic, partition), flush) in take(&mut self.flushes) {
            if let Err(error) = flush.await.unwrap_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR)) {
                let response = &mut self.responses[topic].partition_responses[partition];
                *response = refused(response.index, None, error.into());
            }
        }
    }

    async fn await_commits(&mut self, timeout_ms: i32) {
        if self.commits.is_empty() {
            return;
        }
        let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or_default());
        let deadline = Instant::now() + timeout;
        for ((topic, partition), commit) in take(&mut self.commits) {
            let Err(error) = wait_for_replication(commit, deadline).await else { continue };
            let TopicProduceResponse { name, topic_id, partition_responses } =
                &mut self.responses[topic];
            let response = &mut partition_responses[partition];
            if response.error_code != ErrorCode::NONE.0 {
                continue;
            }
            // The records are in the log, and may still be committed.
            response.error_code = error.0;
            if self.options.needs_leader(response) {
                let topic = self.options.topic(name, *topic_id);
                let partition = self.replicas.find(topic, response.index).ok();
                self.redirects.add(response, topic, partition.as_deref());
            }
        }
    }

    fn respond(self) -> Answer {
        let Self { options, responses, redirects: Redirects { leaders, ids }, .. } = self;
        if options.acks == 0 {
            let mut partitions = responses.iter().flat_map(|topic| &topic.partition_responses);
            let failed = partitions.any(|partition| partition.error_code != ErrorCode::NONE.0);
            return if failed { Answer::Close } else { Answer::Silence };
        }
        let node_endpoints = leaders.endpoints(ids, |broker, endpoint| NodeEndpoint {
            node_id: broker.id.0,
            host: Str::from(&endpoint.host),
            port: endpoint.port.into(),
            rack: broker.rack.as_ref().map(Str::from),
        });
        Answer::Response(ProduceResponse { responses, node_endpoints, ..Default::default() })
    }
}

/// The leaders to which a response refers the client (KIP-951).
struct Redirects<'a> {
    leaders: Leaders<'a>,
    ids: Vec<i32>,
}

impl Redirects<'_> {
    /// Adds the current leader to the response for a partition.
    fn add(
        &mut self,
        response: &mut PartitionProduceResponse,
        topic: TopicRef<'_>,
        hosted: Option<&Partition>,
    ) {
        let leader = self.leaders.find(topic, response.index, hosted);
        self.ids.push(leader.id);
        response.current_leader =
            LeaderIdAndEpoch { leader_id: leader.id, leader_epoch: leader.epoch };
    }
}

/// Verifies the partitions that are not part of the request's transaction yet with its coordinator.
async fn verify(
    replicas: &ReplicaManager,
    transactions: &Transactions,
    options: &ProduceOptions,
    topics: &[TopicProduceData],
) -> Verified {
    let Some(id) = &options.transaction else { return Verified::default() };
    let (mut positions, mut batches) = (Vec::new(), Vec::new());
    let mut producers = BTreeSet::new();
    for (at, topic) in topics.iter().enumerate() {
        let named = options.topic(&topic.name, topic.topic_id);
        for (index, data) in topic.partition_data.iter().enumerate() {
            let header = data.records.as_deref().and_then(|bytes| BatchHeader::parse(bytes).ok());
            let header = header.filter(|one| one.is_transactional() && one.producer_id >= 0);
            // The append reports the errors. A refused partition must not be added to the
            // transaction, or it would receive a marker.
            if let Some(header) = header
                && let Ok(partition) = replicas.find(named, data.index)
                && options.check(&partition).is_ok()
            {
                producers.insert((header.producer_id, header.producer_epoch));
                positions.push((at, index));
                batches.push((partition, header.base_sequence));
            }
        }
    }
    let Some((producer_id, epoch)) = producers.pop_first() else { return Verified::default() };
    if !producers.is_empty() {
        let refuse = |position| (position, Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING.into()));
        return positions.into_iter().map(refuse).collect();
    }
    let support = Support::of_produce(options.version);
    let transaction = Transaction { id: id.clone(), producer_id, epoch, support };
    let guards = transactions.verify(&transaction, &batches).await.into_iter();
    let guards = guards.map(|guard| guard.map_err(|error| unverified(error, support)));
    positions.into_iter().zip(guards).collect()
}

async fn append(
    options: &ProduceOptions,
    partition: &Arc<Partition>,
    data: PartitionProduceData,
    guard: Option<Guard>,
    buffer: &mut BytesMut,
) -> Result<Appended, Refusal> {
    options.check(partition)?;
    let config = partition.config();
    let mut records = data.records.unwrap_or_default();
    let mut prepared = |limit| {
        let (topic, index) = (&partition.topic, partition.index);
        prepare(&mut records, options.version, topic, index, &config, options.now, limit)
    };
    let batch = match prepared(DECOMPRESSED) {
        Err(refusal) if refusal.expands => {
            // Limited, and without blocking the connections that share this thread.
            let _permit =
                EXPANDING.get().acquire().await.map_err(|_| ErrorCode::UNKNOWN_SERVER_ERROR)?;
            block_in_place(|| prepared(MAX_DECOMPRESSED))
        }
        prepared => prepared,
    }?;
    if batch.header.is_transactional() && options.transaction.is_none() {
        return Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED.into());
    }
    let source = Source::Writer(guard);
    let mut offered = [crate::storage::Offered { source, batch, acks: options.acks }];
    let mut result = Err(ErrorCode::UNKNOWN_SERVER_ERROR.into());
    partition.append_all(&mut offered, options.now, |only| result = only);
    let appended = result?;
    // The last batch of a request holds the only reference to the request's receive buffer.
    *buffer = take(&mut offered[0].batch.records).try_into_mut().unwrap_or_default();
    if appended.rolled && !appended.must_flush {
        // Flushes the complete segment in the background.
        spawn(flush(partition.clone(), appended.end_offset));
    }
    Ok(appended)
}

/// Waits until all in-sync replicas have the records of a request with `acks=all`.
#[mutable]
async fn wait_for_replication(commit: Commit, deadline: Instant) -> Result<(), ErrorCode> {
    match timeout_at(deadline, commit).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) => Err(ErrorCode::NOT_LEADER_OR_FOLLOWER),
        Err(_) => Err(ErrorCode::REQUEST_TIMED_OUT),
    }
}

#[mutable]
fn accepted(index: i32, appended: &Appended) -> PartitionProduceResponse {
    PartitionProduceResponse {
        index,
        base_offset: appended.base_offset,
        log_append_time_ms: appended.log_append_time,
        log_start_offset: appended.log_start,
        ..PartitionProduceResponse::default()
    }
}

fn refused(
    index: i32,
    partition: Option<&Partition>,
    refusal: Refusal,
) -> PartitionProduceResponse {
    let start = || partition.and_then(Partition::offsets).map_or(-1, |offsets| offsets.start);
    let record_error = |(batch_index, text): (i32, String)| BatchIndexAndErrorMessage {
        batch_index,
        batch_index_error_message: Some(Str::from(text)),
    };
    PartitionProduceResponse {
        index,
        error_code: refusal.error.0,
        base_offset: -1,
        log_append_time_ms: -1,
        log_start_offset: if refusal.with_start { start() } else { -1 },
        record_errors: refusal.records.into_iter().map(record_error).collect(),
        error_message: refusal.message.map(Str::from),
        ..PartitionProduceResponse::default()
    }
}
