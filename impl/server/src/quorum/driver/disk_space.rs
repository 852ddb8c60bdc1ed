//! Monitors the free disk space of the metadata log. A node must stop writing before the disk is
//! full, because it cannot continue after a failed write.

use std::path::{Path, PathBuf};
use std::time::Duration;

use kraftig_log::disk::{self, DiskError};
use kraftig_spec::quorum::Event;

use super::{Driver, Environment, QuorumError};

/// Interval between checks while nothing is written. Each write is preceded by a check.
const INTERVAL: Duration = Duration::from_secs(1);
/// Free disk space, in bytes, that must remain after a write: twice the size of the largest batch
/// (`internal.metadata.max.batch.size.in.bytes`, 8 MiB). It is for the bytes that no check counts:
/// the first batch of a leader, which has some hundred bytes, the files of a new segment, and
/// `leader-epoch-checkpoint`, which temporarily exists twice (`quorum-state` is overwritten in
/// place). It is also for other programs that write to the same file system between a check and the
/// write.
const LOW: u64 = 16 << 20;
/// Free disk space, in bytes, at which a full disk counts as usable again. The difference to
/// [`LOW`] prevents frequent changes.
const HIGH: u64 = 2 * LOW;

/// The disk space state of a directory.
pub(super) struct DiskSpace {
    directory: PathBuf,
    look_at: Duration,
    /// The size of the write that did not fit, in bytes, or `None` while there is enough disk
    /// space.
    lacking: Option<u64>,
}

impl DiskSpace {
    /// Creates the state. The disk counts as usable until the first check.
    pub(super) fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), look_at: Duration::ZERO, lacking: None }
    }

    /// Returns the time of the next check.
    pub(super) fn deadline(&self) -> Duration {
        self.look_at
    }

    /// Checks whether `bytes` can be written. Returns whether the disk is full if that has changed.
    fn look(&mut self, now: Duration, bytes: u64) -> Result<Option<bool>, DiskError> {
        self.look_at = now + INTERVAL;
        let free = disk::room(&self.directory)?;
        let directory = self.directory.display();
        match self.lacking {
            None if free < LOW.saturating_add(bytes) => {
                tracing::error!(
                    "The disk of {directory} is full: {free} bytes are free, and a write of {bytes} bytes must leave {LOW}. Until there is space, this node does not lead the quorum or fetch metadata, but continues to vote. Delete or move other files of the file system, or enlarge it; the node then continues without a restart"
                );
                self.lacking = Some(bytes);
                Ok(Some(true))
            }
            Some(lacking) if free >= HIGH.saturating_add(lacking) => {
                tracing::info!(
                    "The disk of {directory} has space again: {free} bytes. This node participates in the quorum again"
                );
                self.lacking = None;
                Ok(Some(false))
            }
            _ => Ok(None),
        }
    }
}

impl<E: Environment> Driver<E> {
    /// Checks whether `bytes` can be written, and notifies the protocol of a change.
    pub(super) fn has_space_for(&mut self, bytes: usize) -> Result<bool, QuorumError> {
        if let Some(full) = self.disk_space.look(self.env.now(), bytes as u64)? {
            self.step(Event::DiskFull { full })?;
        }
        Ok(self.disk_space.lacking.is_none())
    }
}
