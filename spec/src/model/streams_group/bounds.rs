//! Bounds of the explored state space.

use crate::model::kit::switches::switches;
use crate::model::share::BoundsError;

switches! {
    u8;
    /// No topic exists at first. The source topic is created and grows, the changelog is deleted,
    /// and its creation may fail.
    Topics = "topics",
    /// The first assignment waits for the initial delay, and later ones for an interval.
    Delays = "delays",
    /// Member A is static. It may leave temporarily, and returns with another id.
    Static = "static",
    /// Each process has an endpoint.
    Endpoints = "endpoints",
    /// A member may ask all members to shut down.
    Shutdown = "shutdown",
    /// The log is compacted, also while another coordinator loads it.
    Compaction = "compaction",
}

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Bounds {
    /// The number of members.
    pub members: u8,
    /// The number of joins, leaves, requests for a shutdown, and changes of topics.
    pub changes: u8,
    /// The number of faults.
    pub faults: u8,
    /// Further actions and variants.
    pub with: Switches,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { members: 3, changes: 3, faults: 1, with: Switches::NONE }
    }
}

impl Bounds {
    /// Creates bounds.
    pub fn new(members: u8, changes: u8, faults: u8, with: Switches) -> Self {
        Self { members, changes, faults, with }
    }

    pub(super) fn check(self) -> Result<(), BoundsError> {
        BoundsError::check(&[
            ("members", self.members, 1, 3),
            ("changes", self.changes, 1, 8),
            ("faults", self.faults, 0, 4),
        ])
    }

    pub(super) fn has(self, switch: Switch) -> bool {
        self.with.has(switch)
    }
}
