//! The certificates of this node, and the choice of one for a handshake.

use std::sync::Arc;

use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;

use super::protocols::Protocols;
use super::schemes::{HandshakeKey, needs_tls13};
use super::trust::is_self_issued;
use crate::certificate::{parse, signature_algorithm};
use crate::stores::{self, Identity};
use crate::{SettingError, Settings};

const LOCATION: &str = "ssl.keystore.location";

/// The private keys of a key store with their certificates.
#[derive(Debug, Default)]
pub(super) struct Keys(pub(super) Vec<Arc<CertifiedKey>>);

impl Keys {
    /// Loads the key store that the settings name, or returns `None` if there is none.
    pub(super) fn load(
        settings: &Settings,
        protocols: &Protocols,
    ) -> Result<Option<Self>, SettingError> {
        let Some(identities) = stores::load_keys(settings)? else { return Ok(None) };
        let types: Option<Vec<_>> =
            identities.iter().map(|one| needs_tls13(&one.public_key)).collect();
        if let Some(types) = types
            && !protocols.versions.contains(&&TLS13)
        {
            let rule = format!("A key of the type {} is not supported with TLS 1.2", types[0]);
            let way_out = "Add TLSv1.3, or use a key of the type RSA or EC.";
            return Err(settings.error("ssl.enabled.protocols", rule, way_out));
        }
        let certified = |identity: Identity| {
            warn_of_unusable_signatures(&identity, settings.source(LOCATION));
            let Identity { key, public_key, chain } = identity;
            Arc::new(CertifiedKey::new(chain, Arc::new(HandshakeKey { key, public_key })))
        };
        Ok(Some(Self(identities.into_iter().map(certified).collect())))
    }

    fn with_scheme(&self, schemes: &[SignatureScheme]) -> impl Iterator<Item = &Arc<CertifiedKey>> {
        self.0.iter().filter(|key| key.key.choose_scheme(schemes).is_some())
    }
}

/// Other programs may accept these signatures. That of a root is never verified.
fn warn_of_unusable_signatures(identity: &Identity, source: &str) {
    for certificate in identity.chain.iter().filter_map(|der| parse(der).ok()) {
        if !is_self_issued(&certificate)
            && let Err(error) = signature_algorithm(&certificate)
        {
            let subject = certificate.subject();
            tracing::warn!(
                "Nodes and tools reject the certificate {subject} in {source}. It has {error}"
            );
        }
    }
}

impl ResolvesServerCert for Keys {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        // If no key has a common signature scheme, the handshake fails with this reason only if it
        // has a key.
        self.with_scheme(hello.signature_schemes()).next().or(self.0.first()).cloned()
    }
}

impl ResolvesClientCert for Keys {
    /// Prefers a certificate that was issued by a CA of the server.
    fn resolve(
        &self,
        authorities: &[&[u8]],
        schemes: &[SignatureScheme],
    ) -> Option<Arc<CertifiedKey>> {
        let is_issued = |key: &&Arc<CertifiedKey>| {
            key.cert.iter().any(|der| {
                parse(der)
                    .is_ok_and(|certificate| authorities.contains(&certificate.issuer().der()))
            })
        };
        self.with_scheme(schemes)
            .find(is_issued)
            .or_else(|| self.with_scheme(schemes).next())
            .cloned()
    }

    fn has_certs(&self) -> bool {
        !self.0.is_empty()
    }
}
