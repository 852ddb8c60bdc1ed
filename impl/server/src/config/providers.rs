//! Variables in values, `${provider:[path:]key}`, and the config providers that resolve them
//! (KIP-297, KIP-421): the environment, properties files, and directories with a file for each key.
//!
//! There are two differences to Kafka. It leaves unknown variables unchanged, and would create a
//! log directory with the name `${env:DATA}` or accept it as a password; here they are errors. It
//! also supports other Java classes.

use std::fs;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

use kraftig_log::properties::{self, Encoding};
use kraftig_security::{JavaOptions, JavaPattern, SettingError};
use kraftig_spec::collect::CollectTree as _;

use super::error::{config_error, is_secret};
use super::security::{JAAS_FILE, definition_of, security_key};
use super::values::entries;
use super::{ConfigError, Properties, definitions};

const PROVIDERS: &str = "config.providers";
pub(super) const PREFIX: &str = "config.providers.";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
/// Maximum size of a file with values.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// A variable `${provider:[path:]key}` in a value.
#[derive(Debug, PartialEq, Eq)]
struct Variable<'a> {
    before: &'a str,
    text: &'a str,
    after: &'a str,
    provider: &'a str,
    path: &'a str,
    key: &'a str,
}

impl<'a> Variable<'a> {
    fn first(text: &'a str) -> Option<Self> {
        let mut from = 0;
        loop {
            let start = from + text[from..].find("${")?;
            let inside = start + 2;
            let end = inside + text[inside..].find('}')?;
            if let Some((provider, rest)) = text[inside..end].split_once(':') {
                let (path, key) = rest.split_once(':').unwrap_or(("", rest));
                let (before, after) = (&text[..start], &text[end + 1..]);
                return Some(Self { before, text: &text[start..=end], after, provider, path, key });
            }
            from = inside;
        }
    }
}

/// Replaces the variables in all values. `environment` returns the value of an environment
/// variable.
pub(super) fn resolve(
    properties: &mut Properties,
    environment: &dyn Fn(&str) -> Option<String>,
    warnings: &mut Vec<String>,
) -> Result<(), ConfigError> {
    let providers = Providers { settings: properties.clone(), environment };
    for (key, value) in properties.iter_mut().filter(|(key, _)| !key.starts_with(PROVIDERS)) {
        let mut resolved = String::new();
        let mut rest = value.as_str();
        while let Some(variable) = Variable::first(rest) {
            let Variable { before, text, after, provider: name, .. } = variable;
            resolved.push_str(before);
            if let Some(class) = providers.class(name) {
                let found = providers.look_up(class, &variable).map_err(|why| {
                    let (rule, way_out) = why.explain(text, is_secret(key));
                    config_error(key, Some(value.as_str()), rule, way_out)
                })?;
                resolved.push_str(&found);
            } else if is_secret(key) {
                // This may be a part of a password instead of a variable.
                warnings.push(format!(
                    "{key}: a variable stays as it is: no config provider has its name. Add it to {PROVIDERS}, and set {PROVIDERS}.NAME.class"
                ));
                resolved.push_str(text);
            } else {
                warnings.push(format!(
                    "{key}: {text} stays as it is: no config provider has the name {name}. Add it to {PROVIDERS}, and set {PROVIDERS}.{name}.class"
                ));
                resolved.push_str(text);
            }
            rest = after;
        }
        resolved.push_str(rest);
        *value = resolved;
    }
    Ok(())
}

/// Checks that the Java options allow the classes of all providers.
pub(super) fn check_classes(
    properties: &Properties,
    java: &dyn Fn() -> Result<JavaOptions, SettingError>,
) -> Result<(), ConfigError> {
    for name in entries(properties.get(PROVIDERS).map_or("", String::as_str)) {
        if let Some(class) = properties.get(&format!("{PREFIX}{name}.class")) {
            java()?.check_config_provider(class)?;
        }
    }
    Ok(())
}

