//! Builds a batch of dead letters, with the keys and values of the records if they are wanted.
//!
//! A dead letter has only its headers if the record is deleted, unreadable or too large.

use std::sync::Arc;

use bytes::Bytes;
use kraftig_spec::partition::{Isolation, Reader};
use kraftig_spec::share::dead_letters::headers;
use kraftig_spec::types::Offset;
use kraftig_wire::batch::{
    BatchBuilder, BatchError, BatchHeader, Compression, Header, Records, StoredHeader,
};

use super::Report;
use crate::storage::Partition;
use crate::warnings::warn_occasionally;

/// Number of bytes that are read for a batch, unless a single stored batch has more.
const READ_BYTES: usize = 64 << 10;
/// A stored batch is decompressed to at most this size, or to that of a batch of dead letters.
const MAX_DECOMPRESSED_BYTES: usize = 8 << 20;
/// Size at which a batch of dead letters is complete.
const FULL_BATCH_BYTES: usize = 1 << 20;

/// The dead letters for consecutive offsets, from the first of a report on.
pub(super) struct Letters<'a> {
    report: Report<'a>,
    /// The name of the topic that has the records.
    topic: Arc<str>,
    /// `max.message.bytes` of the dead-letter topic.
    max_size: usize,
    builder: BatchBuilder,
    /// The first offset without a dead letter.
    next: Offset,
    /// Whether the next dead letter has to wait for another batch.
    is_closed: bool,
    /// Whether the next records are being downloaded from tiered storage.
    pub(super) lacks_download: bool,
    /// The last compressed batch that was read.
    pub(super) decompressed: Option<Decompressed>,
}

/// The records of a stored batch.
pub(crate) struct Decompressed {
    header: StoredHeader,
    records: Records,
}

impl<'a> Letters<'a> {
    pub(super) fn new(report: Report<'a>, topic: Arc<str>, max_size: usize, now: i64) -> Self {
        let (builder, next) = (BatchBuilder::new(0, -1, now), report.records.first);
        Self {
            report,
            topic,
            max_size,
            builder,
            next,
            is_closed: false,
            lacks_download: false,
            decompressed: None,
        }
    }

    /// Adds the dead letters for the records that one read returns.
    pub(super) fn copy_from(&mut self, partition: &Partition) {
        // A read from a deleted offset would fail, although later records exist.
        self.add_without_records(Offset(partition.offsets().map_or(0, |offsets| offsets.start)));
        if self.is_complete() {
            return;
        }
        let reader = Reader { isolation: Isolation::Uncommitted, may_follow: true };
        let read = partition.read_verified(self.next.0, READ_BYTES, reader).ok();
        self.lacks_download = read.as_ref().is_some_and(|it| it.pending_for.is_some());
        if let Some(bytes) = read.and_then(|read| read.slice?.read().ok()) {
            self.copy(bytes);
        }
    }

    fn copy(&mut self, mut stored: Bytes) {
        // The last batch may be incomplete.
        while !self.is_complete()
            && let Ok(header) = StoredHeader::parse(&stored)
            && header.size() <= stored.len()
        {
            let batch = stored.split_to(header.size());
            if let Err(error) = self.copy_records(&header, &batch) {
                warn_occasionally!(
                    "Dead letters of {} lack their keys and values: {error}",
                    self.topic
                );
            }
            self.add_without_records(Offset(header.next_offset()));
        }
        // The following records need another read.
        self.is_closed |= self.builder.count() > 0;
    }

    fn copy_records(&mut self, header: &StoredHeader, bytes: &Bytes) -> Result<(), BatchError> {
        if header.batch().is_some_and(BatchHeader::is_control) {
            return Ok(());
        }
        let records = self.records_of(header, bytes)?;
        for record in &records {
            let record = record?;
            self.add_without_records(Offset(record.offset));
            if self.is_complete() {
                break;
            }
            if record.offset == self.next.0 && !self.add(record.key, record.value) {
                // The record may fit into an empty batch.
                self.is_closed = self.builder.count() > 0 || !self.add(None, None);
            }
        }
        Ok(())
    }

    fn records_of(&mut self, header: &StoredHeader, bytes: &Bytes) -> Result<Records, BatchError> {
        if let Some(known) = self.decompressed.as_ref().filter(|known| known.header == *header) {
            return Ok(known.records.clone());
        }
        let limit = self.max_size.max(MAX_DECOMPRESSED_BYTES);
        let records = header.to_batch(bytes, limit)?.records(limit)?;
        if header.compression() != Ok(Compression::None) {
            self.decompressed = Some(Decompressed { header: *header, records: records.clone() });
        }
        Ok(records)
    }

    /// Adds dead letters with only headers for the offsets before `end`.
    fn add_without_records(&mut self, end: Offset) {
        while self.next < end && !self.is_complete() {
            self.is_closed = !self.add(None, None);
        }
    }

