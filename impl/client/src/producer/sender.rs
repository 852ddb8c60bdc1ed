//! Sends the batches of a producer to the leaders of their partitions.
//!
//! Each idempotent batch has the sequence number that follows the previous batch, and the leader rejects any other. After a failure, a
//! partition therefore waits for all its responses, and then repeats the failed batches in order, one at a time. If a batch is given up, the
//! following ones start again with sequence number 0 in the producer's next epoch. A transactional producer cannot choose its epoch, so
//! its following batches fail.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use kraftig_wire::messages::init_producer_id_request::InitProducerIdRequest;
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kraftig_wire::messages::produce_response::ProduceResponse;
use kraftig_wire::{ErrorCode, Uuid};
use tokio::time::{Instant, sleep_until};

use super::batch::{Batch, Identity, renumber};
use super::transaction::{TransactionalProduce, Transactions, UpTo};
use super::{ProduceError, Shared};
use crate::attempts::Attempts;
use crate::topic::{Topic, Topics};
use crate::{Client, Error, Options, To, check};

pub(super) struct Sender<T> {
    client: Arc<Client>,
    shared: Arc<Shared<T>>,
    topic_id: Uuid,
    partitions: Vec<Partition<T>>,
    /// The identity of new partitions.
    identity: Identity,
    requests: Requests<Response<T>>,
    is_refreshing: bool,
    refresh_at: Instant,
    /// The number of refreshes since the last delivery.
    failures: u32,
}

struct Partition<T> {
    /// `None` until the next refresh, if a batch has failed.
    leader: Option<i32>,
    identity: Identity,
    next_sequence: i32,
    /// The number of encoded batches.
    encoded: u64,
    /// The number of batches whose results were reported.
    delivered: u64,
    /// The batches that follow an unfinished one, by position.
    finished: BTreeMap<u64, Finished<T>>,
    in_flight: usize,
    /// Whether the last batch was delivered. Only then are several batches sent at a time.
    is_steady: bool,
    /// Whether the leader has to accept a new sequence.
    restarts_sequence: bool,
    /// Failed batches by sequence number.
    retries: Vec<Sent<T>>,
}

/// The tags, the memory and the result of a batch.
type Finished<T> = (Vec<T>, usize, Result<i64, ProduceError>);

/// An encoded batch.
struct Sent<T> {
    partition: usize,
    bytes: Bytes,
    /// The position among all batches of the partition, from 1.
    position: u64,
    tags: Vec<T>,
    reserved: usize,
    created: Instant,
    attempts: u32,
}

enum Response<T> {
    Produced(Vec<Sent<T>>, Result<ProduceResponse, Error>),
    Refreshed(Result<Topic, Error>),
}

