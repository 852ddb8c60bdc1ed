//! The place where an OAuth server publishes its keys, and a thread that reads them.

use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};
use std::{fmt, fs, thread};

use ureq::Agent;

use super::https;
use super::keys::{self, Key};
use crate::{SettingError, Settings};

const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const REFRESH: &str = "sasl.oauthbearer.jwks.endpoint.refresh.ms";
const RETRY: &str = "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms";
const MAX_RETRY: &str = "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms";

/// Minimum time between two updates that tokens with unknown keys cause. Every client can send such tokens.
const MIN_INTERVAL: Duration = Duration::from_secs(10);
/// Minimum time between two reads, whatever the configuration says.
const MIN_DELAY: Duration = Duration::from_millis(100);
/// Maximum time for one request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a key set.
const MAX_BYTES: u64 = 1 << 20;

/// The current keys of an OAuth server. They are updated until this is dropped.
pub(super) struct Endpoint {
    keys: Arc<RwLock<Arc<Vec<Key>>>>,
    update_requests: SyncSender<()>,
}

/// The times between updates.
#[derive(Clone, Copy, Debug)]
struct Intervals {
    refresh: Duration,
    /// The delay after the first failure. It doubles with each further one.
    retry: Duration,
    max_retry: Duration,
    /// Minimum time between requested updates.
    min: Duration,
}

enum Source {
    File(PathBuf),
    Web { agent: Agent, url: String },
}

impl Endpoint {
    /// Starts to read the keys. If they are in a file, it must be valid now. The node also starts while the server is unavailable.
    pub(super) fn new(settings: &Settings) -> Result<Self, SettingError> {
        let duration = |key, default| match settings.get(key).map(|text| text.trim().parse()) {
            None => Ok(Duration::from_millis(default)),
            Some(Ok(ms)) => Ok(Duration::from_millis(ms).max(MIN_DELAY)),
            Some(Err(_)) => Err(settings.error(
                key,
                "It is not a number of milliseconds",
                "Set it to a whole number from 0 on.",
            )),
        };
        let intervals = Intervals {
            refresh: duration(REFRESH, 3_600_000)?,
            retry: duration(RETRY, 100)?,
            max_retry: duration(MAX_RETRY, 10_000)?,
            min: MIN_INTERVAL,
        };
        let source = Source::new(settings)?;
        let keys = match &source {
            Source::File(_) => Some(source.read().map_err(|reason| {
                let way_out = "Set it to the URL of the server's key set (JWKS).";
                settings.error(URL, format!("Cannot read the keys: {reason}"), way_out)
            })?),
            Source::Web { .. } => None,
        };
        Self::start(source, keys, intervals, settings.source(URL)).map_err(|error| {
            settings.error(URL, format!("Cannot start a thread: {error}"), "Stop other processes.")
        })
    }

    /// Starts the thread that updates the keys. Without `keys`, it reads them at once.
    fn start(
        source: Source,
        keys: Option<Vec<Key>>,
        intervals: Intervals,
        name: &str,
    ) -> std::io::Result<Self> {
        let (update_requests, requests) = sync_channel(1);
        let first_delay = if keys.is_some() { intervals.refresh } else { Duration::ZERO };
        let keys = Arc::new(RwLock::new(Arc::new(keys.unwrap_or_default())));
        let updater = Updater { source, keys: keys.clone(), intervals, name: name.to_owned() };
        thread::Builder::new()
            .name("oauth-keys".to_owned())
            .spawn(move || updater.run(&requests, first_delay))?;
        Ok(Self { keys, update_requests })
    }

