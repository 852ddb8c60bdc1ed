//! The store of a broker, from its URL or from the keys of the plugin.

use std::path::PathBuf;

use kraftig_tiering::{Credentials, Place, Provider, S3};

use super::{ENABLE, URL, error, options, way_out_of_format};
use crate::config::values::{Values, trim};
use crate::config::{ConfigError, Properties, config_error};

const BACKEND: &str = "rsm.config.storage.backend.class";
const BUCKET: &str = "rsm.config.storage.s3.bucket.name";
const ROOT: &str = "rsm.config.storage.root";
const PREFIX: &str = "rsm.config.key.prefix";
pub(super) const ENDPOINT: &str = "rsm.config.storage.s3.endpoint.url";
pub(super) const PATH_STYLE: &str = "rsm.config.storage.s3.path.style.access.enabled";
const KEY_ID: &str = "rsm.config.storage.aws.access.key.id";
const SECRET: &str = "rsm.config.storage.aws.secret.access.key";
const PROVIDER: &str = "rsm.config.storage.aws.credentials.provider.class";
const INSTANCE: &str = "kraftig.remote.storage.instance.credentials";

const S3_BACKEND: &str = "io.aiven.kafka.tieredstorage.storage.s3.S3Storage";
const FILE_BACKEND: &str = "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage";

/// The package of Amazon's providers of credentials.
const PROVIDERS: &str = "software.amazon.awssdk.auth.credentials.";
/// Those that select one source in the environment.
const OF_ENVIRONMENT: [(&str, Provider); 5] = [
    ("SystemPropertyCredentialsProvider", Provider::JavaOptions),
    ("EnvironmentVariableCredentialsProvider", Provider::Variables),
    ("WebIdentityTokenFileCredentialsProvider", Provider::WebIdentity),
    ("ProfileCredentialsProvider", Provider::Profile),
    ("ContainerCredentialsProvider", Provider::Container),
];

#[derive(PartialEq)]
enum Location {
    Directory(PathBuf),
    Bucket(String),
}

/// Returns the store, and the prefix of the keys of its objects.
pub(super) fn parse(
    originals: &Properties,
    values: &Values,
) -> Result<(Place, String), ConfigError> {
    let (location, prefix) = location(values)?;
    let place = match location {
        Location::Directory(root) => Place::Directory(root),
        Location::Bucket(bucket) => {
            let endpoint = endpoint(values)?;
            let is_path_style = if values.is_set(PATH_STYLE) {
                values.boolean(PATH_STYLE)
            } else {
                endpoint.is_some()
            };
            Place::S3(Box::new(S3 {
                bucket,
                region: values.text("rsm.config.storage.s3.region").map(str::to_owned),
                endpoint,
                is_path_style,
                credentials: credentials(originals, values)?,
                options: options::of_s3(values)?,
            }))
        }
    };
    Ok((place, prefix))
}

fn location(values: &Values) -> Result<(Location, String), ConfigError> {
    let prefix = values.text(PREFIX).unwrap_or_default();
    if !is_valid_prefix(prefix) {
        let rule = format!("{PREFIX} must not have a directory that is empty, '.' or '..'.");
        return Err(error(values, PREFIX, rule, way_out_of_format(PREFIX)));
    }
    let of_plugin = plugin_location(values)?;
    let Some(url) = values.text(URL) else {
        return of_plugin.map(|location| (location, prefix.to_owned())).ok_or_else(|| {
            let way_out = format!("Set {URL} to s3://BUCKET/PREFIX or file:///DIRECTORY.");
            error(
                values,
                ENABLE,
                "Tiered storage is enabled, but no setting names its store.",
                way_out,
            )
        });
    };
    let (location, in_url) = parse_url(url).ok_or_else(|| invalid_url(url))?;
    // Kafka ignores the URL. With the same file, it would not find the objects.
    let has_prefix = of_plugin.is_some() || values.is_set(PREFIX);
    let is_other_prefix = has_prefix && !in_url.is_empty() && in_url != prefix;
    if is_other_prefix || of_plugin.is_some_and(|other| other != location) {
        let rule = format!("{URL} names another place than rsm.config.storage.* and {PREFIX}.");
        return Err(error(values, URL, rule, format!("Remove {URL}, or these settings.")));
    }
    Ok((location, if in_url.is_empty() { prefix.to_owned() } else { in_url }))
}

fn invalid_url(url: &str) -> ConfigError {
    let rule = format!("{URL} must be s3://BUCKET, s3://BUCKET/PREFIX or file:///DIRECTORY.");
    let way_out =
        format!("Correct it. Credentials belong in {KEY_ID} and {SECRET}, a host in {ENDPOINT}.");
    config_error(URL, Some(shown(url)), rule, way_out)
}

/// Refuses credentials in a URL, also on a node that uses no store. These keys are not sensitive,
/// so their values are in the trace of a controller.
pub(super) fn check_urls(values: &Values) -> Result<(), ConfigError> {
    if let Some(url) = values.text(URL).filter(|url| parse_url(url).is_none()) {
        return Err(invalid_url(url));
    }
    if values.text(ENDPOINT).is_some_and(has_secret) {
        endpoint(values)?;
    }
    Ok(())
}

