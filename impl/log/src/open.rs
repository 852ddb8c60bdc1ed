//! Opens existing logs: by their indexes after a clean shutdown, by reading the segments after a
//! crash.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use kraftig_mutable::mutable;
use kraftig_spec::partition::Epochs;
use kraftig_spec::repair::{LostEnd, gap_is_hole, log_start};
use kraftig_spec::types::{Offset, TopicId};

use crate::checkpoint::{self, CheckpointError, LEADER_EPOCH, PARTITION_METADATA};
use crate::config::LogConfig;
use crate::damage::{Inspection, typed};
use crate::disk::{self, DiskError};
use crate::error::LogError;
use crate::leftovers;
use crate::load::Loader;
use crate::log::Log;
use crate::manifest::{Current, MANIFEST, Manifest};
use crate::purged::PURGED;
use crate::read::Headers;
use crate::segment::{Segment, log_path};

/// The known state of a log before it is opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Known {
    /// Whether the log directory was shut down cleanly. Always `false` for the metadata log.
    pub clean: bool,
    /// `recovery-point-offset-checkpoint`: segments below this offset are flushed and are not read
    /// again. If this or the start offset is beyond the log end offset, the log was longer before.
    /// Both checkpoints must then be rewritten before the next append.
    pub recovery_point: i64,
    /// `log-start-offset-checkpoint`: the log start offset, unless the first segment begins later.
    /// An offset beyond the end of the existing records is ignored, so that it does not delete
    /// them. A [manifest](crate::MANIFEST) has precedence.
    pub start_offset: i64,
    /// Whether this is the metadata log, in which offsets have no gaps and epochs never decrease.
    /// Other logs retain every batch with a valid checksum.
    pub contiguous: bool,
    /// `replication-offset-checkpoint`: the markers below this offset are committed. It is also
    /// needed if the file of [`Log::purged`] is damaged.
    pub high_watermark: i64,
    /// `cleaner-offset-checkpoint`: below this offset, a gap is no sign of damage. It is also
    /// needed if the file of [`Log::purged`] is damaged.
    pub compacted_end: i64,
    /// Whether the topic may be tiered. A log without a manifest then starts at `start_offset`,
    /// even if its first segment begins later. See [`Log::log_start`].
    pub may_be_tiered: bool,
}

impl Known {
    /// Returns whether a `gap` at the end of a segment is a hole.
    pub(crate) fn is_hole(&self, gap: &Range<i64>) -> bool {
        !self.clean
            && gap_is_hole(&typed(gap), Offset(self.recovery_point), Offset(self.compacted_end))
    }
}

/// The result of the recovery of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The number of segments that were read and checked.
    pub segments_read: usize,
    /// The first damage (file, position and reason), if any. The log was truncated there.
    pub damage: Option<String>,
    /// The number of bytes that were truncated.
    pub bytes_lost: u64,
    /// The first new [hole](Log::holes), if any. It was not truncated, because it was flushed and
    /// the log continues after it.
    pub damage_kept: Option<String>,
    /// The log start offset that was ignored because it is beyond the end of the existing records.
    /// It must be corrected before the log grows up to there, or the next start would use it.
    pub ignored_start: Option<i64>,
}

