//! Replaces a damaged segment by the one that a patch has built.

use std::ops::Range;
use std::path::Path;

use kraftig_spec::repair::Reading;

use super::Origin;
use crate::disk::{self, DiskError, ignore_full_disk};
use crate::error::LogError;
use crate::files::index::Paths;
use crate::files::manifest::{Checksum, Entry};
use crate::files::names::{aside_path, log_path};
use crate::log::Log;
use crate::segment::scanner::length_of;
use crate::segment::state::{has_hole, holes_within, typed};
use crate::segment::survey::Survey;
use crate::segment::temporary::Temporary;

/// The flushed result of a [`Patch`](super::Patch), for [`Log::apply_patch`]. Dropping it removes
/// its files.
#[derive(Debug)]
pub struct Patched {
    pub(super) origin: Origin,
    pub(super) offsets: Range<i64>,
    /// `None` if the segment keeps its file.
    pub(super) file: Option<Temporary>,
    /// How the patch has found the present file.
    pub(super) found: Found,
    /// The survey of the new file. It has the holes that remain in the segment.
    pub(super) survey: Survey,
    /// Whether the file is the one from before the damage.
    pub(super) restores_digest: bool,
    /// Whether each offset outside of the remaining holes is in a batch.
    pub(super) stays_dense: bool,
    /// The damaged bytes, if they were given up.
    pub(super) given_up: Option<Temporary>,
    /// Whether the file has records again that were given up.
    pub(super) has_returned: bool,
}

/// The file of a segment when a patch has read it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Found {
    pub(super) reading: Reading,
    pub(super) length: Option<u64>,
}

impl Found {
    pub(super) fn by(survey: &Survey) -> Self {
        Self { reading: survey.reading(), length: survey.length }
    }

    /// Returns whether the file at `path` has another length now. It may have returned.
    fn is_outdated(self, path: &Path) -> Result<bool, DiskError> {
        if self.reading.keeps_file() {
            return Ok(false);
        }
        // The log creates an empty file in place of a missing one.
        Ok(length_of(path)?.unwrap_or_default() != self.length.unwrap_or_default())
    }
}

impl Patched {
    /// Returns the offsets that it removes from a hole.
    pub fn offsets(&self) -> Range<i64> {
        self.offsets.clone()
    }

    /// Returns the base offset of the segment, unless it is known to be the one from before the
    /// damage. It may then have records again that a compaction had removed.
    pub fn changed_from(&self) -> Option<i64> {
        (!self.restores_digest).then_some(self.origin.segment.start)
    }
}

impl Log {
    /// Replaces the segment and removes the offsets from their hole, durably. Returns `false`, and
    /// changes nothing, if the segment has changed since the patch began. Existing slices of the
    /// old segment remain readable. Unless the manifest shows that the segment is the former one,
    /// it has to be [verified](Self::unverified_for) for its aborted transactions.
    pub fn apply_patch(&mut self, patched: Patched, now: i64) -> Result<bool, LogError> {
        let Patched { origin, offsets, file, found, survey, given_up, .. } = patched;
        let Patched { restores_digest, stays_dense, has_returned, .. } = patched;
        self.settle()?;
        let Range { start: base, end } = origin.segment;
        let index = self.segment_at(base);
        let path = log_path(&self.directory, base);
        if self.patch_origin(index) != origin
            || !has_hole(self.holes(), offsets.clone())
            || found.is_outdated(&path)?
        {
            return Ok(false);
        }
        // The new file has no trace of the damage that the patch has found besides.
        self.update_manifest(|manifest| {
            for hole in holes_within(&survey.holes, base..end) {
                manifest.add_hole(&hole);
            }
        })?;
        // An operator may have put back a file with records that no donor has.
        let listed_size = self.manifest().entry(base).map(|entry| u64::from(entry.size));
        let has_more = given_up.is_none() && listed_size.is_some() && found.length > listed_size;
        // The digest shows that nothing is lost. A disk that fails again and again must not fill.
        let is_repeated = restores_digest && self.has_set_aside(base)?;
        let is_kept = found.reading.keeps_file() && !is_repeated || has_more;
        if has_returned {
            // The producers and the aborted transactions may have been rebuilt without its records.
            self.lack_producers(base)?;
        }
        if let Some(given_up) = given_up {
            self.remove_old_cuts(now)?;
            self.keep_cuts(vec![(offsets.start, given_up)], now)?;
        }
        if survey.contradicts_epochs {
            self.correct_epochs(&survey, end)?;
        }
        // With holes, the former digest stays only if it cannot cause a false alarm once they are
        // before the log start offset: in a dense segment, a gap explains the difference.
        let keeps_digest = restores_digest || stays_dense && !survey.holes.is_empty();
        let size = survey.segment.size;
        let entry = self.manifest().entry(base).filter(|_| keeps_digest);
        let entry = entry.map(|entry| Entry { size, ..*entry });

        let aside = is_kept.then(|| aside_path(&path, now));
        self.swap_file(index, file, aside.as_deref(), survey, keeps_digest)?;
        let segment = &mut self.segments[index];
        if segment.runs.is_none() && size > 0 {
            segment.unverified_end = if entry.is_some() { base } else { end };
        }
        self.store_indexes(index)?;
        self.update_manifest(|manifest| {
            manifest.holes.remove(&typed(&offsets));
            match entry {
                Some(entry) => manifest.list(entry),
                None => manifest.unlist(&(base..end)),
            }
        })?;
        self.restore_producers()?;
        if aside.is_some() {
            self.count_cuts(&disk::list(&self.directory)?)?;
        }
        Ok(true)
    }

    /// Renames `file` over the segment at `index`, and takes its state from `survey`. The former
    /// file is kept if there is a path to set it `aside`.
    fn swap_file(
        &mut self,
        index: usize,
        file: Option<Temporary>,
        aside: Option<&Path>,
        survey: Survey,
        keeps_digest: bool,
    ) -> Result<(), DiskError> {
        let Range { start: base, end } = self.segment_offsets(index);
        // Kafka does not see the hole, and would use the old indexes after a crash.
        Paths::new(&self.directory, base).remove()?;
        disk::sync_dir(&self.directory)?;
        let path = log_path(&self.directory, base);
        match (file, aside) {
            (Some(file), Some(aside)) => file.displace(&path, aside)?,
            (Some(file), None) => file.rename(&path)?,
            (None, _) => {}
        }
        self.repairs.note_patch();
        let segment = self.segments.revise(index);
        if !keeps_digest {
            let unknown = Entry {
                base,
                end,
                size: survey.segment.size,
                digest: None,
                largest_timestamp: -1,
                is_dense: false,
                aborted: Checksum::default(),
            };
            segment.distrust(end, Some(&unknown));
        }
        // This cannot fail, because the file has the size of its batches.
        segment.adopt(&self.directory, end, survey)
    }

    /// Writes the indexes of the segment at `index`, and makes all of its files durable.
    fn store_indexes(&mut self, index: usize) -> Result<(), DiskError> {
        let segment = &mut self.segments[index];
        // If the disk is full, the indexes stay in memory.
        ignore_full_disk(segment.seal(&self.directory))?;
        if segment.indexes.is_none() {
            for path in segment.index_paths(&self.directory) {
                disk::open(&path)?.sync()?;
            }
            segment.indexes_unflushed = false;
        }
        disk::sync_dir(&self.directory)
    }
}
