//! The kinds of actions, by which reports count what real runs have covered.

use super::actions::{Action, MessageLabel, Rpc};
use super::network::Network;

named_enum! {
    /// An [`Action`] without its nodes and numbers. A request that its receiver handles has the
    /// same kind whether or not it was held back.
    #[allow(missing_docs, reason = "`Action` describes them")]
    pub enum ActionKind {
        Timeout = "timeout",
        Propose = "proposal",
        Flush = "flush",
        Resign = "resignation",
        Crash = "crash and restart",
        PreVote = "PreVote",
        Vote = "Vote",
        BeginQuorumEpoch = "BeginQuorumEpoch",
        EndQuorumEpoch = "EndQuorumEpoch",
        Fetch = "Fetch",
        FetchSnapshot = "FetchSnapshot",
        Send = "sent request",
        Park = "parked fetch",
        Arrive = "response",
        Lose = "lost message",
        Snapshot = "snapshot",
        Clean = "cleaned log",
        Load = "loaded snapshot",
        ChangeVoters = "change of voters",
        UpgradeVoters = "upgrade of voters",
        Wipe = "lost disk",
        Recover = "recovery from a lost majority",
    }
}

impl ActionKind {
    /// Whether the model has actions of this kind with this network, given suitable bounds.
    pub fn occurs_in(self, network: Network) -> bool {
        match self {
            Self::Send | Self::Lose | Self::Park => network != Network::Rpc,
            Self::Load => network == Network::Rpc,
            _ => true,
        }
    }
}

impl Action {
    /// Returns the kind of the action.
    pub fn kind(self) -> ActionKind {
        match self {
            Self::Timeout(..) => ActionKind::Timeout,
            Self::Propose(..) => ActionKind::Propose,
            Self::Flush(..) => ActionKind::Flush,
            Self::Snapshot(..) => ActionKind::Snapshot,
            Self::Clean(..) => ActionKind::Clean,
            Self::ChangeVoters(..) => ActionKind::ChangeVoters,
            Self::UpgradeVoters(..) => ActionKind::UpgradeVoters,
            Self::Wipe(_) => ActionKind::Wipe,
            Self::Recover(_) => ActionKind::Recover,
            Self::Crash(..) => ActionKind::Crash,
            Self::Load(..) => ActionKind::Load,
            Self::Resign(_) => ActionKind::Resign,
            Self::Send(_) => ActionKind::Send,
            Self::Arrive(..) => ActionKind::Arrive,
            Self::Lose(_) => ActionKind::Lose,
            Self::Receive(_, None, None) => ActionKind::Park,
            Self::Rpc(Rpc { kind, .. }) | Self::Receive(MessageLabel { kind, .. }, ..) => {
                ActionKind::named(kind).expect("each request is a kind of action")
            }
        }
    }
}
