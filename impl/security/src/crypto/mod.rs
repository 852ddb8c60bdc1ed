//! Keys and signatures, for certificates, handshakes and tokens.
//!
//! ring does the work where it can, because it is faster. The crates of `RustCrypto` add what Java
//! has and ring lacks: P-521, Ed448, other sizes of RSA keys, and other digests.

mod algorithm;
mod private_key;
mod public_key;

pub(crate) use algorithm::{Algorithm, Hash, with_digest};
pub(crate) use private_key::PrivateKey;
pub(crate) use public_key::{Curve, PublicKey, RsaUsage};

/// The reason why a key or a signature is not accepted. The text completes "The certificate has".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CryptoError {
    #[error("an invalid signature")]
    InvalidSignature,
    #[error("a damaged key")]
    DamagedKey,
    #[error("an RSA key of {0} bits, which is too weak. Use at least 2048 bits")]
    WeakKey(usize),
    #[error("a signature with {0}, which is too weak. Use SHA-256")]
    WeakSignature(&'static str),
    #[error(
        "{0}, which is not supported. \
         Use RSA with 2048 to 16384 bits, P-256, P-384, P-521, Ed25519 or Ed448"
    )]
    UnsupportedKey(String),
    #[error("a signature by {0}, which is not supported. Use RSA or ECDSA with SHA-256")]
    UnsupportedSignature(String),
}

/// Object identifiers that name both a type of keys and its signatures.
const RSA_PSS: &str = "1.2.840.113549.1.1.10";
const ED25519: &str = "1.3.101.112";
const ED448: &str = "1.3.101.113";
