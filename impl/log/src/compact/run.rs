//! Runs a compaction, from reading the keys of the dirty part to writing the last new segment. It
//! does not need the log.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;

use kraftig_spec::cleanup::{Pass, Purged, Transactions};
use kraftig_spec::types::Offset;
use kraftig_wire::batch::BatchError;

use super::filter::{Filter, LastBatch, Outcome, describe};
use super::offset_map::OffsetMap;
use super::write::NewSegment;
use super::{CompactionConfig, CompactionError, Dirty};
use crate::config::LogConfig;
use crate::disk;
use crate::error::LogError;
use crate::files::index::Paths;
use crate::files::names::log_path;
use crate::log::Log;
use crate::segment::Segment;
use crate::segment::read::{Pace, ReadSlice, StoredBatch, StoredBatches};
use crate::segment::state::digest_of;
use crate::segment::transactions::AbortedTransaction;

/// Limits of a compaction.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Resources {
    /// Maximum size of the key map in bytes. If that is not sufficient, a later compaction
    /// continues.
    pub key_bytes: usize,
    /// The fraction of the key map that may be used. Larger values make it slower.
    pub load_factor: f64,
    /// Size of the read and write buffers in bytes.
    pub buffer_bytes: usize,
}

pub(super) fn keep_pace(pace: Pace<'_>, bytes: usize) -> Result<(), CompactionError> {
    if pace(bytes) { Ok(()) } else { Err(CompactionError::Ended) }
}

/// A segment at the start of the compaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Source {
    pub(super) base: i64,
    pub(super) size: u32,
    /// The base offset of the next segment.
    pub(super) end: i64,
    /// The digest of its batches, if it is known.
    pub(super) digest: Option<u32>,
}

/// A compaction. The log can be used in the meantime.
#[derive(Debug)]
pub struct Compaction {
    directory: PathBuf,
    config: Arc<LogConfig>,
    resources: Resources,
    truncations: u64,
    patches: u32,
    dirty: Dirty,
    /// The position of the dirty part in its first segment.
    position: u32,
    aborted: Vec<AbortedTransaction>,
    filter: Filter,
    purge_limit: Offset,
    has_keys: bool,
    write_back_bytes: u32,
    /// The segments that remain to be rewritten.
    sources: VecDeque<Source>,
}

/// A new segment that replaces existing ones.
#[derive(Debug)]
pub struct Compacted {
    pub(super) directory: PathBuf,
    pub(super) segment: Segment,
    pub(super) aborted: Vec<AbortedTransaction>,
    pub(super) sources: Vec<Source>,
    pub(super) truncations: u64,
    /// A later patch may have restored records whose tombstones this segment lacks.
    pub(super) patches: u32,
    pub(super) purged_end: Option<Offset>,
    /// The content of the file that [`prepare_purged`](Self::prepare_purged) has written.
    pub(super) prepared: Option<Purged>,
}

impl Log {
    /// Starts to compact the part `dirty`.
    pub fn compaction(
        &mut self,
        dirty: &Dirty,
        config: &CompactionConfig,
        resources: Resources,
        now: i64,
    ) -> Result<Compaction, LogError> {
        self.settle()?;
        self.check_no_hole(self.local_start()..self.end_offset())?;
        let first = self.segment_at(dirty.from);
        let found = self.segments[first].find(&self.directory, dirty.from)?;
        let position = found.map_or(self.segments[first].size, |(position, _)| position);
        let count = self.segments.partition_point(|segment| segment.base < dirty.end);
        let next_bases =
            self.segments.iter().skip(1).map(|next| next.base).chain([self.end_offset()]);
        let sources = self.segments[..count].iter().zip(next_bases);
        let sources = sources.map(|(segment, end)| Source {
            base: segment.base,
            size: segment.size,
            end,
            digest: segment.summary.digest(),
        });
        let all = self.segments[0].base..dirty.end;
        let last_batches = self.producers().iter().map(|(id, producer)| {
            let last = producer.batches.back().map(|batch| LastBatch::Records(batch.last_offset));
            (*id, last.unwrap_or(LastBatch::Marker(producer.epoch)))
        });
        Ok(Compaction {
            directory: self.directory.clone(),
            config: self.config.clone(),
            resources,
            truncations: self.truncations(),
            patches: self.repairs.applied,
            dirty: *dirty,
            position,
            aborted: self.transactions.aborted(&self.directory, self.holes(), all.start, &all)?,
            filter: Filter {
                keys: OffsetMap::new(0, resources.load_factor, 0),
                up_to: dirty.from - 1,
                pass: Pass::new(Transactions::default(), Offset::ZERO, Offset::ZERO, now),
                producers: last_batches.collect(),
                end: dirty.end,
                delete_retention_ms: config.delete_retention_ms,
                max_record_bytes: usize::MAX,
                now,
                kept: Vec::new(),
                keyless: 0,
            },
            purge_limit: Offset(i64::MAX),
            has_keys: false,
            write_back_bytes: 0,
            sources: sources.collect(),
        })
    }

