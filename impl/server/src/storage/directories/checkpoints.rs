//! The checkpoint files of each log directory: recovery points, log start offsets, high watermarks
//! and compaction offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard};

use kraftig_host::hash::HashMap;
use kraftig_host::sync::lock;
use kraftig_log::checkpoint::{
    self, CLEANER, CheckpointError, LOG_START, RECOVERY_POINT, REPLICATION,
};
use kraftig_mutable::mutable;

use super::directory::LogDirectory;
use super::observe::trace_checkpoint;
use crate::storage::partition::{Offsets, Partition};
use crate::threads::without_blocking_others;
use crate::trace::BrokerTrace;

/// A kind of checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::storage) enum Kind {
    /// All records before this offset are flushed.
    RecoveryPoint,
    /// The log start offset, unless it is 0.
    LogStart,
    /// The high watermark.
    HighWatermark,
}

/// Removes the entries of deleted partitions from the checkpoint files of all log directories. Its
/// users hold the lock `making`.
#[derive(Debug, Default)]
pub(in crate::storage) struct StaleEntries {
    /// Whether a file may still have entries of deleted partitions.
    must_forget: AtomicBool,
}

/// The checkpoint files of one log directory. Each directory has its own lock, so that a stalled
/// disk does not delay the others.
#[derive(Debug, Default)]
pub(in crate::storage) struct Files {
    /// The contents of the files, so that unchanged ones are not written again.
    written: Vec<(PathBuf, Entries)>,
    /// Partitions that cannot be opened. Their entries are preserved.
    kept: Names,
    /// Deleted partitions that may still have entries in a file.
    gone: Names,
    pub(in crate::storage) trace: BrokerTrace,
}

/// A partition by topic and index.
pub(in crate::storage) type Name = (Arc<str>, i32);
pub(in crate::storage) type Names = BTreeSet<Name>;

pub(in crate::storage) type Entries = Vec<(Arc<str>, i32, i64)>;

/// The entry in the recovery points for all unused partitions without records that the metadata
/// assigns to the log directory. No topic can have this name.
pub(in crate::storage) const ALL_UNUSED: &str = "*";

impl StaleEntries {
    /// Makes the next [`forget`](Self::forget) remove entries from the files of one log directory,
    /// except those that are preserved.
    pub(in crate::storage) fn add(
        &self,
        directory: &LogDirectory,
        stale: impl Iterator<Item = (Arc<str>, i32)>,
    ) {
        let files = &mut *lock(&directory.checkpoints);
        files.gone.extend(stale.filter(|partition| !files.kept.contains(partition)));
        self.must_forget.store(true, Ordering::Release);
    }

    /// Removes the entries of deleted partitions. Entries have no topic ids, so a new partition
    /// with the same name would otherwise use them. Returns `false` on failure; the next call
    /// retries.
    pub(in crate::storage) fn forget(
        &self,
        directories: &[Arc<LogDirectory>],
        deleted: impl IntoIterator<Item = (Arc<str>, i32)>,
    ) -> bool {
        let deleted: Names = deleted.into_iter().collect();
        if deleted.is_empty() && !self.must_forget.load(Ordering::Acquire) {
            // Returns without a lock, which may be held during a write to a slow disk.
            return true;
        }
        let mut done = true;
        for directory in directories.iter().filter(|directory| !directory.is_offline()) {
            let mut files = lock(&directory.checkpoints);
            let gone = &std::mem::take(&mut files.gone) | &deleted;
            files.kept.retain(|partition| !gone.contains(partition));
            let mut is_forgotten = true;
            for name in Kind::ALL.map(Kind::file_name).into_iter().chain([CLEANER]) {
                is_forgotten &= files.forget(name, directory, &gone);
            }
            if !is_forgotten {
                files.gone = gone;
                done = false;
            }
        }
        self.must_forget.store(!done, Ordering::Release);
        done
    }
}

impl LogDirectory {
    /// Writes checkpoints with the result of `partitions`: the offsets of this directory's
    /// partitions, and additional recovery points. `partitions` is called under the lock of the
    /// files. Partitions that it does not return lose their entries.
    pub(in crate::storage) fn write_checkpoints(
        &self,
        kinds: &[Kind],
        partitions: impl FnOnce() -> (Vec<(Arc<Partition>, Offsets)>, Entries),
    ) {
        let mut files = lock(&self.checkpoints);
        let (used, unused) = partitions();
        // A start takes these offsets from the manifests, which must not lag behind.
        let has_start = |(partition, offsets): &(Arc<Partition>, Offsets)| {
            offsets.start == 0 || partition.write_start().is_ok()
        };
        for kind in kinds {
            if !self.is_offline() && (*kind != Kind::LogStart || used.iter().all(has_start)) {
                files.write(*kind, self, &used, &unused);
            }
        }
    }

