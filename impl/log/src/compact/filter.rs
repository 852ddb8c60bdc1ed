//! Decides which records of a batch are retained.

use bytes::{Bytes, BytesMut};
use kraftig_host::hash::HashMap;
use kraftig_wire::batch::{Batch, BatchError, BatchHeader, StoredHeader};

use super::offset_map::OffsetMap;
use super::transactions::Passed;
use crate::lookup::DECOMPRESSED_LIMIT;
use crate::read::StoredBatch;
use crate::transactions::{AbortedTransaction, Marker};

/// The last batch of a producer, which must be retained because it stores the producer's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LastBatch {
    /// The producer's last data batch ends at this offset.
    Records(i64),
    /// The producer has only a marker, with this epoch.
    Marker(i16),
}

/// Filters the batches of a log, from its first one on.
#[derive(Debug)]
pub(super) struct Filter {
    /// The keys of the dirty part.
    pub(super) keys: OffsetMap,
    /// `keys` covers all records up to this offset.
    pub(super) up_to: i64,
    pub(super) transactions: Passed,
    pub(super) producers: HashMap<i64, LastBatch>,
    /// The end of the part that can be compacted.
    pub(super) end: i64,
    /// `delete.retention.ms`.
    pub(super) delete_retention_ms: i64,
    /// `max.decompressed.message.bytes`.
    pub(super) max_record_bytes: usize,
    /// The start time of the compaction in ms.
    pub(super) now: i64,
    /// A buffer that is reused for each batch.
    pub(super) kept: Vec<bool>,
    /// The number of records that were removed because they have no key.
    pub(super) keyless: u64,
}

/// The result for a batch.
pub(super) enum Outcome {
    Gone,
    /// The batch is unchanged.
    Same,
    /// The batch has fewer records, or a new delete horizon.
    Changed(Bytes),
}

impl From<BytesMut> for Outcome {
    fn from(bytes: BytesMut) -> Self {
        Self::Changed(bytes.freeze())
    }
}

impl Filter {
    /// Adds the keys of the records from `from` on. Returns `false` if the map is full.
    pub(super) fn note_keys(
        &mut self,
        stored: &StoredBatch,
        from: i64,
    ) -> Result<bool, BatchError> {
        stored.header.verify_crc(&stored.bytes)?;
        let batch = stored.header.to_batch(&stored.bytes, DECOMPRESSED_LIMIT)?;
        let records = batch.records(DECOMPRESSED_LIMIT)?;
        records.check_record_sizes(self.max_record_bytes)?;
        for record in &records {
            let record = record?;
            if let Some(key) = record.key.filter(|_| record.offset >= from) {
                if !self.keys.put(key, record.offset) {
                    return Ok(false);
                }
                self.up_to = record.offset;
            }
        }
        Ok(true)
    }

    /// Filters a batch. Also returns the aborted transaction that its marker ended, if some of that
    /// transaction's batches were retained until now. With `keep_empty`, the batch is retained even
    /// if none of its records are.
    pub(super) fn pass(
        &mut self,
        stored: &StoredBatch,
        keep_empty: bool,
    ) -> Result<(Outcome, Option<AbortedTransaction>), BatchError> {
        // A rewritten batch gets a valid checksum, which would hide existing damage.
        stored.header.verify_crc(&stored.bytes)?;
        let StoredHeader::Batch(header) = &stored.header else {
            return Ok((self.legacy(stored, keep_empty)?, None));
        };
        let (can_go, aborted) = if header.is_control() {
            self.transactions.control(header, Marker::parse(header, &stored.bytes))
        } else {
            (self.transactions.records(header), None)
        };
        let is_over = header.delete_horizon().is_some_and(|horizon| horizon <= self.now);
        let drops_all = can_go && (is_over || !header.is_control());
        let keep_empty =
            keep_empty || header.next_offset() == self.end || self.is_last_of_producer(header);
        let emptied = || match header.record_count {
            _ if !keep_empty => Outcome::Gone,
            0 => Outcome::Same,
            _ => header.emptied().into(),
        };
        if drops_all || header.record_count <= 0 {
            return Ok((emptied(), aborted));
        }
        // A marker gets a delete horizon, too, once its transaction is removed.
        let begins_horizon = can_go && header.delete_horizon().is_none();
        if header.is_control() && !begins_horizon {
            return Ok((Outcome::Same, aborted));
        }
        let batch = Batch::parse(&stored.bytes)?;
        let outcome = self.records(&batch, begins_horizon)?;
        Ok((outcome.unwrap_or_else(emptied), aborted))
    }

    /// Returns the batch with its retained records, or `None` if there are none.
    fn records(
        &mut self,
        batch: &Batch,
        mut begins_horizon: bool,
    ) -> Result<Option<Outcome>, BatchError> {
        let header = batch.header();
        let horizon = header.delete_horizon();
        let keeps_tombstones = horizon.is_none_or(|horizon| self.now < horizon);
        let records = batch.records(DECOMPRESSED_LIMIT)?;
        records.check_record_sizes(self.max_record_bytes)?;
        self.kept.clear();
        for record in &records {
            let record = record?;
            let stays = header.is_control()
                || record.offset > self.up_to
                || record.key.is_some_and(|key| {
                    (record.value.is_some() || keeps_tombstones)
                        && self.keys.get(key).is_none_or(|last| record.offset >= last)
                });
            begins_horizon |= stays && record.value.is_none() && horizon.is_none();
            self.keyless += u64::from(!stays && record.key.is_none());
            self.kept.push(stays);
        }
        if !self.kept.contains(&true) {
            return Ok(None);
        }
        if !begins_horizon && !self.kept.contains(&false) {
            return Ok(Some(Outcome::Same));
        }
        let horizon = begins_horizon.then(|| self.now.saturating_add(self.delete_retention_ms));
        Ok(Some(batch.compacted(&records, &self.kept, horizon)?.into()))
    }

    /// Converts a message of magic 0 or 1 to a batch, as Kafka does.
    fn legacy(&mut self, stored: &StoredBatch, keep_empty: bool) -> Result<Outcome, BatchError> {
        let batch = stored.header.to_batch(&stored.bytes, DECOMPRESSED_LIMIT)?;
        let keep_empty = keep_empty || stored.header.next_offset() == self.end;
        let left = match self.records(&batch, false)? {
            Some(Outcome::Changed(bytes)) => Batch::parse(&bytes)?,
            Some(_) => batch,
            None if keep_empty => return Ok(batch.header().emptied().into()),
            None => return Ok(Outcome::Gone),
        };
        let codec = stored.header.compression()?;
        Ok(left.recompressed(codec, None, DECOMPRESSED_LIMIT)?.into())
    }

    fn is_last_of_producer(&self, batch: &BatchHeader) -> bool {
        batch.producer_id >= 0
            && match self.producers.get(&batch.producer_id) {
                Some(LastBatch::Records(offset)) => batch.last_offset() == *offset,
                Some(LastBatch::Marker(epoch)) => {
                    batch.is_control() && batch.producer_epoch == *epoch
                }
                None => false,
            }
    }
}
