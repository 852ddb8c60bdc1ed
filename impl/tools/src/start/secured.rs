//! The certificate and the user of a listener for `quickstart` and `dev`, and the files of its
//! clients.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use kraftig_log::meta_properties::random_uuid;
use kraftig_server::config::escape;
use kraftig_spec::sasl::Mechanism;
use kraftig_tools_common::output::Failure;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};

/// The settings of Java's clients and of the tools' `--command-config`.
pub(super) const CLIENT_FILE: &str = "client.properties";
/// The settings of kcat and other clients with librdkafka.
pub(super) const KCAT_FILE: &str = "kcat.conf";
/// The certificate of the CA.
const AUTHORITY_FILE: &str = "ca.pem";
pub(super) const USER: &str = "kraftig";
/// The end of [`KCAT_FILE`] for a listener with SCRAM. The last value of a key is in effect.
const OLD_LIBRDKAFKA: &str = "\
# Before librdkafka 2.6.1 (see kcat -V), SCRAM fails here as with Kafka 4.
# With a later release, delete the next line to use SCRAM.
sasl.mechanism=PLAIN
";

/// What a listener requires of its clients. By default, that is nothing.
#[derive(Default)]
pub(super) struct Secured {
    certificate: Option<Certificate>,
    /// The mechanism, and the password of [`USER`].
    pub(super) login: Option<(Mechanism, String)>,
}

/// A certificate that a new CA has signed, as PEM. The key of the CA is discarded.
struct Certificate {
    authority: String,
    chain: String,
    key: String,
}

impl Secured {
    /// With `tls_host`, creates a certificate for it and this machine. With `mechanism`, creates a
    /// password.
    pub(super) fn create(
        tls_host: Option<&str>,
        mechanism: Option<Mechanism>,
    ) -> Result<Self, Failure> {
        let certificate = tls_host.map(certificate).transpose();
        let certificate = certificate.map_err(|why| Failure(format!("No certificate: {why}")))?;
        let password = random_uuid()?.to_string();
        Ok(Self { certificate, login: mechanism.map(|mechanism| (mechanism, password)) })
    }

    /// Returns the `security.protocol`, which is also the name of the listener.
    pub(super) fn protocol(&self) -> &'static str {
        match (self.login.is_some(), self.certificate.is_some()) {
            (false, false) => "PLAINTEXT",
            (false, true) => "SSL",
            (true, false) => "SASL_PLAINTEXT",
            (true, true) => "SASL_SSL",
        }
    }

    /// Returns the settings of the listener. A user of SCRAM is a part of the metadata instead.
    pub(super) fn properties(&self) -> Vec<(String, String)> {
        let mut properties = Vec::new();
        let prefix = format!("listener.name.{}", self.protocol().to_lowercase());
        let mut add = |key: &str, it: &str| properties.push((format!("{prefix}.{key}"), it.into()));
        if let Some(Certificate { authority, chain, key }) = &self.certificate {
            add("ssl.keystore.type", "PEM");
            add("ssl.keystore.key", key);
            add("ssl.keystore.certificate.chain", chain);
            add("ssl.truststore.type", "PEM");
            add("ssl.truststore.certificates", authority);
        }
        if let Some((mechanism, password)) = &self.login {
            // The node uses the same credentials as its clients.
            let plain = login_module(Mechanism::Plain, password);
            add("plain.sasl.jaas.config", &format!("{plain} user_{USER}=\"{password}\";"));
            if *mechanism == Mechanism::Plain {
                add("sasl.enabled.mechanisms", "PLAIN");
            } else {
                // PLAIN is for `OLD_LIBRDKAFKA`.
                add("sasl.enabled.mechanisms", &format!("{},PLAIN", mechanism.name()));
                let key = format!("{}.sasl.jaas.config", mechanism.name().to_lowercase());
                add(&key, &(login_module(*mechanism, password) + ";"));
            }
        }
        properties
    }

    /// Writes the files for clients. Returns the settings of librdkafka.
    pub(super) fn write(&self, dir: &Path, servers: Option<&str>) -> io::Result<ClientSettings> {
        let servers = servers.map(|servers| ("bootstrap.servers", servers.to_owned()));
        let mut java = Vec::from_iter(servers);
        java.push(("security.protocol", self.protocol().to_owned()));
        java.extend(self.login.as_ref().map(|(it, _)| ("sasl.mechanism", it.name().to_owned())));
        let mut kcat = java.clone();
        if let Some((mechanism, password)) = &self.login {
            java.push(("sasl.jaas.config", login_module(*mechanism, password) + ";"));
            kcat.extend([("sasl.username", USER.to_owned()), ("sasl.password", password.clone())]);
        }
        if let Some(Certificate { authority, .. }) = &self.certificate {
            let file = dir.join(AUTHORITY_FILE);
            write_private(&file, authority)?;
            java.push(("ssl.truststore.type", "PEM".to_owned()));
            java.push(("ssl.truststore.certificates", authority.clone()));
            kcat.push(("ssl.ca.location", file.display().to_string()));
        }
        let text = |settings: &ClientSettings, escape: fn(&str) -> String| {
            let lines = settings.iter().map(|(key, value)| format!("{key}={}\n", escape(value)));
            lines.collect::<Vec<_>>().concat()
        };
        write_private(&dir.join(CLIENT_FILE), &text(&java, escape))?;
        let has_scram = self.login.as_ref().is_some_and(|(it, _)| *it != Mechanism::Plain);
        let end = if has_scram { OLD_LIBRDKAFKA } else { "" };
        write_private(&dir.join(KCAT_FILE), &(text(&kcat, str::to_owned) + end))?;
        Ok(kcat)
    }
}

pub(super) type ClientSettings = Vec<(&'static str, String)>;

/// Returns the entry of a JAAS configuration, without its semicolon.
fn login_module(mechanism: Mechanism, password: &str) -> String {
    let class = if mechanism == Mechanism::Plain {
        "plain.PlainLoginModule"
    } else {
        "scram.ScramLoginModule"
    };
    format!(
        "org.apache.kafka.common.security.{class} required username=\"{USER}\" password=\"{password}\""
    )
}

/// Writes a file that only its owner can read.
pub(super) fn write_private(path: &Path, text: &str) -> io::Result<()> {
    let mut options = OpenOptions::new();
    let file = options.write(true).create(true).truncate(true).mode(0o600).open(path);
    file?.write_all(text.as_bytes())
}

fn certificate(host: &str) -> Result<Certificate, rcgen::Error> {
    let mut authority = CertificateParams::default();
    authority.distinguished_name.push(DnType::CommonName, "kraftig quickstart");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let authority_key = KeyPair::generate()?;
    let signed = authority.self_signed(&authority_key)?;
    let issuer = Issuer::new(authority, authority_key);
    let mut names = vec!["localhost".to_owned(), "127.0.0.1".to_owned(), "::1".to_owned()];
    // Without an address to advertise, the node advertises the name of the machine.
    let own = rustix::system::uname().nodename().to_string_lossy().into_owned();
    for name in [own.as_str(), host] {
        if !["", "0.0.0.0", "::"].contains(&name) && !names.iter().any(|known| known == name) {
            names.push(name.to_owned());
        }
    }
    let mut node = CertificateParams::new(names)?;
    node.distinguished_name.push(DnType::CommonName, "localhost");
    // Python 3.13 requires it.
    node.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate()?;
    let chain = node.signed_by(&key, &issuer)?.pem();
    Ok(Certificate { authority: signed.pem(), chain, key: key.serialize_pem() })
}
