//! X.509 certificates.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, DnsName, ServerName};
use rustls::{CertificateError, OtherError};
use x509_parser::asn1_rs::Tag;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, X509Extension};
use x509_parser::oid_registry::OID_X509_EXT_SUBJECT_ALT_NAME;
use x509_parser::prelude::FromDer;
use x509_parser::x509::AlgorithmIdentifier;

use crate::crypto::{Algorithm, CryptoError, PublicKey};
use crate::der::Reader;
use crate::name::Name;

/// The tag of `dNSName` in a `GeneralName`.
const DNS_NAME: Tag = Tag(2);

/// A certificate with its decoded names.
pub(crate) struct Certificate<'a> {
    /// Its names are not used: the parser ends them silently at a part that it cannot read.
    fields: X509Certificate<'a>,
    issuer: Name<'a>,
    subject: Name<'a>,
}

impl<'a> Certificate<'a> {
    pub(crate) fn issuer(&self) -> &Name<'a> {
        &self.issuer
    }

    pub(crate) fn subject(&self) -> &Name<'a> {
        &self.subject
    }

    /// Returns whether it names its holder (RFC 5280, section 4.1.2.6).
    fn has_holder(&self) -> bool {
        let alternatives = self.subject_alternative_name().ok().flatten();
        let replaces_subject =
            alternatives.is_some_and(|one| one.critical && !one.value.general_names.is_empty());
        replaces_subject || !self.subject.is_empty()
    }
}

impl<'a> Deref for Certificate<'a> {
    type Target = X509Certificate<'a>;

    fn deref(&self) -> &Self::Target {
        &self.fields
    }
}

/// Parses a certificate, which must have only the fields of its version.
pub(crate) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<Certificate<'a>, CertificateError> {
    let certificate = X509Certificate::from_der(der).ok().and_then(|(_, fields)| {
        let (issuer, subject) = read_names(der)?;
        Some(Certificate { fields, issuer, subject })
    });
    let certificate =
        certificate.filter(|one| !one.issuer.is_empty()).ok_or(CertificateError::BadEncoding)?;
    if !certificate.has_holder() {
        let reason =
            "has an empty subject, which requires a subjectAltName that is marked critical";
        return Err(rejection(reason.to_owned()));
    }
    Ok(certificate)
}

/// Describes an error of [`parse`]. The text completes "The certificate".
pub(crate) fn describe_defect(error: &CertificateError) -> String {
    match error {
        CertificateError::Other(reason) => reason.0.to_string(),
        _ => "is damaged".to_owned(),
    }
}

/// Returns an error whose text completes "The certificate".
pub(crate) fn rejection(reason: String) -> CertificateError {
    CertificateError::Other(OtherError(Arc::from(
        Box::<dyn std::error::Error + Send + Sync>::from(reason),
    )))
}

/// Returns the issuer and the subject, or `None` if the certificate has an unknown field.
fn read_names(der: &[u8]) -> Option<(Name<'_>, Name<'_>)> {
    let mut outer = Reader(der).only(Reader::sequence)?;
    let mut fields = outer.sequence()?;
    let (_algorithm, _signature) = (outer.raw()?, outer.only(Reader::raw)?);
    let version = 1 + u64::from(fields.explicit(0).map_or(Some(0), |it| it.only(Reader::number))?);
    let (_serial, _algorithm) = (fields.raw()?, fields.raw()?);
    let (issuer, _validity) = (fields.raw()?, fields.raw()?);
    let (subject, _key) = (fields.raw()?, fields.raw()?);
    if version >= 2 {
        let _unique_ids = (fields.explicit(1), fields.explicit(2));
    }
    if version == 3
        && let Some(extensions) = fields.explicit(3)
    {
        extensions.only(Reader::sequence)?;
    }
    if version > 3 || !fields.is_empty() {
        return None;
    }
    Some((Name::decode(issuer)?, Name::decode(subject)?))
}

pub(crate) fn public_key(certificate: &Certificate<'_>) -> Result<PublicKey, CryptoError> {
    PublicKey::parse(certificate.public_key().raw)
}

/// Returns the algorithm by which a certificate was signed.
pub(crate) fn signature_algorithm(certificate: &Certificate<'_>) -> Result<Algorithm, CryptoError> {
    let identifier = Reader(certificate.as_raw()).sequence().and_then(|mut fields| {
        let _signed = fields.raw()?;
        fields.algorithm()
    });
    // Only the identifier in the signed part is protected.
    let (inner, outer) = (&certificate.tbs_certificate.signature, &certificate.signature_algorithm);
    let is_signed = inner.algorithm == outer.algorithm && parameters(inner) == parameters(outer);
    let (oid, parameters) =
        identifier.filter(|_| is_signed).ok_or(CryptoError::InvalidSignature)?;
    Algorithm::parse(&oid, parameters)
}

/// Returns the parameters of an algorithm. As in Java, `NULL` is the same as none.
fn parameters<'a>(algorithm: &AlgorithmIdentifier<'a>) -> Option<&'a [u8]> {
    algorithm.parameters.as_ref().filter(|value| value.tag() != Tag::Null).map(|value| value.data)
}

