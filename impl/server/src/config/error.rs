//! Configuration errors with instructions to fix them.

use std::path::PathBuf;

use kraftig_log::properties::PropertiesError;
use kraftig_security::jaas::FILE_PROPERTY;

use super::typos::is_of_authorizer;
use super::{ConfigError, FileError, definitions};

/// Creates an error for a key with its value, if any.
pub(super) fn config_error(
    key: &str,
    value: Option<&str>,
    rule: impl Into<String>,
    way_out: impl Into<String>,
) -> ConfigError {
    // The error hides passwords by itself, but it cannot recognize unknown keys.
    let is_shown = !is_secret(key) || ConfigError::hides_value_of(key);
    let value = value.map(|value| if is_shown { value } else { "[hidden]" }.to_owned());
    ConfigError { key: key.to_owned(), value, rule: rule.into(), way_out: way_out.into() }
}

/// Whether the value of a key must not be shown. Unknown keys count as secret, because plugins and
/// login modules have passwords, too.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_hide_the_values_of_passwords_and_unknown_keys() {
        for key in definitions::broker() {
            assert_eq!(ConfigError::hides_value_of(key.name), key.is_sensitive(), "{}", key.name);
        }
        let error = config_error("plugin.token", Some("value"), "", "").to_string();
        assert!(error.contains("plugin.token=[hidden]"), "{error}");
    }
}
