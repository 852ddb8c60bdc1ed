//! States and actions as text. A record is its value and the number of its request: `write1`.

use std::fmt;

use super::actions::Action;
use super::drawing;
use super::invariants::{Check, Property};
use super::model::Coordinators;
use super::state::{Node, Output, Record, Request, State};
use crate::coordinator::{Access, Kind};
use crate::model::kit::text::{counted, join, text};
use crate::model::kit::{Describe, Fields};
use crate::model::{Drawing, Lane};

display_as_debug!(State);

fn node(at: u8) -> String {
    format!("node {}", at + 1)
}

impl Describe for Coordinators {
    fn lanes(&self) -> Vec<Lane> {
        let nodes = (0..self.bounds.nodes).map(|at| Lane::node(node(at)));
        let others = [Lane::node("partitions"), Lane::other("committed")];
        [Lane::node("clients")].into_iter().chain(nodes).chain(others).collect()
    }

    fn fields(&self, state: &State) -> Vec<Fields> {
        let mut lanes = vec![vec![("acknowledged", join(acknowledged(state), " "))]];
        lanes.extend(state.nodes.iter().map(node_fields));
        lanes.push(Fields::new());
        lanes.push(vec![("log", records(&state.committed))]);
        lanes
    }

    fn violation(&self, property: Property, _: &State, _: Action, after: &State) -> String {
        let violates = |it: &Node| Check::node(after, it) & property.bit() != 0;
        let Some((at, violator)) = (0..).zip(&after.nodes).find(|(_, it)| violates(it)) else {
            if matches!(property, Property::CommittedAtOnce) {
                let log = records(&after.committed);
                return format!("the commit of {log}, where a record was decided on other records");
            }
            let early = acknowledged(after).iter().filter(|it| !after.committed.contains(it));
            return match join(early, " and ").as_str() {
                "" => {
                    "a response or marker that is sent before its records are committed".to_owned()
                }
                names => format!("a response or marker that is sent before the commit of {names}"),
            };
        };
        let loaded = records(violator.driver.speculative.as_deref().unwrap_or_default());
        let how = match property {
            Property::AcknowledgedSurvives => {
                format!("whose state {loaded} lacks an acknowledged record")
            }
            Property::StateIsRebuildOfLog if violator.epoch().is_none() => {
                format!("which has resigned, but keeps the state {loaded}")
            }
            Property::StateIsRebuildOfLog => {
                format!("whose state {loaded} is no rebuild of its log {}", records(&violator.log))
            }
            _ => "which has an output that it will neither send nor fail".to_owned(),
        };
        format!("{}, {how}", node(at))
    }

    fn draw(&self, before: &State, action: Action, after: &State) -> Drawing {
        drawing::step(before, action, after)
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Set => "write",
            Self::Create => "create",
            Self::Mark => "mark",
            Self::Read => "read",
            Self::Heartbeat => "heartbeat",
        })
    }
}

impl Action {
    /// Returns the acting node, and what it does.
    pub(super) fn parts(self) -> (u8, String) {
        let (at, text) = match self {
            Self::Elect(at) => (at, "is elected"),
            Self::Follow(at) => (at, "follows the leader"),
            Self::Commit(at) => (at, "advances its high watermark"),
            Self::ReportLeadership(at) => (at, "notices the change of its leadership"),
            Self::ReportCommit(at) => (at, "notices the high watermark"),
            Self::Load(at) => (at, "loads its log"),
            Self::Decide(at, request) => return (at, format!("handles a {request} request")),
            Self::Append(at) => (at, "appends its records"),
            Self::ReportAppend(at) => (at, "notices the append"),
            Self::FailAppend(at, written) => {
                return (
                    at,
                    format!("fails to append, writes {}", counted(written, "record", "records")),
                );
            }
            Self::LoseReplicas(at) => (at, "lacks replicas"),
            Self::RegainReplicas(at) => (at, "has enough replicas"),
            Self::Restart(at) => (at, "restarts"),
        };
        (at, text.to_owned())
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (at, text) = self.parts();
        write!(f, "{} {text}", node(at))
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.value, self.id)
    }
}

fn records(records: &[Record]) -> String {
    format!("[{}]", join(records, " "))
}

/// Formats records that are not a log.
fn names(records: &[Record]) -> String {
    if records.is_empty() { "no records".to_owned() } else { join(records, " ") }
}

impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::Response => "response",
            Kind::KeepAlive => "heartbeat response",
            Kind::Rejection => "rejection",
            Kind::Action => "marker",
        };
        write!(f, "{kind} based on {}", names(&self.state))
    }
}

fn node_fields(node: &Node) -> Fields {
    let access = match node.core.access() {
        Access::Inactive => "inactive",
        Access::Loading => "loading",
        Access::ReadOnly => "read-only",
        Access::ReadWrite => "active",
    };
    let epoch = text(node.epoch().map(|epoch| format!(" in e{epoch}")));
    vec![
        ("role", if node.leads.is_some() { "Leader" } else { "Follower" }.to_owned()),
        ("epoch", text(node.leads)),
        ("log", records(&node.log)),
        ("high watermark", node.high_watermark.to_string()),
        ("coordinator", format!("{access}{epoch}")),
        ("in memory", text(node.driver.speculative.as_deref().map(names))),
        ("holds back", join(node.core.held(), "; ")),
    ]
}

/// The most records on which a released response or marker rests.
fn acknowledged(state: &State) -> &[Record] {
    let longest = state.acknowledged.iter().max_by_key(|it| it.len());
    longest.map_or_default(Vec::as_slice)
}
