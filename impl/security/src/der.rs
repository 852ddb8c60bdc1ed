//! Reads the elements of ASN.1 structures in keys and stores.

use std::borrow::Cow;

use x509_parser::asn1_rs::{Any, Class, FromBer, Tag};

/// Maximum nesting of the parts of an octet string.
const MAX_DEPTH: usize = 4;

/// The unread elements of a structure. Accepts BER, which some programs write instead of DER.
///
/// Each method returns `None`, and consumes nothing, if the next element has another type.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the next element with its header.
    pub(crate) fn raw(&mut self) -> Option<&'a [u8]> {
        let (rest, _) = Any::from_ber(self.0).ok()?;
        let raw = &self.0[..self.0.len() - rest.len()];
        self.0 = rest;
        Some(raw)
    }

    pub(crate) fn sequence(&mut self) -> Option<Self> {
        self.element(Class::Universal, Tag::Sequence).map(|element| Self(element.data))
    }

    pub(crate) fn set(&mut self) -> Option<Self> {
        self.element(Class::Universal, Tag::Set).map(|element| Self(element.data))
    }

    /// Returns the content of `[number] EXPLICIT`.
    pub(crate) fn explicit(&mut self, number: u32) -> Option<Self> {
        self.element(Class::ContextSpecific, Tag(number)).map(|element| Self(element.data))
    }

    /// Returns an object identifier in dotted form.
    pub(crate) fn oid(&mut self) -> Option<String> {
        Some(self.element(Class::Universal, Tag::Oid)?.oid().ok()?.to_id_string())
    }

    /// Returns the identifier of an algorithm, and its parameters.
    pub(crate) fn algorithm(&mut self) -> Option<(String, Self)> {
        let mut algorithm = self.sequence()?;
        Some((algorithm.oid()?, algorithm))
    }

    /// Returns the big-endian bytes of an integer, without leading zeros.
    pub(crate) fn unsigned(&mut self) -> Option<&'a [u8]> {
        self.element(Class::Universal, Tag::Integer).map(|element| trim_zeros(element.data))
    }

    pub(crate) fn number(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(pad_zeros(self.unsigned()?, 4)?.try_into().ok()?))
    }

    pub(crate) fn bit_string(&mut self) -> Option<&'a [u8]> {
        self.element(Class::Universal, Tag::BitString)?.data.strip_prefix(&[0])
    }

    pub(crate) fn octets(&mut self) -> Option<Cow<'a, [u8]>> {
        join(&self.element(Class::Universal, Tag::OctetString)?, 0)
    }

    /// Returns the content of `[number] IMPLICIT OCTET STRING`.
    pub(crate) fn implicit_octets(&mut self, number: u32) -> Option<Cow<'a, [u8]>> {
        join(&self.element(Class::ContextSpecific, Tag(number))?, 0)
    }

    fn element(&mut self, class: Class, tag: Tag) -> Option<Any<'a>> {
        let (rest, element) = Any::from_ber(self.0).ok()?;
        if (element.class(), element.tag()) != (class, tag) {
            return None;
        }
        self.0 = rest;
        Some(element)
    }
}

/// Returns the bytes of an octet string, which can consist of other octet strings.
fn join<'a>(string: &Any<'a>, depth: usize) -> Option<Cow<'a, [u8]>> {
    if !string.header.is_constructed() {
        return Some(string.data.into());
    }
    let mut parts = (depth < MAX_DEPTH).then_some(Reader(string.data))?;
    let mut bytes = Vec::new();
    while !parts.is_empty() {
        let part = parts.element(Class::Universal, Tag::OctetString)?;
        bytes.extend_from_slice(&join(&part, depth + 1)?);
    }
    Some(bytes.into())
}

/// Removes the leading zeros of a big-endian number.
pub(crate) fn trim_zeros(number: &[u8]) -> &[u8] {
    &number[number.iter().take_while(|byte| **byte == 0).count()..]
}

/// Returns a big-endian number in exactly `length` bytes, or `None` if it is too large.
pub(crate) fn pad_zeros(number: &[u8], length: usize) -> Option<Vec<u8>> {
    let number = trim_zeros(number);
    Some([&vec![0; length.checked_sub(number.len())?], number].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_can_have_indefinite_lengths_and_parts() {
        let ber = [0x30, 0x80, 0x24, 0x80, 4, 1, 7, 4, 2, 8, 9, 0, 0, 2, 2, 0, 200, 0, 0];
        let mut sequence = Reader(&ber).sequence().unwrap();
        assert_eq!(sequence.number(), None);
        assert_eq!(sequence.octets().unwrap(), &[7, 8, 9][..]);
        assert_eq!(sequence.number(), Some(200));
        assert!(sequence.is_empty());
    }
}
