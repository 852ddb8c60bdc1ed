//! Sends the requests of `object_store` with ureq, which blocks.
//!
//! This crate is not optimized in the profile `release`, so nothing here loops over bytes.

use std::io::{self, Read};
use std::sync::OnceLock;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http_body_util::BodyExt;
use kraftig_tiering::Caller;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use ureq::config::Config;
use ureq::http::header::{CONTENT_LENGTH, RANGE};
use ureq::http::{HeaderValue, Method, Request, Response};
use ureq::{Agent, Body, SendBody};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time without progress. A cancelled request keeps its thread for at most this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response, unless a larger range was requested.
const MAX_RESPONSE_BYTES: u64 = 1 << 20;
/// A connection for each thread of reads and of writes.
const MAX_IDLE_CONNECTIONS: usize = 8;

tokio::task_local! {
    /// The caller for which this thread sends requests.
    pub(crate) static CALLER: Caller;
}

/// Creates the clients for a bucket and for the source of its credentials.
#[derive(Debug)]
pub(crate) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp);
        Ok(HttpClient::new(Transport {
            allows_http: allows_http.as_deref() == Some("true"),
            plain: Agent::new_with_config(config()),
            secure: OnceLock::new(),
        }))
    }
}

fn config() -> Config {
    Agent::config_builder()
        .proxy(None)
        .max_redirects(0)
        .http_status_as_error(false)
        .max_idle_connections_per_host(MAX_IDLE_CONNECTIONS)
        .timeout_connect(Some(CONNECT_TIMEOUT))
        .timeout_recv_response(Some(IDLE_TIMEOUT))
        .timeout_per_read(Some(IDLE_TIMEOUT))
        .timeout_per_write(Some(IDLE_TIMEOUT))
        .build()
}

#[derive(Debug)]
struct Transport {
    allows_http: bool,
    plain: Agent,
    /// Created at its first use, because it reads the CAs of the operating system.
    secure: OnceLock<Result<Agent, String>>,
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let caller = CALLER.with(Caller::clone);
        self.exchange(Request::from_parts(head, ()), &body, &caller).map_err(|error| {
            let kind = match &error {
                _ if caller.check().is_err() => HttpErrorKind::Unknown,
                ureq::Error::Timeout(_) => HttpErrorKind::Timeout,
                // Each request of a store may be repeated, so it may count as not sent.
                ureq::Error::Io(_) | ureq::Error::ConnectionFailed => HttpErrorKind::Request,
                _ => HttpErrorKind::Unknown,
            };
            HttpError::new(kind, error)
        })
    }
}

impl Transport {
    fn agent(&self, scheme: Option<&str>) -> io::Result<&Agent> {
        match scheme {
            Some("https") => {
                let agent = self.secure.get_or_init(|| {
                    kraftig_security::oauth::https_agent(config()).map_err(|it| it.to_string())
                });
                agent.as_ref().map_err(|reason| io::Error::other(reason.clone()))
            }
            Some("http") if self.allows_http => Ok(&self.plain),
            _ => Err(io::Error::other("the address must begin with https://")),
        }
    }

    fn exchange(
        &self,
        mut request: Request<()>,
        bytes: &[u8],
        caller: &Caller,
    ) -> Result<HttpResponse, ureq::Error> {
        caller.check()?;
        let agent = self.agent(request.uri().scheme_str())?;
        let limit = requested_bytes(&request).unwrap_or(0).max(MAX_RESPONSE_BYTES);
        let response = if matches!(*request.method(), Method::PUT | Method::POST) {
            request.headers_mut().insert(CONTENT_LENGTH, HeaderValue::from(bytes.len()));
            let mut reader = Cancellable { bytes, caller };
            let body = SendBody::from_reader(&mut reader);
            agent.run(request.map(|()| body))?
        } else {
            agent.run(request)?
        };
        let (head, mut body) = response.into_parts();
        let body = receive(&mut body, limit, caller)?;
        Ok(Response::from_parts(head, HttpResponseBody::from(body)))
    }
}

/// Returns the size of the range that a request names.
fn requested_bytes(request: &Request<()>) -> Option<u64> {
    let range = request.headers().get(RANGE)?.to_str().ok()?;
    let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
    last.parse::<u64>().ok()?.checked_sub(first.parse().ok()?)?.checked_add(1)
}

fn receive(body: &mut Body, limit: u64, caller: &Caller) -> Result<Bytes, ureq::Error> {
    let expected = body.content_length().unwrap_or(limit);
    if expected > limit {
        return Err(ureq::Error::BodyExceedsLimit(limit));
    }
    // One more byte shows whether the body ends.
    let mut buffer = vec![0_u8; expected as usize + 1];
    let (mut reader, mut size) = (body.as_reader(), 0);
    while size < buffer.len() {
        caller.check()?;
        let count = reader.read(&mut buffer[size..])?;
        if count == 0 {
            buffer.truncate(size);
            if (size as u64) < expected {
                buffer.shrink_to_fit();
            }
            return Ok(buffer.into());
        }
        size += count;
    }
    Err(ureq::Error::BodyExceedsLimit(limit))
}

/// The body of a request. The store discards a request whose body is incomplete.
struct Cancellable<'a> {
    bytes: &'a [u8],
    caller: &'a Caller,
}

impl Read for Cancellable<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.caller.check()?;
        self.bytes.read(buffer)
    }
}
