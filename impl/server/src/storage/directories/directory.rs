//! A log directory: its state, and the limits of threads that wait for its disk.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::descriptors;
use kraftig_host::sync::lock;
use kraftig_log::LogError;
use kraftig_log::checkpoint::CheckpointError;
use kraftig_log::disk::{self, DiskError};
use kraftig_log::partition_dir::replica_name;
use kraftig_spec::types::DirectoryId;
use kraftig_wire::ErrorCode;
use rustix::io::Errno;
use tokio::sync::{Notify, Semaphore};

use super::awaited_flushes::AwaitedFlushes;
use super::checkpoints;
use super::space::Space;
use super::write_back::WriteBackThread;
use crate::threads::{self, VERIFYING_THREADS, disk_threads, worker_count};

/// A log directory of this node.
#[derive(Debug)]
pub(crate) struct LogDirectory {
    pub(crate) path: Box<Path>,
    pub(crate) id: DirectoryId,
    /// Whether a write or flush has failed. The state of the disk is unknown then, so nothing in
    /// the directory is used any more.
    offline: AtomicBool,
    /// Whether the last node that used it shut down cleanly.
    pub(in crate::storage) was_clean: bool,
    /// Whether any of its replicas is not recovered after a crash, or may lack records otherwise.
    /// The shutdown then does not count as clean.
    is_in_doubt: AtomicBool,
    /// Whether `cordoned.log.dirs` contains it.
    pub(in crate::storage) cordoned: AtomicBool,
    /// The number of moves that have reported this directory and have not switched to it. Cancelled
    /// ones count too, because their report may still reach the metadata.
    pub(in crate::storage) awaited: AtomicUsize,
    /// Whether an operation has failed since the last call of `take_failed`.
    failed: AtomicBool,
    /// The time of the last warning about a lack of resources.
    warned: Mutex<Option<Instant>>,
    /// Notified when the directory goes offline.
    gone: Arc<Notify>,
    /// Limits the threads that wait for this disk on behalf of requests.
    pub(crate) requests: Arc<Semaphore>,
    /// Limits the threads that flush or delete records.
    pub(crate) flushes: Semaphore,
    pub(crate) awaited_flushes: AwaitedFlushes,
    /// Limits the threads that verify segments in the background.
    pub(in crate::storage) verifications: Semaphore,
    pub(in crate::storage) write_back: WriteBackThread,
    pub(in crate::storage) space: Space,
    /// The checkpoint files.
    pub(super) checkpoints: Mutex<checkpoints::Files>,
    /// Limits the threads that write a checkpoint on behalf of requests.
    pub(in crate::storage) checkpoint_writers: Semaphore,
    /// The directories of removed replicas that still have the replica's name.
    pub(in crate::storage) unrenamed: Mutex<BTreeMap<PathBuf, Mark>>,
    /// Whether a power loss could give the directory of a removed replica its name back.
    has_unflushed_renames: AtomicBool,
}

/// The end of the new name of a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::storage) enum Mark {
    /// `-delete`: its files are removed.
    Delete,
    /// `-stray`: its files remain.
    Stray,
}

/// Minimum interval between warnings about a lack of file descriptors or disk space, which affects
/// every request.
const WARN_INTERVAL: Duration = Duration::from_secs(10);

impl LogDirectory {
    /// Creates one of `count` log directories.
    pub(crate) fn new(path: &Path, id: DirectoryId, gone: Arc<Notify>, count: usize) -> Self {
        let (requests, flushes) = disk_threads(worker_count(), count);
        Self {
            path: path.into(),
            id,
            offline: AtomicBool::new(false),
            was_clean: false,
            is_in_doubt: AtomicBool::new(false),
            cordoned: AtomicBool::new(false),
            awaited: AtomicUsize::new(0),
            failed: AtomicBool::new(false),
            warned: Mutex::default(),
            gone,
            requests: Arc::new(Semaphore::new(requests)),
            flushes: Semaphore::new(flushes),
            awaited_flushes: AwaitedFlushes::default(),
            verifications: Semaphore::new(VERIFYING_THREADS),
            write_back: WriteBackThread::default(),
            space: Space::default(),
            checkpoints: Mutex::default(),
            checkpoint_writers: Semaphore::new(1),
            unrenamed: Mutex::default(),
            has_unflushed_renames: AtomicBool::new(false),
        }
    }

