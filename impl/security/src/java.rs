//! The options of Java in environment variables, such as `KAFKA_OPTS`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use crate::tls::java_options::is_option;
use crate::{SettingError, Settings};

/// The system property with the OAuth addresses that Kafka may access.
pub(crate) const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
/// The system property with the files that OAuth may read.
pub(crate) const ALLOWED_FILES: &str = "org.apache.kafka.sasl.oauthbearer.allowed.files";
const ALLOWED_MODULES: &str = "org.apache.kafka.allowed.login.modules";
const DISALLOWED_MODULES: &str = "org.apache.kafka.disallowed.login.modules";
const ALLOWED_PROVIDERS: &str = "org.apache.kafka.automatic.config.providers";

/// The program that splits a variable into options.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Splitter {
    /// Java, which removes quotation marks.
    Java,
    /// The shell of Kafka's scripts, which keeps them.
    Shell,
}

/// The variables in ascending precedence.
const VARIABLES: [(&str, Splitter); 10] = [
    ("JAVA_TOOL_OPTIONS", Splitter::Java),
    ("JDK_JAVA_OPTIONS", Splitter::Java),
    ("KAFKA_HEAP_OPTS", Splitter::Shell),
    ("KAFKA_JVM_PERFORMANCE_OPTS", Splitter::Shell),
    ("KAFKA_GC_LOG_OPTS", Splitter::Shell),
    ("KAFKA_JMX_OPTS", Splitter::Shell),
    ("KAFKA_LOG4J_OPTS", Splitter::Shell),
    ("KAFKA_OPTS", Splitter::Shell),
    (SERVER_VARIABLE, Splitter::Shell),
    ("_JAVA_OPTIONS", Splitter::Java),
];
/// Only the script that starts a node reads this variable.
const SERVER_VARIABLE: &str = "EXTRA_ARGS";

/// The system properties (`-DNAME=VALUE`) that Kafka would have in this environment.
#[derive(Clone, Default)]
pub struct JavaOptions {
    properties: BTreeMap<String, String>,
}

impl JavaOptions {
    /// Reads the options of a node from the environment of this process.
    pub fn of_node() -> Result<Self, SettingError> {
        Self::from_variables(&|name| std::env::var(name).ok())
    }

    /// Reads the options of a client from the environment of this process.
    pub fn of_client() -> Result<Self, SettingError> {
        Self::from_variables(&|name| std::env::var(name).ok().filter(|_| name != SERVER_VARIABLE))
    }

    /// Reads the options from the environment variables that `variable` returns.
    pub fn from_variables(variable: &dyn Fn(&str) -> Option<String>) -> Result<Self, SettingError> {
        let directory = std::env::current_dir().ok().map(|path| path.display().to_string());
        let predefined = [
            ("user.home", variable("HOME")),
            ("user.name", variable("USER")),
            ("user.dir", directory),
            ("java.home", variable("JAVA_HOME")),
            ("java.io.tmpdir", Some("/tmp".to_owned())),
            ("file.separator", Some("/".to_owned())),
            ("path.separator", Some(":".to_owned())),
        ];
        let mut properties: BTreeMap<_, _> = predefined
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect();
        for (name, splitter) in VARIABLES {
            let Some(text) = variable(name) else { continue };
            let options = options(&text, splitter).map_err(|rule| SettingError {
                key: name.to_owned(),
                value: Some(text.clone()),
                rule,
                way_out: format!("Correct the environment variable {name}."),
            })?;
            for property in options.iter().filter_map(|option| option.strip_prefix("-D")) {
                let (name, value) = property.split_once('=').unwrap_or((property, ""));
                properties.insert(name.to_owned(), value.to_owned());
            }
        }
        Ok(Self { properties })
    }

