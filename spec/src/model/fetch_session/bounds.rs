//! Bounds of the explored state space.

const MAX_RECORDS: u8 = 8;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Maximum number of records.
    pub records: u8,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of records is out of range.
    #[error("{0} records: there are 1 to {MAX_RECORDS}")]
    Records(u8),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        if !(1..=MAX_RECORDS).contains(&self.records) {
            return Err(BoundsError::Records(self.records));
        }
        Ok(())
    }
}
