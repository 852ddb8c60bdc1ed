//! Steps in sequence diagrams.

use super::actions::Action;
use super::display::{letters, newly_reported, next_sequence, response_text};
use super::state::{Batch, State};
use crate::model::kit::text::counted;
use crate::model::{Drawing, Transit};
use crate::sender::Response;

const PRODUCER: usize = 0;
const LEADER: usize = 1;

/// Draws a step, and its reports to the application.
pub(super) fn step(before: &State, action: Action, after: &State) -> Drawing {
    let drawing = Drawing::default().fault_if(action.is_fault());
    let request = |drawing: Drawing, batch: Batch, transit: Transit| {
        drawing.request(PRODUCER, LEADER, format!("Produce {batch}"), transit)
    };
    // Draws the response to a batch that is in flight in a state.
    let response = |drawing: Drawing, state: &State, batch: Batch, transit: Transit| {
        let exchange = state.in_flight.iter().find(|it| it.batch == batch);
        let content = exchange.and_then(|it| it.response).map_or_default(response_text);
        drawing.response(
            LEADER,
            PRODUCER,
            format!("{}: {content}", letters(batch.records())),
            transit,
        )
    };
    let mut drawing = match action {
        Action::Add(count) => {
            let first = before.sender.next_position() as usize;
            drawing.note(
                PRODUCER,
                format!("gets {} to send", letters(first..first + usize::from(count))),
            )
        }
        Action::Send(batch) => request(drawing, batch, Transit::Sent),
        Action::Arrive(batch) => {
            let drawing = note_gap(request(drawing, batch, Transit::Arrived), after, batch);
            response(drawing, after, batch, Transit::Sent)
        }
        Action::ArriveLate(batch) => request(drawing, batch, Transit::Arrived),
        Action::Respond(batch, _) => response(drawing, before, batch, Transit::Arrived),
        Action::LoseResponse(batch) => response(drawing, before, batch, Transit::Lost),
        Action::Fail(batch, Response::NotSent) => {
            drawing.note(PRODUCER, format!("cannot connect to send {}", letters(batch.records())))
        }
        Action::Fail(batch, Response::Unknown) => drawing
            .note(PRODUCER, format!("times out; {} may still arrive", letters(batch.records()))),
        Action::Fail(batch, failure) => {
            let label = format!("{}: {}", letters(batch.records()), response_text(failure));
            request(drawing, batch, Transit::Arrived).response(
                LEADER,
                PRODUCER,
                label,
                Transit::Delivered,
            )
        }
        Action::Expire(first) => {
            drawing.note(PRODUCER, format!("{} expires", letters([usize::from(first)])))
        }
        Action::LowerLimit => drawing.note(LEADER, "limits batches to one record"),
        Action::Truncate(batches) => drawing.crash(
            LEADER,
            format!("unclean election keeps {}", counted(batches, "batch", "batches")),
        ),
        Action::Restart => drawing.crash(LEADER, "restarts from a snapshot"),
        Action::Forget => drawing.note(LEADER, "forgets the idle producer"),
    };
    for (has_failed, result) in [(false, "delivered"), (true, "failed")] {
        let reported = newly_reported(before, after);
        let records = letters(reported.filter(|it| after.histories[*it].may_fail == has_failed));
        if !records.is_empty() {
            drawing = drawing.note(PRODUCER, format!("reports {records} as {result}"));
        }
    }
    drawing
}

/// Adds the sequence number that the leader expects, if it has refused a batch for its number.
fn note_gap(drawing: Drawing, after: &State, batch: Batch) -> Drawing {
    let exchange = after.in_flight.iter().find(|it| it.batch == batch);
    if exchange.and_then(|it| it.response) != Some(Response::OutOfOrder) {
        return drawing;
    }
    let expected = match next_sequence(after) {
        Some((epoch, next)) if epoch == batch.epoch => next.to_string(),
        _ => "0 in a new epoch".to_owned(),
    };
    drawing.note(LEADER, format!("expects sequence {expected}, not {}", batch.sequence))
}
