//! The safety properties of a fetch session, each with its sentence and its check.

use super::ghost::Unread;
use super::state::{Header, Phase, State};

properties! {
    /// A property of a state.
    pub enum Property;

    checks {
        /// Checks the state after a step.
        state(state: &State),
        /// Checks the state after a check has taken the active partitions.
        taken(state: &State),
        /// Checks a response to a consumer that has exceeded its quota.
        throttled(before: &State, after: &State),
    }

    /// A check reads each partition that has records, new offsets or a redirection for the client.
    NewsIsRead {
        taken: |state| {
            state.will_read() || (!state.is_behind() && state.session.header == Header::Sent)
        },
    }

    /// A waiting fetch has a notification if a partition has changed for its client since the last
    /// read. For a commit, a follower may have a timer instead.
    WaitingFetchIsWoken {
        state: |State { session, ghost, .. }| {
            let tolerated = if session.ignores_commits { Unread::Commit } else { Unread::Nothing };
            session.phase != Phase::Waiting || session.is_notified || ghost.unread <= tolerated
        },
    }

    /// A session has at most one subscription or notification for a partition.
    OneSubscription {
        state: |state| state.partition.subscriptions + u8::from(state.session.is_notified) <= 1,
    }

    /// The leader sees each fetch of a follower that is not in the ISR.
    OutOfSyncIsSeen {
        taken: |state| state.will_read() || state.follower.is_none_or(|it| it.is_in_sync),
    }

    /// A follower that has fetched at the end of the log within the maximum lag does not count as
    /// lagging, also if that fetch has skipped the partition.
    CaughtUpDoesNotLag {
        state: |state| !(state.ghost.lag.is_caught_up && state.counts_as_lagging()),
    }

    /// A follower that lacks records counts as lagging if it has not caught up within the maximum
    /// lag, whether it still fetches or not.
    StalledFollowerLags {
        state: |state| {
            !lacks_records(state) || state.ghost.lag.may_be_caught_up || state.counts_as_lagging()
        },
    }

    /// A check for lag is scheduled while a follower lacks records, if it is in the ISR or may hold
    /// the high watermark back because it is about to join.
    LagIsChecked {
        state: |state| {
            let has_uncommitted = state.partition.high_watermark < state.partition.end;
            let holds_back = has_uncommitted && state.ghost.lag.is_caught_up;
            let paused = state.follower.filter(|it| !it.awaits_lag_check);
            !(lacks_records(state) && paused.is_some_and(|it| it.is_in_sync || holds_back))
        },
    }

    /// A throttled response does not end a session.
    ThrottleKeepsSession {
        throttled: |before, after| !before.session.has_begun || after.session.has_begun,
    }

    /// A session does not begin with a throttled response, which has no partitions.
    SessionBeginsWithResults {
        throttled: |before, after| before.session.has_begun || !after.session.has_begun,
    }
}

/// Returns whether a follower is behind, unless its new offset is still on its way to the leader.
fn lacks_records(state: &State) -> bool {
    state.follower.is_some() && state.is_behind() && state.session.phase != Phase::Comparing
}
