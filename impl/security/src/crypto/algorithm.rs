//! Digests and signature algorithms.

use super::{CryptoError, ED448, ED25519, RSA_PSS};
use crate::der::Reader;

/// A digest of the SHA-2 family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hash {
    Sha224,
    Sha256,
    Sha384,
    Sha512,
    Sha512_224,
    Sha512_256,
}

/// Evaluates an expression in which a name stands for the type of a [`Hash`].
macro_rules! with_digest {
    ($hash:expr, $name:ident => $body:expr) => {
        $crate::crypto::with_digest!(
            $hash, $name => $body, Sha224 Sha256 Sha384 Sha512 Sha512_224 Sha512_256
        )
    };
    ($hash:expr, $name:ident => $body:expr, $($digest:ident)*) => {
        match $hash {
            $($crate::crypto::Hash::$digest => {
                type $name = sha2::$digest;
                $body
            })*
        }
    };
}
pub(crate) use with_digest;

impl Hash {
    pub(crate) fn from_oid(oid: &str) -> Option<Self> {
        Some(match oid.strip_prefix("2.16.840.1.101.3.4.2.")? {
            "1" => Self::Sha256,
            "2" => Self::Sha384,
            "3" => Self::Sha512,
            "4" => Self::Sha224,
            "5" => Self::Sha512_224,
            "6" => Self::Sha512_256,
            _ => return None,
        })
    }

    pub(super) fn digest(self, message: &[u8]) -> Vec<u8> {
        with_digest!(self, D => <D as sha2::Digest>::digest(message).to_vec())
    }

    fn output_bytes(self) -> usize {
        with_digest!(self, D => <D as sha2::Digest>::output_size())
    }
}

/// The algorithm of a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Algorithm {
    RsaPkcs1(Hash),
    RsaPss {
        hash: Hash,
        salt_bytes: usize,
    },
    /// The signature is a DER sequence of two integers, as in certificates and TLS.
    Ecdsa(Hash),
    /// The signature consists of two integers of fixed length, as in tokens.
    EcdsaFixed(Hash),
    Ed25519,
    Ed448,
}

impl Algorithm {
    /// Returns RSASSA-PSS with a salt as long as the digest, as in TLS and tokens.
    pub(crate) fn pss(hash: Hash) -> Self {
        Self::RsaPss { hash, salt_bytes: hash.output_bytes() }
    }

    /// Returns the algorithm of a certificate's signature.
    pub(crate) fn parse(oid: &str, parameters: Reader<'_>) -> Result<Self, CryptoError> {
        let unsupported = |name: &str| Err(CryptoError::UnsupportedSignature(name.to_owned()));
        Ok(match oid {
            "1.2.840.113549.1.1.11" => Self::RsaPkcs1(Hash::Sha256),
            "1.2.840.113549.1.1.12" => Self::RsaPkcs1(Hash::Sha384),
            "1.2.840.113549.1.1.13" => Self::RsaPkcs1(Hash::Sha512),
            "1.2.840.113549.1.1.14" => Self::RsaPkcs1(Hash::Sha224),
            "1.2.840.113549.1.1.15" => Self::RsaPkcs1(Hash::Sha512_224),
            "1.2.840.113549.1.1.16" => Self::RsaPkcs1(Hash::Sha512_256),
            "1.2.840.10045.4.3.1" => Self::Ecdsa(Hash::Sha224),
            "1.2.840.10045.4.3.2" => Self::Ecdsa(Hash::Sha256),
            "1.2.840.10045.4.3.3" => Self::Ecdsa(Hash::Sha384),
            "1.2.840.10045.4.3.4" => Self::Ecdsa(Hash::Sha512),
            ED25519 => Self::Ed25519,
            ED448 => Self::Ed448,
            RSA_PSS => {
                let (hash, salt_bytes) = pss_parameters(parameters)?;
                Self::RsaPss { hash, salt_bytes }
            }
            "1.2.840.113549.1.1.5"
            | "1.3.14.3.2.29"
            | "1.2.840.10045.4.1"
            | "1.2.840.10040.4.3" => {
                return Err(CryptoError::WeakSignature("SHA-1"));
            }
            "1.2.840.113549.1.1.4" => return Err(CryptoError::WeakSignature("MD5")),
            _ => {
                return match oid.strip_prefix("2.16.840.1.101.3.4.3.").map(str::parse) {
                    Some(Ok(1..=8)) => unsupported("DSA"),
                    Some(Ok(9..=16)) => unsupported("an algorithm with SHA-3"),
                    _ => unsupported(&format!("the algorithm {oid}")),
                };
            }
        })
    }
}

/// Returns the digest and the length of the salt in `RSASSA-PSS-params` (RFC 4055).
pub(super) fn pss_parameters(mut parameters: Reader<'_>) -> Result<(Hash, usize), CryptoError> {
    const SHA_1: &str = "1.3.14.3.2.26";
    const DEFAULT_SALT_BYTES: u32 = 20;
    const MAX_SALT_BYTES: u32 = 2048;
    let unsupported = |with: &str| CryptoError::UnsupportedSignature(format!("RSASSA-PSS {with}"));
    let mut fields = parameters.sequence().ok_or_else(|| unsupported("without parameters"))?;
    let oid = |mut field: Reader<'_>| Some(field.algorithm()?.0);
    let digest = fields.explicit(0).and_then(oid).filter(|digest| digest != SHA_1);
    let digest = digest.ok_or(CryptoError::WeakSignature("SHA-1"))?;
    let hash = Hash::from_oid(&digest).ok_or_else(|| unsupported("with this digest"))?;
    let mask_digest = fields.explicit(1).and_then(|mut mask| oid(mask.algorithm()?.1));
    if mask_digest != Some(digest) {
        return Err(unsupported("with another digest for the mask"));
    }
    let salt_bytes = fields.explicit(2).map_or(Some(DEFAULT_SALT_BYTES), |mut salt| salt.number());
    let salt_bytes = salt_bytes.filter(|bytes| *bytes <= MAX_SALT_BYTES);
    Ok((hash, salt_bytes.ok_or_else(|| unsupported("with this salt"))? as usize))
}
