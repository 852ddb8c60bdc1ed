//! States, actions and violations as text.

use std::fmt;

use super::actions::{Action, Way};
use super::bounds::Bounds;
use super::bytes::mask;
use super::client::Request;
use super::state::{ATTEMPTS, Attempt, PARTITIONS, State};
use crate::model::system::Fields;
use crate::model::text::bits_text;
use crate::model::walk::name_violators;
use crate::transaction::Producer;

display_as_debug!(State);

/// The names of the lanes.
pub(super) fn lanes(bounds: Bounds) -> Vec<String> {
    let producers = (0..bounds.producers).map(|number| name(number).to_string());
    let partitions = (0..PARTITIONS).map(|number| format!("partition {number}"));
    let coordinator = std::iter::once("coordinator".to_owned());
    let late = std::iter::once("under way".to_owned());
    producers.chain(coordinator).chain(partitions).chain(late).collect()
}

/// The fields of each lane.
pub(super) fn state_fields(bounds: Bounds, state: &State) -> Vec<Fields> {
    let clients = state.clients.iter().take(bounds.producers.into());
    let mut lanes: Vec<_> = clients
        .map(|client| {
            let attempt = client.attempt.map(|at| format!("t{at}")).unwrap_or_default();
            vec![
                ("role", client.turn.name().to_owned()),
                ("is", client.producer.map(epoch).unwrap_or_default()),
                ("in", attempt),
                ("acknowledged", bits_text(client.acknowledged)),
            ]
        })
        .collect();
    let value = state.transaction.value();
    let partitions = value.map(|value| bits_text(mask(&value.partitions)));
    let waits = value.map(|_| bits_text(mask(&state.transaction.unmarked)));
    lanes.push(vec![
        ("role", value.map_or("unknown id", |value| value.state.name()).to_owned()),
        ("for", value.map(|value| epoch(value.producer)).unwrap_or_default()),
        ("partitions", partitions.unwrap_or_default()),
        ("waits for", waits.unwrap_or_default()),
    ]);
    for logs in &state.logs {
        let known = logs.iter().enumerate().filter(|(_, log)| log.epoch >= 0);
        let known = known.map(|(id, log)| {
            let producer = Producer { id: id as i64 + 1, epoch: log.epoch };
            let open = (0..8).filter(|at| log.open >> at & 1 == 1).map(|at| format!(" t{at}"));
            format!("{}{}", epoch(producer), open.collect::<String>())
        });
        lanes.push(vec![("", known.collect::<Vec<_>>().join("; "))]);
    }
    let late: Vec<_> = state.late.iter().map(ToString::to_string).collect();
    lanes.push(vec![("", late.join("; "))]);
    lanes
}

fn name(producer: u8) -> char {
    char::from(b'a' + producer)
}

fn epoch(producer: Producer) -> String {
    let Producer { id, epoch } = producer;
    if id == 1 { format!("e{epoch}") } else { format!("{id}:e{epoch}") }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Init(None) => f.write_str("InitProducerId"),
            Self::Init(Some(producer)) => write!(f, "InitProducerId after {}", epoch(producer)),
            Self::Add(producer, at) => write!(f, "AddPartitionsToTxn {at} {}", epoch(producer)),
            Self::Write(write) => {
                let checked = if write.is_checked { ", checked" } else { "" };
                let (at, producer) = (write.partition, epoch(write.producer));
                write!(f, "Produce to {at} {producer} t{}{checked}", write.attempt)
            }
            Self::End(producer, attempt, commits) => {
                let what = if commits { "commit" } else { "abort" };
                write!(f, "EndTxn {what} {} t{attempt}", epoch(producer))
            }
            Self::Mark(mark) => {
                let what = if mark.commits { "commit" } else { "abort" };
                write!(f, "{what} marker to {} {}", mark.partition, epoch(mark.producer))
            }
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let way = match *self {
            Self::Starts(by) => return write!(f, "{} starts", name(by)),
            Self::Dies(by) => return write!(f, "{} dies", name(by)),
            Self::Arrives(request) => return write!(f, "a late {request} arrives"),
            Self::TimesOut => return f.write_str("the transaction has had its time"),
            Self::Fails => return f.write_str("the coordinator fails, another replays the log"),
            Self::Asks { by, request, way } => {
                write!(f, "{request} of {}", name(by))?;
                way
            }
            Self::Tells { request, way } => {
                write!(f, "{request}")?;
                way
            }
        };
        f.write_str(match way {
            Way::Answered => "",
            Way::AnswerLost => "; its answer is lost",
            Way::Failed => " fails",
            Way::Delayed => " is delayed",
            Way::AppendedLater => " is checked, and will be appended later",
        })
    }
}

/// Names the producers that violate a property.
pub(super) fn producers(numbers: impl IntoIterator<Item = usize>, how: &str) -> String {
    name_violators("producer", numbers.into_iter().map(|at| name(at as u8)), how)
}

/// Names the producer whose request violates a property.
pub(super) fn sender(action: Action, how: &str) -> String {
    match action {
        Action::Asks { by, .. } => producers([by.into()], how),
        _ => producers([], how),
    }
}

/// Names the transactions that violate a property.
pub(super) fn transactions(state: &State, violates: fn(Attempt) -> bool, how: &str) -> String {
    let found = (0..ATTEMPTS).filter(|at| violates(state.attempts[*at]));
    name_violators("transaction", found.map(|at| format!("t{at}")), how)
}
