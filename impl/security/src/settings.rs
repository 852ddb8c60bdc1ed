//! The values of security keys.

use std::collections::BTreeMap;
use std::fmt;

/// The values of the security keys that apply to one listener or client. Each value has the name of
/// the key that set it, such as `listener.name.internal.ssl.keystore.location`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings {
    values: BTreeMap<String, Setting>,
}

#[derive(Clone, PartialEq, Eq)]
struct Setting {
    source: String,
    value: String,
}

impl Settings {
    /// Sets a key. `source` is the key in the configuration, which errors name.
    pub fn set(&mut self, key: &str, source: &str, value: &str) {
        let setting = Setting { source: source.to_owned(), value: value.to_owned() };
        self.values.insert(key.to_owned(), setting);
    }

    /// Returns the value of a key, or `None` if it is not set. Defaults are those of the functions
    /// that read the settings.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(|setting| setting.value.as_str())
    }

    /// Returns the name of the key in the configuration.
    pub fn source<'a>(&'a self, key: &'a str) -> &'a str {
        self.values.get(key).map_or(key, |setting| &setting.source)
    }

    /// Returns the settings whose keys begin with `prefix`.
    pub(crate) fn with_prefix(&self, prefix: &str) -> Self {
        let mut settings = self.clone();
        settings.values.retain(|key, _| key.starts_with(prefix));
        settings
    }

    /// Returns the keys with their values.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(key, setting)| (key.as_str(), setting.value.as_str()))
    }

    /// Creates an error for a key.
    pub fn error(
        &self,
        key: &str,
        rule: impl Into<String>,
        way_out: impl Into<String>,
    ) -> SettingError {
        SettingError {
            key: self.source(key).to_owned(),
            value: self.get(key).map(str::to_owned),
            rule: rule.into(),
            way_out: way_out.into(),
        }
    }
}

impl fmt::Debug for Settings {
    /// Shows only the keys, because values include passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

/// An invalid setting.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error("{rule}")]
pub struct SettingError {
    /// The key in the configuration.
    pub key: String,
    /// The value, which may be a secret. `None` if the key is not set.
    pub value: Option<String>,
    /// The violated rule.
    pub rule: String,
    /// How to fix it.
    pub way_out: String,
}

impl fmt::Debug for SettingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SettingError")
            .field("key", &self.key)
            .field("rule", &self.rule)
            .finish_non_exhaustive()
    }
}