impl<T: Send + 'static> Sender<T> {
    /// Waits until the topic exists, and requests a producer id.
    pub(super) async fn start(
        client: Arc<Client>,
        shared: Arc<Shared<T>>,
    ) -> Result<Self, ProduceError> {
        let after = shared.options.max_block;
        let waiting = Options { timeout: after, ..client.options().clone() };
        let mut attempts = Attempts::new(&waiting);
        let topic = loop {
            let error = match find(&client, &shared).await {
                Ok(topic) if topic.leaders.iter().any(Option::is_some) => break topic,
                Ok(_) => check(ErrorCode::LEADER_NOT_AVAILABLE.0, None).err(),
                Err(error) if is_retriable(&error) && error.code().is_some() => Some(error),
                Err(error) => return Err(error.into()),
            };
            if !attempts.next(error.as_ref()).await {
                return Err(ProduceError::NoTopic { topic: shared.topic.clone(), after });
            }
        };
        let identity = if let Some(transactions) = &shared.transactions {
            transactions.identity
        } else if shared.options.is_idempotent {
            let request = InitProducerIdRequest {
                transaction_timeout_ms: i32::MAX,
                transactional_id: None,
                producer_id: -1,
                producer_epoch: -1,
            };
            let response = client.send(To::Any, &request, |response| response.error_code).await?;
            check(response.error_code, None)?;
            Identity { id: response.producer_id, epoch: response.producer_epoch, ..Identity::NONE }
        } else {
            Identity::NONE
        };
        let mut sender = Self {
            client,
            topic_id: topic.id,
            partitions: Vec::new(),
            identity,
            requests: Requests(Vec::new()),
            is_refreshing: false,
            refresh_at: Instant::now() + shared.options.metadata_max_age,
            failures: 0,
            shared,
        };
        sender.update(&topic);
        Ok(sender)
    }

    pub(super) async fn run(mut self) {
        let shared = self.shared.clone();
        loop {
            let due = self.send_due();
            tokio::select! {
                response = self.requests.next() => match response {
                    Response::Produced(batches, response) => self.complete(batches, &response),
                    Response::Refreshed(topic) => {
                        self.is_refreshing = false;
                        match topic {
                            Ok(topic) => self.update(&topic),
                            Err(_) => self.refresh_soon(),
                        }
                    }
                },
                () = shared.work.notified() => {}
                () = sleep_until(due) => {}
            }
        }
    }

    /// Sends all batches that are due. Returns the time at which the next one will be.
    fn send_due(&mut self) -> Instant {
        let now = Instant::now();
        self.expire(now);
        if now >= self.refresh_at && !self.is_refreshing {
            self.is_refreshing = true;
            self.refresh_at = now + self.shared.options.metadata_max_age;
            let (client, shared) = (self.client.clone(), self.shared.clone());
            let refresh = async move { Response::Refreshed(find(&client, &shared).await) };
            self.requests.push(refresh);
        }
        let mut due =
            if self.is_refreshing { now + Duration::from_secs(1) } else { self.refresh_at };
        loop {
            let mut by_leader: BTreeMap<i32, Vec<Sent<T>>> = BTreeMap::new();
            let mut new = Vec::new();
            let mut buffers = self.shared.buffers();
            for (index, partition) in self.partitions.iter_mut().enumerate() {
                let Some(leader) = partition.leader else { continue };
                // Further batches could overtake the one that waits until the transaction includes the partition.
                let transactions = self.shared.transactions.as_ref();
                let is_ready = transactions.is_none_or(|it| it.includes(index as i32));
                let limit = if is_ready { self.shared.options.max_in_flight } else { 1 };
                if partition.in_flight >= partition.max_in_flight(limit) {
                    continue;
                }
                if let Some(batch) = partition.next_retry() {
                    by_leader.entry(leader).or_default().push(batch);
                } else if let Some(batch) = buffers.take(index, now, &self.shared.options, &mut due)
                {
                    new.push((leader, index, batch));
                }
            }
            drop(buffers);
            for (leader, index, batch) in new {
                let batch =
                    self.partitions[index].encode(index, batch, self.shared.options.compression);
                by_leader.entry(leader).or_default().push(batch);
            }
            if by_leader.is_empty() {
                return due;
            }
            for (leader, batches) in by_leader {
                self.send(leader, batches);
            }
        }
    }

    /// Sends batches to a leader, in one request unless that would be too large.
    fn send(&mut self, leader: i32, batches: Vec<Sent<T>>) {
        let mut batches = batches.into_iter().peekable();
        while let Some(first) = batches.next() {
            let mut size = first.bytes.len();
            let mut group = vec![first];
            let max_size = self.shared.options.max_request_size;
            while let Some(batch) = batches.next_if(|next| size + next.bytes.len() <= max_size) {
                size += batch.bytes.len();
                group.push(batch);
            }
            let request = self.request(&group);
            let (client, shared) = (self.client.clone(), self.shared.clone());
            self.requests.push(async move {
                let transactions = shared.transactions.as_ref();
                Response::Produced(group, produce(&client, transactions, leader, request).await)
            });
        }
    }

    fn request(&self, batches: &[Sent<T>]) -> ProduceRequest {
        let data = |batch: &Sent<T>| PartitionProduceData {
            index: batch.partition as i32,
            records: Some(batch.bytes.clone()),
        };
        ProduceRequest {
            transactional_id: self.shared.transactions.as_ref().map(|it| it.id.clone()),
            acks: if self.shared.options.acks_all { -1 } else { 1 },
            timeout_ms: self.client.options().request_timeout.as_millis() as i32,
            topic_data: vec![TopicProduceData {
                name: self.shared.topic.clone(),
                topic_id: self.topic_id,
                partition_data: batches.iter().map(data).collect(),
            }],
        }
    }

    fn complete(&mut self, batches: Vec<Sent<T>>, response: &Result<ProduceResponse, Error>) {
        for batch in batches {
            let partition = &mut self.partitions[batch.partition];
            partition.in_flight -= 1;
            match result(response, batch.partition) {
                Ok(offset) => {
                    partition.is_steady = true;
                    self.failures = 0;
                    self.finish(batch, Ok(offset));
                }
                Err(error) => self.fail(batch, error),
            }
        }
    }

    fn fail(&mut self, batch: Sent<T>, error: Error) {
        let options = &self.shared.options;
        let partition = &mut self.partitions[batch.partition];
        partition.is_steady = false;
        // If an earlier batch has failed, the leader rejects the following ones, too.
        let follows_failure = partition.restarts_sequence
            || partition.retries.iter().any(|earlier| earlier.position < batch.position);
        let may_be_accepted = follows_failure || !partition.identity.is_transactional;
        let is_rejected =
            is_sequence_error(&error) && partition.identity.is_idempotent() && may_be_accepted;
        let can_retry = is_rejected || is_retriable(&error);
        if can_retry && batch.attempts <= options.retries {
            if batch.created.elapsed() >= options.delivery_timeout {
                let after = options.delivery_timeout;
                partition.restarts_sequence = true;
                let error = ProduceError::Expired { after, last: Some(error) };
                self.finish(batch, Err(error));
                return;
            }
            partition.restarts_sequence |= is_rejected && !follows_failure;
            partition.leader = None;
            let at = partition.retries.partition_point(|it| it.position < batch.position);
            partition.retries.insert(at, batch);
            self.refresh_soon();
        } else {
            partition.restarts_sequence = true;
            self.finish(batch, Err(error.into()));
        }
    }

    /// Reports the result for a batch after those of all earlier batches. If a response is lost, later batches may be acknowledged first.
    fn finish(&mut self, batch: Sent<T>, result: Result<i64, ProduceError>) {
        let partition = &mut self.partitions[batch.partition];
        partition.finished.insert(batch.position, (batch.tags, batch.reserved, result));
        while let Some(next) = partition.finished.remove(&(partition.delivered + 1)) {
            let (tags, reserved, result) = next;
            partition.delivered += 1;
            self.shared.deliver(batch.partition, tags, reserved, result);
        }
    }

    /// Gives up batches that could not be sent in time.
    fn expire(&mut self, now: Instant) {
        let after = self.shared.options.delivery_timeout;
        let Some(oldest) = now.checked_sub(after) else { return };
        let expired = || Err(ProduceError::Expired { after, last: None });
        let mut batches = Vec::new();
        for partition in &mut self.partitions {
            while partition.retries.first().is_some_and(|batch| batch.created < oldest) {
                partition.restarts_sequence = true;
                batches.push(partition.retries.remove(0));
            }
        }
        for batch in batches {
            self.finish(batch, expired());
        }
        loop {
            let batch = self.shared.buffers().take_expired(oldest);
            let Some((index, batch)) = batch else { return };
            self.shared.deliver(index, batch.tags, batch.reserved, expired());
        }
    }

    /// Schedules a refresh of the leaders after a failure. The delay doubles until a batch is delivered.
    fn refresh_soon(&mut self) {
        let Options { backoff, max_backoff, .. } = self.client.options();
        let delay = backoff.saturating_mul(1 << self.failures.min(16)).min(*max_backoff);
        let at = Instant::now() + delay;
        if at < self.refresh_at {
            self.refresh_at = at;
            self.failures += 1;
        }
    }

    fn update(&mut self, topic: &Topic) {
        self.topic_id = topic.id;
        self.shared.buffers().set_leaders(&topic.leaders);
        let identity = self.identity;
        let count = topic.leaders.len().max(self.partitions.len());
        self.partitions.resize_with(count, || Partition::new(identity));
        for (partition, leader) in self.partitions.iter_mut().zip(&topic.leaders) {
            partition.leader = *leader;
        }
        if topic.leaders.contains(&None) {
            self.refresh_soon();
        }
    }
}

