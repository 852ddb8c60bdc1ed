//! Reads the fields of a Protocol Buffers message, without allocation or recursion.

/// The error for bytes that are not a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the metrics are not a valid Protocol Buffers message")]
pub(super) struct Malformed;

/// The value of a field.
#[derive(Clone, Copy, Debug)]
pub(super) enum Value<'a> {
    Varint(u64),
    Fixed64(u64),
    /// A string or a message.
    Bytes(&'a [u8]),
    Fixed32,
}

/// Calls `each` with the number and the value of every field.
pub(super) fn each_field<'a>(
    mut message: &'a [u8],
    mut each: impl FnMut(u64, Value<'a>) -> Result<(), Malformed>,
) -> Result<(), Malformed> {
    let rest = &mut message;
    while !rest.is_empty() {
        let tag = varint(rest)?;
        let value = match tag & 7 {
            _ if tag >> 3 == 0 => return Err(Malformed),
            0 => Value::Varint(varint(rest)?),
            1 => Value::Fixed64(u64::from_le_bytes(fixed(rest)?)),
            2 => {
                let length = usize::try_from(varint(rest)?).map_err(|_| Malformed)?;
                Value::Bytes(rest.split_off(..length).ok_or(Malformed)?)
            }
            5 => fixed::<4>(rest).map(|_| Value::Fixed32)?,
            _ => return Err(Malformed),
        };
        each(tag >> 3, value)?;
    }
    Ok(())
}

/// Calls `each` with every message in the repeated field `number`.
pub(super) fn each_message<'a>(
    message: &'a [u8],
    number: u64,
    mut each: impl FnMut(&'a [u8]) -> Result<(), Malformed>,
) -> Result<(), Malformed> {
    each_field(message, |field, value| match value {
        Value::Bytes(inner) if field == number => each(inner),
        _ => Ok(()),
    })
}

fn fixed<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], Malformed> {
    let (bytes, after) = rest.split_first_chunk().ok_or(Malformed)?;
    *rest = after;
    Ok(*bytes)
}

fn varint(rest: &mut &[u8]) -> Result<u64, Malformed> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let [byte] = fixed(rest)?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(value);
        }
    }
    Err(Malformed)
}
