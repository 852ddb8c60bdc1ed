//! Record batches of magic 2 (KIP-98): the unit in which records are transmitted and stored.
//!
//! A batch consists of a header of 61 bytes and its records, which may be compressed together. The
//! checksum does not cover the base offset and the leader epoch, so that a leader can set them
//! without changing the rest.

mod builder;
mod compacted;
mod compression;
pub mod control;
mod legacy;
mod lz4;
mod marker;
mod output;
mod record;
mod zstandard;

pub use builder::BatchBuilder;
pub use compression::Compression;
pub use legacy::{LegacyHeader, StoredHeader};
pub use marker::marker_batch;
pub use record::{Header, Headers, Record, RecordIter, Records, Validated};

use bytes::{Bytes, BytesMut};

use output::Output;

/// Size of a batch without records in bytes.
pub const HEADER_SIZE: usize = 61;
/// Size in bytes of the offset and the length, which the length does not include.
pub const LOG_OVERHEAD: usize = 12;
/// Minimum length of a batch of any magic, as in Kafka.
const MIN_LENGTH: i32 = 14;
/// The only format version that Kafka 4 writes. See [`StoredHeader`] for the others.
const MAGIC: i8 = 2;

const LENGTH_AT: usize = 8;
const LEADER_EPOCH_AT: usize = 12;
const MAGIC_AT: usize = 16;
const CRC_AT: usize = 17;
const ATTRIBUTES_AT: usize = 21;

const CODEC_BITS: i16 = 0x07;
const TIMESTAMP_TYPE_BIT: i16 = 0x08;
const TRANSACTIONAL_BIT: i16 = 0x10;
const CONTROL_BIT: i16 = 0x20;
const DELETE_HORIZON_BIT: i16 = 0x40;

/// Why bytes are not a valid batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The batch is incomplete. At the end of a log this is a torn write. At the end of a fetch
    /// response the batch exceeded the maximum size.
    #[error("the batch needs {needed} bytes, but there are only {have}")]
    Incomplete {
        /// The size of the batch in bytes, as far as it is known.
        needed: usize,
        /// The number of existing bytes.
        have: usize,
    },
    /// The length is invalid.
    #[error("the length of the batch is {0} bytes, less than its header")]
    Length(i32),
    /// The format version is not supported. Kafka 4.0 and later reject magic 0 and 1 from producers
    /// (KIP-724).
    #[error("the batch has magic {0}; only 2 is supported")]
    Magic(i8),
    /// The checksum does not match.
    #[error("the checksum is {computed:#010x}, but the batch has {stored:#010x}")]
    Crc {
        /// The checksum in the header.
        stored: u32,
        /// The checksum of the bytes.
        computed: u32,
    },
    /// The compression codec is unknown.
    #[error("compression codec {0} does not exist")]
    Codec(u8),
    /// The records cannot be decompressed.
    #[error("cannot decompress {0}: {1}")]
    Compressed(Compression, String),
    /// The decompressed records exceed the caller's limit.
    #[error("the decompressed records have more than {limit} bytes")]
    TooLarge {
        /// The caller's limit, in bytes.
        limit: usize,
    },
    /// The header's record count, its last offset delta and the records are inconsistent.
    #[error("the batch has {count} records, but a last offset delta of {last_offset_delta}")]
    OffsetRange {
        /// The record count in the header.
        count: i32,
        /// The last offset delta in the header.
        last_offset_delta: i32,
    },
    /// A record is malformed, or has an unexpected offset.
    #[error("record {index}: {rule}")]
    Record {
        /// The index of the record in the batch.
        index: usize,
        /// The rule that the record violates.
        rule: &'static str,
    },
    /// Bytes follow the last record.
    #[error("{0} bytes follow the last record")]
    Trailing(usize),
    /// A record of a compressed batch exceeds the caller's limit. The message is that of Kafka.
    #[error("Invalid record size: {size} exceeds the configured maximum record size of {limit}.")]
    RecordTooLarge {
        /// The index of the record in the batch.
        index: usize,
        /// Its decompressed size in bytes, without its length field.
        size: usize,
        /// The caller's limit, in bytes.
        limit: usize,
    },
}

/// The source of a record's timestamp: `message.timestamp.type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer sets the timestamp of each record.
    CreateTime,
    /// The leader sets the timestamp of the batch, which applies to all records.
    LogAppendTime,
}

