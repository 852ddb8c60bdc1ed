//! Tests of the model `quorum`. Those that need its private parts are beside it.

use kraftig_spec_instrumented::model::quorum::{Bounds, Changes, QuorumModel, Snapshots};

use super::proof::unused_steps;

fn bounds(nodes: u8, epochs: u8, values: u8, crashes: Option<u8>, resign: bool) -> Bounds {
    Bounds { resign, ..Bounds::of((nodes, epochs, values), crashes) }
}

/// Bounds with `nodes` nodes, of which the first ones vote, and with limits on added and removed
/// voters and lost disks.
fn changing(nodes: u8, first: u8, (adds, removes, wipes): (u8, u8, u8)) -> Bounds {
    let voters = Some((first, Changes { adds, removes, wipes, ..Changes::default() }));
    Bounds { voters, ..bounds(nodes, 1, 0, None, true) }
}

/// Each path of a model is one of the proof, and these searches need each step of the proof.
#[test]
fn paths_are_those_of_the_proof() {
    let models = [
        bounds(2, 1, 1, None, true),
        changing(2, 1, (1, 1, 1)),
        // A crash keeps or loses a change of the voters, and the only voter is elected again.
        Bounds { epochs: 2, ..changing(2, 1, (1, 0, 0)) },
        Bounds { snapshots: Snapshots::Deferred, ..bounds(2, 1, 0, None, true) },
    ];
    assert!(unused_steps(models.map(|bounds| QuorumModel::new(bounds).unwrap())).is_empty());
}