/// Returns the value of an environment variable of this process.
pub(super) fn environment(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Returns the value of a dynamic key with the values of its variables. The providers are those in
/// the node's `file` and in the `dynamic` keys. A client chooses what they read, so only keys whose
/// values never reach it can have variables: a rule for principals, for example, could copy one.
pub(super) fn resolve_dynamic(
    key: &str,
    value: &str,
    file: &Properties,
    dynamic: &Properties,
) -> Result<String, ConfigError> {
    let Some(name) = security_key(key).filter(|_| value.contains("${")) else {
        return Ok(value.to_owned());
    };
    let is_of_store = name.starts_with("ssl.keystore.") || name.starts_with("ssl.truststore.");
    if !is_of_store && !is_password(key) && Variable::first(value).is_some() {
        let rule = format!("{key} cannot have a variable in a change while the node runs.");
        return Err(config_error(key, Some(value), rule, "Write the value itself."));
    }
    let sources = [dynamic, file];
    let all = sources.iter().flat_map(|source| source.iter());
    let mut properties: Properties = all
        .filter(|(key, _)| key.starts_with(PREFIX))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect_tree();
    let names: Vec<&str> =
        sources.iter().filter_map(|one| Some(one.get(PROVIDERS)?.as_str())).collect();
    properties.insert(PROVIDERS.to_owned(), names.join(","));
    properties.insert(key.to_owned(), value.to_owned());
    check_classes(&properties, &JavaOptions::of_node)?;
    check_passwords(&properties)?;
    let mut warnings = Vec::new();
    resolve(&mut properties, &environment, &mut warnings)?;
    if !warnings.is_empty() && !is_password(key) {
        let rule = format!("{key} has a variable that no config provider replaces.");
        return Err(config_error(key, Some(value), rule, "Write the value itself."));
    }
    Ok(properties.remove(key).unwrap_or_default())
}

/// Replaces an error that may quote the value of a variable in the `dynamic` keys, and logs it.
pub(crate) fn conceal_variables(error: ConfigError, dynamic: &Properties) -> ConfigError {
    // Errors quote no passwords, but the names of options in a login module.
    let is_quoted =
        |key: &str| !is_password(key) || key == error.key && key.ends_with("sasl.jaas.config");
    let has_variable = dynamic.iter().any(|(key, value)| {
        security_key(key).is_some() && is_quoted(key) && Variable::first(value).is_some()
    });
    if !has_variable || security_key(&error.key).is_none() {
        return error;
    }
    tracing::warn!("Invalid dynamic value of {}: {} {}", error.key, error.rule, error.way_out);
    let rule = format!("{} is not valid with the values of the variables.", error.key);
    config_error(&error.key, None, rule, "The log of the node has the cause.")
}

fn is_password(key: &str) -> bool {
    definitions::find(key).or(definition_of(key)).is_some_and(definitions::Definition::is_sensitive)
}

/// Checks that no password is a placeholder that no provider replaces: its text is no secret.
pub(super) fn check_passwords(properties: &Properties) -> Result<(), ConfigError> {
    let providers = Providers { settings: properties.clone(), environment: &environment };
    let is_unresolved = |text: &str| {
        let name = text.trim().strip_prefix("${").and_then(|text| text.strip_suffix('}'));
        name.is_some_and(|name| {
            name.chars().all(|c| c.is_ascii_alphanumeric() || ":/._-".contains(c))
                && name.split_once(':').is_none_or(|(name, _)| providers.class(name).is_none())
        })
    };
    let passwords = properties.iter().filter(|(key, _)| is_password(key) && *key != JAAS_FILE);
    for (key, value) in passwords {
        // The values of a login module are in quotation marks.
        if value.split(['"', '\'']).any(is_unresolved) {
            let rule =
                format!("{key} has a placeholder ${{...}} that no config provider replaces.");
            let way_out = format!(
                "Write the value itself, or ${{env:NAME}} with {PROVIDERS}=env and {PROVIDERS}.env.class={PACKAGE}EnvVarConfigProvider. Java options apply only to JAAS files."
            );
            return Err(config_error(key, Some(value), rule, way_out));
        }
    }
    Ok(())
}

/// Why a variable has no value, and how to fix it.
struct Unresolved(String, String);

impl Unresolved {
    /// Returns the violated rule and the fix, without secrets.
    fn explain(self, text: &str, secret: bool) -> (String, String) {
        let Self(why, way_out) = self;
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "${}:/._-".contains(c);
        if !secret {
            (format!("{text} has no value: {why}"), way_out)
        } else if text.chars().all(is_plain) {
            (format!("a variable has no value: {why}"), way_out)
        } else {
            // Without its closing brace, a variable extends to the next one, possibly over
            // passwords.
            let way_out = "End each variable with a brace, as in ${env:NAME}.";
            ("a variable has no value".to_owned(), way_out.to_owned())
        }
    }
}

fn unresolved<T>(why: impl Into<String>, way_out: impl Into<String>) -> Result<T, Unresolved> {
    Err(Unresolved(why.into(), way_out.into()))
}

struct Providers<'a> {
    /// All original keys, including those of the providers.
    settings: Properties,
    environment: &'a dyn Fn(&str) -> Option<String>,
}

