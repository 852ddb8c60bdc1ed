//! The events and effects of the quorum, and the messages between its nodes.

use serde::{Deserialize, Serialize};

use super::log_summary::Position;
use super::state::ElectionState;
use super::voters::{VoterChangeError, VoterSet};
use crate::types::{Epoch, NodeId, Offset, ReplicaKey, SnapshotId};

/// An event for a node. `P` is the payload of a record batch, which the protocol never inspects: a
/// byte in the model, the batch's bytes in the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "camelCase")]
pub enum Event<P> {
    /// A timer expired.
    TimerFired {
        /// The timer.
        timer: Timer,
    },
    /// A request arrived. Each request leads to exactly one [`Effect::Respond`], or to
    /// [`Effect::Park`] if a fetch has to wait.
    Requested {
        /// The request.
        request: Request,
    },
    /// A response arrived.
    Answered {
        /// The node that responded.
        from: NodeId,
        /// The request. If it is not current any more, only the epoch and the leader in the
        /// response count.
        request: Request,
        /// The response.
        response: Response<Vec<Batch<P>>>,
    },
    /// The controller has records for the log. They are appended only if this node leads `epoch`.
    Append {
        /// The epoch in which the records were created.
        epoch: Epoch,
        /// The batches, in order.
        batches: Vec<NewBatch<P>>,
    },
    /// Change the voters, if this node is the leader and the change is allowed
    /// ([`super::changed_voters`]).
    ChangeVoters {
        /// The change.
        change: VoterChange,
    },
    /// Make the static voters dynamic (`kraft.version` 1), if this node is the leader and allowed
    /// to ([`super::may_upgrade`]).
    UpgradeVoters {
        /// The static voters, each with its directory.
        voters: VoterSet,
    },
    /// All records before `end` are flushed.
    Flushed {
        /// The end offset, exclusive.
        end: Offset,
    },
    /// A snapshot was written and flushed. [`super::snapshot_id`] determines its id.
    SnapshotTaken {
        /// The snapshot.
        snapshot: SnapshotId,
    },
    /// Delete the records that a snapshot contains.
    Clean {
        /// The snapshot, which must be on disk.
        to: SnapshotId,
    },
    /// Give up leadership, for example before a shutdown.
    Resign,
    /// Disk space has run out, or is available again. Without disk space a node neither leads nor
    /// campaigns nor fetches. It still votes and responds.
    DiskFull {
        /// Whether disk space has run out.
        full: bool,
    },
    /// The connection to `node` was closed, and a new one was refused or closed. This makes a
    /// failover faster. Safety does not depend on it.
    Unreachable {
        /// The unreachable node.
        node: NodeId,
    },
    /// The node's controller cannot work with the committed metadata, or can again. Until then the
    /// node neither leads nor campaigns. It still fetches, votes and responds.
    Unfit {
        /// Whether the controller cannot work.
        unfit: bool,
    },
    /// A request arrived from a node of another history ([`super::Verdict::Ignore`]).
    Rejected {
        /// The request.
        request: Request,
    },
    /// Another node knows that this one had more records ([`super::Verdict::Forgot`]).
    Forgot,
    /// A voter has responded while this node is unsure of what it had ([`super::surveyed`]).
    Surveyed {
        /// The voter.
        node: NodeId,
        /// Its epoch.
        epoch: Epoch,
        /// The end of its log.
        log: Position,
        /// Its voters.
        voters: Vec<NodeId>,
    },
    /// The other voters have another history ([`super::Verdict::Stop`]). From now on the node sends
    /// no requests, and rejects all that it receives.
    Contradicted,
}

/// A change of one voter (KIP-853).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum VoterChange {
    /// Adds a voter (`AddRaftVoter`, key 80).
    Add {
        /// The new voter.
        key: ReplicaKey,
        /// The leader's log end offset when the new voter was last caught up
        /// ([`super::Fetched::caught_up`]), or 0.
        end: Offset,
    },
    /// Removes a voter (`RemoveRaftVoter`, key 81).
    Remove(ReplicaKey),
    /// Updates other data of a voter, such as its addresses (`UpdateRaftVoter`, key 82).
    Update(ReplicaKey),
}