    /// Returns the offsets up to which the partitions are compacted.
    pub(in crate::storage) fn compacted_offsets(&self) -> HashMap<(Arc<str>, i32), i64> {
        let there = lock(&self.checkpoints).entries(&self.path.join(CLEANER));
        let there = there.unwrap_or_else(|error| {
            tracing::warn!("{error}. All logs are compacted from their start");
            Entries::new()
        });
        there.into_iter().map(|(topic, index, offset)| ((topic, index), offset)).collect()
    }

    /// Writes the offset up to which a partition is compacted. Returns `false` on failure, or if
    /// the partition was deleted, or no longer has these `truncations`: the offset would make its
    /// new records count as compacted.
    pub(in crate::storage) fn write_compacted_offset(
        &self,
        partition: &Partition,
        truncations: u64,
        offset: i64,
    ) -> bool {
        let mut files = lock(&self.checkpoints);
        // A deletion or truncation changes the entry after the log.
        let name = (partition.topic.clone(), partition.index);
        partition.truncations() == Some(truncations) && files.set(CLEANER, self, [(name, offset)])
    }

    /// Stores the recovery point of a partition before it is compacted up to `end`. A start after a
    /// crash takes a gap around an older one for [damage](kraftig_spec::repair::gap_is_hole).
    /// Returns `false` on failure.
    pub(in crate::storage) fn store_recovery_point(&self, partition: &Partition, end: i64) -> bool {
        let mut files = lock(&self.checkpoints);
        // It may have been deleted or moved before the files were locked.
        let offsets = partition.offsets().filter(|_| partition.directory.id == self.id);
        let Some(Offsets { flushed, .. }) = offsets else { return false };
        let name = (partition.topic.clone(), partition.index);
        let is_stored = |(topic, index, offset): &(Arc<str>, i32, i64)| {
            (topic, *index) == (&name.0, name.1) && *offset >= end
        };
        let Some(there) = files.entries_to_change(self, &self.path.join(RECOVERY_POINT)) else {
            return false;
        };
        there.iter().any(is_stored) || files.set(RECOVERY_POINT, self, [(name.clone(), flushed)])
    }

    /// Writes those log start offsets of these partitions that are not stored yet. Returns `false`
    /// on failure.
    pub(in crate::storage) async fn write_start_offsets(
        &self,
        partitions: &[&Arc<Partition>],
    ) -> bool {
        // The files have one writer at a time, so additional threads would only wait.
        let _permit = self.checkpoint_writers.acquire().await;
        without_blocking_others(|| {
            let mut unstored: Vec<&Partition> = partitions.iter().map(|one| &***one).collect();
            unstored.retain(|one| one.has_unstored_start());
            self.store_starts(&unstored)
        })
    }

    /// Writes the current log start offsets of these partitions. Returns `false` on failure.
    pub(in crate::storage) fn store_starts(&self, partitions: &[&Partition]) -> bool {
        let mut files = lock(&self.checkpoints);
        let starts: Vec<_> = partitions
            .iter()
            .filter_map(|one| Some((*one, one.offsets()?.start)))
            .filter(|(_, start)| *start > 0)
            .collect();
        let entries = starts.iter().map(|(one, start)| ((one.topic.clone(), one.index), *start));
        // The thread that has raised a start may not have written the manifest yet.
        let is_stored = !self.is_offline()
            && starts.iter().all(|(one, _)| one.write_start().is_ok())
            && (starts.is_empty() || files.set(LOG_START, self, entries));
        for (partition, start) in starts {
            // It may have moved to another directory before the files were locked.
            if is_stored && partition.directory.id == self.id {
                partition.set_stored_start(start);
            }
        }
        is_stored
    }

    /// Lowers entries beyond `end` before the log is truncated to it. They would be wrong once the
    /// log has grown past them. Returns `false` on failure.
    pub(in crate::storage) fn lower_checkpoints(&self, partition: &Partition, end: i64) -> bool {
        self.lower(&[RECOVERY_POINT, LOG_START, CLEANER], partition, end)
    }

    /// Lowers the high watermark before committed records are removed. Returns `false` on failure.
    pub(in crate::storage) fn lower_high_watermark(&self, partition: &Partition, end: i64) -> bool {
        self.lower(&[REPLICATION], partition, end)
    }

