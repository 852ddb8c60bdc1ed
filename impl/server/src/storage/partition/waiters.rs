//! The fetch sessions and tasks that wait for changes of a partition.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex};

use kraftig_host::sync::lock;
use kraftig_spec::fetch_session::{Change, Subscriber, has_missed};
use tokio::sync::Notify;

use super::Partition;

/// A task that waits for the changes that concern a consumer.
#[derive(Debug, Default)]
pub(crate) struct Waiter {
    /// Notified when one of its partitions has changed.
    pub(crate) signal: Notify,
    /// Whether it is a `DeleteRecords`, and is also notified when other replicas are in sync or
    /// alive.
    pub(crate) is_deletion: bool,
}

/// The part of a fetch session that its partitions see.
#[derive(Debug, Default)]
pub(crate) struct SessionLink {
    is_follower: bool,
    /// See [`Subscriber::Follower`].
    ignores_commits: AtomicBool,
    /// The time of the last fetch of a follower.
    fetched_at_ms: AtomicI64,
    /// The places of the partitions that have notified it. A place has one subscription at most,
    /// which limits their number.
    changed: Mutex<Vec<u32>>,
    signal: Notify,
}

impl SessionLink {
    pub(crate) fn new(is_follower: bool) -> Arc<Self> {
        Arc::new(Self { is_follower, ..Self::default() })
    }

    pub(crate) fn set_ignores_commits(&self, ignores_commits: bool) {
        self.ignores_commits.store(ignores_commits, Ordering::SeqCst);
    }

    pub(crate) fn set_fetched_at(&self, now_ms: i64) {
        self.fetched_at_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(super) fn fetched_at_ms(&self) -> i64 {
        self.fetched_at_ms.load(Ordering::Relaxed)
    }

    /// Removes and returns the notifications.
    pub(crate) fn take_changed(&self) -> Vec<u32> {
        std::mem::take(&mut *lock(&self.changed))
    }

    /// Waits until there is a notification.
    pub(crate) async fn changed(&self) {
        // Created before the check, so that no change is missed.
        let signal = self.signal.notified();
        if lock(&self.changed).is_empty() {
            signal.await;
        }
    }

    fn notify(&self, place: u32) {
        lock(&self.changed).push(place);
        // A request that another one has overtaken may still wait.
        self.signal.notify_waiters();
    }

    fn subscriber(&self) -> Subscriber {
        let ignores_commits = self.ignores_commits.load(Ordering::SeqCst);
        if self.is_follower {
            Subscriber::Follower { ignores_commits }
        } else {
            Subscriber::Consumer
        }
    }
}

#[derive(Debug)]
pub(super) enum Subscription {
    /// It lasts until the task unsubscribes.
    Task(Arc<Waiter>),
    /// It ends with its first notification. The number is the partition's place in the session.
    Session(Arc<SessionLink>, u32),
}

impl Subscription {
    /// Returns the place if this is a subscription of `session`.
    fn place_in(&self, session: &Arc<SessionLink>) -> Option<u32> {
        match self {
            Self::Session(link, place) if Arc::ptr_eq(link, session) => Some(*place),
            _ => None,
        }
    }

    /// Notifies the subscriber if the change concerns it. Returns whether the subscription lasts.
    fn notify(&self, change: Change) -> bool {
        match self {
            Self::Task(task) if change.concerns(Subscriber::Consumer) => task.signal.notify_one(),
            Self::Session(link, place) if change.concerns(link.subscriber()) => {
                link.notify(*place);
                return false;
            }
            _ => {}
        }
        true
    }
}

/// The subscriptions of a partition. Those of two followers need no allocation.
#[derive(Debug)]
pub(super) enum Waiters {
    Few([Option<Subscription>; 2]),
    Many(Vec<Subscription>),
}

impl Default for Waiters {
    fn default() -> Self {
        Self::Few([None, None])
    }
}

impl Waiters {
    fn add(&mut self, new: Subscription) {
        match self {
            Self::Few([free @ None, _] | [_, free @ None]) => *free = Some(new),
            Self::Few(few) => {
                let all = few.iter_mut().filter_map(Option::take).chain([new]).collect();
                *self = Self::Many(all);
            }
            Self::Many(many) => many.push(new),
        }
    }

    fn retain(&mut self, mut lasts: impl FnMut(&Subscription) -> bool) {
        match self {
            Self::Few(few) => {
                for slot in few {
                    slot.take_if(|one| !lasts(one));
                }
            }
            Self::Many(many) => many.retain(lasts),
        }
    }

    fn iter(&self) -> impl Iterator<Item = &Subscription> {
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

    /// Notifies `waiter` of changes, until it is [unsubscribed](Self::unsubscribe).
    pub(crate) fn subscribe(&self, waiter: &Arc<Waiter>) {
        lock(&self.waiters).add(Subscription::Task(waiter.clone()));
    }

    pub(crate) fn unsubscribe(&self, waiter: &Arc<Waiter>) {
        lock(&self.waiters)
            .retain(|one| !matches!(one, Subscription::Task(task) if Arc::ptr_eq(task, waiter)));
    }

    /// Notifies a session once, of the first change after its read. At that time,
    /// [`changes`](Self::changes) was `at_read`.
    pub(crate) fn subscribe_session(&self, session: &Arc<SessionLink>, place: u32, at_read: u32) {
        let mut waiters = lock(&self.waiters);
        if has_missed(at_read, self.changes()) {
            session.notify(place);
        } else {
            waiters.add(Subscription::Session(session.clone(), place));
        }
    }

    /// Ends the subscription of a session. Returns its place, unless it has been notified.
    pub(crate) fn unsubscribe_session(&self, session: &Arc<SessionLink>) -> Option<u32> {
        let mut found = None;
        lock(&self.waiters).retain(|one| {
            let place = one.place_in(session);
            found = found.or(place);
            place.is_none()
        });
        found
    }

    /// Notifies one session.
    pub(super) fn wake_session(&self, session: &Arc<SessionLink>) {
        self.changes.fetch_add(1, Ordering::SeqCst);
        lock(&self.waiters)
            .retain(|one| one.place_in(session).is_none() || one.notify(Change::Other));
    }

    /// Notifies all waiters. No fetch reads an idle partition, so each change of what a read
    /// returns needs a notification.
    pub(crate) fn wake(&self) {
        self.notify(Change::Other);
    }

    pub(super) fn notify(&self, change: Change) {
        self.changes.fetch_add(1, Ordering::SeqCst);
        lock(&self.waiters).retain(|one| one.notify(change));
    }

    /// Notifies deletions that they may have to wait for other replicas. Fetches are not affected.
    pub(super) fn notify_deletions(&self) {
        for one in lock(&self.waiters).iter() {
            if let Subscription::Task(task) = one
                && task.is_deletion
            {
                task.signal.notify_one();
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
        let all = [(); 4].map(|()| SessionLink::new(false));
        let mut waiters = Waiters::default();
        let mut expected = [false; 4];
        for index in [0, 1, 0, 2, 1, 2, 0, 1, 2, 3, 1, 0, 3, 2] {
            expected[index] = !expected[index];
            if expected[index] {
                waiters.add(Subscription::Session(all[index].clone(), 0));
            } else {
                waiters.retain(|one| one.place_in(&all[index]).is_none());
            }
            let copies = |link| waiters.iter().filter_map(|one| one.place_in(link)).count();
            assert_eq!(all.each_ref().map(copies), expected.map(usize::from));
        }
    }
}