impl Providers<'_> {
    /// Returns the class of a provider.
    fn class(&self, name: &str) -> Option<&str> {
        let names = entries(self.settings.get(PROVIDERS)?);
        let class = self.settings.get(&format!("{PROVIDERS}.{name}.class"))?;
        names.contains(&name).then(|| class.trim())
    }

    fn parameter(&self, provider: &str, name: &str) -> Option<&str> {
        self.settings.get(&format!("{PROVIDERS}.{provider}.param.{name}")).map(String::as_str)
    }

    fn look_up(&self, class: &str, variable: &Variable<'_>) -> Result<String, Unresolved> {
        let Variable { provider, path, key, .. } = *variable;
        match class.strip_prefix(PACKAGE) {
            Some("EnvVarConfigProvider") => self.environment(variable),
            Some("FileConfigProvider") => {
                let file = self.allowed(provider, path)?;
                let text = properties::decode(&read(&file)?, Encoding::Utf8)
                    .map_err(|error| error.to_string())
                    .and_then(|text| properties::parse(&text).map_err(|error| error.to_string()));
                let shown = file.display();
                match text.map(|all| all.into_iter().rev().find(|one| one.key == key)) {
                    Ok(Some(found)) => Ok(found.value),
                    Ok(None) => unresolved(
                        format!("{shown} has no key {key}"),
                        format!("Add {key}=VALUE to {shown}, or write the value itself."),
                    ),
                    Err(error) => unresolved(
                        format!("{shown}: {error}"),
                        format!("Write {shown} in the properties syntax, as UTF-8."),
                    ),
                }
            }
            Some("DirectoryConfigProvider") => {
                let directory = self.allowed(provider, path)?;
                let file = directory.join(key);
                if file.parent() != Some(directory.as_path()) || !file.is_file() {
                    return unresolved(
                        format!("{} has no file {key}", directory.display()),
                        format!("Write the value into {}, or here.", file.display()),
                    );
                }
                properties::decode(&read(&file)?, Encoding::Utf8).or_else(|error| {
                    let shown = file.display();
                    unresolved(format!("{shown}: {error}"), format!("Save {shown} as UTF-8."))
                })
            }
            _ => unresolved(
                format!("this node loads no Java classes, and {class} is one"),
                format!(
                    "Set {PROVIDERS}.{provider}.class to {PACKAGE}EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider of the same package, or write the value itself."
                ),
            ),
        }
    }

    fn environment(&self, variable: &Variable<'_>) -> Result<String, Unresolved> {
        let Variable { provider, path, key, .. } = *variable;
        if !path.is_empty() {
            let why =
                format!("Path is not supported for EnvVarConfigProvider, invalid value '{path}'");
            return unresolved(why, format!("Write ${{{provider}:{key}}}."));
        }
        if let Some(pattern) = self.parameter(provider, "allowlist.pattern") {
            let parameter = format!("{PROVIDERS}.{provider}.param.allowlist.pattern");
            let change = format!("Change {parameter}, or write the value itself.");
            match JavaPattern::new(pattern) {
                Ok(compiled) if compiled.matches(key) == Ok(true) => {}
                Ok(_) => {
                    return unresolved(format!("{parameter}={pattern} leaves out {key}"), change);
                }
                Err(_) => {
                    return unresolved(
                        format!(
                            "{parameter}={pattern} is no regular expression that this node knows"
                        ),
                        change,
                    );
                }
            }
        }
        (self.environment)(key).ok_or_else(|| {
            let way_out =
                format!("Set {key} where the node is started, or write the value itself.");
            Unresolved(format!("the environment variable {key} is not set"), way_out)
        })
    }

    /// Returns the path if `allowed.paths` permits it.
    fn allowed(&self, provider: &str, path: &str) -> Result<PathBuf, Unresolved> {
        if path.is_empty() {
            let way_out = format!("Write ${{{provider}:PATH:KEY}}.");
            return unresolved("it names no path", way_out);
        }
        let Some(allowed) = self.parameter(provider, "allowed.paths").filter(|it| !it.is_empty())
        else {
            return Ok(PathBuf::from(path));
        };
        let parameter = format!("{PROVIDERS}.{provider}.param.allowed.paths");
        let path = normalized(Path::new(path));
        for allowed in allowed.split(',').map(|allowed| normalized(Path::new(allowed))) {
            let shown = allowed.display();
            let wrong = match (allowed.is_absolute(), allowed.exists()) {
                (false, _) => "is not absolute",
                (true, false) => "does not exist",
                (true, true) if path.starts_with(&allowed) => return Ok(path),
                (true, true) => continue,
            };
            let way_out = format!("Write absolute paths that exist into {parameter}.");
            return unresolved(format!("Path {shown} {wrong} ({parameter})"), way_out);
        }
        unresolved(
            format!("{parameter}={allowed} leaves out {}", path.display()),
            format!("Add {} to {parameter}, or write the value itself.", path.display()),
        )
    }
}

