//! Distinguished names as Java writes them.

use std::collections::BTreeSet;
use std::fmt::Write;

use x509_parser::asn1_rs::{Any, Tag, ToDer};
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

/// The attributes that have a keyword in RFC 2253, and `UID`.
const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

/// Returns a name in the form of RFC 2253, such as `CN=Alice,OU=Data Team,O=Kit\, Inc.,C=DE`, as
/// `X500Principal.getName` does.
pub(crate) fn rfc2253(name: &X509Name<'_>) -> String {
    let mut parts: Vec<String> = name
        .iter_rdn()
        .map(|part| part.iter().map(attribute).collect::<Vec<_>>().join("+"))
        .collect();
    parts.reverse();
    parts.join(",")
}

/// The attributes in each part of a name.
pub(crate) type CanonicalName = Vec<BTreeSet<String>>;

/// Returns the parts of a name, in a form that is equal if they differ only in case, blanks and
/// the types of their strings.
pub(crate) fn canonical(name: &X509Name<'_>) -> CanonicalName {
    let attribute = |one: &AttributeTypeAndValue<'_>| match str::from_utf8(one.as_slice()) {
        Ok(text) => {
            let words: Vec<_> = text.split_whitespace().map(str::to_lowercase).collect();
            format!("{}={}", one.attr_type().to_id_string(), words.join(" "))
        }
        Err(_) => format!("{}#{:?}", one.attr_type().to_id_string(), one.as_slice()),
    };
    name.iter_rdn().map(|part| part.iter().map(attribute).collect()).collect()
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let oid = attribute.attr_type().to_id_string();
    let value = attribute.attr_value();
    match KEYWORDS.iter().find(|(known, _)| *known == oid) {
        Some((_, keyword)) if is_text(value) => {
            format!("{keyword}={}", escape(&String::from_utf8_lossy(value.data)))
        }
        keyword => {
            let mut text = format!("{}=#", keyword.map_or(oid.as_str(), |(_, keyword)| keyword));
            for byte in value.to_der_vec().unwrap_or_default() {
                let _ = write!(text, "{byte:02x}");
            }
            text
        }
    }
}

fn is_text(value: &Any<'_>) -> bool {
    matches!(
        value.tag(),
        Tag::PrintableString
            | Tag::Utf8String
            | Tag::T61String
            | Tag::Ia5String
            | Tag::GeneralString
            | Tag::BmpString
            | Tag::UniversalString
    )
}

fn escape(value: &str) -> String {
    let mut escaped = String::with_capacity(value.len());
    let is_blank = |c| c == ' ' || c == '\r';
    let start = value.len() - value.trim_start_matches(is_blank).len();
    let end = value.trim_end_matches(is_blank).len();
    for (at, c) in value.char_indices() {
        if c == '\0' {
            escaped.push_str("\\00");
            continue;
        }
        if at < start || at >= end || ",=+<>#;\"\\".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}
