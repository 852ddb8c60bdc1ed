//! The state of the group model: the coordinator, its log, the members, and delayed requests.

use std::hash::Hash;

use super::invariants::Violations;
use super::member::Member;
use super::request::{MEMBERS, PARTITIONS, Request};
use crate::model::cache::Fingerprint;

/// The group reached a generation beyond the bounds although no more faults occur.
pub(super) const ENDLESS: Violations = 1 << 7;

/// A state of the model.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    /// The coordinator's state of the group.
    pub(super) group: Fingerprint,
    /// The group that a new coordinator would replay from the log.
    pub(super) log: Fingerprint,
    /// The running timers.
    pub(super) timers: u64,
    pub(super) members: [Member; MEMBERS],
    /// Delayed requests, in order.
    pub(super) late: Vec<Request>,
    /// The latest acknowledged offset of each partition.
    pub(super) acknowledged: [i8; PARTITIONS],
    /// The remaining number of faults.
    pub(super) faults: u8,
    /// The properties that this state or the step into it violates.
    pub(super) violations: Violations,
}

impl State {
    /// Whether there were more generations than the faults can explain.
    pub(super) fn is_endless(&self) -> bool {
        self.violations & ENDLESS != 0
    }
}
