//! What the state of a coordinator must include when it responds.
//!
//! A coordinator that has been replaced without noticing still responds to requests that need no
//! record, from a state that is committed but no longer the latest. So does Kafka's. A response
//! therefore has to reflect only the earlier responses of its own node, and those that precede a
//! commit which this node has acknowledged.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The excuse of a response that need not reflect an earlier one.
pub(super) const FORMER_COORDINATOR: &str = "the coordinator may be a former one";

/// The name of a node.
pub(super) type Node = Arc<str>;

/// The connection, the time and the correlation id of a request.
pub(super) type RequestId = (u64, Duration, Option<i32>);

/// A response that shows a committed state.
#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    pub(super) node: Node,
    pub(super) at: Duration,
}

impl fmt::Display for Evidence {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} at {:.3?}", self.node, self.at)
    }
}

/// A request to a coordinator, and how recent the state is that it finds.
#[derive(Clone, Debug)]
pub struct View {
    pub client: Arc<str>,
    pub node: Node,
    pub connection: u64,
    pub correlation_id: Option<i32>,
    pub sent: Duration,
    /// The time of the response, or that of the request while there is none.
    pub now: Duration,
    /// The state includes all that was committed before this time.
    pub horizon: Duration,
}

impl View {
    /// Returns whether the state includes what an earlier response has shown.
    pub(super) fn includes(&self, evidence: &Evidence) -> bool {
        evidence.at < self.horizon || evidence.node == self.node && evidence.at < self.sent
    }

    /// Returns whether the request was sent after a response.
    pub(super) fn follows(&self, evidence: &Evidence) -> bool {
        evidence.at < self.sent
    }

    /// Returns why the state may lack what an earlier response has shown, if it may.
    pub(super) fn excuse(&self, evidence: &Evidence) -> Option<&'static str> {
        (!self.includes(evidence)).then_some(FORMER_COORDINATOR)
    }

    /// Returns the view of a state with a committed record whose request was sent at `sent`.
    pub(super) fn after_record(&self, sent: Duration) -> Self {
        Self { horizon: self.horizon.max(sent), ..self.clone() }
    }

    pub(super) fn evidence(&self) -> Evidence {
        Evidence { node: self.node.clone(), at: self.now }
    }

    /// Identifies the request. A consumer that closes may send a heartbeat and leave at once.
    pub(super) fn request(&self) -> RequestId {
        (self.connection, self.sent, self.correlation_id)
    }
}

impl fmt::Display for View {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, node, sent, now, .. } = self;
        write!(formatter, "{client} at {node} from {sent:.3?} to {now:.3?}")
    }
}

/// The commits that each node has acknowledged: the times of their responses and requests.
#[derive(Default)]
pub(super) struct Horizons(BTreeMap<Node, Vec<(Duration, Duration)>>);

impl Horizons {
    pub(super) fn acknowledged(&mut self, view: &View) {
        self.0.entry(view.node.clone()).or_default().push((view.now, view.sent));
    }

    /// Returns the horizon of a request. It always follows the start of the run.
    pub(super) fn at(&self, node: &Node, sent: Duration) -> Duration {
        let earlier = self.0.get(node).into_iter().flatten().filter(|(at, _)| *at < sent);
        earlier.map(|(_, sent)| *sent).max().unwrap_or(Duration::from_nanos(1))
    }
}
