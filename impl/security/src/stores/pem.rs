//! Certificates and private keys in PEM format.

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use rustls::pki_types::CertificateDer;

use super::encryption::decrypt_key;
use super::errors::StoreError;
use crate::der::Reader;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Returns all certificates of a text.
pub(super) fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    // In a `TRUSTED CERTIFICATE`, settings of OpenSSL follow the certificate.
    let first = |der: &[u8]| CertificateDer::from(Reader(der).raw().unwrap_or(der).to_vec());
    let certificates: Vec<_> =
        sections(text, "CERTIFICATE")?.iter().map(|(_, der)| first(der)).collect();
    if certificates.is_empty() {
        Err(StoreError::format("it contains no certificate in PEM format"))
    } else {
        Ok(certificates)
    }
}

/// Returns all revocation lists of a text.
pub(super) fn revocation_lists(text: &str) -> Result<Vec<Vec<u8>>, StoreError> {
    Ok(sections(text, "CRL")?.into_iter().map(|(_, der)| der).collect())
}

/// Returns the private key of a text. With a password, the key must be encrypted.
///
/// As in Kafka, the content of the section determines its format, not the label.
pub(super) fn private_key(text: &str, password: Option<&str>) -> Result<Vec<u8>, StoreError> {
    let Ok([(label, key)]) = <[_; 1]>::try_from(sections(text, "PRIVATE KEY")?) else {
        return Err(StoreError::format("exactly one private key in PEM format is expected"));
    };
    let mut fields = Reader(&key).sequence().unwrap_or(Reader(&[]));
    let has_version = fields.number().is_some();
    match (fields.algorithm().is_some(), has_version, password) {
        (true, true, None) => Ok(key),
        (true, true, Some(_)) => {
            Err(StoreError::format("ssl.key.password is set, but the key is not encrypted"))
        }
        (true, false, _) => decrypt_key(&key, password.unwrap_or_default()),
        _ if ["PRIVATE KEY", "ENCRYPTED PRIVATE KEY"].contains(&&*label) => {
            Err(StoreError::damaged())
        }
        _ => Err(StoreError::format(format!("'{label}' is not the format PKCS8"))),
    }
}

/// Returns the label and the content of each section whose label ends with `kind`. Values of
/// properties may contain blanks instead of line breaks.
fn sections(text: &str, kind: &str) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
    let mut sections = Vec::new();
    for section in text.split("-BEGIN").skip(1) {
        let (label, rest) = section.split_once('-').unwrap_or((section, ""));
        let label = label.split_whitespace().collect::<Vec<_>>().join(" ");
        let is_name = label.bytes().all(|c| c.is_ascii_alphanumeric() || c == b' ');
        if !is_name || !label.ends_with(kind) {
            continue;
        }
        let Some((body, _)) = rest.split_once("-END") else {
            return Err(StoreError::format("a section in PEM format has no end"));
        };
        if body.trim_matches('-').trim_start().starts_with('#') {
            // The section is commented out.
            continue;
        }
        // Headers such as `Proc-Type: 4,ENCRYPTED` contain a colon.
        let lines = body.trim_matches('-').lines().filter(|line| !line.contains(':'));
        let der = BASE64
            .decode(lines.flat_map(str::split_whitespace).collect::<String>())
            .map_err(|_| StoreError::format(format!("the section {label} is not valid Base64")))?;
        sections.push((label, der));
    }
    Ok(sections)
}
