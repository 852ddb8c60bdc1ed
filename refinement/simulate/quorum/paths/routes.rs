//! Routes through the model: each is a sequence of goals within bounds. A small search connects a
//! goal with the next one by flushes and messages.

use std::fmt;

use kraftig_spec::model::Walk as _;
use kraftig_spec::model::quorum::Action::{
    Arrive, ChangeVoters, Clean, Crash, Flush, Load, Propose, Receive, Recover, Resign, Snapshot,
    Timeout, UpgradeVoters, Wipe,
};
use kraftig_spec::model::quorum::{
    Action, Bounds, Changes, MessageLabel, Network, QuorumModel, Snapshots, Successor, Witness,
};
use kraftig_spec::quorum::Role;
use kraftig_spec::quorum::VoterChange::{Add, Remove};
use kraftig_spec::types::{NodeId, Offset, ReplicaKey};

use super::super::node::index;
use super::actions::is_routine;
use super::path::Path;
use super::search::Search;
use Goal::{Commits, Follows, Leads, Reaches};

pub struct Route {
    pub(super) name: &'static str,
    bounds: Bounds,
    network: Network,
    goals: &'static [Goal],
}

#[derive(Clone, Copy)]
pub enum Goal {
    /// An action that matches a pattern, with the text of the pattern.
    Takes(&'static str, fn(Action) -> bool),
    Reaches(Witness),
    Leads(NodeId),
    Follows(NodeId),
    /// The node has the whole log of its leader, and has it as committed.
    Commits(NodeId),
}

macro_rules! takes {
    ($pattern:pat) => {
        Goal::Takes(stringify!($pattern), |action| matches!(action, $pattern))
    };
}

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);

const NO_CHANGES: Changes =
    Changes { adds: 0, removes: 0, wipes: 0, upgrade: false, recovers: false };
/// Three nodes, three epochs, two values, and any number of crashes.
const STATIC: Bounds = Bounds::of((3, 3, 2), None);
const STORED: Bounds = Bounds { snapshots: Snapshots::Stored, ..STATIC };

const fn dynamic(epochs: u8, voters: u8, changes: Changes) -> Bounds {
    Bounds { voters: Some((voters, changes)), ..Bounds::of((3, epochs, 1), None) }
}

