//! The actions of the model, and what each does.

use std::mem;

use super::state::{Client, Follower, Header, NOW_MS, OLD_MS, PLACE, Phase, State, offset};
use crate::fetch_session::{
    Change, Reply, Subscriber, Visit, follower_may_idle, has_missed, needs_lag_check, stays_idle,
};
use crate::partition::lag::Seen;

/// An action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// A client creates the session.
    Open(Client),
    /// A fetch arrives, and its first check takes the active partitions.
    Fetch {
        /// The offset, if the request lists the partition.
        listed: Option<u8>,
        /// Whether a timer replaces the notifications of commits.
        ignores_commits: bool,
    },
    /// The leader compares the offset of the follower with its log.
    Compare,
    /// The check reads the partition.
    Read {
        /// Whether other partitions have filled the response.
        is_full: bool,
    },
    /// The leader decides whether the follower may be idle.
    Agree,
    /// The check subscribes to the idle partition.
    Subscribe,
    /// The first check stores the time of a follower's fetch in the session.
    StoreTime,
    /// The broker sends the result of the last check.
    Respond,
    /// The fetch subscribes to the active partitions, and waits.
    Wait,
    /// The fetch wakes up, and a check takes the active partitions.
    Wake,
    /// The timer for the ignored commits wakes the fetch.
    CommitTimer,
    /// The leader appends a record.
    Append,
    /// The high watermark advances by one record.
    Commit,
    /// Another field of the response changes, such as the log start offset.
    Alter,
    /// A replica in the consumer's rack catches up. The partition does not report that.
    Redirect,
    /// The follower is removed from the ISR.
    Shrink,
    /// The follower joins the ISR.
    Expand,
    /// The periodic check for lag decides whether it is needed again.
    CheckLag,
    /// More than the maximum lag passes.
    Elapse,
    /// The broker responds to a consumer that has exceeded its quota.
    Throttle,
}

impl State {
    /// Applies an action. Returns `None` if it needs a follower, and the client is a consumer.
    pub(super) fn act(&mut self, action: Action) -> Option<()> {
        match action {
            Action::Open(client) => self.open(client),
            Action::Fetch { listed, ignores_commits } => self.fetch(listed, ignores_commits),
            Action::Compare => self.compare()?,
            Action::Read { is_full } => self.read(is_full),
            Action::Agree => self.agree()?,
            Action::Subscribe => {
                self.subscribe();
                self.end_reads();
            }
            Action::StoreTime => {
                self.session.has_recent_fetch = true;
                self.session.is_first_check = false;
                self.session.phase = Phase::Checked;
            }
            Action::Respond | Action::Throttle => self.respond(action == Action::Throttle),
            Action::Wait => {
                if self.session.agenda.active().contains(&PLACE) {
                    self.subscribe();
                }
                self.release_result(Header::Changed, Phase::Waiting);
            }
            Action::Wake => self.begin_check(),
            Action::CommitTimer => {
                self.session.ignores_commits = false;
                self.begin_check();
            }
            Action::Append => {
                self.partition.end += 1;
                self.step_leader();
                self.notify(Change::Append);
            }
            Action::Commit => {
                self.partition.high_watermark += 1;
                self.session.header = Header::Changed;
                self.step_leader();
                self.notify(Change::Commit);
            }
            Action::Alter => {
                self.session.header = Header::Changed;
                self.notify(Change::Other);
            }
            Action::Redirect => self.session.header = Header::Changed,
            Action::Shrink | Action::Expand => {
                self.follower.as_mut()?.is_in_sync = action == Action::Expand;
                self.step_leader();
                self.notify(Change::Other);
            }
            Action::CheckLag => self.check_lag()?,
            Action::Elapse => {
                let seen = &mut self.follower.as_mut()?.seen;
                (seen.at_ms, seen.caught_up_ms) = (OLD_MS, OLD_MS);
                self.session.has_recent_fetch = false;
            }
        }
        Some(())
    }

    fn open(&mut self, client: Client) {
        self.session.agenda.grow_to(PLACE + 1);
        self.session.may_redirect = client == Client::RackConsumer;
        self.session.phase = Phase::NoFetch;
        self.follower = (client == Client::Follower).then(|| Follower {
            seen: Seen::nothing(NOW_MS),
            is_in_sync: true,
            is_idle: false,
            awaits_lag_check: true,
        });
    }

