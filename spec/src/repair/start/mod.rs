//! Decides what counts at a start: the manifest, the checkpoints, the epochs or the segments.
//!
//! 1. The loader collects the [`Facts`], and [`plan`] compares them.
//! 2. It creates the [absent](Plan::absent) files, and opens each segment in its [`OpenMode`].
//! 3. [`Plan::conclude`] compares the end that it has reached with the end that was expected.
//!
//! Only the manifest has a checksum, so it has precedence. No crash may look like damage.

#[cfg(all(test, not(feature = "model")))]
mod tests;

use std::ops::Range;

use kraftig_mutable::mutable;

use super::manifest::{Entry, Manifest};
use super::{LostEnd, gap_is_hole, log_start};
use crate::types::Offset;

/// What the log directory has stored about a log. An offset without an entry is 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checkpoints {
    /// Whether the directory was shut down cleanly.
    pub is_clean: bool,
    /// The records below this offset are flushed.
    pub recovery_point: i64,
    /// The log start offset.
    pub start: i64,
    /// The records below this offset are committed.
    pub high_watermark: i64,
    /// Compaction has reached this offset.
    pub compacted_end: i64,
}

/// The file of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct File {
    /// The base offset in its name.
    pub base: i64,
    /// Its size in bytes.
    pub size: u32,
}

/// The inputs that a start has before it reads a segment.
#[derive(Clone, Copy, Debug, Default)]
pub struct Facts<'a> {
    /// The checkpoints.
    pub checkpoints: Checkpoints,
    /// The manifest, unless it is missing or damaged.
    pub manifest: Option<&'a Manifest>,
    /// The segments, ascending.
    pub files: &'a [File],
    /// Whether the file of the leader epochs is valid.
    pub has_epochs: bool,
    /// Whether this is the metadata log, in which offsets have no gaps.
    pub is_metadata: bool,
    /// Whether the topic may be tiered.
    pub may_be_tiered: bool,
}

/// How a segment is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// Use its indexes.
    Load,
    /// Read its headers, for the indexes and the leader epochs.
    Reindex,
    /// Check each batch, and truncate it at the first one that a crash has damaged.
    Recover,
    /// Find its holes. This also follows if another mode meets damage in flushed batches.
    Salvage,
    /// Delete it, because the log ends before it.
    Remove,
}

/// A segment, and what is expected of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment {
    /// Its file, which is empty if it was absent.
    pub file: File,
    /// The base offset of the next segment.
    pub next_base: Option<i64>,
    /// Its entry in the manifest.
    pub entry: Option<Entry>,
    /// Whether no crash can have changed it.
    pub is_flushed: bool,
    has_hole: bool,
}

/// The result of [`plan`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The start, the known damage, and the entries that fit the names of the segments. The loader
    /// adds the holes that it finds.
    pub manifest: Manifest,
    /// The segments, ascending.
    pub segments: Vec<Segment>,
    /// The base offsets of the files that a compaction has merged into a listed segment. They are
    /// set aside.
    pub merged: Vec<i64>,
    /// The base offsets of those that have to be created, as empty files.
    pub absent: Vec<i64>,
    /// The manifest to store before the absent files are created. An empty file without its hole
    /// would look like the work of compaction.
    pub interim_manifest: Option<Manifest>,
    /// The first absent segment that is a new hole.
    pub first_missing: Option<i64>,
    /// Whether the manifest is older than the segments, so that its entries are ignored.
    pub is_list_outdated: bool,
    /// The checkpoints. The manifest may have raised the recovery point.
    pub checkpoints: Checkpoints,
    /// The start in the stored manifest.
    listed_start: Option<i64>,
    has_epochs: bool,
    is_metadata: bool,
    may_be_tiered: bool,
}

