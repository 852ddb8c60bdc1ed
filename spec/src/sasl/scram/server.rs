//! The server's part of SCRAM.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kraftig_mutable::mutable;

use super::hash::ScramHash;
use super::name;
use crate::controller::record::ScramCredential;

/// The client's first message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FirstMessage {
    /// The name as which the client wants to act. Empty: that of the user.
    pub(crate) authorization_id: String,
    /// The user, or the id of a delegation token.
    pub(crate) username: String,
    /// Whether the client authenticates by a delegation token.
    pub(crate) is_token: bool,
    nonce: String,
    /// The part of the message that the proof covers.
    bare: String,
}

impl FirstMessage {
    /// Decodes the message. Returns `None` if it is invalid, or requires channel binding or another
    /// extension.
    pub(crate) fn decode(token: &[u8]) -> Option<Self> {
        let text = str::from_utf8(token).ok()?;
        let (authorization_id, bare) = text.strip_prefix("n,")?.split_once(',')?;
        let authorization_id = match authorization_id {
            "" => String::new(),
            text => name::decode(text.strip_prefix("a=")?)?,
        };
        let mut attributes = bare.split(',');
        let username = name::decode(attributes.next()?.strip_prefix("n=")?)?;
        let nonce = attributes.next()?.strip_prefix("r=")?;
        if nonce.is_empty() || !nonce.bytes().all(|byte| byte.is_ascii_graphic()) {
            return None;
        }
        let mut is_token = false;
        for extension in attributes {
            let (key, value) = extension.split_once('=')?;
            is_token |= key == "tokenauth" && value.eq_ignore_ascii_case("true");
        }
        let (nonce, bare) = (nonce.to_owned(), bare.to_owned());
        Some(Self { authorization_id, username, is_token, nonce, bare })
    }
}

/// The server's first message, to which the client responds with its proof.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Challenge {
    /// The client's nonce, followed by the server's.
    nonce: String,
    /// The first message of both sides, as the proof covers them.
    pub(crate) messages: String,
}

#[mutable]
impl Challenge {
    /// Creates the response to the client's first message. `nonce` is random text without commas.
    pub(crate) fn new(
        first: &FirstMessage,
        credential: &ScramCredential,
        nonce: &str,
    ) -> (Self, Vec<u8>) {
        let nonce = format!("{}{nonce}", first.nonce);
        let salt = BASE64_STANDARD.encode(&credential.salt);
        let message = format!("r={nonce},s={salt},i={}", credential.iterations);
        let messages = format!("{},{message}", first.bare);
        (Self { nonce, messages }, message.into_bytes())
    }

    /// Verifies the client's last message. Returns the server's last message, or `None` if the
    /// client does not know the password.
    pub(crate) fn verify(
        &self,
        hash: ScramHash,
        credential: &ScramCredential,
        token: &[u8],
    ) -> Option<Vec<u8>> {
        let (signed, proof) = str::from_utf8(token).ok()?.rsplit_once(",p=")?;
        let proof = BASE64_STANDARD.decode(proof).ok()?;
        let mut attributes = signed.split(',');
        BASE64_STANDARD.decode(attributes.next()?.strip_prefix("c=")?).ok()?;
        let nonce = attributes.next()?.strip_prefix("r=")?;
        // Otherwise the message could belong to another exchange.
        if nonce != self.nonce {
            return None;
        }
        let signed = format!("{},{signed}", self.messages);
        if !hash.verify(credential, signed.as_bytes(), &proof) {
            return None;
        }
        let signature = hash.server_signature(&credential.server_key, signed.as_bytes());
        Some(format!("v={}", BASE64_STANDARD.encode(signature)).into_bytes())
    }
}
