//! The timers of a node: which of them run in a role, and how long they last.
//!
//! Safety does not depend on a duration, but progress does. A voter writes its vote to disk before
//! it responds, so an election takes as long as several flushes, whose duration is not known.
//! Two rules keep a timer from ending an election that only needs more time:
//!
//! * A candidate gives up before its timeout only if it cannot win any more.
//! * Each failed election doubles the timers, until a record is committed.

use std::collections::BTreeSet;

use kraftig_mutable::mutable;

use super::event::{Effect, Timer};
use super::state::{Role, State};
use super::step::Step;
use crate::types::NodeId;

/// After a first lost election, a candidate tries again after a random delay of up to this time
/// multiplied by the number of voters.
const ELECTION_BACKOFF_MS: u64 = 50;
/// A delay grows to at most this number of fetch timeouts, which limits the wait after an outage.
/// That is enough for any disk with which a leader can stay: its flushes take less than one fetch
/// timeout, and no timer of an election waits for more than five of them.
const MAX_FETCH_TIMEOUTS: u64 = 5;

/// What has delayed a node since it last learned of a commit. It decides only how long timers last.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Setbacks {
    /// The number of elections in which the node has voted, for itself or for another candidate.
    pub(super) elections: u32,
    /// The voters that could not be reached, and have not responded since.
    pub(super) unreachable: BTreeSet<NodeId>,
}

#[mutable]
impl State {
    /// Returns the number of elections in a row in which this node has voted, and after which it
    /// has learned of no commit. The latest one does not count, as it may still succeed.
    pub fn failed_elections(&self) -> u32 {
        self.setbacks.elections.saturating_sub(1)
    }

    /// Returns a delay, doubled for each failed election.
    fn grown(&self, delay_ms: u64) -> u64 {
        let limit_ms = self.config.timeouts.fetch_ms.saturating_mul(MAX_FETCH_TIMEOUTS);
        let factor = 2u64.saturating_pow(self.failed_elections());
        delay_ms.saturating_mul(factor).min(limit_ms).max(delay_ms)
    }

    /// Whether this node is a candidate with a rival, and the voters that have neither refused nor
    /// are unreachable are no majority.
    fn has_lost_election(&self) -> bool {
        let Role::Candidate { refused, .. } = &self.role else { return false };
        let may_grant =
            |id: &NodeId| !refused.contains(id) && !self.setbacks.unreachable.contains(id);
        let can_win = self.voters().is_majority(self.voters().ids().filter(may_grant).count());
        !refused.is_empty() && !can_win
    }
}

impl<P> Step<'_, P> {
    /// Sets all timers of the node's role.
    pub(super) fn set_timers(&mut self) {
        for timer in timers(&self.state.role, self.state.may_campaign()) {
            self.set_timer(*timer);
        }
    }

    pub(super) fn set_timer(&mut self, timer: Timer) {
        let is_for_leader = matches!(timer, Timer::CheckQuorum | Timer::BeginQuorumEpoch);
        if is_for_leader && self.state.is_alone() {
            return;
        }
        let timeouts = self.state.config.timeouts;
        let is_resigned = matches!(self.state.role, Role::Resigned { .. });
        let min_ms = match timer {
            // Leaving its epoch ends no election.
            Timer::Election if is_resigned => timeouts.election_ms,
            Timer::Election => self.state.grown(timeouts.election_ms),
            Timer::Fetch => self.state.grown(timeouts.fetch_ms),
            Timer::CheckQuorum => self.state.grown(timeouts.fetch_ms * 3 / 2),
            // It only repeats a message, and ends nothing.
            Timer::BeginQuorumEpoch => timeouts.fetch_ms / 2,
        };
        let max_ms = if timer == Timer::Election { min_ms * 2 } else { min_ms };
        self.effects.push(Effect::SetTimer { timer, min_ms, max_ms });
    }

    /// Lets a candidate that has lost try again after a short random delay. Once that delay has
    /// outgrown the election timeout, it is not short any more, and the candidate keeps its timer.
    pub(super) fn retry_if_lost(&mut self) {
        let timeouts = self.state.config.timeouts;
        let first_ms = ELECTION_BACKOFF_MS * self.state.voters().len() as u64;
        let backoff_ms = self.state.grown(first_ms);
        if self.state.has_lost_election() && backoff_ms <= timeouts.election_ms.max(first_ms) {
            let max_ms = backoff_ms.min(timeouts.election_backoff_max_ms);
            self.effects.push(Effect::SetTimer { timer: Timer::Election, min_ms: 0, max_ms });
        }
    }

    /// Notes that a voter cannot be reached. A candidate does not wait for its vote.
    pub(super) fn note_unreachable(&mut self, node: NodeId) {
        if self.state.voters().has(node) && self.state.setbacks.unreachable.insert(node) {
            self.retry_if_lost();
        }
    }

    /// Forgets the setbacks after a commit. Timers that have grown get their configured durations.
    pub(super) fn note_commit(&mut self) {
        let have_grown = self.state.failed_elections() > 0;
        self.state.setbacks = Setbacks::default();
        if have_grown {
            self.set_timers();
        }
    }

    /// Notes that this node votes in an election.
    pub(super) fn note_election(&mut self) {
        self.state.setbacks.elections = self.state.setbacks.elections.saturating_add(1);
    }
}

/// The timers that run in a role.
pub(super) fn timers(role: &Role, may_campaign: bool) -> &'static [Timer] {
    match role {
        Role::Unattached if !may_campaign => &[],
        Role::Unattached
        | Role::Prospective { .. }
        | Role::Candidate { .. }
        | Role::Resigned { .. } => &[Timer::Election],
        Role::Follower { .. } => &[Timer::Fetch],
        Role::Leader { .. } => &[Timer::CheckQuorum, Timer::BeginQuorumEpoch],
    }
}
