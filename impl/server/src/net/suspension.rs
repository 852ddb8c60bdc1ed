//! Listeners that stay open, but serve no connections for a while.

use kraftig_host::net::TcpListener;
use tokio::sync::watch;
use tokio::time::sleep;

use super::{ACCEPT_PAUSE, is_reset_in_backlog};

/// A switch that closes all connections of the listeners that share it.
#[derive(Clone, Debug)]
pub struct Suspension(watch::Sender<bool>);

impl Default for Suspension {
    fn default() -> Self {
        Self(watch::Sender::new(false))
    }
}

impl Suspension {
    /// Suspends the listeners, or lets them serve again.
    pub(crate) fn set(&self, is_suspended: bool) {
        self.0.send_replace(is_suspended);
    }

    /// Returns whether the listeners are suspended.
    pub(crate) fn is_suspended(&self) -> bool {
        *self.0.borrow()
    }

    /// Waits until the switch has a position.
    pub(super) async fn until(&self, is_suspended: bool) {
        let mut position = self.0.subscribe();
        // The channel is not closed while `self` exists.
        let _ = position.wait_for(|now| *now == is_suspended).await;
    }
}

/// Closes each new connection, until it is dropped.
pub(super) async fn close_connections(socket: &TcpListener) {
    loop {
        if socket.accept().await.is_err_and(|error| !is_reset_in_backlog(&error)) {
            sleep(ACCEPT_PAUSE).await;
        }
    }
}
