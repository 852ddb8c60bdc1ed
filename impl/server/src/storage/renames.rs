//! Repeats the renames of removed replicas that have failed for lack of disk space or file
//! descriptors. Kafka takes the log directory offline instead.
//!
//! Until such a directory has lost its name, no log directory gets a new replica with that name.
//! The next start could not tell which of the two is the current one.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use kraftig_log::partition_dir::{self, replica_name};

use super::directory::LogDirectory;
use super::{ReplicaManager, lock};

/// The directory of a removed replica that still has the replica's name.
#[derive(Debug)]
pub(super) struct Unrenamed {
    pub(super) directory: Arc<LogDirectory>,
    pub(super) path: PathBuf,
    pub(super) mark: Mark,
}

/// The end of the new name of a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    /// `-delete`: its files are removed.
    Delete,
    /// `-stray`: its files remain.
    Stray,
}

impl ReplicaManager {
    /// Whether the directory of a removed replica still has the name of this partition.
    pub(super) fn awaits_rename(&self, topic: &str, index: i32) -> bool {
        lock(&self.unrenamed).iter().any(|one| one.path.ends_with(replica_name(topic, index)))
    }

    /// Repeats the failed renames, and forgets those in offline log directories. The caller holds
    /// the lock `making`.
    pub(super) fn retry_renames(&self) {
        lock(&self.unrenamed).retain(|one| !one.directory.is_offline() && !self.rename(one));
    }

    /// Returns whether the name is free.
    fn rename(&self, Unrenamed { directory, path, mark }: &Unrenamed) -> bool {
        let renamed = match mark {
            Mark::Delete => partition_dir::mark_deleted(path),
            Mark::Stray => partition_dir::set_aside(path),
        };
        match renamed {
            Ok(renamed) => {
                tracing::info!("Renamed {} to {}", path.display(), renamed.display());
                if *mark == Mark::Delete {
                    self.remove_later(renamed, Duration::ZERO);
                }
                true
            }
            Err(error) if error.is_not_found() => true,
            Err(error) => {
                directory.fail(&error);
                false
            }
        }
    }
}