/// The timers of a node. Setting a timer again replaces it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Timer {
    /// Ends a campaign, or the wait before one. A resigned leader leaves its epoch.
    Election,
    /// The leader has not responded to a follower in time.
    Fetch,
    /// The leader had no contact with a majority in time.
    CheckQuorum,
    /// The leader announces itself to the voters again.
    BeginQuorumEpoch,
}

/// A record batch in the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Batch<P> {
    /// Offset of the first record.
    pub base_offset: Offset,
    /// The number of records, at least 1.
    pub records: u32,
    /// The epoch of the leader that appended it.
    pub epoch: Epoch,
    /// The content.
    pub payload: P,
    /// The new voters, if the batch changes them.
    pub voters: Option<VoterSet>,
}

impl<P> Batch<P> {
    /// Returns the offset after its last record.
    pub fn end(&self) -> Offset {
        self.base_offset.plus(i64::from(self.records))
    }
}

/// A record batch before it is appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NewBatch<P> {
    /// The number of records, at least 1.
    pub records: u32,
    /// The content.
    pub payload: P,
}

/// The content of an appended batch.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Payload<P> {
    /// The first record of an epoch. Earlier records are committed only together with it.
    LeaderChange {
        /// The new leader.
        leader: NodeId,
        /// All voters.
        voters: Vec<NodeId>,
        /// The voters that granted their vote.
        granting: Vec<NodeId>,
    },
    /// The control record with the new voters of [`Batch::voters`].
    Voters,
    /// The control records that switch to `kraft.version` 1 and name the voters.
    Upgrade,
    /// Records of the controller, or batches as the leader sent them.
    Records(P),
}

/// A request to another node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// A candidate requests a vote.
    Vote(Vote),
    /// A leader announces its epoch.
    BeginQuorumEpoch(BeginQuorumEpoch),
    /// A leader announces its resignation.
    EndQuorumEpoch(EndQuorumEpoch),
    /// A replica requests the records after its log end offset.
    Fetch(Fetch),
    /// A replica requests a part of a snapshot.
    FetchSnapshot(FetchSnapshot),
}

impl Request {
    /// Returns the epoch of the sender.
    pub fn epoch(&self) -> Epoch {
        match self {
            Self::Vote(vote) => vote.epoch,
            Self::BeginQuorumEpoch(begin) => begin.epoch,
            Self::EndQuorumEpoch(end) => end.epoch,
            Self::Fetch(fetch) => fetch.epoch,
            Self::FetchSnapshot(fetch) => fetch.epoch,
        }
    }
}

/// A request for a vote or a pre-vote (Vote, key 52; KIP-996).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Vote {
    /// Whether this is a pre-vote: would the receiver grant a vote in the next epoch? Pre-votes are
    /// not stored.
    pub pre_vote: bool,
    /// The epoch of the sender. A candidate wants to lead it.
    pub epoch: Epoch,
    /// The sender.
    pub candidate: ReplicaKey,
    /// The receiver. An absent directory matches any.
    pub voter: ReplicaKey,
    /// The epoch of the last record in the candidate's log.
    pub last_epoch: Epoch,
    /// The candidate's log end offset. All records before it are flushed.
    pub last_end: Offset,
}

/// The announcement of a new leader (`BeginQuorumEpoch`, key 53).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BeginQuorumEpoch {
    /// The epoch.
    pub epoch: Epoch,
    /// Its leader.
    pub leader: NodeId,
    /// The receiver. An absent directory matches any.
    pub voter: ReplicaKey,
}

/// The resignation of a leader (`EndQuorumEpoch`, key 54).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EndQuorumEpoch {
    /// The epoch.
    pub epoch: Epoch,
    /// The former leader.
    pub leader: NodeId,
    /// The other voters in the order in which they should campaign: those with the longest logs
    /// first. Empty if unknown.
    pub successors: Vec<NodeId>,
}

