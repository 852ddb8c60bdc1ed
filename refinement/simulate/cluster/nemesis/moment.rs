//! The moments at which faults are aimed: certain messages, and certain changes of files.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use kraftig_log::disk::simulated::Access;
use kraftig_wire::Api;
use kraftig_wire::messages::alter_partition_request::AlterPartitionRequest;
use kraftig_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use kraftig_wire::messages::broker_registration_request::BrokerRegistrationRequest;
use kraftig_wire::messages::end_txn_request::EndTxnRequest;
use kraftig_wire::messages::offset_commit_request::OffsetCommitRequest;
use kraftig_wire::messages::produce_request::ProduceRequest;
use kraftig_wire::messages::vote_request::VoteRequest;
use serde::{Deserialize, Serialize};

use crate::cluster::wire::Message;
use crate::cluster::world::node_named;

/// Something that can be seen from outside a node.
pub(super) enum Event<'a> {
    Message(&'a Message),
    Change(Change<'a>),
}

/// A change that a node is about to make to one of its disks.
pub(super) struct Change<'a> {
    pub(super) node: i32,
    pub(super) access: Access,
    pub(super) path: &'a Path,
}

impl Event<'_> {
    pub(super) fn message(&self) -> Option<&Message> {
        if let Self::Message(message) = self { Some(message) } else { None }
    }

    pub(super) fn change(&self) -> Option<&Change<'_>> {
        if let Self::Change(change) = self { Some(change) } else { None }
    }
}

impl fmt::Display for Change<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = format!("{:?}", self.access).to_lowercase();
        write!(formatter, "as it was about to {verb} {}", self.path.display())
    }
}

/// A kind of event. It also selects the node at which a fault is aimed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Moment {
    /// A request to the node is sent. For markers, the node is the coordinator that sends them.
    Request(Traffic),
    /// The node sends a successful response.
    Acknowledgement(Traffic),
    /// The node changes a file.
    File(File),
}

/// APIs that have the same purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Traffic {
    Produce,
    Offsets,
    Membership,
    TransactionStart,
    TransactionEnd,
    Markers,
    Deliveries,
    ShareState,
    MetadataChange,
    IsrChange,
    Heartbeat,
    Registration,
    Vote,
}

/// An operation on files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum File {
    Truncation,
    NewSegment,
    Deletion,
    Compaction,
    LeaderEpochs,
    OffsetCheckpoint,
    QuorumState,
    MetadataSnapshot,
}

impl Moment {
    /// Returns the node and a description, if `event` is such a moment.
    pub(super) fn of(self, event: &Event<'_>) -> Option<(i32, String)> {
        match self {
            Self::Request(traffic) => {
                let message = event.message().filter(|message| message.is_request())?;
                let api = traffic.api_of(message)?;
                let node = if traffic == Traffic::Markers { &message.from } else { &message.to };
                Some((
                    node_named(node)?,
                    format!("as {} sent {api} to {}", message.from, message.to),
                ))
            }
            Self::Acknowledgement(traffic) => {
                let message = event.message().filter(|message| message.is_response())?;
                let api = traffic.api_of(message).filter(|_| is_success(message))?;
                let Message { from, to, .. } = message;
                Some((node_named(from)?, format!("after {from} acknowledged {api} of {to}")))
            }
            Self::File(file) => {
                let change = event.change().filter(|change| file.begins_with(change))?;
                Some((change.node, change.to_string()))
            }
        }
    }

    /// Returns how long a fault waits for this moment. Some happen only after other faults.
    pub(super) fn patience(self) -> Duration {
        use Traffic::{IsrChange, Registration, Vote};
        match self {
            Self::File(_)
            | Self::Request(IsrChange | Registration | Vote)
            | Self::Acknowledgement(IsrChange | Registration | Vote) => Duration::from_secs(3),
            Self::Request(_) | Self::Acknowledgement(_) => Duration::from_millis(1500),
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request(traffic) => write!(formatter, "request ({traffic:?})"),
            Self::Acknowledgement(traffic) => write!(formatter, "acknowledgement ({traffic:?})"),
            Self::File(file) => write!(formatter, "change of a file ({file:?})"),
        }
    }
}

