//! Bounds of the explored state space.

/// The highest value of each bound.
const MAX: u8 = 8;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of requests that the client sends.
    pub requests: u8,
    /// Maximum number of pending responses.
    pub pending: u8,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of requests is out of range.
    #[error("{0} requests: there are 1 to {MAX}")]
    Requests(u8),
    /// The number of pending responses is out of range.
    #[error("{0} pending responses: there are 1 to {MAX}")]
    Pending(u8),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        if !(1..=MAX).contains(&self.requests) {
            return Err(BoundsError::Requests(self.requests));
        }
        if !(1..=MAX).contains(&self.pending) {
            return Err(BoundsError::Pending(self.pending));
        }
        Ok(())
    }

    /// Returns whether two responses can be pending at once.
    pub(super) fn allows_overlap(self) -> bool {
        self.requests > 1 && self.pending > 1
    }
}
