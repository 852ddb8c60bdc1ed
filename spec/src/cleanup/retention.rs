//! Retention: which segments are removed because of their age, or of the size of the log.

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use crate::types::Offset;

/// The retention of a log. A negative value is no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Retention {
    /// `retention.ms`.
    pub ms: i64,
    /// `retention.bytes`.
    pub bytes: i64,
}

/// A segment of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Segment {
    /// The base offset of the next segment, or the log end offset.
    pub end: Offset,
    /// Its size in bytes.
    pub size: u64,
    /// Whether it is the last one.
    pub is_active: bool,
}

#[mutable]
impl Retention {
    /// Returns the number of segments to remove from the start of a log of `size` bytes. Only a
    /// prefix goes, so that no tombstone goes before the record that it cancels, and only committed
    /// records do.
    ///
    /// `age_ms` returns the age of the newest record in the segment with this index. It is called
    /// only where it matters, because it may read a file.
    pub fn expired<E>(
        self,
        segments: impl Iterator<Item = Segment>,
        mut size: u64,
        (log_start, high_watermark): (Offset, Offset),
        mut age_ms: impl FnMut(usize) -> Result<i64, E>,
    ) -> Result<usize, E> {
        let mut count = 0;
        for (index, segment) in segments.enumerate() {
            if segment.end > high_watermark {
                break;
            }
            size = size.saturating_sub(segment.size);
            if !segment.is_active && segment.end <= log_start {
                count = index + 1;
            } else if segment.size > 0 {
                // One that is empty after a compaction goes with the next one that does.
                let is_surplus = u64::try_from(self.bytes).is_ok_and(|limit| size >= limit);
                if !(is_surplus || self.ms >= 0 && age_ms(index)? > self.ms) {
                    break;
                }
                count = index + 1;
            }
        }
        Ok(count)
    }
}
