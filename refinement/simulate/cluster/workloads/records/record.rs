//! The records of the workload. Each has a unique id.

use std::fmt;

use bytes::Bytes;
use kraftig_wire::batch::{self, Batch, BatchError};

/// The identity of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Id {
    /// The number of its producer, from 1 on.
    pub writer: u32,
    /// Increases in the order in which the producer sends its records.
    pub number: u32,
}

impl Id {
    fn parse(text: &[u8]) -> Option<Self> {
        let (writer, number) = str::from_utf8(text).ok()?.trim_end().split_once('/')?;
        Some(Self {
            writer: writer.strip_prefix("record ")?.parse().ok()?,
            number: number.parse().ok()?,
        })
    }
}

impl fmt::Display for Id {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "record {}/{}", self.writer, self.number)
    }
}

/// The content of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub id: Id,
    pub key: Option<Bytes>,
    /// The id, followed by spaces. A tombstone has its id in a header.
    pub value: Option<Bytes>,
    pub timestamp: i64,
}

impl Record {
    /// Copies a record, and returns it with its offset. One without an id gets an id that no
    /// producer uses.
    pub(super) fn decode(record: batch::Record<'_>) -> (i64, Self) {
        let id = record.value.or_else(|| record.headers.iter().next()?.value);
        let copy = Self {
            id: id.and_then(Id::parse).unwrap_or_default(),
            key: record.key.map(Bytes::copy_from_slice),
            value: record.value.map(Bytes::copy_from_slice),
            timestamp: record.timestamp,
        };
        (record.offset, copy)
    }

    /// Copies the records of a batch, and returns them with their offsets.
    pub(super) fn decode_all(batch: &Batch) -> Result<Vec<(i64, Self)>, BatchError> {
        let records = batch.records(1 << 24)?;
        records.iter().map(|record| record.map(Self::decode)).collect()
    }
}

impl fmt::Display for Record {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} with timestamp {}", self.id, self.timestamp)
    }
}
