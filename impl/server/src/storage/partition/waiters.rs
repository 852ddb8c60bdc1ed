//! The fetches that wait for changes of a partition.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::Partition;

/// The waiting fetches. They have their own locks, because a finished fetch removes itself and must
/// not wait for a disk, as users of the state may.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    /// Notified when more records are visible to consumers.
    consumers: Mutex<Vec<Arc<Notify>>>,
    /// Notified when the log has grown.
    replicas: Mutex<Vec<Arc<Notify>>>,
}

impl Waiters {
    fn of(&self, is_replica: bool) -> MutexGuard<'_, Vec<Arc<Notify>>> {
        let waiters = if is_replica { &self.replicas } else { &self.consumers };
        waiters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn notify(&self, is_replica: bool) {
        self.of(is_replica).iter().for_each(|waiter| waiter.notify_one());
    }
}

impl Partition {
    /// Notifies `waiter` of every change that a fetch may wait for, until it is
    /// [unsubscribed](Self::unsubscribe). Replicas are notified before records are committed.
    pub(crate) fn subscribe(&self, waiter: &Arc<Notify>, is_replica: bool) {
        self.waiters.of(is_replica).push(waiter.clone());
    }

    pub(crate) fn unsubscribe(&self, waiter: &Arc<Notify>, is_replica: bool) {
        self.waiters.of(is_replica).retain(|one| !Arc::ptr_eq(one, waiter));
    }

    #[cfg(test)]
    pub(crate) fn waiting(&self) -> usize {
        [false, true].map(|is_replica| self.waiters.of(is_replica).len()).iter().sum()
    }
}
