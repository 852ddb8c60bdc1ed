//! The token with which a client or a node authenticates itself.

use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::Extensions;
use super::location::{Location, MAX_BYTES, Web, read_file};
use super::token::Token;
use crate::classes::{LOGIN_HANDLER, UNSECURED_LOGIN, is_one_of, obtains_tokens};
use crate::{SettingError, Settings};

pub(crate) const URL: &str = "sasl.oauthbearer.token.endpoint.url";
const CLIENT_ID: &str = "sasl.oauthbearer.client.credentials.client.id";
const CLIENT_SECRET: &str = "sasl.oauthbearer.client.credentials.client.secret";
/// The part of a token's lifetime after which it is replaced. Connections authenticate again later
/// than that, and so get a new one.
const RENEWAL_FRACTION: f64 = 0.8;
/// Minimum time between two requests. Each new connection needs a token.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// The characters that the value of a form escapes.
const FORM: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'*');

/// Provides current tokens from a file or an OAuth server.
pub struct TokenSource {
    source: Source,
    extensions: Extensions,
}

enum Source {
    File(PathBuf),
    Server(Box<Server>),
}

/// A server that issues tokens for client credentials (RFC 6749, section 4.4).
struct Server {
    web: Web,
    authorization: String,
    body: String,
    /// The last token, or the reason why there is no valid one.
    token: Result<String, String>,
    /// These are times of the wall clock, as the monotonic one stops while a machine is suspended.
    expires_at: SystemTime,
    /// The time from the last request until the next one is due.
    pause: Range<SystemTime>,
}

impl TokenSource {
    /// Reads the settings `sasl.oauthbearer.*` and `sasl.login.callback.handler.class`, and the
    /// options of the login module, which have the prefix `jaas.`. Returns `None` if they select
    /// unsigned tokens. A file must contain a token now, but a server is not contacted yet.
    pub fn new(settings: &Settings) -> Result<Option<Self>, SettingError> {
        let handler = settings.get(LOGIN_HANDLER).unwrap_or_default();
        if is_one_of(handler, &[UNSECURED_LOGIN]) {
            return Ok(None);
        }
        let source = match Location::new(settings, URL)? {
            Some(Location::File(path)) => {
                let way_out = "Correct the path, the permissions or the content of the file.";
                read_token(&path).map_err(|rule| settings.error(URL, rule, way_out))?;
                Source::File(path)
            }
            Some(Location::Web(web)) => Source::Server(Box::new(Server::new(web, settings)?)),
            None if obtains_tokens(handler) => {
                let rule =
                    format!("{} needs the address of tokens", settings.source(LOGIN_HANDLER));
                return Err(settings.error(URL, rule, "Set it to https://... or file:///..."));
            }
            None => return Ok(None),
        };
        let extensions = Extensions::new(settings.iter(), "jaas.extension_").map_err(|rule| {
            settings.error("sasl.jaas.config", rule, "Correct the options of the login module.")
        })?;
        Ok(Some(Self { source, extensions }))
    }

    /// Returns the current token, followed by the options `extension_*` of the login module, or the
    /// reason why there is none. Blocks.
    pub fn token(&mut self) -> Result<String, String> {
        let token = match &mut self.source {
            Source::File(path) => read_token(path),
            Source::Server(server) => server.token(SystemTime::now()),
        };
        Ok(self.extensions.after(&token?))
    }
}

impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenSource").finish_non_exhaustive()
    }
}

fn read_token(path: &Path) -> Result<String, String> {
    let bytes = read_file(path).map_err(|error| format!("Cannot read the token from {error}."))?;
    match String::from_utf8_lossy(&bytes).trim() {
        "" => Err(format!("Cannot read the token from {}: the file is empty.", path.display())),
        token => Ok(token.to_owned()),
    }
}

impl Server {
    fn new(web: Web, settings: &Settings) -> Result<Self, SettingError> {
        let text = |key: &str| settings.get(key).map(str::trim).filter(|text| !text.is_empty());
        let encode = |text: &str| utf8_percent_encode(text, FORM).to_string().replace("%20", "+");
        let is_encoded = text("sasl.oauthbearer.header.urlencode")
            .is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let credential =
            |key: &str, option: &str| match text(key).or(text(&format!("jaas.{option}"))) {
                Some(value) if is_encoded => Ok(encode(value)),
                Some(value) => Ok(value.to_owned()),
                None => Err(settings.error(
                    key,
                    "A request for a token needs the id and the secret of the client",
                    format!("Set {key}, or the option {option} of the login module."),
                )),
            };
        let id = credential(CLIENT_ID, "clientId")?;
        let secret = credential(CLIENT_SECRET, "clientSecret")?;
        let scope = text("sasl.oauthbearer.scope").or(text("jaas.scope"));
        let scope = scope.map_or_default(|scope| format!("&scope={}", encode(scope)));
        Ok(Self {
            web,
            authorization: format!("Basic {}", STANDARD.encode(format!("{id}:{secret}"))),
            body: format!("grant_type=client_credentials{scope}"),
            token: Err(String::new()),
            expires_at: UNIX_EPOCH,
            pause: UNIX_EPOCH..UNIX_EPOCH,
        })
    }

