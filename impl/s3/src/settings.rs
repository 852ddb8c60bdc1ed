//! The address of a bucket, and the source of its credentials.

use std::net::IpAddr;

use kraftig_tiering::{Credentials, S3};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};
use ureq::http::Uri;

/// Returns the value of an environment variable.
pub(crate) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// An environment variable, and the setting of `object_store` that it becomes.
type Variable = (&'static str, Key);

/// The sources of credentials in the environment, by precedence, with their required and their
/// optional variables. Only a complete source is passed on: with any other settings, `object_store`
/// would request the role of the instance.
const SOURCES: [(&[Variable], &[Variable]); 4] = [
    (
        &[("AWS_ACCESS_KEY_ID", Key::AccessKeyId), ("AWS_SECRET_ACCESS_KEY", Key::SecretAccessKey)],
        &[("AWS_SESSION_TOKEN", Key::Token)],
    ),
    (
        &[
            ("AWS_WEB_IDENTITY_TOKEN_FILE", Key::WebIdentityTokenFile),
            ("AWS_ROLE_ARN", Key::RoleArn),
        ],
        &[
            ("AWS_ROLE_SESSION_NAME", Key::RoleSessionName),
            ("AWS_ENDPOINT_URL_STS", Key::StsEndpoint),
        ],
    ),
    (&[("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", Key::ContainerCredentialsRelativeUri)], &[]),
    (
        &[
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", Key::ContainerCredentialsFullUri),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", Key::ContainerAuthorizationTokenFile),
        ],
        &[],
    ),
];

/// Returns the settings of a bucket's client and the URL of its service, or why they are invalid.
pub(crate) fn builder(
    s3: &S3,
    environment: Environment<'_>,
) -> Result<(AmazonS3Builder, String), &'static str> {
    let variable = |name: &str| environment(name).filter(|value| !value.is_empty());
    let configured = |value: Option<&str>, names: [&str; 2]| {
        value.map(str::to_owned).or_else(|| names.into_iter().find_map(variable))
    };
    let region = configured(s3.region.as_deref(), ["AWS_REGION", "AWS_DEFAULT_REGION"])
        .unwrap_or_else(|| "us-east-1".to_owned());
    if !is_name(&s3.bucket) || !is_name(&region) {
        return Err("a bucket and a region may only have letters, digits, '.', '-' and '_'");
    }
    let service = configured(s3.endpoint.as_deref(), ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"])
        .unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
    let url = bucket_url(s3, &service)
        .ok_or("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT]")?;
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(s3.bucket.as_str())
        .with_region(region)
        .with_allow_http(url.starts_with("http://"))
        // In this style, the endpoint is used as it is.
        .with_virtual_hosted_style_request(true)
        .with_endpoint(url);
    for (key, value) in credentials(&s3.credentials, &variable)? {
        builder = builder.with_config(key, value);
    }
    Ok((builder, service))
}

fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c))
}

fn bucket_url(s3: &S3, service: &str) -> Option<String> {
    let uri: Uri = service.parse().ok()?;
    let scheme = uri.scheme_str().filter(|scheme| ["http", "https"].contains(scheme))?;
    let (authority, host) = (uri.authority()?.as_str(), uri.host()?);
    let port = uri.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
    let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let is_plain = authority == format!("{host}{port}") && uri.query().is_none();
    let is_host = is_address || is_name(host);
    if !is_plain || !is_host {
        return None;
    }
    let (bucket, path) = (&s3.bucket, uri.path().trim_end_matches('/'));
    // A certificate with a wildcard covers only one label.
    let is_label = bucket.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    Some(if s3.is_path_style || is_address || !is_label {
        format!("{scheme}://{authority}{path}/{bucket}")
    } else {
        format!("{scheme}://{bucket}.{authority}{path}")
    })
}

