//! The damaged replicas of a node, and the damage that only its start or its shutdown can handle.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kraftig_log::checkpoint::{self, RECOVERY_POINT};
use kraftig_log::{Log, LogError, LostEnd};
use kraftig_spec::controller::{Image, Topic};
use kraftig_spec::types::Offset;

use super::ReplicaManager;
use super::creation::New;
use super::found::FoundIn;
use crate::storage::directories::LogDirectory;
use crate::storage::partition::Partition;
use crate::storage::shared::{Contained, DamageCounters, Dropped, Key, is_damaged};
use crate::storage::upkeep::containment::decide_all;

impl ReplicaManager {
    /// Returns the replicas with holes, a lost end, or missing producers.
    pub(crate) fn damaged(&self) -> Vec<Arc<Partition>> {
        self.hosted_partitions(self.cluster.damages.keys(|one| is_damaged(one.condition)))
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
        let all = self.cluster.damages.set_aside().into_iter();
        all.filter_map(|(key, bytes)| Some((self.hosted(key.0, key.1)?, bytes))).collect()
    }

    /// Returns the replicas that have given up records since the start, with their offsets.
    pub(crate) fn given_up(&self) -> Vec<(Arc<Partition>, Vec<Range<i64>>)> {
        let all = self.cluster.damages.given_up().into_iter().filter_map(|(key, holes)| {
            let offsets = holes.ranges().iter().map(|hole| hole.start.0..hole.end.0).collect();
            Some((self.hosted(key.0, key.1)?, offsets))
        });
        all.collect()
    }

    /// Returns what elections have cost the replicas since the start.
    pub(crate) fn dropped(&self) -> Vec<Dropped> {
        let image = self.cluster.damages.image.load();
        // An unused replica is deleted without a notice.
        let all = self.cluster.damages.dropped().into_iter();
        all.filter(|(key, _)| image.topics.contains_key(&key.0)).map(|(_, it)| it).collect()
    }

    /// Notes that this broker leads a partition after an unclean election. Must precede its first
    /// append as the leader.
    pub(super) fn note_unclean_leader(&self, topic: &Topic, index: i32) {
        let start = self.hosted(topic.id, index).and_then(|it| it.end_offset()).unwrap_or(0);
        tracing::warn!(
            "This broker leads {}-{index} after an unclean election. Acknowledged records from \
             offset {start} on may be lost",
            topic.name
        );
        let dropped = Dropped { topic: Arc::from(&*topic.name), index, start, end: None };
        self.cluster.damages.note_dropped((topic.id, index), dropped);
    }

    /// Whether a replica resigns, or has resigned.
    pub(crate) fn resigns(&self) -> bool {
        !self.cluster.damages.keys(|one| one.verdict.is_some_and(|it| it.resigns)).is_empty()
    }

    /// Marks the replicas that a start creates without records, although they had some and the
    /// controller counts them as complete. Their logs have lost their topic ids, or belong to an
    /// earlier topic. Must run before the checkpoints forget those logs.
    pub(super) fn mark_emptied(&self, to_make: &mut [New<'_>]) {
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

    /// Returns the partitions whose only replica is in none of the log directories, with the
    /// offsets that it had. Must run before the first image takes replicas from `found`.
    pub(super) fn removed_only_replicas(
        &self,
        found: &[FoundIn],
        image: &Image,
    ) -> Vec<(Key, Range<i64>)> {
        // An offline directory may have any replica.
        if self.directories.iter().any(|directory| directory.is_offline()) {
            return Vec::new();
        }
        let removed = found.iter().flat_map(|it| &it.removed);
        let lost = removed.filter_map(|((name, index), offsets)| {
            let topic = image.topic(name)?;
            let (key, partition) = ((topic.id, *index), topic.partitions.get(index)?);
            let is_lost = partition.replicas == [self.node_id]
                && !offsets.is_empty()
                && !found.iter().any(|it| it.has(name, *index))
                && self.needed_strays(key, partition).is_empty();
            is_lost.then(|| (key, offsets.clone()))
        });
        lost.collect()
    }

    /// Reports the records of [removed replicas](Self::removed_only_replicas) as lost.
    pub(super) fn give_up_removed(&self, removed: Vec<(Key, Range<i64>)>) {
        for ((topic, index), offsets) in removed {
            // Losses are not reported for a partition that is still unused.
            let Ok(partition) = self.create_on_first_use(topic, index) else { continue };
            tracing::error!(
                "Gave up offsets {} to {} of {}-{index}: its directory was removed or emptied, and \
                 there is no other replica. It starts again at offset 0",
                offsets.start,
                offsets.end - 1,
                partition.topic
            );
            self.cluster.damages.note_given_up(partition.key(), offsets);
        }
    }

    /// Turns the lost end of a partition's only replica into a hole. No leader could restore it,
    /// and clients may have read other records at its offsets.
    pub(super) fn skip_lost_end(
        &self,
        key: Key,
        log: &mut Log,
        high_watermark: i64,
        now: i64,
    ) -> Result<(), LogError> {
        let end = log.end_offset();
        // If holes wait for an operator, each power loss would stop the readers.
        let unflushed = LostEnd::of_only_replica(Offset(end), Offset(high_watermark))
            .filter(|_| self.cluster.skips_missing);
        let stored = log.condition().lost_end;
        let Some(lost) = unflushed.map(|lost| lost.and(stored)).or(stored) else { return Ok(()) };
        let skipped = log.set_lost_end(Some(lost)).and_then(|()| log.skip_lost_end(now));
        tracing::error!(
            "{} has lost the records from offset {end} on, and there is no other replica. It \
             continues at offset {}",
            log.directory().display(),
            log.end_offset()
        );
        // A hole is counted when the partition is created.
        let is_uncounted = log.holes().is_empty();
        self.damage_counters().noticed.fetch_add(is_uncounted.into(), Ordering::Relaxed);
        if log.condition().lost_end.is_none() && lost.is_short(Offset(log.end_offset())) {
            // A full disk has stored neither a hole nor the lost end, so no repair reports them.
            self.cluster.damages.note_given_up(key, end..lost.committed.0);
        }
        skipped
    }

    /// Decides about the damaged replicas after all replicas have received `image`. It has
    /// `shown_lost` in the directory `LOST`: a late copy of an assignment may affect an intact one.
    pub(super) fn contain_in(&self, image: &Image, shown_lost: &[Arc<Partition>]) {
        self.cluster.damages.image.store(Arc::new(image.clone()));
        for partition in shown_lost {
            partition.decide_containment();
        }
        decide_all(self, &self.cluster);
    }

    /// Ends the decisions at a shutdown. The next start would take an emptied replica that has not
    /// resigned for a complete one, so the shutdown does not count as clean then.
    pub(super) fn close_containment(&self) {
        let damages = &self.cluster.damages;
        damages.more.notify_one();
        let is_pending = |one: &Contained| {
            one.is_emptied && one.verdict.is_none_or(|verdict| verdict.is_withheld)
        };
        if !damages.keys(is_pending).is_empty() {
            self.directories.iter().for_each(|directory| directory.set_in_doubt(true));
        }
    }
}
