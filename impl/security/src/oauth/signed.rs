//! Tokens that an OAuth server has signed.

use super::endpoint::Endpoint;
use super::keys::{Rejection, verify};
use super::token::{Token, required};
use super::{Claims, OauthError};
use crate::{SettingError, Settings};

const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const SKEW: &str = "sasl.oauthbearer.clock.skew.seconds";

/// The rules for signed tokens.
#[derive(Debug)]
pub(super) struct Signed {
    endpoint: Endpoint,
    /// `None` accepts every issuer.
    issuer: Option<String>,
    /// The audiences, of which the token must name one. If there are none, every audience is
    /// accepted.
    audiences: Vec<String>,
    principal_claim: String,
    clock_skew_ms: i64,
}

impl Signed {
    pub(super) fn new(settings: &Settings) -> Result<Self, SettingError> {
        let text = |key: &str| settings.get(key).map(str::trim).filter(|text| !text.is_empty());
        let issuer = text(ISSUER).map(str::to_owned);
        let audiences = text(AUDIENCE).unwrap_or_default().split(',').map(str::trim);
        let audiences: Vec<String> =
            audiences.filter(|name| !name.is_empty()).map(str::to_owned).collect();
        // A server signs tokens for many services. Without these rules, each of the services could
        // act as its users.
        for (key, is_set, claim) in
            [(ISSUER, issuer.is_some(), "issuer"), (AUDIENCE, !audiences.is_empty(), "audience")]
        {
            let allowing = format!("sasl.oauthbearer.allow.unverified.{claim}");
            let is_allowed = text(&allowing).is_some_and(|text| text.eq_ignore_ascii_case("true"));
            if !is_set && !is_allowed {
                return Err(settings.error(
                    key,
                    format!("Signed tokens require an expected {claim}"),
                    format!(
                        "Set it to the {claim} of the tokens, or {allowing}=true to accept all."
                    ),
                ));
            }
        }
        let skew = text(SKEW).map_or(Ok(30), str::parse::<i32>).ok().filter(|skew| *skew >= 0);
        let clock_skew_ms = 1000
            * i64::from(skew.ok_or_else(|| {
                settings.error(SKEW, "It is not a number of seconds", "Set it to 0 or more.")
            })?);
        Ok(Self {
            endpoint: Endpoint::new(settings)?,
            issuer,
            audiences,
            principal_claim: text("sasl.oauthbearer.sub.claim.name").unwrap_or("sub").to_owned(),
            clock_skew_ms,
        })
    }

    pub(super) fn validate(&self, token: &str, now_ms: i64) -> Result<Claims, OauthError> {
        let token = Token::decode(token)?;
        verify(&self.endpoint.keys().map_err(OauthError::invalid_token)?, &token).map_err(
            |rejection| match rejection {
                Rejection::Invalid(error) => error,
                Rejection::UnknownKey => {
                    self.endpoint.request_update();
                    OauthError::invalid_token(
                        "the key of its signature is unknown. The keys are read again",
                    )
                }
            },
        )?;
        let refuse = |reason: &str| Err(OauthError::invalid_token(reason));
        let expires_at_ms = required("exp", token.time_ms("exp")?)?;
        let issued_at_ms = required("iat", token.time_ms("iat")?)?;
        if now_ms.saturating_sub(self.clock_skew_ms) >= expires_at_ms {
            return refuse("it has expired");
        }
        if expires_at_ms < issued_at_ms {
            return refuse("it expires before it is issued");
        }
        let not_before_ms = token.time_ms("nbf")?.unwrap_or(i64::MIN);
        if now_ms.saturating_add(self.clock_skew_ms) < not_before_ms {
            return refuse("it is not valid yet");
        }
        if self.issuer.is_some() && token.text("iss")? != self.issuer.as_deref() {
            return refuse("it has another issuer");
        }
        let is_expected = |name: &&str| self.audiences.iter().any(|expected| expected == name);
        if !self.audiences.is_empty() && !token.list("aud").iter().any(is_expected) {
            return refuse("it is for another audience");
        }
        let principal = required(&self.principal_claim, token.text(&self.principal_claim)?)?;
        Ok(Claims { principal: principal.to_owned(), expires_at_ms })
    }
}
