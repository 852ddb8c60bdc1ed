//! The certificate chain of a private key.

use std::sync::Arc;

use rustls::pki_types::CertificateDer;

use super::KeyEntry;
use crate::certificate::{Certificate, describe_defect, parse, public_key, verify_signature};
use crate::crypto::{CryptoError, PrivateKey, PublicKey};

/// A private key with its certificates.
#[derive(Debug)]
pub(crate) struct Identity {
    pub(crate) key: Arc<PrivateKey>,
    /// The key of the first certificate.
    pub(crate) public_key: PublicKey,
    /// The certificate of the key, and then its issuers.
    pub(crate) chain: Vec<CertificateDer<'static>>,
}

/// Combines a private key with its certificate and all issuers of this certificate, in the order
/// that TLS requires. Other certificates are dropped.
pub(super) fn certify(entry: &KeyEntry) -> Result<Identity, String> {
    let key = PrivateKey::parse(&entry.pkcs8).map_err(|error| format!("The store has {error}"))?;
    let mut unused = Vec::new();
    for (at, der) in entry.certificates.iter().enumerate() {
        if !entry.certificates[..at].contains(der) {
            unused.push(parse(der).map_err(|error| {
                format!("A certificate of the key store {}", describe_defect(&error))
            })?);
        }
    }
    let own = unused.iter().enumerate().find_map(|(at, certificate)| {
        public_key(certificate).ok().filter(|own| key.belongs_to(own)).map(|own| (at, own))
    });
    let (at, public_key) =
        own.ok_or("The key store contains no certificate for its private key")?;
    let mut chain = vec![unused.remove(at)];
    // A cross-signed CA has several certificates, and each peer needs another one.
    let mut next = 0;
    while let Some(certificate) = chain.get(next) {
        let issuers: Vec<_> = unused.extract_if(.., |ca| has_issued(ca, certificate)).collect();
        chain.extend(issuers);
        next += 1;
    }
    let chain = chain.iter().map(|certificate| certificate.as_raw().to_vec().into()).collect();
    Ok(Identity { key: Arc::new(key), public_key, chain })
}

/// If the signature is weak or unsupported, the name decides: the peer may accept it.
fn has_issued(issuer: &Certificate<'_>, certificate: &Certificate<'_>) -> bool {
    issuer.subject().canonical() == certificate.issuer().canonical()
        && public_key(issuer).and_then(|key| verify_signature(certificate, &key))
            != Err(CryptoError::InvalidSignature)
}
