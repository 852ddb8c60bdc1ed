//! The state of a node in the quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use super::log_summary::LogSummary;
use super::loss::Loss;
use super::timers::Setbacks;
use super::voters::VoterSet;
use crate::types::{DirectoryId, Epoch, NodeId, Offset, ReplicaKey, SnapshotId};

/// The configuration of a node. It does not change while the node runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// This replica.
    pub local: ReplicaKey,
    /// The static voters (`controller.quorum.voters`). They apply until the log names voters.
    pub voters: VoterSet,
    /// The bootstrap servers (`controller.quorum.bootstrap.servers`), which know the leader. Their
    /// ids are unknown, so they have negative ones here.
    pub bootstrap: Vec<NodeId>,
    /// The voters that were given up in the recovery from a lost majority (see [`super::recover`]).
    /// Their requests are rejected. An absent directory stands for all directories of that node.
    pub outside: Vec<ReplicaKey>,
    /// Delays of the timers.
    pub timeouts: Timeouts,
}

/// Delays in milliseconds. After failed elections, the timers that wait for other nodes are longer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Timeouts {
    /// `controller.quorum.election.timeout.ms`. Election timers run for a random time between once
    /// and twice this value.
    pub election_ms: u64,
    /// `controller.quorum.fetch.timeout.ms`.
    pub fetch_ms: u64,
    /// `controller.quorum.election.backoff.max.ms`: the maximum delay before a campaign after a
    /// lost election, and of a successor that is not the first in the list of a resigned leader.
    pub election_backoff_max_ms: u64,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self { election_ms: 1000, fetch_ms: 2000, election_backoff_max_ms: 1000 }
    }
}

/// Why a [`Config`] is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// There are neither voters nor bootstrap servers.
    #[error("there are no voters")]
    NoVoters,
    /// Node ids begin at 0.
    #[error("voter id {0} is negative")]
    NegativeId(NodeId),
    /// The records before the start of the log are missing.
    #[error("the log begins at offset {start}, and no snapshot reaches as far")]
    NoSnapshot {
        /// Offset of the first record.
        start: Offset,
    },
}

impl Config {
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        if let Some(id) = self.voters.ids().find(|id| id.0 < 0) {
            return Err(ConfigError::NegativeId(id));
        }
        if self.voters.is_empty() && self.bootstrap.is_empty() {
            return Err(ConfigError::NoVoters);
        }
        Ok(())
    }

    /// Whether `key` names this replica. An absent directory matches any directory (KIP-853).
    pub(super) fn is_local(&self, key: ReplicaKey) -> bool {
        key.id == self.local.id
            && (key.directory == DirectoryId::ABSENT || key.directory == self.local.directory)
    }
}

/// The content of the `quorum-state` file. It prevents a restarted node from voting twice in an
/// epoch, and from leading an epoch again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ElectionState {
    /// The latest known epoch.
    pub epoch: Epoch,
    /// The leader of the epoch, if known.
    pub leader: Option<NodeId>,
    /// The candidate that received this node's vote in the epoch. A leader stores none; a follower
    /// may store one.
    pub voted: Option<ReplicaKey>,
}

/// What a node reads from its disk when it starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Restored {
    /// The `quorum-state` file, or its default if the file does not exist.
    pub election: ElectionState,
    /// The voters in the latest snapshot.
    pub snapshot_voters: Option<VoterSet>,
    /// The log. The caller flushes it before: after `kill -9`, records can be read that are only in
    /// the page cache.
    pub log: LogSummary,
}

/// The role of a node in its epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// Knows no leader, or none that it can follow. It may have voted.
    Unattached,
    /// Follows [`ElectionState::leader`].
    Follower {
        /// The contact with the leader.
        contact: Contact,
        /// The snapshot that it fetches, because its log ends before the start of the leader's log.
        download: Option<Download>,
    },
    /// Collects pre-votes before it starts a new epoch (KIP-996). No disk stores this role.
    Prospective {
        /// The nodes that granted a pre-vote, including this node if it is a voter.
        granted: BTreeSet<NodeId>,
        /// The nodes that refused. They get no further request in this campaign.
        refused: BTreeSet<NodeId>,
    },
    /// Collects votes for its epoch.
    Candidate {
        /// The nodes that granted a vote, including this node if it is a voter.
        granted: BTreeSet<NodeId>,
        /// The nodes that refused. They get no further request in this campaign.
        refused: BTreeSet<NodeId>,
    },
    /// Leads the epoch.
    Leader {
        /// The log end offset at the election, which is the offset of the `LeaderChange` record.
        epoch_start: Offset,
        /// The positions of the other voters.
        progress: BTreeMap<NodeId, Progress>,
        /// The voters that fetched since the last time that a majority had (check-quorum,
        /// KAFKA-15489).
        heard: BTreeSet<NodeId>,
        /// The voters that know this leader, since the last [`super::Timer::BeginQuorumEpoch`].
        acknowledged: BTreeSet<NodeId>,
    },
    /// Led this epoch until it resigned or restarted.
    Resigned {
        /// The other voters in the order in which they should campaign. Empty after a restart.
        successors: Vec<NodeId>,
        /// The voters that know of the resignation.
        acknowledged: BTreeSet<NodeId>,
    },
}