    /// Creates a placeholder that is offline from the start, for an unreadable log directory or an
    /// unusable replica.
    pub(crate) fn unreadable(path: &Path, gone: Arc<Notify>) -> Self {
        Self { offline: AtomicBool::new(true), ..Self::new(path, DirectoryId::LOST, gone, 1) }
    }

    /// Returns the path by which clients know the directory.
    pub(crate) fn absolute_path(&self) -> PathBuf {
        std::path::absolute(&self.path).unwrap_or_else(|_| self.path.to_path_buf())
    }

    /// Whether a path was formed by appending names to that of the directory. Each fetch asks this,
    /// and [`Path::starts_with`] would parse both.
    pub(crate) fn has_file(&self, path: &Path) -> bool {
        let own = self.path.as_os_str().as_encoded_bytes();
        let names = path.as_os_str().as_encoded_bytes().strip_prefix(own);
        names.is_some_and(|names| names.starts_with(b"/") || own.ends_with(b"/"))
    }

    /// Whether the directory gets no new replicas (KIP-1066).
    pub(crate) fn is_cordoned(&self) -> bool {
        self.cordoned.load(Ordering::Relaxed)
    }

    pub(crate) fn is_offline(&self) -> bool {
        self.offline.load(Ordering::Acquire)
    }

    /// Whether appends fail for lack of space, or are about to.
    pub(crate) fn lacks_space(&self) -> bool {
        !self.is_offline() && self.try_access(|| self.space.is_exhausted()) == Ok(true)
    }

    /// Whether its disk blocks a thread, or did a moment ago.
    pub(crate) fn blocks_threads(&self) -> bool {
        threads::is_disk_stalled(&self.requests)
    }

    /// Runs `work`, which uses partitions of this directory and may wait for its disk.
    pub(crate) async fn access<F: Future>(&self, work: F) -> F::Output {
        threads::on_disk(&self.requests, work).await
    }