impl Traffic {
    pub fn apis(self) -> &'static [&'static str] {
        match self {
            Self::Produce => &["Produce"],
            Self::Offsets => &["OffsetCommit", "TxnOffsetCommit", "OffsetDelete", "DeleteGroups"],
            Self::Membership => &[
                "JoinGroup",
                "SyncGroup",
                "LeaveGroup",
                "ConsumerGroupHeartbeat",
                "StreamsGroupHeartbeat",
            ],
            Self::TransactionStart => &["InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn"],
            Self::TransactionEnd => &["EndTxn"],
            Self::Markers => &["WriteTxnMarkers"],
            Self::Deliveries => &["ShareFetch", "ShareAcknowledge"],
            Self::ShareState => {
                &["InitializeShareGroupState", "ReadShareGroupState", "WriteShareGroupState"]
            }
            Self::MetadataChange => &[
                "CreateTopics",
                "DeleteTopics",
                "CreatePartitions",
                "IncrementalAlterConfigs",
                "AlterPartitionReassignments",
                "ElectLeaders",
                "UpdateFeatures",
                "AddRaftVoter",
                "RemoveRaftVoter",
                "AllocateProducerIds",
            ],
            Self::IsrChange => &["AlterPartition"],
            Self::Heartbeat => &["BrokerHeartbeat"],
            Self::Registration => &["BrokerRegistration"],
            Self::Vote => &["Vote"],
        }
    }

    /// Returns the name of a message's API, if it is one of these.
    fn api_of(self, message: &Message) -> Option<&'static str> {
        Some(Api::by_key(message.api_key)?.name).filter(|name| self.apis().contains(name))
    }
}

/// Returns whether a response reports a success. Responses of other APIs than these count as one.
fn is_success(message: &Message) -> bool {
    if let Some(response) = message.response::<ProduceRequest>() {
        let mut partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        partitions.any(|partition| partition.error_code == 0)
    } else if let Some(response) = message.response::<OffsetCommitRequest>() {
        response.topics.iter().flat_map(|topic| &topic.partitions).any(|it| it.error_code == 0)
    } else if let Some(response) = message.response::<EndTxnRequest>() {
        response.error_code == 0
    } else if let Some(response) = message.response::<AlterPartitionRequest>() {
        response.topics.iter().flat_map(|topic| &topic.partitions).any(|it| it.error_code == 0)
    } else if let Some(response) = message.response::<BrokerHeartbeatRequest>() {
        response.error_code == 0
    } else if let Some(response) = message.response::<BrokerRegistrationRequest>() {
        response.error_code == 0
    } else if let Some(response) = message.response::<VoteRequest>() {
        let requested = message.request::<VoteRequest>().unwrap_or_default().topics;
        let is_binding =
            requested.iter().flat_map(|topic| &topic.partitions).any(|it| !it.pre_vote);
        is_binding && response.topics.iter().flat_map(|it| &it.partitions).any(|it| it.vote_granted)
    } else {
        true
    }
}

impl File {
    fn begins_with(self, change: &Change<'_>) -> bool {
        let name = change.path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
        match (self, change.access) {
            (Self::Truncation, Access::Truncate)
            | (Self::NewSegment, Access::Create)
            | (Self::Deletion, Access::Rename | Access::Remove) => extension == "log",
            (Self::Compaction, Access::Rename) => ["cleaned", "swap"].contains(&extension),
            (Self::LeaderEpochs, _) => name.starts_with("leader-epoch-checkpoint"),
            (Self::OffsetCheckpoint, _) => name.contains("-offset-checkpoint"),
            (Self::QuorumState, _) => name.starts_with("quorum-state"),
            (Self::MetadataSnapshot, _) => name.contains(".checkpoint"),
            _ => false,
        }
    }
}
