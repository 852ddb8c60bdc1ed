//! Removes the files of deleted partitions after a delay.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_log::disk;
use tokio::sync::Notify;

/// The directories whose names end in `-delete`, each with the time of its removal.
#[derive(Debug, Default)]
pub(crate) struct Removals {
    deleted: Mutex<Vec<(Instant, PathBuf)>>,
    /// Notified when a directory is added.
    pub(in crate::storage) more: Arc<Notify>,
}

impl Removals {
    pub(in crate::storage) fn add(&self, path: PathBuf, delay: Duration) {
        lock(&self.deleted).push((Instant::now() + delay, path));
        self.more.notify_one();
    }

    /// Removes the directories that are due. Returns the time of the next removal. Blocks.
    pub(crate) fn remove_due(&self) -> Option<Instant> {
        let now = Instant::now();
        let due = {
            let mut deleted = lock(&self.deleted);
            let (due, later): (Vec<_>, _) = deleted.drain(..).partition(|(at, _)| *at <= now);
            *deleted = later;
            due
        };
        for (_, path) in due {
            if let Err(e) = disk::remove_dir(&path) {
                tracing::warn!("{e}. It is retried after the next start");
            }
        }
        lock(&self.deleted).iter().map(|(at, _)| *at).min()
    }
}
