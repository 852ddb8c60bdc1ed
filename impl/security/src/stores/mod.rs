//! Key stores and trust stores, by the keys `ssl.keystore.*` and `ssl.truststore.*`.

mod chain;
mod content;
mod encryption;
mod errors;
mod jks;
mod pem;
mod pkcs12;

use rustls::pki_types::CertificateDer;

pub(crate) use self::chain::Identity;
pub(crate) use self::content::read_file;
use self::content::{Content, value};
use self::errors::{StoreError, key_error, store_error};
use crate::{SettingError, Settings, certificate};

/// The key of the file with revocation lists. It has this name in librdkafka; Kafka has none.
pub(crate) const REVOCATION_LISTS: &str = "ssl.crl.location";
const KEY: &str = "ssl.keystore.key";
const KEY_PASSWORD: &str = "ssl.key.password";

/// The configuration keys of a store.
struct Keys {
    kind: &'static str,
    location: &'static str,
    password: &'static str,
    /// Certificates in PEM format as the value.
    certificates: &'static str,
}

const KEY_STORE: Keys = Keys {
    kind: "ssl.keystore.type",
    location: "ssl.keystore.location",
    password: "ssl.keystore.password",
    certificates: "ssl.keystore.certificate.chain",
};

const TRUST_STORE: Keys = Keys {
    kind: "ssl.truststore.type",
    location: "ssl.truststore.location",
    password: "ssl.truststore.password",
    certificates: "ssl.truststore.certificates",
};

/// The content of a store.
#[derive(Default)]
struct Store {
    /// The private keys in the order of the file.
    keys: Vec<KeyEntry>,
    /// The trusted certificates.
    trusted: Vec<CertificateDer<'static>>,
}

/// A private key, and the certificates that can belong to its chain.
struct KeyEntry {
    pkcs8: Vec<u8>,
    certificates: Vec<CertificateDer<'static>>,
}

/// Loads the private keys with their certificates. Returns `None` without a key store.
pub(crate) fn load_keys(settings: &Settings) -> Result<Option<Vec<Identity>>, SettingError> {
    let (key, chain) = (value(settings, KEY), value(settings, KEY_STORE.certificates));
    for (missing, other) in [(KEY, KEY_STORE.certificates), (KEY_STORE.certificates, KEY)] {
        if key.is_some() != chain.is_some() && value(settings, missing).is_none() {
            let rule = format!("{other} is not allowed without {missing}");
            return Err(settings.error(missing, rule, "Set both to values in PEM format."));
        }
    }
    let Some(content) = Content::read(settings, &KEY_STORE)? else { return Ok(None) };
    let source = if key.is_some() { KEY } else { KEY_STORE.location };
    let keys = match content {
        Content::Pem(text) => {
            let password = value(settings, KEY_PASSWORD);
            let certificates = pem::certificates(&text)
                .map_err(|error| store_error(settings, &KEY_STORE, &error))?;
            let pkcs8 = pem::private_key(key.unwrap_or(&text), password)
                .map_err(|error| key_error(settings, source, &error))?;
            vec![KeyEntry { pkcs8, certificates }]
        }
        Content::Binary(bytes) => {
            let password = value(settings, KEY_STORE.password).unwrap_or_default();
            let key_password = value(settings, KEY_PASSWORD).unwrap_or(password);
            let store = parse(&bytes, Some(password), Some(key_password));
            store.map_err(|error| store_error(settings, &KEY_STORE, &error))?.keys
        }
    };
    if keys.is_empty() {
        let rule = "The key store contains no private key";
        let way_out = format!("Use a store with a private key, or set {}.", TRUST_STORE.location);
        return Err(settings.error(source, rule, way_out));
    }
    let (mut identities, mut rules) = (Vec::new(), Vec::new());
    for key in &keys {
        match chain::certify(key) {
            Ok(identity) => identities.push(identity),
            Err(rule) => rules.push(rule),
        }
    }
    if identities.is_empty() {
        let way_out = "Use a supported private key with its own certificate.";
        return Err(settings.error(source, rules.remove(0), way_out));
    }
    for rule in rules {
        tracing::warn!(
            "One of the private keys in {} is not used. {rule}",
            settings.source(source)
        );
    }
    Ok(Some(identities))
}

