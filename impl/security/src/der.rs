//! Reads the elements of ASN.1 structures in keys, stores and certificates.

use std::borrow::Cow;

use x509_parser::asn1_rs::{Any, Class, FromBer, FromDer, Tag};
use x509_parser::time::ASN1Time;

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

    /// Returns the first byte of the next element's header, and its content.
    pub(crate) fn tagged(&mut self) -> Option<(u8, &'a [u8])> {
        let (rest, element) = Any::from_ber(self.0).ok()?;
        let tag = *self.0.first()?;
        self.0 = rest;
        Some((tag, element.data))
    }

    /// Reads an element after which nothing may follow.
    pub(crate) fn only<T>(mut self, read: fn(&mut Self) -> Option<T>) -> Option<T> {
        read(&mut self).filter(|_| self.is_empty())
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
        let element = self.element(Class::Universal, Tag::Oid)?;
        // A number with leading zeros or without an end would be a second form of an identifier.
        let mut numbers = element.data.split_inclusive(|byte| *byte < 0x80);
        if *element.data.last()? >= 0x80 || numbers.any(|number| number[0] == 0x80) {
            return None;
        }
        Some(element.oid().ok()?.to_id_string())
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

    pub(crate) fn boolean(&mut self) -> Option<bool> {
        self.element(Class::Universal, Tag::Boolean).map(|element| element.data != [0])
    }

    /// Returns a time in seconds since 1970.
    pub(crate) fn time(&mut self) -> Option<i64> {
        let (rest, time) = ASN1Time::from_der(self.0).ok()?;
        self.0 = rest;
        Some(time.timestamp())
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

/// Returns an element whose content is the concatenation of `parts`.
#[cfg(test)]
pub(crate) fn encode(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = match u16::try_from(content.len()).unwrap().to_be_bytes() {
        [0, low @ ..0x80] => vec![low],
        [0, low] => vec![0x81, low],
        [high, low] => vec![0x82, high, low],
    };
    [&[tag][..], &length, &content].concat()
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