    fn token(&mut self, now: SystemTime) -> Result<String, String> {
        if !self.pause.contains(&now) {
            self.pause = now..now + MIN_INTERVAL;
            match self.request() {
                Ok((token, lifetime)) => {
                    self.token = Ok(token);
                    self.expires_at = now + lifetime;
                    self.pause.end = now + lifetime.mul_f64(RENEWAL_FRACTION).max(MIN_INTERVAL);
                }
                Err(reason) if now < self.expires_at => {
                    tracing::warn!("Cannot renew the OAuth token, which is still valid: {reason}");
                }
                Err(reason) => self.token = Err(format!("Cannot get an OAuth token: {reason}")),
            }
        }
        self.token.clone()
    }

    /// Returns a new token with its remaining lifetime.
    fn request(&self) -> Result<(String, Duration), String> {
        let request = self.web.agent.post(&self.web.url).config().http_status_as_error(false);
        let mut response = request
            .build()
            .header("Accept", "application/json")
            .header("Authorization", &self.authorization)
            .content_type("application/x-www-form-urlencoded")
            .send(&self.body)
            .map_err(|error| error.to_string())?;
        let body = response.body_mut().with_config().limit(MAX_BYTES).read_to_vec();
        let body = body.map_err(|error| error.to_string())?;
        let json: Value = serde_json::from_slice(&body).unwrap_or_default();
        let status = response.status();
        let token = json["access_token"].as_str().or(json["id_token"].as_str());
        let Some(token) = token.map(str::trim).filter(|_| status.is_success()) else {
            // Other parts of the response may repeat the credentials.
            let is_code = |code: &&str| code.bytes().all(|c| c.is_ascii_lowercase() || c == b'_');
            let code = json["error"].as_str().filter(is_code).unwrap_or("no access_token");
            return Err(format!("the server responds with status {status} and {code}"));
        };
        let seconds = remaining_seconds(token).or(json["expires_in"].as_u64()).unwrap_or_default();
        Ok((token.to_owned(), Duration::from_secs(seconds.min(u32::MAX.into()))))
    }
}

/// Returns the time until a JSON Web Token expires.
fn remaining_seconds(token: &str) -> Option<u64> {
    let expires_at_ms = Token::decode(token).ok()?.time_ms("exp").ok()??;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
    Some(u64::try_from(expires_at_ms / 1000).ok()?.saturating_sub(now.as_secs()))
}

#[cfg(test)]
mod tests {
    use super::super::location::serve;
    use super::*;

    #[test]
    fn a_file_is_read_for_each_token() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a token");
        let mut settings = Settings::default();
        settings.set(URL, URL, &format!("file://{}/a%20token", directory.path().display()));
        TokenSource::new(&settings).unwrap_err();
        std::fs::write(&path, "old\n").unwrap();
        let mut source = TokenSource::new(&settings).unwrap().unwrap();
        assert_eq!(source.token().as_deref(), Ok("old"));
        std::fs::write(&path, "new").unwrap();
        assert_eq!(source.token().as_deref(), Ok("new"));
        settings.set("jaas.extension_a", "", "b");
        let extended = TokenSource::new(&settings).unwrap().unwrap().token();
        assert_eq!(extended.as_deref(), Ok("new\x01a=b"));
        std::fs::write(&path, "").unwrap();
        assert!(source.token().unwrap_err().contains("empty"));
    }

    #[test]
    fn tokens_of_a_server_are_renewed_before_they_expire() {
        let token = |name| (200, format!(r#"{{"access_token":"{name}","expires_in":100}}"#));
        let refusal = (401, r#"{"error":"invalid_client","error_description":"s"}"#.to_owned());
        let (mut settings, requests) =
            serve(URL, vec![token("one"), refusal.clone(), token("two"), refusal]);
        assert_eq!(TokenSource::new(&settings).unwrap_err().key, CLIENT_ID);
        for (key, value) in [(CLIENT_ID, "a"), ("jaas.clientSecret", "b"), ("jaas.scope", "c d&")] {
            settings.set(key, key, value);
        }
        let Source::Server(mut server) = TokenSource::new(&settings).unwrap().unwrap().source
        else {
            panic!("the URL is that of a server");
        };
        let start = SystemTime::now();
        let mut at = |seconds| server.token(start + Duration::from_secs(seconds));
        assert_eq!([0, 79, 81, 83].map(|time| at(time).unwrap()), ["one", "one", "one", "two"]);
        assert!(at(200).unwrap_err().ends_with("401 Unauthorized and invalid_client"));
        let request = requests.recv().unwrap();
        assert!(request.contains("Basic YTpi\r\n"), "{request}");
        assert!(request.ends_with("grant_type=client_credentials&scope=c+d%26"), "{request}");
    }
}
