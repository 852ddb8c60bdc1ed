//! The security of a connection to a Kafka node.

use kraftig_spec::sasl::{Login, Mechanism};

use crate::jaas::LoginModule;
use crate::oauth::{TOKEN_URL, TokenSource};
use crate::{JavaOptions, SettingError, Settings, classes, jaas, tls};

const PROTOCOL: &str = "security.protocol";
const PROTOCOLS: &str = "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
const MECHANISM: &str = "sasl.mechanism";
const MODULE: &str = "sasl.jaas.config";
/// The key with the text of a JAAS file.
const JAAS_FILE: &str = "kraftig.jaas.file";
/// The block of a JAAS file for clients.
const BLOCK: &str = "KafkaClient";

/// How a client connects: with or without TLS, and with or without SASL.
#[derive(Clone, Debug, Default)]
pub struct ClientSecurity {
    /// The TLS configuration, or `None` for a connection without encryption.
    pub tls: Option<tls::Client>,
    /// The credentials, or `None` for a connection without SASL.
    pub login: Option<Login>,
}

impl ClientSecurity {
    /// Reads the keys of a client's properties file: `security.protocol`, `sasl.mechanism`,
    /// `sasl.jaas.config` and `ssl.*`.
    pub fn from_client_settings(settings: &Settings) -> Result<Self, SettingError> {
        Self::load(settings, &|| Ok(JavaOptions::default())).map(|(security, _)| security)
    }

    /// Like [`Self::from_client_settings`], with the JAAS file and the trust store of the Java
    /// options, which `java` reads if they are needed. Also returns the source of later OAuth
    /// tokens. Blocks until it has the first one.
    pub fn load(
        settings: &Settings,
        java: &dyn Fn() -> Result<JavaOptions, SettingError>,
    ) -> Result<(Self, Option<TokenSource>), SettingError> {
        let protocol = settings.get(PROTOCOL).unwrap_or("PLAINTEXT");
        let (has_tls, has_sasl) = match protocol.to_ascii_uppercase().as_str() {
            "PLAINTEXT" => (false, false),
            "SSL" => (true, false),
            "SASL_PLAINTEXT" => (false, true),
            "SASL_SSL" => (true, true),
            _ => {
                let rule = format!("{protocol} is not a security protocol.");
                return Err(settings.error(
                    PROTOCOL,
                    rule,
                    format!("Set {PROTOCOL} to {PROTOCOLS}."),
                ));
            }
        };
        let (mut security, mut tokens) = (Self::default(), None);
        if has_tls {
            classes::check(settings, "ssl.")?;
            security.tls = Some(tls::Client::new(&java()?.for_tls(settings))?);
        }
        if has_sasl {
            classes::check(settings, "sasl.")?;
            let (login, source) = login(settings, &java()?)?;
            (security.login, tokens) = (Some(login), source);
        }
        Ok((security, tokens))
    }
}

fn login(
    settings: &Settings,
    java: &JavaOptions,
) -> Result<(Login, Option<TokenSource>), SettingError> {
    let name = settings.get(MECHANISM).unwrap_or("GSSAPI");
    let Some(mechanism) = Mechanism::find(name) else {
        let rule = format!("This client does not support the SASL mechanism {name}.");
        let names = Mechanism::ALL.map(Mechanism::name).join(", ");
        return Err(settings.error(MECHANISM, rule, format!("Set {MECHANISM} to one of {names}.")));
    };
    let module = module(settings, mechanism, java)?;
    if mechanism == Mechanism::OauthBearer {
        // As in Kafka, the trust store for the brokers does not apply to the OAuth server.
        let mut oauth = settings.with_prefix("sasl.");
        for (option, value) in &module.options {
            oauth.set(&format!("jaas.{option}"), MODULE, value);
        }
        if let Some(mut source) = TokenSource::new(&java.for_oauth(&oauth))? {
            let way_out = "Check the address, and the id and the secret of the client.";
            let token = source.token().map_err(|rule| settings.error(TOKEN_URL, rule, way_out))?;
            return Ok((Login::OauthBearer { token }, Some(source)));
        }
    }
    let login = jaas::login(mechanism, &module)
        .map_err(|rule| settings.error(MODULE, rule, example(mechanism)))?;
    let login = login.ok_or_else(|| {
        let rule = format!("The login module in {MODULE} has no credentials.");
        settings.error(MODULE, rule, example(mechanism))
    })?;
    Ok((login, None))
}