/// Verifies that a key has signed a certificate.
pub(crate) fn verify_signature(
    certificate: &Certificate<'_>,
    key: &PublicKey,
) -> Result<(), CryptoError> {
    let signed = certificate.tbs_certificate.as_ref();
    key.verify(signature_algorithm(certificate)?, signed, &certificate.signature_value.data)
}

/// Returns whether a certificate of a trust store can issue others. Certificates before version 3
/// cannot say so, and are trusted to.
pub(crate) fn can_issue(certificate: &Certificate<'_>) -> bool {
    let signs = certificate
        .key_usage()
        .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()));
    certificate.version().0 < 2 || certificate.is_ca() && signs
}

/// Returns the subject alternative names as text, such as `DNS:localhost`.
pub(crate) fn alternative_names(certificate: &Certificate<'_>) -> BTreeSet<String> {
    general_names(certificate)
        .iter()
        .map(|name| match name {
            GeneralName::DNSName(name) => format!("DNS:{name}"),
            GeneralName::IPAddress(bytes) => match address(bytes) {
                Some(address) => format!("IP:{address}"),
                None => format!("IP:{bytes:?}"),
            },
            other => other.to_string(),
        })
        .collect()
}

/// Checks that a certificate is valid for the host name or address that a client has connected to.
/// The common name counts only if there is no alternative name of type DNS, and never for an
/// address.
pub(crate) fn check_host(
    certificate: &Certificate<'_>,
    host: &ServerName<'_>,
) -> Result<(), CertificateError> {
    // Names that cannot be read are not absent, so the common name does not replace them.
    let is_damaged = |one: &X509Extension<'_>| {
        one.oid == OID_X509_EXT_SUBJECT_ALT_NAME && one.parsed_extension().error().is_some()
    };
    if certificate.extensions().iter().any(is_damaged) {
        return Err(CertificateError::BadEncoding);
    }
    let (names, common_name) = (general_names(certificate), certificate.subject().common_name());
    let is_valid = match host {
        ServerName::IpAddress(host) => {
            let host = IpAddr::from(*host);
            names.iter().any(|name| matches!(name, GeneralName::IPAddress(bytes) if address(bytes) == Some(host)))
        }
        ServerName::DnsName(host) => {
            let dns = |name: &GeneralName<'_>| match name {
                GeneralName::DNSName(name) => Some(matches_host(name, host.as_ref())),
                GeneralName::Invalid(DNS_NAME, _) => Some(false),
                _ => None,
            };
            let mut matches = names.iter().filter_map(dns).peekable();
            if matches.peek().is_some() {
                matches.any(|matches| matches)
            } else {
                common_name.is_some_and(|name| matches_host(name, host.as_ref()))
            }
        }
        _ => false,
    };
    if is_valid {
        return Ok(());
    }
    let mut presented: Vec<_> = alternative_names(certificate).into_iter().collect();
    if presented.is_empty() {
        presented.extend(common_name.map(|name| format!("CN={name}")));
    }
    Err(CertificateError::NotValidForNameContext { expected: host.to_owned(), presented })
}

