//! The handshakes of a server.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::net::TcpStream;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};
use rustls::server::{Acceptor, ClientHello};
use rustls::{NamedGroup, ServerConfig};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use super::errors::explain_peer;
use super::secp521r1::SECP521R1;
use super::trust::Role;

/// Maximum time until a rejected client closes its connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of bytes that are read from a rejected client.
const MAX_UNREAD_BYTES: u64 = 64 << 10;

/// A server's configuration for each key exchange.
///
/// rustls prefers secp384r1 whatever the order of the groups is. This takes several times as long
/// as X25519 and secp256r1, and one more round trip with most clients.
#[derive(Clone, Debug)]
pub(super) struct Configs {
    /// For X25519 and secp256r1.
    usual: Arc<ServerConfig>,
    /// For clients that support only secp384r1 or secp521r1.
    large: Arc<ServerConfig>,
}

impl Configs {
    /// Calls `build` for each configuration.
    pub(super) fn new(
        provider: &CryptoProvider,
        build: impl Fn(CryptoProvider) -> ServerConfig,
    ) -> Self {
        let with = |kx_groups| Arc::new(build(CryptoProvider { kx_groups, ..provider.clone() }));
        Self { usual: with(vec![X25519, SECP256R1]), large: with(vec![SECP384R1, SECP521R1]) }
    }

    /// Returns the configuration for most clients.
    pub(super) fn usual(&self) -> Arc<ServerConfig> {
        self.usual.clone()
    }

    fn select(&self, client: &ClientHello<'_>) -> Arc<ServerConfig> {
        let is_usual =
            |group: &NamedGroup| matches!(group, NamedGroup::X25519 | NamedGroup::secp256r1);
        match client.named_groups() {
            Some(groups) if !groups.iter().any(is_usual) => self.large.clone(),
            _ => self.usual.clone(),
        }
    }

    /// Performs the handshake. After an error, the client has received an alert.
    pub(super) async fn accept(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let mut acceptor = LazyConfigAcceptor::new(Acceptor::default(), stream);
        let accepted = match (&mut acceptor).await {
            Ok(start) => {
                let config = self.select(&start.client_hello());
                start
                    .into_stream(config)
                    .into_fallible()
                    .await
                    .map_err(|(error, stream)| (error, Some(stream)))
            }
            Err(error) => Err((error, acceptor.take_io())),
        };
        match accepted {
            Ok(stream) => Ok(stream),
            Err((error, stream)) => {
                if let Some(stream) = stream
                    && error.kind() == io::ErrorKind::InvalidData
                {
                    close(stream).await;
                }
                Err(explain_peer(error, Role::Client))
            }
        }
    }
}

/// Closes a connection after the last message has been sent. Closing it with unread data could
/// discard this message, so the client gets some time to close it first.
pub(super) async fn close(mut stream: TcpStream) {
    let drain = async {
        stream.shutdown().await?;
        tokio::io::copy(&mut (&mut stream).take(MAX_UNREAD_BYTES), &mut tokio::io::sink()).await
    };
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, drain).await;
}
