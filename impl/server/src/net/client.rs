//! Connections that this node opens to others. [`kraftig_connection`] implements them.

use std::time::Duration;

pub use kraftig_connection::{BoxFuture, ClientError, ClientOptions, Connection, SharedSecurity};
pub(crate) use kraftig_connection::{decode_response, in_common};

use crate::config::Config;

impl From<&Config> for ClientOptions {
    /// Returns the options for connections to other nodes, without TLS and SASL.
    fn from(config: &Config) -> Self {
        let ms = u64::try_from(config.quorum.request_timeout_ms).unwrap_or_default();
        Self {
            client_id: config.node_id.to_string(),
            connect_timeout: Duration::from_millis(ms),
            max_response_bytes: usize::try_from(config.sockets.request_max_bytes)
                .unwrap_or_default(),
            resets: false,
            security: SharedSecurity::default(),
        }
    }
}