fn plugin_location(values: &Values) -> Result<Option<Location>, ConfigError> {
    let missing = |key: &str| {
        let rule = format!("Missing required configuration \"{key}\" which has no default value.");
        config_error(key, None, rule, format!("Set {key}, or name the store only in {URL}."))
    };
    let required = |key: &str| values.text(key).ok_or_else(|| missing(key));
    match values.text(BACKEND) {
        None if values.is_set(BUCKET) || values.is_set(ROOT) => Err(missing(BACKEND)),
        None => Ok(None),
        Some(FILE_BACKEND) => Ok(Some(Location::Directory(required(ROOT)?.into()))),
        Some(S3_BACKEND) => {
            let bucket = required(BUCKET)?;
            if !is_valid_bucket(bucket) {
                let rule = format!("{BUCKET} may have only letters, digits, '.', '-' and '_'.");
                return Err(error(values, BUCKET, rule, "Set it to the name of the bucket."));
            }
            Ok(Some(Location::Bucket(bucket.to_owned())))
        }
        Some(_) => {
            let rule = format!(
                "Unsupported value for configuration {BACKEND}: This node has only {S3_BACKEND} \
                 and {FILE_BACKEND}."
            );
            Err(error(values, BACKEND, rule, way_out_of_format(BACKEND)))
        }
    }
}

/// Returns the location and the prefix, which is empty or ends with a slash. Escapes such as `%20`
/// are not decoded.
fn parse_url(url: &str) -> Option<(Location, String)> {
    if let Some(path) = url.strip_prefix("file://") {
        return path.starts_with('/').then(|| (Location::Directory(path.into()), String::new()));
    }
    let rest = url.strip_prefix("s3://")?;
    let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
    let separator = if path.is_empty() || path.ends_with('/') { "" } else { "/" };
    let prefix = format!("{path}{separator}");
    let is_valid = is_valid_bucket(bucket) && is_valid_prefix(&prefix) && !has_secret(url);
    is_valid.then(|| (Location::Bucket(bucket.to_owned()), prefix))
}

fn is_valid_bucket(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'))
}

/// The name of a topic continues the text after the last slash, so that may be anything.
fn is_valid_prefix(prefix: &str) -> bool {
    let mut directories = prefix.rsplit('/').skip(1);
    !prefix.contains(char::is_control) && directories.all(|name| !matches!(name, "" | "." | ".."))
}

/// Whether a URL may contain credentials: before its host, or in its query.
fn has_secret(url: &str) -> bool {
    url.contains(['@', '?'])
}

fn shown(url: &str) -> &str {
    if has_secret(url) { "[hidden]" } else { url }
}

fn endpoint(values: &Values) -> Result<Option<String>, ConfigError> {
    let Some(url) = values.text(ENDPOINT) else { return Ok(None) };
    let address = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let has_host = address.is_some_and(|it| !it.is_empty() && !it.starts_with(['/', ':']));
    if !has_host || has_secret(url) || url.contains(|c: char| !c.is_ascii_graphic() || c == '#') {
        let rule = format!("{ENDPOINT} must be https://HOST:PORT or http://HOST:PORT.");
        let way_out = format!("Correct it. Credentials belong in {KEY_ID} and {SECRET}.");
        return Err(config_error(ENDPOINT, Some(shown(url)), rule, way_out));
    }
    Ok(Some(url.trim_end_matches('/').to_owned()))
}

fn credentials(originals: &Properties, values: &Values) -> Result<Credentials, ConfigError> {
    let is_instance = values.boolean(INSTANCE);
    check_sources(originals, is_instance)?;
    let provider = values.text(PROVIDER).and_then(provider);
    let sources =
        [(INSTANCE, is_instance), (PROVIDER, provider.is_some()), (KEY_ID, values.is_set(KEY_ID))];
    let mut configured = sources.into_iter().filter_map(|(key, is_set)| is_set.then_some(key));
    if let (Some(one), Some(other)) = (configured.next(), configured.next()) {
        let rule = format!("{one} and {other} are two sources of credentials.");
        return Err(error(values, one, rule, "Remove one of them."));
    }
    match (values.text(KEY_ID), values.text(SECRET)) {
        (None, None) if is_instance => Ok(Credentials::Instance),
        (None, None) => Ok(provider.map_or(Credentials::Environment, Credentials::Only)),
        (Some(id), Some(secret)) => {
            Ok(Credentials::Static { id: id.to_owned(), secret: secret.to_owned() })
        }
        (id, _) => {
            let missing = if id.is_some() { SECRET } else { KEY_ID };
            let rule = format!("{KEY_ID} and {SECRET} must be set together.");
            Err(config_error(missing, None, rule, format!("Set {missing}.")))
        }
    }
}

fn provider(class: &str) -> Option<Provider> {
    let name = trim(class).strip_prefix(PROVIDERS)?;
    OF_ENVIRONMENT.into_iter().find(|(known, _)| *known == name).map(|(_, provider)| provider)
}

/// Refuses the plugin's other sources of credentials: the broker would have another identity.
fn check_sources(originals: &Properties, is_instance: bool) -> Result<(), ConfigError> {
    let is_replaced = |class: &str| match trim(class).strip_prefix(PROVIDERS) {
        Some("InstanceProfileCredentialsProvider") => is_instance,
        Some("DefaultCredentialsProvider") => true,
        _ => provider(class).is_some(),
    };
    for key in [
        PROVIDER,
        "rsm.config.storage.aws.credentials.file",
        "rsm.config.storage.aws.session.token",
    ] {
        if let Some(value) = originals.get(key).filter(|it| key != PROVIDER || !is_replaced(it)) {
            let rule = format!("This node does not support the credentials of {key}.");
            let way_out = format!(
                "Remove {key}. Set {KEY_ID} and {SECRET}, or the variables AWS_*, or \
                 {INSTANCE}=true for the role of the instance."
            );
            return Err(config_error(key, Some(value), rule, way_out));
        }
    }
    Ok(())
}
