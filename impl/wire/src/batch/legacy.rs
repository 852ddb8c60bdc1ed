//! Messages of magic 0 and 1, which Kafka wrote before 0.11 and still reads.
//!
//! A message follows an offset and a length, like a batch. The value of a compressed message is a
//! set of messages, and its offset is that of the last one. In such a set, the offsets of magic 1
//! are relative to the first one (KIP-31), and those of magic 0 are absolute.

use bytes::{Buf as _, Bytes};

use super::{
    Batch, BatchBuilder, BatchError, BatchHeader, Compression, HEADER_SIZE, LOG_OVERHEAD, MAGIC_AT,
    MIN_LENGTH, TIMESTAMP_TYPE_BIT, TimestampType, field, set_max_timestamp,
};

/// Size in bytes of the fields from the checksum to the timestamp: the header of a message of
/// magic 1.
const HEADER_SIZE_V1: i32 = 14;
const CRC_FROM: usize = MAGIC_AT;
/// Maximum size in bytes of messages that are converted to a batch, whose length has 31 bits.
const MAX_MESSAGE_BYTES: usize = 1 << 30;

/// The header of a message of magic 0 or 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LegacyHeader {
    /// The offset of the message, or of the last message of a compressed set.
    pub last_offset: i64,
    /// The number of bytes after this field.
    pub length: i32,
    /// CRC-32 of all following bytes.
    pub crc: u32,
    /// 0 or 1.
    pub magic: i8,
    /// Codec and timestamp type.
    pub attributes: i8,
    /// The timestamp in ms, or the largest one of a compressed set. -1 in magic 0, which has no
    /// timestamps.
    pub timestamp: i64,
}

impl LegacyHeader {
    /// Parses the header at the start of `bytes`, whose magic is 0 or 1.
    fn parse(bytes: &[u8]) -> Result<Self, BatchError> {
        let mut at = 0;
        let last_offset = i64::from_be_bytes(field(bytes, &mut at)?);
        let length = i32::from_be_bytes(field(bytes, &mut at)?);
        let crc = u32::from_be_bytes(field(bytes, &mut at)?);
        let magic = i8::from_be_bytes(field(bytes, &mut at)?);
        let attributes = i8::from_be_bytes(field(bytes, &mut at)?);
        let least = if magic == 0 { MIN_LENGTH } else { HEADER_SIZE_V1 + 8 };
        if length < least {
            return Err(BatchError::Length(length));
        }
        let timestamp = if magic == 0 { -1 } else { i64::from_be_bytes(field(bytes, &mut at)?) };
        Ok(Self { last_offset, length, crc, magic, attributes, timestamp })
    }

    fn compression(&self) -> Result<Compression, BatchError> {
        match Compression::from_attributes(self.attributes.into())? {
            Compression::Zstd => Err(BatchError::Codec(4)),
            codec => Ok(codec),
        }
    }

    fn timestamp_type(&self) -> TimestampType {
        if self.magic > 0 && i16::from(self.attributes) & TIMESTAMP_TYPE_BIT != 0 {
            TimestampType::LogAppendTime
        } else {
            TimestampType::CreateTime
        }
    }
}

/// The header of a batch, or of a message in an older format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoredHeader {
    /// Magic 2.
    Batch(BatchHeader),
    /// Magic 0 or 1.
    Legacy(LegacyHeader),
}

impl StoredHeader {
    /// Parses the header at the start of `bytes`. The rest of the batch may be missing.
    pub fn parse(bytes: &[u8]) -> Result<Self, BatchError> {
        match bytes.get(MAGIC_AT) {
            Some(0 | 1) => LegacyHeader::parse(bytes).map(Self::Legacy),
            _ => BatchHeader::parse(bytes).map(Self::Batch),
        }
    }

    /// Returns the header if it is of magic 2.
    pub fn batch(&self) -> Option<&BatchHeader> {
        match self {
            Self::Batch(header) => Some(header),
            Self::Legacy(_) => None,
        }
    }

    /// Returns the size of the complete batch in bytes.
    pub fn size(&self) -> usize {
        match self {
            Self::Batch(header) => header.size(),
            // `parse` has checked that the length is not negative.
            Self::Legacy(header) => LOG_OVERHEAD + header.length as usize,
        }
    }

    /// Returns the offset of the last record, even if compaction has removed it.
    pub fn last_offset(&self) -> i64 {
        match self {
            Self::Batch(header) => header.last_offset(),
            Self::Legacy(header) => header.last_offset,
        }
    }

    /// Returns the offset after the last record.
    pub fn next_offset(&self) -> i64 {
        self.last_offset().saturating_add(1)
    }

    /// Returns the largest timestamp of a record in ms, or -1.
    pub fn max_timestamp(&self) -> i64 {
        match self {
            Self::Batch(header) => header.max_timestamp,
            Self::Legacy(header) => header.timestamp,
        }
    }

    /// Returns the compression codec.
    pub fn compression(&self) -> Result<Compression, BatchError> {
        match self {
            Self::Batch(header) => header.compression(),
            Self::Legacy(header) => header.compression(),
        }
    }

