//! The lines of a broker's [trace](crate::trace) from which every step of its replicas can be
//! repeated.
//!
//! A [`Step`] is written before its effects
//! run. A change of a log is written before the step that reads it, and before other nodes can read
//! it. So everything on disk and on other nodes follows from the trace, even after a crash. The
//! last line may be incomplete.
//!
//! [`Event::Grown`] is omitted if neither the log nor the replica has changed.

use std::convert::Infallible;

use serde::{Deserialize, Serialize};

use super::event::{Effect, Event};
use crate::cleanup::{Purged, Retention, Segment};
use crate::producer::{AbortedTransaction, Entry, Producer};
use crate::types::{DirectoryId, Epoch, NodeId, Offset, TopicId};
use crate::{repair, tiering};

/// The format of these lines. That of the whole trace is [`crate::trace::FORMAT`].
pub const FORMAT: u32 = 1;

/// A line of a trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "record", rename_all = "camelCase")]
pub enum TraceRecord {
    /// The first line.
    Partitions {
        /// The [format](crate::trace::FORMAT) of the trace.
        format: u32,
        /// Whether the trace is complete. Lines may be missing after a disk error.
        whole: bool,
    },
    /// Lines are missing here.
    Gap,
    /// The node starts. All replicas of its former process are closed.
    Start {
        /// The node.
        node: NodeId,
    },
    /// A replica is opened.
    Opened(Opened),
    /// The log of a replica changed.
    Log {
        /// The replica.
        replica: u64,
        /// The log, if it exists.
        log: Option<LogSummary>,
    },
    /// The log of a replica has another `flush.messages`. At first it has no limit.
    FlushMessages {
        /// The replica.
        replica: u64,
        /// The value.
        messages: i64,
    },
    /// Batches have entered the log of a replica. The line precedes the one that shows the new end
    /// of the log.
    Appended {
        /// The replica.
        replica: u64,
        /// The batches, read back from the log.
        batches: Vec<StoredBatch>,
    },
    /// The log of a replica was opened, truncated or repaired. The line follows the one that shows
    /// its end.
    Loaded(Loaded),
    /// A replica has removed the producers without a batch since a time.
    ProducersExpired {
        /// The replica.
        replica: u64,
        /// The time, in ms since 1970.
        before: i64,
    },
    /// A step of a replica.
    Step(Step),
    /// The log of a replica is flushed and closed.
    Closed {
        /// The replica.
        replica: u64,
    },
    /// The log of a replica is about to be deleted.
    Deleted {
        /// The replica.
        replica: u64,
    },
    /// The retention of a replica's log, when it is opened and after each change. A negative value
    /// is no limit, as without `delete` in `cleanup.policy`.
    Retention {
        /// The replica.
        replica: u64,
        /// `retention.ms`.
        ms: i64,
        /// `retention.bytes`.
        bytes: i64,
    },
    /// The segments of a log before retention is applied. The line is omitted if none has expired.
    Segments {
        /// The replica.
        replica: u64,
        /// The time, in ms since 1970.
        now: i64,
        /// The segments, the oldest first.
        segments: Vec<StoredSegment>,
    },
    /// The log of a replica has stored another value of what it lacks. At first that is
    /// [`Purged::NOTHING`].
    Purged {
        /// The replica.
        replica: u64,
        /// The value.
        purged: Purged,
    },
    /// A compaction has replaced segments.
    Compacted(Compacted),
    /// A replica has switched to its copy in another log directory.
    Moved {
        /// The replica.
        replica: u64,
        /// The log directory.
        directory: DirectoryId,
    },
    /// A checkpoint file of a log directory was written.
    Checkpoint(Checkpoint),
    /// The damage of a replica, or its repair.
    Repair {
        /// The replica.
        replica: u64,
        /// What has happened.
        line: repair::trace::Line,
    },
    /// The local start of a replica, or a decision about its tiers.
    Tiering {
        /// The replica.
        replica: u64,
        /// What has happened.
        line: tiering::trace::Line,
    },
    /// A record has changed the catalog of a partition. The line precedes each decision with that
    /// catalog. A catalog that is loaded again repeats its records.
    #[serde(rename_all = "camelCase")]
    Catalog {
        /// The topic.
        topic_id: TopicId,
        /// The partition.
        partition: i32,
        /// The record.
        change: tiering::Record,
    },
}

impl TraceRecord {
    /// Returns the number of the replica that the line is about.
    pub fn replica(&self) -> Option<u64> {
        match self {
            Self::Partitions { .. }
            | Self::Gap
            | Self::Start { .. }
            | Self::Checkpoint(_)
            | Self::Catalog { .. } => None,
            Self::Opened(Opened { replica, .. })
            | Self::Log { replica, .. }
            | Self::FlushMessages { replica, .. }
            | Self::Appended { replica, .. }
            | Self::Loaded(Loaded { replica, .. })
            | Self::ProducersExpired { replica, .. }
            | Self::Step(Step { replica, .. })
            | Self::Closed { replica }
            | Self::Deleted { replica }
            | Self::Retention { replica, .. }
            | Self::Segments { replica, .. }
            | Self::Purged { replica, .. }
            | Self::Compacted(Compacted { replica, .. })
            | Self::Moved { replica, .. }
            | Self::Repair { replica, .. }
            | Self::Tiering { replica, .. } => Some(*replica),
        }
    }
}

