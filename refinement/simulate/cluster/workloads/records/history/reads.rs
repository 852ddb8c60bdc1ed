//! The records that fetches and polls return, and those that they omit.

use std::ops::Range;

use super::{Cleanup, Exchange, History, Rule};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::workloads::records::record::Record;

/// A successful fetch of a consumer.
#[derive(Debug)]
pub struct Fetch {
    /// The offset in the request.
    pub offset: i64,
    /// The leader epoch in the request.
    pub epoch: Option<i32>,
    /// `None` in old versions.
    pub log_start: Option<i64>,
    pub last_stable_offset: i64,
    pub high_watermark: i64,
    pub batches: Vec<ReadBatch>,
}

/// A batch that a client has received.
#[derive(Debug)]
pub struct ReadBatch {
    pub epoch: i32,
    pub next_offset: i64,
    /// With their offsets.
    pub records: Vec<(i64, Record)>,
}

/// Offsets that a reader of a compacted topic has not received.
#[derive(Debug)]
pub(super) struct Skip {
    offsets: Range<i64>,
    reader: String,
}

impl ReadBatch {
    /// Returns the offsets from `position` to the end of the batch for which it has no record.
    fn gaps(&self, mut position: i64) -> Vec<Range<i64>> {
        let mut gaps = Vec::new();
        for offset in self.records.iter().map(|(offset, _)| *offset).chain([self.next_offset]) {
            if offset > position {
                gaps.push(position..offset);
            }
            position = position.max(offset + 1);
        }
        gaps
    }
}

impl History {
    /// Adds a Fetch response.
    pub fn fetched(&mut self, fetch: &Fetch, at: &Exchange) -> Result<(), Anomaly> {
        let Fetch { offset, last_stable_offset, high_watermark, .. } = *fetch;
        let log_start = fetch.log_start.unwrap_or_default();
        let end = fetch.batches.last().map(|batch| batch.next_offset);
        // The topic has no transactions.
        let is_in_range = log_start <= offset.min(high_watermark)
            && last_stable_offset == high_watermark
            && end.is_none_or(|end| end <= high_watermark);
        Rule::ReadIsCommitted.require(is_in_range, || {
            format!(
                "a fetch from offset {offset} returns records up to {end:?}, with the log start \
                 offset {log_start}, the last stable offset {last_stable_offset} and the high \
                 watermark {high_watermark} {at}"
            )
        })?;
        self.log_starts_at(log_start, at)?;
        self.high_watermark(high_watermark, fetch.epoch, at)?;
        if end.is_some() {
            self.check_not_deleted(offset, fetch.epoch, at)?;
        }
        let mut position = offset;
        for batch in &fetch.batches {
            Rule::ReadsAreInOrder.require(batch.next_offset > position, || {
                let next = batch.next_offset;
                format!("a fetch returns a batch that ends at {next} after offset {position} {at}")
            })?;
            for gap in batch.gaps(position) {
                self.skipped(gap, format!("a fetch {at}"))?;
            }
            for (offset, record) in &batch.records {
                self.read(*offset, batch.epoch, record, at)?;
            }
            position = batch.next_offset;
            let first = self.first_batches.entry(batch.epoch).or_insert(position);
            *first = position.min(*first);
        }
        Ok(())
    }

    /// Adds a batch that a consumer at `position` has returned to its application.
    pub fn polled(
        &mut self,
        consumer: &str,
        position: i64,
        batch: &ReadBatch,
    ) -> Result<(), Anomaly> {
        for (offset, record) in &batch.records {
            let fetched = self.reads.get(&(*offset, batch.epoch)).map(|(record, _)| record);
            Rule::ReadWasSent.require(fetched == Some(record), || {
                format!("{consumer} returns {record:?} at offset {offset}, not {fetched:?}")
            })?;
        }
        if !self.guarantees.is_durable {
            return Ok(());
        }
        // After a reset, a consumer may find a new leader that has deleted less.
        if !self.guarantees.cleanup.deletes()
            && let Some((first, _)) = batch.records.first()
        {
            Rule::ReadsAreInOrder.require(*first >= position, || {
                format!("{consumer} returns offset {first} after those before {position}")
            })?;
        }
        let gaps = batch.gaps(position.max(self.highest_log_start()));
        gaps.into_iter().try_for_each(|gap| self.skipped(gap, format!("a poll of {consumer}")))
    }

    fn read(
        &mut self,
        offset: i64,
        epoch: i32,
        record: &Record,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        let sent = self.writes.get(&record.id).map(|write| &write.record);
        let is_as_sent = sent.is_some_and(|sent| {
            (&sent.key, &sent.value) == (&record.key, &record.value)
                && (self.guarantees.has_append_time || sent.timestamp == record.timestamp)
        });
        Rule::ReadWasSent.require(is_as_sent, || {
            format!("offset {offset} has {record:?} {at}, but {sent:?} was sent")
        })?;
        let (low, high) =
            if self.guarantees.is_durable { (i32::MIN, i32::MAX) } else { (epoch, epoch) };
        let first = self.reads.range((offset, low)..=(offset, high)).next();
        if let Some(((_, first_epoch), (first, first_at))) = first {
            return Rule::OffsetsAreConsistent.require(
                (*first_epoch, first) == (epoch, record),
                || {
                    format!(
                        "offset {offset} has {first} of epoch {first_epoch} {first_at}, and then \
                     {record} of epoch {epoch} {at}"
                    )
                },
            );
        }
        self.reads.insert((offset, epoch), (record.clone(), at.clone()));
        self.commit(record.id, offset, at)
    }

    fn skipped(&mut self, offsets: Range<i64>, reader: String) -> Result<(), Anomaly> {
        Rule::NoSkippedRecord.require(self.guarantees.cleanup.compacts(), || {
            format!("{reader} omits the offsets {offsets:?}")
        })?;
        self.skips.push(Skip { offsets, reader });
        Ok(())
    }

    /// Checks that compaction may have removed the committed records that a reader has omitted.
    pub(super) fn check_compacted(&self, skip: &Skip) -> Result<(), Anomaly> {
        let removes_tombstones =
            self.guarantees.cleanup == Cleanup::Compaction { removes_tombstones: true };
        let may_vanish = |record: &Record| removes_tombstones && record.value.is_none();
        for (offset, (id, at)) in self.committed.range(skip.offsets.clone()) {
            let record = &self.writes[id].record;
            let mut of_key = self.writes.values().filter(|other| other.record.key == record.key);
            // The last record of the key was read at the end, unless it was a tombstone.
            let is_replaced = of_key.any(|other| {
                let may_be_later = other.unknown > 0 || other.acknowledged.last() > Some(offset);
                other.committed.last() > Some(offset) || may_vanish(&other.record) && may_be_later
            });
            Rule::NoSkippedRecord.require(is_replaced || may_vanish(record), || {
                let reader = &skip.reader;
                format!("{reader} omits {id} at offset {offset} {at}, the last record of its key")
            })?;
        }
        Ok(())
    }
}
