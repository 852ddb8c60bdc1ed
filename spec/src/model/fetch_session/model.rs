//! The model of a fetch session: its initial state, its actions, and the next state.

use super::actions::Action;
use super::bounds::{Bounds, BoundsError};
use super::invariants::{Check, Property};
use super::state::{Client, Phase, State, offset};
use super::witnesses::Witness;
use crate::fetch_session::mutant;
use crate::model::kit::{Checker, Model};

/// A partition in a fetch session on its leader.
#[derive(Clone, Copy, Debug)]
pub struct FetchSession {
    bounds: Bounds,
}

bounds!(FetchSession, Bounds, BoundsError);

impl Model for FetchSession {
    type State = State;
    type Action = Action;
    type Property = Property;
    type Witness = Witness;
    type Mutant = mutant::Mutant;

    fn init_state(&self) -> State {
        State::default()
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let State { session, partition, follower, .. } = state;
        let mut actions = session_actions(state);
        if session.phase == Phase::Unopened {
            return actions;
        }
        let committed = offset(partition.high_watermark);
        let is_replicated = follower.is_none_or(|it| !it.is_in_sync || it.seen.end > committed);
        let changes = [
            (Action::Append, partition.end < self.bounds.records),
            (Action::Commit, partition.high_watermark < partition.end && is_replicated),
            (Action::Alter, true),
            (Action::Redirect, session.may_redirect),
            (Action::Shrink, follower.is_some_and(|it| it.is_in_sync)),
            (Action::Expand, follower.is_some_and(|it| !it.is_in_sync && it.seen.end >= committed)),
            (Action::CheckLag, follower.is_some_and(|it| it.awaits_lag_check)),
            (Action::Elapse, follower.is_some()),
        ];
        for (action, is_possible) in changes {
            actions.extend(is_possible.then_some(action));
        }
        actions
    }

    fn next_state(&self, state: &State, action: Action, checker: &mut Checker) -> Option<State> {
        let mut next = state.clone();
        next.act(action)?;
        next.ghost.record(state, action);
        if next == *state {
            return None;
        }
        if matches!(action, Action::Fetch { .. } | Action::Wake | Action::CommitTimer) {
            checker.report(Check::taken(&next));
        }
        if action == Action::Throttle {
            checker.report(Check::throttled(state, &next));
        }
        checker.report(Check::state(&next));
        checker.reach_all(Witness::of(state, action, &next));
        Some(next)
    }

    fn is_fault(action: Action) -> bool {
        matches!(action, Action::Shrink | Action::Elapse)
    }
}

/// Returns the next steps of the client and of its fetch.
fn session_actions(state: &State) -> Vec<Action> {
    match state.session.phase {
        Phase::Unopened => {
            [Client::Consumer, Client::RackConsumer, Client::Follower].map(Action::Open).into()
        }
        Phase::NoFetch => {
            let mut fetches = Vec::new();
            for listed in [None].into_iter().chain((0..=state.visible_end()).map(Some)) {
                fetches.push(Action::Fetch { listed, ignores_commits: false });
                if state.follower.is_some() {
                    fetches.push(Action::Fetch { listed, ignores_commits: true });
                }
            }
            fetches
        }
        Phase::Comparing => vec![Action::Compare],
        Phase::Reading if state.is_behind() => {
            vec![Action::Read { is_full: false }, Action::Read { is_full: true }]
        }
        Phase::Reading => vec![Action::Read { is_full: false }],
        Phase::Agreeing => vec![Action::Agree],
        Phase::Subscribing => vec![Action::Subscribe],
        Phase::Ending => vec![Action::StoreTime],
        Phase::Checked if state.follower.is_some() => vec![Action::Respond, Action::Wait],
        Phase::Checked => vec![Action::Respond, Action::Wait, Action::Throttle],
        Phase::Waiting if state.session.ignores_commits => vec![Action::Wake, Action::CommitTimer],
        Phase::Waiting => vec![Action::Wake],
    }
}
