//! The batches that all leaders have created, as records of the proof. Each has one predecessor, so
//! a record also stands for the log that ends with it.

use std::cmp::min_by_key;
use std::collections::BTreeMap;
use std::iter::successors;

use kraftig_spec::quorum::Position;
use kraftig_spec::types::{Epoch, Offset};

/// A batch. The default is the proof's first record, which stands for an empty log.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) position: Position,
    /// Its offset in the proof: the number of batches in its log.
    pub(super) offset: usize,
    /// The number of the set of voters in its log.
    pub(super) voters: usize,
}

/// The batches of each epoch that has a leader.
#[derive(Default)]
pub(super) struct Records(BTreeMap<Epoch, Batches>);

/// The batches of one leader. Each needs only 8 bytes, because long runs have millions.
struct Batches {
    /// The log with which the leader was elected.
    before: Record,
    ends: Vec<Offset>,
    /// Each set of voters, with the index of the batch that names it.
    voters: Vec<(usize, usize)>,
}

impl Batches {
    /// Returns the leader's log when it had this number of own batches.
    fn log(&self, epoch: Epoch, count: usize) -> Record {
        let Some(index) = count.checked_sub(1) else { return self.before };
        let named = self.voters.iter().rev().find(|(since, _)| *since <= index);
        Record {
            position: Position { epoch, end: self.ends[index] },
            offset: self.before.offset + count,
            voters: named.map_or(self.before.voters, |(_, voters)| *voters),
        }
    }
}

impl Records {
    pub(super) fn count(&self) -> usize {
        self.0.values().map(|batches| batches.ends.len()).sum()
    }

    /// Notes that the leader of an epoch is elected with this log.
    pub(super) fn begin(&mut self, epoch: Epoch, before: Record) {
        self.0.insert(epoch, Batches { before, ends: Vec::new(), voters: Vec::new() });
    }

    /// Adds a record to the log of its leader.
    pub(super) fn add(&mut self, Position { epoch, end }: Position, voters: usize) -> Record {
        let batches = self.0.get_mut(&epoch).expect("the epoch has a leader");
        let index = batches.ends.len();
        if batches.log(epoch, index).voters != voters {
            batches.voters.push((index, voters));
        }
        batches.ends.push(end);
        batches.log(epoch, index + 1)
    }

    /// Returns all that the leader of an epoch has had so far.
    pub(super) fn of_leader(&self, epoch: Epoch) -> Option<Record> {
        self.0.get(&epoch).map(|batches| batches.log(epoch, batches.ends.len()))
    }

    pub(super) fn at(&self, Position { epoch, end }: Position) -> Option<Record> {
        let batches = self.0.get(&epoch)?;
        Some(batches.log(epoch, batches.ends.binary_search(&end).ok()? + 1))
    }

    /// Returns what remains of a log that is cut at `end`.
    pub(super) fn cut(&self, mut log: Record, end: Offset) -> Record {
        while log.position.end > end
            && let Some(batches) = self.0.get(&log.position.epoch)
        {
            log = batches.log(log.position.epoch, batches.ends.partition_point(|it| *it <= end));
        }
        log
    }

    /// Returns the common prefix of two logs.
    pub(super) fn common(&self, mut one: Record, mut other: Record) -> Record {
        while one.position.epoch != other.position.epoch {
            let later =
                if one.position.epoch > other.position.epoch { &mut one } else { &mut other };
            *later = self.before_epoch(*later).unwrap_or_default();
        }
        min_by_key(one, other, |record| record.offset)
    }

    /// Returns each epoch of a log with its first offset, in ascending order.
    pub(super) fn epochs(&self, log: Record) -> Vec<(Epoch, Offset)> {
        let lasts: Vec<_> = successors(Some(log), |record| self.before_epoch(*record)).collect();
        lasts.windows(2).rev().map(|pair| (pair[0].position.epoch, pair[1].position.end)).collect()
    }

    /// Returns a log without the batches of its last epoch.
    fn before_epoch(&self, log: Record) -> Option<Record> {
        self.0.get(&log.position.epoch).map(|batches| batches.before)
    }
}
