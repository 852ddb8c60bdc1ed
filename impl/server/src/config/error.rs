//! Configuration errors with instructions to fix them.

use std::fmt;
use std::path::PathBuf;

use kraftig_log::properties::PropertiesError;
use kraftig_security::jaas::FILE_PROPERTY;

use super::typos::is_of_authorizer;
use super::{FileError, definitions};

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

impl ConfigError {
    /// Creates an error for a key with its value, if any.
    pub(super) fn new(
        key: &str,
        value: Option<&str>,
        rule: impl Into<String>,
        way_out: impl Into<String>,
    ) -> Self {
        Self {
            key: key.to_owned(),
            value: value.map(str::to_owned),
            rule: rule.into(),
            way_out: way_out.into(),
        }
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
        let secret = is_secret(&self.key);
        writeln!(f, "{}", self.rule)?;
        match &self.value {
            Some(_) if secret => writeln!(f, "  now:  {}=[hidden]", self.key)?,
            Some(value) => writeln!(f, "  now:  {}={value}", self.key)?,
            None => writeln!(f, "  now:  {} is not set", self.key)?,
        }
        write!(f, "  do:   {}", self.way_out)
    }
}

/// Whether the value of a key must not be shown. Unknown keys count as secret, because plugins and login modules have passwords, too.
pub(super) fn is_secret(key: &str) -> bool {
    definitions::resolve(key).is_none_or(definitions::Definition::is_sensitive)
        && !is_of_authorizer(key)
        && ![FILE_PROPERTY, "javax.net.ssl.trustStore", "javax.net.ssl.keyStore"].contains(&key)
}

/// Why a configuration file cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file cannot be read.
    #[error("Cannot read the configuration file {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The file has a syntax error.
    #[error("{}: {source}", path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The error with its position.
        source: PropertiesError,
    },
    /// The file is not text.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The error.
        source: FileError,
    },
    /// A value is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
}
