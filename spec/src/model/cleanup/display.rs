//! States and actions as text, and steps in sequence diagrams.

use std::fmt;

use super::actions::{Action, Outage, Pace, Step};
use super::invariants::{Property, has_missed_marker, misleads_reader, values};
use super::log::{Batch, Entry, Values};
use super::model::Cleanup;
use super::state::{Node, Standing, State};
use crate::model::kit::text::{cluster_lanes, counted, join, name_brokers, text};
use crate::model::kit::{Describe, Fields, Model};
use crate::model::{Drawing, Lane, Transit};
use crate::partition::Fetched;

impl Describe for Cleanup {
    fn lanes(&self) -> Vec<Lane> {
        let mut lanes = cluster_lanes(self.bounds.brokers);
        lanes.push(Lane::other("clients"));
        lanes
    }

    fn fields(&self, state: &State) -> Vec<Fields> {
        let controller = vec![
            ("epoch", state.epoch.to_string()),
            ("isr", state.isr().text()),
            ("elr", state.those(|it| it.standing == Standing::Eligible).text()),
        ];
        let clients = vec![
            ("committed", batches(&state.history.batches)),
            ("deleted below", state.history.deleted.to_string()),
        ];
        state
            .nodes
            .iter()
            .map(|node| node_fields(state, node))
            .chain([controller, clients])
            .collect()
    }

    fn violation(&self, property: Property, _: &State, _: Action, after: &State) -> String {
        let history = &after.history;
        let electable = |is_wrong: &dyn Fn(&Node) -> bool| {
            after.those(|node| node.is_electable() && is_wrong(node))
        };
        match property {
            Property::ReadersAgree => {
                let wrong = electable(&|node| misleads_reader(after, node));
                let first = wrong.iter().next().map(|id| values(after, after.node(id)));
                let (read, expected) = first.unwrap_or_default();
                let (read, expected) = (values_text(read), values_text(expected));
                name_brokers(wrong, &format!("a consumer would read {read} instead of {expected}"))
            }
            Property::TransactionsEnd => name_brokers(
                electable(&|node| has_missed_marker(after, node)),
                "the marker of the last transaction is missing",
            ),
            Property::DeletedStaysDeleted => name_brokers(
                electable(&|node| node.log.start < history.deleted),
                &format!("the log starts below {}", history.deleted),
            ),
            Property::OnlyCommittedIsRemoved => name_brokers(
                after.those(|node| node.log.start > history.committed),
                &format!("the log starts above {}", history.committed),
            ),
            Property::ElectableIsComplete => name_brokers(
                electable(&|node| node.log.end < history.committed),
                &format!("the log ends below {}", history.committed),
            ),
            Property::PurgeAwaitsFollowers => {
                "the leader, whose purge makes a running follower restart".to_owned()
            }
            Property::FetchHasRecords => name_brokers(
                after.those(|node| !node.sends_records_or_error()),
                "a consumer would not get the records that it waits for",
            ),
            Property::ConsumersAdvance => name_brokers(
                after.those(|node| !node.lets_consumers_advance()),
                "a consumer would get an empty batch, or would not advance",
            ),
        }
    }

    fn draw(&self, before: &State, action: Action, _: &State) -> Drawing {
        let (drawing, label) = (Drawing::default(), action.to_string());
        let controller = usize::from(self.bounds.brokers);
        let leader = before.leader().map_or(controller, usize::from);
        let drawing = match action {
            Action::Write(..) | Action::Delete(..) => drawing.note(leader, label),
            Action::Fetch(id) | Action::FetchInVain(id) => {
                let response = response(Step::begin(self.bounds, before, action).serve_fetch(id));
                let request = format!("Fetch from {}", before.node(id).log.end);
                let transit = Transit::lost_if(action == Action::FetchInVain(id));
                let drawing = drawing.request(id.into(), leader, request, Transit::Delivered);
                drawing.response(leader, id.into(), response, transit)
            }
            Action::Compact(id) => drawing.note(id.into(), "compacts"),
            Action::Expire(id) => drawing.note(id.into(), "removes its first segment"),
            Action::Leave(id, outage) => drawing.crash(id.into(), outage.to_string()),
            Action::Elect(id) => {
                drawing.request(controller, id.into(), "elected", Transit::Delivered)
            }
        };
        drawing.fault_if(Self::is_fault(action))
    }
}

