//! Steps in sequence diagrams. The lanes are the brokers, and the controller after them.

use super::actions::{Action, Brings};
use super::bounds::{Bounds, Switch};
use super::display::{records, report_text};
use super::late::{Content, LateAnswer};
use super::node::Role;
use super::state::State;
use crate::model::kit::set::{Set, number};
use crate::model::{Drawing, Transit};
use crate::partition::{Request, requests};

/// Draws a step.
pub(super) fn step(bounds: Bounds, before: &State, action: Action, after: &State) -> Drawing {
    let controller = usize::from(bounds.brokers);
    let drawing = Drawing::default().fault_if(action.faults() > 0);
    let registers = |drawing: Drawing, by: u8| {
        drawing.request(by.into(), controller, "Registration", Transit::Delivered)
    };
    let send = |drawing, by, transit| request(drawing, bounds, before, by, transit);
    match action {
        Action::Fence(id) => drawing.note(controller, format!("fences {}", id + 1)),
        Action::Unfence(id) => drawing.note(controller, format!("unfences {}", id + 1)),
        Action::Elect(id) => drawing.note(controller, format!("elects {}", id + 1)),
        Action::Reassign(to) => {
            drawing.note(controller, format!("reassigns to {}", Set(to).text()))
        }
        Action::Cancel => drawing.note(controller, "cancels the reassignment"),
        Action::Learn { by, before: is_behind } => {
            let label = if is_behind { "metadata without the last change" } else { "metadata" };
            drawing.response(controller, by.into(), label, Transit::Delivered)
        }
        Action::Restart { by, cleanly: true, .. } => {
            registers(drawing.note(by.into(), "stops cleanly, restarts"), by)
        }
        Action::Restart { by, keeps, cleanly: false } => registers(
            drawing.crash(by.into(), format!("crashes, restarts with {}", records(keeps))),
            by,
        ),
        Action::Crash { by, keeps } => {
            drawing.crash(by.into(), format!("crashes, keeps {}", records(keeps)))
        }
        Action::Register(by) => registers(drawing, by),
        Action::Produce(by) => drawing.note(by.into(), "appends a record"),
        Action::Flush(by) => drawing.note(by.into(), "flushes"),
        Action::Fetch { by, brings } => {
            let (drawing, leader) = send(drawing, by, Transit::Delivered);
            let label = match brings {
                None => String::new(),
                Some(Brings::Records(count)) => {
                    records_text(count, after.nodes[leader].high_watermark)
                }
                Some(Brings::Difference) => "the logs diverge".to_owned(),
            };
            drawing.response(leader, by.into(), label, Transit::lost_if(brings.is_none()))
        }
        Action::Alter { by, is_refused } => {
            // A leader that receives the acceptance has no pending request any more.
            let pending = |state: &State| state.node(by).leading().and_then(|it| it.pending_isr);
            let is_lost = !is_refused && pending(after) == pending(before);
            let label = if is_refused { "rejected" } else { "accepted" };
            let (drawing, _) = send(drawing, by, Transit::Delivered);
            drawing
                .response(controller, by.into(), label, Transit::lost_if(is_lost))
                .fault_if(is_lost)
        }
        Action::DelayFetch(by) | Action::DelayAlter(by) => send(drawing, by, Transit::Sent).0,
        Action::DelayAnswer(to) => {
            let (drawing, receiver) = send(drawing, to, Transit::Delivered);
            let label = after.late_answer.map_or_default(response_text);
            drawing.response(receiver, to.into(), label, Transit::Sent).fault_if(true)
        }
        Action::LateFetch | Action::LateAlter | Action::LateAnswer(_) => {
            arrival(bounds, before, action).unwrap_or_default()
        }
        Action::Add { by, who } => drawing.note(by.into(), format!("{} has caught up", who + 1)),
        Action::Drop { by, who } => drawing.note(by.into(), format!("{} lags behind", who + 1)),
        Action::Expire(by) => drawing.note(by.into(), "its AlterPartition expires"),
        Action::Calm => drawing.note(controller, "no more faults"),
        Action::Failover => drawing.note(controller, "fails over, loses the reports"),
        Action::Report(_)
        | Action::DelayReport(_)
        | Action::LateReport
        | Action::Compare
        | Action::ComparisonTimeout => comparison(drawing, controller, before, action, after),
    }
}

