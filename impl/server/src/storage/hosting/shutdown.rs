//! Closes the partitions when the node stops.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kraftig_host::sync::{lock, write_lock};
use kraftig_spec::broker::trace::Moment;

use super::{ReplicaManager, Topics, in_parallel};
use crate::storage::directories::{Kind, LogDirectory};
use crate::storage::now_ms;
use crate::storage::partition::write_checkpoints;

/// Number of threads that flush partitions. They mostly wait for the disk, which can combine
/// concurrent flushes.
const FLUSH_THREADS: usize = 12;

impl ReplicaManager {
    /// Flushes all logs and writes the checkpoints, so that the next start needs no recovery.
    /// Returns the log directories for which this succeeded. Only these may be marked as cleanly
    /// shut down. No partition is served afterwards. Blocks.
    pub fn close(&self) -> Vec<PathBuf> {
        // This also ends `open`.
        self.closed.store(true, Ordering::Release);
        self.cluster.verifier.close();
        self.cleaner.stop();
        self.scrub.stop();
        let _making = lock(&self.making);
        self.trace_shutdown_files(Moment::Closing);
        self.close_moves();
        self.close_containment();
        // Wakes the housekeeping, so that it ends.
        self.cluster.removals.more.notify_one();
        let mut serving = lock(&self.serving);
        let served = std::mem::replace(&mut *serving, false);
        for directory in self.directories() {
            directory.take_failed();
        }
        // If a rename fails again, the shutdown is not clean: that log was not flushed, and the
        // next start may use it.
        self.retry_renames();
        let now = now_ms();
        if let Some(found) = self.startup.take_found() {
            for (directory, found) in self.directories.iter().zip(found) {
                // A copy that lacks records may become the replica at the next start.
                if found.futures.values().any(|path| kraftig_log::copy::is_incomplete(path))
                    && !self.directories.iter().all(|it| it.was_clean)
                {
                    directory.set_in_doubt(true);
                }
                let logs = found.replicas.into_values().flat_map(BTreeMap::into_values);
                for replica in logs {
                    replica.close(directory, now);
                }
            }
        }
        let partitions = self.partitions();
        let closed = in_parallel(&partitions, FLUSH_THREADS, |partition| {
            Some((partition.clone(), partition.close(now)?))
        });
        // If nothing was served, the files are still correct.
        if served {
            for (directory, unused) in self.directories.iter().zip(self.unused_entries()) {
                let all = closed.iter().flatten();
                let here = all.filter(|(one, _)| Arc::ptr_eq(&one.directory, directory));
                write_checkpoints(directory, &Kind::ALL, || (here.cloned().collect(), unused));
            }
        }
        *write_lock(&self.topics) = Topics::default();
        let closed = |directory: &&Arc<LogDirectory>| {
            !directory.is_offline() && !directory.take_failed() && !directory.is_in_doubt()
        };
        let closed: Vec<_> = self.directories.iter().filter(closed).collect();
        self.trace_logs_closed(closed.iter().map(|directory| directory.id));
        closed.iter().map(|directory| directory.path.to_path_buf()).collect()
    }
}
