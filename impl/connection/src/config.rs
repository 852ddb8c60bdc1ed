//! The types that the configurations of clients and nodes share.

use std::collections::BTreeMap;
use std::fmt;

use kraftig_security::SettingError;
use kraftig_security::jaas::FILE_PROPERTY;

/// Keys and values as text, from a file or the command line.
pub type Properties = BTreeMap<String, String>;

/// A host name or address and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    /// The host without the brackets of an IPv6 address.
    pub host: String,
    /// The port. Not 0, unless the node only listens there.
    pub port: u16,
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// An invalid value. The message begins with that of Kafka, followed by the value and the fix.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub struct ConfigError {
    /// The key.
    pub key: String,
    /// The value, or `None` if the key is not set.
    pub value: Option<String>,
    /// The violated rule, in Kafka's words.
    pub rule: String,
    /// How to fix it.
    pub way_out: String,
}

/// Keys whose values errors do not show: the passwords of a node, and the keys that only clients
/// have.
const HIDDEN_KEYS: [&str; 16] = [
    "delegation.token.secret.key",
    "kraftig.jaas.file",
    "rsm.config.storage.aws.access.key.id",
    "rsm.config.storage.aws.secret.access.key",
    "sasl.jaas.config",
    "sasl.mechanism",
    "sasl.oauthbearer.assertion.private.key.passphrase",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.header.urlencode",
    "security.protocol",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.password",
    "ssl.truststore.certificates",
    "ssl.truststore.password",
];

impl ConfigError {
    /// Returns whether messages omit the value of a key, because it may be a secret.
    pub fn hides_value_of(key: &str) -> bool {
        let of_listener = key.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
        let name = of_listener.map_or(key, |(_, name)| name);
        let is_hidden = HIDDEN_KEYS.iter().any(|hidden| name.ends_with(hidden));
        let is_of_mechanism = name.contains(".sasl.");
        // Java's options and the variables that contain them, such as `KAFKA_OPTS`.
        let is_of_java = (name.starts_with("java") || name.contains(char::is_uppercase))
            && !key.starts_with("jdk.tls.");
        let paths = [FILE_PROPERTY, "javax.net.ssl.trustStore", "javax.net.ssl.keyStore"];
        is_hidden || is_of_mechanism || is_of_java && !paths.contains(&key)
    }
}

impl From<SettingError> for ConfigError {
    fn from(error: SettingError) -> Self {
        let SettingError { key, value, rule, way_out } = error;
        Self { key, value, rule, way_out }
    }
}

impl fmt::Debug for ConfigError {
    /// Does not show the value, which may be a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConfigError")
            .field("key", &self.key)
            .field("rule", &self.rule)
            .finish_non_exhaustive()
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let secret = Self::hides_value_of(&self.key);
        writeln!(f, "{}", self.rule)?;
        match &self.value {
            Some(_) if secret => writeln!(f, "  now:  {}=[hidden]", self.key)?,
            Some(value) => writeln!(f, "  now:  {}={value}", self.key)?,
            None => writeln!(f, "  now:  {} is not set", self.key)?,
        }
        write!(f, "  do:   {}", self.way_out)
    }
}
