//! A client of one listener of one node.

use std::cell::Cell;
use std::fmt;
use std::time::Duration;

use kraftig_client::{Bootstrap, Client, HostPort, Options, Properties, To};
use kraftig_wire::Request;
use kraftig_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use kraftig_wire::messages::describe_quorum_response::Standing;

use super::log::TOPIC;
use crate::cluster::context::options;
use crate::cluster::settings::{SASL_USER, Settings};
use crate::cluster::world::{SASL_PORT, broker_address, controller_address};

/// The part of a node that a listener belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    Broker,
    Controller,
}

/// Sends each request once, so that the caller knows which node has executed it.
pub(crate) struct Listener {
    pub(crate) node: i32,
    pub(crate) role: Role,
    client: Client,
    failures: Cell<u32>,
    is_connected: Cell<bool>,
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
    pub(crate) fn all(settings: &Settings, role: Role, timeout: Duration) -> Vec<Self> {
        let nodes = match role {
            Role::Broker => settings.brokers(),
            Role::Controller => settings.controllers(),
        };
        let listener = |node| {
            let bootstrap = match role {
                Role::Broker => Bootstrap::Brokers(vec![broker_address(node)]),
                Role::Controller => Bootstrap::Controllers(vec![controller_address(node)]),
            };
            let options = Options { request_timeout: timeout, ..options("admin") };
            Self::new(node, role, bootstrap, options)
        };
        nodes.into_iter().map(listener).collect()
    }

    /// Returns the listener of a broker at which [`SASL_USER`] logs in.
    pub(crate) fn with_sasl(node: i32) -> Self {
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
        let options = Options { security, ..options("admin") };
        Self::new(node, Role::Broker, Bootstrap::Brokers(vec![address]), options)
    }

    fn new(node: i32, role: Role, bootstrap: Bootstrap, options: Options) -> Self {
        let client = Client::new(bootstrap, Options { retries: 0, ..options });
        Self { node, role, client, failures: Cell::new(0), is_connected: Cell::new(false) }
    }

    /// Returns the number of requests without a response. While it stays the same, all responses
    /// come from one process.
    pub(crate) fn failures(&self) -> u32 {
        self.failures.get()
    }

    /// Returns `None` if there is no response.
    pub(crate) async fn send<R: Request>(&self, request: &R) -> Option<R::Response> {
        let response = self.client.send(To::Any, request, |_| 0).await.ok();
        self.failures.set(self.failures() + u32::from(response.is_none()));
        self.is_connected.set(response.is_some());
        response
    }

    /// Returns the state of a controller in the quorum.
    pub(crate) async fn standing(&self) -> Option<Standing> {
        let partitions = vec![PartitionData { partition_index: 0 }];
        let topics = vec![TopicData { topic_name: TOPIC.into(), partitions }];
        let mut response = self.send(&DescribeQuorumRequest { topics }).await?;
        let standing = response.topics.pop()?.partitions.pop()?.standing;
        // A controller that has just started has not published its state yet.
        (!standing.directory_id.is_zero()).then_some(standing)
    }

    /// Returns the response of a controller, and its state right after it has responded.
    pub(crate) async fn send_with_standing<R: Request>(
        &self,
        request: &R,
    ) -> Option<(R::Response, Option<Standing>)> {
        if !self.is_connected.get() {
            // Two requests would open two connections, and have no order.
            self.standing().await?;
        }
        let (response, standing) = tokio::join!(self.send(request), self.standing());
        Some((response?, standing))
    }
}
