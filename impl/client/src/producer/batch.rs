//! Encodes batches of a producer.

use bytes::{BufMut, Bytes, BytesMut};
use kraftig_host::clock::Instant;
use kraftig_wire::batch::{Batch as WireBatch, Compression};

use super::NewRecord;

/// The size of the header, and the positions of its fields.
const HEADER_SIZE: usize = 61;
const LENGTH_END: usize = 12;
const CRC_AT: usize = 17;
const ATTRIBUTES_AT: usize = 21;
const PRODUCER_ID_AT: usize = 43;
const SEQUENCE_END: usize = 57;
const MAGIC: u8 = 2;
/// The attribute of a batch in a transaction.
const TRANSACTIONAL: i16 = 0x10;
/// Maximum size of an encoded number.
const MAX_VARINT: usize = 10;

/// An idempotent producer, or [`Identity::NONE`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) is_transactional: bool,
}

impl Identity {
    /// A producer without sequence numbers.
    pub(super) const NONE: Self = Self { id: -1, epoch: -1, is_transactional: false };
}

/// A batch to which records are added. Each record has a tag, which the producer returns when the
/// record is delivered.
#[derive(Debug)]
pub(super) struct Batch<T> {
    /// The header and the records, until the batch is encoded.
    buffer: BytesMut,
    /// The batch as it was last sent, with its producer and sequence number.
    encoded: Option<(Bytes, (Identity, i32))>,
    base_timestamp: i64,
    max_timestamp: i64,
    pub(super) tags: Vec<T>,
    pub(super) created: Instant,
    /// The memory that the records have reserved.
    pub(super) reserved: usize,
}

/// Returns an upper bound for the encoded size of a record.
pub(super) fn max_size(record: &NewRecord<'_>) -> usize {
    let field = |field: Option<&[u8]>| MAX_VARINT + field.map_or(0, <[u8]>::len);
    let header = |(key, value): &(&[u8], Option<&[u8]>)| field(Some(key)) + field(*value);
    let headers: usize = record.headers.iter().map(header).sum();
    1 + 4 * MAX_VARINT + field(record.key) + field(record.value) + headers
}

/// Returns the size of a record's key, value and headers.
pub(super) fn payload_size(record: &NewRecord<'_>) -> usize {
    let size = |field: Option<&[u8]>| field.map_or(0, <[u8]>::len);
    let headers: usize = record.headers.iter().map(|(key, value)| key.len() + size(*value)).sum();
    size(record.key) + size(record.value) + headers
}

impl<T> Batch<T> {
    /// Creates an empty batch with a buffer for `capacity` bytes of records.
    pub(super) fn new(capacity: usize, timestamp: i64) -> Self {
        let mut buffer = BytesMut::with_capacity(HEADER_SIZE + capacity);
        buffer.put_bytes(0, HEADER_SIZE);
        Self {
            buffer,
            encoded: None,
            base_timestamp: timestamp,
            max_timestamp: timestamp,
            tags: Vec::new(),
            created: Instant::now(),
            reserved: 0,
        }
    }

    /// Returns the current size in bytes.
    pub(super) fn size(&self) -> usize {
        self.buffer.len()
    }

    /// Adds a record. `reserved` is its maximum size.
    pub(super) fn push(&mut self, record: &NewRecord<'_>, timestamp: i64, reserved: usize, tag: T) {
        let timestamp_delta = timestamp.wrapping_sub(self.base_timestamp);
        let offset_delta = self.tags.len() as i64;
        let header_size =
            |(key, value): &(&[u8], Option<&[u8]>)| field_size(Some(key)) + field_size(*value);
        let size = 1
            + varint_size(timestamp_delta)
            + varint_size(offset_delta)
            + field_size(record.key)
            + field_size(record.value)
            + varint_size(record.headers.len() as i64)
            + record.headers.iter().map(header_size).sum::<usize>();
        let buffer = &mut self.buffer;
        buffer.reserve(MAX_VARINT + size);
        put_varint(buffer, size as i64);
        buffer.put_u8(0);
        put_varint(buffer, timestamp_delta);
        put_varint(buffer, offset_delta);
        put_field(buffer, record.key);
        put_field(buffer, record.value);
        put_varint(buffer, record.headers.len() as i64);
        for (key, value) in record.headers {
            put_field(buffer, Some(key));
            put_field(buffer, *value);
        }
        self.max_timestamp = self.max_timestamp.max(timestamp);
        self.reserved += reserved;
        self.tags.push(tag);
    }

