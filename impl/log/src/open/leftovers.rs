//! Completes or reverts operations that were interrupted by a shutdown or crash: deleted files
//! (`.deleted`) and compacted segments. Kafka's cleaner writes compacted segments as `.cleaned` and
//! renames them to `.swap` once they are flushed, the newest first. Then it removes the segments
//! that they replace, the oldest first, and removes the suffix. A `.swap` at or after a `.cleaned`
//! has therefore not replaced anything yet. Any other `.swap` is completed. It replaces the
//! segments up to its last batch. Later ones of its group may stay, which only leaves records to
//! the next compaction.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{self, DiskError};
use crate::error::LogError;
use crate::files::manifest::{MANIFEST, Manifest};
use crate::segment::read::{ReadSlice, StoredBatches};

/// The file name extensions of a segment's files.
const KINDS: [&str; 5] = [LOG, "index", "timeindex", "txnindex", "snapshot"];
const LOG: &str = "log";

/// A file of a segment, identified by its name. Other files are not touched.
struct SegmentFile {
    path: PathBuf,
    base: i64,
    kind: &'static str,
    /// The suffix: `deleted`, `cleaned`, `swap`, or empty.
    mark: String,
}

impl SegmentFile {
    fn parse(directory: &Path, name: &str) -> Option<Self> {
        let (digits, rest) = name.split_once('.')?;
        let (kind, mark) = rest.split_once('.').unwrap_or((rest, ""));
        let kind = KINDS.into_iter().find(|known| *known == kind)?;
        let is_offset = digits.len() == 20 && digits.bytes().all(|b| b.is_ascii_digit());
        let base = is_offset.then(|| digits.parse().ok()).flatten()?;
        Some(Self { path: directory.join(name), base, kind, mark: mark.to_owned() })
    }

    fn is_log(&self) -> bool {
        self.kind == LOG
    }

    /// Returns the path without the suffix.
    fn place(&self) -> PathBuf {
        self.path.with_extension("")
    }
}

/// Completes or reverts interrupted operations and returns the base offsets of the segments,
/// ascending. `names` is the listing of the directory. After a power loss at any point, the next
/// start continues. The indexes of a segment that the `manifest` misses stay for its repair.
pub(crate) fn settle(
    directory: &Path,
    names: &[String],
    manifest: Option<&Manifest>,
) -> Result<Vec<i64>, LogError> {
    let mut found = files_among(directory, names);
    if found.iter().any(|file| !file.mark.is_empty()) {
        settle_marked(directory, found)?;
        found = files(directory)?;
    }
    found.retain(|file| file.mark.is_empty());
    let logs = found.iter().filter(|file| file.is_log());
    let bases: Vec<i64> = logs.map(|file| file.base).collect();
    found.retain(|file| file.kind.ends_with("index") && bases.binary_search(&file.base).is_err());
    let missing = manifest.map_or_default(|manifest| manifest.missing(&bases));
    found.retain(|file| missing.iter().all(|segment| segment.start != file.base));
    remove_all(&found)?;
    if let Some(first) = found.first() {
        tracing::warn!(
            "Removed index files without a segment, {} in total, such as {}",
            found.len(),
            first.path.display()
        );
    }
    Ok(bases)
}

fn settle_marked(directory: &Path, mut found: Vec<SegmentFile>) -> Result<(), LogError> {
    let mut take = |mark| found.extract_if(.., |file| file.mark == mark).collect::<Vec<_>>();
    remove_all(&take("deleted"))?;
    let (cleaned, mut swapped) = (take("cleaned"), take("swap"));
    if let Some(first) = cleaned.iter().map(|file| file.base).min() {
        let unfinished: Vec<_> = swapped.extract_if(.., |file| file.base >= first).collect();
        remove_all(&unfinished)?;
        // Flushed before the `.cleaned` files are removed: without these, a remaining `.swap` would
        // look complete.
        disk::sync_dir(directory)?;
        remove_all(&cleaned)?;
    }
    if swapped.is_empty() { Ok(()) } else { finish(directory, swapped) }
}

/// Replaces segments by the compacted ones.
fn finish(directory: &Path, swapped: Vec<SegmentFile>) -> Result<(), LogError> {
    let (logs, indexes): (Vec<_>, Vec<_>) = swapped.into_iter().partition(SegmentFile::is_log);
    let mut replaced: Option<(i64, i64)> = None;
    for log in &logs {
        let end = match end_of(&log.path)? {
            Some(end) => end,
            // The old segments still exist, because the oldest one is removed first. An empty or
            // damaged new segment can be removed without losing records.
            None if disk::exists(&logs[0].place())? => {
                // An index without a log would look as if its log had been renamed already.
                remove_all(&indexes)?;
                disk::sync_dir(directory)?;
                return Ok(remove_all(&logs)?);
            }
            // The index of aborted transactions of the first old segment may still exist.
            None if disk::len(&log.path)? == 0 => log.base.saturating_add(1),
            None => return Err(LogError::UnfinishedSwap(log.path.clone())),
        };
        let (first, last) = replaced.unwrap_or((log.base, end));
        replaced = Some((first.min(log.base), last.max(end)));
    }
    // Each step is flushed before the next one, so that an old segment cannot reappear beside a new
    // one.
    for log in &logs {
        disk::open(&log.path)?.sync()?;
    }
    disk::sync_dir(directory)?;
    if let Some((first, end)) = replaced {
        let mut old = files(directory)?;
        old.retain(|file| {
            file.mark.is_empty() && file.kind != "snapshot" && (first..end).contains(&file.base)
        });
        remove_all(&old)?;
        disk::sync_dir(directory)?;
    }
    // The log is renamed first: an index without the suffix beside a log with it would be mistaken
    // for an old one.
    for files in [&logs, &indexes] {
        for file in files {
            disk::rename(&file.path, &file.place())?;
        }
        disk::sync_dir(directory)?;
    }
    Ok(())
}

/// Returns the offset after the last batch of a compacted segment, or `None` if it is empty or
/// damaged.
fn end_of(path: &Path) -> Result<Option<i64>, LogError> {
    let file = disk::open(path)?;
    let len = file.len()? as usize;
    let mut end = None;
    for batch in StoredBatches::new(ReadSlice::new(Arc::new(file), 0, len)) {
        let batch = match batch {
            Err(LogError::Damaged { .. }) => return Ok(None),
            batch => batch?,
        };
        if batch.header.verify_crc(&batch.bytes).is_err() {
            return Ok(None);
        }
        end = Some(batch.header.next_offset());
    }
    Ok(end)
}

/// Returns the segments' files, sorted by name.
fn files(directory: &Path) -> Result<Vec<SegmentFile>, DiskError> {
    Ok(files_among(directory, &disk::list(directory)?))
}

fn files_among(directory: &Path, names: &[String]) -> Vec<SegmentFile> {
    let names = names.iter().filter(|name| !name.starts_with(MANIFEST));
    names.filter_map(|name| SegmentFile::parse(directory, name)).collect()
}

fn remove_all(files: &[SegmentFile]) -> Result<(), DiskError> {
    files.iter().try_for_each(|file| disk::remove(&file.path))
}
