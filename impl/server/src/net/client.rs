//! Connections that this node opens to others. [`kraftig_connection`] implements them.

use std::time::Duration;

pub use kraftig_connection::{BoxFuture, ClientError, ClientOptions, Connection, SharedSecurity};
pub(crate) use kraftig_connection::{decode_response, in_common};

use crate::config::Config;

impl kraftig_connection::NodeConfig for Config {
    fn client_options(&self) -> ClientOptions {
        let ms = u64::try_from(self.quorum.request_timeout_ms).unwrap_or_default();
        ClientOptions {
            client_id: self.node_id.to_string(),
            connect_timeout: Duration::from_millis(ms),
            max_response_bytes: usize::try_from(self.sockets.request_max_bytes).unwrap_or_default(),
            resets: false,
            security: SharedSecurity::default(),
        }
    }
}
