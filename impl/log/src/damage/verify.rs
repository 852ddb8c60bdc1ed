//! Checks the directory of a partition that is not open. It changes nothing, and also reads the
//! directories of Kafka.

use std::ops::Range;
use std::path::{Path, PathBuf};

use kraftig_spec::partition::Epochs;
use kraftig_spec::repair::{LostEnd, log_start};
use kraftig_spec::types::Offset;

use super::derived::{AbortReplay, IndexCheck};
use super::{Inspection, has_hole, holes_within, unless_lost};
use crate::checkpoint::{self, CheckpointError, LEADER_EPOCH, PARTITION_METADATA};
use crate::config::LogConfig;
use crate::disk::{self, DiskError};
use crate::error::LogError;
use crate::index::{Indexes, Paths};
use crate::manifest::{MANIFEST, Manifest};
use crate::open::{Known, fit_entries, is_outdated, offsets_of};
use crate::producers::{self, parse_snapshot, snapshot_name};
use crate::segment::log_path;
use crate::transactions::{self, Checksum};

/// The result of [`partition`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The number of segments that were read.
    pub segments: usize,
    /// Their size in bytes.
    pub bytes: u64,
    /// The offsets inside of the log whose batches are missing or wrong.
    pub holes: Vec<Range<i64>>,
    /// The offsets that the log had flushed after its present end.
    pub lost_end: Option<Range<i64>>,
    /// The wrong files that follow from the batches.
    pub rebuildable: Vec<PathBuf>,
    /// Whether it has a valid manifest. Without one, a missing segment is not noticed.
    pub has_manifest: bool,
}

/// Reads all segments in `directory`. What a crash may have left after the recovery point is no
/// damage. No process may use the directory meanwhile; this takes no lock.
pub fn partition(directory: &Path, mut known: Known) -> Result<Report, LogError> {
    let names = disk::list(directory)?;
    let mut report = Report::default();
    let metadata = checkpoint::read_partition_metadata(&directory.join(PARTITION_METADATA));
    let topic_id = unless_malformed(metadata)?.flatten();
    let mut stored = None;
    if names.iter().any(|name| name == MANIFEST) {
        stored = Manifest::read(directory, topic_id)?;
        report.rebuildable.extend(stored.is_none().then(|| directory.join(MANIFEST)));
    }
    report.has_manifest = stored.is_some();
    if stored.as_ref().is_some_and(|manifest| manifest.restart_at.is_some()) {
        // The next start removes all segments.
        return Ok(report);
    }
    let present = offsets_of(&names, ".log");
    // The next start completes a compaction that has removed the old segments.
    let mut bases = [present.clone(), offsets_of(&names, ".log.swap")].concat();
    bases.sort_unstable();
    bases.dedup();
    let first = bases.first().copied().unwrap_or(known.start_offset.max(0));
    let listed_start = stored.as_ref().map(|manifest| Offset(manifest.start));
    let Offset(start) = log_start(listed_start, Offset(known.start_offset), Offset(first));
    let mut manifest = stored.unwrap_or_else(|| Manifest::new(start));
    if report.has_manifest {
        manifest.start_at(start);
        add_missing(directory, &mut manifest, &mut bases)?;
        known.recovery_point = known.recovery_point.max(fit_entries(&mut manifest, &bases));
    }
    let entries = unless_malformed(checkpoint::read_epochs(&directory.join(LEADER_EPOCH)))?;
    let epochs = entries.and_then(|entries| Epochs::from_entries(entries).ok());
    let mut check = Check {
        directory,
        known,
        manifest,
        has_wrong_epochs: epochs.is_none(),
        epochs: epochs.unwrap_or_default(),
        report,
    };
    let mut end = first;
    for base in present {
        let next_base = bases.get(bases.partition_point(|it| *it <= base)).copied();
        end = check.segment(base, next_base)?;
        if next_base != Some(end) {
            break;
        }
    }
    Ok(check.finish(&names, start..end.max(start))?)
}

/// Adds the segments that only the manifest has to its holes, and to `bases`.
fn add_missing(
    directory: &Path,
    manifest: &mut Manifest,
    bases: &mut Vec<i64>,
) -> Result<(), DiskError> {
    if is_outdated(directory, &LogConfig::default(), manifest, bases)? {
        manifest.segments.clear();
    }
    for offsets in manifest.missing(bases) {
        if manifest.entry(offsets.start).is_none_or(|entry| entry.size > 0) {
            manifest.add_hole(&offsets);
        }
        bases.push(offsets.start);
    }
    bases.sort_unstable();
    Ok(())
}

fn unless_malformed<T>(read: Result<T, CheckpointError>) -> Result<Option<T>, DiskError> {
    match read {
        Ok(found) => Ok(Some(found)),
        Err(CheckpointError::Malformed { .. }) => Ok(None),
        Err(CheckpointError::Disk(error)) => unless_lost(Err(error)),
    }
}

