//! Distinguished names. Principals, name constraints, host names and the search for issuers all use
//! this decoder, so a name cannot mean different things to them.

use std::collections::BTreeSet;
use std::fmt::{self, Write};

use crate::der::Reader;

const COMMON_NAME: &str = "2.5.4.3";
const EMAIL_ADDRESS: &str = "1.2.840.113549.1.9.1";

/// The attributes that have a keyword in RFC 2253, and `UID`.
const KEYWORDS: [(&str, &str); 9] = [
    (COMMON_NAME, "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

// The tags of ASN.1's string types.
const UTF8: u8 = 12;
const NUMERIC: u8 = 18;
const PRINTABLE: u8 = 19;
const TELETEX: u8 = 20;
const IA5: u8 = 22;
const VISIBLE: u8 = 26;
const GENERAL: u8 = 27;
const UNIVERSAL: u8 = 28;
const BMP: u8 = 30;

/// The string types that Java writes as text. It writes all other values in hexadecimal.
const WRITTEN_AS_TEXT: [u8; 6] = [UTF8, PRINTABLE, TELETEX, IA5, GENERAL, BMP];

/// A distinguished name. It is displayed in the form of RFC 2253, as by `X500Principal.getName`:
/// `CN=Alice,OU=Data Team,O=Kit\, Inc.,C=DE`.
#[derive(Debug)]
pub(crate) struct Name<'a> {
    der: &'a [u8],
    /// The attributes of each part, the most general part first. A part can be empty.
    parts: Vec<Vec<Attribute<'a>>>,
}

/// The attributes in each part of a name, in a form that is equal if they differ only in case,
/// blanks and the types of their strings.
pub(crate) type CanonicalName = Vec<BTreeSet<String>>;

#[derive(Debug)]
struct Attribute<'a> {
    oid: String,
    /// The value with its header.
    der: &'a [u8],
    /// `None` unless the value is a valid string.
    text: Option<String>,
}

impl<'a> Name<'a> {
    /// Returns `None` unless all bytes belong to an attribute of the name.
    pub(crate) fn decode(der: &'a [u8]) -> Option<Self> {
        let mut sets = Reader(der).only(Reader::sequence)?;
        let mut parts = Vec::new();
        while !sets.is_empty() {
            let (mut set, mut attributes) = (sets.set()?, Vec::new());
            while !set.is_empty() {
                attributes.push(Attribute::decode(set.sequence()?)?);
            }
            parts.push(attributes);
        }
        Some(Self { der, parts })
    }

    pub(crate) fn der(&self) -> &'a [u8] {
        self.der
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    /// Returns whether a string has bytes that its type does not allow. Java replaces them, so that
    /// different names become the same principal.
    pub(crate) fn has_invalid_text(&self) -> bool {
        self.attributes().any(|one| one.text_keyword().is_some() && one.text.is_none())
    }

    /// Returns the last common name, which is the most specific one.
    pub(crate) fn common_name(&self) -> Option<&str> {
        self.attributes().filter(|one| one.oid == COMMON_NAME).last()?.text.as_deref()
    }

    /// Returns the values of `emailAddress`, with `None` for one that is not text.
    pub(crate) fn email_addresses(&self) -> impl Iterator<Item = Option<&str>> {
        self.attributes().filter(|one| one.oid == EMAIL_ADDRESS).map(|one| one.text.as_deref())
    }

    pub(crate) fn canonical(&self) -> CanonicalName {
        self.parts.iter().map(|part| part.iter().map(Attribute::canonical).collect()).collect()
    }

    fn attributes(&self) -> impl Iterator<Item = &Attribute<'a>> {
        self.parts.iter().flatten()
    }
}

impl fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |part: &Vec<Attribute<'_>>| {
            part.iter().map(Attribute::to_string).collect::<Vec<_>>().join("+")
        };
        f.write_str(&self.parts.iter().rev().map(part).collect::<Vec<_>>().join(","))
    }
}

impl<'a> Attribute<'a> {
    fn decode(mut fields: Reader<'a>) -> Option<Self> {
        let (oid, der) = (fields.oid()?, fields.only(Reader::raw)?);
        let (tag, content) = Reader(der).tagged()?;
        Some(Self { oid, der, text: decode_string(tag, content) })
    }

    fn keyword(&self) -> Option<&'static str> {
        KEYWORDS.iter().find(|(oid, _)| *oid == self.oid).map(|(_, keyword)| *keyword)
    }

    /// Returns the keyword if Java writes the value as text.
    fn text_keyword(&self) -> Option<&'static str> {
        self.keyword().filter(|_| WRITTEN_AS_TEXT.contains(&self.der[0]))
    }

    fn canonical(&self) -> String {
        let Some(text) = &self.text else { return format!("{}#{:?}", self.oid, self.der) };
        let words: Vec<_> = text.split_whitespace().map(str::to_lowercase).collect();
        format!("{}={}", self.oid, words.join(" "))
    }
}