/// Returns the settings of one source of credentials. They are empty only for the instance's role.
fn credentials(
    credentials: &Credentials,
    environment: Environment<'_>,
) -> Result<Vec<(Key, String)>, &'static str> {
    let settings = match credentials {
        Credentials::Static { id, secret } => {
            vec![(Key::AccessKeyId, id.clone()), (Key::SecretAccessKey, secret.clone())]
        }
        Credentials::Environment => source_in(environment).ok_or(
            "there are no credentials. Set rsm.config.storage.aws.access.key.id and \
             rsm.config.storage.aws.secret.access.key, or the variables AWS_* of a key or a role, \
             or kraftig.remote.storage.instance.credentials=true",
        )?,
        Credentials::Instance => Vec::new(),
    };
    // These become headers, and `object_store` panics if one is invalid.
    for (key, value) in &settings {
        if matches!(key, Key::AccessKeyId | Key::Token) && value.contains(char::is_control) {
            return Err("the access key id or the session token has a control character");
        }
    }
    Ok(settings)
}

fn source_in(environment: Environment<'_>) -> Option<Vec<(Key, String)>> {
    let setting = |(name, key): &Variable| environment(name).map(|value| (*key, value));
    SOURCES.iter().find_map(|(required, optional)| {
        let mut settings = required.iter().map(setting).collect::<Option<Vec<_>>>()?;
        settings.extend(optional.iter().filter_map(setting));
        Some(settings)
    })
}

/// No test here builds a client, so none can send a request.
#[cfg(test)]
mod tests {
    use super::*;

    fn s3(bucket: &str, is_path_style: bool, credentials: Credentials) -> S3 {
        let endpoint = Some("http://127.0.0.1:1".to_owned());
        S3 { bucket: bucket.to_owned(), region: None, endpoint, is_path_style, credentials }
    }

    /// The condition under which `AmazonS3Builder::build` selects the role of the instance.
    fn uses_instance(builder: &AmazonS3Builder) -> bool {
        let has = |keys: &[Key]| keys.iter().all(|key| builder.get_config_value(key).is_some());
        !(has(&[Key::AccessKeyId])
            || has(&[Key::WebIdentityTokenFile, Key::RoleArn])
            || has(&[Key::ContainerCredentialsRelativeUri])
            || has(&[Key::ContainerCredentialsFullUri, Key::ContainerAuthorizationTokenFile]))
    }

    #[test]
    fn the_role_of_the_instance_is_used_only_on_request() {
        let variables = SOURCES.iter().flat_map(|(required, optional)| [*required, *optional]);
        let names: Vec<_> = variables.flatten().map(|(name, _)| *name).collect();
        let key = Credentials::Static { id: "id".to_owned(), secret: "secret".to_owned() };
        let mut refusals = 0;
        for subset in 0..1_u32 << names.len() {
            let environment = |name: &str| {
                let index = names.iter().position(|known| *known == name)?;
                Some(if subset & (1 << index) == 0 { "" } else { "value" }.to_owned())
            };
            let choice = |credentials| {
                let built = builder(&s3("tier", true, credentials), &environment);
                built.ok().map(|(builder, _)| uses_instance(&builder))
            };
            assert_eq!(choice(Credentials::Instance), Some(true));
            assert_eq!(choice(key.clone()), Some(false));
            let found = choice(Credentials::Environment);
            assert_ne!(found, Some(true), "{subset:b}");
            refusals += usize::from(found.is_none());
        }
        // Three pairs are incomplete, a single variable is missing, and three are optional.
        assert_eq!(refusals, 3 * 3 * 3 * 8);
    }

    #[test]
    fn the_bucket_is_in_the_host_name_where_that_is_possible() {
        for (bucket, is_path_style, service, expected) in [
            ("tier", false, "https://s3.test/", Some("https://tier.s3.test")),
            ("tier", true, "https://s3.test:9000/a/", Some("https://s3.test:9000/a/tier")),
            ("a.b", false, "https://s3.test", Some("https://s3.test/a.b")),
            ("tier", false, "http://127.0.0.1:9000", Some("http://127.0.0.1:9000/tier")),
            ("tier", false, "http://[::1]:9000", Some("http://[::1]:9000/tier")),
            ("tier", true, "s3.test:9000", None),
            ("tier", true, "ftp://s3.test", None),
            ("tier", true, "http://s3.test:99999", None),
            ("tier", true, "http://user:secret@s3.test", None),
            ("tier", true, "http://s3.test/?a", None),
        ] {
            let url = bucket_url(&s3(bucket, is_path_style, Credentials::Environment), service);
            assert_eq!(url.as_deref(), expected, "{service}");
        }
    }
}
