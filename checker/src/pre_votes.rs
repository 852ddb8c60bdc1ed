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
pub(crate) struct PreVotes {
    granted: BTreeMap<usize, usize>,
}

impl PreVotes {
    /// Corrects all steps of a path.
    pub(crate) fn correct(steps: &mut [(PathStep, Drawing)]) -> Self {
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
        let (step, _) = step;
        if let Some((from, to)) = step.message
            && step.action.contains(ARRIVES)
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
        } else if step.action.contains(ARRIVES)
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

fn has_enough(step: &PathStep, lane: usize) -> bool {
    step.lanes[lane].iter().any(|(name, value)| *name == "pre-votes" && value == "majority")
}

#[cfg(test)]
mod tests {
    use kraftig_spec::model::Walk;
    use kraftig_spec::model::quorum::{Bounds, QuorumModel};

    use super::*;

    /// Node 1 requests a pre-vote from node 2, which results in a majority of three, and receives
    /// the response.
    #[test]
    fn response_names_the_voter_that_received_the_request() {
        let model = QuorumModel::new(Bounds::of((3, 1, 0), None)).unwrap();
        let mut world = model.start().world;
        let mut steps = vec![(model.start().told, Drawing::default())];
        for action in
            ["1 times out", "PreVote 1 -> 2, answer lost", "PreVote 1 -> 3: its answer arrives"]
        {
            let lanes = steps.last().unwrap().0.lanes.clone();
            let found = model.steps(&world).into_iter();
            let mut found = found.filter(|it| it.told.action == action && it.told.lanes != lanes);
            let step = found.next().expect(action);
            steps.push((step.told, Drawing::default()));
            world = step.world;
        }
        PreVotes::correct(&mut steps);
        let actions: Vec<_> = steps.iter().map(|(step, _)| step.action.as_str()).collect();
        let wanted = [
            "start",
            "1 times out",
            "PreVote 1 -> 2, answer on its way",
            "PreVote 1 -> 2: its answer arrives",
        ];
        assert_eq!(actions, wanted);
        assert_eq!(steps[3].0.message, Some((1, 0)));
        let corrected = steps.clone();
        PreVotes::correct(&mut steps);
        assert_eq!(steps, corrected, "a corrected path does not change again");
    }
}
