//! Reads records from topics.
//!
//! Each request runs in a task. The consumer applies a result only when the application has
//! received all earlier records, so a commit never includes a record that is still queued.

mod commits;
mod fetch;
mod group;
mod leader;
mod metadata;
mod options;
mod partition;
mod position;
mod requests;
mod share;
mod stall;
mod throttle;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_wire::ErrorCode;
use tokio::task::{AbortHandle, JoinError, JoinSet};
use tokio::time::{sleep_until, timeout};

use crate::{Bootstrap, Client, Error, InvalidOption, Options, Partition, Properties};
use commits::Commits;
pub use fetch::{Fetched, Uncommitted};
pub use group::GroupMetadata;
use group::{Change, Group};
pub use metadata::Source;
use metadata::{Metadata, Subscription};
use options::ExtraOptions;
pub use options::{ConsumerOptions, GroupOptions, GroupProtocol, Start};
use partition::{Cursor, State};
use position::Position;
use requests::Reply;
pub use share::{
    Acknowledged, Acknowledgement, Closed, ShareConsumer, ShareConsumerOptions, ShareEvent,
};
use stall::Stall;
use throttle::Throttle;

/// Reads records from topics, alone or as a member of a consumer group.
///
/// The consumer has a position in each of its partitions: the offset after the last batch that
/// [`Consumer::poll`] has returned. A member of a group commits its positions, and continues at the
/// committed ones. If a new leader has other records at offsets that were read, the position goes
/// back to the first of them.
///
/// The consumer fails if no broker responds within [`Options::timeout`] after its start. Later, it
/// waits for brokers without a limit.
pub struct Consumer {
    /// The bootstrap addresses, for messages.
    addresses: Vec<String>,
    client: Arc<Client>,
    /// Has its own connections, because leaders hold requests until there are records.
    fetching_client: Arc<Client>,
    options: Arc<ConsumerOptions>,
    subscription: Subscription,
    metadata: Metadata,
    partitions: BTreeMap<Partition, State>,
    events: VecDeque<Event>,
    requests: JoinSet<Reply>,
    /// The leaders with a pending request: when it was sent, and its task.
    pending: BTreeMap<i32, (Instant, AbortHandle)>,
    throttles: BTreeMap<i32, Throttle>,
    /// The number of requests to each leader.
    request_counts: BTreeMap<i32, usize>,
    group: Option<Group>,
    /// The assignment that the consumer is about to adopt.
    change: Option<Change>,
    commits: Commits,
    stall: Stall,
    includes_aborted: bool,
    on_warning: Option<fn(&str)>,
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

impl Consumer {
    /// Creates a consumer. It connects when it is polled, and joins its group in the background.
    pub fn new(
        bootstrap: Bootstrap,
        client: &Options,
        options: ConsumerOptions,
        source: Source,
    ) -> Self {
        let subscription = Subscription { source, extra: ExtraOptions::default() };
        Self::subscribe(bootstrap, client, options, subscription)
    }

    /// Creates a consumer with the keys of [`ConsumerOptions::from_properties`], and with
    /// `auto.offset.reset=by_duration:...`, `allow.auto.create.topics` and
    /// `exclude.internal.topics`.
    pub fn from_properties(
        bootstrap: Bootstrap,
        client: &Options,
        properties: &Properties,
        source: Source,
    ) -> Result<Self, InvalidOption> {
        let (options, extra) = ExtraOptions::from_properties(properties)?;
        Ok(Self::subscribe(bootstrap, client, options, Subscription { source, extra }))
    }