/// A request for the records after the end of the sender's log. It also acknowledges all records
/// before, which are flushed there (Fetch, key 1).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Fetch {
    /// The epoch of the sender.
    pub epoch: Epoch,
    /// The sender.
    pub replica: ReplicaKey,
    /// The sender's log end offset.
    pub offset: Offset,
    /// The epoch of the last record in the sender's log.
    pub last_fetched_epoch: Epoch,
    /// The sender's high watermark. `i64::MAX` if the request has none (before Fetch v18).
    pub high_watermark: Offset,
    /// Whether the leader may hold the request until there are new records.
    pub may_park: bool,
}

/// A request for a chunk of the leader's snapshot (`FetchSnapshot`, key 59; KIP-630).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FetchSnapshot {
    /// The epoch of the sender.
    pub epoch: Epoch,
    /// The sender.
    pub replica: ReplicaKey,
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// The position of the first byte.
    pub position: i64,
}

/// A response to a [`Request`]. `R` stands for fetched records: the offsets to read for the sender,
/// the batches for the receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Response<R> {
    /// The epoch of the responding node.
    pub epoch: Epoch,
    /// The leader of that epoch, if known.
    pub leader: Option<NodeId>,
    /// The error, or [`Error::None`].
    pub error: Error,
    /// The data that the request is for.
    pub answer: Answer<R>,
}

/// The part of a [`Response`] that depends on the request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Answer<R> {
    /// To [`Request::Vote`].
    Vote(VoteAnswer),
    /// To [`Request::BeginQuorumEpoch`].
    BeginQuorumEpoch,
    /// To [`Request::EndQuorumEpoch`].
    EndQuorumEpoch,
    /// To [`Request::Fetch`].
    Fetch(FetchAnswer<R>),
    /// To [`Request::FetchSnapshot`].
    FetchSnapshot(SnapshotAnswer),
}

/// The result of a vote request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VoteAnswer {
    /// Whether the vote was granted.
    pub granted: bool,
}

/// The result of a fetch.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FetchAnswer<R> {
    /// The leader's high watermark, if known.
    pub high_watermark: Option<Offset>,
    /// Set if the follower's log has diverged from the leader's.
    pub diverging: Option<Diverging>,
    /// The snapshot to fetch, if the leader's log starts after the end of the follower's.
    pub snapshot: Option<SnapshotId>,
    /// The records after the follower's log end offset, if any.
    pub records: Option<R>,
}

/// The latest epoch in which the logs can agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Diverging {
    /// The epoch.
    pub epoch: Epoch,
    /// Its end offset in the leader's log, exclusive.
    pub end: Offset,
}

/// A part of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotAnswer {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// The position of the first byte.
    pub position: i64,
    /// The voters in the snapshot, if this response contains its last byte.
    pub voters: Option<VoterSet>,
    /// The size of the chunk. The protocol leaves it empty. The caller reads the file, or responds
    /// with [`Error::SnapshotNotFound`] or [`Error::PositionOutOfRange`].
    pub chunk: Option<Chunk>,
}

/// The size of a chunk. The bytes themselves stay with the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Chunk {
    /// The size of the whole snapshot in bytes.
    pub size: i64,
    /// The size of this chunk in bytes.
    pub bytes: i64,
}

/// The records to read for a fetch: one or more complete batches between two offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReadFrom {
    /// The offset of the first record.
    pub offset: Offset,
    /// The log end offset, exclusive.
    pub end: Offset,
}

/// The error codes of Apache Kafka that the quorum uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Error {
    /// 0: no error.
    None,
    /// 6: this node is not the leader.
    NotLeaderOrFollower,
    /// 42: the request contradicts itself or the state of this node.
    InvalidRequest,
    /// 74: the request's epoch is over.
    FencedLeaderEpoch,
    /// 75: the request's epoch is later than that of this node.
    UnknownLeaderEpoch,
    /// 98: the snapshot does not exist.
    SnapshotNotFound,
    /// 99: the position is beyond the end of the snapshot.
    PositionOutOfRange,
    /// 125: the request is for another replica.
    InvalidVoterKey,
}

