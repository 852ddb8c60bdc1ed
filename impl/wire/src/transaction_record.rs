//! Records of `__transaction_state`. A key begins with its type, a value with its version.

use bytes::{BufMut as _, Bytes, BytesMut};

use crate::error::{DecodeError, DecodeErrorKind, EncodeError};
use crate::message::{Message, decode_all};
use crate::messages::transaction_log_key::TransactionLogKey;
use crate::messages::transaction_log_value::TransactionLogValue;
use crate::reader::Reader;

/// The only existing type. Kafka skips other ones, so a reader must distinguish them from damaged
/// records.
const KIND: i16 = 0;

impl TransactionLogKey {
    /// Decodes a key.
    pub fn of(bytes: Bytes) -> Result<Self, DecodeError> {
        let mut r = Reader::new(bytes);
        let kind = r.i16()?;
        if kind != KIND {
            return Err(r.error(DecodeErrorKind::UnknownKey(kind)));
        }
        let key = Self::decode(&mut r, 0)?;
        r.finish().map_err(|error| error.within(Self::NAME, 0))?;
        Ok(key)
    }

    /// Encodes the key with its type.
    pub fn bytes(&self) -> Result<Bytes, EncodeError> {
        let mut buf = BytesMut::with_capacity(64);
        buf.put_i16(KIND);
        self.encode(&mut buf, 0)?;
        Ok(buf.freeze())
    }
}

impl TransactionLogValue {
    /// Decodes a value.
    pub fn of(mut bytes: Bytes) -> Result<Self, DecodeError> {
        let version = Reader::new(bytes.clone()).i16()?;
        decode_all(bytes.split_off(2), version)
    }

    /// Encodes the value with its version.
    pub fn bytes(&self, version: i16) -> Result<Bytes, EncodeError> {
        let mut buf = BytesMut::with_capacity(128);
        buf.put_i16(version);
        self.encode(&mut buf, version)?;
        Ok(buf.freeze())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::transaction_log_value::PartitionsSchema;

    #[test]
    fn a_key_is_written_as_by_kafka() {
        let key = TransactionLogKey { transactional_id: "tx".into() };
        assert_eq!(&key.bytes().unwrap()[..], b"\0\0\0\x02tx");
        assert_eq!(TransactionLogKey::of(key.bytes().unwrap()).unwrap(), key);
        let error = TransactionLogKey::of(Bytes::from_static(b"\0\x01\0\x02tx")).unwrap_err();
        assert_eq!(error.kind(), DecodeErrorKind::UnknownKey(1));
        for damaged in [&b"\0"[..], b"\0\0\0\x09t", b"\0\0\0\x01tx"] {
            assert!(TransactionLogKey::of(Bytes::copy_from_slice(damaged)).is_err());
        }
    }

    #[test]
    fn a_value_is_read_in_both_versions() {
        let partitions = PartitionsSchema { topic: "t".into(), partition_ids: vec![0, 2] };
        let mut value = TransactionLogValue {
            producer_id: 7,
            producer_epoch: 1,
            transaction_timeout_ms: 60_000,
            transaction_status: 1,
            transaction_partitions: Some(vec![partitions]),
            transaction_last_update_timestamp_ms: 5,
            transaction_start_timestamp_ms: 4,
            ..Default::default()
        };
        let old = value.bytes(0).unwrap();
        assert_eq!(&old[..18], b"\0\0\0\0\0\0\0\0\0\x07\0\x01\0\0\xea\x60\x01\0");
        assert_eq!(TransactionLogValue::of(old).unwrap(), value);
        value.next_producer_id = 8;
        value.client_transaction_version = 2;
        assert_eq!(TransactionLogValue::of(value.bytes(1).unwrap()).unwrap(), value);
        for damaged in [&b""[..], b"\0", b"\0\x09", b"\0\0\0"] {
            assert!(TransactionLogValue::of(Bytes::copy_from_slice(damaged)).is_err());
        }
    }
}