/// The header of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchHeader {
    /// The original offset of the first record. Compaction does not change it.
    pub base_offset: i64,
    /// The number of bytes after this field.
    pub length: i32,
    /// The epoch of the leader that appended the batch, or -1 in a produce request.
    pub leader_epoch: i32,
    /// CRC-32C of everything from the attributes to the end.
    pub crc: u32,
    /// Codec, timestamp type, transactional, control and delete horizon bits.
    pub attributes: i16,
    /// The original offset of the last record, relative to the base offset. Compaction does not
    /// change it.
    pub last_offset_delta: i32,
    /// The base of the records' timestamps in ms. With a delete horizon, this field contains the
    /// horizon.
    pub base_timestamp: i64,
    /// The largest timestamp of a record in ms.
    pub max_timestamp: i64,
    /// The id of an idempotent producer, or -1.
    pub producer_id: i64,
    /// The producer's epoch, or -1.
    pub producer_epoch: i16,
    /// The sequence number of the first record, or -1.
    pub base_sequence: i32,
    /// The number of records, 0 if compaction has removed all of them.
    pub record_count: i32,
}

impl BatchHeader {
    /// Parses the header at the start of `bytes`. The rest of the batch may be missing: compare
    /// [`BatchHeader::size`] with the number of bytes.
    pub fn parse(bytes: &[u8]) -> Result<Self, BatchError> {
        let mut at = 0;
        let base_offset = i64::from_be_bytes(field(bytes, &mut at)?);
        let length = i32::from_be_bytes(field(bytes, &mut at)?);
        if length < MIN_LENGTH {
            return Err(BatchError::Length(length));
        }
        let leader_epoch = i32::from_be_bytes(field(bytes, &mut at)?);
        let magic = i8::from_be_bytes(field(bytes, &mut at)?);
        if magic != MAGIC {
            return Err(BatchError::Magic(magic));
        }
        if (length as usize) < HEADER_SIZE - LOG_OVERHEAD {
            return Err(BatchError::Length(length));
        }
        Ok(Self {
            base_offset,
            length,
            leader_epoch,
            crc: u32::from_be_bytes(field(bytes, &mut at)?),
            attributes: i16::from_be_bytes(field(bytes, &mut at)?),
            last_offset_delta: i32::from_be_bytes(field(bytes, &mut at)?),
            base_timestamp: i64::from_be_bytes(field(bytes, &mut at)?),
            max_timestamp: i64::from_be_bytes(field(bytes, &mut at)?),
            producer_id: i64::from_be_bytes(field(bytes, &mut at)?),
            producer_epoch: i16::from_be_bytes(field(bytes, &mut at)?),
            base_sequence: i32::from_be_bytes(field(bytes, &mut at)?),
            record_count: i32::from_be_bytes(field(bytes, &mut at)?),
        })
    }

    /// Encodes the header.
    pub fn to_bytes(&self) -> [u8; HEADER_SIZE] {
        let mut bytes = [0; HEADER_SIZE];
        let mut at = 0;
        let mut put = |field: &[u8]| {
            bytes[at..at + field.len()].copy_from_slice(field);
            at += field.len();
        };
        put(&self.base_offset.to_be_bytes());
        put(&self.length.to_be_bytes());
        put(&self.leader_epoch.to_be_bytes());
        put(&MAGIC.to_be_bytes());
        put(&self.crc.to_be_bytes());
        put(&self.attributes.to_be_bytes());
        put(&self.last_offset_delta.to_be_bytes());
        put(&self.base_timestamp.to_be_bytes());
        put(&self.max_timestamp.to_be_bytes());
        put(&self.producer_id.to_be_bytes());
        put(&self.producer_epoch.to_be_bytes());
        put(&self.base_sequence.to_be_bytes());
        put(&self.record_count.to_be_bytes());
        bytes
    }

    /// Sets the timestamp type and the largest timestamp (ms), and updates the checksum. `records`
    /// are the bytes of the batch after the header.
    pub fn set_max_timestamp(&mut self, kind: TimestampType, max_timestamp: i64, records: &[u8]) {
        self.attributes = match kind {
            TimestampType::CreateTime => self.attributes & !TIMESTAMP_TYPE_BIT,
            TimestampType::LogAppendTime => self.attributes | TIMESTAMP_TYPE_BIT,
        };
        self.max_timestamp = max_timestamp;
        let mut crc = crc_fast::Digest::new(crc_fast::CrcAlgorithm::Crc32Iscsi);
        crc.update(&self.to_bytes()[ATTRIBUTES_AT..]);
        crc.update(records);
        self.crc = crc.finalize() as u32;
    }