/// An effect for the caller to run. Effects run one after the other in their order, so that a crash
/// leaves a prefix of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "effect", rename_all = "camelCase")]
pub enum Effect<P> {
    /// Replace and flush the `quorum-state` file. This is always the first effect of a step.
    WriteElectionState {
        /// The new content.
        state: ElectionState,
    },
    /// Truncate and flush the log. The removed records must not reappear after a crash.
    Truncate {
        /// The new log end offset, exclusive.
        to: Offset,
    },
    /// Append to the log. The records are not durable before [`Event::Flushed`].
    Append {
        /// The batches, beginning at the log end offset.
        batches: Vec<Batch<Payload<P>>>,
    },
    /// Write the chunk in the response of this step to the unfinished file of `snapshot`. Position
    /// 0 creates the file.
    KeepChunk {
        /// The snapshot.
        snapshot: SnapshotId,
        /// The position of the first byte. All bytes before it are written.
        position: i64,
    },
    /// Flush the file of `snapshot`, which is complete, and give it its final name.
    InstallSnapshot {
        /// The snapshot.
        snapshot: SnapshotId,
    },
    /// Delete the whole log, and continue with an empty one after `snapshot`. The deletion must be
    /// durable.
    ReplaceLog {
        /// The snapshot, which is flushed.
        snapshot: SnapshotId,
    },
    /// Delete the records before the end of `to`, and older snapshots.
    CleanLog {
        /// The snapshot, which is flushed.
        to: SnapshotId,
    },
    /// Flush the log, then submit [`Event::Flushed`]. One flush may serve several of these effects.
    Flush,
    /// Start or restart a timer with a random delay between `min_ms` and `max_ms`.
    SetTimer {
        /// The timer.
        timer: Timer,
        /// The minimum delay.
        min_ms: u64,
        /// The maximum delay.
        max_ms: u64,
    },
    /// Stop a timer.
    CancelTimer {
        /// The timer.
        timer: Timer,
    },
    /// This node is the new leader.
    BecameLeader {
        /// The epoch.
        epoch: Epoch,
        /// The log end offset before this epoch. The controller becomes active when the high
        /// watermark has passed it: all earlier records are then known to be committed.
        epoch_start: Offset,
    },
    /// This node is not the leader any more.
    LostLeader {
        /// The epoch that it led.
        epoch: Epoch,
    },
    /// All records before `to` are committed.
    AdvanceHighWatermark {
        /// The new high watermark, exclusive.
        to: Offset,
    },
    /// Submit all parked fetches again, because the log end offset, the high watermark or the role
    /// changed.
    WakeParked,
    /// Respond to the request of this step.
    Respond {
        /// The response.
        response: Response<ReadFrom>,
    },
    /// Hold the fetch of this step until [`Effect::WakeParked`]. After its maximum wait time,
    /// submit it again without `may_park`.
    Park,
    /// Reject the change of voters of this step.
    RefuseVoters {
        /// The reason.
        error: VoterChangeError,
    },
    /// Log and count an invalid message or event that the node ignored.
    Refuse {
        /// The reason.
        refusal: Refusal,
    },
}

/// The reason why a node ignored a message or an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Refusal {
    /// A vote request contradicts itself, for example by a negative offset.
    MalformedRequest,
    /// A message names another leader than the known one of the same epoch.
    ContradictingLeader,
    /// A message names a leader that is no voter, or this node in an epoch that it never led.
    ImpossibleLeader,
    /// The candidate is no voter, or has the id of this node.
    ImpossibleCandidate,
    /// The sender was given up in the recovery from a lost majority ([`super::recover`]).
    LostVoter,
    /// The epoch is the last possible one.
    LastEpoch,
    /// A fetched batch is empty, has an impossible epoch, or does not begin at the log end offset.
    UnfitBatch,
    /// The leader wants this node to truncate committed records.
    TruncationBelowHighWatermark,
    /// The offset of a truncation is not in the log.
    UnfitTruncation,
    /// A snapshot does not match the log: it ends before the high watermark, has uncommitted
    /// records, or has diverged.
    UnfitSnapshot,
    /// A chunk of a snapshot is not the requested one, or has an impossible size.
    UnfitChunk,
    /// The controller appended records for an epoch that this node does not lead.
    AppendWithoutLeadership,
    /// The sender has another history, or this node has given up its own.
    OtherHistory,
}
