//! Decides which requests a consumer sends, and applies their results.

use std::collections::BTreeMap;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::task::spawn_in;
use kraftig_wire::ErrorCode;

use super::group::CommittedOffsets;
use super::leader::{Leader, Outcome};
use super::options::Reset;
use super::partition::{Cursor, State, Step, Target};
use super::position::{EpochOffset, Position};
use super::throttle::Throttle;
use super::{Consumer, Event, Source, Start, is_retriable, is_unknown_topic, name, with_context};
use crate::topic::Topic;
use crate::{Error, Partition, check};

/// Time after `fetch.max.wait.ms` at which the consumer checks whether a leader has been replaced.
const OVERDUE_FETCH_DELAY: Duration = Duration::from_secs(3);
const MIN_REPORTED_THROTTLE: Duration = Duration::from_secs(10);

/// The result of a task.
pub(super) enum Reply {
    Topics(Result<Vec<Topic>, Error>),
    /// The leader, its results, and its throttle time.
    Leader(i32, Vec<(Target, Result<Outcome, Error>)>, Duration),
    /// The number of the assignment, and the offsets of its partitions.
    Committed(u64, Result<CommittedOffsets, Error>),
}

impl Consumer {
    /// Sends all requests that are due. Returns when the next one is.
    pub(super) fn send_requests(&mut self) -> Option<Instant> {
        let now = Instant::now();
        let mut retries = Vec::new();
        let mut by_leader: BTreeMap<i32, (Vec<Target>, bool)> = BTreeMap::new();
        let mut without_offset = BTreeMap::new();
        for (partition, state) in &self.partitions {
            // A request that is sent during the throttle time would use up its timeout.
            let retry_at = state.retry_at.max(self.throttle(state).map(|it| it.until));
            if let Some(retry_at) = retry_at.filter(|at| *at > now) {
                retries.push(retry_at);
            } else if state.cursor == Cursor::Committed {
                without_offset.extend(state.topic_id.map(|id| (partition.clone(), id)));
            } else if state.leader.is_some_and(|leader| !self.pending.contains_key(&leader))
                && let Some((leader, target)) = state.target(partition)
            {
                let (targets, may_wait) = by_leader.entry(leader).or_insert((Vec::new(), true));
                targets.push(target);
                // The first response shows at once whether the position is the end.
                *may_wait &= state.end.is_some();
            }
        }
        for (id, (mut targets, may_wait)) in by_leader {
            // A response may be full before it contains the last partitions.
            let count = self.request_counts.entry(id).or_default();
            let first = *count % targets.len();
            targets.rotate_left(first);
            *count += 1;
            let (client, options) = (self.fetching_client.clone(), self.options.clone());
            let task = spawn_in(&mut self.requests, async move {
                let mut leader =
                    Leader { client: &client, id, options: &options, throttle: Duration::ZERO };
                let results = leader.request(targets, may_wait).await;
                Reply::Leader(id, results, leader.throttle)
            });
            self.pending.insert(id, (now, task));
        }
        self.request_committed(without_offset);
        retries.into_iter().chain(self.refresh_if_due()).min()
    }

    /// Requests the metadata, or returns when it is due.
    fn refresh_if_due(&mut self) -> Option<Instant> {
        let is_outdated = self.metadata.topics.is_empty()
            || self.metadata.missing().is_some()
            || self.existing().any(|(_, state)| state.needs_metadata() || self.is_overdue(state));
        if !is_outdated {
            self.metadata.backoff = self.client.options().backoff;
        }
        let at = self.metadata.refresh_at(is_outdated, self.options.metadata_max_age)?;
        if at > Instant::now() {
            return Some(at);
        }
        self.metadata.is_pending = true;
        let (client, subscription) = (self.client.clone(), self.subscription.clone());
        spawn_in(
            &mut self.requests,
            async move { Reply::Topics(subscription.topics(&client).await) },
        );
        None
    }

    /// Returns the partitions, without those of deleted topics that a pattern has selected.
    pub(super) fn existing(&self) -> impl Iterator<Item = (&Partition, &State)> {
        let exists = |topic: &str| self.group.is_some() || self.metadata.topics.contains_key(topic);
        self.partitions.iter().filter(move |((topic, _), _)| exists(topic))
    }

    /// Returns whether the leader of a partition should have responded.
    pub(super) fn is_overdue(&self, state: &State) -> bool {
        let pending = state.leader.and_then(|leader| self.pending.get(&leader));
        let limit = self.options.max_wait + OVERDUE_FETCH_DELAY;
        pending.is_some_and(|(sent_at, task)| !task.is_finished() && sent_at.elapsed() > limit)
    }

