//! The frame of each record of the metadata log (KIP-595): three unsigned varints (the frame
//! version 1, the record type and the record version), followed by the fields.

use bytes::{Bytes, BytesMut};

use crate::error::{DecodeError, DecodeErrorKind, EncodeError};
use crate::messages::MetadataRecord;
use crate::reader::Reader;
use crate::write;

const FRAME_VERSION: u32 = 1;

impl MetadataRecord {
    /// Decodes a record. The result has its own memory and does not refer to the batch.
    pub fn decode(value: &[u8]) -> Result<Self, DecodeError> {
        Self::decode_versioned(value).map(|(record, _)| record)
    }

    /// Decodes a record and returns its version, too.
    pub fn decode_versioned(value: &[u8]) -> Result<(Self, i16), DecodeError> {
        let mut r = Reader::new(Bytes::copy_from_slice(value));
        let (key, version) = read_frame(&mut r)?;
        let record = Self::read(&mut r, key, version)?;
        r.finish().map_err(|error| error.within(record.name(), version))?;
        Ok((record, version))
    }

    /// Encodes the record with its frame.
    pub fn encode(&self, version: i16) -> Result<Bytes, EncodeError> {
        let mut buf = BytesMut::with_capacity(64);
        write::uvarint(&mut buf, FRAME_VERSION);
        write::uvarint(&mut buf, u32::from(self.key().unsigned_abs()));
        write::uvarint(&mut buf, u32::from(version.unsigned_abs()));
        self.write(&mut buf, version)?;
        Ok(buf.freeze())
    }
}

/// Returns the type and version of a metadata record, which may be unknown.
pub fn metadata_record_kind(value: &[u8]) -> Result<(i16, i16), DecodeError> {
    read_frame(&mut Reader::new(Bytes::copy_from_slice(value)))
}

fn read_frame(r: &mut Reader) -> Result<(i16, i16), DecodeError> {
    let frame = r.uvarint()?;
    if frame != FRAME_VERSION {
        return Err(r.error(DecodeErrorKind::FrameVersion(frame)));
    }
    match [r.uvarint()?, r.uvarint()?].map(i16::try_from) {
        [Ok(key), Ok(version)] => Ok((key, version)),
        _ => Err(r.error(DecodeErrorKind::Varint)),
    }
}
