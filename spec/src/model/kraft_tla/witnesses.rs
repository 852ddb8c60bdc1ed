//! Witnesses: each kind of action, an acknowledged value, and a truncated log.

use super::actions::{Action, ActionKind};
use super::bounds::Bounds;
use super::state::{Progress, State};
use crate::model::{FAULTS, Witness};

const ACKNOWLEDGED: u64 = 1 << ActionKind::ALL.len();
const TRUNCATED: u64 = ACKNOWLEDGED << 1;

/// The witnesses, in the order of their bits.
pub(super) fn all(Bounds { servers, values, elections, restarts }: Bounds) -> Vec<Witness> {
    let elects = elections > 0;
    let has_rpcs = elects && servers > 1;
    let diverges = elections > 1 && servers > 2 && values > 0;
    let is_required = |what| match what {
        ActionKind::Restart => restarts > 0,
        ActionKind::RequestVote | ActionKind::BecomeLeader => elects,
        ActionKind::ClientRequest => elects && values > 0,
        ActionKind::HandleVoteRequest
        | ActionKind::HandleVoteResponse
        | ActionKind::HandleBeginQuorum
        | ActionKind::SendFetch
        | ActionKind::AcceptFetch
        | ActionKind::HandleFetched => has_rpcs,
        ActionKind::RefuseFetch => has_rpcs && (elections > 1 || restarts > 0),
        // With two servers, the one that waits for a response would have to cause the refusal
        // itself.
        ActionKind::HandleRefused => has_rpcs && (elections > 1 && servers > 2 || restarts > 0),
        ActionKind::AnswerDiverging | ActionKind::HandleDiverging => diverges,
    };
    let actions = ActionKind::ALL.map(|kind| (kind.name(), is_required(kind)));
    let others = [("a value acknowledged", has_rpcs && values > 0), ("a log truncated", diverges)];
    actions.into_iter().chain(others).map(|(name, required)| Witness { name, required }).collect()
}

/// The witnesses and the faults of a step.
pub(super) fn of_step(bounds: Bounds, action: Option<&Action>, next: &State) -> u64 {
    let mut covered = 0;
    if let Some(action) = action {
        covered |= 1 << action.what as u32 | u64::from(action.what.faults()) << FAULTS;
        // When logs diverge, the follower's log is always longer than the common prefix.
        if action.what == ActionKind::HandleDiverging {
            covered |= TRUNCATED;
        }
    }
    if (1..=bounds.values).any(|value| next.progress(value) == Progress::Acknowledged) {
        covered |= ACKNOWLEDGED;
    }
    covered
}
