//! The cache of fetch sessions and its eviction policy (KIP-227).

use std::collections::BTreeSet;

use kraftig_host::hash::HashMap;

/// A session that was not used for this time is evicted first. The session of a consumer never
/// replaces a younger one.
const EVICTION_MS: i64 = 120_000;

/// A cache that limits the number and the total size of sessions. Times are in ms since an
/// arbitrary start.
#[derive(Debug)]
pub(super) struct Cache<T> {
    /// `max.incremental.fetch.session.cache.slots`.
    slots: usize,
    /// Maximum memory of all sessions.
    max_memory: usize,
    memory: usize,
    sessions: HashMap<i32, Kept<T>>,
    /// The sessions by the time of their last use.
    used: BTreeSet<(i64, i32)>,
    /// Sessions that any session may replace.
    replaceable: BTreeSet<Worth>,
    /// Sessions that the session of a replica may replace.
    replaceable_by_replicas: BTreeSet<Worth>,
    /// The sessions that an insertion has evicted, for its caller to drop.
    pub(super) evicted: Vec<T>,
}

/// The size of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Size {
    /// The number of partitions. Sessions with more partitions take precedence.
    pub(super) partitions: usize,
    /// The memory of the session, as a number of partitions.
    pub(super) memory: usize,
}

/// Whether the session is that of a replica, its number of partitions, and its id. The lowest one
/// is evicted first.
type Worth = (bool, usize, i32);

#[derive(Debug)]
struct Kept<T> {
    session: T,
    of_replica: bool,
    size: Size,
    created: i64,
    used: i64,
}

impl<T> Cache<T> {
    pub(super) fn new(slots: usize, max_memory: usize) -> Self {
        Self {
            slots,
            max_memory,
            memory: 0,
            sessions: HashMap::default(),
            used: BTreeSet::new(),
            replaceable: BTreeSet::new(),
            replaceable_by_replicas: BTreeSet::new(),
            evicted: Vec::new(),
        }
    }

