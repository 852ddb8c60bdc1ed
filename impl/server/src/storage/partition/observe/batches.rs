//! Describes record batches for the trace, from their bytes.

use std::hash::{DefaultHasher, Hash, Hasher};

use bytes::Bytes;
use kraftig_log::producer_entry;
use kraftig_spec::partition::trace::StoredBatch;
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::batch::{Batch, BatchHeader, StoredHeader};

use crate::storage::partition::GuardedLog;

/// The number of bytes per read of a log.
const CHUNK: usize = 1 << 20;
/// Maximum decompressed size of the records that are hashed.
const MAX_HASHED: usize = 1 << 20;

/// Returns the complete batches at the start of `bytes`. Their records are hashed only on request,
/// because that has to decompress them.
pub(crate) fn describe_batches(
    mut bytes: Bytes,
    hashes_records: bool,
) -> impl Iterator<Item = StoredBatch> {
    std::iter::from_fn(move || {
        let header = StoredHeader::parse(&bytes).ok().filter(|it| it.size() <= bytes.len())?;
        let bytes = bytes.split_to(header.size());
        let (end, timestamp) = (Offset(header.next_offset()), header.max_timestamp());
        let (offset, leader_epoch, crc) = match &header {
            StoredHeader::Batch(batch) => (batch.base_offset, batch.leader_epoch, batch.crc),
            StoredHeader::Legacy(message) => (message.last_offset, -1, message.crc),
        };
        let records = if header.batch().is_some_and(BatchHeader::is_empty) {
            StoredBatch::NO_RECORDS
        } else {
            let hash = hashes_records.then(|| hash_records(&bytes)).flatten();
            hash.unwrap_or_default() % StoredBatch::NO_RECORDS
        };
        Some(StoredBatch {
            offset: Offset(offset),
            end,
            leader_epoch: Epoch(leader_epoch),
            crc,
            timestamp,
            records,
            entry: header.batch().and_then(|header| producer_entry(header, &bytes)),
        })
    })
}

fn hash_records(bytes: &Bytes) -> Option<u32> {
    let batch = Batch::parse(bytes).ok()?;
    let mut hasher = DefaultHasher::new();
    batch.header().base_timestamp.hash(&mut hasher);
    for record in &batch.records(MAX_HASHED).ok()? {
        let record = record.ok()?;
        (record.key, record.value).hash(&mut hasher);
    }
    Some(hasher.finish() as u32)
}

/// Reads the batches from `offset` to the end of the log. Returns `None` after a disk error.
pub(in crate::storage) fn read_back(
    log: &mut GuardedLog,
    mut offset: i64,
    hashes_records: bool,
) -> Option<Vec<StoredBatch>> {
    let mut batches = Vec::new();
    while offset < log.end_offset() {
        let bytes = log.read(offset, CHUNK, true, i64::MAX).ok()??.read().ok()?;
        batches.extend(describe_batches(bytes, hashes_records));
        offset = batches.last().map(|last| last.end.0).filter(|end| *end > offset)?;
    }
    Some(batches)
}
