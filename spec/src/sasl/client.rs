//! The client's part of an authentication.

use std::fmt;

use super::{Mechanism, ScramHash, scram};

/// The credentials of a client.
#[derive(Clone, PartialEq, Eq)]
pub enum Login {
    /// For PLAIN.
    Plain {
        /// The user.
        username: String,
        /// The password.
        password: String,
    },
    /// For SCRAM.
    Scram {
        /// SCRAM-SHA-256 or SCRAM-SHA-512.
        mechanism: Mechanism,
        /// The user, or the id of a delegation token.
        username: String,
        /// The password, or the HMAC of the delegation token in Base64.
        password: String,
        /// Whether the credentials are those of a delegation token.
        is_token: bool,
    },
    /// For OAUTHBEARER.
    OauthBearer {
        /// The token.
        token: String,
    },
}

impl Login {
    /// Returns the mechanism that the credentials are for.
    pub fn mechanism(&self) -> Mechanism {
        match self {
            Self::Plain { .. } => Mechanism::Plain,
            Self::Scram { mechanism, .. } => *mechanism,
            Self::OauthBearer { .. } => Mechanism::OauthBearer,
        }
    }
}

impl fmt::Debug for Login {
    /// Does not show secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Login").field(&self.mechanism()).finish()
    }
}

/// A client's authentication in progress.
pub struct ClientExchange(Expected);

/// The next token of the server.
enum Expected {
    /// PLAIN: an empty token.
    Success,
    /// SCRAM: the server's first message.
    ScramChallenge(scram::Client),
    /// SCRAM: the server's last message.
    ScramSignature(scram::ServerSignature),
    /// OAUTHBEARER: an empty token, or an error as JSON.
    OauthResult,
    /// None: the authentication is complete or has failed.
    Nothing,
}

impl fmt::Debug for ClientExchange {
    /// Does not show secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientExchange").finish_non_exhaustive()
    }
}

/// The server is not the expected one, or its response is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ExchangeError(pub String);

impl ClientExchange {
    /// Starts an authentication and returns the first token. `nonce` is random text without commas,
    /// which SCRAM needs.
    pub fn start(login: &Login, nonce: &str) -> (Self, Vec<u8>) {
        let (expected, token) = match login {
            Login::Plain { username, password } => {
                (Expected::Success, format!("\0{username}\0{password}").into_bytes())
            }
            Login::Scram { mechanism, username, password, is_token } => {
                let hash = mechanism.scram_hash().unwrap_or(ScramHash::Sha256);
                let (client, token) =
                    scram::Client::new(hash, username, password, *is_token, nonce);
                (Expected::ScramChallenge(client), token)
            }
            Login::OauthBearer { token } => {
                (Expected::OauthResult, format!("n,,\x01auth=Bearer {token}\x01\x01").into_bytes())
            }
        };
        (Self(expected), token)
    }

    /// Returns the response to a token of the server, or `None` if the authentication is complete.
    /// With SCRAM this takes milliseconds.
    pub fn receive(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>, ExchangeError> {
        match std::mem::replace(&mut self.0, Expected::Nothing) {
            Expected::Success | Expected::OauthResult if token.is_empty() => Ok(None),
            Expected::ScramChallenge(client) => {
                let (signature, proof) = client.prove(token)?;
                self.0 = Expected::ScramSignature(signature);
                Ok(Some(proof))
            }
            Expected::ScramSignature(signature) => signature.verify(token).map(|()| None),
            // The server reports the failure after this response.
            Expected::OauthResult => Ok(Some(vec![1])),
            Expected::Success | Expected::Nothing => {
                Err(ExchangeError("The server sent an unexpected SASL token".to_owned()))
            }
        }
    }
}