    pub(super) fn get(&self, id: i32) -> Option<&T> {
        self.sessions.get(&id).map(|kept| &kept.session)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &T> {
        self.sessions.values().map(|kept| &kept.session)
    }

    /// Adds a session under the first unused one of `ids`, and evicts others if necessary. `None`
    /// if all others take precedence.
    pub(super) fn insert(
        &mut self,
        session: T,
        size: Size,
        of_replica: bool,
        now: i64,
        mut ids: impl Iterator<Item = i32>,
    ) -> Option<i32> {
        if size.memory > self.max_memory {
            return None;
        }
        while self.sessions.len() >= self.slots || self.memory + size.memory > self.max_memory {
            let least = self.least(size.partitions, of_replica, now)?;
            let evicted = self.remove(least);
            self.evicted.extend(evicted);
        }
        let id = ids.find(|id| *id > 0 && !self.sessions.contains_key(id))?;
        self.put(id, Kept { session, of_replica, size, created: now, used: now });
        Some(id)
    }

    /// Returns the session to evict for a new one.
    fn least(&self, partitions: usize, of_replica: bool, now: i64) -> Option<i32> {
        let (used, id) = self.used.first()?;
        if now - used > EVICTION_MS {
            return Some(*id);
        }
        let replaceable =
            if of_replica { &self.replaceable_by_replicas } else { &self.replaceable };
        replaceable
            .first()
            .filter(|worth| **worth < (of_replica, partitions, 0))
            .map(|(.., id)| *id)
    }

    /// Updates the size and the time of last use of a session. Returns `false` if it was evicted
    /// before, or is now too large and was removed.
    pub(super) fn touch(&mut self, id: i32, size: Size, now: i64) -> bool {
        let Some(kept) = self.take(id) else {
            return false;
        };
        let fits = self.memory + size.memory <= self.max_memory;
        if fits {
            self.put(id, Kept { size, used: now, ..kept });
        }
        fits
    }

    pub(super) fn remove(&mut self, id: i32) -> Option<T> {
        self.take(id).map(|kept| kept.session)
    }

    fn put(&mut self, id: i32, kept: Kept<T>) {
        let worth = (kept.of_replica, kept.size.partitions, id);
        let is_old = kept.used - kept.created > EVICTION_MS;
        if is_old {
            self.replaceable.insert(worth);
        }
        if is_old || !kept.of_replica {
            self.replaceable_by_replicas.insert(worth);
        }
        self.used.insert((kept.used, id));
        self.memory += kept.size.memory;
        self.sessions.insert(id, kept);
    }

    fn take(&mut self, id: i32) -> Option<Kept<T>> {
        let kept = self.sessions.remove(&id)?;
        let worth = (kept.of_replica, kept.size.partitions, id);
        self.replaceable.remove(&worth);
        self.replaceable_by_replicas.remove(&worth);
        self.used.remove(&(kept.used, id));
        self.memory -= kept.size.memory;
        Some(kept)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_SIZE: usize = 100;

    /// Returns the ids of the cached sessions.
    fn kept(cache: &Cache<()>) -> Vec<i32> {
        let mut ids: Vec<_> = cache.sessions.keys().copied().collect();
        ids.sort_unstable();
        assert!(cache.memory <= MAX_SIZE && ids.len() <= cache.slots);
        assert_eq!(cache.used.len(), ids.len());
        ids
    }

    /// Returns the size of a session without topic names.
    fn of(partitions: usize) -> Size {
        Size { partitions, memory: partitions }
    }

    fn insert(cache: &mut Cache<()>, size: usize, of_replica: bool, now: i64) -> Option<i32> {
        cache.insert((), of(size), of_replica, now, 1..)
    }

    #[test]
    fn a_larger_session_replaces_one_that_is_not_young() {
        let mut cache = Cache::new(2, MAX_SIZE);
        assert_eq!(insert(&mut cache, 3, false, 0), Some(1));
        assert_eq!(insert(&mut cache, 2, false, 0), Some(2));
        assert_eq!(insert(&mut cache, 9, false, 1), None, "both are young");
        let later = EVICTION_MS + 1;
        assert!(cache.touch(1, of(3), later) && cache.touch(2, of(2), later));
        assert_eq!(insert(&mut cache, 2, false, later), None, "none is smaller");
        assert_eq!(insert(&mut cache, 3, false, later), Some(2));
        assert_eq!(insert(&mut cache, 3, false, later), None);
        assert_eq!(kept(&cache), [1, 2]);
    }

    #[test]
    fn an_unused_session_is_evicted_first() {
        let mut cache = Cache::new(2, MAX_SIZE);
        insert(&mut cache, 9, false, 0);
        insert(&mut cache, 1, false, 0);
        assert!(cache.touch(2, of(1), EVICTION_MS));
        assert_eq!(insert(&mut cache, 1, false, EVICTION_MS), None);
        assert_eq!(insert(&mut cache, 1, false, EVICTION_MS + 1), Some(1));
        assert_eq!(kept(&cache), [1, 2]);
    }

    #[test]
    fn sessions_of_replicas_take_precedence() {
        let mut cache = Cache::new(2, MAX_SIZE);
        insert(&mut cache, 9, false, 0);
        insert(&mut cache, 8, false, 0);
        assert_eq!(insert(&mut cache, 1, true, 0), Some(2));
        assert_eq!(insert(&mut cache, 1, true, 0), Some(1));
        assert_eq!(insert(&mut cache, 9, true, 0), None, "both are young");
        let later = EVICTION_MS + 1;
        assert!(cache.touch(1, of(1), later) && cache.touch(2, of(1), later));
        assert_eq!(insert(&mut cache, 9, false, later), None, "no consumer's is worth more");
        assert_eq!(insert(&mut cache, 2, true, later), Some(1));
    }

    #[test]
    fn the_total_size_of_sessions_is_limited() {
        let mut cache = Cache::new(9, MAX_SIZE);
        assert_eq!(insert(&mut cache, MAX_SIZE + 1, true, 0), None);
        assert_eq!(insert(&mut cache, 60, false, 0), Some(1));
        assert_eq!(insert(&mut cache, 41, false, 0), None);
        assert_eq!(insert(&mut cache, 40, false, 0), Some(2));
        assert!(cache.touch(2, of(30), 0));
        assert!(!cache.touch(1, of(71), 0), "it has grown too large");
        assert_eq!(kept(&cache), [2]);
        assert!(!cache.touch(1, of(1), 0));
        cache.remove(2);
        assert_eq!((kept(&cache), cache.memory), (vec![], 0));
        assert_eq!(insert(&mut Cache::new(0, MAX_SIZE), 0, false, 0), None);
    }

    #[test]
    fn ids_are_positive_and_used_once() {
        let mut cache = Cache::new(9, MAX_SIZE);
        let ids = [-1, 0, 5, 5, 7];
        assert_eq!(cache.insert((), of(1), false, 0, ids.into_iter()), Some(5));
        assert_eq!(cache.insert((), of(1), false, 0, ids.into_iter()), Some(7));
    }
}
