//! States and actions as text. Records are the letters from `a` on.

use std::fmt;

use super::actions::Action;
use super::state::{Batch, World};
use crate::sender::Response;
use crate::sender::properties::Property;
use crate::sender::state::{self, Numbering, Status};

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

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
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
pub(super) fn lanes(world: &World) -> Vec<Vec<(&'static str, String)>> {
    let numbering = match world.sender.numbering {
        Numbering::Intact => "",
        Numbering::Broken | Numbering::AwaitsProducerId => "broken",
        Numbering::InDoubt => "in doubt",
    };
    let in_flight = world.in_flight.iter().map(|exchange| match exchange.response {
        Some(response) => format!("{} {}", exchange.batch, response_text(response)),
        None => exchange.batch.to_string(),
    });
    let batches = |batches: &[Batch]| list(batches.iter().map(Batch::to_string));
    let limit = if world.leader.has_low_limit { "1 record" } else { "" };
    vec![
        vec![
            ("epoch", world.sender.epoch.to_string()),
            ("sequence", numbering.to_owned()),
            ("batches", list(world.sender.batches.iter().map(queued_text))),
        ],
        vec![("in flight", list(in_flight)), ("late", batches(&world.late))],
        vec![("log", batches(&world.leader.log)), ("limit", limit.to_owned())],
    ]
}

/// Names the records that violate a property.
pub(super) fn violation(property: Property, before: &World, after: &World) -> String {
    let log = letters(after.leader.records());
    let added = 0..after.sender.next_position() as usize;
    let is_reported = |world: &World, record: usize| world.histories[record].is_reported;
    match property {
        Property::WrittenOnce | Property::WrittenInOrder => format!("the log has {log}"),
        Property::DeliveredIsWritten | Property::FailsForCause => {
            let reported = added.filter(|it| is_reported(after, *it) && !is_reported(before, *it));
            format!("the report of {}; the log has \"{log}\"", letters(reported))
        }
        Property::NothingIsStuck => {
            format!("no report of {}", letters(added.filter(|it| !is_reported(after, *it))))
        }
    }
}