    /// Returns a system property.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.properties.get(name).map(String::as_str)
    }

    /// Checks that the options allow the class of a login module. As in Kafka, a list of allowed
    /// classes overrides that of disallowed ones.
    pub fn check_login_module(&self, class: &str) -> Result<(), SettingError> {
        if self.get(ALLOWED_MODULES).is_none() && self.lists(DISALLOWED_MODULES, class) {
            return Err(self.forbidden(DISALLOWED_MODULES, class, "remove it from"));
        }
        self.check_allowed(ALLOWED_MODULES, class)
    }

    /// Checks that the options allow the class of a config provider.
    pub fn check_config_provider(&self, class: &str) -> Result<(), SettingError> {
        self.check_allowed(ALLOWED_PROVIDERS, class)
    }

    /// Checks that an option lists a class, if the option is set.
    fn check_allowed(&self, option: &str, class: &str) -> Result<(), SettingError> {
        if self.get(option).is_none() || self.lists(option, class) {
            return Ok(());
        }
        Err(self.forbidden(option, class, "add it to"))
    }

    fn lists(&self, option: &str, class: &str) -> bool {
        self.get(option).is_some_and(|list| list.split(',').any(|one| one.trim() == class.trim()))
    }

    fn forbidden(&self, option: &str, class: &str, change: &str) -> SettingError {
        SettingError {
            key: option.to_owned(),
            value: self.get(option).map(str::to_owned),
            rule: format!("{class} is not allowed by a Java option"),
            way_out: format!(
                "Do not use this class, or {change} the option in KAFKA_OPTS or a similar variable."
            ),
        }
    }

    /// Replaces each `${NAME}` by its system property. The error is the first name without one.
    pub(crate) fn expand<'a>(&self, text: &'a str) -> Result<String, &'a str> {
        let mut expanded = String::new();
        let mut rest = text;
        while let Some((before, inside)) = rest.split_once("${") {
            // As in Java, `${{...}}` and an unfinished placeholder are ordinary text.
            let is_text = inside.starts_with('{');
            let end = if is_text { "}}" } else { "}" };
            let Some((name, after)) = inside.split_once(end) else { break };
            expanded.push_str(before);
            expanded.push_str(match name {
                _ if is_text => &rest[before.len()..rest.len() - after.len()],
                "/" => "/",
                _ => self.get(name).ok_or(name)?,
            });
            rest = after;
        }
        Ok(expanded + rest)
    }

    /// Returns the settings with the options that restrict TLS. A client or server that is created
    /// from them applies each option, or refuses it.
    #[must_use]
    pub fn restrict(&self, settings: &Settings) -> Settings {
        let mut settings = settings.clone();
        for (name, value) in self.properties.iter().filter(|(name, _)| is_option(name)) {
            // Java replaces placeholders in the path of its security file.
            settings.set(name, name, self.expand(value).as_ref().unwrap_or(value));
        }
        settings
    }

    /// Returns the [restricted](Self::restrict) settings of TLS, with the store of
    /// `javax.net.ssl.trustStore` as the default.
    #[must_use]
    pub fn for_tls(&self, settings: &Settings) -> Settings {
        let mut settings = self.restrict(settings);
        self.add_store(&mut settings, "ssl.truststore", "javax.net.ssl.trustStore");
        settings
    }

    /// Returns the settings of OAUTHBEARER with the allowed addresses and files, and with the
    /// stores of `javax.net.ssl.*` as the defaults for connections to the OAuth server.
    #[must_use]
    pub fn for_oauth(&self, settings: &Settings) -> Settings {
        let mut settings = self.restrict(settings);
        self.add_store(&mut settings, "jaas.ssl.truststore", "javax.net.ssl.trustStore");
        self.add_store(&mut settings, "jaas.ssl.keystore", "javax.net.ssl.keyStore");
        settings.set(ALLOWED_URLS, ALLOWED_URLS, self.get(ALLOWED_URLS).unwrap_or_default());
        if let Some(files) = self.get(ALLOWED_FILES) {
            settings.set(ALLOWED_FILES, ALLOWED_FILES, files);
        }
        settings
    }

    /// Sets the keys with the prefix `store` from system properties, unless a store is set.
    fn add_store(&self, settings: &mut Settings, store: &str, property: &str) {
        let is_set = ["location", "certificates", "key"].iter().any(|name| {
            settings.get(&format!("{store}.{name}")).is_some_and(|value| !value.is_empty())
        });
        if is_set || matches!(self.get(property), None | Some("" | "NONE")) {
            return;
        }
        for (name, suffix, default) in
            [("location", "", ""), ("type", "Type", "JKS"), ("password", "Password", "")]
        {
            let source = format!("{property}{suffix}");
            let value = self.get(&source).unwrap_or(default);
            settings.set(&format!("{store}.{name}"), &source, value);
        }
    }
}

