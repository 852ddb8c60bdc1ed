//! Certificate revocation lists (RFC 5280, section 5) from the file `ssl.crl.location`.

use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;

use rustls::pki_types::UnixTime;
use x509_parser::extensions::{DistributionPointName, GeneralName, ParsedExtension};

use crate::certificate::{Certificate, public_key};
use crate::crypto::Algorithm;
use crate::der::{Reader, trim_zeros};
use crate::name::{CanonicalName, Name};
use crate::stores::REVOCATION_LISTS;
use crate::tls::java_options::{CHECK_REVOCATION, is_true};
use crate::{SettingError, Settings, stores};

const ISSUING_DISTRIBUTION_POINT: &str = "2.5.29.28";
const DAMAGED: &str = "is damaged";

/// The revocation lists of all CAs.
#[derive(Debug)]
pub(super) struct Revocations {
    by_issuer: HashMap<CanonicalName, Vec<List>>,
    /// Whether a list must also cover each intermediate CA. The peer's certificate always needs
    /// one.
    covers_cas: bool,
}

#[derive(Debug)]
struct List {
    signed: Vec<u8>,
    algorithm: Algorithm,
    signature: Vec<u8>,
    /// The public key that has verified the signature. A list can be too large to be verified in
    /// each handshake, and the key of an intermediate CA is not known earlier.
    verified_by: OnceLock<Vec<u8>>,
    /// In seconds since 1970.
    expires_at: Option<i64>,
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
        let mut by_issuer = HashMap::<_, Vec<_>>::new();
        for der in &lists {
            let (issuer, list) = List::parse(der).map_err(|reason| {
                let way_out = "Use the complete lists that the CAs have signed.";
                settings.error(REVOCATION_LISTS, format!("A revocation list {reason}"), way_out)
            })?;
            if list.has_expired(UnixTime::now()) {
                let source = settings.source(REVOCATION_LISTS);
                tracing::warn!(
                    "The revocation list of {issuer} in {source} has expired. Without a current \
                     one, the certificates of this CA are rejected"
                );
            }
            by_issuer.entry(issuer.canonical()).or_default().push(list);
        }
        Ok(Some(Self { by_issuer, covers_cas }))
    }

    /// Checks a certificate that `issuer` has signed. The error completes "The certificate".
    pub(super) fn check(
        &self,
        certificate: &Certificate<'_>,
        issuer: &Certificate<'_>,
        is_peer: bool,
        now: UnixTime,
    ) -> Result<(), String> {
        let lists: Vec<_> =
            self.named_by(certificate).filter(|it| it.is_signed_by(issuer)).collect();
        if lists.iter().any(|list| list.contains(certificate)) {
            return Err("is revoked".to_owned());
        }
        let is_covered = |list: &&List| list.scope.covers(certificate) && !list.has_expired(now);
        if (is_peer || self.covers_cas) && !lists.iter().any(is_covered) {
            let issuer = issuer.subject();
            return Err(format!(
                "may be revoked: {REVOCATION_LISTS} has no current list that {issuer} has signed"
            ));
        }
        Ok(())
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
        let (_issued_at, expires_at) = (fields.time().ok_or(DAMAGED)?, fields.time());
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
        let (signed, verified_by) = (signed.to_vec(), OnceLock::new());
        let list =
            Self { signed, algorithm, signature, verified_by, expires_at, scope, serial_numbers };
        Ok((issuer, list))
    }

    fn is_signed_by(&self, ca: &Certificate<'_>) -> bool {
        if !ca.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.crl_sign())) {
            return false;
        }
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

    fn has_expired(&self, now: UnixTime) -> bool {
        self.expires_at.is_some_and(|end| i128::from(end) < i128::from(now.as_secs()))
    }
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

    fn covers(&self, certificate: &Certificate<'_>) -> bool {
        let is_named = |point: &[u8]| self.points.iter().any(|own| own == point);
        self.is_for_cas.is_none_or(|is_for_cas| is_for_cas == certificate.is_ca())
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
