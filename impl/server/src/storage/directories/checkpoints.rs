//! The checkpoint files of each log directory: recovery points, log start offsets, high watermarks
//! and compaction offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};

use kraftig_host::hash::HashMap;
use kraftig_host::sync::lock;
use kraftig_log::checkpoint::{
    self, CLEANER, CheckpointError, LOG_START, RECOVERY_POINT, REPLICATION,
};
use kraftig_mutable::mutable;

use super::Directories;
use super::directory::LogDirectory;
use super::observe::trace_checkpoint;
use super::stored_offsets::CHECKPOINTS;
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

/// The offsets of a partition that are written to checkpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Offsets {
    pub(crate) start: i64,
    pub(crate) high_watermark: i64,
    pub(crate) flushed: i64,
}

/// The checkpoint files of one log directory. Each directory has its own lock, so that a stalled
/// disk does not delay the others.
#[derive(Debug, Default)]
pub(super) struct Files {
    /// The contents of the files, so that unchanged ones are not written again.
    written: BTreeMap<&'static str, Entries>,
    /// Partitions that cannot be opened. Their entries are preserved.
    kept: Names,
    /// Deleted partitions that may still have entries in a file.
    gone: Names,
    trace: BrokerTrace,
}

/// A partition by topic and index.
pub(in crate::storage) type Name = (Arc<str>, i32);
pub(in crate::storage) type Names = BTreeSet<Name>;

pub(in crate::storage) type Entries = Vec<(Arc<str>, i32, i64)>;

/// The entry in the recovery points for all unused partitions without records that the metadata
/// assigns to the log directory. No topic can have this name.
pub(in crate::storage) const ALL_UNUSED: &str = "*";

impl Directories {
    /// Makes the next [`forget_entries`](Self::forget_entries) remove entries from the files of one
    /// log directory, except those that are preserved.
    pub(in crate::storage) fn add_stale_entries(
        &self,
        directory: &LogDirectory,
        stale: impl Iterator<Item = Name>,
    ) {
        let files = &mut *lock(&directory.checkpoints);
        files.gone.extend(stale.filter(|partition| !files.kept.contains(partition)));
        self.has_stale_entries.fetch_or(!files.gone.is_empty(), Ordering::AcqRel);
    }

    /// Removes the entries of deleted partitions. Entries have no topic ids, so a new partition
    /// with the same name would otherwise use them. Returns `false` on failure; the next call
    /// retries. No partition may be created or deleted meanwhile.
    pub(in crate::storage) fn forget_entries(
        &self,
        deleted: impl IntoIterator<Item = Name>,
    ) -> bool {
        let deleted: Names = deleted.into_iter().collect();
        if deleted.is_empty() && !self.has_stale_entries.load(Ordering::Acquire) {
            // Returns without a lock, which may be held during a write to a slow disk.
            return true;
        }
        let mut done = true;
        for directory in self.iter().filter(|directory| !directory.is_offline()) {
            let mut checkpoints = directory.checkpoints();
            let gone = &std::mem::take(&mut checkpoints.files.gone) | &deleted;
            checkpoints.files.kept.retain(|partition| !gone.contains(partition));
            if !checkpoints.forget_all(&gone) {
                checkpoints.files.gone = gone;
                done = false;
            }
        }
        self.has_stale_entries.store(!done, Ordering::Release);
        done
    }
}

/// The locked checkpoints of a log directory. A method that returns `bool` returns `false` on
/// failure, which the directory has handled.
pub(in crate::storage) struct Checkpoints<'a> {
    directory: &'a LogDirectory,
    files: MutexGuard<'a, Files>,
}

impl LogDirectory {
    /// Locks the checkpoints. Partitions are locked afterwards.
    pub(in crate::storage) fn checkpoints(&self) -> Checkpoints<'_> {
        Checkpoints { directory: self, files: lock(&self.checkpoints) }
    }

    /// Removes the recovery points that cover a partition of another log directory. Even if the
    /// metadata has it here, a start without its directory then does not create it. Returns `false`
    /// on failure.
    pub(in crate::storage) fn disclaim(&self, name: Name) -> bool {
        let names = [name, (ALL_UNUSED.into(), 0)];
        !self.is_offline() && self.checkpoints().forget(RECOVERY_POINT, &names.into())
    }
}

