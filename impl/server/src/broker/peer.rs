//! Requests to another broker.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use kraftig_spec::controller::Image;
use kraftig_spec::types::NodeId;
use kraftig_wire::Str;
use tokio::time::timeout;

use super::dynamic_config::DynamicConfig;
use super::{Broker, endpoint};
use crate::net::client::{ClientError, ClientOptions, Connection};

/// Another broker, and the connection to its inter-broker listener. The first request opens it.
pub(crate) struct Peer {
    pub(crate) id: NodeId,
    cluster_id: Str,
    config: Arc<DynamicConfig>,
    metadata: Arc<ArcSwap<Image>>,
    /// Maximum duration of one attempt, including the time to connect.
    timeout: Duration,
    connection: Option<Arc<Connection>>,
}

impl Peer {
    /// Creates a peer that may use the whole `request.timeout.ms` before it responds.
    pub(crate) fn new(broker: &Broker, id: NodeId) -> Self {
        let timeout = broker.request_timeout() + Duration::from_secs(1);
        Self::with_timeout(broker, id, timeout)
    }

    pub(crate) fn with_timeout(broker: &Broker, id: NodeId, timeout: Duration) -> Self {
        let Broker { cluster_id, dynamic, metadata, .. } = broker;
        Self::from_parts(id, cluster_id.clone(), dynamic.clone(), metadata.clone(), timeout)
    }

    /// The same for a part of the broker, which cannot refer to all of it.
    pub(super) fn from_parts(
        id: NodeId,
        cluster_id: Str,
        config: Arc<DynamicConfig>,
        metadata: Arc<ArcSwap<Image>>,
        timeout: Duration,
    ) -> Self {
        Self { id, cluster_id, config, metadata, timeout, connection: None }
    }

    /// Runs `exchange` with the connection, for a limited time. It may be run twice.
    pub(crate) async fn request<T, F: Future<Output = Result<T, ClientError>>>(
        &mut self,
        exchange: impl Fn(Arc<Connection>) -> F,
    ) -> Result<T, ClientError> {
        let limit = self.timeout;
        let late = |_| {
            let text = format!("no response within {} ms", limit.as_millis());
            Err(io::Error::new(io::ErrorKind::TimedOut, text).into())
        };
        let is_new = self.connection.is_none();
        let mut answer = timeout(limit, self.attempt(&exchange)).await.unwrap_or_else(late);
        if matches!(answer, Err(ClientError::Closed)) && !is_new {
            // The broker has restarted since the last request, or has closed the idle connection.
            answer = timeout(limit, self.attempt(&exchange)).await.unwrap_or_else(late);
        }
        answer
    }

    async fn attempt<T, F: Future<Output = Result<T, ClientError>>>(
        &mut self,
        exchange: &impl Fn(Arc<Connection>) -> F,
    ) -> Result<T, ClientError> {
        // Not stored again if the request fails: the connection is unusable then.
        let (connection, is_new) = match self.connection.take() {
            Some(connection) => (connection, false),
            None => (Arc::new(self.connect().await?), true),
        };
        // Another broker would refuse each request, and keep the connection open for ever.
        let confirmed = async {
            if is_new {
                connection.confirm_broker(&self.cluster_id, self.id.0).await
            } else {
                Ok(())
            }
        };
        let ((), answer) = tokio::try_join!(biased; confirmed, exchange(connection.clone()))?;
        self.connection = Some(connection);
        Ok(answer)
    }

    async fn connect(&self) -> Result<Connection, ClientError> {
        let config = self.config.current();
        let at = {
            let image = self.metadata.load();
            let broker = image.brokers.get(&self.id).ok_or(ClientError::NoAddress)?;
            let listener = &config.listeners.inter_broker_name;
            endpoint(&broker.end_points, listener).ok_or(ClientError::NoAddress)?.clone()
        };
        let options = ClientOptions::of(&config, self.config.security.brokers());
        Connection::open(&at.host, at.port, &options).await
    }
}
