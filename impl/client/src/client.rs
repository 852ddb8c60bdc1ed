//! Sends requests to the nodes that serve them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use kraftig_connection::{BoxFuture, ClientError, ClientOptions, Connection, HostPort};
use kraftig_host::sync::lock;
use kraftig_spec::collect::CollectTree as _;
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::describe_cluster_response::DescribeClusterResponse;
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::{ErrorCode, Request, Str};
use tokio::time::{sleep, timeout};

use crate::attempts::Attempts;
use crate::delays::{self, REPORT_AFTER};
use crate::error::{breaks, is_transient, may_connect_later};
use crate::{Error, Options, check, listener};

/// The keys of the APIs whose responses a broker delays on purpose: Fetch, `JoinGroup`, `SyncGroup`
/// and `ShareFetch`.
const DELAYED_APIS: [i16; 4] = [1, 11, 14, 78];
/// The time after which a missing response of these APIs is reported.
const REPORT_DELAYED_AFTER: Duration = Duration::from_secs(10);
/// The time after which the next address is tried beside one that has not responded (RFC 8305).
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(250);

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
    /// The active controller. If the client knows brokers, any of them: brokers forward the
    /// request.
    Controller,
    /// The node with this id.
    Node(i32),
    /// The coordinator of this group, of any type.
    Group(&'a str),
    /// The coordinator of this transactional id.
    Transaction(&'a str),
}

/// Connections to the nodes of a cluster. They are opened when they are first needed. Tasks can
/// share a client.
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
    /// Whether a node has responded to a request. The security of the client is right then.
    has_response: bool,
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

    /// Returns the addresses that the client was created with.
    pub fn bootstrap(&self) -> &Bootstrap {
        &self.bootstrap
    }

    /// Returns the configuration.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// Sends a request and returns its response.
    ///
    /// `error_code` returns the error code of a response, or 0. If the error is that of a node that
    /// has not executed the request and is no longer the right one, or not yet ready, the request
    /// is repeated. So are requests without a response: a change may be executed twice. When the
    /// time is used up, the last response or error is returned.
    pub async fn send<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
        error_code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, Error> {
        self.send_observed(to, request, error_code, &|| ()).await
    }

    /// The same as [`Self::send`]. Calls `on_no_response` after each attempt that the node may
    /// still receive.
    pub(crate) async fn send_observed<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
        error_code: impl Fn(&R::Response) -> i16,
        on_no_response: &(dyn Fn() + Sync),
    ) -> Result<R::Response, Error> {
        let mut attempts = Attempts::new(&self.options);
        loop {
            let mut result = self.attempt(to, request, &attempts).await;
            if matches!(result, Err(Error::Timeout { .. } | Error::Connection { .. })) {
                on_no_response();
            }
            let is_transient = match &mut result {
                Ok(response) => {
                    let code = ErrorCode(error_code(response));
                    if is_transient(code) {
                        attempts.report(&Error::Response { code, message: None });
                    }
                    is_transient(code)
                }
                Err(Error::Timeout { after, .. }) => {
                    *after = attempts.elapsed();
                    true
                }
                Err(error) => error.is_transient(),
            };
            if !is_transient || !attempts.next(result.as_ref().err()).await {
                return result;
            }
            self.forget_coordinator(to);
        }
    }

    /// Returns the nodes of the cluster: brokers, or controllers if the client was created with
    /// their addresses.
    pub async fn cluster(&self) -> Result<DescribeClusterResponse, Error> {
        let request = self.cluster_request();
        self.learn(self.send(To::Any, &request, |response| response.error_code).await?)
    }

    /// Sends a request once, for a caller that has its own rules for further attempts.
    pub(crate) async fn send_once<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
        attempts: &Attempts<'_>,
    ) -> Result<R::Response, Error> {
        let found = self.find(to, attempts).await;
        let peer = found.inspect_err(|error| self.report(error, &delays::trying_again(None)))?;
        self.exchange(&peer, to, request, attempts).await
    }

    /// Sends a request as one of `attempts`.
    pub(crate) async fn attempt<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
        attempts: &Attempts<'_>,
    ) -> Result<R::Response, Error> {
        let peer = self.find(to, attempts).await.inspect_err(|error| {
            let next =
                attempts.has_next().then(|| delays::trying_again(Some(attempts.remaining())));
            self.report(error, &next.unwrap_or_default());
        })?;
        self.exchange(&peer, to, request, attempts).await
    }

    /// Reports the addresses that could not be reached. `next` describes the next attempt, and is
    /// empty if there is none. Of a final error, only what its message lacks is reported.
    fn report(&self, error: &Error, next: &str) {
        let Error::Unreachable(failures) = error else { return };
        let next = if error.is_transient() { next } else { "" };
        for (address, why) in failures {
            let is_advertised = self.is_advertised(address);
            if is_advertised || !next.is_empty() {
                delays::report_unreachable(address, why, is_advertised, next);
            }
        }
    }

    async fn exchange<R: Request>(
        &self,
        peer: &Peer,
        to: To<'_>,
        request: &R,
        attempts: &Attempts<'_>,
    ) -> Result<R::Response, Error> {
        if R::KEY == DescribeClusterRequest::KEY && self.is_wrong_kind(peer) {
            return Err(listener::not_a_broker(&peer.address));
        }
        let within = attempts.within(self.options.request_timeout);
        let limit =
            if DELAYED_APIS.contains(&R::KEY) { REPORT_DELAYED_AFTER } else { REPORT_AFTER };
        let response = timeout(within, peer.connection.send(request));
        let on_slow = || report_no_response(&peer.address, to, R::NAME, limit);
        match delays::unless_slow(response, limit, on_slow).await {
            Ok(Ok(response)) => {
                self.known().has_response = true;
                Ok(response)
            }
            Ok(Err(source)) => Err(self.failed(peer, source, attempts).await),
            Err(_) => {
                // A response that arrives after its timeout delays all others of the connection.
                self.known().remove(&peer.address);
                Err(Error::Timeout { address: peer.address.clone(), after: within })
            }
        }
    }

    /// Returns the error of a request that has failed. Closes the connection if it is unusable.
    fn failed<'a>(
        &'a self,
        peer: &'a Peer,
        mut source: ClientError,
        attempts: &'a Attempts<'_>,
    ) -> BoxFuture<'a, Error> {
        Box::pin(async move {
            let address = peer.address.clone();
            if breaks(&source) {
                self.known().remove(&address);
            } else if matches!(source, ClientError::NotServed(_)) && self.is_wrong_kind(peer) {
                return listener::not_a_broker(&address);
            }
            let may_lack_sasl = matches!(source, ClientError::Closed)
                && !self.known().has_response
                && self.options.security.current().login.is_none();
            if may_lack_sasl {
                let options = self.connection_options(attempts);
                let probe = listener::missing_sasl(&address, &options);
                if let Ok(Some(missing)) = timeout(options.connect_timeout, probe).await {
                    source = missing;
                }
            }
            Error::Connection { address, source }
        })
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

    /// Returns an open connection, or connects to the first node that accepts a connection. A
    /// frozen node does not delay the others.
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
        let (mut untried, mut pending) = (addresses.iter(), FuturesUnordered::new());
        let (mut failures, mut controller) = (Vec::new(), None);
        loop {
            pending.extend(untried.next().map(|address| self.connect(address, attempts)));
            let result = tokio::select! {
                biased;
                result = pending.next() => result,
                () = sleep(NEXT_ADDRESS_AFTER), if untried.len() > 0 => continue,
            };
            match result {
                Some(Err(Error::Unreachable(failure))) => failures.extend(failure),
                Some(Ok(peer)) if self.is_wrong_kind(&peer) => {
                    self.known().remove(&peer.address);
                    controller = Some(peer);
                }
                Some(result) => {
                    for (address, why) in failures.iter().filter(|it| !may_connect_later(&it.1)) {
                        delays::report_unreachable(address, why, false, "Skipping it.");
                    }
                    return result;
                }
                None => break,
            }
        }
        // The request then fails with the advice for a controller's port.
        let is_cause = |peer: &Peer| failures.is_empty() || addresses.last() == Some(&peer.address);
        if let Some(peer) = controller.filter(is_cause) {
            return Ok(peer);
        }
        failures.sort_by_key(|(failed, _)| addresses.iter().position(|it| it == failed));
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
        let response =
            self.exchange(&self.any(attempts).await?, To::Any, &request, attempts).await?;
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
        let options = self.connection_options(attempts);
        // The timeout of the options applies to each stage, but the attempts have a deadline.
        let limit = options.connect_timeout;
        let opened = async {
            let opened = timeout(limit, Connection::open(&address.host, address.port, &options));
            opened.await.unwrap_or(Err(ClientError::ConnectTimeout(limit)))
        };
        let on_slow = || {
            let advice = if self.is_advertised(address) {
                delays::ADVERTISED
            } else {
                "It may be overloaded, behind a firewall, or no Kafka listener. "
            };
            let cause = format!("{address} does not respond to a new connection");
            delays::report(&cause, &format!("{advice}Still waiting."));
        };
        match delays::unless_slow(opened, REPORT_AFTER, on_slow).await {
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

    fn connection_options(&self, attempts: &Attempts<'_>) -> ClientOptions {
        ClientOptions {
            client_id: self.options.client_id.clone(),
            connect_timeout: attempts.within(self.options.connect_timeout),
            max_response_bytes: self.options.max_response_bytes,
            resets: false,
            security: self.options.security.clone(),
        }
    }

    /// Returns whether the client has received an address from the cluster.
    fn is_advertised(&self, address: &HostPort) -> bool {
        !self.bootstrap.addresses().contains(address)
    }

    /// Returns whether the peer is a controller, while the client expects brokers.
    fn is_wrong_kind(&self, peer: &Peer) -> bool {
        matches!(self.bootstrap, Bootstrap::Brokers(_)) && listener::is_controller(&peer.connection)
    }

    fn cluster_request(&self) -> DescribeClusterRequest {
        let endpoint_type = self.bootstrap.endpoint_type();
        DescribeClusterRequest { endpoint_type, ..DescribeClusterRequest::default() }
    }

    async fn describe(&self, attempts: &Attempts<'_>) -> Result<DescribeClusterResponse, Error> {
        let peer = self.any(attempts).await?;
        self.learn(self.exchange(&peer, To::Any, &self.cluster_request(), attempts).await?)
    }

    fn learn(&self, cluster: DescribeClusterResponse) -> Result<DescribeClusterResponse, Error> {
        check(cluster.error_code, cluster.error_message.as_ref())?;
        let nodes = cluster.brokers.iter();
        self.learn_nodes(nodes.map(|node| (node.broker_id, &*node.host, node.port)));
        Ok(cluster)
    }

    /// Replaces the addresses of the nodes.
    pub(crate) fn learn_nodes<'a>(&self, nodes: impl Iterator<Item = (i32, &'a str, i32)>) {
        self.known().nodes =
            nodes.map(|(id, host, port)| (id, host_port(host, port))).collect_tree();
    }

    /// Adopts the addresses of the nodes from another client of the same cluster.
    pub(crate) fn learn_from(&self, other: &Self) {
        let nodes = other.known().nodes.clone();
        self.known().nodes = nodes;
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
        let found = self.find(To::Node(id), &Attempts::new(&self.options)).await;
        found.inspect_err(|error| self.report(error, &delays::trying_again(None)))
    }

    /// Stops using a connection after a timeout. A newer one to the node remains.
    pub(crate) fn disconnect(&self, peer: &Peer) {
        self.known().connections.retain(|it| !Arc::ptr_eq(&it.connection, &peer.connection));
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        lock(&self.known)
    }
}

impl Known {
    /// Removes an address that does not respond. The node may have another one now.
    fn remove(&mut self, address: &HostPort) {
        self.connections.retain(|peer| peer.address != *address);
        self.nodes.retain(|_, node| node != address);
    }
}

pub(crate) fn report_no_response(address: &HostPort, to: To<'_>, request: &str, after: Duration) {
    let advice = match to {
        To::Controller => format!(
            "There may be no active controller: see `kraftig quorum explain --bootstrap-controller {address}`. "
        ),
        _ => String::new(),
    };
    let cause = format!("{address} has not responded to {request} for {} s", after.as_secs());
    delays::report(&cause, &format!("{advice}Still waiting."));
}

/// An invalid port becomes 0, which accepts no connections.
fn host_port(host: &str, port: i32) -> HostPort {
    HostPort { host: host.to_owned(), port: u16::try_from(port).unwrap_or_default() }
}
