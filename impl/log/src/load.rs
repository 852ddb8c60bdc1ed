//! Opens the segments of a log: by their indexes, by a recovery, or by a survey of their damage.

use std::ops::Range;
use std::path::Path;

use kraftig_spec::partition::Epochs;
use kraftig_wire::batch::StoredHeader;

use crate::batches::first_offset_of;
use crate::config::LogConfig;
use crate::damage::{
    ConfirmedPart, Inspection, begins_in_epochs, contradicts, has_hole, holes_within, typed,
};
use crate::disk::ignore_full_disk;
use crate::error::LogError;
use crate::manifest::Manifest;
use crate::open::{Known, Recovery};
use crate::recover::Rejection;
use crate::segment::{Segment, log_path};

/// Opens the segments of a log in order.
pub(crate) struct Loader<'a> {
    directory: &'a Path,
    known: Known,
    config: &'a LogConfig,
    /// It has only entries that fit to the names of the segments. New holes are added.
    manifest: &'a mut Manifest,
    /// The epochs in their file, or `None` if they must be recovered from the batches.
    stored_epochs: Option<&'a Epochs>,
    pub(crate) epochs: Epochs,
    pub(crate) recovery: Recovery,
    /// The end of the segments that are open so far.
    pub(crate) end: i64,
    /// The first segment whose transactions must be recovered from its batches. The metadata log
    /// has no transactions.
    pub(crate) rebuild_from: i64,
    /// The ends of unflushed segments that do not reach up to the next one.
    pub(crate) gaps: Vec<i64>,
    /// The flushed segments whose indexes were missing or damaged.
    reindexed: Vec<i64>,
}

impl<'a> Loader<'a> {
    pub(crate) fn new(
        directory: &'a Path,
        known: Known,
        config: &'a LogConfig,
        manifest: &'a mut Manifest,
        stored_epochs: Option<&'a Epochs>,
    ) -> Self {
        Self {
            directory,
            known,
            config,
            manifest,
            stored_epochs,
            epochs: stored_epochs.cloned().unwrap_or_default(),
            recovery: Recovery::default(),
            end: 0,
            rebuild_from: i64::MAX,
            gaps: Vec::new(),
            reindexed: Vec::new(),
        }
    }

    /// Opens the segments with these base offsets, and deletes those that follow a torn write.
    pub(crate) fn open_segments(
        &mut self,
        bases: &[i64],
        now: i64,
    ) -> Result<Vec<Segment>, LogError> {
        let Self { directory, known, .. } = *self;
        let mut segments = Vec::new();
        self.end = bases.first().copied().unwrap_or_default();
        for (index, base) in bases.iter().copied().enumerate() {
            let next_base = bases.get(index + 1).copied();
            let mut segment = Segment::open(directory, base, now)?;
            let follows = !known.contiguous || index == 0 || base == self.end;
            if self.recovery.damage.is_some() || !follows {
                let gap = || format!("segment {base} cannot follow offset {}", self.end);
                self.recovery.damage.get_or_insert_with(gap);
                self.recovery.bytes_lost += u64::from(segment.size);
                segment.remove(directory)?;
                continue;
            }
            let is_safe = known.clean || next_base.is_some_and(|next| next <= known.recovery_point);
            if !is_safe && !known.contiguous {
                self.rebuild_from = self.rebuild_from.min(base);
            }
            let is_suspect = self.manifest.entry(base).is_some_and(|it| it.size != segment.size)
                || has_hole(&self.manifest.holes, base..next_base.unwrap_or(i64::MAX));
            let opened = if is_suspect {
                None
            } else if is_safe {
                self.load(&mut segment, next_base)?
            } else {
                self.recover(&mut segment, index == 0, next_base)?
            };
            let end = if let Some(end) = opened {
                end
            } else {
                segment = Segment::open(directory, base, now)?;
                self.salvage(&mut segment, next_base, is_safe)?
            };
            self.end = self.end.max(end);
            if let Some(next) = next_base.filter(|_| self.recovery.damage.is_none()) {
                self.note_gap(self.end, next);
            }
            if next_base.is_some() && self.recovery.damage.is_none() {
                // If the disk is full, the indexes stay in memory.
                ignore_full_disk(segment.seal(directory))?;
            }
            segments.push(segment);
        }
        if let Some(first) = self.reindexed.first() {
            tracing::warn!(
                "Rebuilt the missing or damaged indexes of segments, {} in total, such as {}",
                self.reindexed.len(),
                log_path(directory, *first).display()
            );
        }
        Ok(segments)
    }

    /// Returns the offsets that the log lacks if a segment reaches only up to `end`.
    fn gap(&self, end: i64, next_base: i64) -> Range<i64> {
        end.max(self.known.start_offset).max(self.manifest.start)..next_base
    }

