//! Fetches the partitions of one leader over one connection.

mod answers;
mod bootstrap;
mod inbox;
mod lanes;
mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::task::spawn_in;
use kraftig_spec::repair::Doubts;
use kraftig_spec::types::NodeId;
use kraftig_wire::Request;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::FetchResponse;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until, timeout};

use super::session::Session;
use super::starts::Starts;
use crate::broker::{Broker, endpoint, observe};
use crate::net::client::{ClientError, ClientOptions, Connection};
use crate::storage::{FetchPosition, Key, Next, Partition, flush};
pub(super) use bootstrap::Bootstraps;
use bootstrap::Running;
pub(super) use inbox::Inbox;
pub(super) use lanes::{Lane, Lanes};

/// The first retry of a failed partition waits for `replica.fetch.backoff.ms` divided by this. The
/// backoff then doubles up to the whole value. Usually the leader has only not received the latest
/// metadata yet.
const FIRST_BACKOFF_DIVISOR: u32 = 16;
/// Maximum time that the next fetch waits for flushes, so that a slow disk does not delay the
/// partitions on other disks.
const MAX_FLUSH_WAIT: Duration = Duration::from_millis(100);
/// Timeout for connecting to a leader, and for the authentication.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection is closed after all partitions have failed on it for this time. The leader's host
/// name may have led to another broker, and the next connection resolves it again.
const RECONNECT_AFTER: Duration = Duration::from_secs(5);
/// A fetch adds this many partitions, or this fraction of those that are followed if that is more.
/// Requests and responses for all at once would need more memory than the replicas themselves.
const MIN_ADDED: usize = 1024;
const ADDED_DIVISOR: usize = 16;

/// A partition that is fetched from the leader.
struct Followed {
    partition: Arc<Partition>,
    /// The position of the next fetch. `None` while the partition is paused or has another leader.
    wanted: Option<FetchPosition>,
    /// The position in the leader's fetch session.
    requested: Option<FetchPosition>,
    /// The delay after the next failure.
    backoff: Duration,
    failing_since: Option<Instant>,
    /// The last known high watermark of the leader. Only replicas that lag behind it are throttled.
    high_watermark: i64,
    /// Whether it was passed on by the other lane since it got its leader epoch, and has not
    /// caught up since.
    is_passed: bool,
    /// Whether it has tried the store after `OFFSET_OUT_OF_RANGE`, since its last applied response.
    has_tried_store: bool,
    doubts: Doubts,
}

pub(super) struct Fetcher {
    broker: Arc<Broker>,
    leader: NodeId,
    lanes: Arc<Lanes>,
    lane: Lane,
    inbox: Arc<Inbox>,
    partitions: BTreeMap<Key, Followed>,
    /// Partitions that later fetches add, and whether the other lane has passed them on.
    to_add: BTreeMap<Key, (Arc<Partition>, bool)>,
    /// Partitions whose fetch position may have changed.
    changed: BTreeSet<Key>,
    /// Partitions whose wanted position may differ from that in the leader's session.
    to_list: BTreeSet<Key>,
    /// Failed partitions, by the time of their retry.
    paused: BTreeSet<(Instant, Key)>,
    /// Pending changes of log start offsets.
    starts: Arc<Starts>,
    /// `None` if this broker has no tiered storage.
    bootstraps: Option<Arc<Bootstraps>>,
    /// Partitions that wait for the state at the end of a remote segment.
    bootstrapping: BTreeMap<Key, Running>,
    session: Session,
    connection: Option<Connection>,
    /// The time since which all partitions have failed on this connection.
    failing_since: Option<Instant>,
    /// The broker epoch of the leader when the connection was opened.
    process: i64,
    /// The last logged error of an unreachable leader.
    trouble: Option<String>,
}

/// The reason why a fetch has no response.
#[derive(Debug, thiserror::Error)]
enum FetchFailure {
    #[error("it is not registered, or has no listener {0}")]
    NoEndpoint(String),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("no response within {} ms", .0.as_millis())]
    Late(Duration),
    #[error("it was restarted, or leads none of the partitions")]
    Replaced,
}

impl Fetcher {
    /// Returns a fetcher for each lane.
    pub(super) fn pair(
        broker: &Arc<Broker>,
        leader: NodeId,
        lanes: &Arc<Lanes>,
        bootstraps: Option<&Arc<Bootstraps>>,
    ) -> [Self; 2] {
        let backoff = broker.config.replication.fetch_backoff;
        let starts = Starts::new(broker.replicas.clone(), lanes.clone(), backoff);
        [Lane::Main, Lane::CatchUp].map(|lane| Self {
            starts: starts.clone(),
            bootstraps: bootstraps.cloned(),
            bootstrapping: BTreeMap::new(),
            broker: broker.clone(),
            leader,
            lanes: lanes.clone(),
            lane,
            inbox: lanes.inbox(lane).clone(),
            partitions: BTreeMap::new(),
            to_add: BTreeMap::new(),
            changed: BTreeSet::new(),
            to_list: BTreeSet::new(),
            paused: BTreeSet::new(),
            session: Session::default(),
            connection: None,
            failing_since: None,
            process: -1,
            trouble: None,
        })
    }