/// The check of the segments of a partition, in order.
struct Check<'a> {
    directory: &'a Path,
    known: Known,
    /// The holes that are found are added to it.
    manifest: Manifest,
    epochs: Epochs,
    has_wrong_epochs: bool,
    report: Report,
}

impl Check<'_> {
    /// Reads a segment. Returns its end, which is before `next_base` if a start would cut it.
    fn segment(&mut self, base: i64, next_base: Option<i64>) -> Result<i64, DiskError> {
        let Known { clean, recovery_point, .. } = self.known;
        let (path, entry) = (log_path(self.directory, base), self.manifest.entry(base).copied());
        let length = disk::len(&path)?;
        self.report.segments += 1;
        self.report.bytes += length;
        let size = entry.map_or(u32::try_from(length).unwrap_or(u32::MAX), |entry| entry.size);
        let offsets = base..next_base.unwrap_or(i64::MAX);
        let is_flushed = clean || offsets.end <= recovery_point;
        let may_be_torn = !is_flushed && !has_hole(&self.manifest.holes, offsets.clone());
        let mut inspection = Inspection {
            digest: entry.and_then(|entry| entry.digest),
            is_dense: entry.is_some_and(|entry| entry.is_dense),
            holes: self.manifest.holes.clone(),
            epochs: self.epochs.clone(),
            epochs_from: self.manifest.epochs_from,
            unflushed_from: may_be_torn.then_some(recovery_point),
            is_old: true,
            ..Inspection::new(path, offsets, size, &LogConfig::default())
        };
        if next_base.is_none() {
            let expected_end = (clean && recovery_point > 0).then_some(recovery_point);
            inspection.offsets.end = inspection.find_end(expected_end)?;
        }
        let paths = Paths::new(self.directory, base);
        // After a crash, the index files of the last segments may be preallocated.
        let indexes = is_flushed.then(|| unless_lost(Indexes::read(&paths, size))).transpose()?;
        let mut indexes = indexes.flatten().flatten().map(|it| IndexCheck::new(base, it));
        let mut aborts = AbortReplay::default();
        let survey = inspection.run(&mut |_| true, &mut |batch| {
            if let Some(indexes) = &mut indexes {
                indexes.batch(batch.position, &batch.header);
            }
            aborts.batch(batch);
        })?;
        let survey = survey.expect("only the pace ends an inspection");
        let torn = inspection.find_torn(&survey, self.manifest.start)?;
        for hole in holes_within(&survey.holes, base..torn.unwrap_or(inspection.offsets.end)) {
            self.manifest.add_hole(&hole);
        }
        if let Some(torn) = torn {
            return Ok(torn);
        }
        let gap = next_base.map(|next| survey.end().max(self.manifest.start)..next);
        if let Some(lost) = gap.filter(|gap| self.known.is_hole(gap)) {
            self.manifest.add_hole(&lost);
        }
        if is_flushed && survey.is_intact && size > 0 {
            self.has_wrong_epochs |= survey.contradicts_epochs;
            if !indexes.is_some_and(|it| it.is_right(&survey.segment, next_base.is_some())) {
                self.report.rebuildable.extend([paths.offsets, paths.times]);
            }
            let path = transactions::path(self.directory, base);
            let bytes = unless_lost(disk::read(&path))?.unwrap_or_default();
            let is_right = match entry {
                Some(entry) => Checksum::of(&bytes) == entry.aborted,
                None => transactions::parse(&bytes, &inspection.offsets)
                    .is_some_and(|stored| aborts.finish(false).are_in(&stored)),
            };
            self.report.rebuildable.extend((!is_right).then_some(path));
        }
        Ok(inspection.offsets.end)
    }

    /// Completes the report of a log with these offsets.
    fn finish(mut self, names: &[String], offsets: Range<i64>) -> Result<Report, DiskError> {
        let Known { clean, recovery_point, high_watermark, .. } = self.known;
        let end = offsets.end;
        let [at, flushed, committed] = [end, recovery_point, high_watermark].map(Offset);
        let found = LostEnd::at_start(at, flushed, committed).map(|_| recovery_point);
        let stored = self.manifest.lost_end.filter(|lost| lost.is_short(at));
        self.report.lost_end = found.max(stored.map(|lost| lost.committed.0)).map(|it| end..it);
        self.report.holes = holes_within(&self.manifest.holes, offsets).collect();
        // A crash may leave these files incomplete.
        if clean {
            let wrong_epochs = self.has_wrong_epochs.then(|| self.directory.join(LEADER_EPOCH));
            self.report.rebuildable.extend(wrong_epochs);
            for offset in offsets_of(names, producers::SUFFIX) {
                let path = self.directory.join(snapshot_name(offset));
                if unless_lost(disk::read(&path))?.as_deref().and_then(parse_snapshot).is_none() {
                    self.report.rebuildable.push(path);
                }
            }
        }
        Ok(self.report)
    }
}
