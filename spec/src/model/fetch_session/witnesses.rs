//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::Action;
use super::bounds::Bounds;
use super::state::{Header, OLD_MS, Phase, State};

witnesses! {
    |_: Bounds|
    fn of(before: &State, action: Action, after: &State);
    /// The fetch of a consumer does not read the partition.
    ConsumerSkips = "consumer skips the partition"
        => matches!(action, Action::Fetch { .. }) && !after.will_read() && after.follower.is_none(),
    /// A change between the read and the subscription notifies the session.
    SubscribedLate = "change before the subscription"
        => action == Action::Subscribe && is_notified(before, after),
    /// A change notifies a waiting fetch.
    Woken = "waiting fetch notified"
        => before.session.phase == Phase::Waiting && is_notified(before, after),
    /// A full response omits a partition with records.
    LeftOut = "records left out"
        => action == Action::Read { is_full: true } && after.session.header == Header::Sent,
    /// A subscription outlasts a commit.
    CommitIgnored = "commit ignored"
        => action == Action::Commit && after.partition.subscriptions > 0,
    /// An idle follower is removed from the ISR.
    IdleRemoved = "idle follower removed from the ISR"
        => action == Action::Shrink && before.follower.is_some_and(|it| it.is_idle),
    /// At an append, only fetches that have skipped the partition show that the follower keeps up.
    IdleKeepsUp = "idle follower keeps up"
        => action == Action::Append && is_long_idle(before) && !after.counts_as_lagging(),
    /// At an append, an idle follower has stopped fetching.
    IdleLags = "stopped follower lags"
        => action == Action::Append && is_long_idle(before) && after.counts_as_lagging(),
    /// The checks for lag pause.
    Paused = "checks for lag paused" => after.follower.is_some_and(|it| !it.awaits_lag_check),
    /// A quota withholds new offsets from a session.
    Withheld = "new offsets withheld"
        => action == Action::Throttle && before.session.header == Header::Found
            && after.session.has_begun,
}

fn is_notified(before: &State, after: &State) -> bool {
    !before.session.is_notified && after.session.is_notified
}

fn is_long_idle(state: &State) -> bool {
    state.follower.is_some_and(|it| it.is_idle && it.seen.at_ms == OLD_MS)
}
