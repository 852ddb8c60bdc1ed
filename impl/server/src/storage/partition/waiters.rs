//! The fetches that wait for changes of a partition.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::Partition;

/// A request that waits for changes of partitions, usually a fetch.
#[derive(Debug, Default)]
pub(crate) struct Waiter {
    /// Notified when one of its partitions has changed.
    pub(crate) signal: Notify,
    /// Whether it is not notified of a new high watermark, because it checks its partitions soon.
    pub(crate) ignores_commits: AtomicBool,
}

/// The waiting fetches. They have their own locks, because a finished fetch removes itself and must
/// not wait for a disk, as users of the state may.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    /// Notified when more records are visible to consumers.
    consumers: Mutex<Vec<Arc<Waiter>>>,
    /// Notified when the log has grown.
    replicas: Mutex<Vec<Arc<Waiter>>>,
    /// The number of notifications. It may wrap around.
    changes: AtomicU32,
}

impl Waiters {
    fn of(&self, is_replica: bool) -> MutexGuard<'_, Vec<Arc<Waiter>>> {
        let waiters = if is_replica { &self.replicas } else { &self.consumers };
        waiters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn notify(&self, is_replica: bool) {
        self.changes.fetch_add(1, Ordering::SeqCst);
        self.of(is_replica).iter().for_each(|waiter| waiter.signal.notify_one());
    }

    /// Notifies consumers and replicas of a new high watermark.
    pub(super) fn notify_of_commit(&self) {
        self.notify(false);
        for waiter in self.of(true).iter() {
            if !waiter.ignores_commits.load(Ordering::SeqCst) {
                waiter.signal.notify_one();
            }
        }
    }
}

impl Partition {
    /// Returns a number that differs after every change that a fetch may wait for. Needs no lock.
    pub(crate) fn changes(&self) -> u32 {
        self.waiters.changes.load(Ordering::SeqCst)
    }

    /// Notifies `waiter` of every change that a fetch may wait for, until it is
    /// [unsubscribed](Self::unsubscribe). Replicas are notified before records are committed.
    pub(crate) fn subscribe(&self, waiter: &Arc<Waiter>, is_replica: bool) {
        self.waiters.of(is_replica).push(waiter.clone());
    }

    pub(crate) fn unsubscribe(&self, waiter: &Arc<Waiter>, is_replica: bool) {
        self.waiters.of(is_replica).retain(|one| !Arc::ptr_eq(one, waiter));
    }

    #[cfg(test)]
    pub(crate) fn waiting(&self) -> usize {
        [false, true].map(|is_replica| self.waiters.of(is_replica).len()).iter().sum()
    }
}
