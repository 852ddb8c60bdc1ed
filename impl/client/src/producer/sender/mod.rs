//! Sends the batches of a producer to the leaders of their partitions.
//!
//! [`kraftig_spec::sender`] decides which batch is sent, with which number, and when it is given
//! up. This module has the records, the clock and the requests.

mod requests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kraftig_host::clock::Instant;
use kraftig_spec::sender::{self, Config, Effect, Event, Failure, Mode, Position};
use kraftig_wire::messages::init_producer_id_request::InitProducerIdRequest;
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kraftig_wire::{ErrorCode, Uuid};
use tokio::time::sleep_until;

use super::batch::{Batch, Identity};
use super::link::Link;
use super::request::{Outcome, is_retriable, produce, send_until_final};
use super::{ProduceError, Shared};
use crate::attempts::Attempts;
use crate::delays::{self, REPORT_AFTER};
use crate::topic::{Topic, Topics};
use crate::{Client, Error, Options, To, check};
use requests::Requests;

pub(super) struct Sender<T> {
    client: Arc<Client>,
    shared: Arc<Shared<T>>,
    config: Config,
    topic_id: Uuid,
    partitions: Vec<Partition<T>>,
    /// The identity of new partitions.
    identity: Identity,
    /// The connection to each leader.
    links: BTreeMap<i32, Arc<Link>>,
    requests: Requests<Completion>,
    is_refreshing: bool,
    refresh_at: Instant,
    /// The number of refreshes since the last delivery.
    failures: u32,
}

struct Partition<T> {
    state: sender::State,
    /// The batches of `state`.
    batches: BTreeMap<Position, Pending<T>>,
    /// `None` until the next refresh, if a batch has failed.
    leader: Option<i32>,
    /// The last leader that the metadata has named.
    former_leader: Option<i32>,
    /// The producer for which `state` numbers the batches. Without a transactional id, `state` has
    /// the epoch.
    identity: Identity,
    /// The reason why batches wait, if there was no delivery since.
    last_error: Option<Error>,
}

struct Pending<T> {
    batch: Batch<T>,
    /// The error of the last request with the batch.
    error: Option<Error>,
}

/// A batch in a request.
struct Outgoing {
    partition: usize,
    position: Position,
    bytes: Bytes,
}

/// The end of a request.
enum Completion {
    Produced(Vec<Outgoing>, Outcome),
    Refreshed(Result<Topic, Error>),
    ProducerId(usize, Result<i64, Error>),
}