    /// Checks the checksum of the batch with this header at the start of `bytes`.
    pub fn verify_crc(&self, bytes: &[u8]) -> Result<(), BatchError> {
        let Self::Legacy(header) = self else {
            return super::verify_crc(bytes);
        };
        let needed = self.size();
        let message = bytes.get(CRC_FROM..needed);
        let message = message.ok_or(BatchError::Incomplete { needed, have: bytes.len() })?;
        let mut crc = flate2::Crc::new();
        crc.update(message);
        if crc.sum() == header.crc {
            Ok(())
        } else {
            Err(BatchError::Crc { stored: header.crc, computed: crc.sum() })
        }
    }

    /// Returns the batch with this header at the start of `bytes`. Messages of magic 0 and 1 are
    /// converted to an uncompressed batch with the same records and without a leader epoch. At most
    /// `limit` bytes are decompressed for that.
    pub fn to_batch(&self, bytes: &Bytes, limit: usize) -> Result<Batch, BatchError> {
        match self {
            Self::Batch(_) => Batch::parse(bytes),
            Self::Legacy(_) => convert(&bytes.slice(..self.size().min(bytes.len())), limit),
        }
    }
}

struct Message {
    header: LegacyHeader,
    key: Option<Bytes>,
    value: Option<Bytes>,
}

impl Message {
    /// Removes and returns the message at the start of `bytes`. Returns `None` if it is incomplete.
    fn take(bytes: &mut Bytes, index: usize) -> Result<Option<Self>, BatchError> {
        let size = match StoredHeader::parse(bytes) {
            Err(BatchError::Incomplete { .. }) => return Ok(None),
            header => header?.size(),
        };
        if size > bytes.len() {
            return Ok(None);
        }
        let mut message = bytes.split_to(size);
        let header = match StoredHeader::parse(&message)? {
            StoredHeader::Legacy(header) => header,
            StoredHeader::Batch(_) => return Err(BatchError::Magic(super::MAGIC)),
        };
        message.advance(if header.magic == 0 { 18 } else { 26 });
        let mut part = || {
            let cut = BatchError::Record { index, rule: "it ends inside of its key or value" };
            let length = message.try_get_i32().map_err(|_| cut.clone())?;
            match usize::try_from(length) {
                Ok(length) if length <= message.len() => Ok(Some(message.split_to(length))),
                Ok(_) => Err(cut),
                Err(_) => Ok(None),
            }
        };
        Ok(Some(Self { header, key: part()?, value: part()? }))
    }
}

/// Converts a message, or a compressed set of messages, to a batch.
fn convert(bytes: &Bytes, limit: usize) -> Result<Batch, BatchError> {
    let limit = limit.min(MAX_MESSAGE_BYTES);
    if bytes.len() > limit {
        return Err(BatchError::TooLarge { limit });
    }
    let incomplete = BatchError::Incomplete { needed: HEADER_SIZE, have: bytes.len() };
    let outer = Message::take(&mut bytes.clone(), 0)?.ok_or(incomplete)?;
    let header = outer.header;
    let codec = header.compression()?;
    let messages =
        if codec == Compression::None { vec![outer] } else { inner(outer, codec, limit)? };
    let empty = BatchError::Record { index: 0, rule: "a compressed set holds no message" };
    let (first, last) = messages.first().zip(messages.last()).ok_or(empty)?;
    // librdkafka has written message sets with offset 0. The offsets of their messages are relative
    // to that.
    let shift = match (codec, header.magic, header.last_offset) {
        (Compression::None, ..) | (_, 0, _) | (_, _, 0) => 0,
        _ => header.last_offset.saturating_sub(last.header.last_offset),
    };
    let offset = |message: &Message| message.header.last_offset.saturating_add(shift);
    let base = offset(first);
    let mut builder = BatchBuilder::new(base, -1, first.header.timestamp);
    for (index, message) in messages.iter().enumerate() {
        let misplaced = BatchError::Record { index, rule: "its offset does not fit the set's" };
        let delta = offset(message).checked_sub(base).and_then(|delta| i32::try_from(delta).ok());
        let delta = delta.filter(|delta| *delta >= 0).ok_or(misplaced)?;
        let later = message.header.timestamp.wrapping_sub(first.header.timestamp);
        builder.push_at(delta, later, message.key.as_deref(), message.value.as_deref());
    }
    let mut batch = builder.build().to_vec();
    set_max_timestamp(&mut batch, header.timestamp_type(), header.timestamp)?;
    Batch::parse(&batch.into())
}

/// Returns the messages of a compressed set. An incomplete last one is ignored, as in Kafka.
fn inner(outer: Message, codec: Compression, limit: usize) -> Result<Vec<Message>, BatchError> {
    let missing = BatchError::Record { index: 0, rule: "a compressed set has no value" };
    let mut body = outer.value.ok_or(missing)?;
    if codec == Compression::Lz4 && outer.header.magic == 0 {
        body = super::compression::with_lz4_header_checksum(&body);
    }
    let mut rest = codec.decompress(body, limit)?;
    let mut messages = Vec::new();
    while let Some(message) = Message::take(&mut rest, messages.len())? {
        if message.header.compression()? != Compression::None {
            let rule = "a message in a compressed set is compressed again";
            return Err(BatchError::Record { index: messages.len(), rule });
        }
        messages.push(message);
    }
    Ok(messages)
}
