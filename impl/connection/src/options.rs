//! The options of connections, with the security of the listener that they lead to.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use kraftig_host::task::spawn_blocking;
use kraftig_security::oauth::TokenSource;
use kraftig_security::{ClientSecurity, tls};
use kraftig_spec::sasl::Login;
use tokio::sync::Mutex;

use crate::ClientError;

/// Options for opening connections.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// The client id of every request, which the peer uses in its logs and quotas.
    pub client_id: String,
    /// Timeout for each [stage](crate::Connection::open) of a new connection.
    pub connect_timeout: Duration,
    /// Maximum size of a response in bytes. A larger one closes the connection before memory is
    /// allocated for it.
    pub max_response_bytes: usize,
    /// Whether unsent data is dropped when the connection is closed. Otherwise the system may send
    /// it minutes later.
    pub resets: bool,
    /// TLS and SASL, as the peer's listener requires them.
    pub security: SharedSecurity,
}

impl ClientOptions {
    /// Returns the options of a node's configuration, for a listener with this security.
    pub fn of(config: &impl NodeConfig, security: &SharedSecurity) -> Self {
        Self { security: security.clone(), ..config.client_options() }
    }
}

/// The configuration of a node, as far as its connections to other nodes depend on it.
pub trait NodeConfig {
    /// Returns the options of these connections, without TLS and SASL.
    fn client_options(&self) -> ClientOptions;
}

impl<C: NodeConfig> NodeConfig for Arc<C> {
    fn client_options(&self) -> ClientOptions {
        C::client_options(self)
    }
}

impl<C: NodeConfig> NodeConfig for &C {
    fn client_options(&self) -> ClientOptions {
        C::client_options(self)
    }
}

/// The security of new connections. It changes for all clones when certificates are reloaded.
#[derive(Clone, Debug, Default)]
pub struct SharedSecurity {
    current: Arc<ArcSwap<ClientSecurity>>,
    /// The source of OAuth tokens, which replace the credentials in `current`.
    tokens: Option<Arc<Mutex<TokenSource>>>,
}

impl From<ClientSecurity> for SharedSecurity {
    fn from(security: ClientSecurity) -> Self {
        Self::new(security, None)
    }
}

impl SharedSecurity {
    /// Creates the security of connections. With `tokens`, each authentication uses a current
    /// token.
    pub fn new(security: ClientSecurity, tokens: Option<TokenSource>) -> Self {
        let tokens = tokens.map(|tokens| Arc::new(Mutex::new(tokens)));
        Self { current: Arc::new(ArcSwap::from_pointee(security)), tokens }
    }

    /// Returns the security of a new connection.
    #[inline]
    pub fn current(&self) -> Arc<ClientSecurity> {
        self.current.load_full()
    }

    /// Replaces the TLS configuration of new connections.
    pub fn change_tls(&self, tls: Option<tls::Client>) {
        self.current.store(Arc::new(ClientSecurity { tls, login: self.current().login.clone() }));
    }

    /// Returns the credentials for an authentication, or `None` without SASL.
    pub(crate) async fn login(&self) -> Result<Option<Login>, ClientError> {
        let Some(tokens) = &self.tokens else { return Ok(self.current().login.clone()) };
        let mut tokens = tokens.clone().lock_owned().await;
        let token =
            spawn_blocking(move || tokens.token()).await.map_err(|_| ClientError::Closed)?;
        Ok(Some(Login::OauthBearer { token: token.map_err(ClientError::Authentication)? }))
    }
}
