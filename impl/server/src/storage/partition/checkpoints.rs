//! The entries of partitions in the checkpoints of their log directory. All functions block, and
//! `false` means failure. A partition may move before the files are locked, so some compare again.

use std::sync::Arc;

use kraftig_log::Compaction;
use kraftig_log::checkpoint::{CLEANER, LOG_START, RECOVERY_POINT, REPLICATION};

use super::Partition;
use crate::storage::directories::{Entries, Kind, LogDirectory, Offsets};
use crate::threads::without_blocking_others;

/// Replaces checkpoints by the result of `partitions`: the offsets of the directory's partitions,
/// and additional recovery points. `partitions` is called under the lock of the files.
pub(in crate::storage) fn write_checkpoints(
    directory: &LogDirectory,
    kinds: &[Kind],
    partitions: impl FnOnce() -> (Vec<(Arc<Partition>, Offsets)>, Entries),
) {
    let mut checkpoints = directory.checkpoints();
    let (used, unused) = partitions();
    // A start takes these offsets from the manifests, which must not lag behind.
    let has_start = |(partition, offsets): &(Arc<Partition>, Offsets)| {
        offsets.start == 0 || partition.write_start().is_ok()
    };
    for kind in kinds {
        if !directory.is_offline() && (*kind != Kind::LogStart || used.iter().all(has_start)) {
            checkpoints.write(
                *kind,
                used.iter().map(|(it, offsets)| (it.name(), *offsets)),
                &unused,
            );
        }
    }
}

/// Writes those log start offsets of these partitions that are not stored yet.
pub(in crate::storage) async fn write_start_offsets(
    directory: &LogDirectory,
    mut partitions: Vec<&Partition>,
) -> bool {
    // The files have one writer at a time, so additional threads would only wait.
    let _permit = directory.checkpoint_writers.acquire().await;
    without_blocking_others(|| {
        partitions.retain(|one| one.has_unstored_start());
        store_starts(directory, &partitions)
    })
}

/// Writes the current log start offsets of these partitions.
pub(super) fn store_starts(directory: &LogDirectory, partitions: &[&Partition]) -> bool {
    let mut checkpoints = directory.checkpoints();
    let starts: Vec<_> = partitions
        .iter()
        .filter_map(|one| Some((*one, one.offsets()?.start)))
        .filter(|(_, start)| *start > 0)
        .collect();
    let entries = starts.iter().map(|(one, start)| (one.name(), *start));
    // The thread that has raised a start may not have written the manifest yet.
    let is_stored = !directory.is_offline()
        && starts.iter().all(|(one, _)| one.write_start().is_ok())
        && (starts.is_empty() || checkpoints.set(LOG_START, entries));
    for (partition, start) in starts {
        if is_stored
            && partition.directory.id == directory.id
            && let Some(log) = &mut partition.lock().log
        {
            log.set_stored_start(start);
        }
    }
    is_stored
}

impl Partition {
    /// Writes the offset up to which the log is compacted. Fails after a truncation, damage or a
    /// repair during the `compaction`: the offset would make new records count as compacted.
    pub(in crate::storage) fn write_compacted_offset(&self, compaction: &Compaction) -> bool {
        let mut checkpoints = self.directory.checkpoints();
        // A deletion, a truncation or a repair changes the entry after the log shows its cause.
        self.with_log(|log, _| log.is_intact_since(compaction)) == Some(true)
            && checkpoints.set(CLEANER, [(self.name(), compaction.end())])
    }

    /// Stores the recovery point before the log is compacted up to `end`. A start after a crash
    /// takes a gap around an older one for [damage](kraftig_spec::repair::gap_is_hole).
    pub(in crate::storage) fn store_recovery_point(&self, end: i64) -> bool {
        let directory: &LogDirectory = &self.directory;
        let mut checkpoints = directory.checkpoints();
        let offsets = self.offsets().filter(|_| self.directory.id == directory.id);
        offsets.is_some_and(|Offsets { flushed, .. }| {
            checkpoints.correct(RECOVERY_POINT, (self.name(), flushed), |stored| stored < Some(end))
        })
    }

    /// Lowers entries beyond `end` before the log is truncated to it. They would be wrong once the
    /// log has grown past them. The high watermark is one of them if `cuts_committed`.
    pub(super) fn lower_checkpoints(&self, end: i64, cuts_committed: bool) -> bool {
        self.lower(&[RECOVERY_POINT, LOG_START, CLEANER], end)
            && (!cuts_committed || self.lower(&[REPLICATION], end))
    }

    /// Lets the next compaction begin at `offset`, or before it.
    pub(super) fn lower_compacted_offset(&self, offset: i64) -> bool {
        self.lower(&[CLEANER], offset)
    }

    /// Lowers the recovery point before records are written below it.
    pub(super) fn lower_recovery_point(&self, end: i64) -> bool {
        self.lower(&[RECOVERY_POINT], end)
    }

    fn lower(&self, files: &[&'static str], end: i64) -> bool {
        let mut checkpoints = self.directory.checkpoints();
        if files.contains(&LOG_START)
            && let Some(log) = &mut self.lock().log
        {
            log.set_stored_start(log.stored_start().min(end));
        }
        files.iter().all(|file| checkpoints.correct(file, (self.name(), end), |it| it > Some(end)))
    }
}
