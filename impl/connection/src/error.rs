//! The errors of connections.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use kraftig_security::tls::{explain, is_expired_certificate};
use kraftig_wire::{DecodeError, EncodeError, ErrorCode};

use crate::foreign::refused_response;

/// The reason why a request has no response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ClientError {
    /// The host's name cannot be resolved.
    #[error("cannot resolve the host name: {0}")]
    Resolve(Arc<io::Error>),
    /// The host's name has no address.
    #[error("the host name has no address")]
    NoAddress,
    /// No address accepts connections. The error is that of the last one.
    #[error("{address}: {source}")]
    Connect {
        /// The address.
        address: SocketAddr,
        /// The error of the system.
        source: Arc<io::Error>,
    },
    /// Connecting timed out.
    #[error("no connection within {} ms", .0.as_millis())]
    ConnectTimeout(Duration),
    /// The TLS connection failed, for example because a certificate is not trusted.
    #[error(transparent)]
    Tls(Arc<io::Error>),
    /// The peer rejects the credentials or the SASL mechanism, or is not the expected one.
    #[error("{0}")]
    Authentication(String),
    /// The peer's `ApiVersions` response is an error.
    #[error("{}", refused_versions(*.0))]
    ApiVersions(ErrorCode),
    /// The two sides have no version of the API in common.
    #[error("no common version of {0}")]
    NotServed(&'static str),
    /// The peer closed the connection.
    #[error("the node closed the connection")]
    Closed,
    /// The connection failed.
    #[error("the connection failed: {0}")]
    Broken(Arc<io::Error>),
    /// The size of a response is negative or above
    /// [`ClientOptions::max_response_bytes`](super::ClientOptions::max_response_bytes).
    #[error("{}", refused_response(*.size, *.limit))]
    Size {
        /// The size in the response.
        size: i32,
        /// The limit.
        limit: usize,
    },
    /// The correlation id of a response differs from that of the oldest pending request.
    #[error("a response has the correlation id {found} instead of {expected}")]
    Correlation {
        /// The correlation id of the response.
        found: i32,
        /// The correlation id of the request.
        expected: i32,
    },
    /// A response arrived while no request was pending.
    #[error("received a response without a request")]
    Unasked,
    /// A response cannot be decoded.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The request cannot be encoded in the version that the peer supports.
    #[error(transparent)]
    Encode(#[from] EncodeError),
}

impl ClientError {
    /// Returns whether the peer's certificate, or an intermediate CA of it, has expired.
    pub fn is_expired_certificate(&self) -> bool {
        matches!(self, Self::Tls(error) if is_expired_certificate(error))
    }
}

fn refused_versions(error: ErrorCode) -> String {
    match error {
        ErrorCode::REBOOTSTRAP_REQUIRED => "another broker responds at its address".to_owned(),
        _ => format!("ApiVersions failed with error {}", error.0),
    }
}

impl From<io::Error> for ClientError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            // If a process is killed while received data is unread, its system resets the
            // connection. With TLS, a missing `close_notify` is reported as an unexpected end.
            io::ErrorKind::ConnectionReset
            | io::ErrorKind::BrokenPipe
            | io::ErrorKind::UnexpectedEof => Self::Closed,
            io::ErrorKind::InvalidData => Self::Tls(Arc::new(explain(error))),
            _ => Self::Broken(Arc::new(error)),
        }
    }
}
