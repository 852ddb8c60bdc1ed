//! Corrects the description of the last pre-vote that a node needs.
//!
//! In the model with atomic RPCs, the last pre-vote counts as soon as the voter grants it, and its
//! response arrives in a separate step. The model does not store the sender of that response, and
//! describes the first step as one without a response.

use std::collections::BTreeMap;

use kraftig_spec::model::{Drawing, Mark, PathStep};

const RESPONSE_LOST: &str = ", answer lost";
const ARRIVES: &str = ": its answer arrives";

/// The voter that granted the last necessary pre-vote, for each candidate. Both are lanes.
#[derive(Clone, Default)]
pub struct PreVotes {
    granted: BTreeMap<usize, usize>,
}

impl PreVotes {
    /// Corrects all steps of a path.
    pub fn correct(steps: &mut [(PathStep, Drawing)]) -> Self {
        let mut known = Self::default();
        for at in 1..steps.len() {
            let (before, after) = steps.split_at_mut(at);
            known.step(&before[at - 1].0, &mut after[0]);
        }
        known
    }

    /// Corrects a step if only the previous state is known. Then the sender of the last response is
    /// unknown.
    pub(crate) fn alone(before: &PathStep, step: &mut (PathStep, Drawing)) {
        Self::default().step(before, step);
        let (step, drawing) = step;
        if let Some((from, to)) = step.message
            && is_decisive(step, drawing)
            && has_enough(before, to)
        {
            step.action = step.action.replace(&format!(" -> {}{ARRIVES}", from + 1), ARRIVES);
        }
    }

    /// Corrects a step that follows `before`.
    pub(crate) fn step(&mut self, before: &PathStep, (step, drawing): &mut (PathStep, Drawing)) {
        let Some((from, to)) = step.message.filter(|_| step.action.starts_with("PreVote ")) else {
            return;
        };
        if step.action.contains(RESPONSE_LOST)
            && !has_enough(before, from)
            && has_enough(step, from)
        {
            step.action = step.action.replace(RESPONSE_LOST, ", answer on its way");
            self.granted.insert(from, to);
        } else if is_decisive(step, drawing)
            && has_enough(before, to)
            && let Some(voter) = self.granted.remove(&to)
        {
            // The response is sent from the voter to the candidate.
            let suffix = |voter: usize| format!(" -> {}{ARRIVES}", voter + 1);
            step.action = step.action.replace(&suffix(from), &suffix(voter));
            step.message = Some((voter, to));
            if let Some(Mark::Arrow(arrow)) = drawing.marks.first_mut() {
                arrow.from = voter;
            }
        }
    }
}

/// A response that was held back has its fields, and names its real sender.
fn is_decisive(step: &PathStep, drawing: &Drawing) -> bool {
    step.action.contains(ARRIVES) && drawing.content.is_empty()
}

fn has_enough(step: &PathStep, lane: usize) -> bool {
    step.lanes[lane].iter().any(|(name, value)| *name == "pre-votes" && value == "majority")
}
