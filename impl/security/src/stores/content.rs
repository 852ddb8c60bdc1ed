//! Reads stores from files and values.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use super::{KEY_PASSWORD, Keys};
use crate::{SettingError, Settings};

/// Maximum size of a store in bytes.
const MAX_BYTES: u64 = 16 << 20;

/// The content of a store before it is parsed.
pub(super) enum Content<'a> {
    Pem(Cow<'a, str>),
    Binary(Vec<u8>),
}

impl<'a> Content<'a> {
    /// Reads a store. Returns `None` if it is not configured.
    pub(super) fn read(settings: &'a Settings, keys: &Keys) -> Result<Option<Self>, SettingError> {
        let is_pem = match value(settings, keys.kind).unwrap_or("JKS").to_uppercase().as_str() {
            "PEM" => true,
            "JKS" | "CASEEXACTJKS" | "JCEKS" | "PKCS12" => false,
            _ => {
                let way_out = "Set it to JKS, JCEKS, PKCS12 or PEM.";
                return Err(settings.error(keys.kind, "Unknown type of a store", way_out));
            }
        };
        let certificates = value(settings, keys.certificates);
        let location = value(settings, keys.location);
        if certificates.is_some() && !is_pem {
            let rule = format!("{} is allowed only with the type PEM", keys.certificates);
            return Err(settings.error(keys.kind, rule, format!("Set {}=PEM.", keys.kind)));
        }
        if certificates.is_some() && location.is_some() {
            let rule = format!("{} is not allowed with {}", keys.location, keys.certificates);
            return Err(settings.error(keys.location, rule, "Remove one of the two settings."));
        }
        if value(settings, keys.password).is_some() {
            if certificates.or(location).is_none() {
                let rule = format!("{} is not allowed without {}", keys.password, keys.location);
                let way_out = "Set it to the path of the store.";
                return Err(settings.error(keys.location, rule, way_out));
            }
            if is_pem {
                let rule = "A store in PEM format has no password";
                let way_out = format!("Remove it. An encrypted private key needs {KEY_PASSWORD}.");
                return Err(settings.error(keys.password, rule, way_out));
            }
        }
        if let Some(certificates) = certificates {
            return Ok(Some(Self::Pem(certificates.into())));
        }
        let Some(location) = location else { return Ok(None) };
        let bytes = read_file(location.as_ref()).map_err(|error| {
            let rule = format!("Cannot read the store: {error}");
            settings.error(keys.location, rule, "Set it to the path of a readable store.")
        })?;
        Ok(Some(if is_pem {
            Self::Pem(String::from_utf8_lossy(&bytes).into_owned().into())
        } else {
            Self::Binary(bytes)
        }))
    }
}

/// Returns the value of a key. An empty value counts as not set.
pub(super) fn value<'a>(settings: &'a Settings, key: &str) -> Option<&'a str> {
    settings.get(key).filter(|value| !value.is_empty())
}

/// Reads a regular file of limited size.
pub(crate) fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::other("it is not a file"));
    }
    let mut bytes = Vec::new();
    file.take(MAX_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(io::Error::other(format!("it is larger than {} MiB", MAX_BYTES >> 20)));
    }
    Ok(bytes)
}
