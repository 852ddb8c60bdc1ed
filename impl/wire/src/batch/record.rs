//! The records of a batch.

#![expect(clippy::inline_always, reason = "it saves a third of the instructions for each record")]

use bytes::Bytes;

use super::{BatchError, BatchHeader, Compression, TimestampType};

/// The decompressed records of a batch.
#[derive(Clone, Debug)]
pub struct Records {
    header: BatchHeader,
    data: Bytes,
}

/// A record. Its key, value and headers are slices of the decompressed batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record<'a> {
    /// Its offset.
    pub offset: i64,
    /// Its offset relative to the base offset.
    pub offset_delta: i32,
    /// Its timestamp in ms.
    pub timestamp: i64,
    /// Its key.
    pub key: Option<&'a [u8]>,
    /// Its value.
    pub value: Option<&'a [u8]>,
    /// Its headers.
    pub headers: Headers<'a>,
}

/// The headers of a record in order. Keys may be duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Headers<'a> {
    count: usize,
    bytes: Cursor<'a>,
}

/// One header of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header<'a> {
    /// Its key, which should be UTF-8 according to the protocol.
    pub key: &'a [u8],
    /// Its value.
    pub value: Option<&'a [u8]>,
}

/// The result of [`super::Batch::validate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validated {
    /// The largest timestamp of a record in ms.
    pub max_timestamp: i64,
    /// The offset of the first record with that timestamp, relative to the base offset.
    pub max_timestamp_offset_delta: i32,
    /// The smallest timestamp of a record in ms.
    pub min_timestamp: i64,
    /// Whether every record has a key, as required for compaction.
    pub all_keyed: bool,
    /// The decompressed size of the records in bytes.
    pub size: usize,
}

impl Records {
    pub(super) fn new(header: BatchHeader, data: Bytes) -> Self {
        Self { header, data }
    }

    /// Iterates over the records. Ends after an error.
    pub fn iter(&self) -> RecordIter<'_> {
        RecordIter::new(&self.header, &self.data)
    }

    /// Returns `bytes`, which must be part of a record of this batch, as a slice that keeps the
    /// batch in memory.
    pub fn slice(&self, bytes: &[u8]) -> Bytes {
        self.data.slice_ref(bytes)
    }

    /// Checks that no record of a compressed batch has more than `limit` bytes
    /// (`max.decompressed.message.bytes`). Malformed records are left to [`Self::iter`].
    pub fn check_record_sizes(&self, limit: usize) -> Result<(), BatchError> {
        if self.data.len() <= limit || self.header.compression() == Ok(Compression::None) {
            return Ok(());
        }
        let mut rest = Cursor(&self.data);
        let bodies = std::iter::from_fn(|| rest.varint().and_then(|size| rest.take(size)).ok());
        match bodies.map(<[u8]>::len).enumerate().find(|(_, size)| *size > limit) {
            Some((index, size)) => Err(BatchError::RecordTooLarge { index, size, limit }),
            None => Ok(()),
        }
    }
}

impl Validated {
    /// Validates the decompressed records of a batch.
    pub(super) fn new(header: &BatchHeader, data: &[u8]) -> Result<Self, BatchError> {
        let mut seen = Self {
            max_timestamp: i64::MIN,
            max_timestamp_offset_delta: 0,
            min_timestamp: i64::MAX,
            all_keyed: true,
            size: data.len(),
        };
        for (index, record) in RecordIter::new(header, data).enumerate() {
            let record = record?;
            if record.offset_delta as usize != index {
                return Err(BatchError::Record {
                    index,
                    rule: "its offset does not follow the one before",
                });
            }
            if record.timestamp > seen.max_timestamp {
                seen.max_timestamp = record.timestamp;
                seen.max_timestamp_offset_delta = record.offset_delta;
            }
            seen.min_timestamp = seen.min_timestamp.min(record.timestamp);
            seen.all_keyed &= record.key.is_some();
        }
        Ok(seen)
    }
}

impl<'a> IntoIterator for &'a Records {
    type Item = Result<Record<'a>, BatchError>;
    type IntoIter = RecordIter<'a>;

    fn into_iter(self) -> RecordIter<'a> {
        self.iter()
    }
}

/// See [`Records::iter`].
#[derive(Clone, Debug)]
pub struct RecordIter<'a> {
    header: &'a BatchHeader,
    index: usize,
    left: usize,
    rest: Cursor<'a>,
}

impl<'a> Iterator for RecordIter<'a> {
    type Item = Result<Record<'a>, BatchError>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        if self.left == 0 {
            let trailing = std::mem::take(&mut self.rest.0).len();
            return (trailing > 0).then_some(Err(BatchError::Trailing(trailing)));
        }
        let record = self.record().map_err(|rule| BatchError::Record { index: self.index, rule });
        if record.is_ok() {
            self.left -= 1;
        } else {
            (self.left, self.rest) = (0, Cursor(&[]));
        }
        self.index += 1;
        Some(record)
    }
}

/// A record, all of its bytes, and its bytes after the timestamp.
type WithBytes<'a> = (Record<'a>, &'a [u8], &'a [u8]);

