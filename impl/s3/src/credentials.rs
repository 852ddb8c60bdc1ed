//! Selects the source of credentials, in the order of Amazon's library for Java.

use std::collections::BTreeMap;
use std::fs;

use kraftig_security::JavaOptions;
use kraftig_tiering::{Credentials, Provider};
use object_store::aws::AwsCredential;

use crate::roles::Issuer;
use crate::settings::Environment;

const CHAIN: [Provider; 5] = [
    Provider::JavaOptions,
    Provider::Variables,
    Provider::WebIdentity,
    Provider::Profile,
    Provider::Container,
];
const KEY: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
/// The keys of a profile whose identity needs another program, a login, or a second role.
const UNSUPPORTED: [&str; 5] =
    ["role_arn", "credential_process", "sso_session", "sso_start_url", "login_session"];
const REMEDY: &str = "Set rsm.config.storage.aws.access.key.id and \
    rsm.config.storage.aws.secret.access.key, or the variables AWS_* of a key or a role, or \
    kraftig.remote.storage.instance.credentials=true";

pub(crate) enum Source {
    Key(AwsCredential),
    /// Without a URL, it is Amazon's STS.
    Role(Issuer, Option<String>),
}

/// The keys of a profile, and their values.
pub(crate) type Profile = BTreeMap<String, String>;

/// Returns the source, and its profile if it is from one.
pub(crate) fn select(
    credentials: &Credentials,
    variable: Environment<'_>,
) -> Result<(Source, Profile), String> {
    let setting: Environment<'_> = &|name| setting(name, variable);
    let providers = match credentials {
        Credentials::Static { id, secret } => {
            let (key_id, secret_key) = (id.trim().to_owned(), secret.trim().to_owned());
            let key = AwsCredential { key_id, secret_key, token: None };
            return Ok((Source::Key(key), Profile::new()));
        }
        Credentials::Instance => {
            let url = setting("AWS_EC2_METADATA_SERVICE_ENDPOINT");
            let url = url.as_deref().unwrap_or("http://169.254.169.254").trim_end_matches('/');
            return Ok((Source::Role(Issuer::Instance, Some(url.to_owned())), Profile::new()));
        }
        Credentials::Environment => &CHAIN[..],
        Credentials::Only(provider) => std::slice::from_ref(provider),
    };
    for provider in providers {
        let mut profile = Profile::new();
        let source = match provider {
            Provider::JavaOptions => key(KEY.map(|name| java_option(name, variable))),
            Provider::Variables => key(KEY.map(variable)),
            Provider::WebIdentity => {
                let names =
                    ["AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_SESSION_NAME"];
                web_identity(names.map(setting), setting)
            }
            Provider::Profile => {
                let name = setting("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
                profile = read_profile(&name, setting);
                of_profile(&name, &profile, setting)?
            }
            Provider::Container => container(setting),
        };
        if let Some(source) = source {
            return Ok((source, profile));
        }
    }
    Err(match credentials {
        Credentials::Only(_) => "rsm.config.storage.aws.credentials.provider.class names a source \
            that has no credentials. Provide them there, or remove that setting"
            .to_owned(),
        _ => format!("there are no credentials. {REMEDY}"),
    })
}

/// Returns a variable `AWS_*`, unless an option of Java replaces it.
pub(crate) fn setting(name: &str, variable: Environment<'_>) -> Option<String> {
    java_option(name, variable).or_else(|| variable(name))
}

/// Returns the option that corresponds to a variable: `-Daws.roleArn` to `AWS_ROLE_ARN`.
fn java_option(name: &str, variable: Environment<'_>) -> Option<String> {
    let lower = name.strip_prefix("AWS_")?.to_lowercase();
    let mut words = lower.split('_');
    let mut option = format!("aws.{}", words.next()?);
    for word in words {
        option.extend([&word[..1].to_uppercase(), &word[1..]]);
    }
    JavaOptions::from_variables(variable).ok()?.get(&option).map(str::to_owned)
}

fn key([id, secret, token]: [Option<String>; 3]) -> Option<Source> {
    Some(Source::Key(AwsCredential { key_id: id?, secret_key: secret?, token }))
}

fn web_identity(
    [role, token_file, session]: [Option<String>; 3],
    variable: Environment<'_>,
) -> Option<Source> {
    let session = session.unwrap_or_else(|| "WebIdentitySession".to_owned());
    let url = variable("AWS_ENDPOINT_URL_STS").map(|url| url.trim_end_matches('/').to_owned());
    Some(Source::Role(Issuer::Sts { role: role?, session, token_file: token_file? }, url))
}

fn container(variable: Environment<'_>) -> Option<Source> {
    let url = match variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
        Some(path) => format!("http://169.254.170.2{path}"),
        None => variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")?,
    };
    let token_file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    let token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    Some(Source::Role(Issuer::Container { token_file, token }, Some(url)))
}

