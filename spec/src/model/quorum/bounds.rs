//! Bounds of the explored state space.

use super::snapshots::Snapshots;

/// Maximum number of nodes: an id must fit in 3 bits, with 0 for none.
pub(super) const MAX_NODES: u8 = 7;

/// Limits on changes of the voters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Maximum number of added voters.
    pub adds: u8,
    /// Maximum number of removed voters.
    pub removes: u8,
    /// Maximum number of times that a node loses its disk, and restarts with another directory.
    pub wipes: u8,
    /// Whether the voters are initially those in the nodes' configuration (`kraft.version` 0),
    /// which are all nodes, until a leader upgrades.
    pub upgrade: bool,
    /// Whether an operator may declare the other voters lost, and make one directory the only
    /// voter.
    pub recovers: bool,
}

/// Bounds of the explored state space. Within them, all behaviours are explored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of nodes. Ids start at 1.
    pub nodes: u8,
    /// The number of initial voters, and limits on their changes. `None`: all nodes vote, and this
    /// never changes (`kraft.version` 0). Otherwise the quorum starts in epoch 1, with its initial
    /// voters committed.
    pub voters: Option<(u8, Changes)>,
    /// The highest epoch in which a node may campaign.
    pub epochs: u8,
    /// Maximum number of values that clients propose.
    pub values: u8,
    /// Maximum number of crashes; `None`: unbounded and not counted.
    pub crashes: Option<u8>,
    /// Whether leaders may resign at any time.
    pub resign: bool,
    /// Whether nodes may take snapshots of committed entries at any point, and delete these from
    /// their logs.
    pub snapshots: Snapshots,
    /// Whether a node that requests pre-votes may receive a majority of them at any time, whether
    /// or not other nodes would grant them. This allows a superset of the behaviours, and states
    /// need not contain the granted pre-votes.
    pub assumes_pre_votes: bool,
}

impl Bounds {
    /// Bounds with static voters, leaders that may resign at any time, and no snapshots.
    pub const fn of((nodes, epochs, values): (u8, u8, u8), crashes: Option<u8>) -> Self {
        let snapshots = Snapshots::None;
        let (voters, resign, assumes_pre_votes) = (None, true, false);
        Self { nodes, voters, epochs, values, crashes, resign, snapshots, assumes_pre_votes }
    }
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of nodes is out of range.
    #[error("--nodes {0}: the model supports 1 to 7 nodes")]
    Nodes(u8),
    /// A log could exceed the size that a state can represent.
    #[error(
        "--epochs {epochs} --values {values}: with {nodes} nodes their sum must be at most {room}"
    )]
    Logs {
        /// The requested number of nodes.
        nodes: u8,
        /// The requested number of epochs.
        epochs: u8,
        /// The requested number of values.
        values: u8,
        /// Maximum sum of epochs and values.
        room: u32,
    },
    /// The number of initial voters is zero, or exceeds the number of nodes.
    #[error("--voters: with {0} nodes there must be 1 to {0} initial voters")]
    FirstVoters(u8),
    /// A message cannot represent the voters of this number of nodes.
    #[error("--nodes {0}: if voters change, more than 3 nodes need --in-flight 0")]
    NamedVoters(u8),
    /// The number of crashes is too large to count.
    #[error("--crashes {0}: at most 14 can be counted; `any` needs no count")]
    Crashes(u8),
    /// Deferred snapshots need whole RPCs, because loading one is a single action.
    #[error("deferred snapshots need --in-flight 0; use --snapshots stored")]
    DeferredSnapshots,
    /// Assumed pre-votes need whole RPCs.
    #[error("--assume-pre-votes needs --in-flight 0")]
    AssumedPreVotes,
}
