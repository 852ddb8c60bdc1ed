//! Appends the records of consecutive requests, with one append for each partition.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::mem::take;
use std::sync::Arc;

use bytes::Bytes;
use kraftig_host::hash::HashMap;
use kraftig_host::process::Local;
use kraftig_host::sync::lock;
use kraftig_host::task::block_in_place;
use kraftig_log::produced;
use kraftig_spec::producer::Guard;
use kraftig_wire::batch::BatchHeader;
use kraftig_wire::messages::produce_request::{ProduceRequest, TopicProduceData};
use kraftig_wire::messages::produce_response::{
    PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
};
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::sync::Semaphore;

use super::{Flush, Position, Produce, topic_ref};
use crate::broker::is_internal;
use crate::broker::leaders::Leaders;
use crate::broker::transaction::{Support, Transaction, Transactions, unverified};
use crate::net::{ConnectionContext, RefusedBatches};
use crate::storage::{
    MAX_DECOMPRESSED, Offered, Partition, Prepared, Refusal, ReplicaManager, Source, now_ms,
    prepare,
};
use crate::threads::half_of_workers;

/// The client id that may write to internal topics.
const ADMIN_CLIENT_ID: &str = "__admin_client";
/// Maximum decompressed size of a batch that is prepared without a permit from `EXPANDING`.
const DECOMPRESSED: usize = 4 << 20;
/// Limits the number of larger batches that are prepared at the same time. Otherwise small requests
/// could use all processors and a lot of memory.
static EXPANDING: Local<Semaphore> = Local::new(|| Semaphore::new(half_of_workers()));
/// Size of the validated batches at which they are appended. A batch in the codec of its topic may
/// be much larger than in its request.
const MAX_QUEUED_BYTES: usize = 256 << 10;
/// Maximum number of partitions of a transactional request that are searched in the queue.
const MAX_COMPARED: usize = 16;

/// The sender of requests.
#[derive(Clone, Copy, Debug, Default)]
pub struct Client<'a> {
    /// The client id in their headers.
    pub id: Option<&'a str>,
    /// `None` for the broker itself, which sends one request at a time.
    pub connection: Option<&'a ConnectionContext>,
}

/// Appends the records of consecutive requests of a client. The results are the same as if each
/// request was appended alone.
pub async fn append_all(
    replicas: &ReplicaManager,
    transactions: &Transactions,
    leaders: Leaders<'_>,
    client: Client<'_>,
    version: i16,
    requests: Vec<ProduceRequest>,
) -> Vec<Produce> {
    let refused = client.connection.map(|connection| &connection.refused_batches);
    let mut group = Group {
        replicas,
        leaders,
        version,
        internal_allowed: client.id == Some(ADMIN_CLIENT_ID),
        now: now_ms(),
        requests: Vec::with_capacity(requests.len()),
        queued: Vec::with_capacity(requests.len()),
        queued_bytes: 0,
        refused: refused.map_or_default(|refused| take(&mut *lock(refused))),
    };
    for request in requests {
        let verified = match &request.transactional_id {
            // On the heap, because other requests do not need its memory.
            Some(id) => Some(Box::pin(group.verify(transactions, id, &request)).await),
            None => None,
        };
        group.add(request, verified).await;
    }
    group.append_queued().await;
    if let Some(refused) = refused.filter(|_| !group.refused.is_empty()) {
        *lock(refused) = group.refused;
    }
    group.requests
}

/// The guard or the error for each batch of a transaction.
type Verified = HashMap<Position, Result<Option<Guard>, Refusal>>;

/// The requests that are appended together.
struct Group<'a> {
    replicas: &'a ReplicaManager,
    leaders: Leaders<'a>,
    version: i16,
    internal_allowed: bool,
    now: i64,
    requests: Vec<Produce>,
    /// The batches that are validated but not appended, in the order of their requests.
    queued: Vec<Queued>,
    queued_bytes: usize,
    refused: RefusedBatches,
}

/// The index of a request in its group, and the position of a partition in that request.
type Place = (usize, Position);

struct Queued {
    partition: Arc<Partition>,
    place: Place,
    offered: Offered,
}