fn of_profile(
    name: &str,
    profile: &Profile,
    variable: Environment<'_>,
) -> Result<Option<Source>, String> {
    let value = |key: &str| profile.get(key).cloned();
    let identity = ["role_arn", "web_identity_token_file", "role_session_name"].map(value);
    if let Some(source) = web_identity(identity, variable) {
        return Ok(Some(source));
    }
    // With a later source, the broker would have another identity than the plugin.
    if let Some(key) = UNSUPPORTED.into_iter().find(|key| profile.contains_key(*key)) {
        return Err(format!("the AWS profile {name} has {key}, which is not supported. {REMEDY}"));
    }
    Ok(key(["aws_access_key_id", "aws_secret_access_key", "aws_session_token"].map(value)))
}

/// Returns the keys of a profile in both files. A file that cannot be read counts as empty.
fn read_profile(name: &str, variable: Environment<'_>) -> Profile {
    let mut profile = Profile::new();
    for (setting, default) in [
        ("AWS_CONFIG_FILE", "~/.aws/config"),
        ("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"),
    ] {
        let path = variable(setting).unwrap_or_else(|| default.to_owned());
        let path = match path.strip_prefix("~/") {
            Some(rest) => variable("HOME").map(|home| format!("{home}/{rest}")),
            None => Some(path),
        };
        let text = path.and_then(|path| fs::read_to_string(path).ok()).unwrap_or_default();
        let mut is_inside = false;
        for line in text.trim_start_matches('\u{feff}').lines() {
            let words = line.split_whitespace().take_while(|word| !word.starts_with(['#', ';']));
            let line = words.collect::<Vec<_>>().join(" ");
            if let Some((section, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']')) {
                is_inside = section.trim().trim_start_matches("profile ") == name;
            } else if let Some((key, value)) = line.split_once('=')
                && is_inside
                && !value.is_empty()
            {
                profile.insert(key.trim().to_lowercase(), value.trim().to_owned());
            }
        }
    }
    profile
}

/// No test here builds a client, so none can send a request.
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_role_of_the_instance_is_used_only_on_request() {
        assert!(select(&Credentials::Environment, &|_| None).is_err());
        let selected = select(&Credentials::Instance, &|_| None);
        assert!(matches!(selected, Ok((Source::Role(Issuer::Instance, _), _))));
    }

    #[test]
    fn options_of_java_replace_variables() {
        let selected = select(&Credentials::Environment, &|name| match name {
            "KAFKA_OPTS" => Some("-Daws.roleArn=of-java -Daws.webIdentityTokenFile=f".to_owned()),
            "AWS_ROLE_ARN" => Some("of-the-variable".to_owned()),
            "AWS_ENDPOINT_URL_STS" => Some("https://127.0.0.1:1/".to_owned()),
            _ => None,
        });
        let Ok((Source::Role(Issuer::Sts { role, .. }, Some(url)), _)) = selected else {
            panic!("no web identity with an address")
        };
        assert_eq!([role, url], ["of-java", "https://127.0.0.1:1"]);
    }

    #[test]
    fn a_profile_has_a_key_or_is_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "[profile a] ; one\r\naws_access_key_id = id # old\naws_secret_access_key=s#=\n\
                    region = r\n[b]\ncredential_process = program\n";
        fs::write(&file, text).unwrap();
        let with = |profile: &str| {
            select(&Credentials::Environment, &|name| match name {
                "AWS_CONFIG_FILE" => Some(file.path().display().to_string()),
                "AWS_PROFILE" => Some(profile.to_owned()),
                _ => None,
            })
        };
        let Ok((Source::Key(key), profile)) = with("a") else { panic!("no key") };
        assert_eq!([&key.key_id, &key.secret_key, &profile["region"]], ["id", "s#=", "r"]);
        assert!(with("b").is_err_and(|error| error.contains("credential_process")));
    }
}
