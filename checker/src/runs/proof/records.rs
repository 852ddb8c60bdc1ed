//! The batches that all leaders have created, as records of the proof. Each has one predecessor, so
//! a record also stands for the log that ends with it.

use std::collections::HashMap;
use std::iter::successors;

use kraftig_spec::quorum::Position;
use kraftig_spec::types::Offset;

/// A batch. The default is the proof's first record, which stands for an empty log.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) position: Position,
    /// Its offset in the proof: the number of batches in its log.
    pub(super) offset: usize,
    /// The number of the set of voters in its log.
    pub(super) voters: usize,
}

/// Each record with its predecessor.
#[derive(Default)]
pub(super) struct Records(HashMap<Position, (Record, Record)>);

impl Records {
    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// Adds the record after `last`, which is in no other log yet.
    pub(super) fn add(&mut self, last: Record, position: Position, voters: usize) {
        self.0.insert(position, (Record { position, offset: last.offset + 1, voters }, last));
    }

    pub(super) fn at(&self, position: Position) -> Option<Record> {
        self.0.get(&position).map(|(record, _)| *record)
    }

    /// Returns what remains of a log that is cut at `end`.
    pub(super) fn cut(&self, log: Record, end: Offset) -> Record {
        let mut backwards = successors(Some(log), |record| self.before(*record));
        backwards.find(|record| record.position.end <= end).unwrap_or_default()
    }

    /// Returns the common prefix of two logs.
    pub(super) fn common(&self, mut one: Record, mut other: Record) -> Record {
        while one != other {
            let longer = if one.offset > other.offset { &mut one } else { &mut other };
            *longer = self.before(*longer).unwrap_or_default();
        }
        one
    }

    fn before(&self, record: Record) -> Option<Record> {
        self.0.get(&record.position).map(|(_, before)| *before)
    }
}