    /// Returns the size of the complete batch in bytes.
    pub fn size(&self) -> usize {
        // `parse` has checked that the length is not negative.
        LOG_OVERHEAD + self.length as usize
    }

    /// Returns the offset of the last record, even if compaction has removed it.
    pub fn last_offset(&self) -> i64 {
        self.base_offset.saturating_add(i64::from(self.last_offset_delta))
    }

    /// Returns the offset after the last record.
    pub fn next_offset(&self) -> i64 {
        self.last_offset().saturating_add(1)
    }

    /// Returns the compression codec.
    pub fn compression(&self) -> Result<Compression, BatchError> {
        Compression::from_attributes(self.attributes)
    }

    /// Returns the source of the timestamps.
    pub fn timestamp_type(&self) -> TimestampType {
        if self.attributes & TIMESTAMP_TYPE_BIT == 0 {
            TimestampType::CreateTime
        } else {
            TimestampType::LogAppendTime
        }
    }

    /// Returns whether the batch is part of a transaction.
    pub fn is_transactional(&self) -> bool {
        self.attributes & TRANSACTIONAL_BIT != 0
    }

    /// Returns whether the batch contains control records, which clients do not receive.
    pub fn is_control(&self) -> bool {
        self.attributes & CONTROL_BIT != 0
    }

    /// Returns whether the base timestamp is the time from which compaction may remove tombstones
    /// (KIP-534).
    pub fn has_delete_horizon(&self) -> bool {
        self.attributes & DELETE_HORIZON_BIT != 0
    }
}

/// Returns the next `N` bytes of a header.
fn field<const N: usize>(bytes: &[u8], at: &mut usize) -> Result<[u8; N], BatchError> {
    let Some(value) = bytes.get(*at..).and_then(<[u8]>::first_chunk) else {
        return Err(BatchError::Incomplete { needed: HEADER_SIZE, have: bytes.len() });
    };
    *at += N;
    Ok(*value)
}

/// Returns the header and the bytes of the batch at the start of `bytes`, which must be complete.
fn whole(bytes: &[u8]) -> Result<(BatchHeader, &[u8]), BatchError> {
    let header = BatchHeader::parse(bytes)?;
    let needed = header.size();
    match bytes.get(..needed) {
        Some(batch) => Ok((header, batch)),
        None => Err(BatchError::Incomplete { needed, have: bytes.len() }),
    }
}

/// Checks the checksum of the batch at the start of `bytes`.
pub fn verify_crc(bytes: &[u8]) -> Result<(), BatchError> {
    let (header, batch) = whole(bytes)?;
    let computed = crc_fast::crc32_iscsi(&batch[ATTRIBUTES_AT..]);
    if computed == header.crc {
        Ok(())
    } else {
        Err(BatchError::Crc { stored: header.crc, computed })
    }
}

/// Sets the base offset and the leader epoch of the batch at the start of `bytes`. The checksum
/// remains valid.
pub fn set_base_offset_and_epoch(
    bytes: &mut [u8],
    base_offset: i64,
    leader_epoch: i32,
) -> Result<(), BatchError> {
    BatchHeader::parse(bytes)?;
    bytes[..8].copy_from_slice(&base_offset.to_be_bytes());
    bytes[LEADER_EPOCH_AT..LEADER_EPOCH_AT + 4].copy_from_slice(&leader_epoch.to_be_bytes());
    Ok(())
}

/// Sets the timestamp type and the largest timestamp (ms) of the batch at the start of `bytes`, and
/// updates the checksum.
pub fn set_max_timestamp(
    bytes: &mut [u8],
    kind: TimestampType,
    max_timestamp: i64,
) -> Result<(), BatchError> {
    let (mut header, batch) = whole(bytes)?;
    header.set_max_timestamp(kind, max_timestamp, &batch[HEADER_SIZE..]);
    bytes[..HEADER_SIZE].copy_from_slice(&header.to_bytes());
    Ok(())
}

/// A complete batch.
#[derive(Clone, Debug)]
pub struct Batch {
    header: BatchHeader,
    bytes: Bytes,
}