    /// Returns whether the log was neither truncated, damaged nor repaired since `compaction`
    /// began. Otherwise it may have records before the compaction's end that this has not seen.
    pub fn is_intact_since(&self, compaction: &Compaction) -> bool {
        (compaction.truncations, compaction.patches) == (self.truncations(), self.repairs.applied)
            && self.is_compactable()
    }
}

impl Compaction {
    /// Makes the compaction fail at a record of a compressed batch that has more than `max_bytes`
    /// (`max.decompressed.message.bytes`).
    pub fn limit_records(&mut self, max_bytes: usize) {
        self.filter.max_record_bytes = max_bytes;
    }

    /// Makes the compaction retain the tombstones and markers of batches that end after `limit`.
    /// This has no effect after the first call of [`next_segment`](Self::next_segment).
    pub fn limit_purges(&mut self, limit: Offset) {
        self.purge_limit = limit;
    }

    /// Makes the compaction [write back](crate::WriteBack) new segments in parts of `part_bytes`.
    pub fn write_back_every(&mut self, part_bytes: u32) {
        self.write_back_bytes = part_bytes;
    }

    /// Returns the offset up to which the log is compacted once there are no more segments.
    pub fn end(&self) -> i64 {
        self.filter.up_to + 1
    }

    /// Writes the next new segment, for [`Log::replace`]. Returns `None` if the compaction is
    /// complete. Calls `pace` repeatedly.
    ///
    /// After an error, or if a new segment does not replace the old ones, the compaction must end.
    /// It would remove the tombstones and markers of records that are still in the log.
    pub fn next_segment(&mut self, pace: Pace<'_>) -> Result<Option<Compacted>, CompactionError> {
        if !self.has_keys {
            self.read_keys(pace)?;
            self.has_keys = true;
        }
        loop {
            let sources = self.next_group();
            let Some(first) = sources.first() else {
                let keyless = std::mem::take(&mut self.filter.keyless);
                if keyless > 0 {
                    tracing::warn!(
                        "Compaction has removed records without a key from {}, {keyless} in total",
                        self.directory.display()
                    );
                }
                return Ok(None);
            };
            let written = self.write(&sources, pace);
            if written.is_err() {
                // An incomplete segment would waste space on a full disk. If it cannot be removed,
                // the next compaction overwrites it.
                let _ = NewSegment::remove(&self.directory, first.base);
            }
            let Some((segment, aborted)) = written? else {
                continue;
            };
            return Ok(Some(Compacted {
                directory: self.directory.clone(),
                segment,
                aborted,
                sources,
                truncations: self.truncations,
                patches: self.patches,
                purged_end: self.filter.pass.take_purged(),
                prepared: None,
            }));
        }
    }

    /// Iterates over the batches of a segment from `position` on. A segment that was deleted in the
    /// meantime has none.
    fn batches(
        &self,
        source: &Source,
        position: u32,
    ) -> Result<Option<StoredBatches>, CompactionError> {
        let len = source.size.saturating_sub(position) as usize;
        if len == 0 {
            return Ok(None);
        }
        let file = match disk::open_to_read(&log_path(&self.directory, source.base)) {
            // The segment was deleted by retention, or the topic was deleted.
            Err(error) if error.is_not_found() => return Err(CompactionError::Ended),
            file => Arc::new(file?),
        };
        let slice = ReadSlice::new(file, position.into(), len);
        Ok(Some(StoredBatches::in_chunks(slice, self.resources.buffer_bytes)))
    }