#[mutable]
impl Log {
    /// Opens the log in `directory`, which was created by [`create`](Log::create) or Kafka. After a
    /// crash it reads the last segment and each segment that reaches beyond the recovery point,
    /// checks all batches with their CRCs and rebuilds the indexes. The log is truncated at the
    /// first incomplete or damaged batch. Damage in flushed data is stored instead: as a
    /// [hole](Self::holes) if the log continues after it, otherwise as a [lost
    /// end](Self::condition).
    pub fn open(
        directory: &Path,
        mut known: Known,
        config: Arc<LogConfig>,
        now: i64,
    ) -> Result<(Self, Recovery), LogError> {
        let names = disk::list(directory)?;
        let metadata = directory.join(PARTITION_METADATA);
        let topic_id = none_if_malformed(checkpoint::read_partition_metadata(&metadata))?.flatten();
        let has_manifest = !known.contiguous && names.iter().any(|name| name == MANIFEST);
        let stored = if has_manifest { Manifest::read(directory, topic_id)? } else { None };
        let mut bases = leftovers::settle(directory, &names, stored.as_ref())?;
        if let Some(manifest) = stored.as_ref().filter(|it| it.restart_at.is_some()) {
            let log = Self::open_restarting(directory, &names, topic_id, manifest, config, now)?;
            return Ok((log, Recovery::default()));
        }
        let first = bases.first().copied().unwrap_or(known.start_offset.max(0));
        let listed_start = stored.as_ref().map(|manifest| Offset(manifest.start));
        let Offset(mut start) = log_start(listed_start, Offset(known.start_offset), Offset(first));
        let mut manifest = stored.clone().unwrap_or_else(|| Manifest::new(start));
        let mut missing = None;
        if stored.is_some() {
            // Only a checkpoint raises the stored start, and that has the log start offset.
            let remote_start = manifest.log_start.filter(|_| start == manifest.start);
            manifest.set_starts(remote_start.unwrap_or(start), start);
            if remote_start.is_some() {
                restore_local_start(directory, start, &mut bases)?;
                known.recovery_point = known.recovery_point.max(start);
            }
            missing = restore_missing(directory, topic_id, &config, &mut manifest, &mut bases)?;
            known.recovery_point = known.recovery_point.max(fit_entries(&mut manifest, &bases));
        }
        let stored_epochs = stored_epochs(directory, &bases)?;
        let mut loader =
            Loader::new(directory, known, &config, &mut manifest, stored_epochs.as_ref());
        let mut segments = loader.open_segments(&bases, now)?;
        let Loader { mut epochs, mut recovery, mut end, rebuild_from, gaps, .. } = loader;
        recovery.damage_kept = missing.or(recovery.damage_kept);
        if segments.is_empty() {
            end = start;
            segments.push(Segment::create(directory, end, &config, now)?);
        }
        if recovery.damage.is_some() {
            disk::sync_dir(directory)?;
        }
        // The leader of a partition may have started an epoch without any records. In the metadata
        // log only epochs with records count, because votes are compared by them.
        epochs.truncate_from_end(end + i64::from(!known.contiguous));
        let has_batches = segments.iter().any(|segment| segment.size > 0);
        if has_batches && known.start_offset > end.max(listed_start.map_or(0, |it| it.0)) {
            recovery.ignored_start = Some(known.start_offset);
            start = if stored.is_some() { start } else { segments[0].base };
        }
        if stored.is_none() && known.may_be_tiered && start <= end {
            // A start that is too low is corrected by the metadata of the remote segments.
            let checkpoint = if recovery.ignored_start.is_some() { 0 } else { known.start_offset };
            manifest.set_starts(checkpoint.max(0), start);
        }
        let mut log = Self {
            is_metadata: known.contiguous,
            topic_id,
            has_files: true,
            segments,
            start: start.min(end),
            end,
            flushed: if known.clean { end } else { known.recovery_point.min(end) },
            // After a crash it is unknown which entries of the directory are durable.
            directory_unflushed: !known.clean,
            epochs,
            manifest: stored.map(Current::new).map(Box::new),
            gaps_at_open: gaps,
            ..Self::empty(directory.to_path_buf(), TopicId::default(), None, config, now)
        };
        log.count_cuts(&names)?;
        log.store_damage(manifest, known, start)?;
        log.load_producers(rebuild_from)?;
        log.locate_markers(known.high_watermark);
        if start > end {
            log.restart_at(log.manifest().log_start.unwrap_or(start), now)?;
        }
        log.mark_end(now)?;
        if !log.is_metadata {
            log.restore_first_epochs()?;
        }
        if names.iter().any(|name| name == PURGED) {
            log.load_purged(known.high_watermark.max(known.compacted_end))?;
        }
        let is_stored = stored_epochs.as_ref() == Some(&log.epochs);
        let first_offset = log.log_start();
        log.has_obsolete_epochs = log.epochs.truncate_from_start(first_offset);
        if !is_stored || log.has_obsolete_epochs && log.is_metadata {
            log.epochs_dropped()?;
        }
        Ok((log, recovery))
    }

    /// Stores the holes that were found in `manifest`, and a lost end. The log is about to start at
    /// `start`.
    fn store_damage(
        &mut self,
        mut manifest: Manifest,
        known: Known,
        start: i64,
    ) -> Result<(), LogError> {
        let [end, recovery_point, high_watermark] =
            [self.end.max(start), known.recovery_point, known.high_watermark].map(Offset);
        let lost = LostEnd::at_start(end, recovery_point, high_watermark);
        manifest.lost_end = lost.map(|lost| lost.and(manifest.lost_end)).or(manifest.lost_end);
        manifest.was_flushed = manifest.was_flushed.max(lost.map(|_| known.recovery_point));
        manifest.holes.remove(&typed(&(self.end..i64::MAX)));
        manifest.unlist(&(self.active().base..i64::MAX));
        manifest.start_at(start);
        if self.manifest.is_none() && !manifest.has_damage() {
            if manifest.log_start.is_some() {
                // The checkpoint has that offset until the manifest is first written.
                self.set_manifest(manifest);
            }
            return Ok(());
        }
        self.update_manifest(|stored| *stored = manifest)
    }

    /// Returns the ends of the unflushed segments that did not reach up to the next one when the
    /// log was opened.
    ///
    /// A power loss may take whole batches from the end of a segment and leave the next segment.
    /// Compaction causes the same, so the files alone do not show a loss, and nothing is truncated.
    /// If flushed batches are missing, there is a [hole](Self::holes) instead.
    pub fn gaps_at_open(&self) -> &[i64] {
        &self.gaps_at_open
    }
}