/// Returns the login module in `sasl.jaas.config`, or else that in the JAAS file.
fn module(
    settings: &Settings,
    mechanism: Mechanism,
    java: &JavaOptions,
) -> Result<LoginModule, SettingError> {
    let (name, class) = (mechanism.name(), jaas::class_of(mechanism));
    // Java's client for PLAIN also accepts the credentials in the module of SCRAM.
    let substitute =
        (mechanism == Mechanism::Plain).then(|| jaas::class_of(Mechanism::ScramSha256));
    let select = |modules: &[LoginModule]| {
        let find = |class: &str| modules.iter().find(|module| module.class == class).cloned();
        find(class).or_else(|| find(substitute?))
    };
    if let Some(text) = settings.get(MODULE) {
        let module = jaas::parse_module(text)
            .map_err(|error| settings.error(MODULE, error.to_string(), error.way_out))?;
        let rule = format!("The login module in {MODULE} is not that of {name}.");
        let module =
            select(&[module]).ok_or_else(|| settings.error(MODULE, rule, example(mechanism)))?;
        java.check_login_module(&module.class)?;
        return Ok(module);
    }
    let text = match settings.get(JAAS_FILE) {
        Some(text) => jaas::expand(text, java)
            .map_err(|(rule, way_out)| settings.error(JAAS_FILE, rule, way_out))?,
        None => jaas::read_file(java)?.ok_or_else(|| {
            let rule = format!("The SASL mechanism {name} needs a login module.");
            settings.error(MODULE, rule, example(mechanism))
        })?,
    };
    let blocks = jaas::parse_file(&text)
        .map_err(|error| settings.error(JAAS_FILE, error.to_string(), error.way_out))?;
    for module in blocks.get(BLOCK).into_iter().flatten() {
        java.check_login_module(&module.class)?;
    }
    blocks.get(BLOCK).and_then(|modules| select(modules)).ok_or_else(|| {
        let rule = format!("The JAAS file has no login module for {name} in a block {BLOCK}.");
        settings.error(MODULE, rule, format!("Add {BLOCK} {{ {class} required ...; }}; to it."))
    })
}