/// The state of a log whose segments are open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conclusion {
    /// Its starts and its damage. If it ends before its start, it has to restart there.
    pub manifest: Manifest,
    /// The recovery point.
    pub flushed: i64,
    /// The leader epochs that begin at this offset or later are removed.
    pub epochs_end: i64,
    /// The start in the checkpoint, if it is ignored because it would delete all records.
    pub ignored_start: Option<i64>,
}

/// Compares the facts. `read_end` returns the end of the batches in the file with a base offset. It
/// is called only for files that contradict the manifest.
pub fn plan<E>(
    facts: &Facts<'_>,
    mut read_end: impl FnMut(i64) -> Result<i64, E>,
) -> Result<Plan, E> {
    let Facts { mut checkpoints, has_epochs, is_metadata, may_be_tiered, .. } = *facts;
    let merged = merged(facts, &mut read_end)?;
    let mut files = facts.files.to_vec();
    files.retain(|file| merged.binary_search(&file.base).is_err());
    let mut bases: Vec<i64> = files.iter().map(|file| file.base).collect();
    let first = bases.first().copied().unwrap_or(checkpoints.start.max(0));
    let listed_start = facts.manifest.map(|manifest| manifest.start);
    let Offset(start) =
        log_start(listed_start.map(Offset), Offset(checkpoints.start), Offset(first));

    let mut manifest = facts.manifest.cloned().unwrap_or_else(|| Manifest::new(start));
    // Only a checkpoint raises the stored start, and that has the log start offset.
    let remote_start = manifest.log_start.filter(|_| start == manifest.start);
    manifest.set_starts(remote_start.unwrap_or(start), start);
    let mut absent = Vec::new();
    if remote_start.is_some() {
        checkpoints.recovery_point = checkpoints.recovery_point.max(start);
        // Without a segment at its local start, the log would also lose its remote records.
        absent.extend(bases.last().filter(|last| **last < start).map(|_| start));
        bases.extend(&absent);
    }

    let is_list_outdated = is_outdated(&manifest, &files, &bases, read_end)?;
    if is_list_outdated {
        manifest.segments.clear();
    }
    let missing = manifest.missing(&bases);
    let mut first_missing = None;
    for offsets in &missing {
        let was_empty = manifest.entry(offsets.start).is_some_and(|entry| entry.size == 0);
        if !was_empty && manifest.add_hole(offsets).is_some() {
            first_missing.get_or_insert(offsets.start);
        }
        absent.push(offsets.start);
    }
    let interim_manifest = (!missing.is_empty()).then(|| manifest.clone());

    files.extend(absent.iter().map(|base| File { base: *base, size: 0 }));
    files.sort_unstable_by_key(|file| file.base);
    checkpoints.recovery_point = checkpoints.recovery_point.max(fit_entries(&mut manifest, &files));
    let segment = |(index, file): (usize, &File)| {
        Segment::new(*file, files.get(index + 1).map(|next| next.base), &manifest, checkpoints)
    };
    Ok(Plan {
        segments: files.iter().enumerate().map(segment).collect(),
        manifest,
        merged,
        absent,
        interim_manifest,
        first_missing,
        is_list_outdated,
        checkpoints,
        listed_start,
        has_epochs,
        is_metadata,
        may_be_tiered,
    })
}

/// Returns the base offsets of the files before the start of the log that an operator has put back.
/// They may be the only backup, so they are set aside, and are no input of [`plan`].
///
/// The others are left from a deletion that a crash has interrupted. That has stored the start in
/// the manifest first, and so none of them `is_newer` than the manifest. Kafka has no manifest, and
/// leaves segments until its next check. But a start at the base of a segment is usually that of
/// retention, which has deleted them.
pub fn put_back<E>(
    facts: &Facts<'_>,
    mut is_newer: impl FnMut(i64) -> Result<bool, E>,
) -> Result<Vec<i64>, E> {
    let Facts { checkpoints, manifest, files, is_metadata, .. } = *facts;
    let start = manifest.map_or(checkpoints.start, |manifest| manifest.start);
    let first = files.partition_point(|file| file.base <= start).saturating_sub(1);
    let mut found = Vec::new();
    for file in files[..first].iter().filter(|file| file.size > 0 && !is_metadata) {
        let is_put_back = match manifest {
            Some(_) => checkpoints.is_clean || is_newer(file.base)?,
            None => files[first].base == start,
        };
        found.extend(is_put_back.then_some(file.base));
    }
    Ok(found)
}

