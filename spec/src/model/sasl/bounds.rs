//! Bounds of the explored state space.

use super::state::ATTACKER;

/// Maximum of [`Bounds::seconds`].
const MAX_SECONDS: u8 = 9;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of connections: without or with the attacker.
    pub connections: u8,
    /// The number of seconds that pass.
    pub seconds: u8,
    /// Maximum number of exchanges by SCRAM, on all connections together.
    pub exchanges: u8,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("--{name} is {value}, but must be between {min} and {max}")]
pub struct BoundsError {
    name: &'static str,
    value: u8,
    min: u8,
    max: u8,
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        let within = |name, value: u8, min, max| {
            let is_valid = (min..=max).contains(&value);
            is_valid.then_some(()).ok_or(BoundsError { name, value, min, max })
        };
        within("connections", self.connections, 1, ATTACKER as u8 + 1)?;
        within("seconds", self.seconds, 0, MAX_SECONDS)?;
        within("exchanges", self.exchanges, 1, 9)
    }
}
