//! Bounds of the explored state space.

use thiserror::Error;

/// The number of servers, and limits on what may happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Bounds {
    /// Servers, all of them voters: 1 to 5.
    pub servers: u8,
    /// Values, each proposed at most once: 0 to 3.
    pub values: u8,
    /// Maximum number of elections, over all servers: 0 to 6.
    pub elections: u8,
    /// Maximum number of restarts, over all servers: 0 to 7.
    pub restarts: u8,
}

/// A bound that a state cannot represent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum BoundsError {
    /// The number of servers is out of range.
    #[error("--servers {0}: the model supports 1 to {MAX_SERVERS} servers")]
    Servers(u8),
    /// The number of values is out of range.
    #[error("--values {0}: the model supports 0 to {MAX_VALUES} values")]
    Values(u8),
    /// The number of elections is out of range.
    #[error("--elections {0}: the model supports 0 to {MAX_ELECTIONS} elections")]
    Elections(u8),
    /// The number of restarts is out of range.
    #[error("--restarts {0}: the model supports 0 to {MAX_RESTARTS} restarts")]
    Restarts(u8),
}

pub(super) const MAX_SERVERS: u8 = 5;
pub(super) const MAX_VALUES: u8 = 3;
pub(super) const MAX_ELECTIONS: u8 = 6;
pub(super) const MAX_RESTARTS: u8 = 7;

impl Bounds {
    /// Returns an error if a state cannot represent worlds within these bounds.
    pub fn check(self) -> Result<(), BoundsError> {
        let Self { servers, values, elections, restarts } = self;
        if !(1..=MAX_SERVERS).contains(&servers) {
            return Err(BoundsError::Servers(servers));
        }
        if values > MAX_VALUES {
            return Err(BoundsError::Values(values));
        }
        if elections > MAX_ELECTIONS {
            return Err(BoundsError::Elections(elections));
        }
        if restarts > MAX_RESTARTS {
            return Err(BoundsError::Restarts(restarts));
        }
        Ok(())
    }

    /// The highest epoch: every server begins in epoch 1, and each election starts the next one.
    pub(super) fn last_epoch(self) -> u64 {
        u64::from(self.elections) + 1
    }
}
