//! The [damaged](kraftig_spec::repair) replicas of a node. Their state is stored here and not in
//! the partitions, so that an intact replica needs no memory for it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use arc_swap::ArcSwap;
use kraftig_host::sync::lock;
use kraftig_spec::controller::Image;
use kraftig_spec::repair::{Condition, Containment, Holes, Verdict};
use kraftig_spec::types::Offset;
use tokio::sync::Notify;

use super::cluster::Key;

/// The totals since the start of the node.
#[derive(Debug, Default)]
pub(crate) struct DamageCounters {
    /// Holes and lost ends, including those that the start has found.
    pub(crate) noticed: AtomicU64,
    /// Wrong files that were derived from the segments again.
    pub(crate) rebuilt_files: AtomicU64,
    pub(crate) scrubbed_bytes: AtomicU64,
    /// Committed offsets that followers have set aside, because their leaders lacked them.
    pub(crate) cut_offsets: AtomicU64,
    pub(crate) repairs: AtomicU64,
    pub(crate) repaired_bytes: AtomicU64,
    pub(crate) given_up_offsets: AtomicU64,
}

/// The damage of a replica.
#[derive(Clone, Debug)]
pub(crate) struct Damage {
    pub(crate) holes: Vec<Range<i64>>,
    /// The committed offsets after the end of the log, if there are any.
    pub(crate) lost_end: Option<Range<i64>>,
    pub(crate) is_withheld: bool,
    /// Whether all other replicas have been tried as donors.
    pub(crate) lacks_donor: bool,
}

/// The records at the end of a partition that its leader lacks.
#[derive(Clone, Debug)]
pub(crate) struct Dropped {
    pub(crate) topic: Arc<str>,
    pub(crate) index: i32,
    pub(crate) start: i64,
    /// The high watermark of the follower that has cut them. The leader does not know it.
    pub(crate) end: Option<i64>,
}

/// The state of a replica from its first damage until the metadata has it in its directory again.
#[derive(Clone, Debug, Default)]
pub(in crate::storage) struct Contained {
    pub(in crate::storage) containment: Containment,
    /// The result of the last decision.
    pub(in crate::storage) verdict: Option<Verdict>,
    /// The holes at the last decision.
    pub(in crate::storage) holes: Holes,
    /// The condition of the log at the last decision.
    pub(in crate::storage) condition: Condition,
    /// The time of the last assignment, by [`Cluster::clock`](super::Cluster::clock).
    pub(in crate::storage) reported_at_ms: Option<i64>,
    /// Whether the log was created in place of one with records. No file shows that loss.
    pub(in crate::storage) is_emptied: bool,
    /// Whether damage is among the causes, and not only a full disk.
    pub(in crate::storage) was_damaged: bool,
}

/// The registry. Its locks are acquired after that of a partition, and an entry is changed only
/// under the lock of its partition.
#[derive(Debug, Default)]
pub(in crate::storage) struct Damages {
    pub(in crate::storage) counters: DamageCounters,
    /// The last image that all replicas have received. A replica with older metadata than its
    /// decision could begin to lead a former epoch.
    pub(in crate::storage) image: ArcSwap<Image>,
    /// Notified when the damage of a log has changed.
    pub(in crate::storage) changed: Notify,
    contained: Mutex<BTreeMap<Key, Contained>>,
    /// Notified when `contained` gets an entry, and when the manager closes.
    pub(in crate::storage) more: Notify,
    /// The size in bytes of the records that each replica has set aside.
    set_aside: Mutex<BTreeMap<Key, u64>>,
    /// The offsets that each replica has given up since the start.
    given_up: Mutex<BTreeMap<Key, Holes>>,
    /// The last such records of each replica since the start.
    dropped: Mutex<BTreeMap<Key, Dropped>>,
}

impl Damages {
    pub(in crate::storage) fn get(&self, key: Key) -> Option<Contained> {
        lock(&self.contained).get(&key).cloned()
    }

    pub(in crate::storage) fn insert(&self, key: Key, contained: Contained) {
        if lock(&self.contained).insert(key, contained).is_none() {
            self.more.notify_one();
        }
    }

    pub(in crate::storage) fn remove(&self, key: Key) {
        lock(&self.contained).remove(&key);
    }

    pub(in crate::storage) fn note_set_aside(&self, key: Key, bytes: u64) {
        let mut set_aside = lock(&self.set_aside);
        if bytes == 0 {
            set_aside.remove(&key);
        } else {
            set_aside.insert(key, bytes);
        }
    }

    pub(in crate::storage) fn note_given_up(&self, key: Key, offsets: Range<i64>) {
        let count = offsets.end.abs_diff(offsets.start);
        self.counters.given_up_offsets.fetch_add(count, Ordering::Relaxed);
        let offsets = Offset(offsets.start)..Offset(offsets.end);
        lock(&self.given_up).entry(key).or_default().insert(offsets);
    }

    /// Notes that a replica can read these offsets, which it may have given up before.
    pub(in crate::storage) fn note_intact(&self, key: Key, offsets: &Range<Offset>) {
        let mut all = lock(&self.given_up);
        if let Some(given_up) = all.get_mut(&key) {
            given_up.remove(offsets);
            if given_up.is_empty() {
                all.remove(&key);
            }
        }
    }

    pub(in crate::storage) fn given_up(&self) -> BTreeMap<Key, Holes> {
        lock(&self.given_up).clone()
    }

    pub(in crate::storage) fn note_dropped(&self, key: Key, dropped: Dropped) {
        lock(&self.dropped).insert(key, dropped);
    }

    pub(in crate::storage) fn dropped(&self) -> BTreeMap<Key, Dropped> {
        lock(&self.dropped).clone()
    }

    /// Removes the entries of a deleted replica.
    pub(in crate::storage) fn forget(&self, key: Key) {
        self.remove(key);
        self.note_set_aside(key, 0);
        lock(&self.given_up).remove(&key);
        lock(&self.dropped).remove(&key);
    }

    /// Returns the replicas whose state is `selected`.
    pub(in crate::storage) fn keys(&self, selected: impl Fn(&Contained) -> bool) -> BTreeSet<Key> {
        lock(&self.contained).iter().filter(|(_, one)| selected(one)).map(|(key, _)| *key).collect()
    }

    pub(in crate::storage) fn set_aside(&self) -> BTreeMap<Key, u64> {
        lock(&self.set_aside).clone()
    }
}

pub(in crate::storage) fn is_damaged(log: Condition) -> bool {
    log.has_holes || log.lacks_producers || log.lost_end.is_some()
}