    fn subscribe(
        bootstrap: Bootstrap,
        client: &Options,
        options: ConsumerOptions,
        subscription: Subscription,
    ) -> Self {
        let group = options.group.as_ref().map(|group| {
            let (bootstrap, subscription) = (bootstrap.clone(), subscription.clone());
            Group::join(bootstrap, client, group, subscription, options.metadata_max_age)
        });
        Self {
            addresses: bootstrap.addresses().iter().map(ToString::to_string).collect(),
            client: Arc::new(Client::new(bootstrap.clone(), client.clone())),
            fetching_client: fetching_client(bootstrap, client, options.max_wait),
            commits: Commits::new(options.auto_commit),
            options: Arc::new(options),
            subscription,
            metadata: Metadata::new(client),
            partitions: BTreeMap::new(),
            events: VecDeque::new(),
            requests: JoinSet::new(),
            pending: BTreeMap::new(),
            throttles: BTreeMap::new(),
            request_counts: BTreeMap::new(),
            group,
            change: None,
            stall: Stall::new(),
            includes_aborted: false,
            on_warning: None,
        }
    }

    /// Sets a function that is called if records are skipped or read again, and while the consumer
    /// cannot read a partition.
    pub fn on_warning(&mut self, on_warning: fn(&str)) {
        self.on_warning = Some(on_warning);
    }

    /// With `read_committed`, also returns the records of aborted transactions.
    /// [`Fetched::uncommitted`] marks them.
    pub fn include_aborted(&mut self) {
        self.includes_aborted = true;
    }

    /// Returns the next event, or `None` after the timeout. The call can be cancelled without loss.
    pub async fn poll(&mut self, within: Duration) -> Result<Option<Event>, Error> {
        if let Some(event) = self.next_event() {
            return Ok(Some(event));
        }
        timeout(within, self.wait()).await.map_or(Ok(None), |event| event.map(Some))
    }

    /// Returns whether the next call of [`Consumer::poll`] returns without waiting. Otherwise it
    /// may commit the positions, so the application must have completed all records by then.
    pub fn is_ready(&self) -> bool {
        let is_hidden = |it: &Fetched| !it.is_visible(self.includes_aborted);
        self.events.iter().any(|event| !matches!(event, Event::Records(it) if is_hidden(it)))
    }

    /// Sets the position in a partition of this consumer.
    pub fn seek(&mut self, partition: &Partition, offset: i64) {
        let Some(state) = self.partitions.get_mut(partition) else { return };
        match &mut state.cursor {
            Cursor::At(position) => position.seek(offset),
            cursor => *cursor = Cursor::At(Position::without_epoch(offset)),
        }
        self.events.retain(|event| !is_from(event, partition));
    }

    /// Returns the partitions that the consumer reads.
    pub fn partitions(&self) -> Vec<Partition> {
        self.partitions.keys().cloned().collect()
    }

    /// Returns the membership for [`Producer::send_offsets`](crate::Producer::send_offsets), or
    /// `None` while the consumer is not a member of a group. It is valid for the records that were
    /// returned since the last [`Event::Revoked`].
    pub fn group_metadata(&self) -> Option<GroupMetadata> {
        self.group.as_ref().filter(|group| group.is_assigned)?.coordinator.metadata()
    }

    /// Commits the positions if the consumer does so automatically, and leaves the group.
    pub async fn close(mut self) -> Result<(), Error> {
        let committed = match self.options.auto_commit {
            Some(_) => self.commit().await.map(|_| ()),
            None => Ok(()),
        };
        if let Some(group) = self.group.take()
            && let Err(error) = group.leave().await
        {
            self.warn(&format!("{error} The member is removed when its session ends."));
        }
        committed
    }

    fn next_event(&mut self) -> Option<Event> {
        while let Some(event) = self.events.pop_front() {
            let Event::Records(fetched) = &event else { return Some(event) };
            if let Some(State { cursor: Cursor::At(position), .. }) =
                self.partitions.get_mut(&fetched.partition)
            {
                position.returned = fetched.next_offset;
            }
            if fetched.is_visible(self.includes_aborted) {
                return Some(event);
            }
        }
        None
    }

