//! The errors of `object_store`, without their secrets.

use std::error::Error;

use kraftig_tiering::Failure;
use object_store::RetryError;
use object_store::client::HttpError;

/// The codes with the status 400 that a retry does not fix.
const LASTING_CODES: [&str; 6] = [
    "AuthorizationHeaderMalformed",
    "IllegalLocationConstraintException",
    "InvalidBucketName",
    "InvalidIdentityToken",
    "InvalidRegion",
    "InvalidToken",
];

/// Returns the status of a failed request, and the code of S3's error, which may be empty. The rest
/// of a response is not used: it may repeat the headers of the request, with a session token.
pub(crate) fn response_of(error: &object_store::Error) -> Option<(u16, &str)> {
    let failed = causes(error).into_iter().find_map(|cause| cause.downcast_ref::<RetryError>())?;
    Some((failed.status()?.as_u16(), code_in(failed.body().unwrap_or_default()).unwrap_or("")))
}

/// Returns the kind of an error, and its reason.
pub(crate) fn explain(error: &object_store::Error) -> (Failure, String) {
    if let Some((status, code)) = response_of(error) {
        let failure = match (status, code) {
            (404, "NoSuchKey") => Failure::NotFound,
            (404, "NoSuchUpload") => Failure::Unavailable,
            (300..=399 | 401 | 403..=405, _) => Failure::Refused,
            (400, _) if LASTING_CODES.contains(&code) => Failure::Refused,
            _ => Failure::Unavailable,
        };
        return (failure, format!("HTTP status {status} {code}").trim_end().to_owned());
    }
    let (mut is_from_retries, mut is_from_transport) = (false, false);
    let mut reason = String::new();
    for cause in causes(error) {
        is_from_retries |= cause.is::<RetryError>();
        is_from_transport |= cause.is::<HttpError>();
        reason = cause.to_string();
    }
    // A redirection without an address has no status here. S3 sends it for a wrong region.
    let is_refused = (is_from_retries && !is_from_transport)
        || matches!(error, object_store::Error::InvalidPath { .. });
    (if is_refused { Failure::Refused } else { Failure::Unavailable }, reason)
}

/// Returns an error and its sources, the innermost one last.
fn causes(error: &object_store::Error) -> Vec<&(dyn Error + 'static)> {
    let mut causes = Vec::new();
    let mut next: Option<&(dyn Error + 'static)> = Some(error);
    while let Some(cause) = next {
        causes.push(cause);
        next = cause.source();
    }
    causes
}

fn code_in(body: &str) -> Option<&str> {
    let (code, _) = body.split_once("<Code>")?.1.split_once("</Code>")?;
    (code.len() <= 64 && code.chars().all(|c| c.is_ascii_alphanumeric())).then_some(code)
}
