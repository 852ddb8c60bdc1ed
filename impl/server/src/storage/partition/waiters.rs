//! The fetches that wait for changes of a partition.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use kraftig_host::sync::lock;
use tokio::sync::Notify;

use super::Partition;

/// A request that waits for changes of partitions, usually a fetch.
#[derive(Debug, Default)]
pub(crate) struct Waiter {
    /// Notified when one of its partitions has changed.
    pub(crate) signal: Notify,
    /// Whether it is notified when the log has grown, before the records are committed.
    pub(crate) is_replica: bool,
    /// Whether it is a `DeleteRecords`, and is also notified when other replicas are in sync or
    /// alive.
    pub(crate) is_deletion: bool,
    /// Whether it is not notified of a new high watermark, because it checks its partitions soon.
    pub(crate) ignores_commits: AtomicBool,
}

/// The waiters of a partition. The fetches of two followers need no allocation.
#[derive(Debug)]
pub(super) enum Waiters {
    Few([Option<Arc<Waiter>>; 2]),
    Many(Vec<Arc<Waiter>>),
}

impl Default for Waiters {
    fn default() -> Self {
        Self::Few([None, None])
    }
}

impl Waiters {
    fn add(&mut self, waiter: Arc<Waiter>) {
        match self {
            Self::Few([free @ None, _] | [_, free @ None]) => *free = Some(waiter),
            Self::Few(few) => {
                let all = few.iter_mut().filter_map(Option::take).chain([waiter]).collect();
                *self = Self::Many(all);
            }
            Self::Many(many) => many.push(waiter),
        }
    }

    fn remove(&mut self, waiter: &Arc<Waiter>) {
        match self {
            Self::Few(few) => {
                for slot in few {
                    slot.take_if(|one| Arc::ptr_eq(one, waiter));
                }
            }
            Self::Many(many) => many.retain(|one| !Arc::ptr_eq(one, waiter)),
        }
    }

    fn iter(&self) -> impl Iterator<Item = &Arc<Waiter>> {
        let (few, many) = match self {
            Self::Few(few) => (few.as_slice(), [].as_slice()),
            Self::Many(many) => ([].as_slice(), many.as_slice()),
        };
        few.iter().flatten().chain(many)
    }
}

impl Partition {
    /// Returns a number that differs after every change that a fetch may wait for. Needs no lock.
    pub(crate) fn changes(&self) -> u32 {
        self.changes.load(Ordering::SeqCst)
    }

    /// Notifies `waiter` of every change that a fetch may wait for, until it is
    /// [unsubscribed](Self::unsubscribe).
    pub(crate) fn subscribe(&self, waiter: &Arc<Waiter>) {
        lock(&self.waiters).add(waiter.clone());
    }

    pub(crate) fn unsubscribe(&self, waiter: &Arc<Waiter>) {
        lock(&self.waiters).remove(waiter);
    }

    /// Notifies all waiters.
    pub(crate) fn wake(&self) {
        self.notify(|_| true);
    }

    /// Notifies replicas that the log has grown.
    pub(super) fn notify_of_append(&self) {
        self.notify(|waiter| waiter.is_replica);
    }

    /// Notifies consumers and replicas of a new high watermark.
    pub(super) fn notify_of_commit(&self) {
        self.notify(|waiter| !(waiter.is_replica && waiter.ignores_commits.load(Ordering::SeqCst)));
    }

    /// Notifies deletions that they may have to wait for other replicas. Fetches are not affected.
    pub(super) fn notify_deletions(&self) {
        for waiter in lock(&self.waiters).iter().filter(|waiter| waiter.is_deletion) {
            waiter.signal.notify_one();
        }
    }

    fn notify(&self, is_affected: impl Fn(&Waiter) -> bool) {
        self.changes.fetch_add(1, Ordering::SeqCst);
        for waiter in lock(&self.waiters).iter() {
            if is_affected(waiter) {
                waiter.signal.notify_one();
            }
        }
    }

    #[cfg(test)]
    pub(crate) fn waiting(&self) -> usize {
        lock(&self.waiters).iter().count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiters_are_added_and_removed_in_any_order() {
        let all = [(); 4].map(|()| Arc::new(Waiter::default()));
        let mut waiters = Waiters::default();
        let mut expected = [false; 4];
        for index in [0, 1, 0, 2, 1, 2, 0, 1, 2, 3, 1, 0, 3, 2] {
            expected[index] = !expected[index];
            if expected[index] {
                waiters.add(all[index].clone());
            } else {
                waiters.remove(&all[index]);
            }
            let copies = |one| waiters.iter().filter(|other| Arc::ptr_eq(one, other)).count();
            assert_eq!(all.each_ref().map(copies), expected.map(usize::from));
        }
    }
}
