//! What the properties record about a path, without the core. No action reads it.

use super::actions::Action;
use super::state::{Client, State};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Ghost {
    pub(super) unread: Unread,
    pub(super) lag: Lag,
}

/// The most urgent change for the client since the last read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Unread {
    #[default]
    Nothing,
    Commit,
    Other,
}

/// The fetches of the follower within the maximum lag. A fetch takes time, so there is a range
/// between `is_caught_up` and `may_be_caught_up` in which the leader may decide either way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Lag {
    /// Whether a fetch has arrived, and its first check has not ended.
    pub(super) has_arrived: bool,
    /// Whether such a fetch was still at the end of the log after that check.
    pub(super) is_caught_up: bool,
    /// The end of the log when the broker first processed a fetch.
    pub(super) first_end: Option<u8>,
    /// Whether a fetch has reached `first_end`, or the leader is new.
    pub(super) may_be_caught_up: bool,
}

impl Ghost {
    pub(super) fn record(&mut self, before: &State, action: Action) {
        let (is_follower, lag) = (before.follower.is_some(), &mut self.lag);
        match action {
            Action::Append if is_follower => self.unread = Unread::Other,
            Action::Commit => self.unread = self.unread.max(Unread::Commit),
            Action::Alter => self.unread = Unread::Other,
            Action::Read { .. } => self.unread = Unread::Nothing,
            Action::Open(Client::Follower) => lag.may_be_caught_up = true,
            Action::Fetch { .. } => lag.has_arrived = is_follower,
            Action::Compare if before.session.is_first_check => lag.record_position(before),
            Action::StoreTime => {
                lag.record_position(before);
                lag.is_caught_up |= lag.has_arrived && !before.is_behind();
                lag.has_arrived = false;
            }
            Action::Elapse => *lag = Lag::default(),
            _ => {}
        }
    }
}

impl Lag {
    fn record_position(&mut self, state: &State) {
        let first_end = self.first_end.unwrap_or(state.partition.end);
        self.may_be_caught_up |= state.session.offset >= first_end;
        // An offset that is no longer needed would multiply the states.
        self.first_end = (!self.may_be_caught_up).then_some(first_end);
    }
}
