//! Reads a segment to find its holes, and rebuilds what follows from its intact batches.

use std::ops::{Range, RangeInclusive};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::{Path, PathBuf};

use kraftig_spec::partition::Epochs;
use kraftig_spec::repair::start::{self, Plan};
use kraftig_spec::repair::{EpochScan, Holes, Reading, Scan};
use kraftig_spec::types::Offset;
use kraftig_wire::batch::StoredHeader;

use super::Segment;
use super::read::{Pace, StoredBatch};
use super::scanner::Scanner;
use super::state::{Run, has_hole, holes_within, offsets_in, typed};
use crate::config::LogConfig;
use crate::disk::DiskError;
use crate::files::names::log_path;
use crate::files::tail::Tail;

/// Maximum size of a segment in bytes.
const MAX_BYTES: u32 = i32::MAX as u32;

/// Returns whether `epochs` has another leader epoch for a batch at `from` or after.
pub(crate) fn contradicts(epochs: &Epochs, from: Option<i64>, header: &StoredHeader) -> bool {
    header.batch().is_some_and(|batch| {
        batch.leader_epoch != -1
            && from.is_none_or(|from| batch.base_offset >= from)
            && epochs.epoch_at(batch.base_offset).is_some_and(|it| it != batch.leader_epoch)
    })
}

/// Returns whether a segment begins at `base`, with a batch that `epochs` does not
/// [contradict](contradicts). They are then no older than the batches before it.
pub(crate) fn begins_in_epochs(
    directory: &Path,
    base: i64,
    epochs: &Epochs,
    from: Option<i64>,
) -> Result<bool, DiskError> {
    let mut scanner = Scanner::open(&log_path(directory, base), base..i64::MAX, MAX_BYTES, 0)?;
    let first = scanner.next_valid()?;
    scanner.check_all_read()?;
    Ok(first.is_some_and(|first| !contradicts(epochs, from, &first.header)))
}

/// The file of a segment, and what it is expected to contain. It needs no log, and changes nothing.
#[derive(Clone, Debug)]
pub(crate) struct Inspection {
    pub(crate) path: PathBuf,
    pub(crate) offsets: Range<i64>,
    pub(crate) size: u32,
    /// Whether batches are appended. Only `size` bytes are read then.
    pub(crate) is_growing: bool,
    pub(crate) digest: Option<u32>,
    pub(crate) is_dense: bool,
    /// The holes that stay, whatever the file contains. Only a [patch](crate::Patch) closes one.
    pub(crate) holes: Holes,
    pub(crate) epochs: Epochs,
    /// See [`Manifest::epochs_from`](crate::files::manifest::Manifest::epochs_from).
    pub(crate) epochs_from: Option<i64>,
    /// The recovery point, if a crash may have left the segment and `epochs` incomplete after it.
    pub(crate) unflushed_from: Option<i64>,
    /// `index.interval.bytes`.
    pub(crate) index_interval: u32,
    /// Whether the batches are [old](crate::disk::page_cache).
    pub(crate) is_old: bool,
}

/// The result of an [`Inspection`].
#[derive(Debug)]
pub(crate) struct Survey {
    /// The intact batches, with their indexes in memory. It has runs if there are holes.
    pub(crate) segment: Segment,
    /// The holes within its offsets, including the known ones.
    pub(crate) holes: Holes,
    /// Whether there is no hole, and the file has the expected size and nothing but batches.
    pub(crate) is_intact: bool,
    /// The length of the file, or `None` if it is missing.
    pub(crate) length: Option<u64>,
    /// The first error, if some bytes could not be read. They are in holes.
    error: Option<DiskError>,
    /// Whether the expected epochs are wrong for an intact batch.
    pub(crate) contradicts_epochs: bool,
    /// The leader epochs of the intact batches, each with the offsets at which it may begin.
    epochs: Vec<(i32, RangeInclusive<i64>)>,
}

// Public types contain a survey, and are unwind safe. Nothing changes its error in place.
impl RefUnwindSafe for Survey {}
impl UnwindSafe for Survey {}

impl Inspection {
    /// Returns the inspection of a complete segment about which nothing else is known.
    pub(crate) fn new(path: PathBuf, offsets: Range<i64>, size: u32, config: &LogConfig) -> Self {
        Self {
            path,
            offsets,
            size,
            is_growing: false,
            digest: None,
            is_dense: false,
            holes: Holes::NONE,
            epochs: Epochs::default(),
            epochs_from: None,
            unflushed_from: None,
            index_interval: config.index_interval_bytes,
            is_old: false,
        }
    }