fn general_names<'a>(certificate: &'a Certificate<'a>) -> &'a [GeneralName<'a>] {
    match certificate.subject_alternative_name() {
        Ok(Some(names)) => &names.value.general_names,
        _ => &[],
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

/// Returns whether a name of a certificate can match a host. Name constraints rely on this.
pub(crate) fn is_host_pattern(name: &str) -> bool {
    DnsName::try_from(name.replace('*', "x")).is_ok()
}

/// Compares a host with a name of a certificate. Each label but the last can contain wildcards.
fn matches_host(name: &str, host: &str) -> bool {
    if !is_host_pattern(name) {
        return false;
    }
    let (name, host) = (
        name.trim_end_matches('.').to_ascii_lowercase(),
        host.trim_end_matches('.').to_ascii_lowercase(),
    );
    let (mut labels, mut host_labels) = (name.rsplit('.'), host.rsplit('.'));
    name.split('.').count() == host.split('.').count()
        && labels.next() == host_labels.next()
        && labels.zip(host_labels).all(|(pattern, label)| matches_label(pattern, label))
}

fn matches_label(pattern: &str, label: &str) -> bool {
    let Some((start, end)) = pattern.rsplit_once('*') else { return pattern == label };
    let mut parts = start.split('*');
    let rest = parts.next().and_then(|first| label.strip_prefix(first));
    rest.and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some_and(|rest| rest.ends_with(end))
}

#[cfg(test)]
pub(crate) mod tests {
    use rustls::pki_types::pem::PemObject;

    use super::*;
    use crate::der::encode;

    #[test]
    fn the_parameters_of_a_signature_must_be_those_in_the_signed_part() {
        // RSASSA-PSS, whose last parameter is the length of the salt.
        let pem = include_bytes!("../tests/data/matrix/by-RSA-4.pem");
        let mut der = CertificateDer::from_pem_slice(pem).unwrap().to_vec();
        let algorithm = |der: &[u8]| signature_algorithm(&parse(&der.into()).unwrap());
        assert!(matches!(algorithm(&der), Ok(Algorithm::RsaPss { .. })));
        let mut fields = Reader(&der).sequence().unwrap();
        fields.raw().and_then(|_signed| fields.raw()).unwrap();
        let salt = der.len() - fields.0.len() - 1;
        der[salt] ^= 1;
        assert_eq!(algorithm(&der), Err(CryptoError::InvalidSignature));
    }

    /// Returns a certificate with these fields. Its signature is not valid.
    pub(crate) fn certificate(
        version: u8,
        subject: &[u8],
        more: &[u8],
        after: &[u8],
    ) -> CertificateDer<'static> {
        let der = CertificateDer::from_pem_slice(include_bytes!("../tests/data/node.crt")).unwrap();
        let mut outer = Reader(&der).sequence().unwrap();
        let mut fields = outer.sequence().unwrap();
        let [_, serial, algorithm, issuer, validity, _, key] =
            [(); 7].map(|()| fields.raw().unwrap());
        let version = encode(0xA0, &[&[2, 1, version - 1]]);
        let signed =
            encode(0x30, &[&version, serial, algorithm, issuer, validity, subject, key, more]);
        encode(0x30, &[&signed, outer.0, after]).into()
    }

    pub(crate) fn subject(tag: u8, common_name: &[u8], rest: &[u8]) -> Vec<u8> {
        let attribute = encode(0x30, &[&[6, 3, 0x55, 4, 3], &encode(tag, &[common_name])]);
        encode(0x30, &[&encode(0x31, &[&attribute]), rest])
    }

    /// Returns the extensions of a certificate with these critical alternative names.
    fn alternatives(names: &[u8]) -> Vec<u8> {
        let value = encode(4, &[&encode(0x30, &[names])]);
        let extension = encode(0x30, &[&[6, 3, 0x55, 0x1D, 0x11, 1, 1, 0xFF], &value]);
        encode(0xA3, &[&encode(0x30, &[&extension])])
    }

    #[test]
    fn a_certificate_has_a_holder_and_only_the_fields_of_its_version() {
        let (name, empty, none, null) =
            (&*subject(12, b"a", &[]), &[0x30, 0][..], &[][..], &[5, 0][..]);
        let names = &*alternatives(b"\x82\x01a");
        for (version, subject, more, after, is_valid) in [
            (3, name, names, none, true),
            (1, name, none, none, true),
            (3, empty, names, none, true),
            (3, empty, none, none, false),
            (3, empty, &alternatives(&[]), none, false),
            (9, name, none, none, false),
            (1, name, names, none, false),
            (2, name, names, none, false),
            (3, name, &[names, null].concat(), none, false),
            (3, name, names, null, false),
            (3, &subject(12, b"a", null), names, none, false),
        ] {
            let der = certificate(version, subject, more, after);
            assert_eq!(parse(&der).is_ok(), is_valid, "{version} {subject:?} {more:?} {after:?}");
        }
        let der = certificate(3, &subject(12, b"admin", &[0x31, 0]), none, none);
        assert_eq!(parse(&der).unwrap().subject().to_string(), ",CN=admin");
    }

    #[test]
    fn an_empty_subject_needs_critical_alternative_names() {
        let extension = encode(0x30, &[&[6, 3, 0x55, 0x1D, 0x11], b"\x04\x05\x30\x03\x82\x01a"]);
        let der = certificate(3, &[0x30, 0], &encode(0xA3, &[&encode(0x30, &[&extension])]), &[]);
        let reason = describe_defect(&parse(&der).err().unwrap());
        assert!(reason.contains("empty subject"), "{reason}");
    }

    #[test]
    fn the_common_name_does_not_replace_unreadable_host_names() {
        let is_valid = |more: &[u8]| {
            let der = certificate(3, &subject(20, b"host", &[]), more, &[]);
            check_host(&parse(&der).unwrap(), &ServerName::try_from("host").unwrap()).is_ok()
        };
        assert!(is_valid(&[]));
        assert!(!is_valid(&alternatives(b"\x82\x01\xff")));
        assert!(!is_valid(&alternatives(b"\x82\x05a")));
    }

    #[test]
    fn names_of_certificates_match_hosts() {
        for (name, host, expected) in [
            ("localhost", "localhost", true),
            ("Broker-1.Example.com", "broker-1.example.COM.", true),
            ("*.example.com", "broker-1.example.com", true),
            ("broker-*.example.com", "broker-1.example.com", true),
            ("broker-*.example.com", "broker-.example.com", true),
            ("*.example.com", "example.com", false),
            ("*.example.com", "a.b.example.com", false),
            ("a.*.com", "a.b.com", true),
            ("a*b*c.com", "a1b2c.com", true),
            ("a*b*c.com", "a1c.com", false),
            ("a.*", "a.com", false),
            ("*", "localhost", false),
            ("", "localhost", false),
            ("localhost..", "localhost", false),
            (&format!("{}.example.com", "*".repeat(64)), "a.example.com", false),
        ] {
            assert_eq!(matches_host(name, host), expected, "{name} and {host}");
        }
    }
}