fn read(file: &Path) -> Result<Vec<u8>, Unresolved> {
    let read = || -> io::Result<_> {
        let mut bytes = Vec::new();
        fs::File::open(file)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > MAX_FILE_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        Ok(bytes)
    };
    read().or_else(|error| {
        let shown = file.display();
        let way_out = format!("Let the node's user read {shown}, or write the value itself.");
        unresolved(format!("Could not read {shown}: {error}"), way_out)
    })
}

/// Returns the path without `.` and `..`. Does not access the file system.
fn normalized(path: &Path) -> PathBuf {
    let mut normalized = PathBuf::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if normalized.file_name().is_some() => {
                normalized.pop();
            }
            // The parent of the root is the root.
            Component::ParentDir if normalized.has_root() => {}
            part => normalized.push(part),
        }
    }
    normalized
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A value, the parameters of the providers, and the expected error.
    type Case<'a> = (&'a str, &'a [(&'a str, &'a str)], &'a str);

    /// Returns the resolved value of `log.dirs`, and the number of warnings.
    fn resolved(value: &str, parameters: &[(&str, &str)]) -> Result<(String, usize), ConfigError> {
        let class = |name: &str| format!("{PACKAGE}{name}ConfigProvider");
        let mut properties: Properties = [
            (PROVIDERS, "env, file,dir,vault".to_owned()),
            ("config.providers.env.class", class("EnvVar")),
            ("config.providers.file.class", class("File")),
            ("config.providers.dir.class", class("Directory")),
            ("config.providers.vault.class", "com.example.Vault".to_owned()),
            ("log.dirs", value.to_owned()),
        ]
        .map(|(key, value)| (key.to_owned(), value))
        .into();
        let parameter = |(key, value): &(&str, &str)| {
            let (provider, name) = key.split_once('.').unwrap();
            (format!("{PROVIDERS}.{provider}.param.{name}"), (*value).to_owned())
        };
        properties.extend(parameters.iter().map(parameter));
        let environment = |name: &str| (name == "DATA").then(|| "/data".to_owned());
        let mut warnings = Vec::new();
        resolve(&mut properties, &environment, &mut warnings)?;
        Ok((properties.remove("log.dirs").unwrap(), warnings.len()))
    }

    #[test]
    fn variables_are_what_kafkas_pattern_finds() {
        let parts = |text| Variable::first(text).map(|it| (it.provider, it.path, it.key));
        assert_eq!(parts("a${env:X}b"), Some(("env", "", "X")));
        assert_eq!(parts("${file:/a:b:c}"), Some(("file", "/a", "b:c")));
        assert_eq!(parts("${none}${env:X}"), Some(("env", "", "X")));
        assert_eq!(parts("${a:b"), None);
        assert_eq!(parts("$env:X}"), None);
    }

    #[test]
    fn secrets_are_not_shown() {
        let key = "listener.name.sasl.plain.sasl.jaas.config";
        for (key, value, words) in [
            (key, "user_a=\"secret\" password=\"${env:PW}\"", "environment variable PW is not"),
            (key, "password=\"${env:PW\" user_a=\"secret\" user_b=\"${env:B}\"", "with a brace"),
            (key, "password=\"${secret:secret}\"", ""),
            ("ssl.key.password", "${secret:secret}", ""),
        ] {
            let mut properties = Properties::from([
                (PROVIDERS.to_owned(), "env".to_owned()),
                ("config.providers.env.class".to_owned(), format!("{PACKAGE}EnvVarConfigProvider")),
                (key.to_owned(), value.to_owned()),
            ]);
            let mut messages = Vec::new();
            if let Err(error) = resolve(&mut properties, &|_| None, &mut messages) {
                messages.push(error.to_string());
            }
            assert_eq!(messages.len(), 1, "{messages:?}");
            assert!(messages[0].contains(words) && !messages[0].contains("secret"), "{messages:?}");
        }
    }

    #[test]
    fn a_placeholder_is_no_password() {
        let jaas = "listener.name.a.plain.sasl.jaas.config";
        for (key, value, is_valid) in [
            (jaas, "a required user_a=\"${secret}\";", false),
            (jaas, "a required user_a='${vault:secret}';", false),
            ("delegation.token.secret.key", "${secret} ", false),
            (jaas, "a required user_a=\"${env:A}\" user_b=\"pa${ss}word\";", true),
            ("broker.rack", "${a}", true),
        ] {
            let class = format!("{PACKAGE}EnvVarConfigProvider");
            let properties =
                [(PROVIDERS, "env"), ("config.providers.env.class", &class), (key, value)];
            let checked = check_passwords(&properties.map(|(a, b)| (a.into(), b.into())).into());
            assert_eq!(checked.is_ok(), is_valid, "{value}");
            assert!(checked.err().is_none_or(|error| !error.to_string().contains("{secret")));
        }
    }

    #[test]
    fn three_providers() {
        let base = tempfile::tempdir().unwrap();
        let path = |name: &str| base.path().join(name).to_str().unwrap().to_owned();
        fs::write(path("p"), "\u{feff}a=1\na=x y\nb=\\u00e9").unwrap();
        fs::write(path("q"), "from q").unwrap();
        let (file, directory) = (path("p"), path("."));
        for (value, expected) in [
            ("${env:DATA}/a,${env:DATA}/b".to_owned(), "/data/a,/data/b"),
            (format!("${{file:{file}:a}}${{file:{file}:b}}"), "x y\u{e9}"),
            (format!("${{dir:{directory}:q}}"), "from q"),
        ] {
            assert_eq!(resolved(&value, &[]).unwrap(), (expected.to_owned(), 0), "{value}");
        }
        // There is no provider with this name, so it may not be a variable.
        assert_eq!(resolved("${x:y}", &[]).unwrap(), ("${x:y}".to_owned(), 1));
        let inside = [("file.allowed.paths", base.path().to_str().unwrap())];
        assert_eq!(resolved(&format!("${{file:{file}:a}}"), &inside).unwrap().0, "x y");
        let allowed = [("env.allowlist.pattern", r"(?!HOME)DA\p{Upper}*")];
        assert_eq!(resolved("${env:DATA}", &allowed).unwrap().0, "/data");

        let outside = path("../p");
        let cases: [Case<'_>; 12] = [
            ("${env:NONE}", &[], "the environment variable NONE is not set"),
            ("${env:a:DATA}", &[], "Path is not supported for EnvVarConfigProvider"),
            ("${env:DATA}", &[("env.allowlist.pattern", "DAT")], "leaves out DATA"),
            ("${env:DATA}", &[("env.allowlist.pattern", "(")], "is no regular expression"),
            (&format!("${{file:{file}:c}}"), &[], "has no key c"),
            (&format!("${{file:{file}.none:c}}"), &[], "Could not read "),
            ("${file:c}", &[], "it names no path"),
            (&format!("${{dir:{directory}:../p}}"), &[], "has no file ../p"),
            (&format!("${{file:{outside}:a}}"), &inside, "leaves out "),
            ("${file:/a:b}", &[("file.allowed.paths", "a")], "Path a is not absolute"),
            ("${file:/a:b}", &[("file.allowed.paths", "/no/such")], "Path /no/such does not exist"),
            ("${vault:a:b}", &[], "com.example.Vault"),
        ];
        for (value, parameters, why) in cases {
            let error = resolved(value, parameters).unwrap_err();
            assert_eq!((error.key.as_str(), error.value.as_deref()), ("log.dirs", Some(value)));
            assert!(error.rule.contains(why), "{error}");
        }
    }
}
