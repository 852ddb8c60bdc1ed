//! The work on existing partitions that runs in the background.

pub(super) mod cleaner;
pub(super) mod containment;
pub(super) mod scrub;
pub(super) mod verifier;

use std::sync::Arc;

use crate::storage::partition::Partition;
use crate::storage::shared::Key;

/// The partitions of a node. The work ends when they are dropped.
pub(crate) trait Partitions: Send + Sync {
    /// Returns the partitions, except unused ones, which have no log.
    fn all(&self) -> Vec<Arc<Partition>>;

    fn get(&self, key: Key) -> Option<Arc<Partition>>;

    /// Returns the partitions that move to another log directory. Blocks.
    fn moving(&self) -> Vec<Arc<Partition>>;
}
