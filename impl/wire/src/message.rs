//! The traits of messages.

use bytes::{Bytes, BytesMut};

use crate::error::{DecodeError, DecodeErrorKind, EncodeError, EncodeErrorKind};
use crate::error_code::ErrorCode;
use crate::reader::Reader;

/// A message of Kafka's protocol in all supported versions. After decoding, fields that do not
/// exist in the version have their default value.
pub trait Message: Sized + Default {
    /// Kafka's name of the message.
    const NAME: &'static str;
    /// The first version.
    const MIN_VERSION: i16;
    /// The last version.
    const MAX_VERSION: i16;
    /// The first version with compact lengths and tagged fields (KIP-482).
    const FLEXIBLE_SINCE: i16;

    /// Returns whether `version` has compact lengths and tagged fields.
    fn flexible(version: i16) -> bool {
        version >= Self::FLEXIBLE_SINCE
    }

    /// Decodes the message at the start of `r`. Other bytes may follow: see [`Reader::finish`].
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError>;

    /// Appends the encoded message to `buf`. After an error `buf` is unchanged. Fails if a field is
    /// set that does not exist in the version and is not ignorable.
    fn encode(&self, buf: &mut BytesMut, version: i16) -> Result<(), EncodeError>;

    /// Returns the field `ThrottleTimeMs` of a response, or `None` if the message does not have it.
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        None
    }

    /// Calls `visit` with each error code of a response other than `NONE`, including those of its
    /// topics, partitions and other parts.
    fn for_each_error(&self, _visit: &mut dyn FnMut(ErrorCode)) {}
}

/// A request.
pub trait Request: Message {
    /// The API key.
    const KEY: i16;
    /// The response, which has the same version.
    type Response: Message + Clone;
}

/// Decodes a message that consists of all `bytes`.
pub fn decode_all<M: Message>(bytes: Bytes, version: i16) -> Result<M, DecodeError> {
    let mut r = Reader::new(bytes);
    let message = M::decode(&mut r, version)?;
    r.finish().map_err(|error| error.within(M::NAME, version))?;
    Ok(message)
}

/// Implements [`Message::for_each_error`] for one field.
#[inline]
pub(crate) fn visit_error(code: i16, visit: &mut dyn FnMut(ErrorCode)) {
    if code != ErrorCode::NONE.0 {
        visit(ErrorCode(code));
    }
}

/// Implements [`Message::decode`] for the given function that decodes the fields.
pub(crate) fn decode<M: Message>(
    r: &mut Reader,
    version: i16,
    read: impl FnOnce(&mut Reader, i16) -> Result<M, DecodeError>,
) -> Result<M, DecodeError> {
    let result = if (M::MIN_VERSION..=M::MAX_VERSION).contains(&version) {
        read(r, version)
    } else {
        Err(r.error(DecodeErrorKind::Version(M::MIN_VERSION, M::MAX_VERSION)))
    };
    result.map_err(|error| error.within(M::NAME, version))
}

/// Implements [`Message::encode`] for the given function that encodes the fields.
pub(crate) fn encode<M: Message>(
    message: &M,
    buf: &mut BytesMut,
    version: i16,
    write: impl FnOnce(&M, &mut BytesMut, i16) -> Result<(), EncodeError>,
) -> Result<(), EncodeError> {
    let before = buf.len();
    let result = if (M::MIN_VERSION..=M::MAX_VERSION).contains(&version) {
        write(message, buf, version)
    } else {
        Err(EncodeError::new(EncodeErrorKind::Version(M::MIN_VERSION, M::MAX_VERSION)))
    };
    result.map_err(|error| {
        buf.truncate(before);
        error.within(M::NAME, version)
    })
}