impl Checkpoints<'_> {
    pub(in crate::storage) fn enable_trace(&mut self, trace: BrokerTrace) {
        self.files.trace = trace;
    }

    /// Preserves the entries of a partition that cannot be opened. It may be repaired before the
    /// next start.
    pub(in crate::storage) fn preserve(&mut self, name: Name) {
        self.files.kept.insert(name);
    }

    /// Writes the entries of a stray that is taken back.
    pub(in crate::storage) fn restore(
        &mut self,
        name: &Name,
        recovery_point: i64,
        start: i64,
    ) -> bool {
        self.set(RECOVERY_POINT, [(name.clone(), recovery_point)])
            && (start == 0 || self.set(LOG_START, [(name.clone(), start)]))
    }

    /// Returns the offsets up to which the partitions are compacted.
    pub(in crate::storage) fn compacted_offsets(&self) -> HashMap<Name, i64> {
        let there = self.entries(CLEANER).unwrap_or_else(|error| {
            tracing::warn!("{error}. All logs are compacted from their start");
            Entries::new()
        });
        there.into_iter().map(|(topic, index, offset)| ((topic, index), offset)).collect()
    }

    /// Replaces a file. Other partitions lose their entries, unless these are preserved. `unused`
    /// are additional recovery points.
    pub(in crate::storage) fn write(
        &mut self,
        kind: Kind,
        partitions: impl Iterator<Item = (Name, Offsets)>,
        unused: &Entries,
    ) {
        let mut entries: Entries = partitions
            .filter(|(_, offsets)| kind != Kind::LogStart || offsets.start > 0)
            .map(|((topic, index), offsets)| (topic, index, kind.offset(&offsets)))
            .collect();
        if kind == Kind::RecoveryPoint {
            entries.extend_from_slice(unused);
        }
        let (file, kept) = (kind.file_name(), &self.files.kept);
        if !kept.is_empty() {
            // An unreadable file has no entries to preserve.
            let there = self.entries(file).unwrap_or_default().into_iter();
            entries
                .extend(there.filter(|(topic, index, _)| kept.contains(&(topic.clone(), *index))));
        }
        entries.sort_unstable();
        if self.files.written.get(file) != Some(&entries) {
            self.replace(file, entries);
        }
    }

    /// Updates entries of a file and preserves the others.
    pub(in crate::storage) fn set(
        &mut self,
        file: &'static str,
        changes: impl IntoIterator<Item = (Name, i64)>,
    ) -> bool {
        let Some(there) = self.entries_to_change(file) else { return false };
        let mut entries: BTreeMap<_, _> =
            there.into_iter().map(|(topic, index, offset)| ((topic, index), offset)).collect();
        entries.extend(changes);
        let entries = entries.into_iter().map(|((topic, index), offset)| (topic, index, offset));
        self.replace(file, entries.collect())
    }

    /// Sets an entry to `offset` if `is_wrong` returns `true` for its stored value.
    pub(in crate::storage) fn correct(
        &mut self,
        file: &'static str,
        (name, offset): (Name, i64),
        is_wrong: impl FnOnce(Option<i64>) -> bool,
    ) -> bool {
        let Some(there) = self.entries_to_change(file) else { return false };
        !is_wrong(find(&there, &name)) || self.set(file, [(name, offset)])
    }

    /// Writes the entries of partitions that are about to move here from `source`.
    pub(in crate::storage) fn take_over(
        &mut self,
        source: &Self,
        partitions: &[(Name, Offsets)],
    ) -> bool {
        let compacted = source.entries(CLEANER).unwrap_or_default();
        let entry = |file: &str, name: &Name, offsets: &Offsets| match file {
            RECOVERY_POINT => Some(offsets.flushed),
            LOG_START => Some(offsets.start).filter(|start| *start > 0),
            REPLICATION => Some(offsets.high_watermark),
            _ => find(&compacted, name),
        };
        CHECKPOINTS.into_iter().all(|file| {
            let (mut present, mut absent) = (Vec::new(), Names::new());
            for (name, offsets) in partitions {
                if let Some(offset) = entry(file, name, offsets) {
                    present.push((name.clone(), offset));
                } else {
                    absent.insert(name.clone());
                }
            }
            (present.is_empty() || self.set(file, present))
                && (absent.is_empty() || self.forget(file, &absent))
        })
    }

    /// Removes the entries of these partitions from each file, also after a failure.
    pub(in crate::storage) fn forget_all(&mut self, gone: &Names) -> bool {
        CHECKPOINTS.map(|file| self.forget(file, gone)) == [true; CHECKPOINTS.len()]
    }

    fn forget(&mut self, file: &'static str, gone: &Names) -> bool {
        let Some(mut entries) = self.entries_to_change(file) else { return false };
        let before = entries.len();
        entries.retain(|(topic, index, _)| !gone.contains(&(topic.clone(), *index)));
        entries.len() == before || self.replace(file, entries)
    }

    fn entries(&self, file: &str) -> Result<Entries, CheckpointError> {
        if let Some(entries) = self.files.written.get(file) {
            return Ok(entries.clone());
        }
        let there = checkpoint::read_offsets(&self.directory.path.join(file))?.into_iter();
        Ok(there.map(|((topic, index), offset)| (Arc::from(topic), index, offset)).collect())
    }

    /// Returns the entries of a file, or `None` after a disk error. A damaged file counts as empty.
    fn entries_to_change(&self, file: &str) -> Option<Entries> {
        match self.entries(file) {
            Err(CheckpointError::Malformed { .. }) => Some(Entries::new()),
            read => read.inspect_err(|error| self.directory.fail(error)).ok(),
        }
    }

    fn replace(&mut self, file: &'static str, mut entries: Entries) -> bool {
        let (path, trace) = (self.directory.path.join(file), &self.files.trace);
        let lines = entries.iter().map(|(topic, index, offset)| (&**topic, *index, *offset));
        let before = trace.is_enabled().then(|| self.entries(file).ok()).flatten();
        let written = checkpoint::write_offsets(&path, lines);
        let before = before.filter(|_| written.is_ok());
        trace_checkpoint(trace, self.directory.id, &path, before.as_ref(), &entries);
        if let Err(e) = written {
            // The file may have been replaced nevertheless.
            self.files.written.remove(file);
            self.directory.fail(&e);
            return false;
        }
        // The entries stay in the cache, and there may be a million.
        entries.shrink_to_fit();
        self.files.written.insert(file, entries);
        true
    }
}

fn find(entries: &Entries, (topic, index): &Name) -> Option<i64> {
    entries.iter().find(|it| it.1 == *index && it.0 == *topic).map(|it| it.2)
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