impl fmt::Debug for JavaOptions {
    /// Shows only the names, because values include passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.properties.keys()).finish()
    }
}

/// Returns the options in a variable, and those in the files that it names.
fn options(text: &str, splitter: Splitter) -> Result<Vec<String>, String> {
    let words = match splitter {
        Splitter::Java => split_quoted(text, false)?,
        Splitter::Shell => text.split_ascii_whitespace().map(str::to_owned).collect(),
    };
    let mut options = Vec::new();
    for word in words {
        match word.strip_prefix('@').or(word.strip_prefix("-XX:VMOptionsFile=")) {
            Some(path) => {
                let text = std::fs::read_to_string(path)
                    .map_err(|error| format!("Cannot read a file with Java options: {error}"))?;
                options.extend(split_quoted(&text, word.starts_with('@'))?);
            }
            None => options.push(word),
        }
    }
    Ok(options)
}

/// Splits a text at whitespace outside of quotation marks. An argument file also has comments, and
/// escapes within quotation marks.
fn split_quoted(text: &str, is_argument_file: bool) -> Result<Vec<String>, String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut mark = None;
    let mut characters = text.chars();
    while let Some(next) = characters.next() {
        match (mark, next) {
            (None, '"' | '\'') => mark = Some(next),
            (None, '#') if is_argument_file => {
                characters.find(|next| *next == '\n');
                word.clear();
            }
            (None, _) if next.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            (Some(open), _) if next == open => mark = None,
            (Some(_), '\\') if is_argument_file => match characters.next() {
                Some('n') => word.push('\n'),
                Some('r') => word.push('\r'),
                Some('t') => word.push('\t'),
                Some('f') => word.push('\x0c'),
                Some('\n' | '\r') => characters = characters.as_str().trim_start().chars(),
                other => word.extend(other),
            },
            _ => word.push(next),
        }
    }
    if mark.is_some() {
        return Err("A quotation mark in the Java options is not closed".to_owned());
    }
    words.push(word);
    Ok(words)
}

/// Returns the path in a `file:` URL, or `None` for any other text.
pub(crate) fn file_path(url: &str) -> Option<PathBuf> {
    let (_, rest) =
        url.split_once(':').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("file"))?;
    let path = match rest.strip_prefix("//localhost") {
        Some(path) if path.starts_with('/') => path,
        _ => rest.strip_prefix("//").unwrap_or(rest),
    };
    let decoded = percent_encoding::percent_decode_str(path).decode_utf8_lossy();
    // Java also accepts a path that is not encoded.
    Some(Some(PathBuf::from(&*decoded)).filter(|decoded| decoded.exists()).unwrap_or(path.into()))
}