    /// Adds the next dead letter, if it fits.
    fn add(&mut self, key: Option<&[u8]>, value: Option<&[u8]>) -> bool {
        let Report { group, partition, records, cause, .. } = self.report;
        let texts = headers(group, (&self.topic, partition, self.next), records.count, cause);
        let headers = texts
            .each_ref()
            .map(|(key, value)| Header { key: key.as_bytes(), value: Some(value.as_bytes()) });
        let fits = self.builder.push_within(self.max_size, key, value, &headers);
        self.next.0 += i64::from(fits);
        fits
    }

    fn is_complete(&self) -> bool {
        self.is_closed
            || self.next > self.report.records.last
            || self.builder.size() >= FULL_BATCH_BYTES
    }

    /// Fills the batch, and returns it with the first offset that it does not report. `None` if
    /// not even the headers of one dead letter fit.
    pub(super) fn finish(mut self) -> Option<(Bytes, Offset)> {
        self.add_without_records(Offset(i64::MAX));
        (self.builder.count() > 0).then(|| (self.builder.build(), self.next))
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::share::partition::Cause;
    use kraftig_spec::types::TopicId;
    use kraftig_wire::batch::Batch;

    use super::super::tests::acquired;
    use super::*;

    /// Returns a stored batch whose values have these sizes.
    fn stored(base: i64, sizes: &[usize]) -> Bytes {
        let mut builder = BatchBuilder::new(base, 0, 0);
        for size in sizes {
            builder.push(Some(b"key"), Some(&vec![7; *size]));
        }
        builder.build()
    }

    /// Returns the offset and the size of the value of each dead letter in one batch.
    fn letters(first: i64, last: i64, max_size: usize, log: &[Bytes]) -> Vec<(i64, Option<usize>)> {
        let records = acquired(first, last);
        let (topic, cause) = (TopicId::default(), Cause::Rejected);
        let report = Report { group: "g", topic, partition: 4, records, cause };
        let mut letters = Letters::new(report, "t".into(), max_size, 0);
        letters.copy(log.concat().into());
        let Some((bytes, next)) = letters.finish() else { return Vec::new() };
        assert!(bytes.len() <= max_size);
        let batch = Batch::parse(&bytes).unwrap();
        batch.validate(max_size).unwrap();
        let records = batch.records(max_size).unwrap();
        let found = records.iter().map(Result::unwrap).map(|record| {
            let offset = record.headers.iter().find(|it| it.key == b"__dlq.errors.offset");
            let offset = str::from_utf8(offset.unwrap().value.unwrap()).unwrap();
            (offset.parse().unwrap(), record.value.map(<[u8]>::len))
        });
        let found: Vec<(i64, _)> = found.collect();
        assert_eq!(found.last().unwrap().0 + 1, next.0);
        found
    }

    #[test]
    fn offsets_without_a_record_get_only_headers() {
        let log = [stored(0, &[1, 2]), stored(3, &[4, 5])];
        assert_eq!(letters(1, 3, 1000, &log), [(1, Some(2)), (2, None), (3, Some(4))]);
        assert_eq!(letters(1, 2, 1000, &[]), [(1, None), (2, None)]);
    }

    #[test]
    fn records_that_were_not_read_wait_for_the_next_batch() {
        let cut = stored(1, &[100]).slice(..70);
        assert_eq!(letters(0, 9, 1000, &[stored(0, &[1]), cut]), [(0, Some(1))]);
    }

    #[test]
    fn a_record_loses_its_value_only_if_it_fits_into_no_batch() {
        let log = [stored(0, &[500, 500, 2000, 1])];
        assert_eq!(letters(0, 3, 1000, &log), [(0, Some(500))]);
        assert_eq!(letters(1, 3, 1000, &log), [(1, Some(500))]);
        assert_eq!(letters(2, 3, 1000, &log), [(2, None), (3, Some(1))]);
        assert_eq!(letters(0, 3, 100, &log), []);
    }

    #[test]
    fn a_decompressed_batch_is_not_used_for_another_one() {
        let compressed = |bytes: Bytes| {
            let batch = Batch::parse(&bytes).unwrap();
            batch.recompressed(Compression::Gzip, None, 1000).unwrap().freeze()
        };
        let log = [compressed(stored(0, &[1])), compressed(stored(1, &[2])), stored(2, &[3])];
        assert_eq!(letters(0, 2, 10_000, &log), [(0, Some(1)), (1, Some(2)), (2, Some(3))]);
    }

    #[test]
    fn a_control_record_is_not_copied() {
        let mut control = BatchBuilder::new_control(0, 0, 0);
        control.push(Some(&[0; 4]), Some(&[0; 6]));
        let log = [control.build(), stored(1, &[2])];
        assert_eq!(letters(0, 1, 1000, &log), [(0, None), (1, Some(2))]);
    }
}