impl<T> Partition<T> {
    fn new(identity: Identity) -> Self {
        Self {
            leader: None,
            identity,
            next_sequence: 0,
            encoded: 0,
            delivered: 0,
            finished: BTreeMap::new(),
            in_flight: 0,
            is_steady: false,
            restarts_sequence: false,
            retries: Vec::new(),
        }
    }

    fn max_in_flight(&self, limit: usize) -> usize {
        let is_orderly = self.is_steady && self.retries.is_empty() && !self.restarts_sequence;
        if is_orderly { limit } else { 1 }
    }

    /// Removes the first failed batch, to send it again. No other batch of the partition is in flight.
    fn next_retry(&mut self) -> Option<Sent<T>> {
        let can_restart = self.identity.is_idempotent() && !self.identity.is_transactional;
        if std::mem::take(&mut self.restarts_sequence) && can_restart {
            // Without sequence numbers, the partition can continue after its last epoch.
            let next = |epoch| Identity { epoch, ..self.identity };
            self.identity = self.identity.epoch.checked_add(1).map_or(Identity::NONE, next);
            self.next_sequence = 0;
            for index in 0..self.retries.len() {
                let sequence = self.reserve_sequence(self.retries[index].tags.len());
                let batch = &mut self.retries[index];
                batch.bytes = renumber(std::mem::take(&mut batch.bytes), self.identity, sequence);
            }
        }
        if self.retries.is_empty() {
            return None;
        }
        let mut batch = self.retries.remove(0);
        batch.attempts += 1;
        self.in_flight += 1;
        Some(batch)
    }

