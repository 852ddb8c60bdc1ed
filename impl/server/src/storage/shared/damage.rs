//! The [damaged](kraftig_spec::repair) replicas of a node. Their state is stored here and not in
//! [`Partition`], so that an intact replica needs no memory for it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use kraftig_host::sync::lock;
use kraftig_host::task::spawn_blocking;
use kraftig_log::checkpoint::{self, RECOVERY_POINT};
use kraftig_log::{Log, LogError};
use kraftig_spec::controller::Image;
use kraftig_spec::repair::{Condition, Containment, Holes, Verdict};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::cluster::Cluster;
use super::cluster::Key;
use crate::storage::ReplicaManager;
use crate::storage::directories::directory::LogDirectory;
use crate::storage::hosting::creation::New;
use crate::storage::partition::Partition;

/// Interval of the decisions about a damaged replica. A log that grows again causes none by itself.
const DECISION_INTERVAL: Duration = Duration::from_millis(500);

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
    /// The time of the last assignment, by [`Cluster::clock`].
    pub(in crate::storage) reported_at_ms: Option<i64>,
    /// Whether the log was created in place of one with records. No file shows that loss.
    pub(in crate::storage) is_emptied: bool,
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
    more: Notify,
    /// The size in bytes of the records that each replica has set aside.
    set_aside: Mutex<BTreeMap<Key, u64>>,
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

    /// Removes the entries of a deleted replica.
    pub(in crate::storage) fn forget(&self, key: Key) {
        self.remove(key);
        self.note_set_aside(key, 0);
    }

    fn keys(&self) -> BTreeSet<Key> {
        lock(&self.contained).keys().copied().collect()
    }
}

impl ReplicaManager {
    /// Returns the replicas with holes, a lost end, or missing producers.
    pub(crate) fn damaged(&self) -> Vec<Arc<Partition>> {
        let keys = {
            let contained = lock(&self.cluster.damages.contained);
            let damaged = contained.iter().filter(|(_, one)| is_damaged(one.condition));
            damaged.map(|(key, _)| *key).collect()
        };
        self.hosted_partitions(keys)
    }

    /// Waits until the damage of a log has changed since the last call. For a single caller.
    pub(crate) async fn damage_changed(&self) {
        self.cluster.damages.changed.notified().await;
    }

    pub(crate) fn damage_counters(&self) -> &DamageCounters {
        &self.cluster.damages.counters
    }

    /// Returns the replicas that have set records aside, with the size of these in bytes.
    pub(crate) fn set_aside(&self) -> Vec<(Arc<Partition>, u64)> {
        let all = lock(&self.cluster.damages.set_aside).clone();
        let hosted =
            |((topic, index), bytes): (Key, u64)| Some((self.hosted(topic, index)?, bytes));
        all.into_iter().filter_map(hosted).collect()
    }

    /// Marks the replicas that a start creates without records, although they had some and the
    /// controller counts them as complete. Their logs have lost their topic ids, or belong to an
    /// earlier topic. Must run before the checkpoints forget those logs.
    pub(in crate::storage) fn mark_emptied(&self, to_make: &mut [New<'_>]) {
        let is_complete = |new: &&mut New<'_>| {
            let partition = new.partition;
            partition.replicas.len() > 1
                && (partition.isr.contains(&self.node_id) || partition.elr.contains(&self.node_id))
        };
        let missing = to_make.iter_mut().filter(|new| new.directory.is_none());
        let missing: Vec<_> =
            missing.filter(|new| new.strays.is_empty()).filter(is_complete).collect();
        if missing.is_empty() {
            return;
        }
        // An unreadable checkpoint was reported when the logs were opened.
        let read = |directory: &Arc<LogDirectory>| {
            checkpoint::read_offsets(&directory.path.join(RECOVERY_POINT)).unwrap_or_default()
        };
        let listed = self.directories.iter().filter(|one| !one.is_offline()).flat_map(read);
        let had_records: BTreeSet<_> =
            listed.filter(|(_, offset)| *offset > 0).map(|(name, _)| name).collect();
        for new in missing {
            new.is_emptied = had_records.contains(&(new.topic.name.to_string(), new.index));
        }
    }

    /// Turns the lost end of a partition's only replica into a hole. No leader could restore it,
    /// and clients may have read other records at its offsets.
    pub(in crate::storage) fn skip_lost_end(
        &self,
        log: &mut Log,
        now: i64,
    ) -> Result<(), LogError> {
        let end = log.end_offset();
        if log.condition().lost_end.is_none() {
            return Ok(());
        }
        log.skip_lost_end(now)?;
        tracing::error!(
            "{} has lost flushed records from offset {end} on, and there is no other replica. It \
             continues at offset {}",
            log.directory().display(),
            log.end_offset()
        );
        // A hole is counted when the partition is created.
        let is_uncounted = log.holes().is_empty();
        self.damage_counters().noticed.fetch_add(is_uncounted.into(), Ordering::Relaxed);
        Ok(())
    }

    /// Decides about the damaged replicas after all replicas have received `image`. It has
    /// `shown_lost` in the directory `LOST`: a late copy of an assignment may affect an intact one.
    pub(in crate::storage) fn contain_in(&self, image: &Image, shown_lost: &[Arc<Partition>]) {
        self.cluster.damages.image.store(Arc::new(image.clone()));
        for partition in shown_lost {
            partition.decide_containment();
        }
        self.contain_all();
    }

    fn contain_all(&self) {
        for partition in self.hosted_partitions(self.cluster.damages.keys()) {
            partition.decide_containment();
        }
    }

    /// Ends the decisions at a shutdown. The next start would take an emptied replica that has not
    /// resigned for a complete one, so the shutdown does not count as clean then.
    pub(in crate::storage) fn close_containment(&self) {
        let damages = &self.cluster.damages;
        damages.more.notify_one();
        let is_pending = |one: &Contained| {
            one.is_emptied && one.verdict.is_none_or(|verdict| verdict.is_withheld)
        };
        let has_pending = lock(&damages.contained).values().any(is_pending);
        if has_pending {
            let paths = self.directories.iter().map(|directory| directory.path.to_path_buf());
            lock(&self.unrecovered).extend(paths);
        }
    }
}

pub(in crate::storage) fn is_damaged(log: Condition) -> bool {
    log.has_holes || log.lacks_producers || log.lost_end.is_some()
}

/// Repeats the decisions while there are damaged replicas, until the manager is closed.
pub(in crate::storage) async fn keep_containing(
    manager: Weak<ReplicaManager>,
    cluster: Arc<Cluster>,
) {
    loop {
        let is_idle = lock(&cluster.damages.contained).is_empty();
        if is_idle {
            cluster.damages.more.notified().await;
        } else {
            sleep(DECISION_INTERVAL).await;
        }
        let running = manager.upgrade().filter(|it| !it.closed.load(Ordering::Acquire));
        let Some(running) = running else { return };
        // An error is a panic, which has been logged.
        let _ = spawn_blocking(move || running.contain_all()).await;
    }
}
