//! Single requests to chosen brokers, for clients with their own rules for retries.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use kraftig_server::net::client::{ClientOptions, Connection, SharedSecurity};
use kraftig_wire::Request;
use tokio::time::timeout;

use crate::cluster::context::options;
use crate::cluster::world::broker_address;

/// A connection to each broker. It is opened when it is needed, and closed after a failure.
pub(super) struct Brokers {
    options: ClientOptions,
    /// The time for which a request waits for its response.
    pub(super) request_timeout: Duration,
    /// Whether the client introduces itself as librdkafka.
    pub(super) is_librdkafka: bool,
    connections: BTreeMap<i32, Connection>,
    opened: u64,
}

impl Brokers {
    pub(super) fn new(client_id: &str) -> Self {
        let client = options(client_id);
        let options = ClientOptions {
            client_id: client.client_id,
            connect_timeout: client.connect_timeout,
            max_response_bytes: client.max_response_bytes,
            resets: false,
            security: SharedSecurity::default(),
        };
        Self {
            options,
            request_timeout: client.request_timeout,
            is_librdkafka: false,
            connections: BTreeMap::new(),
            opened: 0,
        }
    }

    /// Returns how often it has tried to open a connection.
    pub(super) fn opened(&self) -> u64 {
        self.opened
    }

    /// Sends a request once. Without a response, it may still take effect at any later time.
    pub(super) async fn send<R: Request>(&mut self, node: i32, request: &R) -> Option<R::Response> {
        self.send_version(node, R::MAX_VERSION, request).await
    }

    /// The same as [`send`](Self::send), in this version or the latest one that the broker serves.
    pub(super) async fn send_version<R: Request>(
        &mut self,
        node: i32,
        version: i16,
        request: &R,
    ) -> Option<R::Response> {
        let within = self.request_timeout;
        let connection = self.connect(node).await?;
        let version = connection.version::<R>().ok()?.min(version);
        let why = match timeout(within, connection.send_version(version, request)).await {
            Ok(Ok(response)) => return Some(response),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no response within {within:?}"),
        };
        tracing::debug!("{} to node {node} has failed: {why}", R::NAME);
        self.connections.remove(&node);
        None
    }

    /// Closes the connection to a broker. The next request opens a new one.
    pub(super) fn disconnect(&mut self, node: i32) {
        self.connections.remove(&node);
    }

    /// Returns the connection to a broker, unless it cannot be opened.
    pub(super) async fn connect(&mut self, node: i32) -> Option<&Connection> {
        self.connections.retain(|_, connection| !connection.is_closed());
        match self.connections.entry(node) {
            Entry::Occupied(entry) => Some(entry.into_mut()),
            Entry::Vacant(entry) => {
                self.opened += 1;
                let address = broker_address(node);
                let (host, port) = (&address.host, address.port);
                let opening = if self.is_librdkafka {
                    Connection::open_as(("librdkafka", "2.6.0"), host, port, &self.options)
                } else {
                    Connection::open(host, port, &self.options)
                };
                Some(entry.insert(opening.await.ok()?))
            }
        }
    }
}