    fn encode(
        &mut self,
        partition: usize,
        mut batch: Batch<T>,
        compression: (kraftig_wire::batch::Compression, Option<i32>),
    ) -> Sent<T> {
        let sequence = self.reserve_sequence(batch.tags.len());
        self.in_flight += 1;
        self.encoded += 1;
        Sent {
            partition,
            bytes: batch.encode((self.identity, sequence), compression),
            position: self.encoded,
            tags: batch.tags,
            reserved: batch.reserved,
            created: batch.created,
            attempts: 1,
        }
    }

    /// Returns the sequence number for a batch. After the largest one follows 0.
    fn reserve_sequence(&mut self, records: usize) -> i32 {
        if !self.identity.is_idempotent() {
            return -1;
        }
        let sequence = self.next_sequence;
        self.next_sequence = ((i64::from(sequence) + records as i64) & i64::from(i32::MAX)) as i32;
        sequence
    }
}

/// Sends a request once, after its partitions have been added to the transaction.
async fn produce(
    client: &Client,
    transactions: Option<&Transactions>,
    leader: i32,
    request: ProduceRequest,
) -> Result<ProduceResponse, Error> {
    let attempts = Attempts::new(client.options());
    let Some(transactions) = transactions else {
        return client.send_once(To::Node(leader), &request, &attempts).await;
    };
    for topic in &request.topic_data {
        let partitions = topic.partition_data.iter().map(|partition| partition.index);
        transactions.add(&topic.name, partitions.collect()).await?;
    }
    let request: TransactionalProduce = UpTo(request);
    client.send_once(To::Node(leader), &request, &attempts).await
}

async fn find<T>(client: &Client, shared: &Shared<T>) -> Result<Topic, Error> {
    let topics = client.topics(Topics::Named(std::slice::from_ref(&shared.topic))).await?;
    let missing = Error::Response { code: ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, message: None };
    let topic = topics.into_iter().next().ok_or(missing)?;
    check(topic.error.0, None)?;
    Ok(topic)
}

/// Returns the offset of a partition's batch. A batch that was written by an earlier attempt is delivered, too.
fn result(response: &Result<ProduceResponse, Error>, partition: usize) -> Result<i64, Error> {
    let response = response.as_ref().map_err(Clone::clone)?;
    let mut partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    let Some(found) = partitions.find(|found| found.index == partition as i32) else {
        return Err(Error::Response { code: ErrorCode::UNKNOWN_SERVER_ERROR, message: None });
    };
    if ErrorCode(found.error_code) == ErrorCode::DUPLICATE_SEQUENCE_NUMBER {
        return Ok(-1);
    }
    check(found.error_code, found.error_message.as_ref()).map(|()| found.base_offset)
}

/// Returns whether the leader expects another sequence number.
fn is_sequence_error(error: &Error) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
                | ErrorCode::UNKNOWN_PRODUCER_ID
                | ErrorCode::INVALID_PRODUCER_EPOCH
        )
    )
}

/// Returns whether the same batch may be accepted a moment later.
fn is_retriable(error: &Error) -> bool {
    error.is_transient()
        || matches!(error, Error::UnknownNode(_))
        || matches!(
            error.code(),
            Some(
                ErrorCode::CORRUPT_MESSAGE
                    | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                    | ErrorCode::UNKNOWN_TOPIC_ID
                    | ErrorCode::REQUEST_TIMED_OUT
                    | ErrorCode::NETWORK_EXCEPTION
                    | ErrorCode::NOT_ENOUGH_REPLICAS
                    | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
                    | ErrorCode::KAFKA_STORAGE_ERROR
            )
        )
}

/// Requests in progress. They are polled in order, so requests to the same node are also sent in order.
struct Requests<R>(Vec<Pin<Box<dyn Future<Output = R> + Send>>>);

impl<R> Requests<R> {
    fn push(&mut self, request: impl Future<Output = R> + Send + 'static) {
        self.0.push(Box::pin(request));
    }

    /// Waits for any response.
    async fn next(&mut self) -> R {
        poll_fn(|context| {
            for index in 0..self.0.len() {
                if let Poll::Ready(response) = self.0[index].as_mut().poll(context) {
                    drop(self.0.remove(index));
                    return Poll::Ready(response);
                }
            }
            Poll::Pending
        })
        .await
    }
}