    /// Lowers the recovery point before records are written below it. Returns `false` on failure.
    pub(in crate::storage) fn lower_recovery_point(&self, partition: &Partition, end: i64) -> bool {
        self.lower(&[RECOVERY_POINT], partition, end)
    }

    fn lower(&self, file_names: &[&str], partition: &Partition, end: i64) -> bool {
        let mut files = lock(&self.checkpoints);
        let name = (partition.topic.clone(), partition.index);
        if file_names.contains(&LOG_START) {
            partition.lower_stored_start(end);
        }
        file_names.iter().all(|file| {
            let Some(there) = files.entries_to_change(self, &self.path.join(file)) else {
                return false;
            };
            let is_beyond = |(topic, index, offset): &(Arc<str>, i32, i64)| {
                (topic, *index) == (&name.0, name.1) && *offset > end
            };
            !there.iter().any(is_beyond) || files.set(file, self, [(name.clone(), end)])
        })
    }

    /// Removes the recovery points that cover a partition of another log directory. Even if the
    /// metadata has it here, a start without its directory then does not create it. Returns `false`
    /// on failure.
    pub(in crate::storage) fn disclaim(&self, partition: &Partition) -> bool {
        let names = [(partition.topic.clone(), partition.index), (ALL_UNUSED.into(), 0)];
        !self.is_offline() && lock(&self.checkpoints).forget(RECOVERY_POINT, self, &names.into())
    }

    /// Preserves the entries of a partition that cannot be opened. It may be repaired before the
    /// next start.
    pub(in crate::storage) fn preserve_checkpoints(&self, topic: Arc<str>, index: i32) {
        lock(&self.checkpoints).kept.insert((topic, index));
    }

    /// Writes the entries of a stray that is taken back. Returns `false` on failure.
    pub(in crate::storage) fn restore_checkpoints(
        &self,
        name: &Name,
        recovery_point: i64,
        start: i64,
    ) -> bool {
        let mut files = lock(&self.checkpoints);
        files.set(RECOVERY_POINT, self, [(name.clone(), recovery_point)])
            && (start == 0 || files.set(LOG_START, self, [(name.clone(), start)]))
    }
}

/// The entries of partitions that move to another log directory. No other thread writes the files
/// of either directory while this exists.
pub(in crate::storage) struct Transfer<'a> {
    source: (&'a LogDirectory, MutexGuard<'a, Files>),
    target: (&'a LogDirectory, MutexGuard<'a, Files>),
}

impl<'a> Transfer<'a> {
    /// Locks the files. Only one thread at a time does this, so the order of the locks is free.
    pub(in crate::storage) fn begin(source: &'a LogDirectory, target: &'a LogDirectory) -> Self {
        Self {
            source: (source, lock(&source.checkpoints)),
            target: (target, lock(&target.checkpoints)),
        }
    }

    /// Writes the entries of the target, before the moves. Returns `false` on failure.
    pub(in crate::storage) fn write_target(&mut self, partitions: &[(Name, Offsets)]) -> bool {
        let (source, files) = &self.source;
        let compacted = files.entries(&source.path.join(CLEANER)).unwrap_or_default();
        let entry = |file: &str, name: &Name, offsets: &Offsets| match file {
            RECOVERY_POINT => Some(offsets.flushed),
            LOG_START => Some(offsets.start).filter(|start| *start > 0),
            REPLICATION => Some(offsets.high_watermark),
            _ => compacted.iter().find(|it| it.1 == name.1 && it.0 == name.0).map(|it| it.2),
        };
        let (target, files) = &mut self.target;
        [RECOVERY_POINT, LOG_START, REPLICATION, CLEANER].into_iter().all(|file| {
            let (mut present, mut absent) = (Vec::new(), Names::new());
            for (name, offsets) in partitions {
                if let Some(offset) = entry(file, name, offsets) {
                    present.push((name.clone(), offset));
                } else {
                    absent.insert(name.clone());
                }
            }
            (present.is_empty() || files.set(file, target, present))
                && (absent.is_empty() || files.forget(file, target, &absent))
        })
    }

    /// Removes the entries of the source, after the moves. Entries that remain do no harm.
    pub(in crate::storage) fn forget_source(self, moved: &Names) {
        let (source, mut files) = self.source;
        for file in [RECOVERY_POINT, LOG_START, REPLICATION, CLEANER] {
            files.forget(file, source, moved);
        }
    }
}

