//! Reads records from topics.

mod fetch;
mod group;
mod options;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::list_offsets_response::ListOffsetsResponse;
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::topic::{Topic, Topics};
use crate::{Bootstrap, Client, Error, Options, Partition, check};
pub use fetch::Fetched;
use fetch::{Failure, Target};
use group::{Change, Group};
pub use options::{ConsumerOptions, GroupOptions, GroupProtocol, Start};

/// The timestamps that stand for the first and the next offset in a `ListOffsets` request.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

/// Reads records from topics, alone or as a member of a consumer group.
///
/// The consumer has a position in each of its partitions: the offset after the last batch that [`Consumer::poll`] has returned. A member of a
/// group commits its positions, and continues at the committed ones.
pub struct Consumer {
    client: Client,
    /// Has its own connections, because leaders hold requests until there are records.
    fetching_client: Arc<Client>,
    options: ConsumerOptions,
    source: Source,
    group: Option<Group>,
    positions: BTreeMap<Partition, Position>,
    committed: BTreeMap<Partition, i64>,
    commit_at: Instant,
    /// The ids of all topics that have been read.
    topic_ids: BTreeMap<Str, Uuid>,
    events: VecDeque<Event>,
    /// The assignment that the consumer is about to adopt.
    change: Option<Change>,
    /// `None` after the partitions or their leaders have changed.
    fetching: Option<Fetching>,
    refresh_at: Instant,
    /// Delay before the next refresh if a topic is missing.
    refresh_delay: Duration,
    missing: BTreeSet<Str>,
}

/// The partitions that a consumer reads.
#[derive(Clone)]
pub enum Source {
    /// All partitions of these topics. In a group, the members share them.
    Topics(Vec<Str>),
    /// The same for the topics whose name the function accepts.
    Matching(Arc<dyn Fn(&str) -> bool + Send + Sync>),
    /// These partitions. Not in a group.
    Partitions(Vec<(Partition, Start)>),
}

