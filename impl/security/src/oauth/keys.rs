//! The keys of an OAuth server (JWKS, RFC 7517), and the signatures of tokens (RFC 7518).

use base64::Engine;
use serde_json::{Map, Value};

use super::OauthError;
use super::token::{BASE64, Token};
use crate::crypto::{Algorithm, CryptoError, Curve, Hash, PublicKey, RsaUsage};
use crate::der::{pad_zeros, trim_zeros};

/// A public key.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Key {
    id: Option<String>,
    /// The only algorithm that the key is for. `None` allows all that fit its type.
    algorithm: Option<String>,
    material: PublicKey,
}

/// Returns the algorithms that a name stands for. Those with a shared secret are never allowed: a
/// client could use a public key as the secret.
fn algorithms(name: &str) -> Option<Vec<Algorithm>> {
    let algorithm = match name {
        "RS256" => Algorithm::RsaPkcs1(Hash::Sha256),
        "RS384" => Algorithm::RsaPkcs1(Hash::Sha384),
        "RS512" => Algorithm::RsaPkcs1(Hash::Sha512),
        "PS256" => Algorithm::pss(Hash::Sha256),
        "PS384" => Algorithm::pss(Hash::Sha384),
        "PS512" => Algorithm::pss(Hash::Sha512),
        "ES256" => Algorithm::EcdsaFixed(Hash::Sha256),
        "ES384" => Algorithm::EcdsaFixed(Hash::Sha384),
        "ES512" => Algorithm::EcdsaFixed(Hash::Sha512),
        "EdDSA" => return Some(vec![Algorithm::Ed25519, Algorithm::Ed448]),
        _ => return None,
    };
    Some(vec![algorithm])
}

/// Why a signature could not be verified.
#[derive(Debug)]
pub(super) enum Rejection {
    /// No key has the id in the token. The server may have a new one.
    UnknownKey,
    Invalid(OauthError),
}

/// Verifies the signature of a token by the keys with the id that it names, or by all keys if it
/// names none.
pub(super) fn verify(keys: &[Key], token: &Token<'_>) -> Result<(), Rejection> {
    let invalid = |reason: &str| Rejection::Invalid(OauthError::invalid_token(reason));
    let name = token.algorithm().map_err(Rejection::Invalid)?;
    let algorithms = algorithms(name)
        .ok_or_else(|| invalid("its signature algorithm is not supported or not secure"))?;
    // A critical extension could change the meaning of the signature.
    if token.header.contains_key("crit") {
        return Err(invalid("it has a critical extension, which is not supported"));
    }
    let id = token.header.get("kid").and_then(Value::as_str);
    let has_id = |key: &&Key| id.is_none() || key.id.is_none() || key.id.as_deref() == id;
    let mut candidates = keys.iter().filter(has_id).peekable();
    if candidates.peek().is_none() {
        return Err(Rejection::UnknownKey);
    }
    let allows = |key: &&Key| key.algorithm.as_deref().is_none_or(|only| only == name);
    let mut reason = "its signature is not valid".to_owned();
    for key in candidates.filter(allows) {
        for algorithm in &algorithms {
            match key.material.verify(*algorithm, token.signed.as_bytes(), &token.signature) {
                Ok(()) => return Ok(()),
                Err(CryptoError::InvalidSignature) => {}
                Err(error) => reason = format!("the OAuth server has {error}"),
            }
        }
    }
    Err(invalid(&reason))
}

impl Key {
    /// Returns `None` for keys of other types, and for those that do not verify signatures.
    fn parse(key: &Map<String, Value>) -> Option<Self> {
        let text = |name: &str| key.get(name).and_then(Value::as_str);
        // Some servers use the other alphabet of Base64, or numbers with too few or too many zeros.
        let bytes =
            |name: &str| BASE64.decode(text(name)?.replace('+', "-").replace('/', "_")).ok();
        if text("use").is_some_and(|usage| usage != "sig") {
            return None;
        }
        let number = |name: &str| Some(trim_zeros(&bytes(name)?).to_vec());
        let point = |curve: Curve| {
            let coordinate = |name: &str| pad_zeros(&bytes(name)?, curve.bytes());
            Some(PublicKey::Ecdsa(curve, [vec![4], coordinate("x")?, coordinate("y")?].concat()))
        };
        let material = match (text("kty")?, text("crv")) {
            ("RSA", _) => PublicKey::Rsa {
                modulus: number("n")?,
                exponent: number("e")?,
                usage: RsaUsage::Any,
            },
            ("EC", Some("P-256")) => point(Curve::P256)?,
            ("EC", Some("P-384")) => point(Curve::P384)?,
            ("EC", Some("P-521")) => point(Curve::P521)?,
            ("OKP", Some("Ed25519")) => PublicKey::Ed25519(bytes("x")?),
            ("OKP", Some("Ed448")) => PublicKey::Ed448(bytes("x")?),
            _ => return None,
        };
        Some(Self {
            id: text("kid").map(str::to_owned),
            algorithm: text("alg").map(str::to_owned),
            material,
        })
    }
}

/// Returns the usable keys of a key set, or the reason why there are none.
pub(super) fn parse(json: &[u8]) -> Result<Vec<Key>, String> {
    let set: Value =
        serde_json::from_slice(json).map_err(|error| format!("invalid JSON: {error}"))?;
    let keys = set.get("keys").and_then(Value::as_array).ok_or("the list 'keys' is missing")?;
    let keys: Vec<Key> = keys.iter().filter_map(Value::as_object).filter_map(Key::parse).collect();
    if keys.is_empty() {
        return Err("no supported key: RSA, P-256, P-384, P-521, Ed25519 or Ed448".to_owned());
    }
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_weak_key_is_named_as_the_cause() {
        let modulus = BASE64.encode([0xFF; 128]);
        let set = format!(r#"{{"keys":[{{"kty":"RSA","n":"{modulus}","e":"AQAB"}}]}}"#);
        let token = include_str!("../../tests/data/oauth/tokens.txt").lines().next().unwrap();
        let result = verify(&parse(set.as_bytes()).unwrap(), &Token::decode(token).unwrap());
        let Err(Rejection::Invalid(error)) = result else { panic!("{result:?}") };
        assert!(error.reason.contains("an RSA key of 1024 bits, which is too weak"), "{error}");
    }
}
