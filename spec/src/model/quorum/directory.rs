//! The directories and configurations of nodes.

use std::sync::{Arc, OnceLock};

use super::bounds::MAX_NODES;
use crate::quorum::{Config, Timeouts, VoterSet};
use crate::types::{DirectoryId, NodeId, ReplicaKey, Uuid};

/// The first directory of a node if a node can have several. 0 is an unknown directory.
pub(super) const FIRST: u8 = 1;
/// The last directory that a state can represent.
pub(super) const LAST: u8 = 3;

/// The replica key of a node on one of its directories.
pub(super) fn replica(node: u8, generation: u8) -> ReplicaKey {
    let directory = match generation {
        0 => DirectoryId::ABSENT,
        _ => DirectoryId(Uuid([generation; 16])),
    };
    ReplicaKey { id: NodeId(i32::from(node) + 1), directory }
}

/// The number of the directory in a replica key.
pub(super) fn generation(key: ReplicaKey) -> u8 {
    key.directory.0.0[0]
}

/// The configuration of node `node` of `nodes` on a directory. `fixed`: whether it names the
/// voters. `recovered`: whether this directory was made the only voter. Configurations are created
/// once and shared by all states.
pub(super) fn configuration(
    nodes: u8,
    node: u8,
    generation: u8,
    fixed: bool,
    recovered: bool,
) -> Arc<Config> {
    /// The configurations of a node for each directory: with dynamic voters, with static voters,
    /// and after a recovery.
    type Directories = Vec<[Arc<Config>; 3]>;
    static ALL: OnceLock<Vec<Vec<Directories>>> = OnceLock::new();
    let of = |nodes: u8, node: u8, generation: u8, fixed: bool, recovered: bool| {
        let ids = (1..=i32::from(nodes)).map(NodeId);
        let (voters, bootstrap) = if fixed {
            (ids.collect(), Vec::new())
        } else {
            // A node needs a bootstrap server. A single one names itself.
            let is_server = |id: &NodeId| nodes == 1 || id.0 != i32::from(node) + 1;
            (VoterSet::default(), ids.filter(is_server).collect())
        };
        let others = (0..nodes).filter(|other| recovered && *other != node);
        let outside = others.map(|other| replica(other, FIRST)).collect();
        let local = replica(node, generation);
        Arc::new(Config { local, voters, bootstrap, outside, timeouts: Timeouts::default() })
    };
    let all = ALL.get_or_init(|| {
        let forms = |nodes, node, it| {
            [(false, false), (true, false), (false, true)]
                .map(|(fixed, recovered)| of(nodes, node, it, fixed, recovered))
        };
        let directories = |nodes, node| (0..=LAST).map(|it| forms(nodes, node, it)).collect();
        let cluster = |nodes| (0..nodes).map(|node| directories(nodes, node)).collect();
        (0..=MAX_NODES).map(cluster).collect()
    });
    let form = usize::from(fixed) + 2 * usize::from(recovered);
    Arc::clone(&all[usize::from(nodes)][usize::from(node)][usize::from(generation)][form])
}