    /// Waits for the next event. If the call is cancelled, the next one continues.
    async fn wait(&mut self) -> Result<Event, Error> {
        loop {
            if let Some(event) = self.next_event() {
                return Ok(event);
            }
            if self.try_to_adopt() {
                continue;
            }
            let deadlines = [self.send_requests(), self.commit_if_due()];
            let wake_at = deadlines.into_iter().flatten().fold(self.report_stall(), Instant::min);
            // The positions must not advance between the last commit and the change.
            let is_stable = self.change.is_none();
            let group = &mut self.group;
            let change = async move {
                match group {
                    Some(group) => group.next_change().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                change = change, if is_stable => self.change = Some(change?),
                Some(reply) = self.requests.join_next(), if is_stable => {
                    self.apply(joined(reply))?;
                    // Leaders prepare the next records while the application processes these.
                    self.send_requests();
                }
                Some(result) = self.commits.task.join_next() => self.complete_auto_commit(joined(result)),
                () = sleep_until(wake_at) => {}
            }
        }
    }

    fn warn(&self, text: &str) {
        if let Some(on_warning) = self.on_warning {
            on_warning(text);
        }
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer").field("partitions", &self.partitions).finish_non_exhaustive()
    }
}

/// Returns a client for requests that leaders hold for up to `max_wait`.
fn fetching_client(bootstrap: Bootstrap, client: &Options, max_wait: Duration) -> Arc<Client> {
    let request_timeout = client.request_timeout + max_wait;
    let options = Options { request_timeout, timeout: request_timeout, ..client.clone() };
    Arc::new(Client::new(bootstrap, options))
}

/// Returns the result of a task. The consumer never aborts one that it joins.
fn joined<T>(result: Result<T, JoinError>) -> T {
    result.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}

fn is_from(event: &Event, partition: &Partition) -> bool {
    matches!(event, Event::Records(fetched) if fetched.partition == *partition)
}

/// Returns whether the request can probably succeed a moment later.
fn is_retriable(error: &Error) -> bool {
    error.is_transient()
        || error.may_be_restart()
        || matches!(error, Error::UnknownNode(_))
        || error.code() == Some(ErrorCode::REQUEST_TIMED_OUT)
}

/// Returns whether the node does not know the topic. Its metadata may be outdated.
fn is_unknown_topic(error: &Error) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                | ErrorCode::UNKNOWN_TOPIC_ID
                | ErrorCode::INCONSISTENT_TOPIC_ID
        )
    )
}

/// Adds the name of a topic, a partition or a group to the error in a response.
fn with_context(context: &str, error: Error) -> Error {
    match error.code() {
        Some(code) => Error::Response { code, message: Some(format!("{context}: {error}").into()) },
        None => error,
    }
}

/// Returns Kafka's name of a partition.
fn name((topic, index): &Partition) -> String {
    format!("{topic}-{index}")
}

/// Combines consecutive partitions of the same topic.
fn by_topic<K: PartialEq, P, T>(
    partitions: impl IntoIterator<Item = (K, P)>,
    topic: impl Fn(K, Vec<P>) -> T,
) -> Vec<T> {
    let mut topics: Vec<(K, Vec<P>)> = Vec::new();
    for (key, partition) in partitions {
        match topics.last_mut().filter(|(last, _)| *last == key) {
            Some((_, partitions)) => partitions.push(partition),
            None => topics.push((key, vec![partition])),
        }
    }
    topics.into_iter().map(|(key, partitions)| topic(key, partitions)).collect()
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;
    use crate::{ConnectionError, HostPort};

    #[test]
    fn a_restart_is_awaited_but_a_wrong_certificate_is_not() {
        let tls = |kind: io::ErrorKind| ConnectionError::Tls(Arc::new(kind.into()));
        for (why, expected) in [
            (ConnectionError::Resolve(Arc::new(io::ErrorKind::NotFound.into())), true),
            (tls(io::ErrorKind::UnexpectedEof), true),
            (tls(io::ErrorKind::ConnectionReset), true),
            (tls(io::ErrorKind::InvalidData), false),
        ] {
            let address = HostPort { host: "broker".to_owned(), port: 9092 };
            let error = Error::Unreachable(vec![(address, why)]);
            assert_eq!(is_retriable(&error), expected, "{error}");
        }
    }
}
