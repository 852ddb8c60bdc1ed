//! A [`Connection`] to a Kafka node, with TLS and SASL. Clients use it, and so do nodes for their
//! requests to each other. The crate also has the types of the configuration that both share.

mod config;
mod connection;
mod error;
mod foreign;
mod options;

pub use config::{ConfigError, HostPort, Properties};
pub use connection::{BoxFuture, Connection, decode_response, in_common};
pub use error::ClientError;
pub use foreign::refused_request;
pub use options::{ClientOptions, NodeConfig, SharedSecurity};
