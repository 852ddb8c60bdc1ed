//! The disk space of a log directory that appends to partitions must leave.
//!
//! Only a broker that works can free its disk: it deletes topics and changes their retention
//! through the metadata log, and tiered storage has to record an upload before a segment may go.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use kraftig_log::disk::{self, DiskError};

use crate::config::Config;

/// The bytes that are left to the metadata log. It is not written below half of this.
const METADATA_BYTES: u64 = 32 << 20;
/// A file that is removed when the records about tiered storage need its space. Unlike free space,
/// no other program can take it.
const RESERVE: &str = "kraftig-reserve";
const RESERVE_BYTES: u64 = 1 << 20;
/// Maximum number of bytes that are appended between two looks at the file system.
const MAX_BUDGET: u64 = 4 << 20;
/// The bytes for appends with which a full disk has space again, or an eighth of a small one.
const RETURN_BYTES: u64 = 16 << 20;
/// With less free space, deleted files are removed at once. It is twice the largest segment.
const SCARCE_BYTES: u64 = 4 << 30;
/// About the default of `message.max.bytes`.
const LARGE_BATCH_BYTES: u64 = 1 << 20;
/// The number of refreshes for which a quota counts as exceeded. No file system tells what is left.
const QUOTA_REFRESHES: u32 = 60;

/// The state of a disk. A race between appends only causes another look at the file system.
#[derive(Debug, Default)]
pub(in crate::storage) struct Space {
    path: PathBuf,
    has_metadata_log: bool,
    /// Whether the broker has tiered storage.
    keeps_reserve: bool,
    has_reserve: AtomicBool,
    /// The bytes that may be appended before the next look.
    budget: AtomicU64,
    /// The number of refreshes that have to find space before the disk is not full.
    full_for: AtomicU32,
}

impl Space {
    pub(super) fn new(path: &Path, config: &Config) -> Self {
        Self {
            path: path.to_owned(),
            has_metadata_log: share_a_disk(path, &config.metadata_log_dir),
            keeps_reserve: config.tiering.is_some(),
            ..Self::default()
        }
    }

    /// Returns the bytes that appends have to leave.
    fn floor(&self) -> u64 {
        let lacks_reserve = self.keeps_reserve && !self.has_reserve.load(Ordering::Relaxed);
        u64::from(self.has_metadata_log) * METADATA_BYTES + u64::from(lacks_reserve) * RESERVE_BYTES
    }

    /// Fails like a full disk unless this number of bytes may be appended.
    pub(in crate::storage) fn admit(&self, bytes: u64) -> Result<(), DiskError> {
        let (floor, take) = (self.floor(), |budget: u64| budget.checked_sub(bytes));
        if floor == 0 || self.budget.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok()
        {
            return Ok(());
        }
        // If the file system does not tell, the append does.
        let left = disk::room(&self.path).unwrap_or(u64::MAX).checked_sub(floor + bytes);
        self.budget.store(left.unwrap_or(0).min(MAX_BUDGET), Ordering::Relaxed);
        left.map(drop).ok_or_else(|| {
            let why = format!("No space left on device, except {floor} bytes for metadata");
            let source = std::io::Error::new(ErrorKind::StorageFull, why);
            DiskError { action: "append to a log in", path: self.path.clone(), source }
        })
    }

    /// Whether an append has failed for lack of space, and there has not been enough since.
    pub(in crate::storage) fn is_full(&self) -> bool {
        self.full_for.load(Ordering::Relaxed) > 0
    }

    /// Whether appends or a compaction may soon need the space of deleted files. Blocks.
    pub(in crate::storage) fn is_scarce(&self) -> bool {
        self.is_full() || !disk::room(&self.path).is_ok_and(|free| free >= SCARCE_BYTES)
    }

    /// Whether a large batch does not fit, or a quota counts as exceeded. Blocks.
    pub(super) fn is_exhausted(&self) -> bool {
        let has_budget = self.budget.load(Ordering::Relaxed) >= LARGE_BATCH_BYTES;
        let needed = LARGE_BATCH_BYTES + if has_budget { 0 } else { self.floor() };
        self.full_for.load(Ordering::Relaxed) > 1
            || disk::room(&self.path).is_ok_and(|free| free < needed)
    }

    pub(in crate::storage) fn note_full(&self, error: &DiskError) {
        let is_quota = error.source.kind() == ErrorKind::QuotaExceeded;
        self.full_for.store(if is_quota { QUOTA_REFRESHES } else { 1 }, Ordering::Relaxed);
    }

    /// Removes the reserve. Its space is left to the appends that need no admission.
    pub(in crate::storage) fn release_reserve(&self) {
        self.has_reserve.store(false, Ordering::Relaxed);
        self.budget.store(0, Ordering::Relaxed);
        // After an error, the next failed append repeats this.
        let _ = disk::remove(&self.path.join(RESERVE));
    }

    /// Creates the reserve, and ends the state of a full disk, if there is space for that.
    pub(in crate::storage) fn refresh(&self) -> Result<(), DiskError> {
        if self.keeps_reserve && !self.has_reserve.load(Ordering::Relaxed) {
            let path = self.path.join(RESERVE);
            if disk::len(&path).ok() != Some(RESERVE_BYTES) {
                if disk::room(&self.path)? < 2 * RESERVE_BYTES {
                    return Ok(());
                }
                disk::open_or_create(&path)?.write_at(&vec![0xff; RESERVE_BYTES as usize], 0)?;
            }
            self.has_reserve.store(true, Ordering::Relaxed);
        }
        if self.is_full() {
            let size = disk::size_and_available(&self.path).map_or(u64::MAX, |(size, _)| size);
            let needed = self.floor() + RETURN_BYTES.min(size / 8);
            // No other thread lowers it.
            self.full_for.fetch_sub((disk::room(&self.path)? >= needed).into(), Ordering::Relaxed);
        }
        Ok(())
    }
}

fn share_a_disk(one: &Path, other: &Path) -> bool {
    let device = |path: &Path| std::fs::metadata(path).ok().map(|found| found.dev());
    one == other || device(one).is_some_and(|own| device(other) == Some(own))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exceeded_quota_makes_space_scarce_on_any_disk() {
        let space = Space { path: std::env::temp_dir(), ..Space::default() };
        let source = ErrorKind::QuotaExceeded.into();
        space.note_full(&DiskError { action: "append to", path: space.path.clone(), source });
        assert!(space.is_scarce());
    }
}
