//! The metadata of the cluster, as a client can read it.
//!
//! Controllers serve the metadata log to any client. Its committed part is the one true order of
//! all changes, so everything that a node shows can be compared with it.

mod invariants;
pub mod listener;
mod log;
pub mod replicated;
pub mod views;

use kraftig_spec::controller::{Broker, Image, Partition};
use kraftig_spec::types::NodeId;

pub(super) use listener::{CLIENT_ID, Listener, Role};
pub(super) use log::MetadataLog;
pub(crate) use replicated::observe_replication;
pub(super) use views::{Lines, View, difference, line};

anomalies! {
    /// The committed metadata log only grows, and each of its records can be applied.
    MetadataLogIsValid,
    /// In all committed metadata, the ISR and the ELR of a partition are separate parts of its
    /// replicas, and the leader is in the ISR.
    PartitionIsConsistent,
    /// A broker that is fenced or shuts down leads no partition that has other replicas, and shares
    /// no ISR with another broker.
    InSyncIsOnline,
    /// Unless unclean elections are allowed, a new leader was in sync or eligible. If no such
    /// replica is left, all former candidates are online.
    ElectionIsClean,
}

/// The metadata after a committed batch.
#[derive(Clone, Debug, Default)]
pub struct State {
    /// The end offset of the batch.
    pub end: i64,
    /// The epoch of the leader that has appended it.
    pub epoch: i32,
    pub image: Image,
    /// `None` while the voters are static.
    pub voters: Option<Vec<i32>>,
}

impl State {
    pub(crate) fn broker(&self, id: i32) -> Option<&Broker> {
        self.image.brokers.get(&NodeId(id)).map(|broker| &**broker)
    }

    pub(crate) fn partition(&self, topic: &str, index: i32) -> Option<&Partition> {
        self.image.topic(topic)?.partitions.get(&index).map(|partition| &**partition)
    }
}

pub(crate) fn ids(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|node| node.0).collect()
}
