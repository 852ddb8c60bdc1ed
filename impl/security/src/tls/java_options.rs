//! The options of Java that make Kafka's TLS stricter. Each takes effect, or is refused.

use super::protocols::{CIPHER_SUITES, PROTOCOLS, Protocols};
use super::trust::{MAX_CERTIFICATES, Role};
use crate::{SettingError, Settings};

/// The prefixes of the system properties that concern TLS.
const PREFIXES: [&str; 4] = ["jdk.tls.", "com.sun.net.ssl.", SECURITY_FILE, FIPS[0]];
/// Takes effect with the revocation lists in `ssl.crl.location`.
pub(super) const CHECK_REVOCATION: &str = "com.sun.net.ssl.checkRevocation";
/// Names a file that overrides Java's `java.security`.
const SECURITY_FILE: &str = "java.security.properties";
/// The option of Red Hat's Java for certified cryptography, and the value that requires it.
const FIPS: [&str; 2] = ["com.redhat.fips", "true"];

/// The key exchanges that are always offered.
const GROUPS: [&str; 4] = ["x25519", "secp256r1", "secp384r1", "secp521r1"];

/// The beginnings of entries in Java's lists of disabled algorithms that are never used here.
const NEVER_USED: [&str; 24] = [
    "SSL",
    "DTLS",
    "RC2",
    "RC4",
    "DES",
    "3DES",
    "MD2",
    "MD5",
    "SHA1",
    "DSA",
    "DH",
    "DiffieHellman",
    "SHA-1",
    "secp256k1",
    "ECDH_",
    "HmacMD5",
    "HmacSHA1",
    "RIPEMD",
    "KRB5",
    "K_KRB5",
    "brainpool",
    "rsa_pkcs1_sha1",
    "ecdsa_sha1",
    "dsa_",
];
/// Parts of such entries.
const NEVER_USED_PARTS: [&str; 10] =
    ["CBC", "CCM", "EXPORT", "PSK", "anon", "NULL", "ARIA", "CAMELLIA", "IDEA", "withDSA"];