impl fmt::Display for Attribute<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let (Some(keyword), Some(text)) = (self.text_keyword(), &self.text) {
            write!(f, "{keyword}=")?;
            return write_escaped(f, text);
        }
        write!(f, "{}=#", self.keyword().unwrap_or(&self.oid))?;
        self.der.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// Returns `None` for a value that is no string, or not valid in its encoding.
fn decode_string(tag: u8, bytes: &[u8]) -> Option<String> {
    let with_width = |width: usize| {
        let character = |unit: &[u8]| {
            let number = unit.iter().fold(0, |number, byte| number << 8 | u32::from(*byte));
            char::from_u32(number).filter(|_| unit.len() == width)
        };
        bytes.chunks(width).map(character).collect()
    };
    match tag {
        UTF8 => str::from_utf8(bytes).ok().map(str::to_owned),
        // Java reads these as ISO 8859-1, whatever characters their types allow.
        NUMERIC | PRINTABLE | TELETEX | IA5 | VISIBLE | GENERAL => with_width(1),
        BMP => with_width(2),
        UNIVERSAL => with_width(4),
        _ => None,
    }
}

fn write_escaped(f: &mut fmt::Formatter<'_>, value: &str) -> fmt::Result {
    let is_blank = |c| c == ' ' || c == '\r';
    let start = value.len() - value.trim_start_matches(is_blank).len();
    let end = value.trim_end_matches(is_blank).len();
    for (at, c) in value.char_indices() {
        if c == '\0' {
            f.write_str("\\00")?;
            continue;
        }
        if at < start || at >= end || ",=+<>#;\"\\".contains(c) {
            f.write_char('\\')?;
        }
        f.write_char(c)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::der::encode;

    const CN: &[u8] = &[6, 3, 0x55, 4, 3];

    fn part(tag: u8, value: &[u8]) -> Vec<u8> {
        encode(0x31, &[&encode(0x30, &[CN, &encode(tag, &[value])])])
    }

    #[test]
    fn the_type_of_a_string_does_not_change_the_name() {
        let utf8 = encode(0x30, &[&part(UTF8, "büro".as_bytes())]);
        for (tag, value, written) in [
            (TELETEX, &b"b\xfcro"[..], "CN=büro"),
            (BMP, b"\0b\0\xfc\0r\0o", "CN=büro"),
            (
                UNIVERSAL,
                b"\0\0\0b\0\0\0\xfc\0\0\0r\0\0\0o",
                "CN=#1c1000000062000000fc000000720000006f",
            ),
        ] {
            let der = encode(0x30, &[&part(tag, value)]);
            let name = Name::decode(&der).unwrap();
            assert_eq!((&*name.to_string(), name.common_name()), (written, Some("büro")));
            assert_eq!(name.canonical(), Name::decode(&utf8).unwrap().canonical());
            assert!(!name.has_invalid_text());
        }
    }

    #[test]
    fn invalid_text_is_recognized() {
        for (tag, value) in [(UTF8, &b"M\xfcller"[..]), (BMP, b"\0a\0"), (BMP, b"\xd8\x3d\xde\0")] {
            let der = encode(0x30, &[&part(UTF8, b"host"), &part(tag, value)]);
            let name = Name::decode(&der).unwrap();
            assert!(name.has_invalid_text() && name.common_name().is_none(), "{name}");
        }
    }

    #[test]
    fn no_part_of_a_name_is_dropped() {
        let (admin, value) = (part(UTF8, b"admin"), encode(UTF8, &[b"a"]));
        let der = encode(0x30, &[&admin, &[0x31, 0], &part(UTF8, b"guest")]);
        assert_eq!(Name::decode(&der).unwrap().to_string(), "CN=guest,,CN=admin");
        let in_set = |fields: &[&[u8]]| encode(0x31, &[&encode(0x30, fields)]);
        for rest in [
            vec![5, 0],
            vec![0x31],
            encode(0x31, &[&[5, 0]]),
            in_set(&[CN]),
            in_set(&[CN, &value, &value]),
            in_set(&[&[6, 4, 0x55, 4, 0x80, 3], &value]),
            in_set(&[&[6, 4, 0x55, 4, 3, 0x81], &value]),
        ] {
            assert!(Name::decode(&encode(0x30, &[&admin, &rest])).is_none(), "{rest:?}");
        }
        assert!(Name::decode(&[&encode(0x30, &[&admin])[..], &[5, 0]].concat()).is_none());
    }
}