    /// Fetches until the task is cancelled.
    pub(super) async fn run(mut self) {
        loop {
            self.update_positions().await;
            if self.partitions.values().all(|followed| followed.wanted.is_none()) {
                if !self.to_add.is_empty() {
                    continue;
                }
                // The leader may remove the idle session.
                self.restart();
                let due = self.paused.first().map(|(at, _)| *at);
                let due = due.unwrap_or_else(|| Instant::now() + Duration::from_hours(1));
                tokio::select! {
                    () = self.inbox.more.notified() => {}
                    () = sleep_until(due) => {}
                }
                // The end of an unused connection is no failure, and needs no backoff.
                self.connection.take_if(|connection| connection.is_closed());
                continue;
            }
            // Each failure closes the connection, so an open one has had a response.
            let is_first_fetch = self.connection.is_none();
            match self.fetch().await {
                Ok(response) => {
                    if self.trouble.take().is_some() {
                        tracing::info!("Replicating from broker {} again", self.leader);
                    }
                    self.take(response).await;
                    self.close_if_useless();
                }
                Err(FetchFailure::Replaced) => {
                    self.connection = None;
                    self.restart();
                    self.changed.extend(self.partitions.keys());
                }
                Err(failure) => {
                    let trouble =
                        format!("Cannot replicate from broker {}: {failure}", self.leader);
                    if self.trouble.as_ref() != Some(&trouble) {
                        tracing::warn!("{trouble}");
                        self.trouble = Some(trouble);
                    }
                    self.connection = None;
                    self.restart();
                    if self.lane == Lane::CatchUp && is_first_fetch {
                        self.return_all();
                    }
                    self.pause_all().await;
                }
            }
        }
    }

    /// Closes the connection if all partitions have failed on it for [`RECONNECT_AFTER`].
    fn close_if_useless(&mut self) {
        let is_fetched = |(key, followed): (&Key, &Followed)| {
            followed.failing_since.is_none() && !self.bootstrapping.contains_key(key)
        };
        if self.partitions.iter().any(is_fetched) {
            self.failing_since = None;
        } else if self.failing_since.get_or_insert_with(Instant::now).elapsed() >= RECONNECT_AFTER {
            self.connection = None;
            self.restart();
        }
    }

    /// Starts a new fetch session.
    fn restart(&mut self) {
        self.session.restart();
        self.to_list.clear();
        self.partitions.values_mut().for_each(|followed| followed.requested = None);
    }

    /// Passes all partitions to the main fetcher. The leader may refuse a second connection
    /// (`max.connections.per.ip`), and they must catch up nevertheless.
    fn return_all(&self) {
        let own = self.partitions.keys().filter(|key| self.lanes.of(**key) == self.lane);
        own.for_each(|key| self.lanes.assign(*key, Lane::Main));
    }

    /// Waits before a retry after the leader has not responded. By then other brokers usually lead
    /// its partitions.
    async fn pause_all(&mut self) {
        let backoff = self.broker.config.replication.fetch_backoff;
        tokio::select! {
            () = sleep(backoff) => {}
            () = self.inbox.more.notified() => sleep(backoff / FIRST_BACKOFF_DIVISOR).await,
        }
        self.changed.extend(self.partitions.keys());
    }

    /// Marks the partitions in the inbox as changed, and starts to follow some of the new ones.
    fn take_inbox(&mut self) {
        self.changed.append(&mut self.inbox.take_changed());
        let added = self.inbox.take().into_values().map(|partition| (partition, false));
        let mut deleted = self.inbox.take_passed();
        let passed = self.broker.replicas.hosted_partitions(deleted.clone());
        if self.lane == Lane::CatchUp {
            for partition in &passed {
                deleted.remove(&partition.key());
            }
            for key in deleted {
                self.lanes.forget(key);
            }
        }
        for (partition, is_passed) in added.chain(passed.into_iter().map(|it| (it, true))) {
            let key = partition.key();
            let lane = self.lanes.of(key);
            if lane != self.lane {
                self.lanes.inbox(lane).pass(key);
            } else if let Some(followed) = self.partitions.get_mut(&key) {
                // The replica may have been deleted and recreated.
                (followed.partition, followed.is_passed) = (partition, is_passed);
                self.changed.insert(key);
            } else {
                self.to_add.insert(key, (partition, is_passed));
            }
        }
        let backoff = self.broker.config.replication.fetch_backoff / FIRST_BACKOFF_DIVISOR;
        for _ in 0..MIN_ADDED.max(self.partitions.len() / ADDED_DIVISOR) {
            let Some((key, (partition, is_passed))) = self.to_add.pop_first() else { break };
            let (wanted, requested, high_watermark) = (None, None, i64::MAX);
            let new = Followed {
                partition,
                wanted,
                requested,
                backoff,
                failing_since: None,
                high_watermark,
                is_passed,
                has_tried_store: false,
                doubts: Doubts::default(),
            };
            self.partitions.insert(key, new);
            self.changed.insert(key);
        }
    }

