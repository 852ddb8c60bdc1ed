//! States and actions as text. Records are the letters from `a` on.

use std::fmt;

use super::actions::Action;
use super::state::{Batch, State};
use crate::model::system::Fields;
use crate::sender::Response;
use crate::sender::state::{self, Numbering, Status};

display_as_debug!(State);

fn letters(records: impl IntoIterator<Item = usize>) -> String {
    records.into_iter().map(|record| char::from(b'a' + record as u8)).collect()
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(", ")
}

fn response_text(response: Response) -> String {
    match response {
        Response::Written(offset) => return format!("written at {offset}"),
        Response::NotSent => "not sent",
        Response::Unknown => "timed out",
        Response::Unavailable => "refused for a moment",
        Response::OutOfOrder => "out of order",
        Response::TooLarge => "too large",
        Response::Rejected => "rejected",
    }
    .to_owned()
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}.{}", letters(self.records()), self.epoch, self.sequence)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Add(1) => f.write_str("a batch of one record is added"),
            Self::Add(records) => write!(f, "a batch of {records} records is added"),
            Self::Send(batch) => write!(f, "the producer sends {batch}"),
            Self::Arrive(batch) => write!(f, "the leader receives {batch}"),
            Self::ArriveLate(batch) => write!(f, "the leader receives the late {batch}"),
            Self::Respond(batch, response) => {
                write!(
                    f,
                    "the producer receives the response to {batch}: {}",
                    response_text(response)
                )
            }
            Self::Fail(batch, response) => {
                write!(f, "the request with {batch} fails: {}", response_text(response))
            }
            Self::LoseResponse(batch) => write!(f, "the response to {batch} is lost"),
            Self::Expire(first) => write!(f, "the batch with {} expires", letters([first.into()])),
            Self::LowerLimit => f.write_str("the limit is lowered to one record"),
            Self::Truncate(batches) => write!(f, "an unclean election keeps {batches} batch(es)"),
            Self::Restart => f.write_str("the leader restarts, and remembers only the last batch"),
            Self::Forget => f.write_str("the leader forgets the idle producer"),
        }
    }
}

fn queued_text(batch: &state::Batch) -> String {
    let first = batch.position as usize;
    let status = match batch.status {
        Status::New => "new",
        Status::SentAlone | Status::Pipelined => "in flight",
        Status::Retry => "to retry",
        Status::Misnumbered => "to renumber",
        Status::Finished(Ok(_)) => "delivered",
        Status::Finished(Err(_)) => "failed",
    };
    let is_delivered = matches!(batch.status, Status::Finished(Ok(_)));
    let doubt = if batch.may_be_written && !is_delivered { "?" } else { "" };
    format!("{}{doubt} {status}", letters(first..first + batch.records as usize))
}

/// Returns the fields of the producer, the network and the leader.
pub(super) fn state_fields(state: &State) -> Vec<Fields> {
    let numbering = match state.sender.numbering {
        Numbering::Intact => "",
        Numbering::Broken | Numbering::AwaitsProducerId => "broken",
        Numbering::InDoubt => "in doubt",
    };
    let in_flight = state.in_flight.iter().map(|exchange| match exchange.response {
        Some(response) => format!("{} {}", exchange.batch, response_text(response)),
        None => exchange.batch.to_string(),
    });
    let batches = |batches: &[Batch]| list(batches.iter().map(Batch::to_string));
    let limit = if state.leader.has_low_limit { "1 record" } else { "" };
    vec![
        vec![
            ("epoch", state.sender.epoch.to_string()),
            ("sequence", numbering.to_owned()),
            ("batches", list(state.sender.batches.iter().map(queued_text))),
        ],
        vec![("in flight", list(in_flight)), ("late", batches(&state.late))],
        vec![("log", batches(&state.leader.log)), ("limit", limit.to_owned())],
    ]
}

/// Describes the log after a step.
pub(super) fn log(_before: &State, after: &State) -> String {
    format!("the log has {}", letters(after.leader.records()))
}

/// Names the records that a step reports.
pub(super) fn new_reports(before: &State, after: &State) -> String {
    let is_new =
        |it: &usize| after.histories[*it].is_reported && !before.histories[*it].is_reported;
    let reported = letters((0..after.sender.next_position() as usize).filter(is_new));
    format!("the report of {reported}; the log has \"{}\"", letters(after.leader.records()))
}

/// Names the records without a report.
pub(super) fn missing_reports(state: &State) -> String {
    let added = 0..state.sender.next_position() as usize;
    format!("no report of {}", letters(added.filter(|it| !state.histories[*it].is_reported)))
}