impl Group<'_> {
    /// Validates and queues the batches of a request. `verified` is `None` if it has no
    /// transactional id.
    async fn add(&mut self, request: ProduceRequest, mut verified: Option<Verified>) {
        let ProduceRequest { acks, timeout_ms, topic_data, .. } = request;
        let number = self.requests.len();
        let responses = topic_data.iter().map(without_results).collect();
        self.requests.push(Produce {
            response: ProduceResponse { responses, ..ProduceResponse::default() },
            version: self.version,
            acks,
            timeout_ms,
            flushes: Vec::new(),
            commits: Vec::new(),
            leader_ids: Vec::new(),
        });
        for (at, topic) in topic_data.into_iter().enumerate() {
            let named = topic_ref(self.version, &topic.name, topic.topic_id);
            for (index, data) in topic.partition_data.into_iter().enumerate() {
                let place = (number, (at, index));
                let mut records = data.records.unwrap_or_default();
                let partition = match self.replicas.find(named, data.index) {
                    Ok(partition) => partition,
                    Err(error) => {
                        self.refuse(place, None, BatchHeader::parse(&records).ok(), error.into());
                        continue;
                    }
                };
                let guard = verified.as_mut().and_then(|verified| verified.remove(&(at, index)));
                let offered = async {
                    let source = Source::Producer(guard.unwrap_or(Ok(None))?);
                    self.check(acks, &partition)?;
                    let batch = self.validate(&partition, &mut records).await?;
                    if batch.header.is_transactional() && verified.is_none() {
                        return Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED.into());
                    }
                    Ok::<_, Refusal>(Offered { source, batch, acks, error_before: None })
                };
                match offered.await {
                    Ok(offered) => {
                        self.queued_bytes += offered.batch.header.size();
                        self.queued.push(Queued { partition, place, offered });
                    }
                    Err(refusal) => {
                        let header = BatchHeader::parse(&records).ok();
                        let refuse =
                            async { self.refuse(place, Some(&partition), header, refusal) };
                        partition.directory.access(refuse).await;
                    }
                }
                if self.queued_bytes >= MAX_QUEUED_BYTES {
                    self.append_queued().await;
                }
            }
        }
    }

    /// Returns an error if a request may not write to a partition, whatever its records are.
    fn check(&self, acks: i16, partition: &Partition) -> Result<(), ErrorCode> {
        if !(-1..=1).contains(&acks) {
            return Err(ErrorCode::INVALID_REQUIRED_ACKS);
        }
        if !self.internal_allowed && is_internal(&partition.topic) {
            return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
        }
        Ok(())
    }

    async fn validate(
        &self,
        partition: &Partition,
        records: &mut Bytes,
    ) -> Result<Prepared, Refusal> {
        // A thread that waits for the disk may hold the partition's lock.
        let config = partition.directory.access(async { partition.config() }).await;
        let mut prepared = |limit| {
            let (topic, index) = (&partition.topic, partition.index);
            prepare(records, self.version, topic, index, &config, self.now, limit)
        };
        match prepared(DECOMPRESSED) {
            Err(refusal) if refusal.expands => {
                // Limited, and without blocking the connections that share this thread.
                let _permit =
                    EXPANDING.get().acquire().await.map_err(|_| ErrorCode::UNKNOWN_SERVER_ERROR)?;
                block_in_place(|| prepared(MAX_DECOMPRESSED))
            }
            prepared => prepared,
        }
    }

    /// Appends the queued batches, those of a partition by one call.
    async fn append_queued(&mut self) {
        let mut queued = take(&mut self.queued);
        self.queued_bytes = 0;
        if self.requests.len() > 1 {
            // The sort is stable, so the batches of a partition keep their order.
            queued.sort_by(|a, b| {
                let (a, b) = (&a.partition, &b.partition);
                (a.index, &a.topic).cmp(&(b.index, &b.topic))
            });
        }
        let most = self.requests.len();
        let (mut places, mut batches) = (Vec::with_capacity(most), Vec::with_capacity(most));
        let mut results = Vec::with_capacity(most);
        let mut queued = queued.into_iter();
        while let Some(Queued { partition, place, mut offered }) = queued.next() {
            if !self.refused.is_empty() {
                let batch = produced(&offered.batch.header);
                offered.error_before = self.refused.error_before(self.key(place), &batch);
            }
            places.push(place);
            batches.push(offered);
            let next = queued.as_slice().first();
            if next.is_some_and(|next| Arc::ptr_eq(&next.partition, &partition)) {
                continue;
            }
            let append = async {
                partition.append_all(&mut batches, self.now, |result| results.push(result));
                let flush = Flush::start(&partition, results.iter().flatten());
                let headers = batches.iter().map(|offered| &offered.batch.header);
                for ((place, result), header) in
                    places.drain(..).zip(results.drain(..)).zip(headers)
                {
                    match result {
                        Ok(appended) => {
                            if !self.refused.is_empty() {
                                self.refused.remove(self.key(place), header.producer_id);
                            }
                            let request = &mut self.requests[place.0];
                            request.accept(place.1, &partition, appended, flush.as_ref());
                        }
                        Err(refusal) => {
                            self.refuse(place, Some(&partition), Some(*header), refusal);
                        }
                    }
                }
            };
            partition.directory.access(append).await;
            batches.clear();
        }
    }

    /// Returns the key of a partition in [`Self::refused`].
    fn key(&self, (number, (at, index)): Place) -> (u64, i32) {
        let topic = &self.requests[number].response.responses[at];
        (topic_hash(&topic.name, topic.topic_id), topic.partition_responses[index].index)
    }

    fn refuse(
        &mut self,
        place @ (number, position): Place,
        partition: Option<&Partition>,
        header: Option<BatchHeader>,
        refusal: Refusal,
    ) {
        if let Some((header, error)) = header.zip(refusal.temporary_error()) {
            self.refused.add(self.key(place), &produced(&header), error);
        }
        let request = &mut self.requests[number];
        request.refuse(position, partition, refusal);
        request.redirect(position, self.replicas, self.leaders);
    }

    /// Verifies the partitions that are not part of the request's transaction yet with its
    /// coordinator.
    async fn verify(
        &mut self,
        transactions: &Transactions,
        id: &Str,
        request: &ProduceRequest,
    ) -> Verified {
        let (mut positions, mut batches) = (Vec::new(), Vec::new());
        let mut producers = BTreeSet::new();
        for (at, topic) in request.topic_data.iter().enumerate() {
            let named = topic_ref(self.version, &topic.name, topic.topic_id);
            for (index, data) in topic.partition_data.iter().enumerate() {
                let header =
                    data.records.as_deref().and_then(|bytes| BatchHeader::parse(bytes).ok());
                let header = header.filter(|one| one.is_transactional() && one.producer_id >= 0);
                // The append reports the errors. A refused partition must not be added to the
                // transaction, or it would receive a marker.
                if let Some(header) = header
                    && let Ok(partition) = self.replicas.find(named, data.index)
                    && self.check(request.acks, &partition).is_ok()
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

        // A verification depends on the batches that begin a transaction or an epoch.
        let continues_transaction = |Queued { offered, .. }: &Queued| {
            let header = &offered.batch.header;
            matches!(offered.source, Source::Producer(None))
                && header.is_transactional()
                && (header.producer_id, header.producer_epoch) == (producer_id, epoch)
        };
        // For a further partition, it may wait for the coordinator.
        let is_queued = |(partition, _): &(Arc<Partition>, i32)| {
            self.queued.iter().any(|queued| Arc::ptr_eq(&queued.partition, partition))
        };
        let is_small = batches.len() <= MAX_COMPARED;
        if !(is_small
            && self.queued.iter().all(continues_transaction)
            && batches.iter().all(is_queued))
        {
            self.append_queued().await;
        }
        let support = Support::of_produce(self.version);
        // Copied, because the coordinator may store it.
        let transaction = Transaction { id: id.detach(), producer_id, epoch, support };
        let guards = transactions.verify(&transaction, &batches).await.into_iter();
        let guards = guards.map(|guard| guard.map_err(|error| unverified(error, support)));
        positions.into_iter().zip(guards).collect()
    }
}

/// Notes that the authorizer refuses the batches for topics, because it does not know their ids.
pub fn note_unknown_topics<'a>(
    connection: &ConnectionContext,
    topics: impl Iterator<Item = &'a TopicProduceData>,
) {
    for topic in topics {
        let mut refused = lock(&connection.refused_batches);
        for data in &topic.partition_data {
            let header = data.records.as_deref().and_then(|it| BatchHeader::parse(it).ok());
            let Some(header) = header else { continue };
            let key = (topic_hash(&topic.name, topic.topic_id), data.index);
            refused.add(key, &produced(&header), ErrorCode::UNKNOWN_TOPIC_ID);
        }
    }
}

/// Identifies a topic of a request in a fixed size. A collision costs a producer one retry.
fn topic_hash(name: &str, id: Uuid) -> u64 {
    let mut hasher = DefaultHasher::new();
    (name, id).hash(&mut hasher);
    hasher.finish()
}

/// Returns the response for a topic, with only the indexes of its partitions.
fn without_results(topic: &TopicProduceData) -> TopicProduceResponse {
    let indexes = topic.partition_data.iter().map(|data| data.index);
    let result = |index| PartitionProduceResponse { index, ..PartitionProduceResponse::default() };
    TopicProduceResponse {
        // Copied, so that the buffer of the request can be reused while the response is pending.
        name: topic.name.detach(),
        topic_id: topic.topic_id,
        partition_responses: indexes.map(result).collect(),
    }
}