impl<'a> RecordIter<'a> {
    fn new(header: &'a BatchHeader, data: &'a [u8]) -> Self {
        Self { header, index: 0, left: header.record_count.max(0) as usize, rest: Cursor(data) }
    }

    /// The same as `next`, but also returns the bytes.
    pub(super) fn next_with_bytes(&mut self) -> Option<Result<WithBytes<'a>, BatchError>> {
        let bytes = self.rest.0;
        let record = match self.next()? {
            Ok(record) => record,
            Err(error) => return Some(Err(error)),
        };
        let whole = &bytes[..bytes.len() - self.rest.0.len()];
        let mut rest = Cursor(whole);
        // The length, the attributes and the timestamp, which were already read successfully.
        let _ = rest.varint().and_then(|_| rest.take(1)).and_then(|_| rest.varlong());
        Some(Ok((record, whole, rest.0)))
    }

    #[inline(always)]
    fn record(&mut self) -> Result<Record<'a>, &'static str> {
        let length = self.rest.varint()?;
        let mut body = Cursor(self.rest.take(length)?);
        body.take(1)?; // Attributes, which are unused.
        let timestamp_delta = body.varlong()?;
        let offset_delta = body.varint()?;
        let key = body.nullable()?;
        let value = body.nullable()?;
        let count = body.varint()?;
        let bytes = body;
        // A header has at least two bytes.
        let count = usize::try_from(count).map_err(|_| "its header count is negative")?;
        if count > bytes.0.len() / 2 {
            return Err("its header count is more than its bytes");
        }
        for _ in 0..count {
            body.header()?;
        }
        if !body.0.is_empty() {
            return Err("it is shorter than its length");
        }
        if offset_delta < 0 {
            return Err("its offset delta is negative");
        }
        let offset = self
            .header
            .base_offset
            .checked_add(i64::from(offset_delta))
            .ok_or("its offset overflows")?;
        let timestamp = match self.header.timestamp_type() {
            TimestampType::LogAppendTime => self.header.max_timestamp,
            TimestampType::CreateTime => self
                .header
                .base_timestamp
                .checked_add(timestamp_delta)
                .ok_or("its timestamp overflows")?,
        };
        Ok(Record {
            offset,
            offset_delta,
            timestamp,
            key,
            value,
            headers: Headers { count, bytes },
        })
    }
}

impl<'a> Headers<'a> {
    /// Returns the number of headers.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Returns whether there are no headers.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Iterates over the headers.
    pub fn iter(&self) -> impl Iterator<Item = Header<'a>> + use<'a> {
        let mut rest = self.bytes;
        // The headers are valid, because they were already read together with the record.
        (0..self.count).map_while(move |_| rest.header().ok())
    }
}

/// Reads the fields of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cursor<'a>(&'a [u8]);

impl<'a> Cursor<'a> {
    fn take(&mut self, length: i32) -> Result<&'a [u8], &'static str> {
        let length = usize::try_from(length).map_err(|_| "a length is negative")?;
        let (taken, rest) = self
            .0
            .split_at_checked(length)
            .ok_or("a length is more than the bytes that are left")?;
        self.0 = rest;
        Ok(taken)
    }

    #[inline(always)]
    fn nullable(&mut self) -> Result<Option<&'a [u8]>, &'static str> {
        match self.varint()? {
            -1 => Ok(None),
            length => self.take(length).map(Some),
        }
    }

    fn header(&mut self) -> Result<Header<'a>, &'static str> {
        let length = self.varint()?;
        Ok(Header { key: self.take(length)?, value: self.nullable()? })
    }

    #[inline(always)]
    fn varint(&mut self) -> Result<i32, &'static str> {
        let value = u32::try_from(self.unsigned()?).map_err(|_| "a varint is more than 32 bits")?;
        Ok((value >> 1) as i32 ^ -((value & 1) as i32))
    }

    #[inline(always)]
    fn varlong(&mut self) -> Result<i64, &'static str> {
        let value = self.unsigned()?;
        Ok((value >> 1) as i64 ^ -((value & 1) as i64))
    }

    /// Reads a varint without decoding its sign.
    #[inline(always)]
    fn unsigned(&mut self) -> Result<u64, &'static str> {
        // Most fields of a record have one or two bytes.
        let (value, rest) = match self.0 {
            [only @ ..0x80, rest @ ..] => (u64::from(*only), rest),
            [low, high @ ..0x80, rest @ ..] => {
                (u64::from(low & 0x7f) | u64::from(*high) << 7, rest)
            }
            longer => unsigned_varlong(longer).ok_or("a varint does not end")?,
        };
        self.0 = rest;
        Ok(value)
    }
}

/// Returns the unsigned varint at the beginning, and the bytes after it.
#[cold]
fn unsigned_varlong(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let mut value = 0u64;
    for (index, byte) in bytes.iter().take(10).enumerate() {
        if index == 9 && *byte > 1 {
            break;
        }
        value |= u64::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            return Some((value, &bytes[index + 1..]));
        }
    }
    None
}