/// Creates an empty segment at the local start of a tiered log that has lost all segments from
/// there on. The log then has a lost end, but keeps its remote records.
fn restore_local_start(
    directory: &Path,
    start: i64,
    bases: &mut Vec<i64>,
) -> Result<(), DiskError> {
    if bases.last().is_some_and(|last| *last < start) {
        disk::create(&log_path(directory, start))?;
        disk::sync_dir(directory)?;
        bases.push(start);
    }
    Ok(())
}

/// Turns the segments that are missing among those at `bases` into holes with empty files. Returns
/// a description of the first new hole.
fn restore_missing(
    directory: &Path,
    topic_id: Option<TopicId>,
    config: &LogConfig,
    manifest: &mut Manifest,
    bases: &mut Vec<i64>,
) -> Result<Option<String>, LogError> {
    if is_outdated(directory, config, manifest, bases)? {
        tracing::warn!(
            "The manifest {} is older than the segments. Ignoring their list",
            directory.join(MANIFEST).display()
        );
        manifest.segments.clear();
    }
    let missing = manifest.missing(bases);
    if missing.is_empty() {
        return Ok(None);
    }
    let mut first = None;
    for offsets in &missing {
        let was_empty = manifest.entry(offsets.start).is_some_and(|entry| entry.size == 0);
        if !was_empty && manifest.add_hole(offsets).is_some() {
            let path = log_path(directory, offsets.start);
            first.get_or_insert_with(|| format!("{} is missing", path.display()));
        }
    }
    // An empty file without its hole would look like the work of compaction.
    disk::replace(&directory.join(MANIFEST), manifest.text(topic_id).as_bytes())?;
    for offsets in missing {
        disk::create(&log_path(directory, offsets.start))?;
        bases.push(offsets.start);
    }
    bases.sort_unstable();
    disk::sync_dir(directory)?;
    Ok(first)
}

/// Returns whether the offsets of a missing segment are in the one before it. The manifest is then
/// a copy from before a compaction or a truncation.
pub(crate) fn is_outdated(
    directory: &Path,
    config: &LogConfig,
    manifest: &Manifest,
    bases: &[i64],
) -> Result<bool, DiskError> {
    for missing in manifest.missing(bases) {
        let Some(&base) = bases.iter().rfind(|base| **base < missing.start) else { continue };
        let path = log_path(directory, base);
        let length = disk::len(&path)?;
        if manifest.entry(base).is_none_or(|entry| u64::from(entry.size) != length)
            && Inspection::new(path, base..i64::MAX, 0, config).find_end(None)? > missing.start
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Removes the entries that do not end at the next one of `bases`. Returns the offset up to which
/// the entries show that the log was flushed.
pub(crate) fn fit_entries(manifest: &mut Manifest, bases: &[i64]) -> i64 {
    let mut flushed = 0;
    manifest.segments.retain(|entry| {
        let next = bases.get(bases.partition_point(|base| *base <= entry.base));
        if next.is_none_or(|next| *next == entry.end) {
            flushed = entry.end;
        }
        next == Some(&entry.end)
    });
    flushed
}

/// Returns the content of a file, or `None` if it is damaged. Other errors are returned, because
/// the file may be valid.
fn none_if_malformed<T>(read: Result<T, CheckpointError>) -> Result<Option<T>, LogError> {
    match read {
        Ok(found) => Ok(Some(found)),
        Err(error @ CheckpointError::Malformed { .. }) => {
            tracing::warn!("{error}. Ignoring the damaged file");
            Ok(None)
        }
        Err(CheckpointError::Disk(error)) => Err(error.into()),
    }
}

/// Returns the epochs from their file. Returns `None` if they must be recovered from the batches,
/// because the file is missing or damaged, or does not ascend.
fn stored_epochs(directory: &Path, bases: &[i64]) -> Result<Option<Epochs>, LogError> {
    let entries = none_if_malformed(checkpoint::read_epochs(&directory.join(LEADER_EPOCH)))?;
    let Some(entries) = entries else {
        return Ok(None);
    };
    if entries.is_empty() {
        // No epochs are valid for an empty log and for messages from before Kafka 0.11, which have
        // none.
        for base in bases {
            let slice = Segment::open(directory, *base, 0)?.slice(directory, 0)?;
            let first = slice.and_then(|slice| Headers::new(slice).next());
            if first.is_some_and(|first| first.is_ok_and(|(_, header)| header.batch().is_some())) {
                return Ok(None);
            }
        }
    }
    Ok(Epochs::from_entries(entries).ok())
}

/// Returns the offset from a file name that consists of 20 digits and `suffix`.
fn offset_of(name: &str, suffix: &str) -> Option<i64> {
    let digits = name.strip_suffix(suffix)?;
    let plain = digits.len() == 20 && digits.bytes().all(|b| b.is_ascii_digit());
    plain.then(|| digits.parse().ok()).flatten()
}

pub(crate) fn offsets_of(names: &[String], suffix: &str) -> Vec<i64> {
    // For names of equal length, the order of the names is the order of the numbers.
    names.iter().filter_map(|name| offset_of(name, suffix)).collect()
}
