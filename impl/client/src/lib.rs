//! A Kafka client. It finds the node that serves a request, and repeats requests that fail for a
//! moment.
//!
//! ```no_run
//! use kraftig_client::{Bootstrap, Client, HostPort, Options, To, check};
//! use kraftig_wire::messages::describe_groups_request::DescribeGroupsRequest;
//!
//! # async fn describe() -> Result<(), kraftig_client::Error> {
//! let brokers = Bootstrap::Brokers(vec![HostPort { host: "localhost".into(), port: 9092 }]);
//! let client = Client::new(brokers, Options::default());
//!
//! // The error code of a response shows the client whether the group's coordinator has changed.
//! let request = DescribeGroupsRequest { groups: vec!["readers".into()], ..Default::default() };
//! let response = client.send(To::Group("readers"), &request, |response| {
//!     response.groups.first().map_or(0, |group| group.error_code)
//! });
//! for group in response.await?.groups {
//!     check(group.error_code, group.error_message.as_ref())?;
//!     println!("{} members", group.members.len());
//! }
//! # Ok(())
//! # }
//! ```
//!
//! * [`Client::send`] sends any request of `kraftig-wire` to the node that serves it ([`To`]).
//! * [`Client::send_to_leaders`] splits a request for partitions among their leaders.
//! * [`Client::cluster`] returns the nodes. A request for every node is sent to each of them.
//! * [`Producer`] writes records to a topic. [`Consumer`] reads them, also as a member of a group.
//! * [`ShareConsumer`] reads and acknowledges single records, as a member of a share group.
//! * [`report_delays`] shows the user why a client waits. Without it, clients print nothing.
//! * [`check`] turns the error in a response into an [`Error`].
//!
//! Connections are those between kraftig's nodes ([`Connection`]), also with TLS and SASL. Brokers
//! must be of Kafka 3.0 or later.

mod attempts;
mod client;
mod consumer;
mod delays;
mod duration;
mod error;
mod listener;
mod options;
mod partitions;
mod producer;
mod topic;

pub use client::{Bootstrap, Client, To};
pub use consumer::{
    Acknowledged, Acknowledgement, Closed, Consumer, ConsumerOptions, Event, Fetched,
    GroupMetadata, GroupOptions, GroupProtocol, ShareConsumer, ShareConsumerOptions, ShareEvent,
    Source, Start, Uncommitted,
};
pub use delays::report_delays;
pub use duration::parse_duration;
pub use error::{Error, check};
pub use kraftig_connection::{ClientError as ConnectionError, Connection, HostPort, Properties};
pub use options::{InvalidOption, Options};
pub use partitions::{Partition, Results};
pub use producer::{Delivery, NewRecord, ProduceError, Producer, ProducerOptions};
