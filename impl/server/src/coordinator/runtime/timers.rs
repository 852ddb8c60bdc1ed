//! The timers of a task.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hash::Hash;

use kraftig_host::hash::HashMap;

/// Timers that are usually reset before they expire. A heartbeat only updates the entry in the map.
/// The queue has one entry for each timer, which is moved to the current expiry time when the old
/// one is reached.
#[derive(Debug)]
pub(crate) struct Timers<K> {
    due: HashMap<K, Due>,
    queue: BinaryHeap<Reverse<(i64, K)>>,
}

impl<K: Ord> Default for Timers<K> {
    fn default() -> Self {
        Self { due: HashMap::default(), queue: BinaryHeap::new() }
    }
}

#[derive(Clone, Copy, Debug)]
struct Due {
    at: i64,
    /// The time of its entry in the queue.
    queued: i64,
}

impl<K: Clone + Eq + Hash + Ord> Timers<K> {
    /// Sets or resets a timer. Times are in milliseconds of a monotonic clock.
    pub(super) fn set(&mut self, key: K, at: i64) {
        if let Some(due) = self.due.get_mut(&key) {
            due.at = at;
            if due.queued <= at {
                return;
            }
        }
        self.due.insert(key.clone(), Due { at, queued: at });
        self.queue.push(Reverse((at, key)));
        self.tidy();
    }

    /// Cancels a timer.
    pub(crate) fn cancel(&mut self, key: &K) {
        if self.due.remove(key).is_some() {
            self.tidy();
        }
    }

    /// Extends all timers by this time.
    pub(crate) fn extend_all(&mut self, ms: i64) {
        for due in self.due.values_mut() {
            due.at = due.at.saturating_add(ms);
        }
    }

    /// Removes outdated queue entries when they outnumber the others.
    fn tidy(&mut self) {
        if self.queue.len() > 2 * self.due.len() + 64 {
            let due = &self.due;
            self.queue.retain(|Reverse((at, key))| is_current(due, key, *at));
        }
    }

    /// Returns when to call `fired` next.
    pub(super) fn next(&self) -> Option<i64> {
        self.queue.peek().map(|Reverse((at, _))| *at)
    }

    /// Removes and returns an expired timer.
    pub(super) fn fired(&mut self, now: i64) -> Option<K> {
        while self.next().is_some_and(|at| at <= now) {
            let Some(Reverse((at, key))) = self.queue.pop() else { break };
            let Some(due) = self.due.get_mut(&key).filter(|due| due.queued == at) else {
                continue;
            };
            if due.at <= now {
                self.due.remove(&key);
                return Some(key);
            }
            due.queued = due.at;
            let at = due.at;
            self.queue.push(Reverse((at, key)));
        }
        None
    }
}

fn is_current<K: Eq + Hash>(due: &HashMap<K, Due>, key: &K, at: i64) -> bool {
    due.get(key).is_some_and(|due| due.queued == at)
}

#[cfg(test)]
mod tests {
    use kraftig_spec::group::Timer;

    use super::*;

    fn fired(timers: &mut Timers<Timer>, now: i64) -> Vec<Timer> {
        std::iter::from_fn(|| timers.fired(now)).collect()
    }

    #[test]
    fn a_timer_fires_once_and_at_the_time_that_was_set_last() {
        let mut timers = Timers::default();
        timers.set(Timer::Join, 10);
        timers.set(Timer::Sync, 20);
        timers.set(Timer::Join, 30);
        assert_eq!(fired(&mut timers, 10), []);
        assert_eq!(fired(&mut timers, 29), [Timer::Sync]);
        timers.set(Timer::Join, 25);
        assert_eq!(fired(&mut timers, 29), [Timer::Join]);
        assert_eq!(fired(&mut timers, 100), []);
        assert_eq!(timers.next(), None);
    }

    #[test]
    fn timers_are_put_off_together() {
        let mut timers = Timers::default();
        timers.set(Timer::Join, 10);
        timers.set(Timer::Sync, 20);
        timers.extend_all(100);
        assert_eq!(fired(&mut timers, 109), []);
        assert_eq!(fired(&mut timers, 119), [Timer::Join]);
        assert_eq!(fired(&mut timers, 120), [Timer::Sync]);
    }

    #[test]
    fn heartbeats_and_short_lives_leave_nothing_behind() {
        let mut timers = Timers::default();
        let session = || Timer::Session("m".into());
        for now in 0..10_000 {
            timers.set(session(), now + 45);
            assert_eq!(fired(&mut timers, now), []);
        }
        assert_eq!(timers.queue.len(), 1);
        for at in (0..10_000).rev() {
            timers.set(Timer::Join, at);
            timers.cancel(&Timer::Join);
        }
        assert!(timers.queue.len() < 100, "{}", timers.queue.len());
        assert_eq!(fired(&mut timers, 100_000), [session()]);
    }
}