    /// Updates the fetch positions of changed partitions.
    async fn update_positions(&mut self) {
        self.take_inbox();
        let now = Instant::now();
        while self.paused.first().is_some_and(|(at, _)| *at <= now) {
            self.changed.extend(self.paused.pop_first().map(|(_, key)| key));
        }
        let mut flushes = JoinSet::new();
        for key in std::mem::take(&mut self.changed) {
            if self.awaits_bootstrap(key) {
                continue;
            }
            let Some(followed) = self.partitions.get_mut(&key) else { continue };
            followed.wanted = None;
            self.to_list.insert(key);
            let is_own = self.lanes.of(key) == self.lane;
            let next =
                if is_own { followed.partition.next_fetch(self.leader) } else { Next::Nothing };
            match next {
                Next::Fetch { position, has_unstored_start } => {
                    if has_unstored_start {
                        // Until then the leader acknowledges no deletion, and keeps this replica
                        // out of the ISR.
                        self.starts.store(followed.partition.clone());
                    }
                    let lags = position.offset < followed.high_watermark;
                    match Some(followed.partition.fetch_delay())
                        .filter(|rest| lags && !rest.is_zero())
                    {
                        Some(rest) => drop(self.paused.insert((now + rest, key))),
                        None => followed.wanted = Some(position),
                    }
                }
                Next::Flush(end) => {
                    let (partition, lanes) = (followed.partition.clone(), self.lanes.clone());
                    let backoff = self.broker.config.replication.fetch_backoff;
                    spawn_in(&mut flushes, async move {
                        if flush(partition, end).await.is_err() {
                            // Disk space may be available later.
                            sleep(backoff).await;
                        }
                        lanes.recheck(key);
                    });
                }
                Next::Nothing if followed.requested.is_none() => {
                    self.partitions.remove(&key);
                    if is_own && self.lane == Lane::CatchUp {
                        self.lanes.forget(key);
                    }
                }
                // The partition has to be removed from the leader's session first.
                Next::Nothing => drop(self.changed.insert(key)),
            }
        }
        if !flushes.is_empty() {
            let all = async { while flushes.join_next().await.is_some() {} };
            let is_done = timeout(MAX_FLUSH_WAIT, all).await.is_ok();
            if !is_done {
                flushes.detach_all();
            }
            Box::pin(self.update_positions()).await;
        }
    }

    async fn connect(&mut self) -> Result<&Connection, FetchFailure> {
        if self.connection.is_none() {
            let listener = &self.broker.config.listeners.inter_broker_name;
            let at = {
                let image = self.broker.metadata.load();
                let leader = image.brokers.get(&self.leader);
                leader.and_then(|leader| {
                    Some((endpoint(&leader.end_points, listener)?.clone(), leader.epoch))
                })
            };
            let (at, process) = at.ok_or_else(|| FetchFailure::NoEndpoint(listener.clone()))?;
            (self.process, self.failing_since) = (process, None);
            let options = ClientOptions {
                // With TLS and SASL this takes longer, and a busy leader must not lose its
                // follower.
                connect_timeout: CONNECT_TIMEOUT,
                // The first batch is returned whatever its size.
                max_response_bytes: i32::MAX as usize,
                ..ClientOptions::of(&self.broker.config, self.broker.dynamic.security.brokers())
            };
            self.connection = Some(Connection::open(&at.host, at.port, &options).await?);
            let (leader, count) = (self.leader, self.partitions.len());
            tracing::debug!("Connected to broker {leader} to replicate {count} partitions");
        }
        Ok(self.connection.as_ref().expect("it was made"))
    }

    async fn fetch(&mut self) -> Result<FetchResponse, FetchFailure> {
        let version = self.connect().await?.version::<FetchRequest>()?;
        let request = self.request(version);
        observe::fetch_sent(&self.broker.trace, self.leader, version, &request);
        let response = self.send_request(version, &request).await?;
        observe::fetch_received(&self.broker.trace, self.leader, &response);
        Ok(response)
    }

    /// Sends a request and waits for the response while the metadata has this leader process. A
    /// host that has vanished closes no connection.
    async fn send_request<R: Request>(
        &self,
        version: i16,
        request: &R,
    ) -> Result<R::Response, FetchFailure> {
        let connection = self.connection.as_ref().ok_or(ClientError::Closed)?;
        let limit = self.broker.config.replication.socket_timeout;
        tokio::select! {
            answer = timeout(limit, connection.send_version(version, request)) => {
                Ok(answer.map_err(|_| FetchFailure::Late(limit))??)
            }
            () = self.replaced() => Err(FetchFailure::Replaced),
        }
    }

    /// Returns when no partition has this leader any more, or when its process was replaced.
    async fn replaced(&self) {
        let mut published_offset = self.broker.controller.published_offset();
        loop {
            let process = self.broker.metadata.load().brokers.get(&self.leader).map(|it| it.epoch);
            let follows = |one: &Followed| {
                one.requested.is_some() && one.partition.follows() == Some(self.leader)
            };
            if process != Some(self.process) || !self.partitions.values().any(follows) {
                return;
            }
            if published_offset.changed().await.is_err() {
                // The node is shutting down.
                return std::future::pending().await;
            }
        }
    }
}
