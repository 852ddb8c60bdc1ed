//! Removes the files of deleted partitions and segments.
//!
//! While a file system frees a large file, appends to other files may wait for it. Large files are
//! therefore shortened in steps first. Their names end in `.deleted`, or they are in a `-delete`
//! directory, so the next start removes what a stop or a crash has left.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::os::Shortening;
use kraftig_host::sync::lock;
use kraftig_log::disk::{self, DiskError};
use tokio::sync::Notify;

/// The number of bytes that are freed at once.
const STEP_BYTES: u64 = 8 << 20;
/// Minimum pause after a step. A file system with a journal does most of the work later.
const MIN_PAUSE: Duration = Duration::from_millis(12);
/// Maximum pause after a step.
const MAX_PAUSE: Duration = Duration::from_millis(100);
/// Between these limits, a pause is this many times as long as its step.
const PAUSE_FACTOR: u32 = 3;
/// A removal that has been due for this long gets no pauses, so that removals keep up with writes.
const MAX_PACED: Duration = Duration::from_mins(1);
/// A removal that has been due for this long does not wait for readers. The last one then frees the
/// whole file.
const MAX_READER_WAIT: Duration = Duration::from_secs(3);
/// Maximum number of due removals at which the file of a segment is still added to them.
const MAX_DUE: usize = 10_000;
/// Maximum number of directories for one call, which delays checkpoints and a stop.
const MAX_DIRECTORIES: usize = 64;
/// The offset in the name of the first queued segment. No log reaches it.
const FIRST_QUEUED: u64 = 9_000_000_000_000_000_000;

/// The pending removals of all log directories.
#[derive(Debug, Default)]
pub(in crate::storage) struct Removals {
    /// The directories whose names end in `-delete`, each with the time at which it is due.
    delayed: Mutex<Vec<(Instant, PathBuf)>>,
    /// The removals with large files, oldest first.
    due: Mutex<VecDeque<Removal>>,
    /// The number of segments that were ever queued.
    queued: AtomicU64,
    /// Notified when a removal is added.
    pub(in crate::storage) more: Arc<Notify>,
}

#[derive(Debug)]
struct Removal {
    due_at: Instant,
    large_files: Vec<PathBuf>,
    /// The directory to remove after them.
    directory: Option<PathBuf>,
}

impl Removals {
    /// Schedules the removal of a directory whose name ends in `-delete`.
    pub(in crate::storage) fn add(&self, path: PathBuf, delay: Duration) {
        lock(&self.delayed).push((Instant::now() + delay, path));
        self.more.notify_one();
    }

    /// Removes a file whose name durably ends in `.deleted`, or schedules that if it is large.
    /// `is_scarce` returns whether its disk needs the space now. Blocks.
    pub(in crate::storage) fn remove_file(
        &self,
        path: &Path,
        is_scarce: &dyn Fn() -> bool,
    ) -> Result<(), DiskError> {
        if !is_large_segment(path) || is_scarce() || lock(&self.due).len() >= MAX_DUE {
            return disk::remove(path);
        }
        // The next compaction reuses the name, for a file that must not be shortened yet.
        let offset = FIRST_QUEUED + self.queued.fetch_add(1, Ordering::Relaxed);
        let queued = path.with_file_name(format!("{offset:020}.log.deleted"));
        if disk::rename(path, &queued).is_err() {
            return disk::remove(path);
        }
        let large_files = vec![queued];
        lock(&self.due).push_back(Removal { due_at: Instant::now(), large_files, directory: None });
        self.more.notify_one();
        Ok(())
    }

    /// Returns whether large files await their next step.
    pub(in crate::storage) fn has_due(&self) -> bool {
        !lock(&self.due).is_empty()
    }

    /// Removes the due directories without large files, and takes one step with the other removals.
    /// While `is_scarce`, a step is a whole file. Returns the time for the next call. Blocks.
    pub(in crate::storage) fn remove_due(
        &self,
        now: Instant,
        is_scarce: &dyn Fn() -> bool,
    ) -> Option<Instant> {
        let directories: Vec<_> = lock(&self.delayed)
            .extract_if(.., |(at, _)| *at <= now)
            .take(MAX_DIRECTORIES)
            .collect();
        for (due_at, path) in directories {
            let large_files = large_files_in(&path).unwrap_or_else(|error| {
                if !error.is_not_found() {
                    tracing::warn!("{error}. Removing {} at once", path.display());
                }
                Vec::new()
            });
            let rest = Removal { due_at, large_files, directory: Some(path) }.unless_finished();
            lock(&self.due).extend(rest);
        }
        let Some(mut oldest) = lock(&self.due).pop_front() else {
            return lock(&self.delayed).iter().map(|(at, _)| *at).min();
        };
        let next = oldest.step(now, is_scarce());
        if let Some(rest) = oldest.unless_finished() {
            lock(&self.due).push_front(rest);
        }
        Some(next)
    }
}

impl Removal {
    /// Shortens or removes a file. Returns the end of the pause after that.
    fn step(&mut self, now: Instant, is_scarce: bool) -> Instant {
        let Some(path) = self.large_files.last() else { return now };
        let (started, waited) = (Instant::now(), now.duration_since(self.due_at));
        // After an error, such as for a file of another user, the removal may still succeed.
        match (!is_scarce).then(|| disk::shorten_unused(path, STEP_BYTES)) {
            Some(Ok(Shortening::Shortened)) => {}
            Some(Ok(Shortening::InUse)) if waited < MAX_READER_WAIT => {}
            _ => {
                warn_of_failure(disk::remove(path));
                self.large_files.pop();
            }
        }
        if is_scarce || waited >= MAX_PACED {
            return now;
        }
        let took = started.elapsed();
        now + took + (took * PAUSE_FACTOR).clamp(MIN_PAUSE, MAX_PAUSE)
    }

