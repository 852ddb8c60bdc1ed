//! Public keys, and the verification of signatures.

use std::ops::RangeInclusive;

use p521::ecdsa::signature::hazmat::PrehashVerifier;
use ring::signature::{self as ring_signature, RsaPublicKeyComponents, UnparsedPublicKey};
use rsa::{BoxedUint, Pkcs1v15Sign, Pss};

use super::algorithm::pss_parameters;
use super::{Algorithm, CryptoError, ED448, ED25519, Hash, RSA_PSS, with_digest};
use crate::der::Reader;

/// The sizes of RSA keys. Java has the same maximum.
const RSA_BITS: RangeInclusive<usize> = 2048..=16384;
/// Maximum size of an RSA key with which ring verifies.
const MAX_RING_RSA_BITS: usize = 8192;

/// A public key. Numbers are big-endian, without leading zeros.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PublicKey {
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
        usage: RsaUsage,
    },
    /// The uncompressed point.
    Ecdsa(Curve, Vec<u8>),
    Ed25519(Vec<u8>),
    Ed448(Vec<u8>),
}

/// The signatures for which an RSA key is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RsaUsage {
    Any,
    /// Only RSASSA-PSS, and only with this digest if there is one.
    Pss(Option<Hash>),
}

/// An elliptic curve for ECDSA.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Curve {
    P256,
    P384,
    P521,
}

impl Curve {
    /// Returns the length of a coordinate and of a private key.
    pub(crate) fn bytes(self) -> usize {
        match self {
            Self::P256 => 32,
            Self::P384 => 48,
            Self::P521 => 66,
        }
    }

    /// Returns the digest that TLS 1.3 and tokens combine with the curve.
    pub(crate) fn hash(self) -> Hash {
        match self {
            Self::P256 => Hash::Sha256,
            Self::P384 => Hash::Sha384,
            Self::P521 => Hash::Sha512,
        }
    }
}

/// The type of a public or private key.
pub(super) enum KeyType {
    Rsa(RsaUsage),
    Ecdsa(Curve),
    Ed25519,
    Ed448,
}

impl KeyType {
    /// Reads the identifier of a key's algorithm.
    pub(super) fn read(key: &mut Reader<'_>) -> Result<Self, CryptoError> {
        let unsupported = |name: &str| Err(CryptoError::UnsupportedKey(name.to_owned()));
        let (oid, mut parameters) = key.algorithm().ok_or(CryptoError::DamagedKey)?;
        match oid.as_str() {
            "1.2.840.113549.1.1.1" => Ok(Self::Rsa(RsaUsage::Any)),
            RSA_PSS if parameters.clone().sequence().is_none() => {
                Ok(Self::Rsa(RsaUsage::Pss(None)))
            }
            RSA_PSS => Ok(Self::Rsa(RsaUsage::Pss(Some(pss_parameters(parameters)?.0)))),
            "1.2.840.10045.2.1" => match parameters.oid().as_deref() {
                Some("1.2.840.10045.3.1.7") => Ok(Self::Ecdsa(Curve::P256)),
                Some("1.3.132.0.34") => Ok(Self::Ecdsa(Curve::P384)),
                Some("1.3.132.0.35") => Ok(Self::Ecdsa(Curve::P521)),
                Some("1.3.132.0.10") => unsupported("a key on the curve secp256k1"),
                Some(curve) => unsupported(&format!("a key on the curve {curve}")),
                None => unsupported("a key on a curve without a name"),
            },
            ED25519 => Ok(Self::Ed25519),
            ED448 => Ok(Self::Ed448),
            "1.2.840.10040.4.1" => unsupported("a DSA key"),
            _ => unsupported(&format!("a key of the type {oid}")),
        }
    }
}

impl PublicKey {
    /// Parses a `SubjectPublicKeyInfo`.
    pub(crate) fn parse(der: &[u8]) -> Result<Self, CryptoError> {
        let mut info = Reader(der).sequence().ok_or(CryptoError::DamagedKey)?;
        let kind = KeyType::read(&mut info)?;
        let bits = info.bit_string().ok_or(CryptoError::DamagedKey)?;
        match kind {
            KeyType::Rsa(usage) => {
                let key =
                    Reader(bits).sequence().and_then(|mut key| Self::read_rsa(&mut key, usage));
                key.ok_or(CryptoError::DamagedKey)
            }
            KeyType::Ecdsa(_) if bits.first() != Some(&4) => {
                Err(CryptoError::UnsupportedKey("a key with a compressed point".to_owned()))
            }
            KeyType::Ecdsa(curve) => Ok(Self::Ecdsa(curve, bits.to_vec())),
            KeyType::Ed25519 => Ok(Self::Ed25519(bits.to_vec())),
            KeyType::Ed448 => Ok(Self::Ed448(bits.to_vec())),
        }
    }

    pub(super) fn read_rsa(numbers: &mut Reader<'_>, usage: RsaUsage) -> Option<Self> {
        let (modulus, exponent) = (numbers.unsigned()?.to_vec(), numbers.unsigned()?.to_vec());
        Some(Self::Rsa { modulus, exponent, usage })
    }

    /// Rejects RSA keys that are too small or too large.
    pub(crate) fn check_size(&self) -> Result<(), CryptoError> {
        let Self::Rsa { modulus, .. } = self else { return Ok(()) };
        match bits(modulus) {
            bits if RSA_BITS.contains(&bits) => Ok(()),
            bits if bits < *RSA_BITS.start() => Err(CryptoError::WeakKey(bits)),
            bits => Err(CryptoError::UnsupportedKey(format!("an RSA key of {bits} bits"))),
        }
    }