/// Draws a report or a comparison of logs, and the election that results from it.
fn comparison(
    mut drawing: Drawing,
    controller: usize,
    before: &State,
    action: Action,
    after: &State,
) -> Drawing {
    let label = |log: String| format!("ReportLogs: {log}");
    let winner = after.partition.leader.filter(|_| before.partition.leader.is_none());
    let mut notes = Vec::new();
    match (action, before.reports.late) {
        (Action::Report(by) | Action::DelayReport(by), _) => {
            if before.node(by).role != Role::Idle {
                drawing = drawing.response(controller, by.into(), "metadata", Transit::Delivered);
            }
            let is_delayed = action == Action::DelayReport(by);
            let transit = if is_delayed { Transit::Sent } else { Transit::Delivered };
            let log = before.node(by).log.text(None);
            drawing = drawing.request(by.into(), controller, label(log), transit);
        }
        (Action::LateReport, Some(late)) => {
            let log = report_text(late.report);
            drawing = drawing.request(late.by.into(), controller, label(log), Transit::Arrived);
        }
        (Action::ComparisonTimeout, _) => notes.push("stops waiting".to_owned()),
        _ if winner.is_none() => notes.push("discards outdated reports".to_owned()),
        _ => {}
    }
    notes.extend(winner.map(|id| format!("compares the logs, elects {}", id + 1)));
    if notes.is_empty() { drawing } else { drawing.note(controller, notes.join(", ")) }
}

/// Adds the request that a replica sends in a state. Also returns the lane of its receiver.
fn request(
    drawing: Drawing,
    bounds: Bounds,
    state: &State,
    by: u8,
    transit: Transit,
) -> (Drawing, usize) {
    let node = state.node(by);
    let log = node.seen(bounds.has(Switch::Flushes));
    let (receiver, label) = match requests(&node.replica(by, bounds.min_isr), &log) {
        Some(Request::Fetch { leader, leader_epoch, offset, .. }) => {
            (number(leader), format!("Fetch e{leader_epoch} at offset {offset}"))
        }
        Some(Request::AlterPartition { isr, .. }) => {
            (bounds.brokers, alter_text(isr.iter().map(|member| member.id).collect()))
        }
        None => return (drawing, by.into()),
    };
    (drawing.request(by.into(), receiver.into(), label, transit), receiver.into())
}

/// Draws the arrival of a delayed message.
fn arrival(bounds: Bounds, before: &State, action: Action) -> Option<Drawing> {
    let (drawing, controller) = (Drawing::default(), usize::from(bounds.brokers));
    Some(match action {
        Action::LateFetch => {
            let late = before.late_fetch?;
            let has_ended = late.process != before.processes[usize::from(late.by)];
            let sender = if has_ended { ", of an earlier process" } else { "" };
            let label = format!("Fetch e{} at offset {}{sender}", late.epoch, late.offset);
            drawing.request(late.by.into(), late.leader.into(), label, Transit::Arrived)
        }
        Action::LateAlter => {
            let late = before.late_alter?;
            drawing.request(late.leader.into(), controller, alter_text(late.isr), Transit::Arrived)
        }
        _ => {
            let late = before.late_answer?;
            let (to, label) = (usize::from(late.to), response_text(late));
            match sender(bounds, before, late) {
                Some(from) => drawing.response(from.into(), to, label, Transit::Arrived),
                None => drawing
                    .note(to, format!("receives from the leader of e{}: {label}", late.epoch)),
            }
        }
    })
}

/// The lane that has sent a delayed response. The response does not name a leader, so that it is
/// known only while a broker is still in its epoch.
fn sender(bounds: Bounds, state: &State, late: LateAnswer) -> Option<u8> {
    if late.is_of_controller() {
        return Some(bounds.brokers);
    }
    let mut in_epoch = (0..bounds.brokers).filter(|id| state.node(*id).epoch == late.epoch);
    in_epoch.find_map(|id| match state.node(id).role {
        Role::Follower(leader) => Some(leader),
        Role::Leader(_) => Some(id),
        Role::Idle => None,
    })
}

fn alter_text(isr: Set) -> String {
    format!("AlterPartition: isr {}", isr.text())
}

fn records_text(count: u8, high_watermark: u8) -> String {
    format!("{}, high watermark {high_watermark}", records(count))
}

fn response_text(late: LateAnswer) -> String {
    match late.content {
        Content::Records { offset, end, high_watermark, .. } => {
            records_text(end - offset, high_watermark)
        }
        Content::Differs { end, .. } => format!("the logs diverge at {end}"),
        Content::EndsAt { end, .. } => format!("the log ends at {end}"),
        Content::Isr { isr, .. } => format!("accepted: isr {}", isr.text()),
        Content::Refused { .. } => "rejected".to_owned(),
    }
}
