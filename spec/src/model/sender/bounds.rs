//! Bounds of the explored state space.

use super::state::MAX_RECORDS;
use crate::producer::REMEMBERED_BATCHES;
use crate::sender::{Config, Mode};

/// Maximum number of faults and of retries.
const MAX_FAULTS: u8 = 16;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of records that the application adds.
    pub records: u8,
    /// The number of faults.
    pub faults: u8,
    /// The producer's `retries`.
    pub retries: u8,
    /// Whether the records belong to one transaction. Otherwise the producer is idempotent.
    pub is_transactional: bool,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of records is out of range.
    #[error("{0} records: there are 1 to {MAX_RECORDS}")]
    Records(u8),
    /// The number of faults or retries is out of range.
    #[error("{0} faults or retries: there are at most {MAX_FAULTS}")]
    Faults(u8),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        if !(1..=MAX_RECORDS).contains(&self.records.into()) {
            return Err(BoundsError::Records(self.records));
        }
        match self.faults.max(self.retries) {
            0..=MAX_FAULTS => Ok(()),
            count => Err(BoundsError::Faults(count)),
        }
    }

    pub(super) fn config(self) -> Config {
        Config {
            mode: if self.is_transactional { Mode::Transactional } else { Mode::Idempotent },
            retries: self.retries.into(),
            max_in_flight: REMEMBERED_BATCHES,
        }
    }
}
