//! What the server looks up to verify a client.

use std::sync::Arc;

use super::{ScramHash, Secret};
use crate::controller::record::ScramCredential;

/// A request for the credentials of a user, or for the validation of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// The password of a user, for PLAIN. The result is [`Found::Password`].
    Password {
        /// The user.
        username: String,
    },
    /// The SCRAM credential of a user. The result is [`Found::Scram`].
    Scram {
        /// The hash function of the mechanism.
        hash: ScramHash,
        /// The user.
        username: String,
    },
    /// The SCRAM credential of a delegation token. The result is [`Found::DelegationToken`].
    DelegationToken {
        /// The hash function of the mechanism.
        hash: ScramHash,
        /// The token's id.
        id: String,
    },
    /// The content of an OAuth token. The result is [`Found::OauthClaims`] or
    /// [`Found::OauthError`].
    OauthToken(Secret<String>),
}

/// The result of a [`Lookup`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// There is no such user or delegation token, or the token has expired.
    Nothing,
    /// The password.
    Password(Secret<String>),
    /// The credential of a user.
    Scram {
        /// The credential.
        credential: Arc<ScramCredential>,
        /// The server's nonce: random text without commas.
        nonce: String,
    },
    /// The credential of a delegation token.
    DelegationToken {
        /// The credential.
        credential: Arc<ScramCredential>,
        /// The server's nonce: random text without commas.
        nonce: String,
        /// The user that the token authenticates.
        owner: TokenOwner,
    },
    /// The content of a valid OAuth token.
    OauthClaims(TokenOwner),
    /// The OAuth token is invalid. Contains the error as JSON (RFC 7628).
    OauthError(String),
}

/// The user that a token authenticates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenOwner {
    /// The name of the user.
    pub name: String,
    /// The time in milliseconds after which the token expires.
    pub valid_for_ms: i64,
}