    /// Returns the inspection of a segment at a start. It reads the last one to find its end.
    pub(crate) fn at_start(
        directory: &Path,
        plan: &Plan,
        segment: &start::Segment,
        epochs: Epochs,
        config: &LogConfig,
        is_old: bool,
    ) -> Result<Self, DiskError> {
        let start::Segment { file, next_base, entry, .. } = *segment;
        let offsets = file.base..next_base.unwrap_or(i64::MAX);
        let size = entry.map_or(file.size, |entry| entry.size);
        let mut inspection = Self {
            digest: entry.and_then(|entry| entry.digest),
            is_dense: entry.is_some_and(|entry| entry.is_dense),
            holes: plan.manifest.holes.clone(),
            epochs,
            epochs_from: plan.manifest.epochs_from,
            unflushed_from: plan.torn_from(segment),
            is_old,
            ..Self::new(log_path(directory, file.base), offsets, size, config)
        };
        if next_base.is_none() {
            inspection.offsets.end = inspection.find_end(plan.expected_end(segment))?;
        }
        Ok(inspection)
    }

    pub(crate) fn scanner(&self) -> Result<Scanner, DiskError> {
        let max_bytes = if self.is_growing { self.size } else { MAX_BYTES };
        let Range { start, end } = self.offsets;
        let plausible = start..end.min(start.saturating_add(1 << 31));
        let mut scanner = Scanner::open(&self.path, plausible, max_bytes, self.size)?;
        if self.is_old {
            scanner.set_old();
        }
        Ok(scanner)
    }

    /// Returns the end of the last valid batch that fits to the others, for the last segment of a
    /// log. `offsets` must end at `i64::MAX`.
    ///
    /// A last batch that skips `expected_end`, or crosses it after a gap, has a wrong offset.
    pub(crate) fn find_end(&self, expected_end: Option<i64>) -> Result<i64, DiskError> {
        let mut scanner = self.scanner()?;
        let mut scan = Scan::new(typed(&self.offsets), false);
        let (mut previous_end, mut last) = (self.offsets.start, None::<Range<i64>>);
        while let Some(batch) = scanner.next_valid()? {
            let offsets = offsets_in(&batch.header);
            scan.batch(typed(&offsets));
            previous_end = last.replace(offsets).map_or(previous_end, |previous| previous.end);
        }
        scanner.check_all_read()?;
        // That makes all offsets after the trusted batches a hole.
        scan.damage();
        let end = scan.finish(false).ranges().last().map_or(self.offsets.start, |it| it.start.0);
        let is_wrong = last.zip(expected_end).is_some_and(|(last, expected)| {
            last.end == end && previous_end < last.start.min(expected) && expected < end
        });
        Ok(if is_wrong { previous_end } else { end })
    }

    /// Returns the start of the first hole of `survey` that a torn write explains. The log starts
    /// at `log_start`.
    ///
    /// No crash changes only the leader epoch of a batch. Such a hole may just as well come from a
    /// damaged file of epochs, so the batches after it must stay.
    pub(crate) fn find_torn(
        &self,
        survey: &Survey,
        log_start: i64,
    ) -> Result<Option<i64>, DiskError> {
        let Some(flushed) = self.unflushed_from.filter(|_| !survey.holes.is_empty()) else {
            return Ok(None);
        };
        let holes = Self { epochs: Epochs::default(), ..self.clone() }.run_on_all()?.holes;
        // No crash damages what is before the log start offset.
        let holes = holes.ranges().iter().filter(|hole| hole.end.0 > log_start);
        Ok(holes.map(|hole| hole.start.0).find(|first| log_start.max(*first) >= flushed))
    }

    /// Like [`run`](Self::run), without a pause.
    pub(crate) fn run_now(&self) -> Result<Survey, DiskError> {
        self.run_to_end(&mut |_| {})
    }

    /// Like [`run_now`](Self::run_now), before a decision to cut the file. Fails if some bytes
    /// cannot be read.
    pub(crate) fn run_on_all(&self) -> Result<Survey, DiskError> {
        let mut survey = self.run_now()?;
        let keeps_file = survey.reading().keeps_file();
        survey.error.take().filter(|_| keeps_file).map_or(Ok(survey), Err)
    }

