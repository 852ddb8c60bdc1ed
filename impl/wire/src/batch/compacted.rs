//! Creates compacted batches: batches with fewer records, but the same offsets, sequence numbers,
//! codec and epoch.

use bytes::{BufMut as _, BytesMut};

use super::{
    ATTRIBUTES_AT, Batch, BatchError, BatchHeader, CODEC_BITS, CRC_AT, DELETE_HORIZON_BIT,
    HEADER_SIZE, LOG_OVERHEAD, MAGIC, Records, TimestampType, put_varlong,
};

impl BatchHeader {
    /// Returns the time in ms from which compaction may remove the tombstones of the batch, or the
    /// batch itself if it is a marker (KIP-534).
    pub fn delete_horizon(&self) -> Option<i64> {
        self.has_delete_horizon().then_some(self.base_timestamp)
    }

    /// Returns the batch without records. It retains the offsets and the producer's state.
    pub fn emptied(&self) -> BytesMut {
        let header = Self {
            attributes: self.attributes & !(CODEC_BITS | DELETE_HORIZON_BIT),
            base_timestamp: -1,
            record_count: 0,
            ..*self
        };
        let mut bytes = BytesMut::zeroed(HEADER_SIZE);
        // The length of these 61 bytes always fits.
        let _ = header.write(&mut bytes);
        bytes
    }

    /// Returns a batch without records that retains only the offsets, the leader epoch and the
    /// largest timestamp. It has no producer, and is no control batch.
    pub fn placeholder(&self) -> BytesMut {
        Self { attributes: 0, producer_id: -1, producer_epoch: -1, base_sequence: -1, ..*self }
            .emptied()
    }

    /// Returns whether the batch is only a header. Both its count and its length must say so, as
    /// one of them may be damaged.
    pub fn is_empty(&self) -> bool {
        self.record_count == 0 && self.size() == HEADER_SIZE
    }

    /// Writes the header, with the length and checksum of `bytes`, to the start of `bytes`, which
    /// must be the complete batch.
    fn write(&self, bytes: &mut [u8]) -> Result<(), BatchError> {
        let too_large = BatchError::TooLarge { limit: i32::MAX as usize };
        let length = i32::try_from(bytes.len() - LOG_OVERHEAD).map_err(|_| too_large)?;
        let mut header = &mut bytes[..HEADER_SIZE];
        header.put_i64(self.base_offset);
        header.put_i32(length);
        header.put_i32(self.leader_epoch);
        header.put_i8(MAGIC);
        header.put_u32(0);
        header.put_i16(self.attributes);
        header.put_i32(self.last_offset_delta);
        header.put_i64(self.base_timestamp);
        header.put_i64(self.max_timestamp);
        header.put_i64(self.producer_id);
        header.put_i16(self.producer_epoch);
        header.put_i32(self.base_sequence);
        header.put_i32(self.record_count);
        let crc = crc_fast::crc32_iscsi(&bytes[ATTRIBUTES_AT..]);
        bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
        Ok(())
    }
}

impl Batch {
    /// Returns the batch with those `records` for which `kept` is true at the same index. With a
    /// `horizon`, compaction may remove its tombstones, or the batch itself if it is a marker, from
    /// that time on.
    pub fn compacted(
        &self,
        records: &Records,
        kept: &[bool],
        horizon: Option<i64>,
    ) -> Result<BytesMut, BatchError> {
        let mut header = *self.header();
        if let Some(horizon) = horizon {
            header.attributes |= DELETE_HORIZON_BIT;
            header.base_timestamp = horizon;
        }
        let mut body = BytesMut::with_capacity(self.bytes().len());
        let (mut count, mut newest) = (0, -1);
        let mut all = records.iter();
        for kept in kept {
            let Some(record) = all.next_with_bytes() else { break };
            let (record, whole, after_timestamp) = record?;
            if !kept {
                continue;
            }
            count += 1;
            newest = newest.max(record.timestamp);
            if horizon.is_none() {
                body.put_slice(whole);
                continue;
            }
            let mut timestamp = BytesMut::with_capacity(10);
            put_varlong(&mut timestamp, record.timestamp.saturating_sub(header.base_timestamp));
            put_varlong(&mut body, (1 + timestamp.len() + after_timestamp.len()) as i64);
            body.put_u8(0);
            body.put_slice(&timestamp);
            body.put_slice(after_timestamp);
        }
        header.record_count = count;
        if header.timestamp_type() == TimestampType::CreateTime {
            header.max_timestamp = newest;
        }
        let body = header.compression()?.compress(&body, None)?;
        let mut bytes = BytesMut::with_capacity(HEADER_SIZE + body.len());
        bytes.put_bytes(0, HEADER_SIZE);
        bytes.put_slice(&body);
        header.write(&mut bytes)?;
        Ok(bytes)
    }
}
