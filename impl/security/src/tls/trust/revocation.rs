//! Certificate revocation lists (RFC 5280, section 5) from the file `ssl.crl.location`.

use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use rustls::pki_types::UnixTime;
use x509_parser::extensions::{DistributionPointName, GeneralName, ParsedExtension};
use x509_parser::time::ASN1Time;

use crate::certificate::{Certificate, public_key};
use crate::crypto::Algorithm;
use crate::der::{Reader, trim_zeros};
use crate::name::{CanonicalName, Name};
use crate::stores::REVOCATION_LISTS;
use crate::tls::java_options::{CHECK_REVOCATION, is_true};
use crate::{SettingError, Settings, stores};

const ISSUING_DISTRIBUTION_POINT: &str = "2.5.29.28";
const DAMAGED: &str = "is damaged";
/// Maximum time by which the clock of a CA may be ahead, as in Java.
const MAX_SKEW_SECONDS: i128 = 15 * 60;
/// Minimum interval between two warnings about a list.
const WARNING_INTERVAL_SECONDS: u64 = 60;

/// Why the lists do not allow a certificate.
#[derive(Debug)]
pub(super) enum Refusal {
    Revoked,
    /// No current list covers it. The text completes "The certificate".
    Uncovered(String),
}

/// The revocation lists of all CAs.
#[derive(Debug)]
pub(super) struct Revocations {
    by_issuer: HashMap<CanonicalName, Vec<List>>,
    /// Whether a list must also cover each intermediate CA. The peer's certificate always needs
    /// one.
    covers_cas: bool,
    /// The key with the path of the file.
    source: String,
}

#[derive(Debug)]
struct List {
    signed: Vec<u8>,
    algorithm: Algorithm,
    signature: Vec<u8>,
    /// The public key that has verified the signature. A list can be too large to be verified in
    /// each handshake, and the key of an intermediate CA is not known earlier.
    verified_by: OnceLock<Vec<u8>>,
    /// `thisUpdate`. Times are in seconds since 1970.
    issued_at: i64,
    /// `nextUpdate`.
    expires_at: Option<i64>,
    /// The time of the last warning that the list is not current.
    warned_at: AtomicU64,
    scope: Scope,
    serial_numbers: HashSet<Vec<u8>>,
}

/// The certificates of its issuer for which a list is complete.
#[derive(Debug, Default)]
struct Scope {
    /// If there are any, a certificate must name one of them as its distribution point.
    points: Vec<Vec<u8>>,
    /// Whether it is only for CAs, or only for other certificates.
    is_for_cas: Option<bool>,
}

impl Revocations {
    /// Loads the lists that the settings name, or returns `None` if there are none.
    pub(super) fn load(settings: &Settings) -> Result<Option<Self>, SettingError> {
        let covers_cas = is_true(settings, CHECK_REVOCATION);
        let Some(lists) = stores::load_revocation_lists(settings)? else {
            if !covers_cas {
                return Ok(None);
            }
            let rule = "This Java option requires a check of revocations, but lists are not \
                        downloaded, and OCSP is not supported";
            let way_out = format!(
                "Set {REVOCATION_LISTS} to a file with the lists of all CAs. For an OAuth server, it \
                 is an option of the login module."
            );
            return Err(settings.error(CHECK_REVOCATION, rule, way_out));
        };
        let path = settings.get(REVOCATION_LISTS).unwrap_or_default();
        let source = format!("{}={path}", settings.source(REVOCATION_LISTS));
        let mut by_issuer = HashMap::<_, Vec<_>>::new();
        for der in &lists {
            let (issuer, list) = List::parse(der).map_err(|reason| {
                let way_out = "Use the complete lists that the CAs have signed.";
                settings.error(REVOCATION_LISTS, format!("A revocation list {reason}"), way_out)
            })?;
            list.warn_unless_current(&issuer, &source, UnixTime::now());
            by_issuer.entry(issuer.canonical()).or_default().push(list);
        }
        Ok(Some(Self { by_issuer, covers_cas, source }))
    }

    /// Checks a certificate that `issuer` has signed.
    pub(super) fn check(
        &self,
        certificate: &Certificate<'_>,
        issuer: &Certificate<'_>,
        is_peer: bool,
        now: UnixTime,
    ) -> Result<(), Refusal> {
        let is_usable = |list: &&List| may_sign_lists(issuer) && list.is_signed_by(issuer);
        let lists: Vec<_> = self.named_by(certificate).filter(is_usable).collect();
        if lists.iter().any(|list| list.contains(certificate)) {
            return Err(Refusal::Revoked);
        }
        let is_covered =
            |list: &&List| list.scope.covers(certificate) && list.why_not_current(now).is_none();
        if (is_peer || self.covers_cas) && !lists.iter().any(is_covered) {
            let cause = self.why_uncovered(certificate, issuer, &lists, now);
            return Err(Refusal::Uncovered(format!("may be revoked: {cause}")));
        }
        Ok(())
    }

