//! Bounds of the explored state space.

use super::state::CONNECTIONS;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of connections that share the limit.
    pub connections: u8,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of connections is out of range.
    #[error("{0} connections: there are 1 to {CONNECTIONS}")]
    Connections(u8),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        if (1..=CONNECTIONS).contains(&self.connections.into()) {
            Ok(())
        } else {
            Err(BoundsError::Connections(self.connections))
        }
    }
}