impl Role {
    /// A follower before its first fetch.
    pub(crate) const FOLLOWER: Self = Self::Follower { contact: Contact::None, download: None };

    /// A resigned leader without preferred successors.
    pub(crate) fn resigned() -> Self {
        Self::Resigned { successors: Vec::new(), acknowledged: BTreeSet::new() }
    }
}

/// The contact of a follower with its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Contact {
    /// The leader has not responded yet.
    None,
    /// The leader responded to a fetch. The follower refuses pre-votes, because a node that is
    /// merely cut off from the leader must not depose it.
    Fetched,
    /// The leader is unreachable or resigned. A voter is about to campaign. An observer fetches
    /// from all voters to find the new leader.
    Lost,
    /// Neither the leader nor a majority of the known voters responds. All of them may have been
    /// replaced, so the follower also fetches from the bootstrap servers.
    Silent,
}

/// The progress of a snapshot that a follower fetches in chunks (KIP-630).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Download {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// The number of bytes received.
    pub position: i64,
}

/// The position of a voter, as known from its fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// The directory of the log. A different directory is a different replica, whose position
    /// starts at 0.
    pub directory: DirectoryId,
    /// The highest offset from which it fetched in this epoch. Everything before it is flushed
    /// there. A late request cannot decrease it.
    pub end: Offset,
}

/// The state of a node. [`super::start`] creates it, and only [`super::step`] changes it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    pub(crate) config: Arc<Config>,
    pub(crate) election: ElectionState,
    pub(crate) role: Role,
    pub(crate) log: LogSummary,
    pub(crate) high_watermark: Option<Offset>,
    /// Whether disk space has run out. The node then does nothing that needs new records.
    pub(crate) disk_full: bool,
    /// Whether the node's controller cannot work with the committed metadata.
    pub(crate) unfit: bool,
    /// What the disk has lost. On the heap, because that is rare, and searches copy many states.
    pub(crate) loss: Option<Box<Loss>>,
    /// Whether the other voters have another history.
    pub(crate) is_contradicted: bool,
    pub(crate) setbacks: Setbacks,
}

#[mutable]
impl State {
    /// Returns the configuration.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the content of the `quorum-state` file after the effects of the last step.
    pub fn election(&self) -> ElectionState {
        self.election
    }

    /// Returns the role.
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// Returns the summary of the log.
    pub fn log(&self) -> &LogSummary {
        &self.log
    }

    /// Returns the high watermark. All records before it are committed. `None` means that the node
    /// knows of no committed record.
    pub fn high_watermark(&self) -> Option<Offset> {
        self.high_watermark
    }

    /// Returns the voters: those that the log names last, committed or not, else the static ones.
    pub fn voters(&self) -> &VoterSet {
        self.log.voters.last().map_or(&self.config.voters, |last| &last.voters)
    }

    /// Whether the log names the voters, and the first record that does is committed
    /// (`kraft.version` 1).
    pub fn names_voters(&self) -> bool {
        self.log.voters.first().is_some_and(|first| Some(first.end) <= self.high_watermark)
    }

    /// Whether this node is a voter. Other nodes are observers: they follow the leader without a
    /// vote.
    pub fn is_voter(&self) -> bool {
        self.voters().contains(self.config.local)
    }

    /// Whether this node may campaign: it is a voter, or its removal is not known to be committed.
    /// In the second case it may be the only node with the record of the removal, and so the only
    /// one that can commit it (Ongaro 2014, 4.2.2). It does not count its own vote then.
    pub fn may_campaign(&self) -> bool {
        let is_removed = match &self.log.voters[..] {
            [.., before, last] => {
                before.voters.contains(self.config.local) && Some(last.end) > self.high_watermark
            }
            _ => false,
        };
        self.is_voter() || is_removed
    }

    /// Returns this node's id if it is a voter, as the votes at the beginning of a campaign.
    pub(super) fn own_vote(&self) -> BTreeSet<NodeId> {
        self.is_voter().then_some(self.config.local.id).into_iter().collect()
    }

    /// Whether this node is the only voter.
    pub(crate) fn is_alone(&self) -> bool {
        self.is_voter() && self.others().next().is_none()
    }

    /// Returns the ids of the other voters.
    pub(crate) fn others(&self) -> impl Iterator<Item = NodeId> {
        self.voters().ids().filter(|id| *id != self.config.local.id)
    }

    /// Whether disk space has run out.
    pub fn is_disk_full(&self) -> bool {
        self.disk_full
    }

    /// Whether this node does not lead or campaign at present, even if it is a voter.
    pub(super) fn abstains(&self) -> bool {
        self.disk_full || self.unfit || self.loss.is_some() || self.is_contradicted
    }

    /// Whether this node is the leader.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader { .. })
    }
}