    /// Returns the encoded batch with this producer and sequence number. No record may follow.
    pub(super) fn encode(
        &mut self,
        number: (Identity, i32),
        compression: (Compression, Option<i32>),
    ) -> Bytes {
        let bytes = match self.encoded.take() {
            Some((bytes, last)) if last == number => bytes,
            Some((bytes, _)) => renumber(bytes, number),
            None => self.seal(number, compression),
        };
        self.encoded = Some((bytes.clone(), number));
        bytes
    }

    /// Moves the records from `at` on into a new batch. The batch must have been encoded.
    pub(super) fn split_off(&mut self, at: usize) -> Self {
        const VALID: &str = "the producer has encoded the batch";
        let (bytes, _) = self.encoded.take().expect(VALID);
        let records = WireBatch::parse(&bytes).and_then(|it| it.records(usize::MAX)).expect(VALID);
        let new = || Self { created: self.created, ..Self::new(0, self.base_timestamp) };
        let mut halves = [new(), new()];
        for (index, (record, tag)) in records.iter().zip(self.tags.drain(..)).enumerate() {
            let record = record.expect(VALID);
            let half = &mut halves[usize::from(index >= at)];
            if half.tags.is_empty() {
                (half.base_timestamp, half.max_timestamp) = (record.timestamp, record.timestamp);
            }
            let headers: Vec<_> = record.headers.iter().map(|it| (it.key, it.value)).collect();
            let (key, value) = (record.key, record.value);
            let copy = NewRecord { key, value, headers: &headers, ..NewRecord::default() };
            half.push(&copy, record.timestamp, max_size(&copy), tag);
        }
        let [first, second] = halves;
        *self = first;
        second
    }

    /// Writes the header, and compresses the records.
    fn seal(
        &mut self,
        (identity, sequence): (Identity, i32),
        (codec, level): (Compression, Option<i32>),
    ) -> Bytes {
        let mut bytes = std::mem::take(&mut self.buffer);
        let length = (bytes.len() - LENGTH_END) as i32;
        let count = self.tags.len() as i32;
        let mut header = &mut bytes[..HEADER_SIZE];
        header.put_i64(0);
        header.put_i32(length);
        header.put_i32(-1);
        header.put_u8(MAGIC);
        header.put_u32(0);
        header.put_i16(if identity.is_transactional { TRANSACTIONAL } else { 0 });
        header.put_i32(count - 1);
        header.put_i64(self.base_timestamp);
        header.put_i64(self.max_timestamp);
        header.put_i64(identity.id);
        header.put_i16(identity.epoch);
        header.put_i32(sequence);
        header.put_i32(count);
        if codec == Compression::None {
            return with_crc(bytes);
        }
        let bytes = bytes.freeze();
        let compressed =
            WireBatch::parse(&bytes).and_then(|batch| batch.recompressed(codec, level, usize::MAX));
        // Uncompressed records are valid, too.
        compressed.map_or_else(|_| with_crc(BytesMut::from(bytes)), BytesMut::freeze)
    }
}

/// Returns an encoded batch with another producer or sequence number.
fn renumber(batch: Bytes, (identity, sequence): (Identity, i32)) -> Bytes {
    let mut bytes = BytesMut::from(batch);
    let mut fields = &mut bytes[PRODUCER_ID_AT..SEQUENCE_END];
    fields.put_i64(identity.id);
    fields.put_i16(identity.epoch);
    fields.put_i32(sequence);
    with_crc(bytes)
}

fn with_crc(mut bytes: BytesMut) -> Bytes {
    let crc = crc_fast::crc32_iscsi(&bytes[ATTRIBUTES_AT..]);
    bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    bytes.freeze()
}

