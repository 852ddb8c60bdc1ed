//! A path of the model whose steps a driver can take.

use std::rc::Rc;

use kraftig_spec::model::Walk as _;
use kraftig_spec::model::quorum::{Action, QuorumModel, Successor, World};

use super::exclusions::{Exclusion, Forgotten};

#[derive(Clone)]
pub struct Path {
    start: Rc<World>,
    steps: Vec<Rc<Successor>>,
    forgotten: Forgotten,
}

/// The steps of the model after a path.
#[derive(Default)]
pub struct Choices {
    pub(super) possible: Vec<Successor>,
    pub excluded: Vec<(Successor, Exclusion)>,
}

impl Path {
    /// Creates a path without steps.
    pub fn new(start: World) -> Self {
        Self { start: Rc::new(start), steps: Vec::new(), forgotten: Forgotten::default() }
    }

    pub(super) fn start(&self) -> &World {
        &self.start
    }

    pub(super) fn end(&self) -> &World {
        self.steps.last().map_or(self.start(), |step| &step.world)
    }

    pub(super) fn steps(&self) -> &[Rc<Successor>] {
        &self.steps
    }

    pub(super) fn actions(&self) -> impl Iterator<Item = Action> {
        self.steps.iter().map(|step| step.action)
    }

    /// Returns this path with one more step.
    pub(super) fn then(&self, step: Successor) -> Self {
        let mut path = self.clone();
        path.forgotten.update(self.end(), &step);
        path.steps.push(Rc::new(step));
        path
    }

    /// Returns the paths with the first 0, 1, 2, ... steps, up to this one.
    pub(super) fn prefixes(&self) -> Vec<Self> {
        let mut prefixes = vec![Self::new(self.start().clone())];
        for (index, step) in self.steps.iter().enumerate() {
            prefixes.push(prefixes[index].then(Successor::clone(step)));
        }
        prefixes
    }

    pub fn choices(&self, model: &QuorumModel) -> Choices {
        let mut choices = Choices::default();
        for mut step in model.following(self.end()) {
            if let Some(exclusion) = self.forgotten.exclusion(self.end(), &step) {
                choices.excluded.push((step, exclusion));
                continue;
            }
            if matches!(step.action, Action::UpgradeVoters(..)) {
                // The batch has two records. Like a search, continue with one offset for it.
                step.world = model.named(&step.world, &model.initial()).world();
            }
            choices.possible.push(step);
        }
        choices
    }
}
