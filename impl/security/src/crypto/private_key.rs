//! Private keys, and the creation of signatures.

use std::fmt;

use p521::ecdsa::signature::Signer;
use ring::rand::SystemRandom;
use ring::signature::{self as ring_signature, EcdsaKeyPair, Ed25519KeyPair, KeyPair, RsaKeyPair};
use rsa::{BoxedUint, Pkcs1v15Sign, Pss};

use super::public_key::KeyType;
use super::{Algorithm, CryptoError, Curve, Hash, PublicKey, RsaUsage, with_digest};
use crate::der::{Reader, pad_zeros};

/// A private key.
pub(crate) struct PrivateKey {
    public: PublicKey,
    secret: Secret,
}

enum Secret {
    Rsa(RsaKeyPair),
    /// A key that ring rejects: above 4,096 bits, or with an unusual size or exponent.
    OtherRsa(rsa::PrivateKey),
    Ecdsa(EcdsaKeyPair),
    P521(p521::ecdsa::SigningKey),
    Ed25519(Ed25519KeyPair),
    Ed448(Box<ed448_goldilocks::SigningKey>),
}

impl PrivateKey {
    /// Parses a key in the format PKCS8. The public key is computed, because Java leaves it out.
    pub(crate) fn parse(der: &[u8]) -> Result<Self, CryptoError> {
        let mut info = Reader(der).sequence().ok_or(CryptoError::DamagedKey)?;
        let _version = info.number().ok_or(CryptoError::DamagedKey)?;
        let kind = KeyType::read(&mut info)?;
        let key = info.octets().ok_or(CryptoError::DamagedKey)?;
        match kind {
            KeyType::Rsa(usage) => return Self::rsa(&key, usage),
            KeyType::Ecdsa(curve) => Self::ecdsa(&key, curve),
            KeyType::Ed25519 => Self::ed25519(&key),
            KeyType::Ed448 => Self::ed448(&key),
        }
        .ok_or(CryptoError::DamagedKey)
    }

    /// Parses an `RSAPrivateKey` (RFC 8017).
    fn rsa(der: &[u8], usage: RsaUsage) -> Result<Self, CryptoError> {
        let mut numbers = Reader(der).sequence().ok_or(CryptoError::DamagedKey)?;
        let _version = numbers.number().ok_or(CryptoError::DamagedKey)?;
        let public = PublicKey::read_rsa(&mut numbers.clone(), usage);
        let public = public.ok_or(CryptoError::DamagedKey)?;
        public.check_size()?;
        let secret = RsaKeyPair::from_der(der).map(Secret::Rsa).ok().or_else(|| {
            let mut next = || numbers.unsigned().map(BoxedUint::from_be_slice_vartime);
            let (modulus, exponent, secret) = (next()?, next()?, next()?);
            let primes = vec![next()?, next()?];
            let key = rsa::PrivateKey::from_components(modulus, exponent, secret, primes);
            key.map(Secret::OtherRsa).ok()
        });
        Ok(Self { public, secret: secret.ok_or(CryptoError::DamagedKey)? })
    }

    /// Parses an `ECPrivateKey` (RFC 5915).
    fn ecdsa(der: &[u8], curve: Curve) -> Option<Self> {
        let mut fields = Reader(der).sequence()?;
        let _version = fields.number()?;
        let scalar = pad_zeros(&fields.octets()?, curve.bytes())?;
        macro_rules! key_and_point {
            ($curve:ident) => {{
                let key = $curve::ecdsa::SigningKey::from_slice(&scalar).ok()?;
                let point = key.verifying_key().to_sec1_point(false).as_bytes().to_vec();
                (key, point)
            }};
        }
        let (algorithm, point) = match curve {
            Curve::P256 => {
                (&ring_signature::ECDSA_P256_SHA256_ASN1_SIGNING, key_and_point!(p256).1)
            }
            Curve::P384 => {
                (&ring_signature::ECDSA_P384_SHA384_ASN1_SIGNING, key_and_point!(p384).1)
            }
            Curve::P521 => {
                let (key, point) = key_and_point!(p521);
                let public = PublicKey::Ecdsa(curve, point);
                return Some(Self { public, secret: Secret::P521(key) });
            }
        };
        let random = SystemRandom::new();
        let key =
            EcdsaKeyPair::from_private_key_and_public_key(algorithm, &scalar, &point, &random);
        Some(Self { public: PublicKey::Ecdsa(curve, point), secret: Secret::Ecdsa(key.ok()?) })
    }