    /// Removes the directory and returns `None` if no large file is left.
    fn unless_finished(self) -> Option<Self> {
        if !self.large_files.is_empty() {
            return Some(self);
        }
        warn_of_failure(disk::remove_dir(&self.directory?));
        None
    }
}

/// Indexes do not count: those of an active segment are long, but take little space.
fn is_large_segment(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().contains(".log"))
        && disk::len(path).is_ok_and(|len| len > STEP_BYTES)
}

/// Returns the files of a deleted replica that are to be shortened.
fn large_files_in(directory: &Path) -> Result<Vec<PathBuf>, DiskError> {
    // Only the link is removed then.
    if disk::is_link(directory) {
        return Ok(Vec::new());
    }
    let paths = disk::list(directory)?.into_iter().map(|name| directory.join(name));
    let files: Vec<_> = paths.filter(|path| is_large_segment(path)).collect();
    if let Some(parent) = directory.parent().filter(|_| !files.is_empty()) {
        // No power loss may bring back the replica's name with shortened segments.
        disk::sync_dir(parent)?;
    }
    Ok(files)
}

fn warn_of_failure(removed: Result<(), DiskError>) {
    if let Err(error) = removed {
        tracing::warn!("{error}. It is retried after the next start");
    }
}

#[cfg(test)]
mod tests {
    use kraftig_log::disk::simulated::Disk;

    use super::*;

    const LEN: u64 = (1 << 30) + 5;

    /// Creates a segment that takes no space.
    fn segment_in(directory: &Path) -> PathBuf {
        let path = directory.join("00000000000000000000.log.deleted");
        disk::create(&path).unwrap().set_len(LEN).unwrap();
        path
    }

    fn lengths_in(directory: &Path) -> Vec<u64> {
        let names = disk::list(directory).unwrap().into_iter();
        names.map(|name| disk::len(&directory.join(name)).unwrap()).collect()
    }

    #[test]
    fn a_later_file_with_the_name_of_a_queued_one_remains() {
        let (directory, removals) = (tempfile::tempdir().unwrap(), Removals::default());
        removals.remove_file(&segment_in(directory.path()), &|| false).unwrap();
        segment_in(directory.path());
        while removals.remove_due(Instant::now(), &|| false).is_some() {}
        assert_eq!(lengths_in(directory.path()), [LEN]);
    }

    #[test]
    fn a_file_that_has_vanished_leaves_the_queue() {
        let (directory, removals) = (tempfile::tempdir().unwrap(), Removals::default());
        removals.remove_file(&segment_in(directory.path()), &|| false).unwrap();
        drop(directory);
        removals.remove_due(Instant::now(), &|| false);
        assert!(!removals.has_due());
    }

    #[test]
    fn scarce_space_is_freed_at_once() {
        let (directory, removals) = (tempfile::tempdir().unwrap(), Removals::default());
        let path = segment_in(directory.path());
        removals.remove_file(&path, &|| true).unwrap();
        assert!(lengths_in(directory.path()).is_empty());

        removals.remove_file(&segment_in(directory.path()), &|| false).unwrap();
        assert_eq!(lengths_in(directory.path()), [LEN]);
        let now = Instant::now();
        assert_eq!(removals.remove_due(now, &|| true), Some(now));
        assert!(lengths_in(directory.path()).is_empty());
    }

    #[test]
    fn only_an_overdue_removal_has_no_pauses() {
        for delay in [Duration::ZERO, 2 * MAX_PACED] {
            let (directory, removals) = (tempfile::tempdir().unwrap(), Removals::default());
            let (path, now) = (segment_in(directory.path()), Instant::now() + delay);
            removals.remove_file(&path, &|| false).unwrap();
            while let Some(next) = removals.remove_due(now, &|| false) {
                assert_eq!(next >= now + MIN_PAUSE, delay.is_zero());
                assert!(lengths_in(directory.path()).iter().all(|len| len % STEP_BYTES == 0));
            }
            assert!(lengths_in(directory.path()).is_empty());
        }
    }

    #[test]
    fn no_power_loss_brings_back_a_replica_whose_files_may_be_shortened() {
        let simulated = Disk::mount(Path::new("/simulated/removal"));
        let [replica, deleted] = ["t-0", "t-0.1-delete"].map(|name| simulated.path().join(name));
        disk::create_dir_durably(&replica).unwrap();
        disk::create(&replica.join("0.log")).unwrap().set_len(STEP_BYTES + 1).unwrap();
        disk::rename(&replica, &deleted).unwrap();
        assert_eq!(large_files_in(&deleted).unwrap(), [deleted.join("0.log")]);
        for seed in 0..20 {
            let after = simulated.after_power_loss(Path::new("/simulated/after-removal"), seed);
            assert_eq!(disk::list(after.path()).unwrap(), ["t-0.1-delete"], "seed {seed}");
        }
    }

    #[test]
    fn the_targets_of_symbolic_links_remain() {
        let [target, links] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let (segment, removals) = (segment_in(target.path()), Removals::default());
        let [file, directory] = ["0.log.deleted", "t-0.1-delete"].map(|it| links.path().join(it));
        std::os::unix::fs::symlink(&segment, &file).unwrap();
        std::os::unix::fs::symlink(target.path(), &directory).unwrap();
        removals.remove_file(&file, &|| false).unwrap();
        removals.add(directory, Duration::ZERO);
        while removals.remove_due(Instant::now(), &|| false).is_some() {}
        assert!(disk::list(links.path()).unwrap().is_empty());
        assert_eq!(disk::len(&segment).unwrap(), LEN);
    }
}