    /// Notes a gap if a segment reaches only up to `end`. A flushed one always counts as reaching
    /// the next one.
    fn note_gap(&mut self, end: i64, next_base: i64) {
        let gap = self.gap(end, next_base);
        if !gap.is_empty() {
            self.gaps.push(gap.start);
        }
    }

    /// Returns the hole of a segment that reaches only up to `end`, although more was flushed.
    fn lost_tail(&self, end: i64, next_base: Option<i64>) -> Option<Range<i64>> {
        next_base.map(|next| self.gap(end, next)).filter(|gap| self.known.is_hole(gap))
    }

    /// Opens a flushed segment by its indexes, or rebuilds them. Returns its end, or `None` if its
    /// batches may be damaged.
    fn load(
        &mut self,
        segment: &mut Segment,
        next_base: Option<i64>,
    ) -> Result<Option<i64>, LogError> {
        let entry = self.manifest.entry(segment.base).copied();
        let mut last = None;
        let mut loaded = match next_base {
            _ if self.stored_epochs.is_none() => None,
            Some(next) => segment.load_sealed(self.directory)?.then_some(next),
            None => segment.load_active(self.directory, self.config, &mut |it| last = Some(*it))?,
        };
        if entry.is_some_and(|entry| entry.largest_timestamp != segment.largest_timestamp()) {
            loaded = None;
        }
        let end = if let Some(end) = loaded {
            end
        } else {
            let mut epochs = self.epochs.clone();
            let found = segment.reindex(self.directory, self.config, |header| {
                last = Some(*header);
                if let (None, Some(batch)) = (self.stored_epochs, header.batch()) {
                    epochs.assign(batch.leader_epoch, batch.base_offset);
                }
            });
            let found = match found {
                Err(LogError::Damaged { .. }) => return Ok(None),
                found => found?,
            };
            self.epochs = epochs;
            self.recovery.segments_read += 1;
            if self.stored_epochs.is_some() {
                self.reindexed.push(segment.base);
            }
            next_base.unwrap_or(found)
        };
        segment.distrust(end, entry.as_ref());
        // An excerpt is compared with the stored epochs and with the end of its segment. Neither
        // may come from the same batches. Only the digest shows that a batch has moved into a gap.
        let has_stored_end = next_base.is_some() || self.expected_end(segment.base) == Some(end);
        let is_dense = entry.is_none_or(|entry| entry.is_dense);
        if loaded.is_some() && has_stored_end && is_dense && segment.size > 0 {
            segment.confirmed = Some(ConfirmedPart::default());
        }
        // The end and the last epoch are used before the segment is verified.
        let is_doubtful = self.expected_end(segment.base).is_some_and(|it| it != end)
            || last.is_some_and(|last| contradicts(&self.epochs, self.manifest.epochs_from, &last));
        Ok((next_base.is_some() || self.known.contiguous || !is_doubtful).then_some(end))
    }

    /// Returns the log end offset of a clean shutdown, if it is known. Without its checkpoint, the
    /// recovery point is from the manifest, and only reaches `base`, that of the last segment.
    fn expected_end(&self, base: i64) -> Option<i64> {
        let Known { clean, recovery_point, .. } = self.known;
        (clean && recovery_point > base).then_some(recovery_point)
    }

    /// Opens a segment whose flushed batches may be damaged, and adds its holes to the manifest.
    /// It is only truncated where no valid batch follows, or where a crash explains the damage.
    /// Returns its end.
    fn salvage(
        &mut self,
        segment: &mut Segment,
        next_base: Option<i64>,
        is_safe: bool,
    ) -> Result<i64, LogError> {
        let (base, size) = (segment.base, segment.size);
        let path = log_path(self.directory, base);
        if self.known.contiguous {
            let problem = "it has flushed batches that are invalid".to_owned();
            return Err(LogError::Damaged { path, position: 0, problem });
        }
        let entry = self.manifest.entry(base).copied();
        let offsets = base..next_base.unwrap_or(i64::MAX);
        let may_be_torn = !is_safe && !has_hole(&self.manifest.holes, offsets.clone());
        let mut inspection = Inspection {
            digest: entry.and_then(|entry| entry.digest),
            is_dense: entry.is_some_and(|entry| entry.is_dense),
            holes: self.manifest.holes.clone(),
            epochs: self.stored_epochs.cloned().unwrap_or_default(),
            epochs_from: self.manifest.epochs_from,
            unflushed_from: may_be_torn.then_some(self.known.recovery_point),
            ..Inspection::new(path, offsets, entry.map_or(size, |it| it.size), self.config)
        };
        if next_base.is_none() {
            inspection.offsets.end = inspection.find_end(self.expected_end(base))?;
        }
        let mut survey = inspection.run_now()?;
        if let Some(lost) = self.lost_tail(survey.end(), next_base) {
            inspection.holes.insert(typed(&lost));
            survey = inspection.run_now()?;
        }
        let torn = inspection.find_torn(&survey, self.manifest.start)?;
        if let Some(torn) = torn {
            inspection.offsets.end = torn;
            survey = inspection.run_now()?;
        }
        let (end, is_last) = (inspection.offsets.end, next_base.is_none() || torn.is_some());
        if !is_safe || self.stored_epochs.is_none() || survey.contradicts_epochs {
            self.epochs = survey.merge_epochs(&self.epochs, &inspection.epochs, is_last);
        }
        let path = inspection.path.display();
        for hole in holes_within(&survey.holes, base..end) {
            if let Some(hole) = self.manifest.add_hole(&hole) {
                let damage = || format!("{path} lacks offsets {} to {}", hole.start, hole.end - 1);
                self.recovery.damage_kept.get_or_insert_with(damage);
            }
        }
        if !is_safe && !is_last {
            self.note_gap(survey.end(), end);
        }
        segment.distrust(end, entry.as_ref());
        segment.adopt(self.directory, end, survey)?;
        if !is_safe {
            // As in `Segment::recover`: a truncation of the previous process may not be durable.
            segment.file(self.directory)?.sync()?;
        }
        self.recovery.segments_read += 1;
        self.recovery.bytes_lost += u64::from(size.saturating_sub(segment.size));
        if torn.is_some() || is_last && segment.size < size {
            let position = segment.size;
            self.recovery.damage = Some(format!("{path} at byte {position}: no valid batch"));
        }
        Ok(end)
    }

