//! Finds paths of the model.

use std::collections::{BTreeSet, VecDeque};

use kraftig_spec::model::quorum::{Packed, QuorumModel, Successor, World};

use super::super::random::Random;
use super::actions::{Phases, crash_inside, is_routine, power_loss};
use super::coverage::Coverage;
use super::path::Path;

/// Maximum number of states of a search.
pub(super) const MAX_STATES: usize = 100_000;
/// The number of steps that a walk adds to its route.
const WALK_STEPS: usize = 20;

/// A breadth-first search.
pub(super) struct Search<'a> {
    pub(super) model: &'a QuorumModel,
    /// Worlds with the same key are visited once.
    pub(super) key: &'a dyn Fn(&World) -> Packed,
    /// Whether the search continues after a step.
    pub(super) continues: &'a dyn Fn(&Successor) -> bool,
    /// Whether a step is the last one.
    pub(super) is_goal: &'a dyn Fn(&Successor) -> bool,
}

impl Search<'_> {
    /// Extends a path up to the goal.
    pub(super) fn extend(&self, start: &Path) -> Option<Path> {
        let mut seen = BTreeSet::from([(self.key)(start.end())]);
        let mut queue = VecDeque::from([start.clone()]);
        while let Some(path) = queue.pop_front() {
            for step in path.choices(self.model).possible {
                if (self.is_goal)(&step) {
                    return Some(path.then(step));
                }
                if (self.continues)(&step)
                    && seen.len() < MAX_STATES
                    && seen.insert((self.key)(&step.world))
                {
                    queue.push_back(path.then(step));
                }
            }
        }
        None
    }
}

/// Returns paths that leave a route with their last step: one for each kind of action, kind of
/// request, point of a crash, and effect on a log that is possible along the route.
pub(super) fn branches(
    model: &QuorumModel,
    prefixes: &[Path],
    coverage: &mut Coverage,
) -> Vec<Path> {
    let (mut seen, mut found) = (BTreeSet::new(), Vec::new());
    for prefix in prefixes {
        let choices = prefix.choices(model);
        coverage.add_excluded(&choices.excluded);
        for step in choices.possible {
            let rpc = Phases::of(step.action).map(|rpc| (rpc.kind, rpc.is_answered));
            let crash = crash_inside(step.action).map(|(_, crash)| crash.effects);
            let loss = step.lost.then_some(step.world.committed.is_empty());
            if seen.insert((step.action.kind().name(), rpc, crash, loss, step.truncated)) {
                found.push(prefix.then(step));
            }
        }
    }
    found
}

/// Extends a path by random steps. Most of them are routine, so that the quorum makes progress
/// between its faults.
pub(super) fn walk(
    model: &QuorumModel,
    start: &Path,
    random: &mut Random,
    coverage: &mut Coverage,
) -> Path {
    let mut path = start.clone();
    for _ in 0..WALK_STEPS {
        let choices = path.choices(model);
        coverage.add_excluded(&choices.excluded);
        let share = random.below(100);
        let is_preferred = |step: &Successor| match share {
            0..60 => is_routine(step.action),
            60..75 => power_loss(step.action).is_some(),
            _ => !is_routine(step.action) && power_loss(step.action).is_none(),
        };
        let (preferred, others): (Vec<_>, Vec<_>) =
            choices.possible.into_iter().partition(is_preferred);
        let mut steps = if preferred.is_empty() { others } else { preferred };
        if steps.is_empty() {
            break;
        }
        let chosen = random.below(steps.len() as u64) as usize;
        path = path.then(steps.swap_remove(chosen));
    }
    path
}
