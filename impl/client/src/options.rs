//! The configuration of a client.

use std::time::Duration;

use kraftig_connection::{ConfigError, Properties, SharedSecurity};
use kraftig_security::{ClientSecurity, JavaOptions, Settings};

use crate::Error;

/// The configuration of a client. The defaults are those of Kafka's admin client.
#[derive(Clone, Debug)]
pub struct Options {
    /// The name of this client in the logs and quotas of the brokers: `client.id`.
    pub client_id: String,
    /// Timeout for a connection: `socket.connection.setup.timeout.ms`.
    pub connect_timeout: Duration,
    /// Timeout for one attempt to send a request: `request.timeout.ms`.
    pub request_timeout: Duration,
    /// Timeout for all attempts together: `default.api.timeout.ms`.
    pub timeout: Duration,
    /// Maximum number of further attempts: `retries`.
    pub retries: u32,
    /// Delay before the second attempt, which doubles for each further one: `retry.backoff.ms`.
    pub backoff: Duration,
    /// Maximum delay between attempts: `retry.backoff.max.ms`.
    pub max_backoff: Duration,
    /// Maximum size of a response in bytes.
    pub max_response_bytes: usize,
    /// TLS and SASL: `security.protocol`, `ssl.*`, `sasl.*`.
    pub security: SharedSecurity,
    /// Is called when a request is repeated for the first time, with the error and the remaining
    /// time.
    pub on_retry: Option<fn(&Error, Duration)>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            client_id: "kraftig-tool".to_owned(),
            connect_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            timeout: Duration::from_mins(1),
            retries: u32::MAX,
            backoff: Duration::from_millis(100),
            max_backoff: Duration::from_secs(1),
            max_response_bytes: 256 << 20,
            security: SharedSecurity::default(),
            on_retry: None,
        }
    }
}

/// A value that an option does not accept.
#[derive(Clone, Debug, thiserror::Error)]
pub enum InvalidOption {
    /// A key has an invalid value.
    #[error("{key}={value}: {rule}")]
    Value {
        /// The key.
        key: &'static str,
        /// Its value.
        value: String,
        /// The valid values.
        rule: &'static str,
    },
    /// The client cannot use TLS or SASL as configured.
    #[error(transparent)]
    Security(#[from] ConfigError),
}

impl Options {
    /// Reads the keys of a client's properties file. Other keys are ignored. As in Java, the
    /// options in `KAFKA_OPTS` and similar variables can name a JAAS file and a trust store.
    pub fn from_properties(properties: &Properties) -> Result<Self, InvalidOption> {
        let mut options = Self::default();
        if let Some(client_id) = properties.get("client.id") {
            options.client_id.clone_from(client_id);
        }
        if let Some(retries) = number(properties, "retries", "write a number, such as 0")? {
            options.retries = retries;
        }
        for (key, option) in [
            ("socket.connection.setup.timeout.ms", &mut options.connect_timeout),
            ("request.timeout.ms", &mut options.request_timeout),
            ("default.api.timeout.ms", &mut options.timeout),
            ("retry.backoff.ms", &mut options.backoff),
            ("retry.backoff.max.ms", &mut options.max_backoff),
        ] {
            let rule = "write a number of milliseconds, such as 5000";
            if let Some(ms) = number(properties, key, rule)? {
                *option = Duration::from_millis(ms.into());
            }
        }
        options.security = security(properties)?;
        Ok(options)
    }
}

fn security(properties: &Properties) -> Result<SharedSecurity, ConfigError> {
    let mut settings = Settings::default();
    for (key, value) in properties {
        settings.set(key, key, value.trim());
    }
    let (security, tokens) = ClientSecurity::load(&settings, &JavaOptions::of_client)?;
    Ok(SharedSecurity::new(security, tokens))
}

fn number(
    properties: &Properties,
    key: &'static str,
    rule: &'static str,
) -> Result<Option<u32>, InvalidOption> {
    // Kafka's numbers are signed.
    parse(properties, key, rule, |value| u32::try_from(value.parse::<i32>().ok()?).ok())
}

/// Returns the value of a key, if it is present. `parse` returns `None` for an invalid value.
pub(crate) fn parse<T>(
    properties: &Properties,
    key: &'static str,
    rule: &'static str,
    parse: impl Fn(&str) -> Option<T>,
) -> Result<Option<T>, InvalidOption> {
    let parse = |value: &String| {
        let invalid = || InvalidOption::Value { key, value: value.clone(), rule };
        parse(value.trim()).ok_or_else(invalid)
    };
    properties.get(key).map(parse).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(key: &str, value: &str) -> Result<Options, InvalidOption> {
        Options::from_properties(&Properties::from([(key.to_owned(), value.to_owned())]))
    }

    #[test]
    fn keys_are_those_of_kafka() {
        let options = read("default.api.timeout.ms", " 1500 ").unwrap();
        assert_eq!(options.timeout, Duration::from_millis(1500));
        assert_eq!(read("retries", "0").unwrap().retries, 0);
        assert_eq!(read("client.id", "x").unwrap().client_id, "x");
        read("acks", "all").unwrap();
        for value in ["1s", "-1", "2147483648", ""] {
            let error = read("request.timeout.ms", value).unwrap_err().to_string();
            assert!(error.starts_with(&format!("request.timeout.ms={value}: ")), "{error}");
        }
    }

    #[test]
    fn errors_about_security_contain_no_secret() {
        let properties = [
            ("security.protocol", "SASL_SSL"),
            ("sasl.mechanism", "PLAIN"),
            ("sasl.jaas.config", "a required password=1secret;"),
        ];
        let pairs = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let error = Options::from_properties(&pairs.into()).unwrap_err().to_string();
        assert!(error.contains("sasl.jaas.config=[hidden]"), "{error}");
        assert!(!error.contains("secret"), "{error}");
    }
}
