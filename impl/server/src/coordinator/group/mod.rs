//! The group coordinator.
//!
//! A group belongs to a partition of `__consumer_offsets`, and the leader of that partition is its
//! coordinator. [`Groups`] is the state of one partition. Reads of a group ([`Coordinator::read`])
//! do not wait for queued requests.

mod committed_offsets;
pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
pub mod delete_groups;
pub mod describe_groups;
mod errors;
mod figures;
pub mod heartbeat;
mod image;
pub mod join_group;
pub mod leave_group;
pub mod list_groups;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
mod request;
mod search;
pub(super) mod share;
mod shared;
mod state;
pub(super) mod streams;
pub mod sync_group;
#[cfg(test)]
mod tests;
mod trace;
mod transactional;
pub mod txn_offset_commit;
mod warnings;

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use kraftig_host::clock::Instant;
use kraftig_mutable::mutable;
use kraftig_spec::group::{self, Answer, Caller, Commit, Event, Group, Text};
use kraftig_spec::producer::Marker;
use kraftig_spec::types::TopicId;
use kraftig_wire::ErrorCode;

use super::runtime::{EndedTransaction, Partitions, Settings, of_log, with_deadline};
use super::share_state::Persister;
use crate::broker::Broker;
use crate::broker::transaction::{GroupOffsets, Transaction};
use crate::config::GroupsConfig;
use crate::net::ConnectionContext;
use image::GroupsImage;
use search::Searcher;
use shared::Shared;
use state::{GroupMap, Groups};
use transactional::Writer;

/// All operations on a group as a bit field (KIP-430). With an authorizer, its rules remove those
/// that the client lacks.
const GROUP_OPERATIONS: i32 = 0b1101_0100_1000;
/// The feature that enables the consumer protocol.
const GROUP_VERSION: &str = "group.version";
/// Coordinates the groups of the `__consumer_offsets` partitions that this broker leads.
pub struct Coordinator {
    broker: Arc<Broker>,
    shared: Arc<Shared>,
    partitions: Partitions<Groups>,
    /// The number of callers so far.
    callers: AtomicU64,
}

#[mutable]
impl Coordinator {
    /// Creates a coordinator. It serves no groups until it [runs](Self::run).
    pub fn new(broker: Arc<Broker>, persister: Arc<Persister>) -> Self {
        let settings = settings(&broker.config.groups);
        let shared =
            Arc::new(Shared::new(&broker.config, Some(broker.dynamic.clone()), Some(persister)));
        let partitions = Partitions::new(broker.clone(), shared.clone(), settings);
        Self { broker, shared, partitions, callers: AtomicU64::new(0) }
    }

    /// Follows the metadata: loads the groups of each partition that this broker leads, and unloads
    /// the others. Never returns.
    pub async fn run(self: Arc<Self>) {
        self.partitions.run().await;
    }

    /// Returns the number of epochs that share groups have begun since the start.
    pub fn share_rebalances(&self) -> u64 {
        self.shared.share_rebalances.load(Ordering::Relaxed)
    }

    /// Returns the number of epochs that streams groups have begun since the start.
    pub fn streams_rebalances(&self) -> u64 {
        self.shared.streams_rebalances.load(Ordering::Relaxed)
    }

    /// Unloads all groups.
    pub fn close(&self) {
        self.partitions.close();
    }

    /// Applies an event to a group. Returns the response when all records that it depends on are
    /// committed.
    ///
    /// Events of a `connection` are applied in the order in which they were sent, also if its
    /// requests overlap. A request that waits for other members fails if the client is closing and
    /// later requests are blocked by it.
    async fn request(
        &self,
        connection: Option<&ConnectionContext>,
        group: &str,
        event: impl FnOnce(Caller) -> Event,
    ) -> Result<Answer, ErrorCode> {
        self.request_of(None, connection, group, event).await
    }

    /// The same for an event that can cause a search for topics on behalf of a client.
    async fn request_of(
        &self,
        searcher: Option<Searcher>,
        connection: Option<&ConnectionContext>,
        group: &str,
        event: impl FnOnce(Caller) -> Event,
    ) -> Result<Answer, ErrorCode> {
        let caller = Caller(self.callers.fetch_add(1, Ordering::Relaxed));
        self.submit(searcher, connection, group, caller, event(caller)).await
    }

