//! Bounds of the explored state space.

use crate::types::Epoch;

const MAX_EPOCHS: u8 = 4;
const MAX_VALUES: u8 = 3;

named_enum! {
    /// What happens to one node while it is down.
    pub enum Accident {
        /// Nothing.
        None = "none",
        /// Its disk is empty. A static voter has a new directory id. A dynamic one is formatted
        /// with the same `--initial-controllers`, which contain its former directory id.
        Blank = "blank",
        /// Its disk is empty, and formatted with `--standalone`. The voters are dynamic.
        Standalone = "standalone",
        /// It keeps its disk, and is configured as the only static voter.
        OtherVoters = "other-voters",
        /// Its log loses any number of flushed entries at its end. The marks are intact.
        Damaged = "damaged",
        /// It loses its election state.
        LostVote = "lost-vote",
        /// Its disk, including the marks, is replaced by a copy from the initial world.
        Restored = "restored",
    }
}

impl Accident {
    /// Whether the node considers itself the only voter afterwards.
    pub(super) fn leaves_alone(self) -> bool {
        matches!(self, Self::Standalone | Self::OtherVoters)
    }

    /// Whether a second history can begin.
    pub(super) fn can_fork(self) -> bool {
        self.leaves_alone() || self == Self::Restored
    }
}

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The kind of the accident.
    pub accident: Accident,
    /// Whether the log contains the voters. [`Accident::Standalone`] implies that.
    pub has_dynamic_voters: bool,
    /// The number of epochs after the first.
    pub epochs: u8,
    /// The number of values that clients propose.
    pub values: u8,
    /// Maximum number of crashes. `None`: they are always possible, and not counted.
    pub crashes: Option<u8>,
    /// Whether a node remembers how many entries the other voters hold. Otherwise it only remembers
    /// that they hold the first one.
    pub has_exact_marks: bool,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of epochs is out of range.
    #[error("{0} epochs: there are 1 to {MAX_EPOCHS} after the first")]
    Epochs(u8),
    /// The number of values is out of range.
    #[error("{0} values: there are at most {MAX_VALUES}")]
    Values(u8),
    /// [`Accident::OtherVoters`] was combined with dynamic voters.
    #[error("other-voters needs static voters: dynamic ones ignore the configuration")]
    DynamicVoters,
}

impl Bounds {
    /// Returns the bounds with static voters and any number of crashes.
    pub fn of(accident: Accident, epochs: u8, values: u8) -> Self {
        Self {
            accident,
            has_dynamic_voters: false,
            epochs,
            values,
            crashes: None,
            has_exact_marks: false,
        }
    }

    /// Whether the voters are static.
    pub fn is_static(self) -> bool {
        !self.has_dynamic_voters && self.accident != Accident::Standalone
    }

    pub(super) fn check(self) -> Result<(), BoundsError> {
        if !(1..=MAX_EPOCHS).contains(&self.epochs) {
            return Err(BoundsError::Epochs(self.epochs));
        }
        if self.values > MAX_VALUES {
            return Err(BoundsError::Values(self.values));
        }
        if self.accident == Accident::OtherVoters && self.has_dynamic_voters {
            return Err(BoundsError::DynamicVoters);
        }
        Ok(())
    }

    pub(super) fn last_epoch(self) -> Epoch {
        Epoch(1 + i32::from(self.epochs))
    }
}
