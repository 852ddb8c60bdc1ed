//! The entries of long logs on which the properties depend.
//!
//! The properties are checked after each step, and read whole logs. Most entries are committed, and
//! equal in all logs that have them. Without those, each property has the same result.

use std::ops::Range;

/// The indices of the entries that remain. They are the same in all logs, so that these can still
/// be compared entry by entry.
pub struct Excerpt(Vec<usize>);

impl Excerpt {
    /// `committed` is the number of committed entries, and `epoch_starts` are the indices of those
    /// that name a leader. A tail is the part of a log after its common prefix with them.
    pub fn new(
        committed: usize,
        epoch_starts: &[usize],
        tails: impl Iterator<Item = Range<usize>>,
    ) -> Self {
        let mut kept = epoch_starts.to_vec();
        kept.extend(committed.checked_sub(1));
        kept.extend(tails.flat_map(|tail| tail.start.saturating_sub(1)..tail.end));
        kept.sort_unstable();
        kept.dedup();
        Self(kept)
    }

    /// Returns the remaining entries of a log.
    pub fn of<T: Clone>(&self, log: &[T]) -> Vec<T> {
        self.0.iter().map_while(|index| log.get(*index)).cloned().collect()
    }
}
