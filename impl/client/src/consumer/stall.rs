//! Explains why a consumer does not receive records.

use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_wire::ErrorCode;

use super::partition::{Cursor, State};
use super::{Consumer, name};
use crate::Error;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Time before the first warning of an error. Elections and new topics take less.
const ERROR_DELAY: Duration = Duration::from_secs(2);
/// Time before the first warning without an error. A new group delays its assignment by 3 s.
const WAIT_DELAY: Duration = Duration::from_secs(10);
const WARNING_INTERVAL: Duration = Duration::from_secs(30);

/// The times of the warnings.
pub(super) struct Stall {
    check_at: Instant,
    since: Option<Instant>,
    warned_at: Option<Instant>,
}

/// A sentence, and how long it must apply before it is a warning.
type Reason = (String, Duration);

impl Stall {
    pub(super) fn new() -> Self {
        Self { check_at: Instant::now(), since: None, warned_at: None }
    }
}

impl Consumer {
    /// Returns why there may be records that the consumer has not returned, or `None` if it has
    /// reached the end of all its partitions.
    pub fn why_not_at_end(&self) -> Option<String> {
        self.obstacle().map(|(reason, _)| reason).or_else(|| {
            let (partition, _) = self.existing().find(|(_, state)| !state.is_at_end())?;
            Some(format!("{} has not been read to its end.", name(partition)))
        })
    }

    /// Warns if the consumer has been unable to read for a while. Returns the next time to check.
    pub(super) fn report_stall(&mut self) -> Instant {
        let now = Instant::now();
        if now < self.stall.check_at {
            return self.stall.check_at;
        }
        self.stall.check_at = now + CHECK_INTERVAL;
        let idle = || ("The group assigns no partition to this member.".to_owned(), WAIT_DELAY);
        let Some((reason, delay)) =
            self.obstacle().or_else(|| self.partitions.is_empty().then(idle))
        else {
            (self.stall.since, self.stall.warned_at) = (None, None);
            return self.stall.check_at;
        };
        let since = *self.stall.since.get_or_insert(now);
        if now >= self.stall.warned_at.map_or(since + delay, |at| at + WARNING_INTERVAL) {
            self.stall.warned_at = Some(now);
            self.warn(&format!("{reason} Waiting."));
        }
        self.stall.check_at
    }

    fn obstacle(&self) -> Option<Reason> {
        if !self.metadata.is_known() {
            let addresses = self.addresses.join(",");
            return Some((format!("No broker has responded at {addresses}."), WAIT_DELAY));
        }
        if let Some(topic) = self.metadata.missing() {
            let what = format!("Cannot read {}", topic.name);
            return Some(match topic.error {
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                    (format!("The topic {} does not exist.", topic.name), ERROR_DELAY)
                }
                code => failed(&what, &Error::Response { code, message: None }),
            });
        }
        if self.metadata.topics.is_empty() {
            return Some(("No topic matches.".to_owned(), ERROR_DELAY));
        }
        if let Some(group) = &self.group {
            let id = &group.coordinator.options.id;
            if let Some(error) = group.coordinator.problem() {
                return Some(failed(&format!("The coordinator of group {id} fails"), &error));
            }
            if !group.is_assigned {
                return Some((
                    format!("The group {id} has not assigned partitions yet."),
                    WAIT_DELAY,
                ));
            }
        }
        self.existing().find_map(|(partition, state)| self.obstacle_of(&name(partition), state))
    }

    fn obstacle_of(&self, name: &str, state: &State) -> Option<Reason> {
        if let Some(error) = &state.error {
            return Some(failed(&format!("Cannot read {name}"), error));
        }
        let text = match state.leader {
            None => format!("{name} has no leader."),
            Some(_) if state.cursor == Cursor::Committed => {
                return Some((format!("The committed offset of {name} is unknown."), WAIT_DELAY));
            }
            Some(id) if self.is_overdue(state) => {
                format!("Broker {id}, the leader of {name}, does not respond.")
            }
            Some(id) if self.throttle(state).is_some_and(|it| it.is_lasting(Instant::now())) => {
                format!("A quota of broker {id} withholds the records of {name}.")
            }
            Some(_) if state.is_ahead_of_leader() => {
                format!("The position in {name} has a later epoch than the partition's leader.")
            }
            Some(_) => return None,
        };
        Some((text, ERROR_DELAY))
    }
}

fn failed(what: &str, error: &Error) -> Reason {
    (format!("{what}: {}.", error.to_string().trim_end_matches('.')), ERROR_DELAY)
}