/// Returns the files that begin among the batches of a listed segment. No crash leaves that, but a
/// copy that removes no files does. The size does not suffice to recognize the merged segment: with
/// the same keys, it is the same after each compaction.
fn merged<E>(
    facts: &Facts<'_>,
    mut read_end: impl FnMut(i64) -> Result<i64, E>,
) -> Result<Vec<i64>, E> {
    let mut merged = Vec::new();
    for entry in facts.manifest.iter().flat_map(|manifest| &manifest.segments) {
        let first = facts.files.partition_point(|file| file.base < entry.base);
        if let [own, later @ ..] = &facts.files[first..]
            && *own == (File { base: entry.base, size: entry.size })
            && later.first().is_some_and(|next| next.base < entry.end)
        {
            let end = read_end(entry.base)?.min(entry.end);
            for file in later.iter().take_while(|file| file.base < end) {
                merged.extend((read_end(file.base)? <= entry.end).then_some(file.base));
            }
        }
    }
    Ok(merged)
}

/// Returns whether the offsets of a missing segment are in the one before it. The manifest is then
/// a copy from before a compaction or a truncation.
fn is_outdated<E>(
    manifest: &Manifest,
    files: &[File],
    bases: &[i64],
    mut read_end: impl FnMut(i64) -> Result<i64, E>,
) -> Result<bool, E> {
    for missing in manifest.missing(bases) {
        if let Some(file) = files.iter().rfind(|file| file.base < missing.start)
            && manifest.entry(file.base).is_none_or(|entry| entry.size != file.size)
            && read_end(file.base)? > missing.start
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Removes the entries that do not end at the next file. Returns the offset up to which the entries
/// show that the log was flushed.
fn fit_entries(manifest: &mut Manifest, files: &[File]) -> i64 {
    let mut flushed = 0;
    manifest.segments.retain(|entry| {
        let next = files.get(files.partition_point(|file| file.base <= entry.base));
        if next.is_none_or(|next| next.base == entry.end) {
            flushed = entry.end;
        }
        next.is_some_and(|next| next.base == entry.end)
    });
    flushed
}

impl Segment {
    fn new(
        file: File,
        next_base: Option<i64>,
        manifest: &Manifest,
        checkpoints: Checkpoints,
    ) -> Self {
        let offsets = Offset(file.base)..Offset(next_base.unwrap_or(i64::MAX));
        let is_inside = |hole: &Range<Offset>| hole.start < offsets.end && offsets.start < hole.end;
        Self {
            file,
            next_base,
            entry: manifest.entry(file.base).copied(),
            is_flushed: checkpoints.is_clean
                || next_base.is_some_and(|it| it <= checkpoints.recovery_point),
            has_hole: manifest.holes.ranges().iter().any(is_inside),
        }
    }
}

#[mutable]
impl Plan {
    /// Returns how a segment is opened after the earlier ones have reached `end`. `is_cut`: one of
    /// them was truncated or removed.
    pub fn open_mode(&self, segment: &Segment, end: i64, is_cut: bool) -> OpenMode {
        if is_cut || self.is_metadata && segment.file.base != end {
            OpenMode::Remove
        } else if segment.has_hole || segment.entry.is_some_and(|it| it.size != segment.file.size) {
            OpenMode::Salvage
        } else if !segment.is_flushed {
            OpenMode::Recover
        } else if self.has_epochs {
            OpenMode::Load
        } else {
            OpenMode::Reindex
        }
    }

    /// Returns the offset from which a torn write may explain the damage of a segment. A segment is
    /// flushed before its hole is stored, and gets no more batches.
    pub fn torn_from(&self, segment: &Segment) -> Option<i64> {
        (!segment.is_flushed && !segment.has_hole).then_some(self.checkpoints.recovery_point)
    }

    /// Returns whether a crash explains that a flushed segment has no valid indexes. They are
    /// written after the next segment is created, which may be after the last flush.
    pub fn may_lack_indexes(&self, segment: &Segment) -> bool {
        let Checkpoints { is_clean, recovery_point, .. } = self.checkpoints;
        !is_clean && segment.entry.is_none() && segment.next_base == Some(recovery_point)
    }

    /// Returns the log end offset of a clean shutdown, if it is known. Without its checkpoint, the
    /// recovery point is from the manifest, and only reaches the base of the `last` segment.
    pub fn expected_end(&self, last: &Segment) -> Option<i64> {
        let Checkpoints { is_clean, recovery_point, .. } = self.checkpoints;
        (is_clean && recovery_point > last.file.base).then_some(recovery_point)
    }

    /// Returns the offsets that the log lacks if the batches of a segment reach only up to `end`.
    pub fn gap(&self, segment: &Segment, end: i64) -> Option<Range<i64>> {
        let gap = end.max(self.checkpoints.start).max(self.manifest.start)..segment.next_base?;
        (!gap.is_empty()).then_some(gap)
    }

    /// Returns the [gap](Self::gap) if it is a hole, because a part of it was flushed.
    pub fn lost_tail(&self, segment: &Segment, end: i64) -> Option<Range<i64>> {
        let Checkpoints { is_clean, recovery_point, compacted_end, .. } = self.checkpoints;
        self.gap(segment, end).filter(|gap| {
            let gap = Offset(gap.start)..Offset(gap.end);
            !is_clean && gap_is_hole(&gap, Offset(recovery_point), Offset(compacted_end))
        })
    }

    /// Concludes from the `files` that remain, and the `end` of their batches.
    pub fn conclude(self, files: &[File], end: i64) -> Conclusion {
        let Self { mut manifest, checkpoints, listed_start, .. } = self;
        let is_beyond = checkpoints.start > end.max(listed_start.unwrap_or(0));
        let is_ignored = is_beyond && files.iter().any(|file| file.size > 0);
        if listed_start.is_none() {
            let start = if is_ignored { files[0].base } else { manifest.start };
            // A start that is too low is corrected by the metadata of the remote segments.
            let remote_start = if is_ignored { 0 } else { checkpoints.start.max(0) };
            let is_tiered = self.may_be_tiered && start <= end;
            manifest.set_starts(if is_tiered { remote_start } else { start }, start);
        }

        let [reached, recovery_point, high_watermark] =
            [end.max(manifest.start), checkpoints.recovery_point, checkpoints.high_watermark]
                .map(Offset);
        let lost = LostEnd::at_start(reached, recovery_point, high_watermark);
        let lost = lost.map(|lost| lost.and(manifest.lost_end));
        manifest.lost_end = lost.or(manifest.lost_end);
        let used = checkpoints.recovery_point.max(checkpoints.high_watermark);
        manifest.was_flushed = manifest.was_flushed.max(lost.map(|_| used));
        manifest.holes.remove(&(Offset(end)..Offset(i64::MAX)));
        manifest.unlist(&(files.last().map_or(end, |active| active.base)..i64::MAX));
        Conclusion {
            manifest,
            flushed: if checkpoints.is_clean { end } else { checkpoints.recovery_point.min(end) },
            // The leader of a partition may have begun an epoch without any records. In the
            // metadata log only epochs with records count, because votes are compared by them.
            epochs_end: end + i64::from(!self.is_metadata),
            ignored_start: is_ignored.then_some(checkpoints.start),
        }
    }
}
