//! OAUTHBEARER (RFC 7628): the client sends a token that another server has issued.

use super::Secret;

/// Separates the fields of a message.
const SEPARATOR: char = '\x01';

/// The client's first message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FirstMessage {
    /// The name as which the client wants to act. Empty: that in the token.
    pub(super) authorization_id: String,
    pub(super) token: Secret<String>,
}

impl FirstMessage {
    /// Decodes the message. Returns `None` if it is invalid. Fields other than the token are
    /// ignored.
    pub(super) fn decode(message: &[u8]) -> Option<Self> {
        let text = str::from_utf8(message).ok()?;
        let (authorization_id, fields) = text.strip_prefix("n,")?.split_once(",\x01")?;
        let authorization_id = match authorization_id {
            "" => "",
            text => text.strip_prefix("a=").filter(|name| !name.is_empty())?,
        };
        let mut token = None;
        for field in fields.strip_suffix("\x01\x01")?.split(SEPARATOR) {
            let (key, value) = field.split_once('=')?;
            if key == "auth" {
                token = Some(value);
            }
        }
        let (scheme, token) = token?.split_once(' ')?;
        let token = token.trim_start_matches(' ');
        let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-_~+/.=".contains(&byte);
        if !scheme.eq_ignore_ascii_case("bearer")
            || token.is_empty()
            || !token.bytes().all(is_valid)
        {
            return None;
        }
        let authorization_id = authorization_id.to_owned();
        Some(Self { authorization_id, token: Secret(token.to_owned()) })
    }
}
