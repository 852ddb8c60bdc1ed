//! The log of a replica, and what a `read_committed` consumer reads from it.

use super::bounds::MAX_KEYS;
use crate::cleanup::{Purged, epoch_start};
use crate::model::kit::bytes::{fields, variants};
use crate::partition::{self, EpochEnd, Epochs};
use crate::types::{Epoch, Offset};

/// The content of a batch. The number is a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Entry {
    /// A record with a value.
    Put(u8),
    /// A record without a value.
    Tombstone(u8),
    /// A record of a transaction.
    Transactional(u8),
    /// A marker that commits.
    Commit,
    /// A marker that aborts.
    Abort,
    /// The header of a batch whose record or marker was removed.
    Empty,
    /// The same for a record of a transaction.
    EmptyTransactional,
}

impl Entry {
    pub(super) fn key(self) -> Option<u8> {
        match self {
            Self::Put(key) | Self::Tombstone(key) | Self::Transactional(key) => Some(key),
            _ => None,
        }
    }

    pub(super) fn is_empty(self) -> bool {
        matches!(self, Self::Empty | Self::EmptyTransactional)
    }

    pub(super) fn is_marker(self) -> bool {
        matches!(self, Self::Commit | Self::Abort)
    }

    pub(super) fn is_tombstone(self) -> bool {
        matches!(self, Self::Tombstone(_))
    }

    pub(super) fn is_transactional(self) -> bool {
        matches!(self, Self::Transactional(_) | Self::EmptyTransactional)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Batch {
    pub(super) offset: u8,
    pub(super) epoch: u8,
    pub(super) entry: Entry,
    /// Whether it has a delete horizon.
    pub(super) has_horizon: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Log {
    pub(super) start: u8,
    pub(super) end: u8,
    pub(super) batches: Vec<Batch>,
    epochs: Epochs,
    /// The end and the leader epoch of [`Purged`].
    purged: Option<[u8; 2]>,
    /// Whether the state of the producer has a transaction that began below `start`.
    pub(super) begins_in_transaction: bool,
}

/// The offset and the epoch of each key's value.
pub(super) type Values = [Option<(u8, u8)>; MAX_KEYS as usize];

pub(super) fn wide(offset: u8) -> Offset {
    Offset(offset.into())
}

pub(super) fn narrow(offset: Offset) -> u8 {
    offset.0 as u8
}

impl Log {
    /// Returns what the cores see of this log in a leader epoch.
    pub(super) fn view(&self, epoch: u8) -> View<'_> {
        View { log: self, epoch }
    }

    pub(super) fn below(&self, end: u8) -> &[Batch] {
        &self.batches[..self.batches.partition_point(|batch| batch.offset < end)]
    }

    pub(super) fn since(&self, start: u8) -> &[Batch] {
        &self.batches[self.below(start).len()..]
    }

    pub(super) fn append(&mut self, batch: Batch) {
        let start = epoch_start(wide(batch.offset), wide(self.start)..wide(self.end));
        self.epochs.assign(batch.epoch.into(), start.0);
        self.end = batch.offset + 1;
        self.batches.push(batch);
    }

    pub(super) fn truncate(&mut self, end: u8) {
        self.batches.retain(|batch| batch.offset < end);
        self.epochs.truncate_from_end(end.into());
        self.end = end;
    }

    pub(super) fn restart(&mut self, start: u8) {
        *self = Self { start, end: start, purged: self.purged, ..Self::default() };
    }

    pub(super) fn delete_before(&mut self, start: u8) {
        self.begins_in_transaction = self.open_transaction(start).is_some();
        self.batches.retain(|batch| batch.offset >= start);
        self.epochs.truncate_from_start(start.into());
        self.start = start;
    }

    pub(super) fn store_purged(&mut self, purged: Purged) {
        self.purged = Some([narrow(purged.end), purged.leader_epoch.0 as u8]);
    }

    pub(super) fn purged_end(&self) -> u8 {
        self.purged.map_or(0, |[end, _]| end)
    }

    /// Returns the first offset of the transaction that has no marker below `end`.
    pub(super) fn open_transaction(&self, end: u8) -> Option<u8> {
        open_transaction(self.begins_in_transaction.then_some(self.start), self.below(end))
    }

    pub(super) fn last_stable(&self, high_watermark: u8) -> u8 {
        self.open_transaction(high_watermark).unwrap_or(high_watermark)
    }
}

/// Returns the first offset of the transaction that is open after `batches`.
pub(super) fn open_transaction(before: Option<u8>, batches: &[Batch]) -> Option<u8> {
    batches.iter().fold(before, |open, batch| match batch.entry {
        entry if entry.is_marker() => None,
        entry if entry.is_transactional() => open.or(Some(batch.offset)),
        _ => open,
    })
}

/// Returns the values with which a `read_committed` consumer of `batches` ends, if the open
/// transaction aborts.
pub(super) fn read_committed(batches: &[Batch]) -> Values {
    let mut values = Values::default();
    for (index, batch) in batches.iter().enumerate() {
        let marker = batches[index..].iter().map(|it| it.entry).find(|it| it.is_marker());
        let value = Some((batch.offset, batch.epoch));
        match batch.entry {
            Entry::Transactional(_) if marker != Some(Entry::Commit) => {}
            Entry::Put(key) | Entry::Transactional(key) => values[usize::from(key)] = value,
            Entry::Tombstone(key) => values[usize::from(key)] = None,
            _ => {}
        }
    }
    values
}

/// A log in the current leader epoch.
pub(super) struct View<'a> {
    log: &'a Log,
    epoch: u8,
}

impl partition::Log for View<'_> {
    fn start(&self) -> Offset {
        wide(self.log.start)
    }

    fn end(&self) -> Offset {
        wide(self.log.end)
    }

    fn safe_end(&self) -> Offset {
        self.end()
    }

    fn last_epoch(&self) -> Option<Epoch> {
        let last = (self.log.start..self.log.end).next_back()?;
        self.log.epochs.epoch_at(last.into()).map(Epoch)
    }

    fn end_of_epoch(&self, epoch: Epoch) -> Option<EpochEnd> {
        let (epoch, end) =
            self.log.epochs.end_of_epoch(self.end().0, epoch.0, self.epoch.into())?;
        Some(EpochEnd { epoch: Epoch(epoch), end: Offset(end) })
    }

    fn purged(&self) -> Purged {
        let stored =
            |[end, epoch]: [u8; 2]| Purged { end: wide(end), leader_epoch: Epoch(epoch.into()) };
        self.log.purged.map_or(Purged::NOTHING, stored)
    }
}

variants!(Entry {
    0 => Put(key),
    1 => Tombstone(key),
    2 => Transactional(key),
    3 => Commit,
    4 => Abort,
    5 => Empty,
    6 => EmptyTransactional,
});
fields!(Batch { offset, epoch, entry, has_horizon });
fields!(Log { start, end, batches, epochs, purged, begins_in_transaction });
