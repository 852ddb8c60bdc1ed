//! The state of the partition model: the controller's partition, the brokers with their replicas, and the committed records.

use super::controller::{Alter, Decided};
use super::late::{LateAlter, LateAnswer, LateFetch};
use super::node::Node;
use super::records::Records;
use super::set::{BROKERS, Set};
use crate::partition::properties::Violations;

/// A state of the model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct World {
    pub(super) partition: Decided,
    pub(super) nodes: [Node; BROKERS],
    /// The number of the registered process of each broker, from 1.
    pub(super) processes: [u8; BROKERS],
    /// The records that were below any leader's high watermark.
    pub(super) committed: Records,
    /// The brokers that currently count as faulty: see [`super::Faults`].
    pub(super) lossy: Set,
    pub(super) late_fetch: Option<LateFetch>,
    pub(super) late_alter: Option<LateAlter>,
    pub(super) late_answer: Option<LateAnswer>,
    /// Whether no more faults occur.
    pub(super) faults_stopped: bool,
    pub(super) long: Long,
    pub(super) violations: Violations,
}

/// State that only long forms need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Long {
    pub(super) fenced: Set,
    /// The brokers whose process has ended and whose next one has not registered.
    pub(super) down: Set,
    /// The state of the partition before the last change.
    pub(super) before: Option<Decided>,
    /// The brokers that have registered but not replayed the metadata since.
    pub(super) starting: Set,
    /// The brokers that have registered since the last change. They never act on the state before it.
    pub(super) registered: Set,
}

impl World {
    pub(super) fn node(&self, id: u8) -> &Node {
        &self.nodes[usize::from(id)]
    }

    pub(super) fn node_mut(&mut self, id: u8) -> &mut Node {
        &mut self.nodes[usize::from(id)]
    }

    /// The controller's view of a delayed `AlterPartition` request.
    pub(super) fn arriving(&self, late: LateAlter) -> Alter {
        Alter {
            leader: late.leader,
            leads: late.leads,
            is_current: late.is_current,
            isr: late.isr,
            former: self.former(late.isr, late.processes),
            reorders: late.reorders,
        }
    }

    /// The members that have restarted since the request named them by `processes`.
    pub(super) fn former(&self, members: Set, processes: [u8; BROKERS]) -> Set {
        let is_former = |id: &u8| processes[usize::from(*id)] != self.processes[usize::from(*id)];
        members.iter().filter(is_former).fold(Set::NONE, |all, id| all.with(Set::of(id)))
    }
}
