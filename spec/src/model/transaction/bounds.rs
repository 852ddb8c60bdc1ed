//! Bounds of the explored state space.

use thiserror::Error;

use super::state::PRODUCERS;
use crate::transaction::Producer;
use crate::transaction::verification::{Request, Support, request_for};

/// The protocol version that producers, coordinator and partitions use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// `transaction.version` 2: each transaction has its own epoch, and leaders verify batches with
    /// the coordinator (KIP-890).
    Current,
    /// `transaction.version` 1 without verification, as before KIP-890.
    Older,
}

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The protocol version.
    pub protocol: Protocol,
    /// Maximum number of running processes with the transactional id.
    pub producers: u8,
    /// Maximum number of producer epochs.
    pub epochs: u8,
    /// Maximum number of delayed requests at a time.
    pub late: u8,
    /// Whether the first producer id has only one epoch left, so that another id replaces it.
    pub is_exhausted: bool,
    /// For liveness: the total number of faults. Otherwise faults are not counted.
    pub faults: Option<u8>,
}

/// Bounds that the model does not support.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum BoundsError {
    /// A bound is out of range.
    #[error("--{0} {1}: the model holds {2} to {3}")]
    Range(&'static str, u8, u8, u8),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        let within = |name, value: u8, first: u8, last: u8| {
            let fits = (first..=last).contains(&value);
            fits.then_some(()).ok_or(BoundsError::Range(name, value, first, last))
        };
        within("producers", self.producers, 1, PRODUCERS as u8)?;
        within("epochs", self.epochs, 0, 100)?;
        within("late", self.late, 0, 2)?;
        within("faults", self.faults.unwrap_or(0), 0, 9)
    }

    /// The `transaction.version` that producers and coordinator use.
    pub(super) fn version(self) -> i16 {
        match self.protocol {
            Protocol::Current => 2,
            Protocol::Older => 0,
        }
    }

    /// The features of the producers.
    pub(super) fn support(self) -> Support {
        match self.protocol {
            Protocol::Current => Support::Adds,
            Protocol::Older => Support::Least,
        }
    }

    /// Whether leaders add partitions for the producers. They never verify partitions that the
    /// producers have added: `transaction.partition.verification.enable` is false.
    pub(super) fn leaders_add_partitions(self) -> bool {
        request_for(self.support(), false) == Some(Request::Add)
    }

    /// The initial epoch of the first producer id.
    pub(super) fn first_epoch(self) -> i16 {
        if self.is_exhausted { Producer::LAST_EPOCH - 1 } else { 0 }
    }

    /// The number of earlier epochs.
    pub(super) fn age(self, producer: Producer) -> i32 {
        let first = i32::from(self.first_epoch());
        let epoch = i32::from(producer.epoch);
        if producer.id == 1 { epoch - first } else { i32::from(i16::MAX) - first + 1 + epoch }
    }
}
