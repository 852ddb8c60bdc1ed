//! The lines of a broker's [trace](crate::trace) for what its replicas receive and send.
//!
//! They describe the messages as they are on the wire. A replay compares them with the
//! [steps and logs](super::trace) of the replicas. A response has the number of its request, and
//! must match a state of the replica between the two lines.

use serde::{Deserialize, Serialize};

use super::trace::StoredBatch;
use super::{Altered, EpochEnd, IsrRequest, Known};
use crate::cleanup::Purges;
use crate::producer::Entry;
use crate::types::{Epoch, NodeId, Offset, TopicId};

/// A line of a trace.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Line {
    /// A Produce request has arrived.
    Produce {
        /// Its number.
        number: u64,
        /// Its `acks`.
        acks: i16,
        /// Its valid batches.
        writes: Vec<(Partition, Write)>,
    },
    /// The response to a Produce request.
    Produced {
        /// The number of the request.
        number: u64,
        /// For each partition the offset of the first record, or the error code.
        results: Vec<(Partition, Result<Offset, i16>)>,
    },
    /// A `WriteTxnMarkers` request has arrived, possibly from the coordinator on this node.
    WriteMarkers {
        /// Its number among these requests.
        number: u64,
        /// Its markers, each with the `transaction.version` of the coordinator.
        markers: Vec<(Partition, Write, i8)>,
    },
    /// The response to a `WriteTxnMarkers` request.
    MarkersWritten {
        /// The number of the request.
        number: u64,
        /// The partitions and producer ids without an error.
        acknowledged: Vec<(Partition, i64)>,
    },
    /// A Fetch request has arrived.
    Fetch {
        /// Its number.
        number: u64,
        /// The request.
        request: FetchRequest,
    },
    /// The response to a Fetch request.
    Fetched {
        /// The number of the request.
        number: u64,
        /// The response.
        response: FetchResponse,
    },
    /// A `ListOffsets` request has arrived.
    ListOffsets {
        /// Its number.
        number: u64,
    },
    /// The response to a `ListOffsets` request.
    OffsetsListed {
        /// The number of the request.
        number: u64,
        /// The replica id of the request.
        replica_id: i32,
        /// The isolation level of the request.
        isolation_level: i8,
        /// The partitions without an error.
        offsets: Vec<(Partition, ListedOffset)>,
    },
    /// This node sends a Fetch request as a follower.
    FetchSent {
        /// The receiver.
        leader: NodeId,
        /// The request.
        request: FetchRequest,
    },
    /// This node has received a Fetch response.
    FetchReceived {
        /// The sender.
        leader: NodeId,
        /// The response.
        response: FetchResponse,
    },
    /// This node has received the response to its `ListOffsets` request as a follower.
    OffsetsReceived {
        /// The sender.
        leader: NodeId,
        /// The partitions without an error.
        offsets: Vec<(Partition, ListedOffset)>,
    },
    /// This node sends a copy of an `AlterPartition` request.
    IsrRequested {
        /// The broker id in the request.
        broker: NodeId,
        /// The broker epoch in the request.
        broker_epoch: i64,
        /// The time of a monotonic clock, in ms.
        at_ms: i64,
        /// `request.timeout.ms`, after which the copy is assumed to be lost.
        lifetime_ms: i64,
        /// The partitions.
        requests: Vec<(Partition, IsrRequest)>,
    },
    /// This node has received an `AlterPartition` response, with the result or the error code for
    /// each partition.
    IsrReceived(Vec<(Partition, Result<Altered, i16>)>),
    /// A metadata image was applied, in which these partitions of the node have changed.
    MetadataApplied(Vec<(Partition, Known)>),
    /// A `DeleteRecords` request has arrived.
    DeleteRecords {
        /// Its number.
        number: u64,
        /// For each partition the new log start offset, or -1 for the high watermark.
        offsets: Vec<(Partition, Offset)>,
    },
    /// The response to a `DeleteRecords` request.
    RecordsDeleted {
        /// The number of the request.
        number: u64,
        /// The low watermarks of the partitions without an error.
        low_watermarks: Vec<(Partition, Offset)>,
    },
    /// A Fetch request of a follower has arrived, with log start offsets above 0.
    StartsReported {
        /// The follower.
        follower: NodeId,
        /// These log start offsets.
        starts: Vec<(Partition, Offset)>,
    },
    /// A Fetch request has arrived with which another replica [repairs](crate::repair) its log. The
    /// response is a line [`Fetched`](Self::Fetched).
    RepairFetch {
        /// Its number.
        number: u64,
        /// The request.
        request: FetchRequest,
    },
    /// The response to the Fetch of a consumer has an empty batch. This precedes its line
    /// [`Fetched`](Self::Fetched).
    EmptyBatchSent {
        /// The number of the request.
        number: u64,
        /// The partition with the batch.
        partition: Partition,
        /// Whether it is the only batch of the partition.
        is_alone: bool,
        /// Whether it is a control batch.
        is_control: bool,
    },
}

