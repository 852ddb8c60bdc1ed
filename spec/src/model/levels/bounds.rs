//! Bounds of the explored state space.

const MAX_DIRECTORIES: u8 = 3;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of log directories of the first broker.
    pub directories: u8,
    /// The number of controllers, including the active one.
    pub controllers: u8,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of directories is out of range.
    #[error("{0} directories: there are 1 to {MAX_DIRECTORIES}")]
    Directories(u8),
    /// The number of controllers is out of range.
    #[error("{0} controllers: there are 1 or 2")]
    Controllers(u8),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        if !(1..=MAX_DIRECTORIES).contains(&self.directories) {
            return Err(BoundsError::Directories(self.directories));
        }
        if !(1..=2).contains(&self.controllers) {
            return Err(BoundsError::Controllers(self.controllers));
        }
        Ok(())
    }

    /// Returns the set of all directories.
    pub(super) fn all_directories(self) -> u8 {
        (1 << self.directories) - 1
    }

    pub(super) fn has_standby(self) -> bool {
        self.controllers > 1
    }
}
