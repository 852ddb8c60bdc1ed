//! The files of a replica.

use std::ops::Range;

use crate::model::kit::bytes::fields;
use crate::partition::{self, EpochEnd, Epochs};
use crate::tiering::{Lineage, LocalSegment};
use crate::types::{Epoch, Offset};

/// The log of a replica.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Log {
    pub(super) start: u8,
    pub(super) local_start: u8,
    /// The base offsets of the local segments. The last one is active, and the first one may be
    /// below the log start offset.
    pub(super) bases: Vec<u8>,
    /// The leader epoch of each record in these segments.
    pub(super) records: Vec<u8>,
    /// The file of the leader epochs.
    pub(super) epochs: Epochs,
}

fields!(Log { start, local_start, bases, records, epochs });

pub(super) fn wide(offset: u8) -> Offset {
    Offset(offset.into())
}

pub(super) fn narrow(offset: Offset) -> u8 {
    offset.0 as u8
}

/// Returns the segment with these offsets.
pub(super) fn local_segment(Range { start, end }: Range<u8>) -> LocalSegment {
    LocalSegment {
        base: wide(start),
        end: wide(end),
        size: (end - start).into(),
        newest_ms: 0,
        has_aborted: false,
        has_hole: false,
    }
}

impl Log {
    pub(super) fn empty(start: u8) -> Self {
        let (records, epochs) = (Vec::new(), Epochs::default());
        Self { start, local_start: start, bases: vec![start], records, epochs }
    }

    pub(super) fn end(&self) -> u8 {
        self.bases[0] + self.records.len() as u8
    }

    pub(super) fn active_base(&self) -> u8 {
        self.bases[self.bases.len() - 1]
    }

    /// Returns the record at an offset, if it is on the disk.
    pub(super) fn record(&self, offset: u8) -> Option<u8> {
        self.records.get(usize::from(offset.checked_sub(self.bases[0])?)).copied()
    }

    /// Returns the leader epoch that the file of the epochs has for an offset.
    pub(super) fn epoch_at(&self, offset: u8) -> Option<u8> {
        self.epochs.epoch_at(offset.into()).map(|epoch| epoch as u8)
    }

    pub(super) fn lineage(&self) -> Lineage<'_> {
        Lineage {
            epochs: self.epochs.entries(),
            start: wide(self.start),
            local_start: wide(self.local_start),
            end: wide(self.end()),
        }
    }

    pub(super) fn segments(&self) -> Vec<LocalSegment> {
        let ends = self.bases[1..].iter().copied().chain([self.end()]);
        self.bases.iter().zip(ends).map(|(base, end)| local_segment(*base..end)).collect()
    }

    /// Appends a record, and rolls if the active segment then has `max_records`.
    pub(super) fn append(&mut self, epoch: u8, max_records: u8) {
        let offset = self.end();
        self.epochs.assign(epoch.into(), offset.into());
        self.records.push(epoch);
        if self.end() - self.active_base() >= max_records {
            self.roll();
        }
    }

    pub(super) fn roll(&mut self) {
        let end = self.end();
        if end > self.active_base() {
            self.bases.push(end);
        }
    }

    pub(super) fn truncate(&mut self, end: u8) {
        self.records.truncate(usize::from(end - self.bases[0]));
        self.bases.retain(|base| *base <= end);
        self.epochs.truncate_from_end(end.into());
    }

    pub(super) fn raise_local_start(&mut self, offset: u8) {
        self.local_start = self.local_start.max(offset);
        while self.bases.len() > 1 && self.bases[1] <= self.local_start {
            self.records.drain(..usize::from(self.bases[1] - self.bases[0]));
            self.bases.remove(0);
        }
    }

    pub(super) fn raise_start(&mut self, offset: u8) {
        self.start = self.start.max(offset);
        self.epochs.truncate_from_start(self.start.into());
        self.raise_local_start(offset);
    }

    /// Keeps only the leader epochs that the local segments show.
    pub(super) fn lose_epochs(&mut self) {
        let end = self.end();
        self.epochs.truncate_from_start(self.local_start.into());
        self.epochs.truncate_from_end(end.into());
    }

    /// Returns what a core in this leader epoch sees of the log.
    pub(super) fn view(&self, epoch: u8) -> View<'_> {
        View { log: self, epoch }
    }
}

/// A log, and the current leader epoch of its replica.
pub(super) struct View<'a> {
    log: &'a Log,
    epoch: u8,
}

impl partition::Log for View<'_> {
    fn start(&self) -> Offset {
        wide(self.log.start)
    }

    fn local_start(&self) -> Offset {
        wide(self.log.local_start)
    }

    fn end(&self) -> Offset {
        wide(self.log.end())
    }

    fn safe_end(&self) -> Offset {
        wide(self.log.end())
    }

    fn last_epoch(&self) -> Option<Epoch> {
        let last = (self.log.start..self.log.end()).next_back()?;
        self.log.epochs.epoch_at(last.into()).map(Epoch)
    }

    fn end_of_epoch(&self, epoch: Epoch) -> Option<EpochEnd> {
        let (end, current) = (self.log.end().into(), self.epoch.into());
        let (epoch, end) = self.log.epochs.end_of_epoch(end, epoch.0, current)?;
        Some(EpochEnd { epoch: Epoch(epoch), end: Offset(end) })
    }
}