impl Files {
    fn write(
        &mut self,
        kind: Kind,
        directory: &LogDirectory,
        partitions: &[(Arc<Partition>, Offsets)],
        unused: &Entries,
    ) {
        let mut entries: Entries = partitions
            .iter()
            .filter(|(_, offsets)| kind != Kind::LogStart || offsets.start > 0)
            .map(|(partition, offsets)| {
                (partition.topic.clone(), partition.index, kind.offset(offsets))
            })
            .collect();
        if kind == Kind::RecoveryPoint {
            entries.extend_from_slice(unused);
        }
        let path = directory.path.join(kind.file_name());
        if !self.kept.is_empty() {
            // An unreadable file has no entries to preserve.
            let there = self.entries(&path).unwrap_or_default().into_iter();
            entries.extend(
                there.filter(|(topic, index, _)| self.kept.contains(&(topic.clone(), *index))),
            );
        }
        entries.sort_unstable();
        if !self.written.iter().any(|(known, there)| *known == path && *there == entries) {
            self.replace(directory, path, entries);
        }
    }

    /// Updates entries of a file and preserves the others. Returns `false` on failure.
    fn set(
        &mut self,
        name: &str,
        directory: &LogDirectory,
        changes: impl IntoIterator<Item = ((Arc<str>, i32), i64)>,
    ) -> bool {
        let path = directory.path.join(name);
        let Some(there) = self.entries_to_change(directory, &path) else { return false };
        let mut entries: BTreeMap<_, _> =
            there.into_iter().map(|(topic, index, offset)| ((topic, index), offset)).collect();
        entries.extend(changes);
        let entries = entries.into_iter().map(|((topic, index), offset)| (topic, index, offset));
        self.replace(directory, path, entries.collect())
    }

    fn forget(&mut self, name: &str, directory: &LogDirectory, gone: &Names) -> bool {
        let path = directory.path.join(name);
        let Some(mut entries) = self.entries_to_change(directory, &path) else { return false };
        let before = entries.len();
        entries.retain(|(topic, index, _)| !gone.contains(&(topic.clone(), *index)));
        entries.len() == before || self.replace(directory, path, entries)
    }

    /// Returns the entries of a file.
    fn entries(&self, path: &Path) -> Result<Entries, CheckpointError> {
        if let Some((_, entries)) = self.written.iter().find(|(known, _)| known == path) {
            return Ok(entries.clone());
        }
        let there = checkpoint::read_offsets(path)?.into_iter();
        Ok(there.map(|((topic, index), offset)| (Arc::from(topic), index, offset)).collect())
    }

    /// Returns the entries of a file, or `None` after a disk error. A damaged file counts as empty.
    fn entries_to_change(&self, directory: &LogDirectory, path: &Path) -> Option<Entries> {
        match self.entries(path) {
            Ok(entries) => Some(entries),
            Err(CheckpointError::Malformed { .. }) => Some(Entries::new()),
            Err(e) => {
                directory.fail(&e);
                None
            }
        }
    }

    fn replace(&mut self, directory: &LogDirectory, path: PathBuf, mut entries: Entries) -> bool {
        let lines = entries.iter().map(|(topic, index, offset)| (&**topic, *index, *offset));
        let before = self.trace.is_enabled().then(|| self.entries(&path).ok()).flatten();
        let written = checkpoint::write_offsets(&path, lines);
        let before = before.filter(|_| written.is_ok());
        trace_checkpoint(&self.trace, directory.id, &path, before.as_ref(), &entries);
        if let Err(e) = written {
            // The file may have been replaced nevertheless.
            self.written.retain(|(known, _)| *known != path);
            directory.fail(&e);
            return false;
        }
        // The entries stay in the cache, and there may be a million.
        entries.shrink_to_fit();
        match self.written.iter_mut().find(|(known, _)| *known == path) {
            Some((_, known)) => *known = entries,
            None => self.written.push((path, entries)),
        }
        true
    }
}

#[mutable]
impl Kind {
    pub(in crate::storage) const ALL: [Self; 3] =
        [Self::RecoveryPoint, Self::LogStart, Self::HighWatermark];

    fn file_name(self) -> &'static str {
        match self {
            Self::RecoveryPoint => RECOVERY_POINT,
            Self::LogStart => LOG_START,
            Self::HighWatermark => REPLICATION,
        }
    }

    fn offset(self, offsets: &Offsets) -> i64 {
        match self {
            Self::RecoveryPoint => offsets.flushed,
            Self::LogStart => offsets.start,
            Self::HighWatermark => offsets.high_watermark,
        }
    }
}