#[cfg(test)]
impl JavaOptions {
    /// Returns the options in an environment with only these variables.
    pub(crate) fn of(variables: &[(&str, &str)]) -> Result<Self, SettingError> {
        let variables: BTreeMap<_, _> = variables.iter().copied().collect();
        Self::from_variables(&|name| variables.get(name).map(|value| (*value).to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_have_javas_precedence_and_quoting() {
        let options = JavaOptions::of(&[
            ("JAVA_TOOL_OPTIONS", "-Da=1 -Db=1 -Dc=1 -Dq=\"x 'y'\"z '-Dr=a\\b#'"),
            ("KAFKA_OPTS", "-Xmx1g -Db=0 -Db=2\n-Dc=2 -Ds=x\"y -Dempty"),
            ("_JAVA_OPTIONS", "-Dc=3=4"),
        ])
        .unwrap();
        let values = ["a", "b", "c", "q", "r", "s", "empty"].map(|name| options.get(name).unwrap());
        assert_eq!(values, ["1", "2", "3=4", "x 'y'z", "a\\b#", "x\"y", ""]);
        let error = JavaOptions::of(&[("JDK_JAVA_OPTIONS", "-Da=\"b")]).unwrap_err();
        assert_eq!(error.key, "JDK_JAVA_OPTIONS");
    }

    #[test]
    fn options_can_be_in_a_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("options");
        let option = format!("@{}", path.display());
        JavaOptions::of(&[("KAFKA_OPTS", &option)]).unwrap_err();
        std::fs::write(&path, "# -Da=it's\n-Db=\"x \\\"y\\\n   z\" # comment\n").unwrap();
        let options = JavaOptions::of(&[("KAFKA_OPTS", &option)]).unwrap();
        assert_eq!((options.get("a"), options.get("b")), (None, Some("x \"yz")));
    }

    #[test]
    fn placeholders_are_replaced_once() {
        let options = JavaOptions::of(&[("KAFKA_OPTS", "-Da=${b}"), ("HOME", "/h")]).unwrap();
        for (text, expected) in [
            ("x${a}${/}${user.home}$", "x${b}//h$"),
            ("${{a}}${a}", "${{a}}${b}"),
            ("${a}${a", "${b}${a"),
        ] {
            assert_eq!(options.expand(text).as_deref(), Ok(expected));
        }
        assert_eq!(options.expand("${a}${b}"), Err("b"));
    }

    #[test]
    fn the_trust_store_is_a_default() {
        let text = "-Djavax.net.ssl.trustStore=/java -Djavax.net.ssl.trustStorePassword=p";
        let options = JavaOptions::of(&[("KAFKA_OPTS", text)]).unwrap();
        let mut settings = Settings::default();
        settings.set("ssl.truststore.type", "", "PEM");
        let tls = options.for_tls(&settings);
        let values = ["location", "type", "password"];
        let values = values.map(|name| tls.get(&format!("ssl.truststore.{name}")).unwrap());
        assert_eq!(values, ["/java", "JKS", "p"]);
        assert_eq!(options.for_oauth(&settings).get("jaas.ssl.truststore.location"), Some("/java"));
        settings.set("ssl.truststore.location", "", "/own");
        assert_eq!(options.for_tls(&settings), settings);
    }

    #[test]
    fn options_restrict_login_modules_and_config_providers() {
        for (text, modules, providers) in [
            (String::new(), [true, true], [true, true]),
            (format!("-D{ALLOWED_MODULES}=x,a"), [true, false], [true, true]),
            (format!("-D{ALLOWED_MODULES}"), [false, false], [true, true]),
            (format!("-D{DISALLOWED_MODULES}=a"), [false, true], [true, true]),
            (
                format!("-D{DISALLOWED_MODULES}=a -D{ALLOWED_MODULES}=a"),
                [true, false],
                [true, true],
            ),
            (format!("-D{ALLOWED_PROVIDERS}=ab"), [true, true], [false, true]),
            (format!("-D{ALLOWED_PROVIDERS}=none"), [true, true], [false, false]),
        ] {
            let java = JavaOptions::of(&[("KAFKA_OPTS", &text)]).unwrap();
            let classes = ["a", "ab"];
            assert_eq!(classes.map(|it| java.check_login_module(it).is_ok()), modules, "{text}");
            assert_eq!(classes.map(|it| java.check_config_provider(it).is_ok()), providers);
        }
    }
}
