//! The security keys that apply to one listener, or to one mechanism on it.

use kraftig_security::Settings;

use super::super::by_listener::PREFIX;
use super::super::definitions::Definition;
use super::super::values::Values;
use super::super::{ConfigError, Properties, config_error, definitions};

/// The security keys that apply to one listener, or to one mechanism on it. The key with the
/// longest prefix counts.
pub(super) struct Scope<'a> {
    properties: &'a Properties,
    /// The prefixes of the keys, longest first.
    prefixes: Vec<String>,
    pub(super) values: Values,
}

/// Whether a key can be set for a single listener.
pub(in super::super) fn is_for_listener(key: &str) -> bool {
    ["ssl.", "sasl.", "connections.max.reauth."].iter().any(|prefix| key.starts_with(prefix))
        && !key.starts_with("sasl.mechanism.")
}

/// Returns the definition of a key for one listener, or for a mechanism on it.
pub(in super::super) fn definition_of(key: &str) -> Option<&'static Definition> {
    let rest = key.strip_prefix(PREFIX)?;
    rest.match_indices('.').find_map(|(at, _)| definitions::find(&rest[at + 1..]))
}

impl<'a> Scope<'a> {
    /// Returns the keys that apply to a listener.
    pub(super) fn of_listener(
        properties: &'a Properties,
        values: &Values,
        name: &str,
        warnings: &mut Vec<String>,
    ) -> Result<Self, ConfigError> {
        let all = Self { properties, prefixes: Vec::new(), values: values.clone() };
        all.within(format!("{PREFIX}{}.", name.to_lowercase()), warnings)
    }

    /// Returns the keys that apply to a mechanism on this listener.
    pub(super) fn of_mechanism(
        &self,
        name: &str,
        warnings: &mut Vec<String>,
    ) -> Result<Self, ConfigError> {
        self.within(self.own_key(&format!("{}.", name.to_lowercase())), warnings)
    }

    fn within(&self, prefix: String, warnings: &mut Vec<String>) -> Result<Self, ConfigError> {
        let values =
            self.values.with_prefixed(self.properties, &prefix, is_for_listener, warnings)?;
        let prefixes = std::iter::once(prefix).chain(self.prefixes.iter().cloned()).collect();
        Ok(Self { properties: self.properties, prefixes, values })
    }

    /// Returns the key that sets a value for nothing but this scope.
    pub(super) fn own_key(&self, key: &str) -> String {
        format!("{}{key}", self.prefixes.first().map_or("", String::as_str))
    }

    /// Whether a key is set for nothing but this scope.
    pub(super) fn has_own(&self, key: &str) -> bool {
        self.properties.contains_key(&self.own_key(key))
    }

    /// Returns the key that sets the value, or the key without a prefix for a default.
    pub(super) fn source(&self, key: &str) -> String {
        let prefixed = self.prefixes.iter().map(|prefix| format!("{prefix}{key}"));
        prefixed.into_iter().find(|key| self.properties.contains_key(key)).unwrap_or(key.to_owned())
    }

    /// Creates an error for a key.
    pub(super) fn error(
        &self,
        key: &str,
        rule: impl Into<String>,
        way_out: impl Into<String>,
    ) -> ConfigError {
        config_error(&self.source(key), self.values.show(key).as_deref(), rule, way_out)
    }

    /// Returns the keys with the prefix that are set.
    pub(super) fn settings(&self, prefix: &str) -> Settings {
        let mut settings = Settings::default();
        let names = definitions::broker().iter().map(|definition| definition.name);
        for key in names.filter(|key| key.starts_with(prefix) && self.values.is_set(key)) {
            if let Some(value) = self.values.show(key) {
                settings.set(key, &self.source(key), &value);
            }
        }
        settings
    }
}
