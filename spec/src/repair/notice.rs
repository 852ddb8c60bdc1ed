//! Signs of damage that need no read of a segment.

use std::ops::Range;

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use crate::controller::{Image, Partition, is_compared};
use crate::types::{NodeId, Offset};

/// What a log had before it lost its end. This is stored before the checkpoints are lowered to the
/// new end, and stays until [`Verdict::forgets_lost_end`](super::Verdict::forgets_lost_end).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LostEnd {
    /// The end of the records that were both flushed and known to be committed. The log may have
    /// lost only later ones.
    pub committed: Offset,
}

#[mutable]
impl LostEnd {
    /// Compares a log that ends at `end` with its checkpoints. No crash and no power loss removes
    /// records below the recovery point. They may remove some below the high watermark, but the
    /// broker then registers as one that has not shut down cleanly.
    pub fn at_start(end: Offset, recovery_point: Offset, high_watermark: Offset) -> Option<Self> {
        (end < recovery_point).then_some(Self { committed: high_watermark.min(recovery_point) })
    }

    /// Returns the loss of a partition's only replica, which counts also after a crash: no leader
    /// restores its records, and consumers may have read all below its stored high watermark.
    pub fn of_only_replica(end: Offset, high_watermark: Offset) -> Option<Self> {
        (end < high_watermark).then_some(Self { committed: high_watermark })
    }

    /// Returns the loss of a log that was not repaired yet when it lost its end again.
    #[must_use]
    pub fn and(self, earlier: Option<Self>) -> Self {
        Self { committed: earlier.map_or(self.committed, |it| it.committed.max(self.committed)) }
    }

    /// Whether a log that ends at `end` is known to lack committed records.
    pub fn is_short(self, end: Offset) -> bool {
        end < self.committed
    }
}

/// Returns the log start offset of a log that is opened. Followers delete what is below it, so it
/// needs a cause: `listed` is the offset that the log has stored, with a checksum, before each
/// deletion. Neither a missing first segment nor the checkpoint raises it, unless they agree.
#[mutable]
pub fn log_start(listed: Option<Offset>, checkpoint: Offset, first_segment: Offset) -> Offset {
    match listed {
        Some(listed) => listed.max(checkpoint.min(first_segment)),
        None => checkpoint.max(first_segment),
    }
}

/// Returns whether a `gap` at the end of a segment is a hole after a crash. The recovery point is
/// the end of a flushed batch, so only damage or compaction can leave it inside of a gap.
/// Compaction has reached `compacted_end`.
pub fn gap_is_hole(gap: &Range<Offset>, recovery_point: Offset, compacted_end: Offset) -> bool {
    (compacted_end..recovery_point).contains(&gap.start) && recovery_point < gap.end
}

/// Returns whether `replica` truncates its log at a gap that a crash has left after the recovery
/// point. A power loss may have taken the end of a segment, and left the next one.
///
/// Replication compares only the ends and the epochs of logs. So a follower would never fetch the
/// records of the gap, and as a leader the replica would leave them to the followers that have
/// them. After the truncation, the power loss has only cost the end of the log.
///
/// The only replica cannot differ from another one, and keeps its later records. So does a replica
/// that may lead without a comparison, unless it `has_recovery_point`: nothing else shows that the
/// gap is not the work of compaction, which may precede most of the log.
pub fn truncates_at_gap(
    image: &Image,
    partition: &Partition,
    replica: NodeId,
    has_recovery_point: bool,
) -> bool {
    partition.replicas.len() > 1
        && (has_recovery_point || partition.will_follow(replica) || is_compared(image, partition))
}

/// What is left of a segment with holes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remains {
    /// The size of its file in bytes.
    pub size: u32,
    /// The size of its intact batches.
    pub intact_size: u32,
    /// Its size in the manifest.
    pub listed_size: Option<u32>,
}