impl<T: Send + 'static> Sender<T> {
    /// Waits until the topic exists, and requests a producer id.
    pub(super) async fn start(
        client: Arc<Client>,
        shared: Arc<Shared<T>>,
    ) -> Result<Self, ProduceError> {
        let options = &shared.options;
        let topic = wait_for_topic(&client, &shared).await?;
        let (mode, identity) = if let Some(transactions) = &shared.transactions {
            (Mode::Transactional, transactions.identity())
        } else if options.is_idempotent {
            let id = request_producer_id(&client).await?;
            (Mode::Idempotent, Identity { id, epoch: 0, is_transactional: false })
        } else {
            (Mode::Plain, Identity::NONE)
        };
        let mut sender = Self {
            client,
            config: Config { mode, retries: options.retries, max_in_flight: options.max_in_flight },
            topic_id: topic.id,
            partitions: Vec::new(),
            identity,
            links: BTreeMap::new(),
            requests: Requests::new(),
            is_refreshing: false,
            refresh_at: Instant::now() + options.metadata_max_age,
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
                completion = self.requests.next() => self.complete(completion),
                () = shared.work.notified() => {}
                () = sleep_until(due) => {}
            }
        }
    }

    /// Sends all batches that are due. Returns the time at which the next one will be.
    fn send_due(&mut self) -> Instant {
        let now = Instant::now();
        self.expire(now);
        self.links.retain(|_, link| !link.has_ended());
        if now >= self.refresh_at && !self.is_refreshing {
            self.is_refreshing = true;
            self.refresh_at = now + self.shared.options.metadata_max_age;
            let (client, shared) = (self.client.clone(), self.shared.clone());
            self.requests.push(async move { Completion::Refreshed(find(&client, &shared).await) });
        }
        // Batches also expire while no request ends.
        let mut due = now + Duration::from_secs(1);
        if !self.is_refreshing {
            due = due.min(self.refresh_at);
        }
        loop {
            let mut by_leader: BTreeMap<i32, Vec<Outgoing>> = BTreeMap::new();
            let mut has_progress = false;
            for index in 0..self.partitions.len() {
                let Some(leader) = self.partitions[index].leader else { continue };
                let throttled_until =
                    self.links.get(&leader).and_then(|link| link.throttled_until());
                if let Some(until) = throttled_until.filter(|until| *until > now) {
                    due = due.min(until);
                    continue;
                }
                has_progress |= self.take_batch(index, now, &mut due);
                if let Some(batch) = self.step(index, Event::Ready) {
                    has_progress = true;
                    by_leader.entry(leader).or_default().push(batch);
                }
            }
            if !has_progress {
                return due;
            }
            for (leader, batches) in by_leader {
                self.send(leader, batches);
            }
        }
    }

    /// Takes the next batch of a partition from the buffers, if it is due and can be sent.
    fn take_batch(&mut self, index: usize, now: Instant, due: &mut Instant) -> bool {
        let partition = &mut self.partitions[index];
        // Further batches could overtake the one that waits until the transaction includes the
        // partition.
        let is_ready = partition.batches.is_empty()
            || self.shared.transactions.as_ref().is_none_or(|it| it.includes(index as i32));
        if !is_ready || !partition.state.wants_batch(&self.config) {
            return false;
        }
        let batch = self.shared.buffers().take(index, now, &self.shared.options, due);
        let Some(batch) = batch else { return false };
        if let Some(transactions) = &self.shared.transactions
            && partition.batches.is_empty()
            && partition.identity != transactions.identity()
        {
            // The sequence numbers of a new epoch start at 0.
            partition.identity = transactions.identity();
            partition.state = sender::State::default();
        }
        let records = batch.tags.len() as u32;
        partition.batches.insert(partition.state.next_position(), Pending { batch, error: None });
        self.step(index, Event::Added { records });
        true
    }

    /// Applies an event to a partition and executes its effects. Returns the batch to send.
    fn step(&mut self, index: usize, event: Event) -> Option<Outgoing> {
        let mut outgoing = None;
        for effect in sender::step(&mut self.partitions[index].state, &self.config, event) {
            let partition = &mut self.partitions[index];
            match effect {
                Effect::Send { position, epoch, sequence, .. } => {
                    let number = match self.config.mode {
                        Mode::Plain => (Identity::NONE, -1),
                        Mode::Idempotent => (Identity { epoch, ..partition.identity }, sequence),
                        Mode::Transactional => (partition.identity, sequence),
                    };
                    let batch = &mut partition.pending(position).batch;
                    let bytes = batch.encode(number, self.shared.options.compression);
                    outgoing = Some(Outgoing { partition: index, position, bytes });
                }
                Effect::Split { position, at } => {
                    let batch =
                        partition.pending(position).batch.split_off((at - position) as usize);
                    partition.batches.insert(at, Pending { batch, error: None });
                }
                Effect::Report { position, result, .. } => self.report(index, position, result),
                Effect::BackOff => {
                    partition.leader = None;
                    self.refresh_soon();
                }
                Effect::RequestProducerId => self.renew_producer_id(index, Duration::ZERO),
            }
        }
        outgoing
    }

    fn report(&mut self, index: usize, position: Position, result: Result<i64, Failure>) {
        let partition = &mut self.partitions[index];
        let Pending { batch, error } =
            partition.batches.remove(&position).expect("a batch is reported once");
        let last = error.or_else(|| partition.last_error.clone());
        let result = result.map_err(|failure| match (failure, last) {
            (Failure::LastResponse, Some(error)) => ProduceError::Request(error),
            (Failure::Expired, last) => self.expired(last),
            (Failure::LastResponse | Failure::FollowsGap, _) => follows_gap(),
        });
        self.shared.deliver(index, batch.tags, batch.reserved, result);
    }

    /// Sends batches to a leader, in one request unless that would be too large.
    fn send(&mut self, leader: i32, batches: Vec<Outgoing>) {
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
            let link = self.links.entry(leader).or_insert_with(|| Link::new(leader).into()).clone();
            self.requests.push(async move {
                let transactions = shared.transactions.as_ref();
                let outcome = produce(&client, transactions, &link, request);
                Completion::Produced(group, outcome.await)
            });
        }
    }

    fn request(&self, batches: &[Outgoing]) -> ProduceRequest {
        let data = |batch: &Outgoing| PartitionProduceData {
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

    fn complete(&mut self, completion: Completion) {
        match completion {
            Completion::Produced(batches, outcome) => {
                if matches!(outcome, Outcome::NotSent(_)) {
                    self.refresh_soon();
                }
                for Outgoing { partition: index, position, .. } in batches {
                    let (response, error) = outcome.classify(index);
                    if error.is_none() {
                        self.failures = 0;
                    }
                    let partition = &mut self.partitions[index];
                    partition.last_error.clone_from(&error);
                    partition.pending(position).error = error;
                    self.step(index, Event::Responded { position, response });
                }
            }
            Completion::Refreshed(topic) => {
                self.is_refreshing = false;
                self.links.retain(|_, link| !link.has_failed());
                match topic {
                    Ok(topic) => self.update(&topic),
                    Err(error) => self.on_failed_refresh(&error),
                }
                self.report_delays();
            }
            Completion::ProducerId(index, Ok(id)) => {
                self.partitions[index].identity.id = id;
                self.step(index, Event::NewProducerId);
            }
            Completion::ProducerId(index, Err(error)) => {
                self.partitions[index].last_error = Some(error);
                self.renew_producer_id(index, self.client.options().max_backoff);
            }
        }
    }

    fn renew_producer_id(&mut self, index: usize, delay: Duration) {
        let client = self.client.clone();
        self.requests.push(async move {
            tokio::time::sleep(delay).await;
            Completion::ProducerId(index, request_producer_id(&client).await)
        });
    }

    /// Gives up batches that could not be delivered in time.
    fn expire(&mut self, now: Instant) {
        let Some(oldest) = now.checked_sub(self.shared.options.delivery_timeout) else { return };
        for index in 0..self.partitions.len() {
            let batches = self.partitions[index].batches.iter();
            let expired = batches.take_while(|(_, pending)| pending.batch.created < oldest);
            for position in expired.map(|(position, _)| *position).collect::<Vec<_>>() {
                self.step(index, Event::Expired { position });
            }
        }
        loop {
            // The reports of a partition keep their order.
            let is_idle = |index: usize| self.partitions[index].batches.is_empty();
            let batch = self.shared.buffers().take_expired(oldest, is_idle);
            let Some((index, batch)) = batch else { return };
            let error = self.expired(self.partitions[index].last_error.clone());
            self.shared.deliver(index, batch.tags, batch.reserved, Err(error));
        }
    }

    fn expired(&self, last: Option<Error>) -> ProduceError {
        ProduceError::Expired { after: self.shared.options.delivery_timeout, last }
    }

    /// Schedules a refresh of the leaders after a failure. The delay doubles until a batch is
    /// delivered.
    fn refresh_soon(&mut self) {
        let Options { backoff, max_backoff, .. } = self.client.options();
        let delay = backoff.saturating_mul(1 << self.failures.min(16)).min(*max_backoff);
        let at = Instant::now() + delay;
        if at < self.refresh_at {
            self.refresh_at = at;
            self.failures += 1;
        }
    }

    /// Reports why records have been waiting for a while.
    fn report_delays(&self) {
        let limit = self.shared.options.linger + REPORT_AFTER;
        for (index, partition) in self.partitions.iter().enumerate() {
            // An unreachable address is reported when a connection fails.
            let error = partition.last_error.as_ref();
            let Some(error) = error.filter(|it| !matches!(it, Error::Unreachable(_))) else {
                continue;
            };
            let oldest = partition.batches.values().next().map(|pending| pending.batch.created);
            let oldest = oldest.or_else(|| self.shared.buffers().oldest(index));
            if let Some(age) = oldest.map(|created| created.elapsed()).filter(|age| *age > limit) {
                let remaining = self.shared.options.delivery_timeout.saturating_sub(age);
                let cause = format!("Cannot write to {}: {error}", self.shared.topic);
                delays::report(&cause, &delays::trying_again(Some(remaining)));
            }
        }
    }

    fn on_failed_refresh(&mut self, error: &Error) {
        for partition in self.partitions.iter_mut().filter(|it| it.leader.is_none()) {
            partition.last_error = Some(error.clone());
            // A request to the former leader fails for the same reason, and ends the batch.
            if !is_retriable(error) {
                partition.leader = partition.former_leader;
            }
        }
        self.refresh_soon();
    }

    fn update(&mut self, topic: &Topic) {
        self.topic_id = topic.id;
        self.shared.buffers().set_leaders(&topic.leaders);
        let identity = self.identity;
        let count = topic.leaders.len().max(self.partitions.len());
        self.partitions.resize_with(count, || Partition::new(identity));
        for (index, partition) in self.partitions.iter_mut().enumerate() {
            // A topic that was created again may have fewer partitions.
            let leader = topic.leaders.get(index);
            partition.leader = leader.copied().flatten();
            partition.former_leader = partition.leader.or(partition.former_leader);
            if partition.leader.is_none() {
                let code = match leader {
                    Some(_) => ErrorCode::LEADER_NOT_AVAILABLE,
                    None => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                };
                partition.last_error = Some(Error::Response { code, message: None });
            }
        }
        if self.partitions.iter().any(|partition| partition.leader.is_none()) {
            self.refresh_soon();
        }
    }
}

impl<T> Partition<T> {
    fn new(identity: Identity) -> Self {
        Self {
            state: sender::State::default(),
            batches: BTreeMap::new(),
            leader: None,
            former_leader: None,
            identity,
            last_error: None,
        }
    }

    fn pending(&mut self, position: Position) -> &mut Pending<T> {
        self.batches.get_mut(&position).expect("a batch is stored until its report")
    }
}

fn follows_gap() -> ProduceError {
    let message = "An earlier batch of the partition has failed. This one cannot be sent again \
        without the risk of a duplicate or a wrong order.";
    let code = ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER;
    Error::Response { code, message: Some(message.into()) }.into()
}

async fn wait_for_topic<T>(client: &Client, shared: &Shared<T>) -> Result<Topic, ProduceError> {
    let after = shared.options.max_block;
    let waiting = Options { timeout: after, ..client.options().clone() };
    let mut attempts = Attempts::new(&waiting);
    loop {
        let error = match find(client, shared).await {
            Ok(topic) if topic.leaders.iter().any(Option::is_some) => return Ok(topic),
            Ok(_) => check(ErrorCode::LEADER_NOT_AVAILABLE.0, None).err(),
            Err(error) if is_retriable(&error) && error.code().is_some() => Some(error),
            Err(error) => return Err(error.into()),
        };
        if !attempts.next(error.as_ref()).await {
            return Err(ProduceError::NoTopic { topic: shared.topic.clone(), after });
        }
    }
}

async fn find<T>(client: &Client, shared: &Shared<T>) -> Result<Topic, Error> {
    let topics = client.topics(Topics::Named(std::slice::from_ref(&shared.topic))).await?;
    let missing = Error::Response { code: ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, message: None };
    let topic = topics.into_iter().next().ok_or(missing)?;
    check(topic.error.0, None)?;
    Ok(topic)
}

/// Requests the id of an idempotent producer. Its first epoch is 0.
async fn request_producer_id(client: &Client) -> Result<i64, Error> {
    let request = InitProducerIdRequest {
        transaction_timeout_ms: i32::MAX,
        transactional_id: None,
        producer_id: -1,
        producer_epoch: -1,
    };
    let response = send_until_final(client, To::Any, &request, |it| it.error_code, &|| ()).await?;
    Ok(response.producer_id)
}

#[cfg(test)]
mod tests;
