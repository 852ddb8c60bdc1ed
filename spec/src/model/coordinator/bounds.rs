//! Bounds of the explored state space.

/// Maximum number of nodes.
const MAX_NODES: u8 = 3;
/// Maximum number of epochs, of requests, and of faults.
const MAX_COUNT: u8 = 8;

/// Bounds of the explored state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of nodes.
    pub nodes: u8,
    /// The number of elections, including the first.
    pub epochs: u8,
    /// The number of requests that are decided.
    pub requests: u8,
    /// The number of restarts, failed appends, and periods without enough replicas.
    pub faults: u8,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of nodes is out of range.
    #[error("{0} nodes: there are 1 to {MAX_NODES}")]
    Nodes(u8),
    /// The number of epochs or requests is out of range.
    #[error("{0} epochs or requests: there are 1 to {MAX_COUNT}")]
    Count(u8),
    /// The number of faults is out of range.
    #[error("{0} faults: there are at most {MAX_COUNT}")]
    Faults(u8),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        if !(1..=MAX_NODES).contains(&self.nodes) {
            return Err(BoundsError::Nodes(self.nodes));
        }
        if self.faults > MAX_COUNT {
            return Err(BoundsError::Faults(self.faults));
        }
        let is_invalid = |count: &u8| !(1..=MAX_COUNT).contains(count);
        let invalid = [self.epochs, self.requests].into_iter().find(is_invalid);
        invalid.map_or(Ok(()), |count| Err(BoundsError::Count(count)))
    }
}
