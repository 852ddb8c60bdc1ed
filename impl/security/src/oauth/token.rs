//! JSON Web Tokens in their compact form (RFC 7515, RFC 7519).

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde_json::{Map, Value};

use super::OauthError;

/// Some libraries add padding, although it is not allowed.
pub(super) const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// A decoded token. Its signature is not verified.
pub(super) struct Token<'a> {
    pub(super) header: Map<String, Value>,
    claims: Map<String, Value>,
    /// The part of the text that is signed.
    pub(super) signed: &'a str,
    pub(super) signature: Vec<u8>,
}

impl<'a> Token<'a> {
    pub(super) fn decode(text: &'a str) -> Result<Self, OauthError> {
        let malformed = || OauthError::invalid_token("it is not a signed JSON Web Token");
        let (signed, signature) = text.rsplit_once('.').ok_or_else(malformed)?;
        let (header, claims) = signed.split_once('.').ok_or_else(malformed)?;
        let object = |part: &str| {
            let json = BASE64.decode(part).ok()?;
            serde_json::from_slice(&json).ok()
        };
        Ok(Self {
            header: object(header).ok_or_else(malformed)?,
            claims: object(claims).ok_or_else(malformed)?,
            signed,
            signature: BASE64.decode(signature).map_err(|_| malformed())?,
        })
    }

    /// Returns the name of the signature algorithm.
    pub(super) fn algorithm(&self) -> Result<&str, OauthError> {
        let algorithm = self.header.get("alg").and_then(Value::as_str);
        algorithm.ok_or_else(|| OauthError::invalid_token("it names no signature algorithm"))
    }

    /// Returns a claim with text that is not blank, or `None` if the token has no such claim.
    pub(super) fn text(&self, claim: &str) -> Result<Option<&str>, OauthError> {
        match self.claims.get(claim) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) if !text.trim().is_empty() => Ok(Some(text.trim())),
            Some(_) => Err(OauthError::invalid_token(format!("the claim {claim} is not a text"))),
        }
    }

    /// Returns a claim with a time, in milliseconds since 1970, or `None` if the token has no such
    /// claim.
    pub(super) fn time_ms(&self, claim: &str) -> Result<Option<i64>, OauthError> {
        match self.claims.get(claim) {
            None | Some(Value::Null) => Ok(None),
            // Conversions saturate, so that the time of a token without an end is the latest one.
            Some(Value::Number(seconds)) => Ok(match seconds.as_i64() {
                Some(seconds) => Some(seconds.saturating_mul(1000)),
                None => seconds.as_f64().map(|seconds| (seconds * 1000.0).round() as i64),
            }),
            Some(_) => Err(OauthError::invalid_token(format!("the claim {claim} is not a time"))),
        }
    }

    /// Returns a claim with one or several texts.
    pub(super) fn list(&self, claim: &str) -> Vec<&str> {
        match self.claims.get(claim) {
            Some(Value::String(text)) => vec![text],
            Some(Value::Array(texts)) => texts.iter().filter_map(Value::as_str).collect(),
            _ => Vec::new(),
        }
    }
}

/// Returns the value of a claim, or an error if the token has no such claim.
pub(super) fn required<T>(claim: &str, value: Option<T>) -> Result<T, OauthError> {
    value.ok_or_else(|| OauthError::invalid_token(format!("it has no claim {claim}")))
}