/// The state of a replica when it is opened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Opened {
    /// The number of the replica in the other lines, until the node restarts.
    pub replica: u64,
    /// The name of its topic.
    pub topic: String,
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: i32,
    /// The log directory.
    pub directory: DirectoryId,
    /// The high watermark on disk.
    pub high_watermark: Offset,
    /// The log, if it exists.
    pub log: Option<LogSummary>,
}

/// What a log has restored about its producers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Loaded {
    /// The replica.
    pub replica: u64,
    /// The producers with their ids.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub producers: Vec<(i64, Producer)>,
    /// The aborted transactions, in the order of their markers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aborted: Vec<AbortedTransaction>,
    /// Whether a disk error has ended the truncation, so that these may not match the log.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_failed: bool,
}

/// An event and its effects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The replica.
    pub replica: u64,
    /// The event.
    pub event: Event,
    /// The replicas that were about to join the ISR.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub joins: Vec<NodeId>,
    /// The effects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<Effect>,
}

/// A summary of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LogSummary {
    /// The log start offset. A tiered log may have a later [local start](tiering::trace::Line).
    pub start: Offset,
    /// The offset after the last record.
    pub end: Offset,
    /// The end of the flushed records.
    pub flushed: Offset,
    /// The end of the records that count for the high watermark.
    pub safe_end: Offset,
    /// Whether the log is compacted, so that records may be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub compacted: bool,
    /// The leader epochs with their start offsets. `None` if they have not changed since the
    /// previous line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epochs: Option<Vec<(Epoch, Offset)>>,
}

/// A batch in a log, without its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StoredBatch {
    /// The offset of the first record.
    pub offset: Offset,
    /// The offset after the last record.
    pub end: Offset,
    /// The epoch of the leader that appended it, or -1 in message formats 0 and 1.
    pub leader_epoch: Epoch,
    /// The checksum in its header, which covers neither the offset nor the leader epoch.
    pub crc: u32,
    /// The largest timestamp, in ms.
    pub timestamp: i64,
    /// On the leader, a hash of the keys and values. It is 0 if they are very large. On any
    /// replica it is [`NO_RECORDS`](Self::NO_RECORDS) if the batch is empty.
    pub records: u32,
    /// The producer with its sequence number, or the marker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<Entry>,
}

impl StoredBatch {
    /// The value of [`records`](Self::records) if a compaction has removed all of them.
    pub const NO_RECORDS: u32 = u32::MAX;

    /// Whether a compaction has removed all of its records.
    pub fn is_empty(&self) -> bool {
        self.records == Self::NO_RECORDS
    }
}

/// A segment of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredSegment {
    /// Its base offset.
    pub base: Offset,
    /// The base offset of the next segment, or the log end offset.
    pub end: Offset,
    /// Its size in bytes.
    pub size: u64,
    /// Its largest timestamp, or without any the modification time of its file, in ms.
    pub newest: i64,
}

impl StoredSegment {
    /// Returns the end of the last of a log's `segments` that has [expired](Retention::expired) at
    /// the time `now`. `offsets` are the log start offset and the high watermark.
    pub fn expired_end(
        segments: &[Self],
        retention: Retention,
        offsets: (Offset, Offset),
        now: i64,
    ) -> Option<Offset> {
        let all = segments.iter().enumerate().map(|(index, segment)| Segment {
            end: segment.end,
            size: segment.size,
            is_active: index + 1 == segments.len(),
        });
        let size = segments.iter().map(|segment| segment.size).fold(0, u64::saturating_add);
        let age_ms = |index: usize| Ok::<_, Infallible>(now.saturating_sub(segments[index].newest));
        let Ok(count) = retention.expired(all, size, offsets, age_ms);
        segments[..count].last().map(|segment| segment.end)
    }
}

/// What a compaction has removed, by a comparison of the segments before and after it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Compacted {
    /// The replica.
    pub replica: u64,
    /// The base offset of the segment after the replaced ones.
    pub end: Offset,
    /// The batches that are gone with their headers, as the start and end offsets of adjacent ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<(Offset, Offset)>,
    /// The end of the last batch that has lost its marker, or a tombstone that was neither aborted
    /// nor followed by a record with its key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purged: Option<Offset>,
    /// Whether the segments could not be read, so that it is unknown what was removed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_failed: bool,
}

/// The changes of a checkpoint file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Checkpoint {
    /// The log directory.
    pub directory: DirectoryId,
    /// The file.
    pub kind: CheckpointKind,
    /// The entries that have another offset than before.
    pub entries: Vec<CheckpointEntry>,
    /// Whether a disk error has left it unknown what the file has, or had before.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_failed: bool,
}

/// The offset that a checkpoint file has for each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum CheckpointKind {
    /// The end of the flushed records.
    RecoveryPoint,
    /// The log start offset.
    LogStart,
    /// The high watermark.
    HighWatermark,
}

/// A changed entry of a checkpoint file. A missing entry counts as 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointEntry {
    /// The name of the topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The previous offset.
    pub before: Offset,
    /// The new offset.
    pub offset: Offset,
}
