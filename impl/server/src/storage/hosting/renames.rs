//! Completes the renames of removed replicas: flushes them, and repeats those that have failed for
//! lack of disk space or file descriptors. Kafka takes the log directory offline instead.
//!
//! Until such a directory has durably lost its name, no log directory gets a new replica with that
//! name. The next start could not tell which of the two is the current one. Nothing waits for a
//! log directory that is offline, as it may never return.

use std::path::Path;
use std::time::Duration;

use kraftig_host::sync::lock;
use kraftig_log::disk::{self, DiskError};
use kraftig_log::partition_dir;

use super::ReplicaManager;
use crate::storage::directories::{Mark, Name};

impl ReplicaManager {
    /// Makes the names of removed replicas available to new ones: flushes the renames, and removes
    /// the entries of `gone` from the checkpoints. Returns `false` on failure; the next call
    /// retries. The caller holds the lock `making`.
    pub(super) fn release_names(&self, gone: impl IntoIterator<Item = Name>) -> bool {
        let mut are_flushed = true;
        for directory in self.directories() {
            are_flushed &= directory.flush_renames();
        }
        self.directories.forget_entries(gone) && are_flushed
    }

    /// Whether any log directory awaits the rename of a partition.
    pub(super) fn awaits_rename(&self, topic: &str, index: i32) -> bool {
        self.directories.iter().any(|directory| directory.awaits_rename(topic, index))
    }

    /// Repeats the failed renames. The caller holds the lock `making`.
    pub(super) fn retry_renames(&self) {
        for directory in self.directories() {
            let unrenamed = lock(&directory.unrenamed).clone();
            for (path, mark) in unrenamed.iter().take_while(|_| !directory.is_offline()) {
                // Without the flush, a power loss could restore the name beside a new replica.
                match self.rename(path, *mark).and_then(|()| disk::sync_dir(&directory.path)) {
                    Ok(()) => drop(lock(&directory.unrenamed).remove(path)),
                    Err(error) => directory.fail(&error),
                }
            }
        }
    }

    /// Succeeds if the directory does not exist.
    fn rename(&self, path: &Path, mark: Mark) -> Result<(), DiskError> {
        if !partition_dir::exists_with_exact_name(path)? {
            return Ok(());
        }
        let renamed = match mark {
            Mark::Delete => partition_dir::mark_deleted(path),
            Mark::Stray => partition_dir::set_aside(path),
        };
        let renamed = match renamed {
            Err(error) if error.is_not_found() => return Ok(()),
            renamed => renamed?,
        };
        tracing::info!("Renamed {} to {}", path.display(), renamed.display());
        if mark == Mark::Delete {
            // Without `file.delete.delay.ms`, because the disk needs the space.
            self.cluster.removals.add(renamed, Duration::ZERO);
        }
        Ok(())
    }
}