    /// The part of a request that is the same for all events, so that it is compiled once.
    async fn submit(
        &self,
        searcher: Option<Searcher>,
        connection: Option<&ConnectionContext>,
        group: &str,
        caller: Caller,
        event: Event,
    ) -> Result<Answer, ErrorCode> {
        let mut deadline = Instant::now() + self.shared.config.commit_timeout;
        if let Some(refused) = group::refuse(&event, &self.shared.config.groups) {
            return Ok(refused);
        }
        let shard = self.partitions.find(group)?;
        if self.waits_for_attempt(group, &event) {
            deadline += self.shared.attempt_timeout();
        }
        let waits_for_members = matches!(event, Event::Join(..) | Event::Sync(..));
        let group = Text::from(group);
        let response = shard.request(connection, move |groups: &mut Groups, reply, output| {
            groups.searcher = searcher;
            groups.apply(&group, event, Some((caller, reply)), output);
            groups.searcher = None;
        });
        if !waits_for_members {
            return with_deadline(deadline, response).await;
        }
        let cancelled = async {
            match connection {
                Some(connection) => connection.cancelled().await,
                None => pending().await,
            }
        };
        tokio::select! {
            // Polled first, so that the group receives the event in any case.
            biased;
            response = response => response.map_err(of_log),
            () = cancelled => Err(ErrorCode::REBALANCE_IN_PROGRESS),
        }
    }

    /// Whether the response to an event may wait for share coordinators.
    fn waits_for_attempt(&self, group: &str, event: &Event) -> bool {
        let is_share = |group: Option<&Group>| group.is_some_and(|it| it.share().is_ok());
        match event {
            Event::Share(event) => !matches!(event, group::share::Event::Heartbeat(..)),
            Event::Delete(_) => self.read(group, is_share) == Ok(true),
            _ => false,
        }
    }

    /// Commits offsets of a group in a producer's transaction. Returns the response when they are
    /// in the group's log.
    async fn commit_in_transaction(
        &self,
        group: &str,
        transaction: &Transaction,
        commit: Commit,
    ) -> Result<Answer, ErrorCode> {
        let deadline = Instant::now() + self.shared.config.commit_timeout;
        let shard = self.partitions.find(group)?;
        let response = async {
            shard.check()?;
            let partitions = [(shard.partition.clone(), -1)];
            let guards = self.broker.transactions.verify(transaction, &partitions).await;
            let guard = guards.into_iter().next().unwrap_or(Ok(None))?;
            let producer = Writer { id: transaction.producer_id, epoch: transaction.epoch, guard };
            let group = Text::from(group);
            let response = shard.request(None, move |groups: &mut Groups, reply, output| {
                groups.commit_in_transaction(group, commit, producer, reply, output);
            });
            response.await
        };
        with_deadline(deadline, response).await
    }

    /// Reads a group, or `None` if it does not exist.
    fn read<T>(&self, group: &str, read: impl FnOnce(Option<&Group>) -> T) -> Result<T, ErrorCode> {
        self.partitions.find(group)?.read(|groups| groups.store.read(group, read))
    }

    /// The same for `OffsetFetch`. `topics` lists the topics that it reads, for the trace.
    fn read_offsets<T>(
        &self,
        group: &str,
        topics: impl FnOnce(Option<&Group>) -> Vec<(Text, TopicId)>,
        read: impl FnOnce(Option<&Group>) -> T,
    ) -> Result<T, ErrorCode> {
        let shard = self.partitions.find(group)?;
        shard.read(|groups| {
            trace::read(&shard.state.trace, group, || groups.store.read(group, topics));
            groups.store.read(group, read)
        })
    }

    /// Reads the groups of each partition that is served.
    fn read_all<T>(&self, mut read: impl FnMut(&GroupMap) -> T) -> Result<Vec<T>, ErrorCode> {
        let shards = self.partitions.all();
        let results = shards.iter().map(|shard| shard.read(|groups| read(groups.store.groups())));
        results.filter(|result| !matches!(result, Err(ErrorCode::NOT_COORDINATOR))).collect()
    }

    /// Returns the current metadata that groups use.
    fn image(&self) -> Arc<GroupsImage> {
        self.partitions.apply_metadata();
        self.shared.image.load_full()
    }

    /// Returns whether the consumer protocol is enabled (KIP-848).
    fn serves_consumer_protocol(&self) -> bool {
        let level = self.broker.metadata.load().features.get(GROUP_VERSION).copied();
        self.shared.config.serves_consumer_protocol && level.is_some_and(|level| level > 0)
    }
}

#[mutable]
impl GroupOffsets for Coordinator {
    fn transaction_ended(&self, partition: i32, marker: &Marker, offset: i64) {
        // If this broker does not serve the partition yet, the marker is read from the log later.
        if let Some(shard) = self.partitions.get(partition) {
            let (producer_id, is_committed) = (marker.producer_id, !marker.aborts);
            let ended = EndedTransaction { producer_id, is_committed, offset };
            shard.schedule(move |groups, output| groups.end_transaction(ended, output));
        }
    }
}

fn settings(config: &GroupsConfig) -> Settings {
    Settings {
        load_buffer_bytes: config.load_buffer_bytes,
        compression: config.compression,
        linger: config.append_linger.unwrap_or_default(),
        commit_timeout: config.commit_timeout,
        sweep_interval: config.retention_check_interval,
    }
}
