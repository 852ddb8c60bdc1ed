//! The proofs about partitions, and the bounds within which the assumptions of each hold.
//!
//! | proof | describes | abstraction |
//! |---|---|---|
//! | `partition` | logs and elections, with the last known leader | `proved.rs` |
//! | `comparison` | the same, with comparisons of logs instead | `proved.rs` |
//! | `candidates` | ISR and ELR | `proved_candidates.rs` |
//! | `former-candidates` | ISR, ELR and former candidates | `proved_candidates.rs` |

use super::actions::Action;
use super::bounds::{Bounds, Faults, Switch};
use super::invariants::{Property, Violations};
use super::proved;
use super::proved_candidates::Change;
use super::state::State;
use crate::model::proof::AbstractStep;

/// The names of the proofs that the model is linked to, as in `spec/prove`.
pub const PROOFS: [&str; 4] = ["partition", "comparison", "candidates", "former-candidates"];

/// The bit of [`NAME`](crate::model::proof::NAME) in [`Violations`], after those of all properties.
pub(super) const UNPROVED: Violations = 1 << Property::ALL.len();

/// A proved protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Proved {
    Partition,
    Comparison,
    Candidates,
    FormerCandidates,
}

impl Proved {
    /// In the order of [`PROOFS`].
    const ALL: [Self; 4] =
        [Self::Partition, Self::Comparison, Self::Candidates, Self::FormerCandidates];

    pub(super) fn named(name: &str) -> Option<Self> {
        PROOFS.iter().position(|it| *it == name).map(|index| Self::ALL[index])
    }

    /// The proof that describes the logs and elections within these bounds.
    pub(super) fn of_logs(bounds: Bounds) -> Self {
        if bounds.compares_logs() { Self::Comparison } else { Self::Partition }
    }

    /// The proofs that must allow every step within these bounds.
    pub(super) fn covering(bounds: Bounds) -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(move |it| it.describes(bounds) && it.assumptions_hold(bounds))
    }

    /// Whether the proof has the rule that the controller applies if ISR and ELR are empty.
    fn describes(self, bounds: Bounds) -> bool {
        match self {
            Self::Partition => !bounds.compares_logs(),
            Self::Comparison | Self::FormerCandidates => bounds.compares_logs(),
            Self::Candidates => true,
        }
    }

    fn assumptions_hold(self, bounds: Bounds) -> bool {
        let (has, faults) = (|switch| bounds.has(switch), bounds.faults);
        // Candidates are dropped only while `min.insync.replicas` replicas are in sync.
        let keeps_candidates = !has(Switch::NoElr) && !has(Switch::SmallReassignments);
        match self {
            // A replica that may have lost flushed records is no candidate.
            Self::Partition => {
                let elects_no_lossy = match faults {
                    Faults::Kills | Faults::Unclean => true,
                    Faults::Lossy => has(Switch::NoLastKnown) || has(Switch::SameBoot),
                    Faults::Any => has(Switch::NoLastKnown),
                };
                let keeps_records = faults == Faults::Kills || has(Switch::Flushes);
                keeps_records || keeps_candidates && elects_no_lossy
            }
            // A former candidate has kept its log, and the winner's log is flushed. The log of an
            // only replica is not compared.
            Self::Comparison => {
                let fewest_replicas =
                    if has(Switch::Reassignments) { bounds.min_isr } else { bounds.brokers };
                Self::FormerCandidates.assumptions_hold(bounds)
                    && !has(Switch::Flushes)
                    && fewest_replicas > 1
            }
            Self::Candidates => keeps_candidates && faults == Faults::Unclean,
            Self::FormerCandidates => {
                keeps_candidates && faults != Faults::Any && !has(Switch::ComparisonTimeout)
            }
        }
    }

    /// The steps to the initial state. `None` if paths have no history in this proof.
    pub(super) fn abstract_start(self, bounds: Bounds, state: &State) -> Option<AbstractStep> {
        if !self.describes(bounds) {
            return None;
        }
        match self {
            Self::Partition | Self::Comparison => proved::abstract_start(bounds, state),
            Self::Candidates | Self::FormerCandidates => {
                Some(AbstractStep::new(Change::start(self.has_former(), bounds, state)))
            }
        }
    }

    pub(super) fn abstract_step(
        self,
        bounds: Bounds,
        before: &State,
        action: Action,
        after: &State,
    ) -> AbstractStep {
        match self {
            Self::Partition | Self::Comparison => {
                proved::abstract_step(bounds, before, action, after)
            }
            Self::Candidates | Self::FormerCandidates => {
                AbstractStep::new(Change::of(self.has_former(), bounds, before, action, after))
            }
        }
    }

    fn has_former(self) -> bool {
        self == Self::FormerCandidates
    }
}

/// Whether a step breaks a rule of a proof that covers the bounds.
pub(super) fn is_refused(bounds: Bounds, before: &State, action: Action, after: &State) -> bool {
    Proved::covering(bounds).any(|proof| match proof {
        Proved::Partition | Proved::Comparison => proved::is_refused(bounds, before, action, after),
        Proved::Candidates | Proved::FormerCandidates => {
            Change::of(proof.has_former(), bounds, before, action, after).is_refused()
        }
    })
}