/// Returns whether a system property concerns TLS.
pub(crate) fn is_option(name: &str) -> bool {
    PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

pub(super) fn is_true(settings: &Settings, option: &str) -> bool {
    settings.get(option).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// Returns the settings of a client or server with the defaults that the options among them set.
/// Fails if an option forbids something that would be allowed.
pub(super) fn apply(settings: &Settings, role: Role) -> Result<Settings, SettingError> {
    let own = if role == Role::Client { "jdk.tls.client." } else { "jdk.tls.server." };
    let mut applied = settings.clone();
    for (name, value) in settings.iter().filter(|(name, _)| is_option(name)) {
        let value = value.trim_matches('"');
        let mut set_default = |key, is_default: bool| {
            if is_default {
                applied.set(key, name, value);
            }
        };
        let is_met = match name.strip_prefix(own).or(name.strip_prefix("jdk.tls.")).unwrap_or(name)
        {
            // Kafka's default of this key is a list, which overrides the option.
            "protocols" => {
                set_default(PROTOCOLS, settings.get(PROTOCOLS) == Some(""));
                true
            }
            "cipherSuites" => {
                set_default(CIPHER_SUITES, settings.get(CIPHER_SUITES).is_none_or(str::is_empty));
                true
            }
            "namedGroups" => {
                let missing: Vec<_> = GROUPS.into_iter().filter(|it| !lists(value, it)).collect();
                if !value.is_empty() && !missing.is_empty() {
                    let missing = missing.join(", ");
                    let problem = format!(
                        "{name}={value} lacks key exchanges that are always offered: {missing}"
                    );
                    let way_out =
                        "Add them, or remove the option from KAFKA_OPTS or a similar variable.";
                    return Err(settings.error(name, problem, way_out));
                }
                true
            }
            "SignatureSchemes" | "disableExtensions" => value.is_empty(),
            "maxCertificateChainLength" | "maxInboundCertificateChainLength" => {
                !value.parse().is_ok_and(|max: usize| max < MAX_CERTIFICATES)
            }
            "allowLegacyMasterSecret" | "allowLegacyResumption" => {
                !value.eq_ignore_ascii_case("false")
            }
            _ => [name, value] != FIPS,
        };
        if !is_met {
            return Err(refusal(settings, name, "This Java option"));
        }
    }
    if let Some(option) = settings.get(SECURITY_FILE) {
        let offered = Protocols::new(&applied)?.names();
        check_security_file(option.trim_matches('"'), &offered)
            .map_err(|rule| refusal(settings, SECURITY_FILE, &rule))?;
    }
    Ok(applied)
}

fn refusal(settings: &Settings, option: &str, subject: &str) -> SettingError {
    let rule = format!("{subject} restricts Kafka's TLS in a way that is not supported");
    let way_out = format!(
        "If you do not depend on it, remove it from KAFKA_OPTS or a similar variable. A TLS \
         version or cipher suite may be disabled if {PROTOCOLS} or {CIPHER_SUITES} excludes it."
    );
    settings.error(option, rule, way_out)
}

fn lists(list: &str, name: &str) -> bool {
    list.split(',').any(|one| one.trim().eq_ignore_ascii_case(name))
}

/// Checks the file of `java.security.properties`. The error names its first stricter entry.
/// `offered` has the names of the versions and cipher suites in use.
fn check_security_file(option: &str, offered: &[String]) -> Result<(), String> {
    // With a second `=`, the file replaces Java's own.
    let location = option.trim_start_matches('=');
    if location.contains("${") {
        return Err("Its path has an unknown placeholder. The file possibly".to_owned());
    }
    let path = crate::java::file_path(location).unwrap_or(location.into());
    let bytes = match crate::stores::read_file(&path) {
        Ok(bytes) => bytes,
        // Java ignores a missing file, too.
        Err(_) if !location.contains("://") && !path.exists() => return Ok(()),
        Err(error) => return Err(format!("Its file cannot be read ({error}), and possibly")),
    };
    let text = String::from_utf8_lossy(&bytes).replace("\r\n", "\n");
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim_start);
    let text = lines.filter(|line| !line.starts_with(['#', '!'])).collect::<Vec<_>>().join("\n");
    for line in text.replace("\\\n", "").lines() {
        let (key, value) = line.split_once(['=', ':', ' ', '\t']).unwrap_or((line, ""));
        let value = value.trim_start_matches(['=', ':', ' ', '\t']).trim();
        let stricter = match key {
            "jdk.tls.disabledAlgorithms" | "jdk.certpath.disabledAlgorithms" => {
                value.split(',').map(str::trim).find(|entry| !is_never_used(entry, offered))
            }
            "jdk.disabled.namedCurves" => GROUPS.into_iter().find(|group| lists(value, group)),
            "include" => Some(value),
            // Red Hat's Java has these keys by default, and reads them only in its FIPS mode.
            _ if key.starts_with("fips.") => None,
            _ => Some(value).filter(|value| value.to_uppercase().contains("FIPS")),
        };
        if let Some(entry) = stricter {
            return Err(format!("In its file, '{entry}' of {key}"));
        }
    }
    Ok(())
}

/// Returns whether an entry of a list of disabled algorithms is met anyway.
fn is_never_used(entry: &str, offered: &[String]) -> bool {
    let is_at_most = |bits: &str, max: u32| bits.parse().is_ok_and(|bits: u32| bits <= max);
    match entry.split_whitespace().collect::<Vec<_>>()[..] {
        [] | ["TLSv1" | "TLSv1.1" | "ECDH"] | ["include", "jdk.disabled.namedCurves"] => true,
        ["RSA", "keySize", "<", bits] => is_at_most(bits, 2048),
        ["EC", "keySize", "<", bits] => is_at_most(bits, 256),
        [name, ..] if NEVER_USED_PARTS.iter().any(|part| name.contains(part)) => true,
        [name, ..] if name.starts_with("TLS_") || ["TLSv1.2", "TLSv1.3"].contains(&name) => {
            !offered.iter().any(|one| may_match(name, one))
        }
        [name, ..] => NEVER_USED.iter().any(|one| name.starts_with(one)),
    }
}

/// Returns whether an entry may mean a name. Text between two wildcards is not compared.
fn may_match(entry: &str, name: &str) -> bool {
    let (entry, name) = (entry.to_uppercase(), name.to_uppercase());
    match entry.split_once('*').zip(entry.rsplit_once('*')) {
        Some(((start, _), (_, end))) => name.starts_with(start) && name.ends_with(end),
        None => entry == name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::JavaOptions;

    fn of_server(options: &str) -> Result<Settings, SettingError> {
        let java = JavaOptions::of(&[("KAFKA_OPTS", options)]).unwrap();
        apply(&java.restrict(&Settings::default()), Role::Server)
    }

    #[test]
    fn stricter_options_take_effect_or_are_refused() {
        let suites = "-Djdk.tls.server.cipherSuites=A -Djdk.tls.client.cipherSuites=B";
        assert_eq!(of_server(suites).unwrap().get(CIPHER_SUITES), Some("A"));
        for met in [
            "jdk.tls.ephemeralDHKeySize=2048",
            "jdk.tls.rejectClientInitiatedRenegotiation=true",
            "jdk.tls.client.SignatureSchemes=ed25519",
            "jdk.tls.namedGroups=x448,secp521r1,secp384r1,secp256r1,X25519",
            "jdk.tls.maxCertificateChainLength=15",
            "com.redhat.fips=false",
            "java.security.properties=/does/not/exist",
        ] {
            of_server(&format!("-D{met}")).unwrap();
        }
        for refused in [
            "jdk.tls.server.SignatureSchemes=ed25519",
            "jdk.tls.namedGroups=secp384r1",
            "jdk.tls.server.maxInboundCertificateChainLength=2",
            "jdk.tls.allowLegacyMasterSecret=false",
            "com.redhat.fips=true",
            "java.security.properties=${unknown}/java.security",
        ] {
            assert!(refused.starts_with(&of_server(&format!("-D{refused}")).unwrap_err().key));
        }
    }

    #[test]
    fn a_security_file_may_disable_only_what_is_never_used() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("java.security");
        let with = |entry: &str| {
            let text = format!(
                "# FIPS\r\nnetworkaddress.cache.ttl=5\r\njdk.tls.disabledAlgorithms = SSLv3, TLSv1, \
                 TLSv1.1, RC4, \\\r\n    DH keySize < 2048, {entry}\r\n"
            );
            std::fs::write(&path, text).unwrap();
            of_server(&format!("-Djava.security.properties=={}", path.display()))
        };
        with("RSA keySize < 2048").unwrap();
        with("DiffieHellman").unwrap();
        with("DHE_DSS, RSA_EXPORT, ECDH_anon, ECDHE_PSK, DES40_CBC, HmacMD5, SHA256withDSA")
            .unwrap();
        with("TLS_DHE_RSA_WITH_AES_128_GCM_SHA256, TLS_RSA_*, TLS_ECDH_*").unwrap();
        with("\nfips.provider.1=SunPKCS11 ${java.home}/conf/security/nss.fips.cfg").unwrap();
        with("\njdk.certpath.disabledAlgorithms=MD2, SHA1, RSA keySize < 2048").unwrap();
        for line in [
            "jdk.disabled.namedCurves=secp256r1",
            "jdk.certpath.disabledAlgorithms=MD2, RSA keySize < 3072",
            "jdk.certpath.disabledAlgorithms=SHA256withECDSA",
            "security.provider.1=org.example.FipsProvider",
        ] {
            assert!(with(&format!("\n{line}")).is_err(), "{line}");
        }
        for entry in [
            "RSA keySize < 3072",
            "TLSv1.2",
            "ChaCha20-Poly1305",
            "ECDHE",
            "ECDHE_RSA",
            "TLS_AES_128_GCM_SHA256",
            "TLS_ECDHE_*_SHA384",
        ] {
            assert!(with(entry).unwrap_err().rule.contains(entry));
        }
    }

    #[test]
    fn a_security_file_may_disable_what_the_keys_exclude() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "jdk.tls.disabledAlgorithms=TLSv1.2, TLS_AES_128_GCM_SHA256")
            .unwrap();
        let mut settings = Settings::default();
        settings.set(SECURITY_FILE, SECURITY_FILE, file.path().to_str().unwrap());
        settings.set(PROTOCOLS, PROTOCOLS, "TLSv1.3");
        assert!(apply(&settings, Role::Server).unwrap_err().rule.contains("TLS_AES_128"));
        settings.set(CIPHER_SUITES, CIPHER_SUITES, "TLS_AES_256_GCM_SHA384");
        apply(&settings, Role::Server).unwrap();
    }

    #[test]
    fn missing_groups_are_named() {
        let rule = of_server("-Djdk.tls.namedGroups=X25519,secp384r1").unwrap_err().rule;
        assert!(rule.contains("=X25519,secp384r1") && rule.ends_with(": secp256r1, secp521r1"));
    }
}
