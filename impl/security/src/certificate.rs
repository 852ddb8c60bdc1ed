//! X.509 certificates.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, DnsName, ServerName};
use x509_parser::asn1_rs::Tag;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer;
use x509_parser::x509::AlgorithmIdentifier;

use crate::crypto::{Algorithm, CryptoError, PublicKey};
use crate::der::Reader;

/// Parses a certificate.
pub(crate) fn parse<'a>(
    der: &'a CertificateDer<'_>,
) -> Result<X509Certificate<'a>, CertificateError> {
    match X509Certificate::from_der(der) {
        Ok(([], certificate)) => Ok(certificate),
        _ => Err(CertificateError::BadEncoding),
    }
}

pub(crate) fn public_key(certificate: &X509Certificate<'_>) -> Result<PublicKey, CryptoError> {
    PublicKey::parse(certificate.public_key().raw)
}

/// Returns the algorithm by which a certificate was signed.
pub(crate) fn signature_algorithm(
    certificate: &X509Certificate<'_>,
) -> Result<Algorithm, CryptoError> {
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
    certificate: &X509Certificate<'_>,
    key: &PublicKey,
) -> Result<(), CryptoError> {
    let signed = certificate.tbs_certificate.as_ref();
    key.verify(signature_algorithm(certificate)?, signed, &certificate.signature_value.data)
}

/// Returns whether a certificate of a trust store can issue others. Certificates before version 3
/// cannot say so, and are trusted to.
pub(crate) fn can_issue(certificate: &X509Certificate<'_>) -> bool {
    let signs = certificate
        .key_usage()
        .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()));
    certificate.version().0 < 2 || certificate.is_ca() && signs
}

/// Returns the subject alternative names as text, such as `DNS:localhost`.
pub(crate) fn alternative_names(certificate: &X509Certificate<'_>) -> BTreeSet<String> {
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
    certificate: &X509Certificate<'_>,
    host: &ServerName<'_>,
) -> Result<(), CertificateError> {
    let names = general_names(certificate);
    let is_valid = match host {
        ServerName::IpAddress(host) => {
            let host = IpAddr::from(*host);
            names.iter().any(|name| matches!(name, GeneralName::IPAddress(bytes) if address(bytes) == Some(host)))
        }
        ServerName::DnsName(host) => {
            let dns = |name: &GeneralName<'_>| match name {
                GeneralName::DNSName(name) => Some(matches_host(name, host.as_ref())),
                _ => None,
            };
            let mut matches = names.iter().filter_map(dns).peekable();
            if matches.peek().is_some() {
                matches.any(|matches| matches)
            } else {
                // The last common name is the most specific one.
                let common_name = certificate.subject().iter_common_name().last();
                common_name
                    .and_then(|name| name.as_str().ok())
                    .is_some_and(|name| matches_host(name, host.as_ref()))
            }
        }
        _ => false,
    };
    if is_valid {
        return Ok(());
    }
    let mut presented: Vec<_> = alternative_names(certificate).into_iter().collect();
    if presented.is_empty() {
        presented.extend(
            certificate
                .subject()
                .iter_common_name()
                .filter_map(|name| name.as_str().ok())
                .map(|name| format!("CN={name}")),
        );
    }
    Err(CertificateError::NotValidForNameContext { expected: host.to_owned(), presented })
}

fn general_names<'a>(certificate: &'a X509Certificate<'a>) -> &'a [GeneralName<'a>] {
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
mod tests {
    use rustls::pki_types::pem::PemObject;

    use super::*;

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