/// Loads the trusted certificates. Returns `None` without a trust store.
pub(crate) fn load_trusted(
    settings: &Settings,
) -> Result<Option<Vec<CertificateDer<'static>>>, SettingError> {
    let trusted = match Content::read(settings, &TRUST_STORE)? {
        None => return Ok(None),
        Some(Content::Pem(text)) => pem::certificates(&text),
        Some(Content::Binary(bytes)) => {
            parse(&bytes, value(settings, TRUST_STORE.password), None).map(|store| store.trusted)
        }
    };
    let trusted = trusted.map_err(|error| store_error(settings, &TRUST_STORE, &error))?;
    if trusted.is_empty() {
        let rule = "The trust store contains no trusted certificate";
        // Java ignores the certificates that `openssl pkcs12` writes without a private key.
        let way_out = "Import the certificate of the CA with 'keytool -importcert'.";
        return Err(settings.error(TRUST_STORE.location, rule, way_out));
    }
    Ok(Some(trusted))
}

/// Loads revocation lists: any number in PEM format, or one in DER. Returns `None` without a file.
pub(crate) fn load_revocation_lists(
    settings: &Settings,
) -> Result<Option<Vec<Vec<u8>>>, SettingError> {
    let Some(location) = value(settings, REVOCATION_LISTS) else { return Ok(None) };
    let error = |reason: String| {
        let way_out =
            "Set it to the path of a file with revocation lists in the format PEM or DER.";
        settings.error(
            REVOCATION_LISTS,
            format!("Cannot read the revocation lists: {reason}"),
            way_out,
        )
    };
    let bytes = read_file(location.as_ref()).map_err(|reason| error(reason.to_string()))?;
    let text = String::from_utf8_lossy(&bytes);
    if text.trim().is_empty() {
        return Err(error("the file is empty".to_owned()));
    }
    let lists = pem::revocation_lists(&text);
    let lists = lists.map_err(|_| error("a section in PEM format is damaged".to_owned()))?;
    if !lists.is_empty() {
        return Ok(Some(lists));
    }
    let der = CertificateDer::from(bytes.as_slice());
    if pem::certificates(&text).is_ok() || certificate::parse(&der).is_ok() {
        return Err(error("the file contains a certificate, but no list".to_owned()));
    }
    Ok(Some(vec![bytes]))
}

/// Parses arbitrary bytes as a store of each format.
#[cfg(any(test, fuzzing))]
pub(crate) fn fuzz(bytes: &[u8]) {
    // Without the password of the store, its content is read although its MAC is wrong.
    let keys = parse(bytes, None, Some("key-secret")).map_or_default(|store| store.keys);
    let _ = parse(bytes, Some("store-secret"), None);
    let text = String::from_utf8_lossy(bytes);
    let pem = pem::private_key(&text, None).ok().zip(pem::certificates(&text).ok());
    let pem = pem.map(|(pkcs8, certificates)| KeyEntry { pkcs8, certificates });
    for key in keys.iter().chain(&pem) {
        let _ = chain::certify(key);
    }
}

/// Returns whether the settings name a trust store.
pub(crate) fn has_trust_store(settings: &Settings) -> bool {
    [TRUST_STORE.location, TRUST_STORE.certificates]
        .iter()
        .any(|key| value(settings, key).is_some())
}

/// Parses a JKS, JCEKS or PKCS12 store. The content determines the format, as in Java. Without
/// `key_password`, private keys are not decrypted.
fn parse(
    bytes: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<Store, StoreError> {
    if jks::MAGICS.iter().any(|magic| bytes.starts_with(magic)) {
        jks::parse(bytes, password, key_password)
    } else if bytes.starts_with(b"-----BEGIN") {
        Err(StoreError::format("it is a PEM file"))
    } else {
        pkcs12::parse(bytes, password, key_password)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_without_revocation_lists_is_described() {
        let pem = include_str!("../../tests/data/ca.crt");
        let der = pem::certificates(pem).unwrap().remove(0);
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut settings = Settings::default();
        settings.set(REVOCATION_LISTS, REVOCATION_LISTS, file.path().to_str().unwrap());
        for (bytes, expected) in
            [(&b""[..], "is empty"), (pem.as_bytes(), "a certificate"), (&der[..], "a certificate")]
        {
            std::fs::write(&file, bytes).unwrap();
            let error = load_revocation_lists(&settings).unwrap_err();
            assert!(error.rule.contains(expected), "{error}");
        }
    }
}