    /// Describes why no list covers a certificate. `signed` has the usable lists of its issuer.
    fn why_uncovered(
        &self,
        certificate: &Certificate<'_>,
        issuer: &Certificate<'_>,
        signed: &[&List],
        now: UnixTime,
    ) -> String {
        let name = issuer.subject();
        if self.named_by(certificate).next().is_none() {
            return format!("{REVOCATION_LISTS} has no current list that {name} has signed");
        }
        let covering = signed.iter().filter(|list| list.scope.covers(certificate));
        let cause = if let Some(list) = covering.max_by_key(|list| list.issued_at) {
            list.warn_unless_current(name, &self.source, now);
            list.why_not_current(now).unwrap_or_default()
        } else if signed.iter().any(|list| list.scope.covers_kind(certificate)) {
            "has an issuing distribution point that the certificate does not name".to_owned()
        } else if !signed.is_empty() {
            let kind = if certificate.is_ca() { "end entities" } else { "CAs" };
            format!("is only for the certificates of {kind}")
        } else if may_sign_lists(issuer) {
            "has an invalid signature. It may be that of another CA with this name".to_owned()
        } else {
            "is not used, because the key usage of this CA lacks cRLSign".to_owned()
        };
        format!("the list of {name} in {REVOCATION_LISTS} {cause}")
    }

    /// Returns whether a list with the name of the certificate's issuer contains it.
    pub(super) fn contains(&self, certificate: &Certificate<'_>) -> bool {
        self.named_by(certificate).any(|list| list.contains(certificate))
    }

    fn named_by(&self, certificate: &Certificate<'_>) -> impl Iterator<Item = &List> {
        self.by_issuer.get(&certificate.issuer().canonical()).into_iter().flatten()
    }
}

impl List {
    /// Returns a list and its issuer. The error completes "A revocation list".
    fn parse(der: &[u8]) -> Result<(Name<'_>, Self), String> {
        let mut outer = Reader(der).only(Reader::sequence).ok_or(DAMAGED)?;
        let signed = outer.raw().ok_or(DAMAGED)?;
        let (oid, parameters) = outer.algorithm().ok_or(DAMAGED)?;
        let algorithm = Algorithm::parse(&oid, parameters).map_err(|it| format!("has {it}"))?;
        let signature = outer.only(Reader::bit_string).ok_or(DAMAGED)?.to_vec();

        let mut fields = Reader(signed).sequence().ok_or(DAMAGED)?;
        let (_version, _algorithm) = (fields.number(), fields.raw());
        let issuer = fields.raw().and_then(Name::decode).ok_or(DAMAGED)?;
        let (issued_at, expires_at) = (fields.time().ok_or(DAMAGED)?, fields.time());
        let mut serial_numbers = HashSet::new();
        let mut entries = fields.sequence().unwrap_or(Reader(&[]));
        while !entries.is_empty() {
            let number = entries.sequence().and_then(|mut entry| entry.unsigned());
            serial_numbers.insert(number.ok_or(DAMAGED)?.to_vec());
        }
        let scope = fields.explicit(0).map_or(Ok(Scope::default()), Scope::from_extensions)?;
        if !fields.is_empty() {
            return Err(DAMAGED.to_owned());
        }
        let list = Self {
            signed: signed.to_vec(),
            algorithm,
            signature,
            verified_by: OnceLock::new(),
            issued_at,
            expires_at,
            warned_at: AtomicU64::new(0),
            scope,
            serial_numbers,
        };
        Ok((issuer, list))
    }

    fn is_signed_by(&self, ca: &Certificate<'_>) -> bool {
        let key = ca.public_key().raw;
        if self.verified_by.get().is_none() {
            let verified = public_key(ca)
                .and_then(|key| key.verify(self.algorithm, &self.signed, &self.signature));
            if verified.is_ok() {
                self.verified_by.get_or_init(|| key.to_vec());
            }
        }
        self.verified_by.get().is_some_and(|signer| signer == key)
    }

    fn contains(&self, certificate: &Certificate<'_>) -> bool {
        self.serial_numbers.contains(trim_zeros(certificate.raw_serial()))
    }

