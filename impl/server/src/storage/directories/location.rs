//! The log directory of a partition, which a [move](crate::storage::hosting::moves) changes.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::directory::LogDirectory;

/// The log directories that a partition can be in.
#[derive(Debug)]
pub(in crate::storage) struct Candidates(pub(in crate::storage) Vec<Arc<LogDirectory>>);

/// The current log directory of a partition. Reading it needs no lock.
#[derive(Debug)]
pub(crate) struct Location {
    candidates: Arc<Candidates>,
    index: AtomicUsize,
}

impl Location {
    /// `directory` is one of `all`, or the placeholder of an unusable replica.
    pub(in crate::storage) fn new(all: &Arc<Candidates>, directory: Arc<LogDirectory>) -> Self {
        let (candidates, index) = match all.0.iter().position(|one| Arc::ptr_eq(one, &directory)) {
            Some(index) => (all.clone(), index),
            None => (Arc::new(Candidates(vec![directory])), 0),
        };
        Self { candidates, index: AtomicUsize::new(index) }
    }

    /// Changes the directory. Called under the lock of the partition.
    pub(in crate::storage) fn set(&self, directory: &Arc<LogDirectory>) {
        if let Some(index) = self.candidates.0.iter().position(|one| Arc::ptr_eq(one, directory)) {
            self.index.store(index, Ordering::Release);
        }
    }
}

impl Deref for Location {
    type Target = Arc<LogDirectory>;

    fn deref(&self) -> &Self::Target {
        &self.candidates.0[self.index.load(Ordering::Acquire)]
    }
}