impl Batch {
    /// Parses the batch at the start of `bytes`. The result is a slice of them.
    pub fn parse(bytes: &Bytes) -> Result<Self, BatchError> {
        let (header, batch) = whole(bytes)?;
        let size = batch.len();
        Ok(Self { header, bytes: bytes.slice(..size) })
    }

    /// Returns the header.
    pub fn header(&self) -> &BatchHeader {
        &self.header
    }

    /// Returns the bytes of the batch.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Checks the checksum.
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        verify_crc(&self.bytes)
    }

    /// Returns the records, decompressed to at most `limit` bytes.
    pub fn records(&self, limit: usize) -> Result<Records, BatchError> {
        let body = self.bytes.slice(HEADER_SIZE..);
        let data = self.header.compression()?.decompress(body, limit)?;
        Ok(Records::new(self.header, data))
    }

    /// Returns the batch with its records in another codec. `level` applies to gzip and Zstandard.
    /// The records are decompressed to at most `limit` bytes.
    pub fn recompressed(
        &self,
        codec: Compression,
        level: Option<i32>,
        limit: usize,
    ) -> Result<BytesMut, BatchError> {
        let body = self.bytes.slice(HEADER_SIZE..);
        let data = self.header.compression()?.decompress(body, limit)?;
        let body = codec.compress(&data, level)?;
        let size = HEADER_SIZE + body.len();
        let length =
            i32::try_from(size - LOG_OVERHEAD).map_err(|_| BatchError::TooLarge { limit })?;
        let attributes = self.header.attributes & !CODEC_BITS | codec.attributes();
        let mut bytes = BytesMut::with_capacity(size);
        bytes.extend_from_slice(&self.bytes[..HEADER_SIZE]);
        bytes.extend_from_slice(&body);
        bytes[LENGTH_AT..LOG_OVERHEAD].copy_from_slice(&length.to_be_bytes());
        bytes[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.to_be_bytes());
        let crc = crc_fast::crc32_iscsi(&bytes[ATTRIBUTES_AT..]);
        bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
        Ok(bytes)
    }

    /// Checks the batch of a produce request: it must have at least one record, offsets from 0
    /// without gaps, records of the correct length, and a form of its codec that all consumers can
    /// read. The records are decompressed to at most `limit` bytes. Does not check the checksum.
    pub fn validate(&self, limit: usize) -> Result<Validated, BatchError> {
        let BatchHeader { record_count: count, last_offset_delta, .. } = self.header;
        if count <= 0 || last_offset_delta != count - 1 {
            return Err(BatchError::OffsetRange { count, last_offset_delta });
        }
        let (codec, body) = (self.header.compression()?, &self.bytes[HEADER_SIZE..]);
        Output::with_spare(|output| {
            Validated::new(&self.header, codec.decompress_strictly(body, output, limit)?)
        })
    }
}

/// Iterates over the batches in `bytes`. Ends after an error, because the next batch cannot be
/// found.
pub fn batches(bytes: Bytes) -> Batches {
    Batches { rest: bytes }
}

/// See [`batches`].
#[derive(Clone, Debug)]
pub struct Batches {
    rest: Bytes,
}

impl Iterator for Batches {
    type Item = Result<Batch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let batch = Batch::parse(&self.rest);
        self.rest = match &batch {
            Ok(batch) => self.rest.slice(batch.bytes.len()..),
            Err(_) => Bytes::new(),
        };
        Some(batch)
    }
}

/// Writes a zigzag-encoded varint of 32 bits, as used in records.
fn put_varint(buf: &mut bytes::BytesMut, value: i32) {
    put_varlong(buf, i64::from(value));
}

/// Writes a zigzag-encoded varint of 64 bits, as used in records.
fn put_varlong(buf: &mut bytes::BytesMut, value: i64) {
    use bytes::BufMut as _;
    let mut value = (value << 1 ^ value >> 63) as u64;
    while value > 0x7f {
        buf.put_u8(value as u8 | 0x80);
        value >>= 7;
    }
    buf.put_u8(value as u8);
}

/// Returns the encoded size of `value` in bytes.
fn varlong_size(value: i64) -> usize {
    let bits = ((value << 1 ^ value >> 63) as u64 | 1).bit_width();
    bits.div_ceil(7) as usize
}