    fn fetch(&mut self, listed: Option<u8>, ignores_commits: bool) {
        if let Some(offset) = listed {
            self.session.offset = offset;
            self.session.agenda.activate(PLACE);
        }
        self.session.ignores_commits = ignores_commits;
        self.session.is_first_check = self.follower.is_some();
        self.session.needs_comparison = self.follower.is_some();
        self.begin_check();
    }

    fn begin_check(&mut self) {
        let session = &mut self.session;
        if mem::take(&mut session.is_notified) {
            session.agenda.notified(PLACE);
        }
        if session.agenda.take().contains(&PLACE) {
            session.phase =
                if session.needs_comparison { Phase::Comparing } else { Phase::Reading };
        } else {
            self.end_reads();
        }
    }

    fn compare(&mut self) -> Option<()> {
        let follower = self.follower.as_mut()?;
        // A fetch that has waited no longer shows that the follower is alive.
        if self.session.is_first_check {
            let was_idle = follower.is_idle;
            follower.end_idling(&self.session);
            let (end, leader_end) = (offset(self.session.offset), offset(self.partition.end));
            follower.seen = follower.seen.fetched(end, leader_end, NOW_MS);
            if was_idle {
                // The leader does not distinguish this fetch from a late one of another session.
                self.notify(Change::Other);
            }
        }
        self.step_leader();
        self.session.needs_comparison = false;
        self.session.phase = Phase::Reading;
        Some(())
    }

    fn read(&mut self, is_full: bool) {
        self.partition.changes = 0;
        if self.session.header == Header::Changed {
            self.session.header = Header::Found;
        }
        let visit = Visit {
            offset: offset(self.session.offset),
            high_watermark: offset(self.partition.high_watermark),
            is_returned: self.session.header == Header::Found || (self.is_behind() && !is_full),
            is_provisional: self.session.may_redirect,
        };
        if !visit.is_idle() {
            self.stay_active();
        } else if self.follower.is_some() {
            self.session.phase = Phase::Agreeing;
        } else {
            self.session.phase = Phase::Subscribing;
        }
    }

    fn agree(&mut self) -> Option<()> {
        let follower = self.follower.as_mut()?;
        let seen = follower.progress(&self.session);
        if follower_may_idle(seen, follower.is_in_sync, offset(self.partition.end)) {
            follower.is_idle = true;
            self.session.phase = Phase::Subscribing;
        } else {
            self.stay_active();
        }
        Some(())
    }

    fn stay_active(&mut self) {
        self.session.agenda.activate(PLACE);
        self.end_reads();
    }

    fn end_reads(&mut self) {
        self.session.phase =
            if self.session.is_first_check { Phase::Ending } else { Phase::Checked };
    }

    fn respond(&mut self, is_throttled: bool) {
        match Reply::of(self.session.has_begun, is_throttled) {
            Reply::Results => self.release_result(Header::Sent, Phase::NoFetch),
            Reply::OnlySession => self.release_result(Header::Changed, Phase::NoFetch),
            Reply::Nothing => return *self = Self::default(),
        }
        self.session.has_begun = true;
    }

    /// Sends or drops the result of the last check.
    fn release_result(&mut self, header: Header, phase: Phase) {
        if self.session.header == Header::Found {
            self.session.header = header;
        }
        self.session.phase = phase;
    }

    fn subscribe(&mut self) {
        if !self.session.agenda.subscribes(PLACE) {
            return;
        }
        if has_missed(0, self.partition.changes.into()) {
            self.session.is_notified = true;
        } else {
            self.partition.subscriptions = (self.partition.subscriptions + 1).min(2);
        }
    }

    fn notify(&mut self, change: Change) {
        let subscriber = match self.follower {
            Some(_) => Subscriber::Follower { ignores_commits: self.session.ignores_commits },
            None => Subscriber::Consumer,
        };
        self.partition.changes = 1;
        if change.concerns(subscriber) {
            self.session.is_notified |= mem::take(&mut self.partition.subscriptions) > 0;
        }
    }

    /// Does what the driver adds to each step of the partition's core.
    fn step_leader(&mut self) {
        let Some(follower) = &mut self.follower else { return };
        if !stays_idle(follower.seen, offset(self.partition.end)) {
            follower.end_idling(&self.session);
        }
        follower.awaits_lag_check = true;
    }

    fn check_lag(&mut self) -> Option<()> {
        let follower = self.follower.as_mut()?;
        let in_sync = follower.is_in_sync.then(|| follower.progress(&self.session));
        let (committed, end) = (offset(self.partition.high_watermark), offset(self.partition.end));
        follower.awaits_lag_check = needs_lag_check(in_sync.into_iter(), committed, end);
        Some(())
    }
}