fn node_fields(state: &State, node: &Node) -> Fields {
    let is_leader = node.standing == Standing::Leader;
    let role = match (is_leader, node.is_absent) {
        (true, _) => "Leader",
        (false, true) => "absent",
        (false, false) => "Follower",
    };
    let count = if is_leader { Some(state.purges) } else { node.copies };
    let open = node.log.open_transaction(node.log.end);
    vec![
        ("role", role.to_owned()),
        ("log", batches(&node.log.batches)),
        ("offsets", format!("{}..{}", node.log.start, node.log.end)),
        ("high watermark", node.high_watermark.to_string()),
        ("open since", text(open)),
        ("purged below", text(Some(node.log.purged_end()).filter(|end| *end > 0))),
        ("purges", if node.has_restarted { "restarted".to_owned() } else { text(count) }),
        ("reported", text(node.reported.map(|it| format!("{}..{}", it.start, it.end)))),
    ]
}

fn response((outcome, batch): (Fetched, Option<Batch>)) -> String {
    let records = batches(batch.as_slice());
    match outcome {
        Fetched::Records { .. } => records,
        Fetched::PurgedRecords { purges, .. } => {
            format!("{records}, purged below {}, count {}", purges.end, purges.count)
        }
        Fetched::Diverging(at) => format!("epoch {} ends at {}", at.epoch, at.end),
        Fetched::OutOfRange { .. } => "out of range".to_owned(),
        Fetched::Tiered { end, .. } => format!("in tiered storage up to {end}"),
    }
}

fn batches(batches: &[Batch]) -> String {
    let batch = |it: &Batch| {
        let horizon = if it.has_horizon { "*" } else { "" };
        format!("e{}:{}@{}{horizon}", it.epoch, it.entry, it.offset)
    };
    format!("[{}]", join(batches.iter().map(batch), " "))
}

fn values_text(values: Values) -> String {
    let value = |(key, value): (u8, Option<(u8, u8)>)| {
        value.map(|(offset, epoch)| format!("e{epoch}:{}@{offset}", letter(key)))
    };
    format!("[{}]", join((0..).zip(values).filter_map(value), " "))
}

fn letter(key: u8) -> char {
    char::from(b'a' + key)
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Put(key) => write!(f, "{}", letter(key)),
            Self::Tombstone(key) => write!(f, "-{}", letter(key)),
            Self::Transactional(key) => write!(f, "T({})", letter(key)),
            Self::Commit => f.write_str("commit"),
            Self::Abort => f.write_str("abort"),
            Self::Empty => f.write_str("_"),
            Self::EmptyTransactional => f.write_str("T(_)"),
        }
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Disconnection => f.write_str("is disconnected"),
            Self::Divergence(records) => {
                write!(f, "appends {} and is disconnected", counted(records, "record", "records"))
            }
            Self::Crash => f.write_str("crashes"),
            Self::Replacement => f.write_str("loses its disk"),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let delay = |pace| if pace == Pace::Delayed { ", on the leader only" } else { "" };
        match *self {
            Self::Write(entry, pace) => write!(f, "write {entry}{}", delay(pace)),
            Self::Delete(end, pace) => write!(f, "delete below {end}{}", delay(pace)),
            Self::Fetch(id) => write!(f, "broker {} fetches", id + 1),
            Self::FetchInVain(id) => write!(f, "broker {} fetches, response lost", id + 1),
            Self::Compact(id) => write!(f, "broker {} compacts", id + 1),
            Self::Expire(id) => write!(f, "the first segment of broker {} expires", id + 1),
            Self::Leave(id, outage) => write!(f, "broker {} {outage}", id + 1),
            Self::Elect(id) => write!(f, "broker {} is elected", id + 1),
        }
    }
}