    fn ed25519(der: &[u8]) -> Option<Self> {
        let key = Ed25519KeyPair::from_seed_unchecked(&Reader(der).octets()?).ok()?;
        let public = PublicKey::Ed25519(key.public_key().as_ref().to_vec());
        Some(Self { public, secret: Secret::Ed25519(key) })
    }

    fn ed448(der: &[u8]) -> Option<Self> {
        let key = ed448_goldilocks::SigningKey::try_from(&*Reader(der).octets()?).ok()?;
        let public = PublicKey::Ed448(key.verifying_key().to_bytes().to_vec());
        Some(Self { public, secret: Secret::Ed448(Box::new(key)) })
    }

    /// Returns whether both keys are a pair. Only one of two RSA keys may be limited in its usage.
    pub(crate) fn belongs_to(&self, public: &PublicKey) -> bool {
        match (&self.public, public) {
            (
                PublicKey::Rsa { modulus, exponent, .. },
                PublicKey::Rsa { modulus: other_modulus, exponent: other_exponent, .. },
            ) => (modulus, exponent) == (other_modulus, other_exponent),
            (own, other) => own == other,
        }
    }

    /// Signs a message. `algorithm` selects the padding of RSA; other keys have one algorithm.
    pub(crate) fn sign(&self, algorithm: Algorithm, message: &[u8]) -> Option<Vec<u8>> {
        match &self.secret {
            Secret::Rsa(key) => sign_rsa(key, algorithm, message),
            Secret::OtherRsa(key) => sign_other_rsa(key, algorithm, message),
            Secret::Ecdsa(key) => {
                Some(key.sign(&SystemRandom::new(), message).ok()?.as_ref().to_vec())
            }
            Secret::P521(key) => {
                let signature: p521::ecdsa::DerSignature = key.try_sign(message).ok()?;
                Some(signature.as_bytes().to_vec())
            }
            Secret::Ed25519(key) => Some(key.sign(message).as_ref().to_vec()),
            Secret::Ed448(key) => Some(key.sign_raw(message).to_bytes().to_vec()),
        }
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PrivateKey").finish_non_exhaustive()
    }
}

fn sign_rsa(key: &RsaKeyPair, algorithm: Algorithm, message: &[u8]) -> Option<Vec<u8>> {
    let padding: &dyn ring_signature::RsaEncoding = match algorithm {
        Algorithm::RsaPkcs1(Hash::Sha256) => &ring_signature::RSA_PKCS1_SHA256,
        Algorithm::RsaPkcs1(Hash::Sha384) => &ring_signature::RSA_PKCS1_SHA384,
        Algorithm::RsaPkcs1(Hash::Sha512) => &ring_signature::RSA_PKCS1_SHA512,
        Algorithm::RsaPss { hash: Hash::Sha256, .. } => &ring_signature::RSA_PSS_SHA256,
        Algorithm::RsaPss { hash: Hash::Sha384, .. } => &ring_signature::RSA_PSS_SHA384,
        Algorithm::RsaPss { hash: Hash::Sha512, .. } => &ring_signature::RSA_PSS_SHA512,
        _ => return None,
    };
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(padding, &SystemRandom::new(), message, &mut signature).ok()?;
    Some(signature)
}

/// With its feature `getrandom`, the crate blinds each operation against timing attacks.
fn sign_other_rsa(key: &rsa::PrivateKey, algorithm: Algorithm, message: &[u8]) -> Option<Vec<u8>> {
    match algorithm {
        Algorithm::RsaPkcs1(hash) => {
            key.sign(with_digest!(hash, D => Pkcs1v15Sign::new::<D>()), &hash.digest(message)).ok()
        }
        Algorithm::RsaPss { hash, salt_bytes } => with_digest!(hash, D => {
            key.sign(Pss::<D>::new_blinded_with_salt(salt_bytes), &hash.digest(message)).ok()
        }),
        _ => None,
    }
}
