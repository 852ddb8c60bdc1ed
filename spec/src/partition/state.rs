//! The state of a replica.

use std::collections::BTreeMap;

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use super::event::EpochEnd;
use crate::cleanup::{PurgeState, Purged};
use crate::types::{Epoch, NodeId, Offset};

/// The view of a log that a step depends on.
pub trait Log {
    /// Returns the log start offset.
    fn start(&self) -> Offset;

    /// Returns the first offset on the disk. The records before it are in
    /// [tiered storage](crate::tiering).
    fn local_start(&self) -> Offset {
        self.start()
    }

    /// Returns the log end offset.
    fn end(&self) -> Offset;

    /// Returns the end of the records that count for the high watermark. This is the log end
    /// offset, or the end of the flushed records with `flush.messages=1`.
    fn safe_end(&self) -> Offset;

    /// Returns the leader epoch of the last record. `None` if the log is empty or its records have
    /// no epochs.
    fn last_epoch(&self) -> Option<Epoch>;

    /// Returns the latest leader epoch up to `epoch`, and its end. If there is none, returns
    /// `epoch` and the log start offset. `None` if the log has no epochs.
    fn end_of_epoch(&self, epoch: Epoch) -> Option<EpochEnd>;

    /// Returns what is stored about the tombstones and markers that the log lacks.
    fn purged(&self) -> Purged {
        Purged::NOTHING
    }
}

/// The metadata of a partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Known {
    /// The leader.
    pub leader: Option<NodeId>,
    /// The leader epoch, which increases with each election.
    pub leader_epoch: Epoch,
    /// The partition epoch, which increases with each change.
    pub partition_epoch: i32,
    /// The replicas.
    pub replicas: Vec<NodeId>,
    /// The in-sync replicas.
    pub isr: Vec<NodeId>,
    /// `min.insync.replicas`.
    pub min_isr: usize,
}

impl Known {
    /// Returns `min.insync.replicas`, limited to the number of replicas.
    pub fn effective_min_isr(&self) -> usize {
        self.min_isr.min(self.replicas.len())
    }

    /// Whether the ISR has fewer than `min.insync.replicas` members.
    pub fn is_under_min_isr(&self) -> bool {
        self.isr.len() < self.effective_min_isr()
    }
}

/// The state of a replica.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica {
    pub(crate) id: NodeId,
    pub(crate) high_watermark: Offset,
    pub(crate) known: Known,
    pub(crate) role: Role,
    pub(crate) purges: PurgeState,
    pub(crate) is_withheld: bool,
}

/// The role of a replica in its leader epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// The partition has no leader, or this node is not a replica, or it is elected but
    /// [withheld](Replica::is_withheld).
    Idle,
    /// It fetches from the leader.
    Follower,
    /// It is the leader.
    Leader(Leader),
}

/// The state of a leader, for its current epoch only.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Leader {
    /// The start offset of the epoch.
    pub(crate) start: Offset,
    /// The replicas that have fetched in this epoch.
    pub(crate) peers: BTreeMap<NodeId, Peer>,
    /// The pending change of the ISR.
    pub(crate) pending_isr: Option<Asked>,
}

/// The state of a follower, as known from its fetches in this leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Peer {
    /// The broker epoch of its process, or -1 if unknown.
    pub broker_epoch: i64,
    /// Its log end offset. All records before it are those of the leader.
    pub end: Offset,
}

/// A requested change of the ISR whose result is not known yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Asked {
    /// The requested ISR with the broker epochs of its members. Retries are identical.
    pub isr: Vec<(NodeId, i64)>,
    /// The partition epoch on which the request is based.
    pub partition_epoch: i32,
    /// Whether a copy of the request may still arrive, because one had no response.
    pub in_doubt: bool,
    /// Replicas in earlier requests that were refused while a copy could still arrive. The
    /// controller may accept the copy.
    pub maybe_added: Vec<NodeId>,
}

/// The reason why a replica accepts no records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotWritable {
    /// This replica is not the leader.
    #[error("this replica is not the leader")]
    NotLeader,
    /// The ISR is smaller than `min.insync.replicas`.
    #[error("{in_sync} replicas are in sync, min.insync.replicas is {required}")]
    NotEnoughReplicas {
        /// The size of the ISR.
        in_sync: usize,
        /// The required size.
        required: usize,
    },
}

/// The reason why a consumer cannot read an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unreadable {
    /// The offset does not exist, so the consumer has to reset its position.
    OutOfRange,
    /// This replica does not have the offset, but the leader may have it.
    NotAvailable,
}

#[mutable]
impl Replica {
    /// Creates a replica without metadata. `high_watermark` is the value on disk.
    pub fn new(id: NodeId, high_watermark: Offset) -> Self {
        let known = Known {
            leader: None,
            leader_epoch: Epoch(-1),
            partition_epoch: -1,
            replicas: Vec::new(),
            isr: Vec::new(),
            min_isr: 1,
        };
        let purges = PurgeState::default();
        Self { id, high_watermark, known, role: Role::Idle, purges, is_withheld: false }
    }

    /// Returns the id of its node.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Returns the high watermark.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Returns the metadata of the partition.
    pub fn known(&self) -> &Known {
        &self.known
    }

    /// Returns the role.
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// Whether this replica is the leader.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Checks whether the replica accepts records, with `acks=all` or without.
    pub fn writable(&self, acks_all: bool) -> Result<(), NotWritable> {
        if !self.is_leader() {
            return Err(NotWritable::NotLeader);
        }
        if acks_all { self.check_min_insync_replicas() } else { Ok(()) }
    }

    /// Rejects records that could not be committed, because the ISR is smaller than
    /// `min.insync.replicas`.
    fn check_min_insync_replicas(&self) -> Result<(), NotWritable> {
        if self.known.is_under_min_isr() {
            let (in_sync, required) = (self.known.isr.len(), self.known.effective_min_isr());
            return Err(NotWritable::NotEnoughReplicas { in_sync, required });
        }
        Ok(())
    }

    /// Returns the reason why a consumer cannot read from `offset`, or `None` if it can. Only an
    /// in-sync replica knows the range of the partition (KIP-392).
    pub fn refuses(&self, offset: Offset, log: &impl Log) -> Option<Unreadable> {
        if (log.start()..=log.end()).contains(&offset) {
            return None;
        }
        let is_in_sync = self.is_leader() || self.known.isr.contains(&self.id);
        let knows_range = is_in_sync && !self.is_withheld;
        Some(if knows_range { Unreadable::OutOfRange } else { Unreadable::NotAvailable })
    }

    /// Returns the latest offset for consumers. A new leader returns `None` until its high
    /// watermark has reached the start of its epoch, because its predecessor may have returned a
    /// higher offset (KIP-207).
    pub fn latest(&self) -> Option<Offset> {
        match &self.role {
            Role::Leader(leader) if self.high_watermark >= leader.start => {
                Some(self.high_watermark)
            }
            _ => None,
        }
    }
}

impl Leader {
    /// Returns the start offset of the epoch.
    pub fn start(&self) -> Offset {
        self.start
    }

    /// Returns the replicas that have fetched in this epoch.
    pub fn peers(&self) -> &BTreeMap<NodeId, Peer> {
        &self.peers
    }

    /// Returns the pending change of the ISR.
    pub fn asked(&self) -> Option<&Asked> {
        self.pending_isr.as_ref()
    }
}
