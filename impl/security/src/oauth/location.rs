//! The address of an OAuth server's keys or tokens.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ureq::Agent;

use super::https;
use crate::java::{ALLOWED_FILES, ALLOWED_URLS, file_path};
use crate::{SettingError, Settings};

/// Maximum time for one request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a key set or a token.
pub(super) const MAX_BYTES: u64 = 1 << 20;

pub(super) enum Location {
    File(PathBuf),
    Web(Web),
}

/// An address with a client for it.
pub(super) struct Web {
    pub(super) agent: Agent,
    pub(super) url: String,
}

impl Location {
    /// Parses the URL in `key`. Returns `None` if it is not set.
    pub(super) fn new(settings: &Settings, key: &str) -> Result<Option<Self>, SettingError> {
        let Some(url) = settings.get(key).map(str::trim).filter(|url| !url.is_empty()) else {
            return Ok(None);
        };
        let is_allowed = entries(settings, ALLOWED_URLS).any(|one| one == url);
        if let Some(path) = file_path(url) {
            let is_listed = entries(settings, ALLOWED_FILES).any(|one| Path::new(one) == path);
            if settings.get(ALLOWED_FILES).is_some() && !is_listed && !is_allowed {
                let rule = format!("The Java option {ALLOWED_FILES} does not allow this file");
                let way_out = format!("Add {} to that option in KAFKA_OPTS.", path.display());
                return Err(settings.error(key, rule, way_out));
            }
            return Ok(Some(Self::File(path)));
        }
        let scheme = url.split_once("://").unwrap_or_default().0.to_ascii_lowercase();
        match scheme.as_str() {
            "https" => {}
            "http" if is_allowed => tracing::warn!(
                "{} has no TLS, so an attacker on the network can read and replace what is sent. Use https://",
                settings.source(key)
            ),
            "http" => {
                let rule = "The URL has no TLS, so an attacker on the network could read and replace what is sent";
                let way_out = format!(
                    "Write https://..., or allow it by -D{ALLOWED_URLS}=URL in the variable KAFKA_OPTS."
                );
                return Err(settings.error(key, rule, way_out));
            }
            _ => {
                let rule = "The URL must have the scheme https, http or file";
                return Err(settings.error(key, rule, "Write https://... or file:///..."));
            }
        }
        let config = Agent::config_builder()
            .https_only(scheme == "https")
            .timeout_global(Some(TIMEOUT))
            // As in Java, the environment sets no proxy.
            .proxy(None);
        let agent = https::agent(config.build(), settings)?;
        Ok(Some(Self::Web(Web { agent, url: url.to_owned() })))
    }
}

/// Returns the entries of a Java option.
fn entries<'a>(settings: &'a Settings, option: &str) -> impl Iterator<Item = &'a str> {
    settings.get(option).unwrap_or_default().split(',').map(str::trim)
}

/// Reads a file with keys or a token. The error names the file.
pub(super) fn read_file(path: &Path) -> Result<Vec<u8>, String> {
    let read = || -> io::Result<_> {
        let mut bytes = Vec::new();
        File::open(path)?.take(MAX_BYTES + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > MAX_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        Ok(bytes)
    };
    read().map_err(|error| format!("{}: {error}", path.display()))
}

/// Starts an HTTP server that sends the responses, each with its status, one per connection.
/// Returns settings that have and allow its URL in `key`, and a receiver of the requests.
#[cfg(test)]
pub(super) fn serve(
    key: &str,
    responses: Vec<(u16, String)>,
) -> (Settings, std::sync::mpsc::Receiver<String>) {
    use std::io::{BufRead, BufReader, Write};

    let listener = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let url = format!("http://{}/a", listener.local_addr().unwrap());
    let (sender, requests) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for (status, body) in responses {
            let mut stream = BufReader::new(listener.accept().unwrap().0);
            let mut request = String::new();
            while stream.read_line(&mut request).unwrap() > 2 {}
            let length = request.lines().find_map(|line| line.strip_prefix("content-length: "));
            let length = length.map_or(0, |length| length.parse().unwrap());
            stream.by_ref().take(length).read_to_string(&mut request).unwrap();
            let _ = sender.send(request);
            let head = format!("Connection: close\r\nContent-Length: {}", body.len());
            write!(stream.get_mut(), "HTTP/1.1 {status} X\r\n{head}\r\n\r\n{body}").unwrap();
        }
    });
    let mut settings = Settings::default();
    settings.set(key, key, &url);
    settings.set(ALLOWED_URLS, "", &format!("file:///a, {url}"));
    (settings, requests)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::JavaOptions;

    #[test]
    fn a_java_option_restricts_the_files() {
        let mut settings = Settings::default();
        settings.set("url", "url", "file:///keys");
        for (options, is_allowed) in [
            (String::new(), true),
            (format!("-D{ALLOWED_FILES}=/other,/keys"), true),
            (format!("-D{ALLOWED_FILES}=/other -D{ALLOWED_URLS}=file:///keys"), true),
            (format!("-D{ALLOWED_FILES}=/other"), false),
            (format!("-D{ALLOWED_FILES}="), false),
        ] {
            let java = JavaOptions::of(&[("KAFKA_OPTS", &options)]).unwrap();
            let location = Location::new(&java.for_oauth(&settings), "url");
            assert_eq!(location.is_ok(), is_allowed, "{options}");
        }
    }
}