    /// Runs `work` like [`access`](Self::access), unless others do not return from the disk.
    pub(crate) async fn access_if_only_busy<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        threads::on_busy_disk(&self.requests, work).await
    }

    /// Runs `work`, which uses partitions of this directory and may wait for its disk. For requests
    /// that use several directories: fails instead of waiting if the disk stalls and enough threads
    /// wait for it.
    pub(crate) fn try_access<T>(&self, work: impl FnOnce() -> T) -> Result<T, ErrorCode> {
        threads::try_on_disk(&self.requests, work).ok_or(ErrorCode::KAFKA_STORAGE_ERROR)
    }

    pub(in crate::storage) fn set_in_doubt(&self, is_in_doubt: bool) {
        self.is_in_doubt.store(is_in_doubt, Ordering::Release);
    }

    pub(in crate::storage) fn is_in_doubt(&self) -> bool {
        self.is_in_doubt.load(Ordering::Acquire)
    }

    /// Returns whether an operation has failed since the last call.
    pub(crate) fn take_failed(&self) -> bool {
        self.failed.swap(false, Ordering::AcqRel)
    }

    /// Records a failure for [`take_failed`](Self::take_failed). The directory remains in use.
    pub(in crate::storage) fn note_failure(&self) {
        self.failed.store(true, Ordering::Release);
    }

    /// Handles an error: takes the directory offline, unless only file descriptors or disk space
    /// are lacking. In that case the data on the disk is unchanged, and the resource may be
    /// available later.
    pub(crate) fn fail(&self, error: &(dyn Error + 'static)) {
        self.note_failure();
        if is_out_of_descriptors(error) || is_out_of_room(error) {
            let mut warned = lock(&self.warned);
            if warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL) {
                *warned = Some(Instant::now());
                let advice = if is_out_of_descriptors(error) {
                    format!(". Too many open files: raise their limit of {}", descriptors::limit())
                } else {
                    String::new()
                };
                let path = self.path.display();
                tracing::warn!("{error}. The log directory {path} remains in use{advice}");
            }
            return;
        }
        self.take_offline(error);
    }

    /// Records that the directory of a removed replica was renamed, for
    /// [`flush_renames`](Self::flush_renames).
    pub(in crate::storage) fn note_rename(&self) {
        self.has_unflushed_renames.store(true, Ordering::Release);
    }

    /// Makes the recorded renames durable, all with one flush. Returns `false` on failure; the next
    /// call retries. No replica may be removed meanwhile.
    pub(in crate::storage) fn flush_renames(&self) -> bool {
        if self.is_offline() || !self.has_unflushed_renames.load(Ordering::Acquire) {
            return true;
        }
        let is_flushed = disk::sync_dir(&self.path).inspect_err(|error| self.fail(error)).is_ok();
        self.has_unflushed_renames.store(!is_flushed, Ordering::Release);
        is_flushed
    }

    /// Registers the directory of a removed replica whose rename has failed.
    pub(in crate::storage) fn rename_later(&self, path: PathBuf, mark: Mark) {
        lock(&self.unrenamed).insert(path, mark);
    }

    /// Whether the directory of a removed replica still has the name of this partition.
    pub(in crate::storage) fn awaits_rename(&self, topic: &str, index: i32) -> bool {
        let unrenamed = lock(&self.unrenamed);
        !unrenamed.is_empty()
            && !self.is_offline()
            && unrenamed.contains_key(&self.path.join(replica_name(topic, index)))
    }

    /// Takes the directory offline, whatever the error is.
    pub(in crate::storage) fn take_offline(&self, error: &dyn Error) {
        tracing::error!("Log directory {} is offline: {error}", self.path.display());
        self.offline.store(true, Ordering::Release);
        self.gone.notify_waiters();
    }
}

/// Whether an error concerns only the files that it names. Other errors mean a disk failure or a
/// lack of resources.
pub(in crate::storage) fn concerns_only_files(error: &LogError) -> bool {
    let (LogError::Disk(disk) | LogError::Checkpoint(CheckpointError::Disk(disk))) = error else {
        return true;
    };
    matches!(
        disk.source.kind(),
        ErrorKind::NotFound
            | ErrorKind::NotADirectory
            | ErrorKind::IsADirectory
            | ErrorKind::AlreadyExists
            | ErrorKind::DirectoryNotEmpty
            | ErrorKind::CrossesDevices
            | ErrorKind::PermissionDenied
            | ErrorKind::InvalidData
            | ErrorKind::InvalidInput
            | ErrorKind::UnexpectedEof
    )
}

pub(in crate::storage) fn is_out_of_descriptors(error: &(dyn Error + 'static)) -> bool {
    std::iter::successors(Some(error), |&error| error.source())
        .filter_map(|error| error.downcast_ref::<std::io::Error>()?.raw_os_error())
        .any(|errno| [Errno::MFILE, Errno::NFILE].map(Errno::raw_os_error).contains(&errno))
}

fn is_out_of_room(error: &(dyn Error + 'static)) -> bool {
    let checkpoint = match error.downcast_ref::<LogError>() {
        Some(LogError::Disk(error)) => return error.is_out_of_room(),
        Some(LogError::Checkpoint(error)) => Some(error),
        _ => error.downcast_ref::<CheckpointError>(),
    };
    matches!(checkpoint, Some(CheckpointError::Disk(error)) if error.is_out_of_room())
        || error.downcast_ref::<DiskError>().is_some_and(DiskError::is_out_of_room)
}