    /// Checks each batch of a segment that a crash may have damaged, and takes the epochs from the
    /// batches. Returns its end, or `None` if flushed batches may be damaged.
    fn recover(
        &mut self,
        segment: &mut Segment,
        is_first: bool,
        next_base: Option<i64>,
    ) -> Result<Option<i64>, LogError> {
        let Known { contiguous, recovery_point, .. } = self.known;
        let (base, size) = (segment.base, segment.size);
        let before = self.epochs.clone();
        if contiguous && is_first {
            // Epochs before the log start offset are in a snapshot, or belong to an earlier log
            // that was replaced by this one.
            self.epochs = Epochs::default();
        } else if size > 0 || contiguous {
            self.epochs.truncate_from_end(base);
        }
        let mut read_to = self.end;
        let mut was_other = false;
        let scan =
            segment.recover(self.directory, self.config, recovery_point, |header, next| {
                check_offsets(header, next, contiguous)?;
                if contiguous {
                    check_epoch(header, self.epochs.latest())?;
                } else if let Some(stored) = self.stored_epochs {
                    let is_other = contradicts(stored, self.manifest.epochs_from, header);
                    // An older file of epochs contradicts only the last, unflushed batches.
                    if is_other && next < recovery_point || was_other && !is_other {
                        return Err(Rejection::Damaged);
                    }
                    was_other = is_other;
                }
                if let Some(batch) = header.batch() {
                    if let Some(stored) = self.stored_epochs {
                        // Compaction may have removed an epoch's first batches, or all of them.
                        let gap = read_to..=batch.base_offset;
                        self.epochs.take_over(stored, &gap, batch.leader_epoch);
                    }
                    self.epochs.assign(batch.leader_epoch, batch.base_offset);
                }
                read_to = header.next_offset();
                Ok(())
            })?;
        let has_wrong_epoch = match (self.stored_epochs, next_base) {
            (Some(stored), Some(next)) if was_other => {
                begins_in_epochs(self.directory, next, stored, self.manifest.epochs_from)?
            }
            _ => false,
        };
        let is_intact = |end| !has_wrong_epoch && self.lost_tail(end, next_base).is_none();
        let Some(scan) = scan.filter(|scan| scan.damage.is_some() || is_intact(scan.end)) else {
            self.epochs = before;
            return Ok(None);
        };
        self.recovery.segments_read += 1;
        self.recovery.damage = scan.damage;
        self.recovery.bytes_lost += u64::from(size - segment.size);
        Ok(Some(scan.end))
    }
}

/// Checks whether a batch can follow at offset `next`, or after it if compaction may have left a
/// gap. The checksum does not cover the offset, so a torn write can leave an old or missing offset.
fn check_offsets(header: &StoredHeader, next: i64, contiguous: bool) -> Result<(), String> {
    let (first, last) = (first_offset_of(header), header.last_offset());
    if first < next || last < first || contiguous && first > next {
        return Err(format!("a batch with offsets {first} to {last} cannot follow offset {next}"));
    }
    Ok(())
}

/// Checks whether a batch can follow one of epoch `latest` in the metadata log.
fn check_epoch(header: &StoredHeader, latest: Option<i32>) -> Result<(), String> {
    let epoch = header.batch().ok_or("the metadata log has only batches of magic 2")?.leader_epoch;
    match latest.filter(|latest| *latest > epoch) {
        Some(latest) => Err(format!("epoch {epoch} follows epoch {latest}")),
        None => Ok(()),
    }
}