#[mutable]
impl Remains {
    /// Whether the records of the holes are missing, as after a removal or an incomplete copy.
    /// Otherwise bytes have changed, which a faulty disk or cable may only pretend.
    ///
    /// A larger file explains a hole only if the topic `is_compacted`: it may be from before the
    /// listed segment was merged with others.
    pub fn are_missing(self, is_compacted: bool) -> bool {
        let explains = |listed: u32| self.size < listed || is_compacted && self.size > listed;
        self.intact_size == self.size || self.listed_size.is_some_and(explains)
    }
}

/// The file of a compacted segment that has a hole, although it consists of valid batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ValidFile {
    /// Whether the manifest lists another largest timestamp.
    pub has_other_timestamp: bool,
    /// Whether the manifest lists another digest.
    pub has_other_digest: bool,
    /// Whether its batches reach into the next segment.
    pub overlaps_next: bool,
}

impl ValidFile {
    /// Whether a copy has taken it before or after a compaction, and the manifest or the next
    /// segment at the other time. No damage changes a timestamp without a wrong checksum, but a
    /// changed offset can cause an overlap.
    pub fn is_other_version(self) -> bool {
        self.has_other_timestamp || self.overlaps_next && !self.has_other_digest
    }
}

/// The number of responses with the same records after which a leader suspects them.
const SUSPICIOUS_REPEATS: u8 = 3;

/// Counts how often a follower has been sent the same records. It rejects a batch with a wrong
/// checksum and fetches it again, which is all that a follower of Kafka reveals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Repeats {
    offset: Offset,
    count: u8,
}

#[mutable]
impl Repeats {
    /// Notes a response with the records from `offset` on. Returns whether their segment has to be
    /// verified again. That happens once for an offset: the follower may just have a full disk.
    pub fn sent(&mut self, offset: Offset) -> bool {
        let count = if offset == self.offset { self.count.saturating_add(1) } else { 1 };
        *self = Self { offset, count };
        count == SUSPICIOUS_REPEATS
    }
}

/// The time in ms for which a check of the batches for a consumer covers all later offsets.
const CHECK_INTERVAL_MS: i64 = 10_000;

/// Selects the responses to consumers whose checksums the broker checks. A consumer that rejects a
/// batch reveals nothing, except that it returns for it. So do the members of different groups,
/// which must not cause a check for each response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rereads {
    /// The offset of the last response.
    last: Option<Offset>,
    /// The lowest offset of the recent checks, and the time of the first of them.
    checked: Option<(Offset, i64)>,
}

impl Rereads {
    /// Notes a response with the records from `offset` on. Returns whether to check them.
    pub fn sent(&mut self, offset: Offset, now_ms: i64) -> bool {
        let returns = self.last.replace(offset).is_some_and(|last| offset <= last);
        let recent = self.checked.filter(|(_, at_ms)| now_ms - at_ms < CHECK_INTERVAL_MS);
        let is_due = returns && recent.is_none_or(|(lowest, _)| offset < lowest);
        if is_due {
            self.checked = Some((offset, recent.map_or(now_ms, |(_, at_ms)| at_ms)));
        }
        is_due
    }
}

/// The number of times that a follower refuses the same doubtful records. Their leader has
/// suspected them by then.
const REFUSALS: u8 = 2 * SUSPICIOUS_REPEATS;

/// Counts how often a follower has refused records with an unexpected gap, or with a leader epoch
/// that decreases. No checksum covers these fields, but an intact log can have both. So it only
/// [repeats](Repeats) its fetch until the leader has verified the segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Doubts {
    offset: Offset,
    count: u8,
}

impl Doubts {
    /// Notes doubtful records from `offset` on, and returns whether to refuse them. After a leader
    /// has insisted once, it is believed: a log that was compacted in the past has many gaps.
    pub fn refuses(&mut self, offset: Offset) -> bool {
        if self.count <= REFUSALS {
            let count = if offset == self.offset { self.count + 1 } else { 1 };
            *self = Self { offset, count };
        }
        self.count <= REFUSALS
    }
}