    pub(crate) fn verify(
        &self,
        algorithm: Algorithm,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), CryptoError> {
        self.check_size()?;
        let is_valid = match (self, algorithm) {
            (Self::Rsa { modulus, exponent, usage }, _) if usage.allows(algorithm) => {
                verify_rsa(modulus, exponent, algorithm, message, signature)
            }
            (Self::Ecdsa(curve, point), _) => {
                verify_ecdsa(*curve, point, algorithm, message, signature)
            }
            (Self::Ed25519(key), Algorithm::Ed25519) => {
                let key = UnparsedPublicKey::new(&ring_signature::ED25519, key);
                key.verify(message, signature).is_ok()
            }
            (Self::Ed448(key), Algorithm::Ed448) => verify_ed448(key, message, signature).is_some(),
            _ => false,
        };
        is_valid.then_some(()).ok_or(CryptoError::InvalidSignature)
    }
}

impl RsaUsage {
    pub(crate) fn allows(self, algorithm: Algorithm) -> bool {
        match (self, algorithm) {
            (Self::Any, Algorithm::RsaPkcs1(_) | Algorithm::RsaPss { .. }) => true,
            (Self::Pss(only), Algorithm::RsaPss { hash, .. }) => {
                only.is_none_or(|only| only == hash)
            }
            _ => false,
        }
    }
}

fn bits(number: &[u8]) -> usize {
    number.first().map_or(0, |first| number.len() * 8 - first.leading_zeros() as usize)
}

fn verify_rsa(n: &[u8], e: &[u8], algorithm: Algorithm, message: &[u8], signature: &[u8]) -> bool {
    let of_ring = [
        (Algorithm::RsaPkcs1(Hash::Sha256), &ring_signature::RSA_PKCS1_2048_8192_SHA256),
        (Algorithm::RsaPkcs1(Hash::Sha384), &ring_signature::RSA_PKCS1_2048_8192_SHA384),
        (Algorithm::RsaPkcs1(Hash::Sha512), &ring_signature::RSA_PKCS1_2048_8192_SHA512),
        (Algorithm::pss(Hash::Sha256), &ring_signature::RSA_PSS_2048_8192_SHA256),
        (Algorithm::pss(Hash::Sha384), &ring_signature::RSA_PSS_2048_8192_SHA384),
        (Algorithm::pss(Hash::Sha512), &ring_signature::RSA_PSS_2048_8192_SHA512),
    ];
    if let Some((_, parameters)) = of_ring.iter().find(|(known, _)| *known == algorithm)
        && bits(n) <= MAX_RING_RSA_BITS
    {
        return RsaPublicKeyComponents { n, e }.verify(parameters, message, signature).is_ok();
    }
    let (n, e) = (BoxedUint::from_be_slice_vartime(n), BoxedUint::from_be_slice_vartime(e));
    let Ok(key) = rsa::PublicKey::new_with_size_limits(n, e, RSA_BITS) else { return false };
    match algorithm {
        Algorithm::RsaPkcs1(hash) => {
            let padding = with_digest!(hash, D => Pkcs1v15Sign::new::<D>());
            key.verify(padding, &hash.digest(message), signature).is_ok()
        }
        Algorithm::RsaPss { hash, salt_bytes } => with_digest!(hash, D => {
            key.verify(Pss::<D>::new_with_salt(salt_bytes), &hash.digest(message), signature).is_ok()
        }),
        _ => false,
    }
}

fn verify_ecdsa(
    curve: Curve,
    point: &[u8],
    algorithm: Algorithm,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let (hash, is_der) = match algorithm {
        Algorithm::Ecdsa(hash) => (hash, true),
        Algorithm::EcdsaFixed(hash) if hash == curve.hash() => (hash, false),
        _ => return false,
    };
    macro_rules! verify_with {
        ($curve:ident) => {{
            use $curve::ecdsa::{Signature, VerifyingKey};
            let parse = if is_der { Signature::from_der } else { Signature::from_slice };
            VerifyingKey::from_sec1_bytes(point)
                .and_then(|key| key.verify_prehash(&hash.digest(message), &parse(signature)?))
                .is_ok()
        }};
    }
    let of_ring = match (curve, hash, is_der) {
        (Curve::P256, Hash::Sha256, true) => &ring_signature::ECDSA_P256_SHA256_ASN1,
        (Curve::P256, Hash::Sha384, true) => &ring_signature::ECDSA_P256_SHA384_ASN1,
        (Curve::P384, Hash::Sha256, true) => &ring_signature::ECDSA_P384_SHA256_ASN1,
        (Curve::P384, Hash::Sha384, true) => &ring_signature::ECDSA_P384_SHA384_ASN1,
        (Curve::P256, Hash::Sha256, false) => &ring_signature::ECDSA_P256_SHA256_FIXED,
        (Curve::P384, Hash::Sha384, false) => &ring_signature::ECDSA_P384_SHA384_FIXED,
        (Curve::P256, ..) => return verify_with!(p256),
        (Curve::P384, ..) => return verify_with!(p384),
        (Curve::P521, ..) => return verify_with!(p521),
    };
    UnparsedPublicKey::new(of_ring, point).verify(message, signature).is_ok()
}

fn verify_ed448(key: &[u8], message: &[u8], signature: &[u8]) -> Option<()> {
    let key = ed448_goldilocks::VerifyingKey::from_bytes(key.try_into().ok()?).ok()?;
    key.verify_raw(&ed448_goldilocks::Signature::try_from(signature).ok()?, message).ok()
}
