//! Errors of stores, and how to fix them.

use super::content::value;
use super::{KEY_PASSWORD, Keys};
use crate::{SettingError, Settings};

/// The reason why a store cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum StoreError {
    /// The password of the store is wrong or missing.
    Password,
    /// The password of a private key is wrong or missing.
    KeyPassword,
    /// The store is damaged, or has an unsupported format.
    Format(String),
}

impl StoreError {
    pub(super) fn format(reason: impl Into<String>) -> Self {
        Self::Format(reason.into())
    }

    pub(super) fn damaged() -> Self {
        Self::format("it is damaged")
    }
}

/// Describes an error of a store.
pub(super) fn store_error(settings: &Settings, keys: &Keys, error: &StoreError) -> SettingError {
    let Keys { kind, location, password, certificates } = keys;
    let source = if value(settings, certificates).is_some() { certificates } else { location };
    match error {
        StoreError::Password if value(settings, password).is_some() => {
            let way_out = format!("Set it to the password of the file in {location}.");
            settings.error(password, "Wrong password of the store", way_out)
        }
        StoreError::Password => {
            let rule = "The store cannot be read without its password";
            settings.error(password, rule, format!("Set {password}, or use a store in PEM format."))
        }
        StoreError::KeyPassword => key_error(settings, source, error),
        StoreError::Format(reason) => {
            let way_out = format!("Use a store in the format JKS, PKCS12 or PEM, and set {kind}.");
            settings.error(source, format!("Cannot load the store: {reason}"), way_out)
        }
    }
}

/// Describes an error of a private key in the value of `source`.
pub(super) fn key_error(settings: &Settings, source: &str, error: &StoreError) -> SettingError {
    if let StoreError::Format(reason) = error {
        let way_out = "Convert the key with 'openssl pkcs8 -topk8 -in KEY -out NEW'. Add -nocrypt for a key without a password.";
        return settings.error(source, format!("Cannot load the private key: {reason}"), way_out);
    }
    let rule = match value(settings, KEY_PASSWORD) {
        Some(_) => "Wrong password of the private key",
        None => "The private key has a password of its own",
    };
    let way_out =
        "Set it to the password of the private key. In most PKCS12 stores it is that of the store.";
    settings.error(KEY_PASSWORD, rule, way_out)
}
