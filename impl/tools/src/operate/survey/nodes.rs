//! Sends the requests of a survey: each to one address, concurrently, and until a deadline.
//!
//! `Client` does not fit here. It waits for nodes that fail, and it has one connection for each
//! node, on which a request that waits for a controller or a disk would delay all others.

use std::collections::BTreeMap;
use std::fmt;
use std::io::ErrorKind;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use kraftig_client::{Connection, ConnectionError, HostPort, Options};
use kraftig_host::sync::lock;
use kraftig_server::net::client::ClientOptions;
use kraftig_wire::{ErrorCode, Request};
use tokio::time::{Instant, timeout_at};

/// Why a request has no result.
#[derive(Clone, Debug)]
pub(crate) enum NoResult {
    Timeout,
    Connection(ConnectionError),
    /// The response is an error.
    Response(ErrorCode),
}

impl NoResult {
    /// Returns the error in a response, or in a part of it.
    pub(crate) fn check(code: i16) -> Result<(), Self> {
        if code == 0 { Ok(()) } else { Err(Self::Response(ErrorCode(code))) }
    }

    /// From this client, an address may lead to another cluster.
    pub(super) fn check_cluster(found_id: &str, expected_id: &str) -> Result<(), Self> {
        Self::check(if found_id == expected_id { 0 } else { ErrorCode::INCONSISTENT_CLUSTER_ID.0 })
    }

    pub(super) fn is_expired_certificate(&self) -> bool {
        matches!(self, Self::Connection(error) if error.is_expired_certificate())
    }

    /// Returns why the node has rejected the credentials or the mechanism, if it has.
    pub(super) fn failed_login(&self) -> Option<&str> {
        match self {
            Self::Connection(ConnectionError::Authentication(why)) => Some(why),
            _ => None,
        }
    }

    /// Returns whether a process has accepted the connection, and closed it.
    pub(super) fn is_closed(&self) -> bool {
        use ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        match self {
            Self::Connection(ConnectionError::Closed) => true,
            Self::Connection(ConnectionError::Broken(error) | ConnectionError::Tls(error)) => {
                matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof)
            }
            _ => false,
        }
    }

    /// Returns whether the user lacks an ACL.
    pub(crate) fn is_denied(&self) -> bool {
        matches!(
            self,
            Self::Response(
                ErrorCode::CLUSTER_AUTHORIZATION_FAILED
                    | ErrorCode::GROUP_AUTHORIZATION_FAILED
                    | ErrorCode::TOPIC_AUTHORIZATION_FAILED
                    | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            )
        )
    }

    /// Returns whether no process listens at the address.
    pub(crate) fn is_refused(&self) -> bool {
        matches!(self, Self::Connection(ConnectionError::Connect { source, .. })
            if source.kind() == ErrorKind::ConnectionRefused)
    }
}

/// The rest of a sentence whose subject is the node.
impl fmt::Display for NoResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Timeout => f.write_str("does not respond in time"),
            Self::Connection(_) if self.is_refused() => f.write_str("refuses connections"),
            Self::Connection(error) => write!(f, "cannot be queried: {error}"),
            Self::Response(code) => write!(f, "responds with {code}"),
        }
    }
}

/// Connections to nodes. Each has at most one pending request.
pub(crate) struct Pool {
    options: ClientOptions,
    idle: Mutex<Vec<(HostPort, Connection)>>,
}

impl Pool {
    /// `timeout` is the maximum duration of a stage.
    pub(crate) fn new(options: &Options, timeout: Duration) -> Self {
        let options = ClientOptions {
            client_id: options.client_id.clone(),
            // The deadline of a stage comes first.
            connect_timeout: timeout * 2,
            max_response_bytes: options.max_response_bytes,
            resets: false,
            security: options.security.clone(),
        };
        Self { options, idle: Mutex::default() }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<(HostPort, Connection)>> {
        lock(&self.idle)
    }

    fn remove(&self, address: &HostPort) -> Option<Connection> {
        let mut idle = self.idle();
        idle.retain(|(_, connection)| !connection.is_closed());
        let index = idle.iter().position(|(other, _)| other == address)?;
        Some(idle.swap_remove(index).1)
    }

    /// Sends a request. If the call is cancelled, its connection is closed.
    async fn send<R: Request>(
        &self,
        address: &HostPort,
        request: &R,
    ) -> Result<R::Response, ConnectionError> {
        loop {
            let (connection, is_new) = match self.remove(address) {
                Some(connection) => (connection, false),
                None => (Connection::open(&address.host, address.port, &self.options).await?, true),
            };
            match connection.send(request).await {
                // Nodes close connections that are idle.
                Err(ConnectionError::Closed) if !is_new => {}
                result => {
                    self.idle().push((address.clone(), connection));
                    return result;
                }
            }
        }
    }
}

/// A part of a survey, whose requests have a common deadline.
#[derive(Clone, Copy)]
pub(crate) struct Stage<'a> {
    pub(crate) pool: &'a Pool,
    pub(crate) deadline: Instant,
}

impl Stage<'_> {
    /// Returns a stage that ends after `limit` at the latest.
    pub(super) fn within(self, limit: Duration) -> Self {
        Self { deadline: self.deadline.min(Instant::now() + limit), ..self }
    }

    pub(crate) async fn send<R: Request>(
        self,
        address: &HostPort,
        request: &R,
    ) -> Result<R::Response, NoResult> {
        match timeout_at(self.deadline, self.pool.send(address, request)).await {
            Ok(result) => result.map_err(NoResult::Connection),
            Err(_) => Err(NoResult::Timeout),
        }
    }
}

/// Runs futures concurrently, and returns the first success, or else all errors in their order.
pub(super) async fn first_success<T, E>(
    futures: Vec<impl Future<Output = Result<T, E>>>,
) -> Result<T, Vec<E>> {
    let mut running = FuturesUnordered::new();
    for (index, future) in futures.into_iter().enumerate() {
        running.push(async move { (index, future.await) });
    }
    let mut errors = BTreeMap::new();
    while let Some((index, result)) = running.next().await {
        match result {
            Ok(value) => return Ok(value),
            Err(error) => errors.insert(index, error),
        };
    }
    Err(errors.into_values().collect())
}
