//! Bounds of the explored state space.

use crate::model::kit::switches::switches;
use crate::model::share::BoundsError;

switches! {
    u8;
    /// The topic does not exist at first. It is created, grows to two partitions, and is deleted.
    Topics = "topics",
    /// Deletions have no epoch, as with a coordinator of Kafka, so nothing orders them among the
    /// initializations. After a fault, the properties do not hold then.
    ReorderedDeletions = "reordered-deletions",
}

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Bounds {
    /// The number of members.
    pub members: u8,
    /// The number of joins, leaves, requests of administrators, and changes of the topic.
    pub changes: u8,
    /// The number of faults.
    pub faults: u8,
    /// Further actions and variants.
    pub with: Switches,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { members: 1, changes: 4, faults: 1, with: Switches::NONE }
    }
}

impl Bounds {
    /// Creates bounds.
    pub fn new(members: u8, changes: u8, faults: u8, with: Switches) -> Self {
        Self { members, changes, faults, with }
    }

    pub(super) fn check(self) -> Result<(), BoundsError> {
        BoundsError::check(&[
            ("members", self.members, 1, 2),
            ("changes", self.changes, 1, 8),
            ("faults", self.faults, 0, 4),
        ])
    }

    pub(super) fn has(self, switch: Switch) -> bool {
        self.with.has(switch)
    }
}
