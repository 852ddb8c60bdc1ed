//! Encodes values.
//!
//! As in `reader.rs`, the functions for single values are not inlined. The frequent ones use
//! `extend_from_slice`, because the methods of `BufMut` call `memcpy` even for one byte.

use bytes::{BufMut, BytesMut};

use crate::error::{EncodeError, EncodeErrorKind};

/// The width of a length field in inflexible versions. A length of -1 means null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Null {
    /// Two bytes, for strings.
    Short,
    /// Four bytes, for all other types.
    Long,
}

/// Writes the bytes of a number or an id.
#[inline(never)]
pub(crate) fn fixed<const N: usize>(buf: &mut BytesMut, bytes: [u8; N]) {
    buf.extend_from_slice(&bytes);
}

/// Writes an unsigned varint, the lowest seven bits first.
#[inline(never)]
pub(crate) fn uvarint(buf: &mut BytesMut, mut value: u32) {
    while value > 0x7f {
        buf.put_u8(value as u8 | 0x80);
        value >>= 7;
    }
    buf.extend_from_slice(&[value as u8]);
}

/// Writes a length. The compact format stores the length plus 1, and 0 for null.
#[inline(never)]
fn length(buf: &mut BytesMut, compact: bool, length: usize) -> Result<(), EncodeError> {
    let value =
        i32::try_from(length).map_err(|_| EncodeError::new(EncodeErrorKind::Length(length)))?;
    if compact {
        uvarint(buf, value as u32 + 1);
    } else {
        buf.extend_from_slice(&value.to_be_bytes());
    }
    Ok(())
}

/// Writes a string.
#[inline(never)]
pub(crate) fn string(buf: &mut BytesMut, compact: bool, text: &str) -> Result<(), EncodeError> {
    let short = i16::try_from(text.len())
        .map_err(|_| EncodeError::new(EncodeErrorKind::Length(text.len())))?;
    if compact {
        uvarint(buf, short as u32 + 1);
    } else {
        buf.put_i16(short);
    }
    buf.put_slice(text.as_bytes());
    Ok(())
}

/// Writes bytes.
#[inline(never)]
pub(crate) fn bytes(buf: &mut BytesMut, compact: bool, bytes: &[u8]) -> Result<(), EncodeError> {
    length(buf, compact, bytes.len())?;
    buf.put_slice(bytes);
    Ok(())
}

/// Writes an array. `element` writes each element.
pub(crate) fn array<T>(
    buf: &mut BytesMut,
    compact: bool,
    elements: &[T],
    mut element: impl FnMut(&mut BytesMut, &T) -> Result<(), EncodeError>,
) -> Result<(), EncodeError> {
    length(buf, compact, elements.len())?;
    // An iterator would be compiled for each of the hundreds of types of elements.
    let mut index = 0;
    while index < elements.len() {
        if let Err(error) = element(buf, &elements[index]) {
            return Err(error.at_index(index));
        }
        index += 1;
    }
    Ok(())
}

/// Writes a nullable value with `write`. Fails for null unless it is `allowed`.
pub(crate) fn nullable<T>(
    buf: &mut BytesMut,
    compact: bool,
    null: Null,
    allowed: bool,
    value: Option<&T>,
    write: impl FnOnce(&mut BytesMut, &T) -> Result<(), EncodeError>,
) -> Result<(), EncodeError> {
    match value {
        Some(value) => write(buf, value),
        None => absent(buf, compact, null, allowed),
    }
}

#[inline(never)]
fn absent(buf: &mut BytesMut, compact: bool, null: Null, allowed: bool) -> Result<(), EncodeError> {
    match null {
        _ if !allowed => return Err(EncodeError::new(EncodeErrorKind::Null)),
        _ if compact => buf.put_u8(0),
        Null::Short => buf.put_i16(-1),
        Null::Long => buf.put_i32(-1),
    }
    Ok(())
}

/// Writes a nullable struct with `write`. A byte in front of it distinguishes it from null.
pub(crate) fn nullable_struct<T>(
    buf: &mut BytesMut,
    value: Option<&T>,
    write: impl FnOnce(&mut BytesMut, &T) -> Result<(), EncodeError>,
) -> Result<(), EncodeError> {
    let Some(value) = value else {
        buf.put_i8(-1);
        return Ok(());
    };
    buf.put_i8(1);
    write(buf, value)
}

/// Writes a nullable struct in a tagged field.
pub(crate) fn nullable_tagged_struct<T>(
    buf: &mut BytesMut,
    value: Option<&T>,
    write: impl FnOnce(&mut BytesMut, &T) -> Result<(), EncodeError>,
) -> Result<(), EncodeError> {
    buf.put_u8(u8::from(value.is_some()));
    value.map_or(Ok(()), |value| write(buf, value))
}

/// Writes a tagged field (KIP-482): the tag, the size and the value from `write`. The size is a
/// varint that is only known after the value. It is therefore appended and then rotated to the
/// front, which is cheap because the values of tagged fields are small.
pub(crate) fn tag(
    buf: &mut BytesMut,
    tag: u32,
    write: impl FnOnce(&mut BytesMut) -> Result<(), EncodeError>,
) -> Result<(), EncodeError> {
    uvarint(buf, tag);
    let start = buf.len();
    write(buf)?;
    insert_size(buf, start)
}

/// Inserts the size of everything after `start` at this position.
#[inline(never)]
fn insert_size(buf: &mut BytesMut, start: usize) -> Result<(), EncodeError> {
    let size = buf.len() - start;
    let size = u32::try_from(size).map_err(|_| EncodeError::new(EncodeErrorKind::Length(size)))?;
    let end = buf.len();
    uvarint(buf, size);
    let width = buf.len() - end;
    buf[start..].rotate_right(width);
    Ok(())
}
