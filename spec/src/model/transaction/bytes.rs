//! States as bytes.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use super::client::{Client, Mark, Request, Turn, Write};
use super::partition::Log;
use super::world::{Attempt, PARTITIONS, PendingMarkers, World};
use crate::model::bytes::{Bytes, fields};
use crate::transaction::{Producer, State, TopicPartition, Transaction, Value};

static TOPIC: LazyLock<Arc<str>> = LazyLock::new(|| "t".into());

/// The transaction timeout. The model's clock advances only when the timer fires.
pub(super) const TIMEOUT_MS: i32 = 1000;

pub(super) fn partition(number: u8) -> TopicPartition {
    TopicPartition { topic: TOPIC.clone(), partition: number.into() }
}

/// Encodes a set of partitions, a bit for each.
pub(super) fn mask(partitions: &BTreeSet<TopicPartition>) -> u8 {
    partitions.iter().fold(0, |mask, at| mask | 1 << at.partition)
}

fn set(mask: u8) -> BTreeSet<TopicPartition> {
    (0..PARTITIONS as u8).filter(|at| mask >> at & 1 == 1).map(partition).collect()
}

impl Bytes for i16 {
    fn put(&self, to: &mut Vec<u8>) {
        to.extend(self.to_le_bytes());
    }

    fn take(from: &mut &[u8]) -> Self {
        Self::from_le_bytes([u8::take(from), u8::take(from)])
    }
}

impl Bytes for Producer {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(self.id as u8);
        self.epoch.put(to);
    }

    fn take(from: &mut &[u8]) -> Self {
        Self { id: u8::take(from).into(), epoch: i16::take(from) }
    }
}

impl Bytes for Turn {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(*self as u8);
    }

    fn take(from: &mut &[u8]) -> Self {
        Self::ALL[usize::from(u8::take(from))]
    }
}

impl Bytes for Value {
    fn put(&self, to: &mut Vec<u8>) {
        self.producer.put(to);
        to.push(self.previous_producer_id as u8);
        to.push(self.next_producer_id as u8);
        to.push(self.state.id() as u8);
        to.push(mask(&self.partitions));
        to.push(self.client_version as u8);
    }

    fn take(from: &mut &[u8]) -> Self {
        Self {
            producer: Producer::take(from),
            previous_producer_id: i8::take(from).into(),
            next_producer_id: i8::take(from).into(),
            timeout_ms: TIMEOUT_MS,
            state: State::from_id(i8::take(from)).expect("a state has all its bytes"),
            partitions: set(u8::take(from)),
            updated: 0,
            started: 0,
            client_version: u8::take(from).into(),
        }
    }
}

impl Bytes for Transaction {
    fn put(&self, to: &mut Vec<u8>) {
        self.value.put(to);
        self.former.put(to);
        to.push(mask(&self.unmarked));
    }

    fn take(from: &mut &[u8]) -> Self {
        Self { value: Bytes::take(from), former: Bytes::take(from), unmarked: set(u8::take(from)) }
    }
}

impl Bytes for Request {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            Self::Init(producer) => {
                to.push(0);
                producer.put(to);
            }
            Self::Add(producer, partition) => {
                to.push(1);
                producer.put(to);
                partition.put(to);
            }
            Self::Write(write) => {
                to.push(2);
                write.put(to);
            }
            Self::End(producer, attempt, commits) => {
                to.push(3);
                producer.put(to);
                attempt.put(to);
                commits.put(to);
            }
            Self::Mark(mark) => {
                to.push(4);
                mark.put(to);
            }
        }
    }

    fn take(from: &mut &[u8]) -> Self {
        match u8::take(from) {
            0 => Self::Init(Bytes::take(from)),
            1 => {
                let producer = Bytes::take(from);
                Self::Add(producer, u8::take(from))
            }
            2 => Self::Write(Bytes::take(from)),
            3 => {
                let (producer, attempt) = (Bytes::take(from), u8::take(from));
                Self::End(producer, attempt, bool::take(from))
            }
            _ => Self::Mark(Bytes::take(from)),
        }
    }
}

fields!(Write { producer, partition, sequence, attempt, is_checked });
fields!(Mark { producer, partition, commits, version, coordinator });
fields!(Client { turn, producer, attempt, sent, acknowledged, added, next });
fields!(Log { epoch, next, is_open, coordinator, open, verified });
fields!(Attempt { is_wanted, is_promised, committed, aborted });
fields!(PendingMarkers { producer, commits, version, coordinator, partitions });
fields!(World {
    transaction,
    coordinator,
    pending_markers,
    unanswered,
    has_timer,
    clients,
    logs,
    attempts,
    late,
    faults,
    begins,
    violations
});