    /// Returns a text that completes "The list", or `None` if the list is current.
    fn why_not_current(&self, now: UnixTime) -> Option<String> {
        let now = i128::from(now.as_secs());
        if i128::from(self.issued_at) > now + MAX_SKEW_SECONDS {
            return Some(format!("is not valid yet: its thisUpdate is {}", date(self.issued_at)));
        }
        let end = self.expires_at.filter(|end| i128::from(*end) < now)?;
        Some(format!("has expired: its nextUpdate was {}", date(end)))
    }

    fn warn_unless_current(&self, issuer: &Name<'_>, source: &str, now: UnixTime) {
        if let Some(cause) = self.why_not_current(now)
            && self.claim_warning(now.as_secs())
        {
            tracing::warn!(
                "The revocation list of {issuer} in {source} {cause}. Without a current one, the \
                 certificates of this CA are rejected. Write a current list into the file, then \
                 set ssl.crl.location again for each listener, or restart"
            );
        }
    }

    /// Returns whether a warning is due, and if so, starts the next interval.
    fn claim_warning(&self, now: u64) -> bool {
        let last = self.warned_at.load(Ordering::Relaxed);
        now.abs_diff(last) >= WARNING_INTERVAL_SECONDS
            && self.warned_at.swap(now, Ordering::Relaxed) == last
    }
}

fn may_sign_lists(ca: &Certificate<'_>) -> bool {
    ca.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.crl_sign()))
}

fn date(seconds: i64) -> String {
    ASN1Time::from_timestamp(seconds).map_or_else(|_| seconds.to_string(), |time| time.to_string())
}

impl Scope {
    fn from_extensions(field: Reader<'_>) -> Result<Self, String> {
        let mut extensions = field.only(Reader::sequence).ok_or(DAMAGED)?;
        let mut scope = Self::default();
        while !extensions.is_empty() {
            let mut fields = extensions.sequence().ok_or(DAMAGED)?;
            let (oid, is_critical) = (fields.oid().ok_or(DAMAGED)?, fields.boolean());
            if oid == ISSUING_DISTRIBUTION_POINT {
                let parsed = fields.octets().and_then(|value| Self::parse(&value));
                scope = parsed.ok_or("is only for some reasons, or also for other CAs")?;
            } else if is_critical == Some(true) {
                return Err(format!("has the critical extension {oid}, which is not supported"));
            }
        }
        Ok(scope)
    }

    /// Parses an `IssuingDistributionPoint`. Returns `None` for other restrictions than these.
    fn parse(der: &[u8]) -> Option<Self> {
        let mut fields = Reader(der).only(Reader::sequence)?;
        let mut names = fields.explicit(0).map_or(Some(Reader(&[])), |mut it| it.explicit(0))?;
        let mut scope = Self::default();
        while !names.is_empty() {
            scope.points.push(names.tagged()?.1.to_vec());
        }
        for (field, is_for_cas) in [(1, false), (2, true)] {
            if fields.explicit(field).is_some_and(|flag| flag.0 != [0]) {
                scope.is_for_cas = Some(is_for_cas);
            }
        }
        fields.is_empty().then_some(scope)
    }

    fn covers_kind(&self, certificate: &Certificate<'_>) -> bool {
        self.is_for_cas.is_none_or(|is_for_cas| is_for_cas == certificate.is_ca())
    }

    fn covers(&self, certificate: &Certificate<'_>) -> bool {
        let is_named = |point: &[u8]| self.points.iter().any(|own| own == point);
        self.covers_kind(certificate)
            && (self.points.is_empty()
                || distribution_points(certificate).into_iter().any(is_named))
    }
}

/// Returns the URLs and directory names at which the CA publishes the lists for a certificate.
fn distribution_points<'a>(certificate: &'a Certificate<'_>) -> Vec<&'a [u8]> {
    let mut found = Vec::new();
    for extension in certificate.extensions() {
        let ParsedExtension::CRLDistributionPoints(points) = extension.parsed_extension() else {
            continue;
        };
        for point in points.iter() {
            let Some(DistributionPointName::FullName(names)) = &point.distribution_point else {
                continue;
            };
            found.extend(names.iter().filter_map(|name| match name {
                GeneralName::URI(url) => Some(url.as_bytes()),
                GeneralName::DirectoryName(name) => Some(name.as_raw()),
                _ => None,
            }));
        }
    }
    found
}

