//! TLS versions and cipher suites.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::{ALL_CIPHER_SUITES, kx_group};
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use super::secp521r1::SECP521R1;
use crate::{SettingError, Settings};

pub(super) const PROTOCOLS: &str = "ssl.enabled.protocols";
const PROTOCOL: &str = "ssl.protocol";
pub(super) const CIPHER_SUITES: &str = "ssl.cipher.suites";

/// The cryptography of a configuration.
#[derive(Clone, Debug)]
pub(super) struct Protocols {
    pub(super) provider: Arc<CryptoProvider>,
    pub(super) versions: Vec<&'static SupportedProtocolVersion>,
}

impl Protocols {
    /// Reads the versions and cipher suites. Those that Java has, but rustls does not, are ignored
    /// if others are left.
    pub(super) fn new(settings: &Settings) -> Result<Self, SettingError> {
        let versions = versions(settings)?;
        let suites = cipher_suites(settings)?;
        if !suites.iter().any(|suite| versions.contains(&suite.version())) {
            let names: Vec<_> = suites.iter().map(java_name).collect();
            let rule = format!("The cipher suites do not belong to a version in {PROTOCOLS}");
            return Err(settings.error(
                CIPHER_SUITES,
                rule,
                format!(
                    "Enable another version for {}, or remove {CIPHER_SUITES}.",
                    names.join(", ")
                ),
            ));
        }
        Ok(Self { provider: Arc::new(provider(suites)), versions })
    }

    /// Returns Java's names of the versions and cipher suites that can be negotiated.
    pub(super) fn names(&self) -> Vec<String> {
        let mut names = Vec::new();
        for suite in &self.provider.cipher_suites {
            if self.versions.contains(&suite.version()) {
                let version = if suite.tls13().is_some() { "TLSv1.3" } else { "TLSv1.2" };
                names.extend([version.to_owned(), java_name(suite)]);
            }
        }
        names
    }
}

/// Returns ring's cryptography with X25519 as the first key exchange.
#[allow(deprecated, reason = "only because ring has no post-quantum key exchange")]
fn provider(cipher_suites: Vec<SupportedCipherSuite>) -> CryptoProvider {
    CryptoProvider {
        cipher_suites,
        kx_groups: vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1, SECP521R1],
        ..rustls::crypto::ring::default_provider()
    }
}

fn versions(settings: &Settings) -> Result<Vec<&'static SupportedProtocolVersion>, SettingError> {
    let key = if items(settings, PROTOCOLS).next().is_some() { PROTOCOLS } else { PROTOCOL };
    let mut versions = Vec::new();
    for name in items(settings, key) {
        match name {
            "TLSv1.2" => versions.push(&TLS12),
            "TLSv1.3" => versions.push(&TLS13),
            "TLS" | "SSL" => versions.extend([&TLS12, &TLS13]),
            "SSLv2Hello" | "SSLv3" | "TLSv1" | "TLSv1.1" => {}
            _ => {
                return Err(settings.error(
                    key,
                    format!("Unknown TLS version {name}"),
                    format!("Set {key}=TLSv1.2,TLSv1.3."),
                ));
            }
        }
    }
    if items(settings, key).next().is_none() || (key, versions.as_slice()) == (PROTOCOL, &[&TLS13])
    {
        return Ok(vec![&TLS12, &TLS13]);
    }
    if versions.is_empty() {
        let rule = "TLS versions before 1.2 are insecure and not supported";
        return Err(settings.error(key, rule, format!("Set {key}=TLSv1.2,TLSv1.3.")));
    }
    Ok(versions)
}

fn cipher_suites(settings: &Settings) -> Result<Vec<SupportedCipherSuite>, SettingError> {
    let mut suites = Vec::new();
    for name in items(settings, CIPHER_SUITES) {
        if !name.starts_with("TLS_") && !name.starts_with("SSL_") {
            let way_out = "Use Java's names, such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384.";
            return Err(settings.error(
                CIPHER_SUITES,
                format!("Unknown cipher suite {name}"),
                way_out,
            ));
        }
        suites.extend(ALL_CIPHER_SUITES.iter().filter(|suite| java_name(suite) == name));
    }
    if items(settings, CIPHER_SUITES).next().is_none() {
        return Ok(ALL_CIPHER_SUITES.to_vec());
    }
    if suites.is_empty() {
        let names: Vec<_> = ALL_CIPHER_SUITES.iter().map(java_name).collect();
        let rule = "None of the cipher suites is supported. Suites without ephemeral keys or with CBC are insecure";
        return Err(settings.error(
            CIPHER_SUITES,
            rule,
            format!("Remove {CIPHER_SUITES}, or add one of {}.", names.join(", ")),
        ));
    }
    Ok(suites)
}

fn java_name(suite: &SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

/// Returns the entries of a list.
fn items<'a>(settings: &'a Settings, key: &str) -> impl Iterator<Item = &'a str> {
    settings.get(key).unwrap_or_default().split(',').map(str::trim).filter(|item| !item.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn protocols(
        values: &[(&str, &str)],
    ) -> Result<(Vec<&'static SupportedProtocolVersion>, Vec<String>), String> {
        let mut settings = Settings::default();
        for (key, value) in values {
            settings.set(key, key, value);
        }
        let protocols = Protocols::new(&settings).map_err(|error| error.rule)?;
        Ok((protocols.versions, protocols.provider.cipher_suites.iter().map(java_name).collect()))
    }

    #[test]
    fn supported_versions_and_suites_remain() {
        let (versions, suites) = protocols(&[]).unwrap();
        assert_eq!((versions, suites.len()), (vec![&TLS12, &TLS13], ALL_CIPHER_SUITES.len()));
        assert_eq!(protocols(&[(PROTOCOLS, "TLSv1.1, TLSv1.2")]).unwrap().0, [&TLS12]);
        assert_eq!(protocols(&[(PROTOCOLS, ""), (PROTOCOL, "TLSv1.2")]).unwrap().0, [&TLS12]);
        let mixed = "TLS_RSA_WITH_AES_128_CBC_SHA,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_AES_128_GCM_SHA256";
        let expected = ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_AES_128_GCM_SHA256"];
        assert_eq!(protocols(&[(CIPHER_SUITES, mixed)]).unwrap().1, expected);
    }

    #[test]
    fn configurations_without_a_usable_version_or_suite_are_rejected() {
        for (values, expected) in [
            (
                vec![(PROTOCOLS, "TLSv1.1")],
                "TLS versions before 1.2 are insecure and not supported",
            ),
            (vec![(PROTOCOLS, "TLSv1.4")], "Unknown TLS version TLSv1.4"),
            (
                vec![(CIPHER_SUITES, "ECDHE-RSA-AES256-GCM-SHA384")],
                "Unknown cipher suite ECDHE-RSA-AES256-GCM-SHA384",
            ),
            (
                vec![(CIPHER_SUITES, "TLS_RSA_WITH_AES_128_CBC_SHA")],
                "None of the cipher suites is supported. Suites without ephemeral keys or with CBC are insecure",
            ),
            (
                vec![(PROTOCOLS, "TLSv1.2"), (CIPHER_SUITES, "TLS_AES_128_GCM_SHA256")],
                "The cipher suites do not belong to a version in ssl.enabled.protocols",
            ),
        ] {
            assert_eq!(protocols(&values).unwrap_err(), expected);
        }
    }
}