/// Describes how to write the login module.
fn example(mechanism: Mechanism) -> String {
    let options = match mechanism {
        Mechanism::OauthBearer => "unsecuredLoginStringClaim_sub=\"alice\"",
        _ => "username=\"alice\" password=\"...\"",
    };
    format!("Write {MODULE}={} required {options};", jaas::class_of(mechanism))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(text: &str) -> Result<ClientSecurity, SettingError> {
        let mut settings = Settings::default();
        for (key, value) in text.lines().filter_map(|line| line.split_once('=')) {
            settings.set(key, key, value);
        }
        ClientSecurity::from_client_settings(&settings)
    }

    const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    const OAUTH: &str =
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";

    #[test]
    fn credentials_come_from_the_login_module_or_a_jaas_file() {
        let (username, password) = ("a".to_owned(), "b".to_owned());
        let expected = Some(Login::Plain { username, password });
        let sasl = "security.protocol=sasl_plaintext\nsasl.mechanism=PLAIN";
        let module = format!("{PLAIN} username=a password=b;");
        for text in [
            format!("{sasl}\nsasl.jaas.config={module}"),
            format!("{sasl}\nsasl.jaas.config={}", module.replace("plain.Plain", "scram.Scram")),
            format!(
                "{sasl}\nsasl.jaas.config={module}\nsasl.login.class=org.apache.kafka.common.security.authenticator.DefaultLogin"
            ),
            format!("{sasl}\nkraftig.jaas.file=KafkaServer {{}}; KafkaClient {{ {module} }};"),
        ] {
            let security = client(&text).unwrap();
            assert!(security.tls.is_none());
            assert_eq!(security.login, expected);
        }
        assert!(client("").unwrap().login.is_none());
    }

    #[test]
    fn java_options_restrict_the_login_module() {
        let module = format!("{PLAIN} username=a password=b;");
        let java =
            || JavaOptions::of(&[("KAFKA_OPTS", "-Dorg.apache.kafka.allowed.login.modules=a")]);
        for (key, text) in
            [(MODULE, module.clone()), (JAAS_FILE, format!("{BLOCK} {{ {module} }};"))]
        {
            let mut settings = Settings::default();
            settings.set(PROTOCOL, PROTOCOL, "sasl_plaintext");
            settings.set(MECHANISM, MECHANISM, "PLAIN");
            settings.set(key, key, &text);
            let error = ClientSecurity::load(&settings, &java).err().unwrap();
            assert!(error.rule.contains("PlainLoginModule is not allowed"), "{error}");
        }
    }

    #[test]
    fn java_options_name_the_jaas_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(
            &file,
            format!("KafkaClient {{ {PLAIN} username=a password=\"${{p}}\"; }};"),
        )
        .unwrap();
        let options = format!("-D{}={} -Dp='b c'", jaas::FILE_PROPERTY, file.path().display());
        let mut settings = Settings::default();
        settings.set(PROTOCOL, PROTOCOL, "sasl_plaintext");
        settings.set(MECHANISM, MECHANISM, "PLAIN");
        let java = || JavaOptions::of(&[("JAVA_TOOL_OPTIONS", &options)]);
        let (security, _) = ClientSecurity::load(&settings, &java).unwrap();
        let (username, password) = ("a".to_owned(), "b c".to_owned());
        assert_eq!(security.login, Some(Login::Plain { username, password }));
    }

    #[test]
    fn tokens_can_be_in_files() {
        let path = std::env::temp_dir().join(format!("kraftig-token-{}", std::process::id()));
        std::fs::write(&path, "a.b.c\n").unwrap();
        let text = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config={OAUTH};\nsasl.oauthbearer.token.endpoint.url=file://{}",
            path.display()
        );
        let login = client(&text).unwrap().login;
        std::fs::remove_file(&path).unwrap();
        assert_eq!(login, Some(Login::OauthBearer { token: "a.b.c".to_owned() }));
        assert!(client(&text).unwrap_err().rule.starts_with("Cannot read the token"));
    }

    #[test]
    fn errors_name_the_key() {
        let sasl = "security.protocol=SASL_PLAINTEXT";
        for (text, key, rule) in [
            ("security.protocol=TLS".to_owned(), PROTOCOL, "not a security protocol"),
            (sasl.to_owned(), MECHANISM, "GSSAPI"),
            (format!("{sasl}\nsasl.mechanism=PLAIN"), MODULE, "needs a login module"),
            (
                format!("{sasl}\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN}"),
                MODULE,
                "semi-colon",
            ),
            (
                format!("{sasl}\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN};"),
                MODULE,
                "no credentials",
            ),
            (
                format!("{sasl}\nsasl.mechanism=PLAIN\nsasl.jaas.config={OAUTH};"),
                MODULE,
                "not that of PLAIN",
            ),
            (
                format!(
                    "{sasl}\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config={OAUTH};\n{TOKEN_URL}=http://localhost"
                ),
                TOKEN_URL,
                "no TLS",
            ),
            (format!("{sasl}\nsasl.login.class=a.B"), "sasl.login.class", "Java classes"),
        ] {
            let error = client(&text).expect_err(&text);
            assert_eq!(error.key, key, "{text}");
            assert!(error.rule.contains(rule), "{text}: {error}");
        }
    }
}
