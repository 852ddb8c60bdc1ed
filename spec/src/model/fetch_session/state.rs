//! States of the model.

use super::ghost::Ghost;
use super::invariants::Violations;
use crate::fetch_session::{Agenda, seen_while_idle};
use crate::partition::lag::Seen;
use crate::types::Offset;

/// The place of the partition in the session.
pub(super) const PLACE: u32 = 0;
/// Any recent time.
pub(super) const NOW_MS: i64 = 1;
/// Any time that is older than the maximum lag.
pub(super) const OLD_MS: i64 = 0;
const MAX_LAG_MS: i64 = 0;

/// A state of the model.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    pub(super) session: Session,
    pub(super) partition: Partition,
    /// `None` if the client is a consumer.
    pub(super) follower: Option<Follower>,
    pub(super) ghost: Ghost,
    /// The properties that the last step violates, a bit for each.
    pub(super) violations: Violations,
}

/// The client of the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Client {
    /// A consumer that reads from the leader.
    Consumer,
    /// A consumer that may be redirected to a replica in its rack.
    RackConsumer,
    /// A follower.
    Follower,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Session {
    pub(super) phase: Phase,
    pub(super) agenda: Agenda,
    /// The offset that the client requests.
    pub(super) offset: u8,
    pub(super) header: Header,
    pub(super) may_redirect: bool,
    pub(super) is_notified: bool,
    pub(super) ignores_commits: bool,
    /// Whether the first check of a follower's fetch is running.
    pub(super) is_first_check: bool,
    /// Whether the leader has yet to see the current fetch of a follower.
    pub(super) needs_comparison: bool,
    /// Whether the stored time of the last fetch is recent.
    pub(super) has_recent_fetch: bool,
    /// Whether the client has received the id of the session.
    pub(super) has_begun: bool,
}

/// The position of the driver. A check has the phases from `Comparing` to `Ending`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    #[default]
    Unopened,
    NoFetch,
    Comparing,
    Reading,
    Agreeing,
    Subscribing,
    Ending,
    Checked,
    Waiting,
}

/// The delivery of the current high watermark, log start offset and preferred replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Header {
    #[default]
    Changed,
    /// They are in the result of the last check.
    Found,
    Sent,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Partition {
    pub(super) end: u8,
    pub(super) high_watermark: u8,
    /// The number of changes since the last read, up to 1.
    pub(super) changes: u8,
    /// The number of the session's subscriptions, up to 2.
    pub(super) subscriptions: u8,
}

/// What the leader stores about the follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Follower {
    pub(super) seen: Seen,
    pub(super) is_in_sync: bool,
    pub(super) is_idle: bool,
    pub(super) awaits_lag_check: bool,
}

impl Follower {
    /// Returns its progress, including the fetches that have skipped the partition.
    pub(super) fn progress(self, session: &Session) -> Seen {
        let fetched_at_ms = if session.has_recent_fetch { NOW_MS } else { OLD_MS };
        if self.is_idle { seen_while_idle(self.seen, fetched_at_ms) } else { self.seen }
    }

    pub(super) fn end_idling(&mut self, session: &Session) {
        self.seen = self.progress(session);
        self.is_idle = false;
    }
}

impl State {
    /// Returns the end of the records that the client may read.
    pub(super) fn visible_end(&self) -> u8 {
        if self.follower.is_some() { self.partition.end } else { self.partition.high_watermark }
    }

    pub(super) fn is_behind(&self) -> bool {
        self.session.offset < self.visible_end()
    }

    /// Returns whether the current check is about to read the partition.
    pub(super) fn will_read(&self) -> bool {
        matches!(self.session.phase, Phase::Comparing | Phase::Reading)
    }

    pub(super) fn counts_as_lagging(&self) -> bool {
        let end = offset(self.partition.end);
        self.follower
            .is_some_and(|it| !it.progress(&self.session).keeps_up(end, NOW_MS, MAX_LAG_MS))
    }
}

pub(super) fn offset(records: u8) -> Offset {
    Offset(records.into())
}