    /// Returns the keys as they were read last.
    pub(super) fn keys(&self) -> Arc<Vec<Key>> {
        self.keys.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Reads the keys again soon.
    pub(super) fn request_update(&self) {
        // If the queue is full, an update is pending already.
        let _ = self.update_requests.try_send(());
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").finish_non_exhaustive()
    }
}

struct Updater {
    source: Source,
    keys: Arc<RwLock<Arc<Vec<Key>>>>,
    intervals: Intervals,
    /// The configuration key with the URL. The URL itself may contain a password.
    name: String,
}

impl Updater {
    /// Reads the keys regularly and on request, until the other end of the queue is dropped.
    fn run(&self, requests: &Receiver<()>, first_delay: Duration) {
        let Intervals { refresh, retry, max_retry, min } = self.intervals;
        let mut last = Instant::now();
        let mut delay = first_delay;
        let mut next_retry = retry;
        loop {
            match requests.recv_timeout(delay.saturating_sub(last.elapsed())) {
                Ok(()) => {
                    delay = delay.min(min);
                    continue;
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            let result = self.source.read();
            last = Instant::now();
            match result {
                Ok(keys) => {
                    *self.keys.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(keys);
                    (delay, next_retry) = (refresh, retry);
                }
                Err(reason) => {
                    delay = next_retry.min(max_retry);
                    next_retry = delay.saturating_mul(2);
                    let (name, ms) = (&self.name, delay.as_millis());
                    tracing::warn!(
                        "Cannot read the keys for OAUTHBEARER from {name}: {reason}. The next attempt is in {ms} ms"
                    );
                }
            }
        }
    }
}

impl Source {
    fn new(settings: &Settings) -> Result<Self, SettingError> {
        let url = settings.get(URL).map(str::trim).filter(|url| !url.is_empty());
        let Some(url) = url else {
            return Err(settings.error(
                URL,
                "Signed tokens cannot be verified without the keys of the OAuth server",
                "Set it to the URL of the server's key set (JWKS), https://... or file:///...",
            ));
        };
        let (scheme, rest) = url.split_once(':').unwrap_or_default();
        if scheme.eq_ignore_ascii_case("file") {
            return Ok(Self::File(rest.strip_prefix("//").unwrap_or(rest).into()));
        }
        if !scheme.eq_ignore_ascii_case("https") {
            return Err(settings.error(
                URL,
                "The URL must have the scheme https or file. Without TLS, an attacker could replace the keys",
                "Write https://... or file:///...",
            ));
        }
        let config = Agent::config_builder()
            .https_only(true)
            .timeout_global(Some(TIMEOUT))
            // As in Java, the environment sets no proxy.
            .proxy(None);
        Ok(Self::Web { agent: https::agent(config.build(), settings)?, url: url.to_owned() })
    }

    fn read(&self) -> Result<Vec<Key>, String> {
        match self {
            Self::File(path) => {
                let json =
                    fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
                keys::parse(&json)
            }
            Self::Web { agent, url } => {
                let mut response = agent.get(url).call().map_err(|error| error.to_string())?;
                let body = response.body_mut().with_config().limit(MAX_BYTES).read_to_vec();
                keys::parse(&body.map_err(|error| error.to_string())?)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_again_on_request() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys.json");
        let set = |ids: &[&str]| {
            let key = |id: &&str| format!(r#"{{"kty":"RSA","kid":"{id}","n":"AQ","e":"AQ"}}"#);
            let keys: Vec<_> = ids.iter().map(key).collect();
            fs::write(&path, format!(r#"{{"keys":[{}]}}"#, keys.join(","))).unwrap();
        };
        set(&["a"]);
        let hour = Duration::from_hours(1);
        let min = Duration::from_millis(1);
        let intervals = Intervals { refresh: hour, retry: hour, max_retry: hour, min };
        let source = Source::File(path.clone());
        let keys = source.read().unwrap();
        let endpoint = Endpoint::start(source, Some(keys), intervals, "").unwrap();
        assert_eq!(endpoint.keys().len(), 1);
        set(&["a", "b"]);
        endpoint.request_update();
        while endpoint.keys().len() < 2 {
            thread::yield_now();
        }
    }

    #[test]
    fn urls_must_be_secure() {
        for url in ["", "http://localhost/keys", "/keys.json", "file:///does/not/exist"] {
            let mut settings = Settings::default();
            settings.set(URL, "name", url);
            assert_eq!(Endpoint::new(&settings).unwrap_err().key, "name", "{url}");
        }
    }
}
