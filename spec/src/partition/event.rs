//! The events and effects of a replica, and the messages between replicas.

use serde::{Deserialize, Serialize};

use super::state::Known;
use crate::cleanup::{Purged, Purges};
use crate::types::{Epoch, NodeId, Offset};

/// An event for a replica.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Event {
    /// The metadata of the partition.
    Known(Known),
    /// The log has new records, or more of them are flushed, or a replica is not about to join the
    /// ISR any more.
    Grown,
    /// A follower fetches.
    Fetch(Fetch),
    /// The leader responded to a fetch.
    Fetched(FetchAnswer),
    /// The records of the last response could not be appended.
    NotAppended,
    /// A live replica keeps up (see [`lag`](super::lag)), its log is
    /// [verified](super::Replica::verifies_log), and it [has deleted](crate::cleanup::has_deleted)
    /// what the leader has. So it should join the ISR.
    Add(NodeId),
    /// Replicas lag or left the cluster, so they should leave the ISR.
    Drop(Vec<NodeId>),
    /// The result of the `AlterPartition` request.
    Altered(Result<Altered, AlterFailure>),
    /// A compaction has [purged](crate::cleanup) tombstones or markers.
    Purged,
    /// Whether the log is so [damaged](crate::repair) that the replica must not begin to lead.
    Withhold(bool),
    /// The log has a hole that [no splice can fill](crate::repair::Remedy::CopyAgain), and the
    /// leader's log, which starts at this offset, is intact.
    CopyAgain(Offset),
}

/// A fetch of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Fetch {
    /// The follower.
    pub from: NodeId,
    /// The broker epoch of its process, or -1 (before KIP-903).
    pub broker_epoch: i64,
    /// Its leader epoch, if the request has one.
    pub leader_epoch: Option<Epoch>,
    /// Its log end offset.
    pub offset: Offset,
    /// The epoch of its last record. `None` if its log is empty or the request has none.
    pub last_epoch: Option<Epoch>,
}

/// The end of an epoch in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EpochEnd {
    /// The epoch.
    pub epoch: Epoch,
    /// The offset after its last record.
    pub end: Offset,
}

/// The response of a leader to a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Answer {
    /// The records after the offset.
    Records,
    /// The logs have diverged, so the follower has to truncate.
    Diverging(EpochEnd),
    /// The fetch is rejected.
    Error(FetchError),
}

/// The reason why a fetch is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum FetchError {
    /// This node is not the leader, or the sender is not a replica, or a later process of the
    /// sender has fetched.
    NotLeaderOrFollower,
    /// The sender is in a former leader epoch.
    FencedLeaderEpoch,
    /// The sender is in a later leader epoch.
    UnknownLeaderEpoch,
    /// The offset is not in the log.
    OutOfRange,
    /// The offset is only in [tiered storage](crate::tiering).
    MovedToTieredStorage,
}

/// The response to a fetch of this replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FetchAnswer {
    /// The leader epoch of the fetch.
    pub leader_epoch: Epoch,
    /// The offset of the fetch.
    pub offset: Offset,
    /// The result.
    pub outcome: Fetched,
}

/// The result of a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Fetched {
    /// Records, possibly none.
    Records {
        /// The offset after the last record.
        end: Offset,
        /// The leader's high watermark.
        high_watermark: Offset,
        /// The leader's log start offset.
        log_start: Offset,
    },
    /// The logs diverge after the end of this epoch.
    Diverging(EpochEnd),
    /// The offset is not in the leader's log, whose range the caller has requested.
    OutOfRange {
        /// The leader's log start offset.
        start: Offset,
        /// The leader's log end offset.
        end: Offset,
    },
    /// Like [`Records`](Self::Records), from a part of the log that may lack tombstones or markers.
    PurgedRecords {
        /// The offset after the last record.
        end: Offset,
        /// The leader's high watermark.
        high_watermark: Offset,
        /// The leader's log start offset.
        log_start: Offset,
        /// The leader's purges.
        purges: Purges,
    },
    /// The offset is only in tiered storage. The caller has downloaded the state at the end of a
    /// remote segment of the leader's log: see [`LeaderStarts`](crate::tiering::LeaderStarts).
    Tiered {
        /// The leader's log start offset.
        log_start: Offset,
        /// The end of the segment.
        end: Offset,
    },
}

/// A request to another node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Request {
    /// A fetch from the leader.
    Fetch {
        /// The leader.
        leader: NodeId,
        /// The leader epoch.
        leader_epoch: Epoch,
        /// The log end offset.
        offset: Offset,
        /// The epoch of the last record.
        last_epoch: Option<Epoch>,
    },
    /// A request to the controller to change the ISR.
    AlterPartition {
        /// The leader epoch.
        leader_epoch: Epoch,
        /// The partition epoch on which the request is based.
        partition_epoch: i32,
        /// The new ISR. Its order is significant.
        isr: Vec<IsrMember>,
    },
}

/// A member of a requested ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct IsrMember {
    /// The replica.
    pub id: NodeId,
    /// The broker epoch of its process, or -1 if unknown. That of the leader is known only to
    /// [`Replica::isr_request`](super::Replica::isr_request).
    pub broker_epoch: i64,
}

/// The state of the partition after an accepted request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Altered {
    /// The leader epoch.
    pub leader_epoch: Epoch,
    /// The partition epoch.
    pub partition_epoch: i32,
    /// The ISR.
    pub isr: Vec<NodeId>,
}

/// The reason why a request to change the ISR has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum AlterFailure {
    /// There was no response, or a retriable error. The request may still arrive.
    Unanswered,
    /// A new member is fenced, shuts down, or was restarted.
    Ineligible,
    /// The partition epoch is outdated. Newer metadata will follow.
    Outdated,
    /// All copies of the request have timed out. A leader that is alone in the ISR assumes that
    /// none arrives any more, and takes the next response as final.
    Expired,
}

/// An effect for the caller to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Effect {
    /// Append the records of the response. If that fails, skip the other effects of the step and
    /// submit [`Event::NotAppended`].
    Append,
    /// Truncate the log to this offset.
    Truncate(Offset),
    /// Delete all records and continue at this offset.
    Restart(Offset),
    /// Delete the records before this offset, as the leader did.
    DeleteBefore(Offset),
    /// The new high watermark. Pending requests may be complete now.
    HighWatermark(Offset),
    /// Respond to the fetch of this step.
    Answer(Answer),
    /// This replica is the leader of a new epoch.
    Leads,
    /// This replica is not the leader any more. Pending requests fail.
    LeadsNoMore,
    /// Store this durably. If that fails, continue as after a failed [`Append`](Self::Append).
    StorePurged(Purged),
    /// Replace the log by one without local records, with the downloaded leader epochs and
    /// producers. A crash or a failure must not leave a log that ends at `end` without them. After
    /// a failure, submit [`Event::NotAppended`].
    Bootstrap {
        /// Its log start offset.
        start: Offset,
        /// Its local start and its log end offset.
        end: Offset,
    },
}
