//! Steps in sequence diagrams. The lanes are the producers, the coordinator and the partitions.

use super::actions::{Action, Way};
use super::bounds::Bounds;
use super::client::{Request, Wrong};
use super::display::epoch;
use super::draft::{Draft, Setting};
use super::state::State;
use crate::model::{Drawing, Transit};

/// Draws a step, and notes where a transaction changes its name.
pub(super) fn step(bounds: Bounds, before: &State, action: Action, after: &State) -> Drawing {
    let drawing = messages(bounds, before, action);
    let mut clients = before.clients.iter().zip(&after.clients);
    match clients.position(|(old, new)| old.attempt.is_some() && new.attempt.is_none()) {
        Some(lane) if count_earlier(after) > count_earlier(before) => {
            drawing.note(lane, "its current transaction becomes \"earlier\"")
        }
        _ => drawing,
    }
}

/// Counts the transactions that only delayed requests or logs refer to.
fn count_earlier(state: &State) -> u32 {
    let current = state.clients.iter().filter_map(|client| client.attempt);
    current.fold(state.referenced_attempts(), |rest, at| rest & !(1 << at)).count_ones()
}

/// Returns a remark for a write that begins a transaction. A delayed write has none, so that it has
/// the same label when it arrives.
fn beginning(before: &State, action: Action) -> &'static str {
    let Action::Asks { by, way, .. } = action else { return "" };
    if way == Way::Delayed || before.clients[usize::from(by)].attempt.is_some() {
        ""
    } else if count_earlier(before) == 0 {
        " (begins a transaction)"
    } else {
        " (begins the next transaction)"
    }
}

/// Draws the event of a step, with its request and its response.
fn messages(bounds: Bounds, before: &State, action: Action) -> Drawing {
    let coordinator = usize::from(bounds.producers);
    let drawing = Drawing::default().fault_if(action.faults() > 0);
    let (sender, request, way) = match action {
        Action::Starts(by) => return drawing.note(by.into(), "starts"),
        Action::Dies(by) => return drawing.crash(by.into(), "crashes"),
        Action::TimesOut => return drawing.note(coordinator, "the transaction times out"),
        Action::Fails => return drawing.crash(coordinator, "fails, another replays the log"),
        Action::Asks { by, request, way } => (Some(by.into()), request, Some(way)),
        Action::Tells { request, way } => (Some(coordinator), request, Some(way)),
        Action::Arrives(request) => (sender(bounds, before, request), request, None),
    };
    let (receiver, label) = match request {
        Request::Write(write) => {
            let (epoch, remark) = (epoch(write.producer), beginning(before, action));
            let label = format!("Produce {epoch}, sequence {}{remark}", write.sequence);
            (coordinator + 1 + usize::from(write.partition), label)
        }
        Request::Mark(mark) => {
            let what = if mark.commits { "commit" } else { "abort" };
            let label = format!("{what} marker {}", epoch(mark.producer));
            (coordinator + 1 + usize::from(mark.partition), label)
        }
        Request::Init(_) | Request::Add(..) | Request::End(..) => {
            (coordinator, request.to_string())
        }
    };
    let transit = match way {
        None => Transit::Arrived,
        Some(Way::Delayed) => Transit::Sent,
        Some(_) => Transit::Delivered,
    };
    let mut drawing = match sender {
        Some(sender) => drawing.request(sender, receiver, label, transit),
        None if matches!(request, Request::Write(write) if write.is_checked) => {
            drawing.note(receiver, format!("continues the verified {label}"))
        }
        None => drawing.note(receiver, format!("receives the delayed {label}")),
    };
    if way == Some(Way::Delayed) {
        return drawing;
    }
    let setting = Setting { bounds, enabled: 0 };
    let mut draft = Draft { setting, state: before.clone(), seen: 0, is_beyond: false };
    if let Request::Write(write) = request
        && draft.needs_verification(write) == Ok(true)
    {
        let result = if draft.clone().verify(write).is_ok() { "added" } else { "rejected" };
        drawing = drawing
            .request(receiver, coordinator, "AddPartitionsToTxn", Transit::Delivered)
            .response(coordinator, receiver, result, Transit::Delivered);
    }
    let response = response_text(&mut draft, request);
    match (way, sender) {
        (Some(Way::AppendedLater), _) => drawing.note(receiver, "will append it later"),
        (Some(Way::Failed), Some(sender)) => {
            drawing.response(receiver, sender, "error", Transit::Delivered)
        }
        (Some(way), Some(sender)) => {
            drawing.response(receiver, sender, response, Transit::lost_if(way == Way::AnswerLost))
        }
        _ => drawing.note(receiver, format!("result: {response}")),
    }
}

/// The lane that has sent a delayed request. The request does not name a producer, so that it is
/// known only while the producer has the same epoch, or if there is no other.
fn sender(bounds: Bounds, state: &State, request: Request) -> Option<usize> {
    let producer = match request {
        Request::Mark(_) => return Some(bounds.producers.into()),
        Request::Write(write) if write.is_checked => return None,
        _ if bounds.producers == 1 => return Some(0),
        Request::Init(producer) => producer?,
        Request::Add(producer, _) | Request::End(producer, ..) => producer,
        Request::Write(write) => write.producer,
    };
    state.clients.iter().position(|client| client.producer == Some(producer))
}

/// Delivers a request, and describes its response.
fn response_text(draft: &mut Draft, request: Request) -> String {
    let logs = draft.state.logs;
    let text = match (request, draft.deliver(request)) {
        (_, Ok(Some(producer))) => return format!("continue with {}", epoch(producer)),
        (Request::Write(_), Ok(None)) if draft.state.logs == logs => {
            "acknowledged as a duplicate, not appended"
        }
        (Request::Write(_) | Request::Mark(_), Ok(None)) => "written",
        (_, Ok(None)) => "accepted",
        (Request::Mark(_), Err(_)) => "rejected",
        (_, Err(Wrong::Again)) => "rejected: retry",
        (_, Err(Wrong::Abort)) => "rejected: abort",
        (_, Err(Wrong::Fatal)) => "rejected: fatal",
    };
    text.to_owned()
}
