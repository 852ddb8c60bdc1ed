//! The state of the model, and its state machine.

use super::bounds::Bounds;
use super::invariants::Violations;
use crate::coordinator::{self, Kind};

/// A state of the model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    pub(super) nodes: Vec<Node>,
    /// The latest epoch.
    pub(super) epoch: u8,
    pub(super) committed: Vec<Record>,
    /// For each epoch from 1 on, the longest state on which a response or a marker was released.
    pub(super) acknowledged: Vec<Vec<Record>>,
    pub(super) requests: u8,
    pub(super) faults: u8,
    pub(super) violations: Violations,
}

/// A replica of the log, and its coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Node {
    pub(super) log: Vec<Record>,
    /// The epoch in which the replica leads. It may be over.
    pub(super) leads: Option<u8>,
    /// It advances only while the replica leads, so a new leader starts with an old one.
    pub(super) high_watermark: u8,
    pub(super) core: coordinator::State<Output>,
    pub(super) driver: Driver,
}

/// What the driver stores beside the core.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Driver {
    /// The end of the load in progress.
    pub(super) loading: Option<u8>,
    /// The state of the state machine.
    pub(super) speculative: Option<Vec<Record>>,
    pub(super) unappended: Vec<Record>,
    /// The end of an append that is not reported yet.
    pub(super) appended: Option<u8>,
    /// The high watermark that was reported in this leadership.
    pub(super) committed: u8,
    pub(super) lacks_replicas: bool,
    /// The number of outputs that were neither released nor failed.
    pub(super) outputs: u8,
}

/// A new value of the register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Record {
    /// The number of its request, from 1 on.
    pub(super) id: u8,
    pub(super) value: Request,
    /// The id of the last record in the state on which it was decided, or 0.
    pub(super) after: u8,
}

/// A request to the state machine. The register contains the last one that has written it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Request {
    /// Writes the register, unless it has this value: like an offset commit or a deletion, a
    /// repetition succeeds without a record.
    Set,
    /// Writes the register if it is empty, and is rejected otherwise.
    Create,
    /// Writes the register, and sends a marker.
    Mark,
    /// Returns the value.
    Read,
    /// Acknowledges nothing.
    Heartbeat,
}

/// The output of a decision.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Output {
    pub(super) kind: Kind,
    /// The state after the decision.
    pub(super) state: Vec<Record>,
}

impl Request {
    pub(super) const ALL: [Self; 5] =
        [Self::Set, Self::Create, Self::Mark, Self::Read, Self::Heartbeat];

    /// Returns whether the request writes a record in a state, and the kind of its output.
    pub(super) fn decide(self, state: &[Record]) -> (bool, Kind) {
        let value = state.last().map(|record| record.value);
        match self {
            Self::Set => (value != Some(Self::Set), Kind::Response),
            Self::Create if value.is_none() => (true, Kind::Response),
            Self::Create => (false, Kind::Rejection),
            Self::Mark => (true, Kind::Action),
            Self::Read => (false, Kind::Response),
            Self::Heartbeat => (false, Kind::KeepAlive),
        }
    }
}

impl State {
    /// The first node leads an empty log.
    pub(super) fn new(bounds: Bounds) -> Self {
        let mut nodes = vec![Node::default(); bounds.nodes.into()];
        nodes[0].leads = Some(1);
        Self {
            nodes,
            epoch: 1,
            committed: Vec::new(),
            acknowledged: vec![Vec::new()],
            requests: 0,
            faults: 0,
            violations: 0,
        }
    }

    /// Returns the leader of the latest epoch, unless it has restarted.
    pub(super) fn leader(&self) -> Option<&Node> {
        self.nodes.iter().find(|node| node.leads == Some(self.epoch))
    }
}

impl Node {
    /// Returns the epoch of the coordinator.
    pub(super) fn epoch(&self) -> Option<u8> {
        self.core.epoch().map(|epoch| epoch.0 as u8)
    }

    /// Whether the replica still leads the epoch of the coordinator.
    pub(super) fn is_current(&self) -> bool {
        self.leads.is_some() && self.leads == self.epoch()
    }
}

/// Returns the id of the last record, or 0.
pub(super) fn last_id(records: &[Record]) -> u8 {
    records.last().map_or(0, |record| record.id)
}
