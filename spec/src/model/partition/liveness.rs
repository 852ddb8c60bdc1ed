//! Liveness properties of a partition.

use super::actions::Action;
use super::bounds::{Bounds, Switch, Switches};
use super::model::Replicas;
use crate::model::{Liveness, LivenessModel};

/// The model for checking liveness properties of a partition.
pub type LivePartition = LivenessModel<Replicas>;

liveness_properties! {
    for LivePartition;
    /// Once no faults occur, the partition eventually has a leader, all replicas are in sync, and
    /// all records in their logs are committed.
    Heals: EventuallyAlways(|model, state| {
        !state.faults_stopped || state.is_fully_replicated(model.bounds().brokers)
    }),
}

impl Liveness for Replicas {
    type LivenessProperty = LivenessProperty;
    aliases_of!(impl Liveness);

    const FAIR: &'static [&'static str] = &[
        "brokers replay",
        "followers fetch",
        "the ISR grows",
        "logs are flushed",
        "brokers start",
        "logs are compared",
    ];

    fn with_end_of_faults(bounds: Bounds) -> Bounds {
        Bounds { with: bounds.with.and(Switches::of(&[Switch::Heals])), ..bounds }
    }

    fn fairness_of(action: Action) -> u64 {
        match action {
            Action::Learn { .. } => 1,
            Action::Fetch { .. } => 1 << 1,
            Action::Add { .. } | Action::Alter { .. } => 1 << 2,
            Action::Flush(_) => 1 << 3,
            Action::Register(_) | Action::Unfence(_) => 1 << 4,
            Action::Report(_) | Action::Compare => 1 << 5,
            _ => 0,
        }
    }
}
