//! Switches partitions to their copies, in groups that share the writes of the checkpoints.
//!
//! Each checkpoint lists all partitions of its log directory. If every move wrote them, the number
//! of written bytes would grow with the square of the number of moves.
//!
//! 1. The checkpoints of both directories are locked.
//! 2. The target gets the entries of the whole group, durably.
//! 3. The partitions switch one by one. One that was truncated since 2 does not.
//! 4. The source loses the entries of those that have switched.
//!
//! After a crash, each replica therefore has entries in the directory in which it is found.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use kraftig_log::copy::MoveError;

use super::{Active, Move, Step};
use crate::storage::directories::Names;
use crate::storage::hosting::ReplicaManager;
use crate::storage::partition::Switch;
use crate::storage::shared::Key;

/// Maximum number of moves in a group. Truncations and `DeleteRecords` in both directories wait for
/// the whole group.
const MAX_GROUP_MOVES: usize = 32;
/// Maximum delay of the throttle at which another move may copy its last records to join a group.
const MAX_THROTTLE_DELAY: Duration = Duration::from_millis(20);

impl ReplicaManager {
    /// Switches a move that is ready, and others between the same directories that are ready too.
    pub(super) fn switch_with_others(&self, active: &mut Active, first: Move) {
        let mut group = self.gather(active, first);
        // The copy of the last step lags least. With it first, a group of busy partitions makes
        // progress whenever a single move would.
        group.reverse();
        let steps = self.switch_group(&mut group);
        for (one, step) in group.into_iter().zip(steps) {
            self.conclude(active, one, step);
        }
    }

    /// Removes and returns the group of `first`.
    fn gather(&self, active: &mut Active, first: Move) -> Vec<Move> {
        let may_join = |one: &Move| {
            one.has_caught_up
                && Arc::ptr_eq(&one.target, &first.target)
                && Arc::ptr_eq(&one.partition.directory, &first.partition.directory)
                && self.is_assigned(&one.partition, &one.target)
        };
        let others = active.moves.iter().filter(|(_, one)| may_join(one));
        let keys: Vec<Key> = others.map(|(key, _)| *key).take(MAX_GROUP_MOVES - 1).collect();
        let mut group = vec![first];
        for key in keys {
            if self.cluster.throttles.directories.wait() > MAX_THROTTLE_DELAY {
                break;
            }
            let Some(mut one) = active.moves.remove(&key) else { continue };
            match self.step_or_fail(&mut one, false) {
                Step::Ready => group.push(one),
                step => self.conclude(active, one, step),
            }
        }
        group
    }

    /// Returns the result of each move. One that remains [`Step::Ready`] is retried later.
    fn switch_group(&self, group: &mut [Move]) -> Vec<Step> {
        let (source, target) = ((*group[0].partition.directory).clone(), group[0].target.clone());
        // Only one thread at a time locks two directories, so the order is free.
        let (mut of_source, mut of_target) = (source.checkpoints(), target.checkpoints());
        let plans: Vec<_> = group.iter().map(|one| one.partition.plan_switch()).collect();
        let entries: Vec<_> = group
            .iter()
            .zip(&plans)
            .filter_map(|(one, plan)| plan.map(|(_, offsets)| (one.partition.name(), offsets)))
            .collect();
        if !of_target.take_over(&of_source, &entries) {
            return vec![Step::Failed; group.len()];
        }
        let mut steps = vec![Step::Ready; group.len()];
        let mut moved = Names::new();
        for (index, (one, plan)) in group.iter_mut().zip(plans).enumerate() {
            let Some((truncations, _)) = plan.filter(|_| !one.has_failed()) else { continue };
            let Some(copy) = &mut one.copy else { continue };
            match one.partition.switch_to(copy, &target, truncations) {
                Ok(Switch::Done(old)) => {
                    target.awaited.fetch_sub(usize::from(one.is_reported), Ordering::AcqRel);
                    let delay = Duration::from_millis(one.partition.config().file_delete_delay_ms);
                    if let Some(path) = old {
                        self.cluster.removals.add(path, delay);
                    }
                    moved.insert(one.partition.name());
                    steps[index] = Step::Moved;
                }
                Ok(Switch::NotYet) => {}
                Err(MoveError::NotMoved(error) | MoveError::Interrupted(error)) => {
                    Self::fail_move(one, error);
                    steps[index] = Step::Failed;
                    // The copy may be marked as complete while its source accepts more records, so
                    // nothing may delay its cancellation.
                    return steps;
                }
            }
        }
        if !moved.is_empty() {
            // Entries that remain do no harm.
            of_source.forget_all(&moved);
        }
        steps
    }
}
