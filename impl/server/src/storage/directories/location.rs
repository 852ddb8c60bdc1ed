//! The log directory of a partition, which a move changes.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::Directories;
use super::directory::LogDirectory;

/// The current log directory of a partition. Reading it needs no lock.
#[derive(Debug)]
pub(crate) struct Location {
    /// The directories that it can be in. This pointer has half the size of one to a slice.
    candidates: Arc<Vec<Arc<LogDirectory>>>,
    index: AtomicUsize,
}

impl Location {
    /// `directory` is one of `all`, or the placeholder of an unusable replica.
    pub(in crate::storage) fn new(all: &Directories, directory: Arc<LogDirectory>) -> Self {
        let (candidates, index) = match all.iter().position(|one| Arc::ptr_eq(one, &directory)) {
            Some(index) => (all.all.clone(), index),
            None => (Arc::new(vec![directory]), 0),
        };
        Self { candidates, index: AtomicUsize::new(index) }
    }

    /// Changes the directory. Called under the lock of the partition.
    pub(in crate::storage) fn set(&self, directory: &Arc<LogDirectory>) {
        if let Some(index) = self.candidates.iter().position(|one| Arc::ptr_eq(one, directory)) {
            self.index.store(index, Ordering::Release);
        }
    }
}

impl Deref for Location {
    type Target = Arc<LogDirectory>;

    fn deref(&self) -> &Self::Target {
        &self.candidates[self.index.load(Ordering::Acquire)]
    }
}
