//! Sends requests to the nodes that serve them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use kraftig_server::config::HostPort;
use kraftig_server::net::client::{BoxFuture, ClientError, ClientOptions, Connection};
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::describe_cluster_response::DescribeClusterResponse;
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::{ErrorCode, Request, Str};
use tokio::time::timeout;

use crate::attempts::Attempts;
use crate::error::{breaks, is_transient};
use crate::{Error, Options, check};

/// The addresses that a client contacts first.
#[derive(Clone, Debug)]
pub enum Bootstrap {
    /// Brokers: `--bootstrap-server`.
    Brokers(Vec<HostPort>),
    /// Controllers: `--bootstrap-controller`.
    Controllers(Vec<HostPort>),
}

impl Bootstrap {
    /// Returns the addresses.
    pub fn addresses(&self) -> &[HostPort] {
        let (Self::Brokers(addresses) | Self::Controllers(addresses)) = self;
        addresses
    }

    fn endpoint_type(&self) -> i8 {
        match self {
            Self::Brokers(_) => 1,
            Self::Controllers(_) => 2,
        }
    }
}

/// The receiver of a request.
#[derive(Clone, Copy, Debug)]
pub enum To<'a> {
    /// Any node.
    Any,
    /// The active controller. If the client knows brokers, any of them: brokers forward the request.
    Controller,
    /// The node with this id.
    Node(i32),
    /// The coordinator of this group, of any type.
    Group(&'a str),
    /// The coordinator of this transactional id.
    Transaction(&'a str),
}

/// Connections to the nodes of a cluster. They are opened when they are first needed. Tasks can share a client.
#[derive(Debug)]
pub struct Client {
    bootstrap: Bootstrap,
    options: Options,
    known: Mutex<Known>,
}

/// What a client knows of the cluster.
#[derive(Debug, Default)]
struct Known {
    connections: Vec<Peer>,
    /// The address of each node.
    nodes: BTreeMap<i32, HostPort>,
    /// The node id of each coordinator, by the type and the value of its key.
    coordinators: BTreeMap<(i8, String), i32>,
}

#[derive(Clone, Debug)]
pub(crate) struct Peer {
    pub(crate) address: HostPort,
    pub(crate) connection: Arc<Connection>,
}

impl Client {
    /// Creates a client. It connects with the first request.
    pub fn new(bootstrap: Bootstrap, options: Options) -> Self {
        Self { bootstrap, options, known: Mutex::default() }
    }

    /// Returns the configuration.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// Sends a request and returns its response.
    ///
    /// `error_code` returns the error code of a response, or 0. If the error is that of a node that has not executed the request and is no
    /// longer the right one, or not yet ready, the request is repeated. So are requests without a response: a change may be executed twice.
    /// When the time is used up, the last response or error is returned.
    pub async fn send<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
        error_code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, Error> {
        let mut attempts = Attempts::new(&self.options);
        loop {
            let result = self.send_once(to, request, &attempts).await;
            let is_transient = match &result {
                Ok(response) => is_transient(ErrorCode(error_code(response))),
                Err(error) => error.is_transient(),
            };
            if !is_transient || !attempts.next(result.as_ref().err()).await {
                return result;
            }
            self.forget_coordinator(to);
        }
    }

    /// Returns the nodes of the cluster: brokers, or controllers if the client was created with their addresses.
    pub async fn cluster(&self) -> Result<DescribeClusterResponse, Error> {
        let request = self.cluster_request();
        self.learn(self.send(To::Any, &request, |response| response.error_code).await?)
    }

    pub(crate) async fn send_once<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
        attempts: &Attempts<'_>,
    ) -> Result<R::Response, Error> {
        let peer = self.find(to, attempts).await?;
        self.exchange(&peer, request, attempts).await
    }

    async fn exchange<R: Request>(
        &self,
        peer: &Peer,
        request: &R,
        attempts: &Attempts<'_>,
    ) -> Result<R::Response, Error> {
        let within = attempts.within(self.options.request_timeout);
        let response = timeout(within, peer.connection.send(request)).await;
        match response {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(source)) => Err(self.failed(peer, Some(source), within)),
            Err(_) => Err(self.failed(peer, None, within)),
        }
    }

    /// Returns the error of a request that has failed, or has timed out if there is no `source`. Closes the connection if it is unusable.
    fn failed(&self, peer: &Peer, source: Option<ClientError>, after: Duration) -> Error {
        // A response that arrives after its timeout delays all others of the connection.
        if source.as_ref().is_none_or(breaks) {
            self.known().remove(&peer.address);
        }
        let address = peer.address.clone();
        match source {
            Some(source) => Error::Connection { address, source },
            None => Error::Timeout { address, after },
        }
    }

    /// Returns a connection to the receiver of a request.
    fn find<'a>(
        &'a self,
        to: To<'a>,
        attempts: &'a Attempts<'_>,
    ) -> BoxFuture<'a, Result<Peer, Error>> {
        Box::pin(async move {
            match (to, &self.bootstrap) {
                (To::Any, _) | (To::Controller, Bootstrap::Brokers(_)) => self.any(attempts).await,
                (To::Controller, Bootstrap::Controllers(_)) => {
                    let cluster = self.describe(attempts).await?;
                    let address = self.known().nodes.get(&cluster.controller_id).cloned();
                    self.connect(&address.ok_or(Error::NoActiveController)?, attempts).await
                }
                (To::Node(id), _) => self.node(id, attempts).await,
                (To::Group(id), _) => self.coordinator(0, id, attempts).await,
                (To::Transaction(id), _) => self.coordinator(1, id, attempts).await,
            }
        })
    }

    /// Returns an open connection, or connects to the first node that accepts a connection.
    async fn any(&self, attempts: &Attempts<'_>) -> Result<Peer, Error> {
        let mut addresses = self.bootstrap.addresses().to_vec();
        {
            let known = self.known();
            if let Some(peer) = known.connections.first() {
                return Ok(peer.clone());
            }
            // The first addresses may no longer be those of nodes.
            let others = known.nodes.values().filter(|node| !addresses.contains(node));
            addresses.extend(others.cloned().collect::<Vec<_>>());
        }
        let mut failures = Vec::new();
        for address in addresses {
            match self.connect(&address, attempts).await {
                Err(Error::Unreachable(failure)) => failures.extend(failure),
                result => return result,
            }
        }
        Err(Error::Unreachable(failures))
    }

    async fn node(&self, id: i32, attempts: &Attempts<'_>) -> Result<Peer, Error> {
        let mut address = self.known().nodes.get(&id).cloned();
        if address.is_none() {
            self.describe(attempts).await?;
            address = self.known().nodes.get(&id).cloned();
        }
        self.connect(&address.ok_or(Error::UnknownNode(id))?, attempts).await
    }

    async fn coordinator(
        &self,
        key_type: i8,
        key: &str,
        attempts: &Attempts<'_>,
    ) -> Result<Peer, Error> {
        let of = (key_type, key.to_owned());
        let known = self.known().coordinators.get(&of).copied();
        if let Some(id) = known {
            return self.node(id, attempts).await;
        }
        let coordinator_keys = vec![Str::from(key)];
        let request = FindCoordinatorRequest {
            key_type,
            coordinator_keys,
            ..FindCoordinatorRequest::default()
        };
        let response = self.exchange(&self.any(attempts).await?, &request, attempts).await?;
        let none = Error::Response { code: ErrorCode::COORDINATOR_NOT_AVAILABLE, message: None };
        let found = response.coordinators.first().ok_or(none)?;
        check(found.error_code, found.error_message.as_ref())?;
        let address = host_port(&found.host, found.port);
        self.known().nodes.insert(found.node_id, address.clone());
        self.known().coordinators.insert(of, found.node_id);
        self.connect(&address, attempts).await
    }

    async fn connect(&self, address: &HostPort, attempts: &Attempts<'_>) -> Result<Peer, Error> {
        let open = self.known().connections.iter().find(|peer| peer.address == *address).cloned();
        if let Some(peer) = open {
            return Ok(peer);
        }
        let options = ClientOptions {
            client_id: self.options.client_id.clone(),
            connect_timeout: attempts.within(self.options.connect_timeout),
            max_response_bytes: self.options.max_response_bytes,
            resets: false,
            security: self.options.security.clone(),
        };
        match Connection::open(&address.host, address.port, &options).await {
            Ok(connection) => {
                let peer = Peer { address: address.clone(), connection: Arc::new(connection) };
                self.known().connections.push(peer.clone());
                Ok(peer)
            }
            Err(source) => {
                self.known().remove(address);
                Err(Error::Unreachable(vec![(address.clone(), source)]))
            }
        }
    }

    fn cluster_request(&self) -> DescribeClusterRequest {
        let endpoint_type = self.bootstrap.endpoint_type();
        DescribeClusterRequest { endpoint_type, ..DescribeClusterRequest::default() }
    }

    async fn describe(&self, attempts: &Attempts<'_>) -> Result<DescribeClusterResponse, Error> {
        let peer = self.any(attempts).await?;
        self.learn(self.exchange(&peer, &self.cluster_request(), attempts).await?)
    }

    fn learn(&self, cluster: DescribeClusterResponse) -> Result<DescribeClusterResponse, Error> {
        check(cluster.error_code, cluster.error_message.as_ref())?;
        let nodes = cluster.brokers.iter();
        self.learn_nodes(nodes.map(|node| (node.broker_id, &*node.host, node.port)));
        Ok(cluster)
    }

    /// Replaces the addresses of the nodes.
    pub(crate) fn learn_nodes<'a>(&self, nodes: impl Iterator<Item = (i32, &'a str, i32)>) {
        self.known().nodes = nodes.map(|(id, host, port)| (id, host_port(host, port))).collect();
    }

    fn forget_coordinator(&self, to: To<'_>) {
        let (key_type, key) = match to {
            To::Group(id) => (0, id),
            To::Transaction(id) => (1, id),
            To::Any | To::Controller | To::Node(_) => return,
        };
        self.known().coordinators.remove(&(key_type, key.to_owned()));
    }

    /// Returns a connection to a broker that was open a moment ago.
    pub(crate) async fn peer(&self, id: i32) -> Result<Peer, Error> {
        self.known().connections.retain(|peer| !peer.connection.is_closed());
        self.find(To::Node(id), &Attempts::new(&self.options)).await
    }

    /// Stops using a connection after an error or a timeout. A newer one to the node remains.
    pub(crate) fn disconnect(&self, peer: &Peer) {
        self.known().connections.retain(|it| !Arc::ptr_eq(&it.connection, &peer.connection));
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Known {
    /// Removes an address that does not respond. The node may have another one now.
    fn remove(&mut self, address: &HostPort) {
        self.connections.retain(|peer| peer.address != *address);
        self.nodes.retain(|_, node| node != address);
    }
}

/// An invalid port becomes 0, which accepts no connections.
fn host_port(host: &str, port: i32) -> HostPort {
    HostPort { host: host.to_owned(), port: u16::try_from(port).unwrap_or_default() }
}
