//! Counts the kinds of actions and the witnesses in the runs, and explains those that are missing.

use std::collections::BTreeMap;
use std::rc::Rc;

use kraftig_spec::model::quorum::{ActionKind, Successor, Witness};

use super::exclusions::Exclusion;

/// The number of steps with each kind of action or each witness, in the order of the model.
pub(super) type Counts = Vec<(&'static str, u64)>;

pub struct Coverage {
    pub(super) paths: u64,
    /// The number of compared steps. The beginning that a path shares with its route counts once.
    pub(super) steps: u64,
    pub(super) kinds: Counts,
    pub(super) witnesses: Counts,
    /// The number of steps that were left out beside routes and walks.
    pub(super) excluded: BTreeMap<Exclusion, u64>,
    /// The last exclusion of a step with each kind of action and each witness.
    last_exclusions: BTreeMap<&'static str, Exclusion>,
    /// A description of each goal at which a route has ended early.
    pub missed_goals: Vec<String>,
}

impl Default for Coverage {
    fn default() -> Self {
        Self {
            paths: 0,
            steps: 0,
            kinds: ActionKind::ALL.iter().map(|kind| (kind.name(), 0)).collect(),
            witnesses: Witness::ALL.iter().map(|witness| (witness.name(), 0)).collect(),
            excluded: BTreeMap::new(),
            last_exclusions: BTreeMap::new(),
            missed_goals: Vec::new(),
        }
    }
}

impl Coverage {
    /// Counts steps that the drivers have taken.
    pub(super) fn add_run(&mut self, steps: &[Rc<Successor>]) {
        self.paths += 1;
        self.steps += steps.len() as u64;
        for step in steps {
            increment(&mut self.kinds, step.action.kind().name());
            for witness in step.witnesses() {
                increment(&mut self.witnesses, witness.name());
            }
        }
    }

    pub fn add_excluded(&mut self, steps: &[(Successor, Exclusion)]) {
        for (step, exclusion) in steps {
            *self.excluded.entry(*exclusion).or_default() += 1;
            let witnesses = step.witnesses().into_iter().map(Witness::name);
            for name in witnesses.chain([step.action.kind().name()]) {
                self.last_exclusions.insert(name, *exclusion);
            }
        }
    }

    /// Returns the kinds of actions and the witnesses that no run has had, each with the reason.
    pub fn missing(&self) -> Vec<(&'static str, &'static str)> {
        let reason = |name: &str| {
            let exclusion = self.last_exclusions.get(name).copied();
            exclusion.map_or("no path has reached it", Exclusion::reason)
        };
        let all = self.kinds.iter().chain(&self.witnesses);
        all.filter(|(_, count)| *count == 0).map(|(name, _)| (*name, reason(name))).collect()
    }
}

fn increment(counts: &mut [(&'static str, u64)], name: &str) {
    if let Some((_, count)) = counts.iter_mut().find(|(known, _)| *known == name) {
        *count += 1;
    }
}
