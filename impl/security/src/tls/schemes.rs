//! The signatures of handshakes.

use std::sync::Arc;

use rustls::sign::{Signer, SigningKey};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};

use crate::crypto::{Algorithm, Hash, PrivateKey, PublicKey, RsaUsage};

/// `rsa_pss_pss_sha256`, for keys of the type RSASSA-PSS. rustls has no names for these schemes.
const PSS_KEY_SHA256: SignatureScheme = SignatureScheme::Unknown(0x0809);
const PSS_KEY_SHA384: SignatureScheme = SignatureScheme::Unknown(0x080A);
const PSS_KEY_SHA512: SignatureScheme = SignatureScheme::Unknown(0x080B);

/// Returns the supported schemes in the order of preference.
pub(super) fn all() -> [(SignatureScheme, Algorithm); 14] {
    [
        (SignatureScheme::ECDSA_NISTP256_SHA256, Algorithm::Ecdsa(Hash::Sha256)),
        (SignatureScheme::ECDSA_NISTP384_SHA384, Algorithm::Ecdsa(Hash::Sha384)),
        (SignatureScheme::ECDSA_NISTP521_SHA512, Algorithm::Ecdsa(Hash::Sha512)),
        (SignatureScheme::ED25519, Algorithm::Ed25519),
        (SignatureScheme::ED448, Algorithm::Ed448),
        (SignatureScheme::RSA_PSS_SHA512, Algorithm::pss(Hash::Sha512)),
        (SignatureScheme::RSA_PSS_SHA384, Algorithm::pss(Hash::Sha384)),
        (SignatureScheme::RSA_PSS_SHA256, Algorithm::pss(Hash::Sha256)),
        (PSS_KEY_SHA512, Algorithm::pss(Hash::Sha512)),
        (PSS_KEY_SHA384, Algorithm::pss(Hash::Sha384)),
        (PSS_KEY_SHA256, Algorithm::pss(Hash::Sha256)),
        (SignatureScheme::RSA_PKCS1_SHA512, Algorithm::RsaPkcs1(Hash::Sha512)),
        (SignatureScheme::RSA_PKCS1_SHA384, Algorithm::RsaPkcs1(Hash::Sha384)),
        (SignatureScheme::RSA_PKCS1_SHA256, Algorithm::RsaPkcs1(Hash::Sha256)),
    ]
}

/// Returns whether a key signs by a scheme. TLS 1.2 also allows other digests for a curve.
pub(super) fn fits(key: &PublicKey, scheme: SignatureScheme, algorithm: Algorithm) -> bool {
    match key {
        PublicKey::Rsa { usage, .. } => {
            let is_for_pss_keys =
                [PSS_KEY_SHA256, PSS_KEY_SHA384, PSS_KEY_SHA512].contains(&scheme);
            usage.allows(algorithm) && is_for_pss_keys == (*usage != RsaUsage::Any)
        }
        PublicKey::Ecdsa(curve, _) => algorithm == Algorithm::Ecdsa(curve.hash()),
        PublicKey::Ed25519(_) => algorithm == Algorithm::Ed25519,
        PublicKey::Ed448(_) => algorithm == Algorithm::Ed448,
    }
}

/// Returns the name of a key's type if rustls can sign with it only in TLS 1.3.
pub(super) fn needs_tls13(key: &PublicKey) -> Option<&'static str> {
    match key {
        PublicKey::Rsa { usage: RsaUsage::Pss(_), .. } => Some("RSASSA-PSS"),
        PublicKey::Ed448(_) => Some("Ed448"),
        _ => None,
    }
}

/// A private key as rustls uses it.
#[derive(Debug)]
pub(super) struct HandshakeKey {
    pub(super) key: Arc<PrivateKey>,
    /// The key in the certificate, which determines the schemes.
    pub(super) public_key: PublicKey,
}

impl SigningKey for HandshakeKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        let (scheme, algorithm) = all().into_iter().find(|(scheme, algorithm)| {
            offered.contains(scheme) && fits(&self.public_key, *scheme, *algorithm)
        })?;
        Some(Box::new(HandshakeSigner { key: self.key.clone(), scheme, algorithm }))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        match self.public_key {
            PublicKey::Rsa { .. } => SignatureAlgorithm::RSA,
            PublicKey::Ecdsa(..) => SignatureAlgorithm::ECDSA,
            PublicKey::Ed25519(_) => SignatureAlgorithm::ED25519,
            PublicKey::Ed448(_) => SignatureAlgorithm::ED448,
        }
    }
}

#[derive(Debug)]
struct HandshakeSigner {
    key: Arc<PrivateKey>,
    scheme: SignatureScheme,
    algorithm: Algorithm,
}

impl Signer for HandshakeSigner {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature = self.key.sign(self.algorithm, message);
        signature.ok_or_else(|| Error::General("cannot sign with the private key".to_owned()))
    }

    fn scheme(&self) -> SignatureScheme {
        self.scheme
    }
}