    /// Like [`run`](Self::run), with a `pace` that can only delay it.
    pub(crate) fn run_to_end(&self, pace: &mut dyn FnMut(usize)) -> Result<Survey, DiskError> {
        let mut continues = |bytes: usize| {
            pace(bytes);
            true
        };
        let survey = self.run(&mut continues, &mut |_| {})?;
        Ok(survey.expect("only the pace ends an inspection"))
    }

    /// Reads the file once, and a damaged one twice. `visit` gets the valid batches of the first
    /// pass. Returns `None` if `pace` has ended it.
    pub(crate) fn run(
        &self,
        pace: Pace<'_>,
        visit: &mut dyn FnMut(&StoredBatch),
    ) -> Result<Option<Survey>, DiskError> {
        let mut scanner = self.scanner()?;
        let mut survey = Survey::new(self.offsets.start, scanner.length);
        let mut scan = Scan::new(typed(&self.offsets), self.is_dense);
        let mut with_epochs = EpochScan::new(scan.clone(), self.unflushed_from.map(Offset));
        let (mut read_to, mut is_regular) = (0, true);
        while let Some(batch) = scanner.next_valid()? {
            if !scanner.keep_pace(pace) {
                return Ok(None);
            }
            let offsets = offsets_in(&batch.header);
            if !self.contains(&offsets) {
                continue;
            }
            if batch.position != read_to {
                is_regular = false;
                scan.damage();
                with_epochs.damage();
            }
            read_to = batch.position + batch.bytes.len() as u64;
            is_regular &= offsets.start >= survey.segment.summary.end;
            scan.batch(typed(&offsets));
            with_epochs.batch(typed(&offsets), survey.note(self, &batch.header));
            visit(&batch);
        }
        if scanner.length != Some(read_to) || read_to < u64::from(self.size) {
            is_regular = false;
            scan.damage();
            with_epochs.damage();
        }
        if let Some(directory) = self.path.parent().filter(|_| with_epochs.awaits_successor())
            && begins_in_epochs(directory, self.offsets.end, &self.epochs, self.epochs_from)?
        {
            with_epochs.successor_fits();
        }
        let known: Vec<_> = holes_within(&self.holes, self.offsets.clone()).collect();
        let mut holes = if self.digest == survey.segment.summary.digest() {
            scan.finish(false)
        } else {
            with_epochs.finish(self.digest.is_some() && known.is_empty())
        };
        for hole in &known {
            holes.insert(typed(hole));
        }
        if is_regular && holes.is_empty() && scanner.error.is_none() {
            survey.is_intact = read_to == u64::from(self.size);
            return Ok(Some(survey));
        }
        let Some(mut survey) = self.find_runs(holes, scanner.error, pace)? else { return Ok(None) };
        match survey.error.take() {
            // Without a hole, no repair would read these bytes again.
            Some(error) if survey.holes.is_empty() => Err(error),
            error => Ok(Some(Survey { error, ..survey })),
        }
    }

    fn contains(&self, offsets: &Range<i64>) -> bool {
        self.offsets.start <= offsets.start && offsets.end <= self.offsets.end
    }

    /// The second pass: takes the batches that are outside of `holes`. `error` is that of the
    /// first pass.
    fn find_runs(
        &self,
        holes: Holes,
        error: Option<DiskError>,
        pace: Pace<'_>,
    ) -> Result<Option<Survey>, DiskError> {
        let mut scanner = self.scanner()?;
        let mut survey = Survey { holes, ..Survey::new(self.offsets.start, scanner.length) };
        let mut runs = Vec::new();
        // A batch with a wrong offset may be outside of the holes. Only the next one shows that.
        let mut held: Option<(u32, StoredHeader)> = None;
        while let Some(batch) = scanner.next_valid()? {
            if !scanner.keep_pace(pace) {
                return Ok(None);
            }
            let (offsets, trusted_end) = (offsets_in(&batch.header), survey.segment.summary.end);
            if offsets.start < trusted_end
                || !self.contains(&offsets)
                || has_hole(&survey.holes, offsets.clone())
            {
                continue;
            }
            if let Some((position, header)) = held {
                if offsets.start >= header.next_offset() {
                    survey.extend(self, &mut runs, position, &header);
                } else if offsets_in(&header).start == trusted_end {
                    continue;
                }
            }
            held = Some((batch.position as u32, batch.header));
        }
        if let Some((position, header)) = held {
            survey.extend(self, &mut runs, position, &header);
        }
        survey.error = error.or(scanner.error);
        survey.finish(self, runs);
        Ok(Some(survey))
    }
}