/// A topic and the index of one of its partitions.
pub type Partition = (Topic, i32);

/// A topic, as the version of a request identifies it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Topic {
    /// Its id.
    Id(TopicId),
    /// Its name.
    Name(String),
}

/// What a batch in a request has in common with the batch in the log. The leader may change its
/// timestamps and its compression, and with them its checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Write {
    /// The number of records.
    pub count: i64,
    /// The [hash of the records](StoredBatch::records), or 0 for a marker.
    pub records: u32,
    /// The producer with its sequence number, or the marker. Its timestamp is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<Entry>,
}

impl Write {
    /// Returns the write of a batch.
    pub fn of(batch: &StoredBatch) -> Self {
        let (mut entry, mut records) = (batch.entry, batch.records);
        match &mut entry {
            Some(Entry::Batch(batch)) => batch.timestamp = 0,
            Some(Entry::Marker(marker)) => (marker.timestamp, records) = (0, 0),
            None => {}
        }
        Self { count: batch.end.0.saturating_sub(batch.offset.0), records, entry }
    }
}

/// A Fetch request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FetchRequest {
    /// The version of the API.
    pub version: i16,
    /// The id and the broker epoch of a follower.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follower: Option<(NodeId, i64)>,
    /// The isolation level.
    pub isolation_level: i8,
    /// The id and the epoch of the fetch session (KIP-227).
    pub session: (i32, i32),
    /// The partitions. In a session, only those that have changed.
    pub positions: Vec<(Partition, Position)>,
    /// The partitions that leave the session.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forgotten: Vec<Partition>,
}

/// The position of a reader in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Position {
    /// The leader epoch that the reader knows.
    pub leader_epoch: Option<Epoch>,
    /// The first offset to read.
    pub offset: Offset,
    /// The epoch of the record before it.
    pub last_epoch: Option<Epoch>,
}

/// A Fetch response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FetchResponse {
    /// The id of the fetch session, or the error code.
    pub session: Result<i32, i16>,
    /// The partitions. In a session, only those that have changed.
    pub reads: Vec<(Partition, Read)>,
}

/// The result of a fetch for one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Read {
    /// Offsets, and possibly records.
    Served(Served),
    /// The follower has to truncate its log.
    Diverging(EpochEnd),
    /// The consumer should read from this replica (KIP-392).
    Redirected(NodeId),
    /// An error code.
    Error(i16),
    /// Like [`Served`](Self::Served), with the leader's purges.
    Purged(Served, Purges),
}

/// The offsets and records of a partition in a Fetch response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Served {
    /// The log start offset, or -1 in versions without it.
    pub log_start: Offset,
    /// The last stable offset.
    pub last_stable_offset: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The complete batches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batches: Option<Batches>,
    /// The producer ids and first offsets of aborted transactions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aborted: Vec<(i64, i64)>,
}

/// A summary of consecutive batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batches {
    /// The offset of the first record.
    pub offset: Offset,
    /// The offset after the last record.
    pub end: Offset,
    /// A hash of their offsets, leader epochs and checksums.
    pub hash: u32,
}

impl Batches {
    /// Returns the summary, or `None` if there are no batches.
    pub fn of(batches: impl IntoIterator<Item = StoredBatch>) -> Option<Self> {
        /// The multiplier of the hash function FNV.
        const PRIME: u32 = 0x0100_0193;
        batches.into_iter().fold(None, |before: Option<Self>, batch| {
            let (offset, hash) = before.map_or((batch.offset, 0), |it| (it.offset, it.hash));
            let words = [batch.offset.0 as u32, batch.leader_epoch.0 as u32, batch.crc];
            let hash = words.iter().fold(hash, |hash, word| (hash ^ word).wrapping_mul(PRIME));
            Some(Self { offset, end: batch.end, hash })
        })
    }
}

/// The request and the response of `ListOffsets` for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ListedOffset {
    /// The leader epoch that the reader knows.
    pub leader_epoch: Option<Epoch>,
    /// The requested timestamp. Negative ones have special meanings.
    pub timestamp: i64,
    /// The offset, or -1 if there is none.
    pub offset: Offset,
}

impl ListedOffset {
    /// The timestamp that requests the end of the visible records.
    pub const LATEST: i64 = -1;
    /// The timestamp that requests the log start offset.
    pub const EARLIEST: i64 = -2;
}
