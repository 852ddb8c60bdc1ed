//! A client of one listener of one node.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use kraftig_client::{Connection, HostPort, Options, Properties};
use kraftig_server::net::client::{ClientOptions, SharedSecurity};
use kraftig_wire::Request;
use kraftig_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use kraftig_wire::messages::describe_quorum_response::Standing;
use tokio::time::timeout;

use super::log::TOPIC;
use crate::cluster::context::options;
use crate::cluster::settings::{SASL_USER, Settings};
use crate::cluster::world::{SASL_PORT, broker_address, controller_address};

/// The client id of all requests.
pub(crate) const CLIENT_ID: &str = "admin";

/// The part of a node that a listener belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Broker,
    Controller,
}

/// Sends each request once, so that the caller knows which process has executed it.
pub(crate) struct Listener {
    pub(crate) node: i32,
    pub(crate) role: Role,
    address: HostPort,
    security: SharedSecurity,
    request_timeout: Duration,
    /// It is dropped after a request without a response.
    connection: RefCell<Option<Rc<Connection>>>,
    opened: Cell<u32>,
}

impl fmt::Display for Role {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Broker => "broker",
            Self::Controller => "controller",
        })
    }
}

impl fmt::Display for Listener {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.role, self.node)
    }
}

impl Listener {
    /// Returns the listeners of all nodes with a role.
    pub(crate) fn all(settings: &Settings, role: Role, request_timeout: Duration) -> Vec<Self> {
        let nodes = match role {
            Role::Broker => settings.brokers(),
            Role::Controller => settings.controllers(),
        };
        nodes.into_iter().map(|node| Self::new(node, role, request_timeout)).collect()
    }

    /// Returns the listener of a broker at which [`SASL_USER`] logs in.
    pub(crate) fn with_sasl(node: i32, request_timeout: Duration) -> Self {
        let module = "org.apache.kafka.common.security.plain.PlainLoginModule";
        let login = format!("{module} required username=\"{SASL_USER}\" password=\"{SASL_USER}\";");
        let properties = [
            ("security.protocol", "SASL_PLAINTEXT"),
            ("sasl.mechanism", "PLAIN"),
            ("sasl.jaas.config", login.as_str()),
        ];
        let properties: Properties =
            properties.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let security = Options::from_properties(&properties).expect("the keys are valid").security;
        let address = HostPort { port: SASL_PORT, ..broker_address(node) };
        Self { address, security, ..Self::new(node, Role::Broker, request_timeout) }
    }

    pub(crate) fn new(node: i32, role: Role, request_timeout: Duration) -> Self {
        let address = match role {
            Role::Broker => broker_address(node),
            Role::Controller => controller_address(node),
        };
        let (security, connection, opened) = Default::default();
        Self { node, role, address, security, request_timeout, connection, opened }
    }

    /// Returns the number of connections so far. While it stays the same, all responses come from
    /// one process.
    pub(crate) fn opened(&self) -> u32 {
        self.opened.get()
    }

    /// Returns whether the last request had a response.
    pub(crate) fn is_connected(&self) -> bool {
        self.connection.borrow().is_some()
    }

    /// Returns `None` if there is no response.
    pub(crate) async fn send<R: Request>(&self, request: &R) -> Option<R::Response> {
        self.exchange(&*self.connect().await?, request).await
    }

    /// Returns the state of a controller in the quorum.
    pub(crate) async fn standing(&self) -> Option<Standing> {
        self.describe_quorum(&*self.connect().await?).await
    }

    /// Returns the response of a controller, and its state right after it has responded.
    pub(crate) async fn send_with_standing<R: Request>(
        &self,
        request: &R,
    ) -> Option<(R::Response, Option<Standing>)> {
        // A node handles the requests of a connection in their order.
        let connection = self.connect().await?;
        let (response, standing) =
            tokio::join!(self.exchange(&connection, request), self.describe_quorum(&connection));
        Some((response?, standing))
    }

    async fn describe_quorum(&self, connection: &Connection) -> Option<Standing> {
        let partitions = vec![PartitionData { partition_index: 0 }];
        let topics = vec![TopicData { topic_name: TOPIC.into(), partitions }];
        let mut response = self.exchange(connection, &DescribeQuorumRequest { topics }).await?;
        let standing = response.topics.pop()?.partitions.pop()?.standing;
        // A controller that has just started has not published its state yet.
        (!standing.directory_id.is_zero()).then_some(standing)
    }

    async fn exchange<R: Request>(&self, to: &Connection, request: &R) -> Option<R::Response> {
        let response = timeout(self.request_timeout, to.send(request)).await;
        let response = response.ok().and_then(Result::ok);
        if response.is_none() {
            self.connection.take();
        }
        response
    }

    async fn connect(&self) -> Option<Rc<Connection>> {
        let open = self.connection.take().filter(|connection| !connection.is_closed());
        let connection = if let Some(open) = open {
            open
        } else {
            let Options { client_id, connect_timeout, max_response_bytes, .. } = options(CLIENT_ID);
            let (resets, security) = (false, self.security.clone());
            let options =
                ClientOptions { client_id, connect_timeout, max_response_bytes, resets, security };
            self.opened.set(self.opened() + 1);
            Rc::new(Connection::open(&self.address.host, self.address.port, &options).await.ok()?)
        };
        self.connection.replace(Some(connection.clone()));
        Some(connection)
    }
}