impl Survey {
    fn new(base: i64, length: Option<u64>) -> Self {
        Self {
            segment: Segment::new_active(base, 0),
            holes: Holes::NONE,
            is_intact: false,
            length,
            error: None,
            contradicts_epochs: false,
            epochs: Vec::new(),
        }
    }

    pub(crate) fn reading(&self) -> Reading {
        match (&self.error, self.length) {
            (Some(_), _) => Reading::Failed,
            (None, Some(_)) => Reading::Complete,
            (None, None) => Reading::Missing,
        }
    }

    /// Returns the offset after its last batch or hole.
    pub(crate) fn end(&self) -> i64 {
        let batches = self.segment.summary.end.max(self.segment.base);
        self.holes.ranges().last().map_or(batches, |hole| hole.end.0.max(batches))
    }

    /// Adds a batch to the indexes and epochs. Returns whether it contradicts the expected epochs.
    fn note(&mut self, inspection: &Inspection, header: &StoredHeader) -> bool {
        if let Some(batch) = header.batch()
            && self.epochs.last().is_none_or(|(epoch, _)| *epoch != batch.leader_epoch)
        {
            self.epochs.push((batch.leader_epoch, self.segment.summary.end..=batch.base_offset));
        }
        self.segment.note(header, inspection.index_interval);
        let is_contradiction = contradicts(&inspection.epochs, inspection.epochs_from, header);
        self.contradicts_epochs |= is_contradiction;
        is_contradiction
    }

    /// Adds the batch at `position` to the runs. Skipped bytes always get a hole: the file may have
    /// changed since the first pass, and only a repair removes them.
    fn extend(
        &mut self,
        inspection: &Inspection,
        runs: &mut Vec<Run>,
        position: u32,
        header: &StoredHeader,
    ) {
        let offsets = offsets_in(header);
        let gap = self.segment.summary.end..offsets.start;
        if position != self.segment.size {
            if gap.is_empty() {
                self.holes.insert(typed(&offsets));
                return;
            }
            self.holes.insert(typed(&gap));
            self.segment.size = position;
        }
        self.note(inspection, header);
        let end = self.segment.size;
        match runs.last_mut().filter(|_| !has_hole(&self.holes, gap)) {
            Some(run) => (run.offsets.end, run.bytes.end) = (offsets.end, end),
            None => runs.push(Run { offsets, bytes: position..end }),
        }
    }

    fn finish(&mut self, inspection: &Inspection, runs: Vec<Run>) {
        let rest = self.segment.summary.end..inspection.offsets.end;
        let length = self.length.unwrap_or_default() as u32;
        if self.segment.size < length.max(inspection.size) && !rest.is_empty() {
            self.holes.insert(typed(&rest));
            self.segment.size = length;
        }
        if self.reading().keeps_file() {
            (self.segment.size, self.segment.is_unread) = (length, true);
        }
        if !self.holes.is_empty() {
            self.segment.runs = Some(runs.into());
            if let Some(indexes) = &mut self.segment.indexes {
                indexes.tail = Tail::default();
            }
        }
    }

    /// Returns `current` with the epochs of the intact batches. Those in gaps, in holes and after
    /// the segment are taken from `stored`. `is_last`: the log has no later batches.
    pub(crate) fn merge_epochs(&self, current: &Epochs, stored: &Epochs, is_last: bool) -> Epochs {
        let mut merged = current.clone();
        merged.truncate_from_end(self.segment.base);
        for (epoch, starts) in &self.epochs {
            merged.take_over(stored, starts, *epoch);
            merged.assign(*epoch, *starts.end());
        }
        let end = self.segment.summary.end;
        let continued = stored.epoch_at(end).filter(|_| !is_last).map(|epoch| (epoch, end));
        let later = stored.entries().iter().copied().filter(|(_, start)| *start >= end);
        for (epoch, start) in continued.into_iter().chain(later) {
            if merged.latest() < Some(epoch) {
                merged.assign(epoch, start);
            }
        }
        merged
    }
}