pub static ROUTES: [Route; 10] = [
    Route {
        name: "failover",
        bounds: STATIC,
        network: Network::Rpc,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            takes!(Propose(ONE, None)),
            Follows(TWO),
            Reaches(Witness::PartialFetch),
            Commits(TWO),
            takes!(Propose(ONE, None)),
            takes!(Flush(ONE, _, None)),
            takes!(Resign(ONE)),
            Reaches(Witness::EndQuorumEpoch),
            takes!(Timeout(TWO, None)),
            Leads(TWO),
            Reaches(Witness::DivergentSuffixTruncated),
            Commits(ONE),
        ],
    },
    Route {
        name: "single messages",
        bounds: STORED,
        network: Network::Bag,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            Follows(TWO),
            takes!(Arrive(MessageLabel { from: TWO, kind: "Fetch", .. }, None, _)),
            Commits(TWO),
            takes!(Snapshot(ONE, _)),
            Follows(THREE),
            takes!(Arrive(MessageLabel { from: THREE, kind: "Fetch", .. }, None, _)),
            takes!(Arrive(MessageLabel { kind: "FetchSnapshot", .. }, None, _)),
            Reaches(Witness::SnapshotLoaded),
            takes!(Resign(ONE)),
            takes!(Arrive(MessageLabel { kind: "EndQuorumEpoch", .. }, None, _)),
        ],
    },
    Route {
        name: "a parked fetch",
        bounds: STATIC,
        network: Network::Bag,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            Follows(TWO),
            takes!(Arrive(MessageLabel { from: TWO, kind: "Fetch", .. }, None, _)),
            Commits(TWO),
            Follows(THREE),
            Commits(THREE),
            takes!(Receive(MessageLabel { from: THREE, .. }, None, None)),
            takes!(Arrive(MessageLabel { from: THREE, .. }, None, _)),
        ],
    },
    Route {
        name: "stored snapshots",
        bounds: STORED,
        network: Network::Rpc,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            takes!(Propose(ONE, None)),
            Follows(TWO),
            Commits(TWO),
            takes!(Snapshot(ONE, Offset(1))),
            takes!(Snapshot(ONE, Offset(2))),
            takes!(Clean(ONE, _, None)),
            Reaches(Witness::SnapshotLoaded),
            takes!(Propose(ONE, None)),
            Commits(THREE),
            takes!(Crash(THREE, ..)),
            takes!(Snapshot(TWO, Offset(2))),
            takes!(Crash(TWO, ..)),
        ],
    },
    Route {
        name: "deferred snapshots",
        bounds: Bounds { snapshots: Snapshots::Deferred, ..STATIC },
        network: Network::Rpc,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            Follows(TWO),
            Commits(TWO),
            takes!(Load(THREE, ONE, _, None)),
        ],
    },
    Route {
        name: "a new voter",
        bounds: Bounds {
            snapshots: Snapshots::Stored,
            ..dynamic(2, 2, Changes { adds: 1, ..NO_CHANGES })
        },
        network: Network::Rpc,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            Follows(TWO),
            Commits(TWO),
            takes!(Snapshot(ONE, Offset(2))),
            Commits(THREE),
            takes!(ChangeVoters(ONE, Add { .. }, None)),
            Reaches(Witness::JoinedCounts),
            Commits(THREE),
            takes!(Timeout(THREE, None)),
            Reaches(Witness::JoinedLeads),
        ],
    },
    Route {
        name: "a replaced disk",
        bounds: dynamic(2, 3, Changes { adds: 1, removes: 1, wipes: 1, ..NO_CHANGES }),
        network: Network::Rpc,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            Follows(TWO),
            Commits(TWO),
            takes!(Wipe(THREE)),
            takes!(ChangeVoters(ONE, Remove(ReplicaKey { id: THREE, .. }), None)),
            Commits(TWO),
            Commits(THREE),
            takes!(ChangeVoters(ONE, Add { .. }, None)),
            Commits(THREE),
        ],
    },
    Route {
        name: "an upgrade",
        bounds: dynamic(2, 3, Changes { upgrade: true, ..NO_CHANGES }),
        network: Network::Rpc,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            Follows(TWO),
            Commits(TWO),
            takes!(UpgradeVoters(ONE, None)),
            Commits(TWO),
            takes!(Crash(TWO, ..)),
        ],
    },
    Route {
        name: "a lost majority",
        bounds: dynamic(3, 3, Changes { adds: 1, wipes: 1, recovers: true, ..NO_CHANGES }),
        network: Network::Rpc,
        goals: &[
            takes!(Timeout(ONE, None)),
            Leads(ONE),
            Follows(TWO),
            Commits(TWO),
            takes!(Recover(TWO)),
            takes!(Wipe(THREE)),
            Commits(THREE),
            takes!(ChangeVoters(TWO, Add { .. }, None)),
            Commits(THREE),
        ],
    },
    Route {
        name: "the only voter",
        bounds: Bounds { nodes: 1, epochs: 4, ..STORED },
        network: Network::Rpc,
        goals: &[
            takes!(Propose(ONE, None)),
            Commits(ONE),
            takes!(Resign(ONE)),
            takes!(Timeout(ONE, None)),
            takes!(Timeout(ONE, None)),
            Commits(ONE),
        ],
    },
];

impl Route {
    pub fn model(&self) -> QuorumModel {
        let model = QuorumModel::new(self.bounds).and_then(|it| it.with_network(self.network));
        model.expect("the model supports the bounds of a route")
    }

    /// Returns the path through the goals. If it ends early, also returns the goal that it misses.
    pub fn path(&self, model: &QuorumModel) -> (Path, Option<Goal>) {
        let (mut path, initial) = (Path::new(model.initial_world()), model.initial());
        for goal in self.goals {
            let search = Search {
                model,
                // Goals name nodes, so symmetric worlds differ.
                key: &|world| model.named(world, &initial),
                continues: &|step| is_routine(step.action),
                is_goal: &|step| goal.is_reached_by(step),
            };
            let Some(longer) = search.extend(&path) else { return (path, Some(*goal)) };
            path = longer;
        }
        (path, None)
    }
}

impl Goal {
    fn is_reached_by(self, step: &Successor) -> bool {
        let node = |id: NodeId| &step.world.nodes[index(id)];
        match self {
            Self::Takes(_, matches) => matches(step.action),
            _ if !is_routine(step.action) => false,
            Self::Reaches(witness) => step.witnesses().contains(&witness),
            Self::Leads(id) => node(id).state.is_leader(),
            Self::Follows(id) => matches!(node(id).state.role(), Role::Follower { .. }),
            Self::Commits(id) => {
                let (state, log) = (&node(id).state, &node(id).log);
                state.high_watermark() == Some(state.log().end)
                    && state.election().leader.is_some_and(|leader| node(leader).log == *log)
            }
        }
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Takes(pattern, _) => write!(f, "the action {pattern} is possible"),
            Self::Reaches(witness) => write!(f, "\"{}\" is reached", witness.name()),
            Self::Leads(id) => write!(f, "node {id} leads"),
            Self::Follows(id) => write!(f, "node {id} follows"),
            Self::Commits(id) => write!(f, "node {id} commits the log of its leader"),
        }
    }
}