    /// Returns whether the consumer waits for some of these partitions, and only because of quotas.
    pub fn is_throttled<'a>(&self, partitions: impl Iterator<Item = &'a Partition>) -> bool {
        let now = Instant::now();
        let states = partitions.filter_map(|partition| self.partitions.get(partition));
        let mut unread = states.filter(|state| !state.is_at_end()).peekable();
        unread.peek().is_some()
            && unread.all(|state| self.throttle(state).is_some_and(|it| it.explains_delay(now)))
    }

    pub(super) fn throttle(&self, state: &State) -> Option<Throttle> {
        self.throttles.get(&state.leader?).copied()
    }

    /// Returns an error if the consumer cannot continue.
    pub(super) fn apply(&mut self, reply: Reply) -> Result<(), Error> {
        match reply {
            Reply::Topics(Ok(topics)) => {
                self.report_missing(&topics);
                // Otherwise a leader would seem overdue while another broker delays its address.
                self.fetching_client.learn_from(&self.client);
                if let Some(group) = &self.group
                    && self.metadata.has_other_partitions_than(&topics)
                {
                    group.coordinator.check_topics_soon();
                }
                self.metadata.complete(Some(topics), self.client.options());
                self.replace_partitions()?;
                self.add_partitions()?;
                self.update_leaders();
                Ok(())
            }
            Reply::Topics(Err(error)) => {
                self.metadata.complete(None, self.client.options());
                if self.metadata.is_known() && is_retriable(&error) { Ok(()) } else { Err(error) }
            }
            Reply::Leader(id, results, throttle) => {
                self.pending.remove(&id);
                let previous = self.throttles.remove(&id);
                if !throttle.is_zero() {
                    let (until, has_results) = (Instant::now() + throttle, !results.is_empty());
                    self.throttles.insert(id, Throttle::after(previous, until, has_results));
                }
                if throttle >= MIN_REPORTED_THROTTLE {
                    let seconds = throttle.as_secs();
                    self.warn(&format!(
                        "A quota of broker {id} delays this client for {seconds} s."
                    ));
                }
                results.into_iter().try_for_each(|(target, it)| self.apply_outcome(id, &target, it))
            }
            Reply::Committed(assignment, offsets) => self.apply_committed(assignment, offsets),
        }
    }

    fn report_missing(&self, topics: &[Topic]) {
        let Some(on_missing) = self.options.on_missing else { return };
        for topic in topics {
            let before = self.metadata.topics.get(&topic.name);
            if let Err(error) = check(topic.error.0, None)
                && before.is_none_or(|before| before.error == ErrorCode::NONE)
            {
                on_missing(&topic.name, &error);
            }
        }
    }

    /// Adds the new partitions of a consumer without a group.
    fn add_partitions(&mut self) -> Result<(), Error> {
        if self.group.is_some() {
            return Ok(());
        }
        for topic in self.metadata.topics.values().filter(|it| it.error == ErrorCode::NONE) {
            let count = topic.leaders.len();
            let starts: Vec<(i32, Option<Start>)> = match &self.subscription.source {
                Source::Partitions(partitions) => {
                    let own = partitions.iter().filter(|((name, _), _)| *name == topic.name);
                    own.map(|((_, index), start)| (*index, Some(*start))).collect()
                }
                _ => (0..count as i32).map(|index| (index, None)).collect(),
            };
            for (index, start) in starts {
                let partition = (topic.name.clone(), index);
                if self.partitions.contains_key(&partition) {
                    continue;
                }
                if !self.metadata.contains(&partition) {
                    let name = &topic.name;
                    let text =
                        format!("{name} has no partition {index}. It has {count} partitions.");
                    let code = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
                    return Err(Error::Response { code, message: Some(text.into()) });
                }
                let cursor = match start {
                    Some(start) => cursor_at(start, self.metadata.is_new(&partition)),
                    None => self.first_cursor(&partition)?,
                };
                self.partitions.insert(partition, State::new(cursor));
            }
        }
        Ok(())
    }

    /// Resets the partitions of topics that have been deleted and created again.
    fn replace_partitions(&mut self) -> Result<(), Error> {
        let is_replaced = |(partition, state): &(&Partition, &State)| {
            self.metadata.topics.get(&partition.0).is_some_and(|topic| state.is_replaced_by(topic))
        };
        let replaced = self.partitions.iter().filter(is_replaced);
        let replaced: Vec<Partition> = replaced.map(|(partition, _)| partition.clone()).collect();
        for partition in replaced {
            let name = name(&partition);
            let exists = self.metadata.contains(&partition);
            let next = if exists { " and created again. Reading the new one" } else { "" };
            self.warn(&format!("{name} has been deleted{next}."));
            let cursor = match self.group {
                // Only the group revokes a partition.
                Some(_) => Cursor::Committed,
                None if exists => self.first_cursor(&partition)?,
                None => {
                    self.partitions.remove(&partition);
                    continue;
                }
            };
            self.partitions.insert(partition, State::new(cursor));
        }
        Ok(())
    }

    pub(super) fn update_leaders(&mut self) {
        for ((name, index), state) in &mut self.partitions {
            if let Some(topic) = self.metadata.topics.get(name) {
                state.update(topic, *index);
            }
        }
    }

    /// Returns the position of `auto.offset.reset`.
    fn reset(&self, is_new: bool) -> Option<Cursor> {
        match self.subscription.extra.reset_duration {
            Some(duration) => Some(Cursor::Reset(Reset::Before(duration))),
            None => self.options.reset.map(|start| cursor_at(start, is_new)),
        }
    }

    /// Returns the position in a partition without a committed offset.
    pub(super) fn first_cursor(&self, partition: &Partition) -> Result<Cursor, Error> {
        self.reset(self.metadata.is_new(partition)).ok_or_else(|| {
            let name = name(partition);
            out_of_range(format!("Undefined offset with no reset policy for partitions: [{name}]"))
        })
    }

    fn apply_outcome(
        &mut self,
        leader: i32,
        target: &Target,
        result: Result<Outcome, Error>,
    ) -> Result<(), Error> {
        let partition = &target.partition;
        let Some(state) = self.partitions.get_mut(partition) else { return Ok(()) };
        if !state.target(partition).is_some_and(|(id, now)| id == leader && now == *target) {
            return Ok(());
        }
        let outcome = match result {
            Ok(outcome) => outcome,
            Err(error) => return self.recover(target, error),
        };
        (state.error, state.retry_at) = (None, None);
        state.validated_in = Some(target.leader_epoch);
        match (outcome, &mut state.cursor) {
            (Outcome::Start(start), cursor) => *cursor = Cursor::At(Position::new(start)),
            (Outcome::Records(batches, end), Cursor::At(position)) => {
                for batch in &batches {
                    position.advance(batch.leader_epoch, batch.next_offset);
                }
                state.end = Some(end);
                self.events.extend(batches.into_iter().map(Event::Records));
            }
            (Outcome::EpochEnd(end), _) => return self.validate(partition, end),
            (Outcome::Records(..), _) => {}
        }
        Ok(())
    }

    /// Goes back if the leader's log has been truncated below the position.
    fn validate(&mut self, partition: &Partition, end: EpochOffset) -> Result<(), Error> {
        let may_reset = self.reset(false).is_some();
        let Some(State { cursor: Cursor::At(position), validated_in, .. }) =
            self.partitions.get_mut(partition)
        else {
            return Ok(());
        };
        let mut truncated = position.clone();
        if !truncated.truncate(end) {
            return Ok(());
        }
        *validated_in = None;
        let (name, first, last) = (name(partition), truncated.returned, position.returned - 1);
        let text =
            format!("The leader of {name} has lost the records at offsets {first} to {last}");
        if !may_reset {
            return Err(out_of_range(format!("{text}, and auto.offset.reset is none.")));
        }
        *position = truncated;
        self.warn(&format!("{text}, which were read. Continuing at offset {first}."));
        Ok(())
    }

    /// Handles an error of a leader. Returns it if the consumer cannot continue.
    fn recover(&mut self, target: &Target, error: Error) -> Result<(), Error> {
        let (partition, name) = (&target.partition, name(&target.partition));
        let mut cursor = None;
        let is_fatal = match (error.code(), target.step) {
            (Some(ErrorCode::OFFSET_OUT_OF_RANGE), Step::Fetch(offset)) => {
                let text = format!("{name} has no offset {offset}");
                let Some(reset) = self.reset(false) else {
                    return Err(out_of_range(format!("{text}, and auto.offset.reset is none.")));
                };
                let at = match &reset {
                    Cursor::Reset(Reset::Earliest) => "with its first record",
                    Cursor::Reset(Reset::Latest) => "at its end",
                    _ => "at another offset",
                };
                self.warn(&format!("{text}. Continuing {at}, according to auto.offset.reset."));
                cursor = Some(reset);
                false
            }
            _ if is_retriable(&error) || is_unknown_topic(&error) => false,
            (Some(ErrorCode::KAFKA_STORAGE_ERROR | ErrorCode::UNKNOWN_SERVER_ERROR), _) => false,
            (None | Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED), _) | (_, Step::Fetch(_)) => true,
            // As in Kafka, the other requests are repeated after any other error.
            (Some(_), Step::Reset(_) | Step::Validate(_)) => false,
        };
        if is_fatal {
            return Err(with_context(&name, error));
        }
        if let Some(state) = self.partitions.get_mut(partition) {
            state.fail(error, Instant::now() + self.metadata.backoff);
            if let Some(cursor) = cursor {
                state.cursor = cursor;
            }
        }
        Ok(())
    }
}

/// All records of a new partition were written after the consumer has started. Starting at its end
/// would skip those that were written before the consumer has found it.
fn cursor_at(start: Start, is_new: bool) -> Cursor {
    match start {
        Start::At(offset) => Cursor::At(Position::without_epoch(offset)),
        Start::Latest if !is_new => Cursor::Reset(Reset::Latest),
        Start::Earliest | Start::Latest => Cursor::Reset(Reset::Earliest),
    }
}

fn out_of_range(text: String) -> Error {
    Error::Response { code: ErrorCode::OFFSET_OUT_OF_RANGE, message: Some(text.into()) }
}