fn put_field(buffer: &mut BytesMut, field: Option<&[u8]>) {
    match field {
        None => put_varint(buffer, -1),
        Some(bytes) => {
            put_varint(buffer, bytes.len() as i64);
            buffer.put_slice(bytes);
        }
    }
}

fn field_size(field: Option<&[u8]>) -> usize {
    field.map_or(1, |bytes| varint_size(bytes.len() as i64) + bytes.len())
}

/// Writes a number in zigzag encoding.
fn put_varint(buffer: &mut BytesMut, value: i64) {
    let mut value = zigzag(value);
    while value > 0x7f {
        buffer.put_u8(value as u8 | 0x80);
        value >>= 7;
    }
    buffer.put_u8(value as u8);
}

fn varint_size(value: i64) -> usize {
    (zigzag(value) | 1).bit_width().div_ceil(7) as usize
}

fn zigzag(value: i64) -> u64 {
    (value << 1 ^ value >> 63) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_are_valid_with_every_codec() {
        let headers: &[(&[u8], Option<&[u8]>)] = &[(b"h", Some(b"1")), (b"empty", None)];
        let long = vec![b'x'; 1000];
        for codec in [
            Compression::None,
            Compression::Gzip,
            Compression::Snappy,
            Compression::Lz4,
            Compression::Zstd,
        ] {
            let mut batch = Batch::new(10, 1000);
            batch.push(&NewRecord { value: Some(b"a"), ..NewRecord::default() }, 1000, 0, 'a');
            let second =
                NewRecord { key: Some(b"k"), value: Some(&long), headers, ..NewRecord::default() };
            assert!(max_size(&second) > 1000);
            batch.push(&second, 999, 0, 'b');
            assert_eq!(batch.tags, ['a', 'b']);
            let identity = Identity { id: 7, epoch: 1, is_transactional: true };
            batch.encode((identity, 5), (codec, None));
            let bytes = batch.encode((Identity { epoch: 2, ..identity }, 0), (codec, None));
            let batch = WireBatch::parse(&bytes).unwrap();
            batch.verify_crc().unwrap();
            batch.validate(10_000).unwrap();
            let header = batch.header();
            assert_eq!(
                (header.producer_id, header.producer_epoch, header.base_sequence),
                (7, 2, 0)
            );
            assert_eq!((header.base_timestamp, header.max_timestamp), (1000, 1000));
            assert_eq!((header.compression().unwrap(), header.is_transactional()), (codec, true));
            let records = batch.records(10_000).unwrap();
            let records: Vec<_> = records.iter().map(Result::unwrap).collect();
            assert_eq!((records[0].key, records[0].value), (None, Some(&b"a"[..])));
            assert_eq!((records[1].timestamp, records[1].value), (999, Some(&*long)));
            let found: Vec<_> = records[1].headers.iter().map(|it| (it.key, it.value)).collect();
            assert_eq!(found, headers);
        }
    }

    #[test]
    fn halves_keep_their_records_and_memory() {
        let headers: &[(&[u8], Option<&[u8]>)] = &[(b"h", None)];
        let compression = (Compression::Zstd, None);
        let mut batch = Batch::new(0, 30);
        for (value, timestamp) in [(b"a", 30), (b"b", 20), (b"c", 10)] {
            let record = NewRecord { value: Some(value), headers, ..NewRecord::default() };
            batch.push(&record, timestamp, max_size(&record), value[0]);
        }
        let reserved = batch.reserved;
        batch.encode((Identity::NONE, -1), compression);
        let mut second = batch.split_off(1);
        assert_eq!((&*batch.tags, &*second.tags), (&b"a"[..], &b"bc"[..]));
        assert_eq!(batch.reserved + second.reserved, reserved);
        let encoded = WireBatch::parse(&second.encode((Identity::NONE, -1), compression)).unwrap();
        encoded.validate(10_000).unwrap();
        assert_eq!(encoded.header().max_timestamp, 20);
        let records = encoded.records(10_000).unwrap();
        let found = records.iter().map(Result::unwrap);
        let found: Vec<_> = found.map(|it| (it.value, it.timestamp, it.headers.len())).collect();
        assert_eq!(found, [(Some(&b"b"[..]), 20, 1), (Some(&b"c"[..]), 10, 1)]);
    }
}
