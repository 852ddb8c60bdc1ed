//! Compaction (`cleanup.policy=compact`): retains only the last record of each key.
//!
//! A log consists of a clean part, which was compacted before, and a dirty part after it.
//! Compaction reads the keys of the dirty part into memory. Then it rewrites all segments up to the
//! end of the dirty part, a few at a time, and replaces the old ones. It needs the log only
//! briefly: [`Log::compaction`] returns the segments, [`Log::replace`] adds a new segment, and
//! [`Replacement::finish`] renames the files. What is compacted, and when, is as in Kafka 4.2.
//! [`kraftig_spec::cleanup`] decides which records are retained.

mod filter;
mod offset_map;
mod replace;
mod run;
mod write;

use kraftig_spec::cleanup::compactable_end;
use kraftig_spec::types::Offset;

use crate::disk::DiskError;
use crate::error::LogError;
use crate::log::Log;
use crate::segment::read::Headers;

pub use run::{Compacted, Compaction, Resources};

/// When a log is compacted, and how long its tombstones are retained. The fields are Kafka's topic
/// configurations of the same names.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CompactionConfig {
    /// `min.cleanable.dirty.ratio`.
    pub min_cleanable_dirty_ratio: f64,
    /// `min.compaction.lag.ms`: segments with a more recent record are not compacted.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`: a segment whose first record is older is compacted regardless of
    /// the dirty ratio.
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`: how long a tombstone is retained after its first compaction.
    pub delete_retention_ms: i64,
}

/// Why a compaction was not completed. The log is unchanged, or compacted up to some segment.
#[derive(Debug, thiserror::Error)]
pub enum CompactionError {
    /// The log cannot be compacted.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The compaction was stopped by its [`Pace`](crate::Pace).
    #[error("the compaction was cancelled")]
    Ended,
    /// A record exceeds the limit of [`Compaction::limit_records`].
    #[error(
        "the batch at offset {offset} has a record of {size} bytes, and max.decompressed.message.bytes is {limit}"
    )]
    RecordTooLarge {
        /// The last offset of its batch.
        offset: i64,
        /// Its decompressed size in bytes.
        size: usize,
        /// The limit in bytes.
        limit: usize,
    },
}

impl From<DiskError> for CompactionError {
    fn from(error: DiskError) -> Self {
        Self::Log(error.into())
    }
}

/// The dirty part of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dirty {
    /// The first dirty offset.
    pub from: i64,
    /// The end of the part that can be compacted: the base offset of a segment.
    pub end: i64,
    /// The size of the clean segments in bytes.
    pub clean_bytes: u64,
    /// The size of the dirty segments up to `end` in bytes.
    pub dirty_bytes: u64,
    /// Whether `max.compaction.lag.ms` has passed.
    pub is_overdue: bool,
}

impl Dirty {
    /// Returns the dirty ratio, from 0 to 1.
    #[expect(clippy::cast_precision_loss, reason = "a ratio need not be exact")]
    pub fn ratio(&self) -> f64 {
        let all = self.clean_bytes + self.dirty_bytes;
        if all == 0 { 0.0 } else { self.dirty_bytes as f64 / all as f64 }
    }

    /// Returns whether the log should be compacted now.
    pub fn is_due(&self, config: &CompactionConfig) -> bool {
        self.dirty_bytes > 0 && (self.is_overdue || self.ratio() > config.min_cleanable_dirty_ratio)
    }
}

impl Log {
    /// Returns the dirty part of a log that is compacted up to `compacted_to`. It excludes the
    /// active segment, everything from the last stable offset on, and everything that is not
    /// flushed: otherwise a record could be removed because of a later one that a power loss
    /// deletes. A damaged log has no dirty part.
    pub fn dirty(
        &mut self,
        compacted_to: Option<i64>,
        high_watermark: i64,
        config: &CompactionConfig,
        now: i64,
    ) -> Result<Dirty, LogError> {
        // An offset beyond the end is from a time when the log was longer.
        let from = compacted_to.filter(|to| (self.local_start()..=self.end_offset()).contains(to));
        let from = from.unwrap_or(self.local_start());
        if !self.is_compactable() {
            return Ok(Dirty {
                from,
                end: from,
                clean_bytes: 0,
                dirty_bytes: 0,
                is_overdue: false,
            });
        }
        let last_stable = Offset(self.last_stable_offset(high_watermark));
        let Offset(stable) = compactable_end(last_stable, Offset(self.flushed_offset()));
        let first = self.segment_at(from);
        let last = self.segments.len() - 1;
        let mut end = last.min(self.segment_at(stable));
        if config.min_compaction_lag_ms > 0 {
            for index in first..end {
                if self.newest(&self.segments[index])? > now - config.min_compaction_lag_ms {
                    end = index;
                    break;
                }
            }
        }
        let bytes = |range: std::ops::Range<usize>| -> u64 {
            self.segments.get(range).unwrap_or_default().iter().map(|s| u64::from(s.size)).sum()
        };
        let clean_to = self.segments.partition_point(|segment| segment.base < from);
        Ok(Dirty {
            from,
            end: self.segments[end].base.max(from),
            clean_bytes: bytes(0..clean_to),
            dirty_bytes: bytes(first..end),
            is_overdue: self.is_overdue(first..last, now - config.max_compaction_lag_ms)?,
        })
    }

    fn is_compactable(&self) -> bool {
        self.holes().allows_compaction()
            && self.manifest().lacks_producers.is_none()
            && self.segments.iter().all(|segment| segment.runs.is_none())
    }

    /// Returns whether complete segments are not flushed yet. They cannot be compacted before.
    pub fn has_unflushed_segments(&self) -> bool {
        self.flushed_offset() < self.active().base
    }

    /// Returns whether one of these segments begins with a record from before `time`.
    fn is_overdue(
        &mut self,
        segments: std::ops::Range<usize>,
        time: i64,
    ) -> Result<bool, LogError> {
        if time <= 0 {
            return Ok(false);
        }
        for index in segments {
            let segment = &mut self.segments[index];
            if segment.first_timestamp.is_none()
                && let Some(whole) = segment.slice(&self.directory, 0)?
                && let Some(first) = Headers::new(whole).next()
            {
                segment.first_timestamp = Some(first?.1.max_timestamp());
            }
            if segment.first_timestamp.is_some_and(|first| first > 0 && first < time) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