/// What a consumer has received.
#[derive(Debug)]
pub enum Event {
    /// Records.
    Records(Fetched),
    /// The group has assigned further partitions to this member.
    Assigned(Vec<Partition>),
    /// The member has given up partitions.
    Revoked(Vec<Partition>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Position {
    /// The committed offset, or `auto.offset.reset` without one.
    Committed,
    Reset(Start),
    At(i64),
}

/// The tasks that fetch records.
struct Fetching {
    results: mpsc::Receiver<Result<Vec<Fetched>, Failure>>,
    /// Keeps the channel open without tasks.
    _sender: mpsc::Sender<Result<Vec<Fetched>, Failure>>,
    _tasks: JoinSet<()>,
}

impl Consumer {
    /// Creates a consumer. It connects when it is polled, and joins its group in the background.
    pub fn new(
        bootstrap: Bootstrap,
        client: &Options,
        options: ConsumerOptions,
        source: Source,
    ) -> Self {
        let group = options.group.as_ref().map(|group| {
            let (bootstrap, source) = (bootstrap.clone(), source.clone());
            Group::join(bootstrap, client, group, source, options.metadata_max_age)
        });
        let now = Instant::now();
        Self {
            client: Client::new(bootstrap.clone(), client.clone()),
            fetching_client: Arc::new(Client::new(bootstrap, client.clone())),
            commit_at: now + options.auto_commit.unwrap_or_default(),
            refresh_at: now,
            refresh_delay: client.backoff,
            options,
            source,
            group,
            positions: BTreeMap::new(),
            committed: BTreeMap::new(),
            topic_ids: BTreeMap::new(),
            events: VecDeque::new(),
            change: None,
            fetching: None,
            missing: BTreeSet::new(),
        }
    }

    /// Returns the next event, or `None` after the timeout. A timeout should be longer than a request takes, because the next call starts
    /// its current request again.
    pub async fn poll(&mut self, within: Duration) -> Result<Option<Event>, Error> {
        if let Some(event) = self.next_event() {
            return Ok(Some(event));
        }
        timeout(within, self.wait()).await.map_or(Ok(None), |event| event.map(Some))
    }

    /// Returns whether the next call of [`Consumer::poll`] returns without waiting.
    pub fn is_ready(&self) -> bool {
        !self.events.is_empty()
    }

    /// Sets the position in a partition of this consumer.
    pub fn seek(&mut self, partition: &Partition, offset: i64) {
        if let Some(position) = self.positions.get_mut(partition) {
            *position = Position::At(offset);
            self.events.retain(|event| !is_from(event, partition));
            self.fetching = None;
        }
    }

    /// Commits the positions that have changed, and returns them. Without a group, this has no effect.
    pub async fn commit(&mut self) -> Result<BTreeMap<Partition, i64>, Error> {
        let Some(group) = &self.group else { return Ok(BTreeMap::new()) };
        let changed = self.positions.iter().filter_map(|(partition, position)| match position {
            Position::At(offset) if self.committed.get(partition) != Some(offset) => {
                Some((partition.clone(), *offset))
            }
            _ => None,
        });
        let changed: BTreeMap<_, _> = changed.collect();
        if !changed.is_empty() {
            group.commit(&self.client, &changed, &self.topic_ids).await?;
            self.committed.extend(changed.clone());
        }
        Ok(changed)
    }

    /// Returns the partitions that the consumer reads.
    pub fn partitions(&self) -> Vec<Partition> {
        self.positions.keys().cloned().collect()
    }

    /// Commits the positions if the consumer does so automatically, and leaves the group.
    pub async fn close(mut self) -> Result<(), Error> {
        let committed = match self.options.auto_commit {
            Some(_) => self.commit().await.map(|_| ()),
            None => Ok(()),
        };
        if let Some(group) = self.group.take() {
            group.leave(&self.client).await?;
        }
        committed
    }

    fn next_event(&mut self) -> Option<Event> {
        while let Some(event) = self.events.pop_front() {
            let Event::Records(fetched) = &event else { return Some(event) };
            if let Some(position) = self.positions.get_mut(&fetched.partition) {
                *position = Position::At(fetched.next_offset);
            }
            if fetched.is_visible() {
                return Some(event);
            }
        }
        None
    }

    /// Waits for the next event. If the call is cancelled, the next one continues.
    async fn wait(&mut self) -> Result<Event, Error> {
        loop {
            if self.change.is_some() {
                self.adopt().await;
            }
            if let Some(event) = self.next_event() {
                return Ok(event);
            }
            if let Some(interval) = self.options.auto_commit
                && self.group.is_some()
                && Instant::now() >= self.commit_at
            {
                self.commit_at = Instant::now() + interval;
                // The group may be changing. The next commit includes these positions.
                let _ = self.commit().await;
            }
            if self.fetching.is_none() {
                self.fetching = Some(self.start_fetching().await?);
            }
            let Some(fetching) = &mut self.fetching else { continue };
            let commits = self.options.auto_commit.is_some() && self.group.is_some();
            let group = &mut self.group;
            let change = async move {
                match group {
                    Some(group) => group.changes.recv().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                change = change => match change {
                    Some(change) => self.change = Some(change?),
                    // The task has already reported why it has ended.
                    None => return Err(Error::Response { code: ErrorCode::UNKNOWN_MEMBER_ID, message: None }),
                },
                result = fetching.results.recv() => match result {
                    Some(Ok(fetched)) => self.events.extend(fetched.into_iter().map(Event::Records)),
                    Some(Err(failure)) => self.recover(failure).await?,
                    None => self.fetching = None,
                },
                () = sleep_until(self.refresh_at) => self.fetching = None,
                () = sleep_until(self.commit_at), if commits => {}
            }
        }
    }

    /// Adopts an assignment of the group.
    async fn adopt(&mut self) {
        if self.options.auto_commit.is_some() {
            // Another member continues at the committed offsets. If the commit fails, it reads some records again.
            let _ = self.commit().await;
        }
        let Some(Change { partitions, adopted }) = self.change.take() else { return };
        let is_final = partitions.is_some();
        let assigned: BTreeSet<Partition> = partitions.into_iter().flatten().collect();
        let owned = self.positions.keys().cloned();
        let revoked: Vec<_> = owned.filter(|partition| !assigned.contains(partition)).collect();
        for partition in &revoked {
            self.positions.remove(partition);
            self.committed.remove(partition);
            self.events.retain(|event| !is_from(event, partition));
        }
        let is_new = |partition: &Partition| !self.positions.contains_key(partition);
        let added: Vec<_> = assigned.into_iter().filter(is_new).collect();
        self.positions.extend(added.iter().map(|it| (it.clone(), Position::Committed)));
        if !revoked.is_empty() {
            self.events.push_back(Event::Revoked(revoked));
        }
        if is_final {
            self.events.push_back(Event::Assigned(added));
        }
        self.fetching = None;
        // The task of the group may have ended.
        let _ = adopted.send(());
    }

    /// Handles an error of a leader. Returns it if the consumer cannot continue.
    async fn recover(&mut self, Failure { partition, error }: Failure) -> Result<(), Error> {
        self.fetching = None;
        let position = partition.and_then(|partition| self.positions.get_mut(&partition));
        match (error.code(), position) {
            (Some(ErrorCode::OFFSET_OUT_OF_RANGE), Some(position)) => {
                *position = Position::Reset(self.options.reset.ok_or(error)?);
            }
            _ if is_retriable(&error) => sleep(self.client.options().backoff).await,
            _ => return Err(error),
        }
        Ok(())
    }

    /// Finds the leaders and the positions of all partitions, and fetches from there.
    async fn start_fetching(&mut self) -> Result<Fetching, Error> {
        let topics = self.topics().await?;
        self.find_positions().await?;
        let mut by_leader: BTreeMap<i32, Vec<Target>> = BTreeMap::new();
        let mut is_complete = self.missing.is_empty();
        for (partition, position) in &self.positions {
            let topic = topics.iter().find(|topic| topic.name == partition.0);
            let leader = topic.and_then(|topic| *topic.leaders.get(partition.1 as usize)?);
            match (topic, leader, position) {
                (Some(topic), Some(leader), Position::At(offset)) => {
                    let target = Target {
                        partition: partition.clone(),
                        topic_id: topic.id,
                        offset: *offset,
                    };
                    by_leader.entry(leader).or_default().push(target);
                }
                _ => is_complete = false,
            }
        }
        let Options { backoff, max_backoff, .. } = *self.client.options();
        let delay = if is_complete { self.options.metadata_max_age } else { self.refresh_delay };
        self.refresh_delay =
            if is_complete { backoff } else { (self.refresh_delay * 2).min(max_backoff) };
        self.refresh_at = Instant::now() + delay;
        let (sender, results) = mpsc::channel(1);
        let mut tasks = JoinSet::new();
        for (leader, targets) in by_leader {
            let (client, options) = (self.fetching_client.clone(), self.options.clone());
            tasks.spawn(fetch::run(client, leader, targets, options, sender.clone()));
        }
        Ok(Fetching { results, _sender: sender, _tasks: tasks })
    }

    /// Requests the topics of this consumer. Without a group, adds their partitions.
    async fn topics(&mut self) -> Result<Vec<Topic>, Error> {
        let topics = if self.group.is_some() {
            let names: BTreeSet<&Str> = self.positions.keys().map(|(name, _)| name).collect();
            let names: Vec<Str> = names.into_iter().cloned().collect();
            if names.is_empty() {
                return Ok(Vec::new());
            }
            self.client.topics(Topics::Named(&names)).await?
        } else {
            self.source.topics(&self.client).await?
        };
        self.missing.retain(|name| topics.iter().any(|it| it.name == *name && has_error(it)));
        for topic in topics.iter().filter(|topic| has_error(topic)) {
            let error = Error::Response { code: topic.error, message: None };
            if !is_retriable(&error) {
                let message = Some(format!("{}: {error}", topic.name).into());
                return Err(Error::Response { code: topic.error, message });
            }
            if self.missing.insert(topic.name.clone())
                && let Some(on_missing) = self.options.on_missing
            {
                on_missing(&topic.name, &error);
            }
        }
        self.topic_ids.extend(topics.iter().map(|topic| (topic.name.clone(), topic.id)));
        if self.group.is_some() {
            return Ok(topics);
        }
        if let Source::Partitions(partitions) = &self.source {
            for ((name, index), start) in partitions {
                let topic = topics.iter().find(|topic| topic.name == *name && !has_error(topic));
                let count = topic.map_or(usize::MAX, |topic| topic.leaders.len());
                if usize::try_from(*index).map_or(true, |index| index >= count) {
                    let text =
                        format!("{name} has no partition {index}. It has {count} partitions.");
                    let code = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
                    return Err(Error::Response { code, message: Some(text.into()) });
                }
                self.positions.entry((name.clone(), *index)).or_insert(match start {
                    Start::At(offset) => Position::At(*offset),
                    start => Position::Reset(*start),
                });
            }
        } else {
            for topic in &topics {
                for index in 0..topic.leaders.len() {
                    let partition = (topic.name.clone(), index as i32);
                    self.positions.entry(partition).or_insert(Position::Committed);
                }
            }
        }
        Ok(topics)
    }

    /// Replaces all positions by offsets. Partitions without a leader remain as they are.
    async fn find_positions(&mut self) -> Result<(), Error> {
        let unknown = self.positions.iter().filter(|(_, it)| **it == Position::Committed);
        let unknown: Vec<Partition> = unknown.map(|(partition, _)| partition.clone()).collect();
        if !unknown.is_empty() {
            let committed = match &self.group {
                Some(group) => group.committed(&self.client, &unknown, &self.topic_ids).await?,
                None => BTreeMap::new(),
            };
            for partition in unknown {
                let position = match (committed.get(&partition), self.options.reset) {
                    (Some(offset), _) => Position::At(*offset),
                    (None, Some(start)) => Position::Reset(start),
                    (None, None) => {
                        let (topic, index) = &partition;
                        let text = format!(
                            "Undefined offset with no reset policy for partitions: [{topic}-{index}]"
                        );
                        let code = ErrorCode::OFFSET_OUT_OF_RANGE;
                        return Err(Error::Response { code, message: Some(text.into()) });
                    }
                };
                self.positions.insert(partition, position);
            }
            self.committed.extend(committed);
        }
        let starts = self.positions.iter().filter_map(|(partition, position)| match position {
            Position::Reset(Start::At(_)) | Position::At(_) | Position::Committed => None,
            Position::Reset(Start::Earliest) => Some((partition.clone(), EARLIEST)),
            Position::Reset(Start::Latest) => Some((partition.clone(), LATEST)),
        });
        let starts: BTreeMap<Partition, i64> = starts.collect();
        if starts.is_empty() {
            return Ok(());
        }
        let request = |partitions: &[Partition]| {
            offsets_request(partitions, &starts, self.options.read_committed)
        };
        let found = self.client.send_to_leaders(starts.keys().cloned(), request, offsets).await?;
        for (partition, offset) in found {
            match offset {
                Ok(offset) => {
                    self.positions.insert(partition, Position::At(offset));
                }
                Err(error) if is_retriable(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

impl Source {
    /// Returns whether the topics are selected by their names.
    fn is_pattern(&self) -> bool {
        matches!(self, Self::Matching(_))
    }

    async fn topics(&self, client: &Client) -> Result<Vec<Topic>, Error> {
        match self {
            Self::Topics(names) => client.topics(Topics::Named(names)).await,
            Self::Matching(matches) => {
                let mut topics = client.topics(Topics::All).await?;
                topics.retain(|topic| !topic.is_internal && matches(&topic.name));
                Ok(topics)
            }
            Self::Partitions(partitions) => {
                let names: BTreeSet<&Str> = partitions.iter().map(|((name, _), _)| name).collect();
                let names: Vec<Str> = names.into_iter().cloned().collect();
                client.topics(Topics::Named(&names)).await
            }
        }
    }

    /// Returns the number of partitions of each topic. It is 0 for missing ones.
    async fn partition_counts(&self, client: &Client) -> Result<BTreeMap<Str, usize>, Error> {
        let topics = self.topics(client).await?;
        Ok(topics.into_iter().map(|topic| (topic.name, topic.leaders.len())).collect())
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer").field("positions", &self.positions).finish_non_exhaustive()
    }
}

/// Returns the number of partitions of each topic.
async fn partition_counts(client: &Client, names: &[Str]) -> Result<BTreeMap<Str, usize>, Error> {
    Source::Topics(names.to_vec()).partition_counts(client).await
}

fn has_error(topic: &Topic) -> bool {
    topic.error != ErrorCode::NONE
}

fn is_from(event: &Event, partition: &Partition) -> bool {
    matches!(event, Event::Records(fetched) if fetched.partition == *partition)
}

/// Returns whether the partition can probably be read a moment later.
fn is_retriable(error: &Error) -> bool {
    error.is_transient()
        || matches!(error, Error::UnknownNode(_))
        || matches!(
            error.code(),
            Some(
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                    | ErrorCode::UNKNOWN_TOPIC_ID
                    | ErrorCode::INCONSISTENT_TOPIC_ID
                    | ErrorCode::KAFKA_STORAGE_ERROR
            )
        )
}

fn offsets_request(
    partitions: &[Partition],
    timestamps: &BTreeMap<Partition, i64>,
    read_committed: bool,
) -> ListOffsetsRequest {
    let topic = |partition: &Partition| ListOffsetsTopic {
        name: partition.0.clone(),
        partitions: vec![ListOffsetsPartition {
            partition_index: partition.1,
            current_leader_epoch: -1,
            timestamp: timestamps.get(partition).copied().unwrap_or(LATEST),
        }],
    };
    let mut topics: Vec<ListOffsetsTopic> = Vec::new();
    for next in partitions.iter().map(topic) {
        match topics.last_mut().filter(|last| last.name == next.name) {
            Some(last) => last.partitions.extend(next.partitions),
            None => topics.push(next),
        }
    }
    ListOffsetsRequest {
        replica_id: -1,
        isolation_level: read_committed.into(),
        topics,
        ..ListOffsetsRequest::default()
    }
}

fn offsets(response: ListOffsetsResponse) -> Vec<(Partition, Result<i64, Error>)> {
    let topics = response.topics.into_iter();
    let partitions = topics.flat_map(|topic| {
        let name = topic.name.detach();
        topic.partitions.into_iter().map(move |it| ((name.clone(), it.partition_index), it))
    });
    partitions.map(|(at, it)| (at, check(it.error_code, None).map(|()| it.offset))).collect()
}