/// Parses arbitrary bytes as a list.
#[cfg(any(test, fuzzing))]
pub(super) fn fuzz(der: &[u8]) {
    let _ = List::parse(der).map(|(issuer, _)| issuer.to_string());
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject;

    use super::*;
    use crate::certificate::parse;
    use crate::certificate::tests::{certificate, subject};
    use crate::der::encode;

    const NODE: &[u8] = include_bytes!("../../../tests/data/node.crt");
    /// Bits of a CA's key usage.
    const KEY_CERT_SIGN: u8 = 4;
    const CRL_SIGN: u8 = 2;
    /// The times of all lists: the first two days of 2020.
    const THIS_UPDATE: u64 = 1_577_836_800;
    const NEXT_UPDATE: u64 = THIS_UPDATE + 86_400;

    /// Returns a list that ends with these fields. Its signature is not valid.
    fn list(fields: &[u8]) -> List {
        let ed25519 = encode(0x30, &[&[6, 3, 0x2B, 0x65, 0x70]]);
        let times = b"\x17\x0d200101000000Z\x17\x0d200102000000Z";
        let signed = encode(0x30, &[&[2, 1, 1], &ed25519, &[0x30, 0], times, fields]);
        List::parse(&encode(0x30, &[&signed, &ed25519, &[3, 1, 0]])).unwrap().1
    }

    /// Returns why a list that counts as signed by a CA does not cover a certificate.
    fn cause(list: List, key_usage: u8, now: u64) -> Option<String> {
        let extension = encode(0x30, &[&[6, 3, 0x55, 0x1D, 0x0F], &[4, 4, 3, 2, 1, key_usage]]);
        let extensions = encode(0xA3, &[&encode(0x30, &[&extension])]);
        let ca = certificate(3, &subject(12, b"ca", &[]), &extensions, &[]);
        let node = CertificateDer::from_pem_slice(NODE).unwrap();
        let (node, ca) = (parse(&node).unwrap(), parse(&ca).unwrap());
        list.verified_by.set(ca.public_key().raw.to_vec()).unwrap();
        let by_issuer = HashMap::from([(node.issuer().canonical(), vec![list])]);
        let lists = Revocations { by_issuer, covers_cas: false, source: String::new() };
        let now = UnixTime::since_unix_epoch(Duration::from_secs(now));
        lists.check(&node, &ca, true, now).err().map(|refusal| format!("{refusal:?}"))
    }

    #[test]
    fn an_unusable_list_is_reported_with_its_cause() {
        let with_scope = |fields: &[u8]| {
            let value = encode(4, &[&encode(0x30, &[fields])]);
            let extension = encode(0x30, &[&[6, 3, 0x55, 0x1D, 0x1C], &value]);
            list(&encode(0xA0, &[&encode(0x30, &[&extension])]))
        };
        for now in [THIS_UPDATE - 900, NEXT_UPDATE] {
            assert_eq!(cause(list(&[]), CRL_SIGN, now), None);
        }
        for (list, key_usage, now, expected) in [
            (list(&[]), CRL_SIGN, THIS_UPDATE - 901, "its thisUpdate is Jan  1 00:00:00 2020"),
            (list(&[]), CRL_SIGN, NEXT_UPDATE + 1, "its nextUpdate was Jan  2 00:00:00 2020"),
            (list(&[]), KEY_CERT_SIGN, THIS_UPDATE, "lacks cRLSign"),
            (with_scope(b"\xA0\x05\xA0\x03\x86\x01a"), CRL_SIGN, THIS_UPDATE, "distribution point"),
            (
                with_scope(b"\x82\x01\xFF"),
                CRL_SIGN,
                THIS_UPDATE,
                "only for the certificates of CAs",
            ),
        ] {
            let cause = cause(list, key_usage, now).unwrap();
            assert!(cause.contains(expected), "{cause}");
        }
    }

    #[test]
    fn a_list_causes_one_warning_a_minute() {
        let list = list(&[]);
        let due = [0, 0, 59, 60, 61].map(|seconds| list.claim_warning(NEXT_UPDATE + seconds));
        assert_eq!(due, [true, false, false, true, false]);
    }

    #[test]
    fn a_serial_number_with_its_top_bit_set_is_found() {
        let revoked = [2, 3, 0, 0x80, 1];
        let entry = encode(0x30, &[&revoked, b"\x17\x0d200101000000Z"]);
        let list = list(&encode(0x30, &[&entry]));
        let node = CertificateDer::from_pem_slice(NODE).unwrap();
        let mut outer = Reader(&node).sequence().unwrap();
        let mut fields = outer.sequence().unwrap();
        let [version, _serial] = [(); 2].map(|()| fields.raw().unwrap());
        for (serial, expected) in [(revoked, true), ([2, 3, 0, 0x80, 2], false)] {
            let der = encode(0x30, &[&encode(0x30, &[version, &serial, fields.0]), outer.0]);
            assert_eq!(list.contains(&parse(&der.into()).unwrap()), expected);
        }
    }
}
