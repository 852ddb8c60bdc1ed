//! Steps in sequence diagrams.

use super::actions::{Action, CrashPoint, MessageLabel, Rpc};
use super::display::{number_of_entries, voter_change};
use super::explanation;
use super::network::held_message;
use super::state::{World, index};
use crate::model::{Drawing, Transit};
use crate::types::NodeId;

/// Draws and explains a step.
pub(super) fn step(before: &World, action: Action, after: &World) -> Drawing {
    let message = explanation::message(before, action, after);
    Drawing {
        content: message.as_ref().map_or_default(explanation::fields),
        rules: explanation::rules(before, action, message.as_ref(), after),
        ..marks(before, action, after)
    }
}

/// Timeouts are no faults here, because no election starts without one.
fn marks(before: &World, action: Action, after: &World) -> Drawing {
    let drawing = Drawing::default();
    let own =
        |node, text: &str, crash| crashed(Drawing::default().note(index(node), text), node, crash);
    match action {
        Action::Timeout(node, crash) => own(node, "times out", crash),
        Action::Propose(node, crash) => own(node, "appends a value", crash),
        Action::Flush(node, end, crash) => own(node, &format!("has flushed up to {end}"), crash),
        Action::Snapshot(node, end) => own(node, &format!("takes a snapshot up to {end}"), None),
        Action::Clean(node, to, crash) => own(node, &format!("deletes its log up to {to}"), crash),
        Action::ChangeVoters(node, change, crash) => own(node, &voter_change(change), crash),
        Action::UpgradeVoters(node, crash) => own(node, "writes the voters to the log", crash),
        Action::Recover(node) => own(node, "becomes the only voter", None),
        Action::Resign(node) => own(node, "resigns", None),
        Action::Wipe(node) => drawing.crash(index(node), "loses its disk, restarts"),
        Action::Crash(node, keeps, _) => drawing.crash(index(node), crash_text(keeps)),
        Action::Load(node, leader, end, crash) => {
            let (follower, leader) = (index(node), index(leader));
            let drawing = drawing
                .request(follower, leader, "FetchSnapshot", Transit::Delivered)
                .response(leader, follower, format!("snapshot up to {end}"), Transit::Delivered);
            crashed(drawing, node, crash)
        }
        Action::Rpc(rpc) => exchange(before, rpc, after),
        Action::Send(label) => message(label, Transit::Sent).fault_if(true),
        Action::Lose(label) => message(label, Transit::Lost).fault_if(true),
        Action::Receive(label, None, None) => {
            message(label, Transit::Arrived).note(index(label.to), "parks the fetch")
        }
        Action::Receive(label, crash, entries) => {
            let mut drawing = message(label, Transit::Arrived);
            if let Some(entries) = entries {
                let (from, to) = (index(label.from), index(label.to));
                drawing = drawing.response(to, from, entries_text(entries), Transit::Sent);
            }
            crashed(drawing, label.to, crash)
        }
        Action::Arrive(label, crash, entries) => {
            // Of a whole RPC, only the decisive pre-vote arrives in a step of its own.
            let is_decisive = held_message(before, action, after).is_none();
            let content = match entries {
                0 if is_decisive => "pre-vote granted".to_owned(),
                0 => label.kind.to_owned(),
                entries => entries_text(entries),
            };
            let (from, to) = (index(label.from), index(label.to));
            crashed(drawing.response(to, from, content, Transit::Arrived), label.from, crash)
        }
    }
}

/// Draws a request and its response.
fn exchange(before: &World, rpc: Rpc, after: &World) -> Drawing {
    let (from, to) = (index(rpc.from), index(rpc.to));
    let (sender, next) = (&before.nodes[from], &after.nodes[from]);
    let voter = &after.nodes[to].state.election;
    let is_granted = rpc.kind == "Vote"
        && voter.epoch == sender.state.election.epoch
        && voter.voted.is_some_and(|key| key.id == rpc.from);
    let content = if is_granted { "granted" } else { "" };
    let drawing = Drawing::default().request(from, to, rpc.kind, Transit::Delivered);
    let drawing = match rpc.arrives {
        None if next.promised && !sender.promised => {
            drawing.response(to, from, "pre-vote granted", Transit::Sent)
        }
        None if rpc.receiver.is_some() => {
            let drawing = crashed(drawing, rpc.to, rpc.receiver);
            let drawing = drawing.response(to, from, "no response", Transit::Lost);
            return crashed(drawing, rpc.from, rpc.sender);
        }
        None => drawing.response(to, from, content, Transit::Lost).fault_if(true),
        Some(0) if rpc.sender.is_none() && next.log.len() < sender.log.len() => {
            drawing.response(to, from, "the logs diverge", Transit::Delivered)
        }
        Some(0) => drawing.response(to, from, content, Transit::Delivered),
        Some(entries) => drawing.response(to, from, entries_text(entries), Transit::Delivered),
    };
    crashed(crashed(drawing, rpc.to, rpc.receiver), rpc.from, rpc.sender)
}

fn message(label: MessageLabel, transit: Transit) -> Drawing {
    let (from, to) = (index(label.from), index(label.to));
    if label.answer {
        Drawing::default().response(to, from, label.kind, transit)
    } else {
        Drawing::default().request(from, to, label.kind, transit)
    }
}

fn entries_text(entries: u8) -> String {
    if entries == 0 { String::new() } else { number_of_entries(entries) }
}

/// Adds the crash of a node within its step, if there is one.
fn crashed(drawing: Drawing, node: NodeId, crash: Option<CrashPoint>) -> Drawing {
    match crash {
        Some(crash) => drawing.crash(index(node), crash_text(crash.keeps)),
        None => drawing,
    }
}

pub(super) fn crash_text(keeps: u8) -> String {
    format!("crashes, restarts with {}", number_of_entries(keeps))
}
