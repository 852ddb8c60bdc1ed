//! The witnesses of both components.

use super::bounds::Bounds;
use crate::model::{Named, Situation, broker, partition};

/// A situation that a search must reach for its result to be meaningful.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Witness {
    /// A witness of replicas.
    Replica(partition::Witness),
    /// A witness of brokers.
    Life(broker::Witness),
}

impl Named for Witness {
    const ALL: &'static [Self] =
        &concatenated!(Replica: partition::Witness::ALL, Life: broker::Witness::ALL);

    fn name(self) -> &'static str {
        match self {
            Self::Replica(witness) => witness.name(),
            Self::Life(witness) => witness.name(),
        }
    }
}

impl Situation<Bounds> for Witness {
    fn is_required(self, bounds: Bounds) -> bool {
        // Each change of the leader needs a leader epoch.
        let (keeps_leader, is_single) = (bounds.epochs == Some(1), bounds.brokers == 1);
        match self {
            Self::Replica(witness) => witness.is_required(bounds.replicas()),
            // A replica is always eligible: fewer than `min.insync.replicas` brokers lose records
            // at a time.
            Self::Life(broker::Witness::LastKnownElected) => false,
            Self::Life(broker::Witness::HandsOver) if keeps_leader => false,
            Self::Life(broker::Witness::Silent | broker::Witness::Refusing) => {
                !(is_single && keeps_leader)
            }
            // With `min.insync.replicas` 1, `Unclean` allows no crash.
            Self::Life(broker::Witness::Replaced) => {
                !(is_single && (keeps_leader || bounds.faults == partition::Faults::Unclean))
            }
            Self::Life(witness) => witness.is_required(bounds.lifecycle()),
        }
    }
}
