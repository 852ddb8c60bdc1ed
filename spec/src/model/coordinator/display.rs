//! States and actions as text. A record is its value and the number of its request: `set1`.

use std::fmt;

use super::actions::Action;
use super::state::{Node, Output, Record, Request, State};
use crate::coordinator::{Access, Kind};
use crate::model::system::Fields;

display_as_debug!(State);

pub(super) fn node(at: u8) -> String {
    format!("n{}", at + 1)
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Set => "set",
            Self::Create => "create",
            Self::Mark => "mark",
            Self::Read => "read",
            Self::Heartbeat => "heartbeat",
        })
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (at, text) = match *self {
            Self::Elect(at) => (at, "is elected"),
            Self::Follow(at) => (at, "follows the leader"),
            Self::Commit(at) => (at, "advances its high watermark"),
            Self::ReportLeadership(at) => (at, "notices the change of its leadership"),
            Self::ReportCommit(at) => (at, "notices the high watermark"),
            Self::Load(at) => (at, "loads its log"),
            Self::Decide(at, request) => return write!(f, "{} decides on a {request}", node(at)),
            Self::Append(at) => (at, "appends its records"),
            Self::ReportAppend(at) => (at, "notices the append"),
            Self::FailAppend(at, written) => {
                return write!(f, "{} fails to append after {written} record(s)", node(at));
            }
            Self::LoseReplicas(at) => (at, "lacks replicas"),
            Self::RegainReplicas(at) => (at, "has enough replicas"),
            Self::Restart(at) => (at, "restarts"),
        };
        write!(f, "{} {text}", node(at))
    }
}

fn records(records: &[Record]) -> String {
    let texts: Vec<_> = records.iter().map(|it| format!("{}{}", it.value, it.id)).collect();
    format!("[{}]", texts.join(" "))
}

fn output(output: &Output) -> String {
    let kind = match output.kind {
        Kind::Response => "response",
        Kind::KeepAlive => "heartbeat",
        Kind::Rejection => "rejection",
        Kind::Action => "marker",
    };
    format!("{kind}@{}", output.state.len())
}

fn node_fields(node: &Node) -> Fields {
    let access = match node.core.access() {
        Access::Inactive => "inactive",
        Access::Loading => "loading",
        Access::ReadOnly => "read-only",
        Access::ReadWrite => "active",
    };
    let epoch = node.epoch().map(|epoch| format!(" in epoch {epoch}")).unwrap_or_default();
    vec![
        ("leads", node.leads.map(|epoch| format!("epoch {epoch}")).unwrap_or_default()),
        ("log", records(&node.log)),
        ("high watermark", node.high_watermark.to_string()),
        ("coordinator", format!("{access}{epoch}")),
        ("state", node.driver.speculative.as_deref().map(records).unwrap_or_default()),
        ("held", node.core.held().map(output).collect::<Vec<_>>().join(", ")),
    ]
}

fn acknowledged(state: &State) -> String {
    let longest = state.acknowledged.iter().max_by_key(|it| it.len());
    records(longest.map(Vec::as_slice).unwrap_or_default())
}

/// Returns the fields of each node, and those of the log.
pub(super) fn state_fields(state: &State) -> Vec<Fields> {
    let log = vec![("committed", records(&state.committed)), ("acknowledged", acknowledged(state))];
    state.nodes.iter().map(node_fields).chain([log]).collect()
}

/// Describes what is committed and acknowledged, and the speculative states.
pub(super) fn states(state: &State) -> String {
    let (committed, acknowledged) = (records(&state.committed), acknowledged(state));
    let loaded = (0..).zip(&state.nodes).filter_map(|(at, it)| {
        Some(format!("{} has {}", node(at), records(it.driver.speculative.as_ref()?)))
    });
    let log = format!("{committed} is committed, {acknowledged} is acknowledged");
    [log].into_iter().chain(loaded).collect::<Vec<_>>().join(", ")
}
