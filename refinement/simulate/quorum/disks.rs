//! Changes the files of a metadata log without its node. Every change is durable at once.

use std::ops::Range;
use std::path::{Path, PathBuf};

use kraftig_log::disk::simulated::SECTOR;
use kraftig_log::disk::{self, DiskError};
use kraftig_wire::batch::BatchHeader;

use super::random::Random;

/// The position of the epoch in a batch. The checksum does not cover it, and a start notices a
/// wrong one only if it contradicts another epoch.
const EPOCH: Range<usize> = 12..16;
/// The size of a file's end, which is damaged more often because followers fetch it.
const TAIL_BYTES: usize = 1_000;

/// Damage to a segment or a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    FlippedBit,
    ZeroSector,
    CutSegment,
    LostSegment,
    /// A bit of a snapshot flips, or its end is cut off.
    BadSnapshot,
}

impl Damage {
    /// Returns the files that can be damaged, the oldest first.
    pub(super) fn targets(self, directory: &Path) -> Result<Vec<PathBuf>, DiskError> {
        let extension = if self == Self::BadSnapshot { "checkpoint" } else { "log" };
        let mut targets = Vec::new();
        for name in disk::list(directory)? {
            let path = directory.join(name);
            if path.extension().is_some_and(|it| it == extension) && disk::len(&path)? > 0 {
                targets.push(path);
            }
        }
        Ok(targets)
    }

    /// Damages one of the [`targets`](Self::targets).
    pub(super) fn apply(self, directory: &Path, random: &mut Random) -> Result<(), DiskError> {
        let targets = self.targets(directory)?;
        let Some(path) = targets.get(place(random, targets.len(), 1)) else { return Ok(()) };
        let (bytes, file) = (disk::read(path)?, disk::open(path)?);
        let position = place(random, bytes.len(), TAIL_BYTES);
        match self {
            Self::CutSegment => file.set_len(position as u64)?,
            Self::BadSnapshot if random.percent(30) => file.set_len(position as u64)?,
            Self::FlippedBit | Self::BadSnapshot => {
                let position = outside_epochs(&bytes, position);
                file.write_at(&[bytes[position] ^ (1 << random.below(8))], position as u64)?;
            }
            Self::ZeroSector => {
                let start = position - position % SECTOR;
                let zeros = vec![0; SECTOR.min(bytes.len() - start)];
                file.write_at(&zeros, start as u64)?;
            }
            Self::LostSegment => disk::remove(path)?,
        }
        flush(directory)
    }
}

/// Returns an index below `length`. In half of the calls it is one of the last `tail` ones.
fn place(random: &mut Random, length: usize, tail: usize) -> usize {
    let first = if random.percent(50) { length.saturating_sub(tail) } else { 0 };
    first + random.below((length - first) as u64) as usize
}

/// Returns `position`, or a later one if it is in the [`EPOCH`] of a batch.
fn outside_epochs(batches: &[u8], position: usize) -> usize {
    let mut start = 0;
    while let Ok(header) = BatchHeader::parse(&batches[start..])
        && start + header.size() <= position
    {
        start += header.size();
    }
    let skipped = if EPOCH.contains(&(position - start)) { EPOCH.len() } else { 0 };
    (position + skipped).min(batches.len() - 1)
}

/// Flushes a directory and all its files, as an operating system may do at any time.
pub(super) fn flush(directory: &Path) -> Result<(), DiskError> {
    for name in disk::list(directory)? {
        disk::open(&directory.join(name))?.sync()?;
    }
    disk::sync_dir(directory)?;
    flush_parent(directory)
}

fn flush_parent(path: &Path) -> Result<(), DiskError> {
    path.parent().map_or(Ok(()), disk::sync_dir)
}

/// Removes the content of a file.
pub(super) fn empty(file: &Path) -> Result<(), DiskError> {
    disk::create(file)?.sync()
}

/// Removes a file.
pub(super) fn remove(file: &Path) -> Result<(), DiskError> {
    disk::remove(file)?;
    flush_parent(file)
}

/// Removes a directory with its files.
pub(super) fn wipe(directory: &Path) -> Result<(), DiskError> {
    disk::remove_dir(directory)?;
    flush_parent(directory)
}

/// The names and the contents of a directory's files at one moment.
pub(super) struct Archive(Vec<(String, Vec<u8>)>);

impl Archive {
    pub(super) fn of(directory: &Path) -> Result<Self, DiskError> {
        let mut files = Vec::new();
        for name in disk::list(directory)? {
            let bytes = disk::read(&directory.join(&name))?;
            files.push((name, bytes));
        }
        Ok(Self(files))
    }

    /// Replaces the directory by this copy.
    pub(super) fn restore(&self, directory: &Path) -> Result<(), DiskError> {
        wipe(directory)?;
        disk::create_dir(directory)?;
        for (name, bytes) in &self.0 {
            let file = disk::create(&directory.join(name))?;
            if !bytes.is_empty() {
                file.write_at(bytes, 0)?;
            }
        }
        flush(directory)
    }
}
