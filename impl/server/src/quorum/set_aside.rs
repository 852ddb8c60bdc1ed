//! Keeps the bytes that a repair takes out of the metadata log, in files that end with
//! `.set-aside`. No node reads or deletes them.

use std::path::{Path, PathBuf};

use kraftig_log::disk::{self, DiskError, File};
use kraftig_log::snapshot;
use kraftig_spec::types::Offset;

use super::recovery::segments;

/// The files that are derived from segments, by the ends of their names.
const DERIVED: [&str; 5] =
    [".index", ".timeindex", ".txnindex", ".snapshot", "leader-epoch-checkpoint"];
const COPY_BYTES: usize = 1 << 20;

/// Returns an unused name for a file that is set aside.
fn free_name(file: &Path) -> Result<PathBuf, DiskError> {
    let mut number = 1_u64;
    loop {
        let mut name = file.as_os_str().to_owned();
        name.push(format!(".{number}.set-aside"));
        if !disk::exists(Path::new(&name))? {
            return Ok(name.into());
        }
        number += 1;
    }
}

fn sync_parent(file: &Path) -> Result<(), DiskError> {
    file.parent().map_or(Ok(()), disk::sync_dir)
}

/// Sets a file aside, durably.
pub(super) fn file(file: &Path) -> Result<(), DiskError> {
    disk::rename(file, &free_name(file)?)?;
    sync_parent(file)
}

/// Sets the bytes of a file from `position` on aside, durably.
pub(super) fn tail(path: &Path, position: u64) -> Result<(), DiskError> {
    let file = disk::open(path)?;
    if position < file.len()? {
        copy_tail(&file, position, &free_name(path)?)?;
        file.set_len(position)?;
        file.sync()?;
    }
    Ok(())
}

/// Creates the file `to` with the bytes of `from` from `position` on, atomically and durably.
pub(super) fn copy_tail(from: &File, position: u64, to: &Path) -> Result<(), DiskError> {
    // With ".checkpoint" in its name, only the owner can read it, like all files with metadata.
    let unfinished = to.with_file_name("kraftig-repair.checkpoint.tmp");
    let copy = disk::create(&unfinished)?;
    let (mut buffer, mut copied) = (vec![0; COPY_BYTES], 0);
    loop {
        let read = from.read_at(&mut buffer, position + copied)?;
        if read == 0 {
            break;
        }
        copy.write_at(&buffer[..read], copied)?;
        copied += read as u64;
    }
    copy.sync()?;
    disk::rename(&unfinished, to)?;
    sync_parent(to)
}

/// Sets all segments aside. After a crash, the remaining ones are the beginning of the log.
pub(super) fn log(directory: &Path) -> Result<(), DiskError> {
    for segment in segments(directory)?.iter().rev() {
        file(segment)?;
    }
    for name in disk::list(directory)? {
        if DERIVED.iter().any(|end| name.ends_with(end)) {
            disk::remove(&directory.join(name))?;
        }
    }
    disk::sync_dir(directory)
}

/// Sets all snapshots aside that end at `from` or later.
pub(super) fn snapshots(directory: &Path, from: Offset) -> Result<(), DiskError> {
    let mut later = snapshot::list(directory)?.into_iter().filter(|id| id.end >= from);
    later.try_for_each(|id| file(&snapshot::path(directory, id)))
}
