//! The address of a bucket, and the settings of its client.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use kraftig_security::JavaOptions;
use kraftig_tiering::{S3, S3Options};
use object_store::StaticCredentialProvider;
use object_store::aws::{AmazonS3Builder, AwsCredentialProvider};
use ureq::http::Uri;

use crate::connections::Connections;
use crate::credentials::{self, Source};
use crate::roles::{Issuer, Role};
use crate::transport::Transport;

/// Returns the value of an environment variable.
pub(crate) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The beginnings of the regions that are not under `amazonaws.com`, and their domains.
const DOMAINS: [(&str, &str); 2] = [("cn-", "amazonaws.com.cn"), ("eusc-", "amazonaws.eu")];
/// The name for no particular region.
const GLOBAL_REGION: &str = "aws-global";
/// The time within which the retries of a request for credentials end.
const ISSUER_PATIENCE: Duration = Duration::from_secs(1);

/// Returns the settings of a bucket's client and the [`origin`] of its requests, or why they are
/// invalid.
pub(crate) fn builder(
    s3: &S3,
    environment: Environment<'_>,
) -> Result<(AmazonS3Builder, String), String> {
    // A mounted secret often ends with a line break.
    let variable = |name: &str| {
        environment(name).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
    };
    let (source, profile) = credentials::select(&s3.credentials, &variable)?;
    let of_environment = |names: [&str; 2], key: &str| {
        let value = names.into_iter().find_map(|name| credentials::setting(name, &variable));
        value.or_else(|| profile.get(key).cloned())
    };
    let own_region = of_environment(["AWS_REGION", "AWS_DEFAULT_REGION"], "region");
    let own_region = own_region.as_deref().filter(|region| *region != GLOBAL_REGION);
    let region = s3.region.as_deref().or(own_region).filter(|region| *region != GLOBAL_REGION);
    let region = region.unwrap_or("us-east-1");
    // A private network may reach STS only in its own region.
    let sts_region = own_region.filter(|region| is_name(region)).unwrap_or(region);
    if !is_name(&s3.bucket) || !is_name(region) {
        return Err("a bucket and a region may only have letters, digits, '.', '-' and '_'".into());
    }
    let service = (s3.endpoint.clone())
        .or_else(|| of_environment(["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"], "endpoint_url"))
        .unwrap_or_else(|| amazon_url("s3", region));
    let url = bucket_url(s3, &service)
        .ok_or("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT]")?;
    let S3Options { checks_certificate, timeout, attempt_timeout, .. } = s3.options;
    let transport = |checks_certificate, timeout, patience| {
        let java = JavaOptions::from_variables(environment);
        Transport::new(Connections { java, checks_certificate, timeout }, patience)
    };
    // Both give up before the deadline of the call, whose error would not have the cause.
    let to_issuer = transport(true, timeout / 3, ISSUER_PATIENCE.min(timeout / 3));
    let of_attempt = attempt_timeout.unwrap_or(timeout).min(timeout);
    let to_bucket = transport(checks_certificate, of_attempt, timeout * 9 / 10);
    let builder = AmazonS3Builder::new()
        .with_bucket_name(s3.bucket.as_str())
        // Without them, `object_store` would request the role of the instance.
        .with_credentials(provider(source, sts_region, to_issuer)?)
        .with_region(region)
        .with_http_connector(to_bucket)
        // Not all services have it, and a segment has only three objects.
        .with_disable_bulk_delete(true)
        // In this style, the endpoint is used as it is.
        .with_virtual_hosted_style_request(true)
        .with_endpoint(&url);
    Ok((builder, origin(&url)))
}

fn provider(
    source: Source,
    region: &str,
    transport: Transport,
) -> Result<AwsCredentialProvider, &'static str> {
    match source {
        Source::Key(key) => {
            // These become headers.
            if key.token.iter().chain([&key.key_id]).any(|it| it.contains(char::is_control)) {
                return Err("the access key id or the session token has a control character");
            }
            Ok(Arc::new(StaticCredentialProvider::new(key)))
        }
        Source::Role(issuer, url) => {
            let url = url.unwrap_or_else(|| amazon_url("sts", region));
            if matches!(issuer, Issuer::Sts { .. }) && !url.starts_with("https://") {
                return Err("AWS_ENDPOINT_URL_STS must begin with https://");
            }
            Ok(Arc::new(Role::new(issuer, url, transport)))
        }
    }
}

fn amazon_url(service: &str, region: &str) -> String {
    let other = DOMAINS.into_iter().find(|(start, _)| region.starts_with(start));
    format!("https://{service}.{region}.{}", other.map_or("amazonaws.com", |(_, domain)| domain))
}

/// Returns the scheme, host and port of a URL. The rest may have a secret.
pub(crate) fn origin(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    format!("{scheme}://{}", authority.rsplit('@').next().unwrap_or_default())
}

pub(crate) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c))
}

fn bucket_url(s3: &S3, service: &str) -> Option<String> {
    let uri: Uri = service.parse().ok()?;
    let scheme = uri.scheme_str().filter(|scheme| ["http", "https"].contains(scheme))?;
    let (authority, host) = (uri.authority()?.as_str(), uri.host()?);
    let port = uri.port_u16().map_or_default(|port| format!(":{port}"));
    let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let is_plain = authority == format!("{host}{port}") && uri.query().is_none();
    let is_host = is_address || is_name(host);
    if !is_plain || !is_host {
        return None;
    }
    // The header `Host` must have the form that is signed.
    let is_default = matches!((scheme, port.as_str()), ("http", ":80") | ("https", ":443"));
    let authority = if is_default { host } else { authority }.to_lowercase();
    let (bucket, path) = (&s3.bucket, uri.path().trim_end_matches('/'));
    // A certificate with a wildcard covers only one label.
    let is_label = bucket.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    Some(if s3.is_path_style || is_address || !is_label {
        format!("{scheme}://{authority}{path}/{bucket}")
    } else {
        format!("{scheme}://{bucket}.{authority}{path}")
    })
}

/// No test here builds a client, so none can send a request.
#[cfg(test)]
mod tests {
    use kraftig_tiering::Credentials;

    use super::*;

    fn s3(bucket: &str, is_path_style: bool, credentials: Credentials) -> S3 {
        let endpoint = Some("http://127.0.0.1:1".to_owned());
        S3 {
            bucket: bucket.to_owned(),
            region: None,
            endpoint,
            is_path_style,
            credentials,
            options: S3Options::default(),
        }
    }

    #[test]
    fn the_domain_depends_on_the_region() {
        assert_eq!(amazon_url("s3", "eu-west-1"), "https://s3.eu-west-1.amazonaws.com");
        assert_eq!(amazon_url("sts", "cn-north-1"), "https://sts.cn-north-1.amazonaws.com.cn");
    }

    #[test]
    fn the_bucket_is_in_the_host_name_where_that_is_possible() {
        for (bucket, is_path_style, service, expected) in [
            ("tier", false, "https://s3.test/", Some("https://tier.s3.test")),
            ("tier", true, "https://s3.test:9000/a/", Some("https://s3.test:9000/a/tier")),
            ("tier", true, "https://S3.Test:443", Some("https://s3.test/tier")),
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