    /// Reads the keys of the dirty part until the map is full.
    fn read_keys(&mut self, pace: Pace<'_>) -> Result<(), CompactionError> {
        let Dirty { from, end, .. } = self.dirty;
        let records = usize::try_from(end - from).unwrap_or_default();
        let Resources { key_bytes, load_factor, .. } = self.resources;
        self.filter.keys = OffsetMap::new(key_bytes, load_factor, records);
        // Transactions that ended before would mark later ones of the same producers as aborted.
        let reaching = self.aborted.iter().copied().filter(|one| one.last_offset >= from);
        let mut transactions = Transactions::new(reaching.collect());
        let first = self.sources.partition_point(|source| source.end <= from);
        'segments: for index in first..self.sources.len() {
            let source = self.sources[index];
            let position = if index == first { self.position } else { 0 };
            let mut digest = 0_u32;
            for batch in self.batches(&source, position)?.into_iter().flatten() {
                let batch = batch?;
                digest = digest.wrapping_add(digest_of(&batch.header));
                keep_pace(pace, batch.bytes.len())?;
                let noted = !transactions.replaces_keys(&describe(&batch)) || {
                    let noted = self.filter.note_keys(&batch, from);
                    noted.map_err(|error| self.unreadable(&source, &batch, &error))?
                };
                if !noted {
                    break 'segments;
                }
                self.filter.up_to = self.filter.up_to.max(batch.header.last_offset());
            }
            if position == 0 {
                self.check_digest(&source, digest)?;
            }
            self.filter.up_to = source.end - 1;
        }
        let end = self.end();
        self.sources.truncate(self.sources.partition_point(|source| source.base < end));
        let transactions = Transactions::new(std::mem::take(&mut self.aborted));
        self.filter.pass = Pass::new(transactions, Offset(end), self.purge_limit, self.filter.now);
        Ok(())
    }

    /// A new segment gets a new digest, which would hide wrong offsets and epochs.
    fn check_digest(&self, source: &Source, found: u32) -> Result<(), LogError> {
        if source.digest.is_none_or(|digest| digest == found) {
            return Ok(());
        }
        Err(LogError::Damaged {
            path: log_path(&self.directory, source.base),
            position: 0,
            problem: "the headers of its batches have changed".to_owned(),
        })
    }

    fn unreadable(
        &self,
        source: &Source,
        batch: &StoredBatch,
        error: &BatchError,
    ) -> CompactionError {
        if let BatchError::RecordTooLarge { size, limit, .. } = *error {
            let offset = batch.header.last_offset();
            return CompactionError::RecordTooLarge { offset, size, limit };
        }
        CompactionError::Log(LogError::Damaged {
            path: log_path(&self.directory, source.base),
            position: batch.position,
            problem: error.to_string(),
        })
    }

    /// Removes and returns the next segments that together fit into one.
    fn next_group(&mut self) -> Vec<Source> {
        let mut group: Vec<Source> = Vec::new();
        let (mut size, mut index_sizes) = (0, [0; 2]);
        while let Some(next) = self.sources.front() {
            let paths = Paths::new(&self.directory, next.base);
            // A missing index is rebuilt, and is small.
            let lens = [&paths.offsets, &paths.times].map(|path| disk::len(path).unwrap_or(0));
            size += u64::from(next.size);
            index_sizes = [index_sizes[0] + lens[0], index_sizes[1] + lens[1]];
            let fits = group.first().is_none_or(|first| {
                size <= self.config.segment_bytes.into()
                    && index_sizes.iter().all(|size| *size <= self.config.index_bytes.into())
                    && (next.size == 0 || next.end - 1 - first.base <= i32::MAX.into())
            });
            if !fits {
                break;
            }
            group.extend(self.sources.pop_front());
        }
        group
    }

    /// Writes the retained records of a group. Also returns the aborted transactions to retain.
    /// Returns `None` if the group is a single, unchanged segment.
    fn write(
        &mut self,
        group: &[Source],
        pace: Pace<'_>,
    ) -> Result<Option<(Segment, Vec<AbortedTransaction>)>, CompactionError> {
        let mut new = if group.len() > 1 { Some(self.begin(&group[0], 0, pace)?) } else { None };
        let mut aborted = Vec::new();
        let interval = self.config.index_interval_bytes;
        for source in group {
            let mut digest = 0_u32;
            for batch in self.batches(source, 0)?.into_iter().flatten() {
                let batch = batch?;
                digest = digest.wrapping_add(digest_of(&batch.header));
                keep_pace(pace, batch.bytes.len())?;
                let passed = self.filter.batch(&batch);
                let (outcome, transaction) =
                    passed.map_err(|error| self.unreadable(source, &batch, &error))?;
                aborted.extend(transaction);
                if new.is_none() && !matches!(outcome, Outcome::Same) {
                    new = Some(self.begin(source, batch.position, pace)?);
                }
                match (&mut new, outcome) {
                    (Some(new), Outcome::Same) => new.push(&batch.bytes, interval, pace)?,
                    (Some(new), Outcome::Changed(bytes)) => new.push(&bytes, interval, pace)?,
                    _ => {}
                }
            }
            self.check_digest(source, digest)?;
        }
        let Some(mut new) = new else {
            return Ok(None);
        };
        new.write(pace)?;
        Ok(Some((new.complete(&self.directory, &aborted)?, aborted)))
    }

    /// Creates a new segment with the batches before `position` of an existing one.
    fn begin(
        &self,
        source: &Source,
        position: u64,
        pace: Pace<'_>,
    ) -> Result<NewSegment, CompactionError> {
        let (buffer, now) = (self.resources.buffer_bytes, self.filter.now);
        let mut new =
            NewSegment::create(&self.directory, source.base, buffer, self.write_back_bytes, now)?;
        let before = Source { size: position as u32, ..*source };
        for batch in self.batches(&before, 0)?.into_iter().flatten() {
            let bytes = batch?.bytes;
            keep_pace(pace, bytes.len())?;
            new.push(&bytes, self.config.index_interval_bytes, pace)?;
        }
        Ok(new)
    }
}
