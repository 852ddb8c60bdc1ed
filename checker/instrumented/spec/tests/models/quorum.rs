//! Tests of the model `quorum`. Those that need its private parts are beside it.

use kraftig_spec_instrumented::model::quorum::{Bounds, Changes, QuorumModel, Snapshots};
use kraftig_spec_instrumented::model::{Explorable, Walk};
use kraftig_spec_instrumented::quorum::mutant::{Mutant, Mutants};
use kraftig_spec_instrumented::quorum::properties::Property;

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

#[test]
fn a_late_response_truncates_a_committed_entry_only_with_its_known_bug() {
    let path = [
        "1 times out",
        "PreVote 1 -> 2, answer lost",
        "PreVote 1 -> 3: its answer arrives",
        "Vote 1 -> 2, answered",
        "1 has flushed up to 1",
        "2 times out",
        "PreVote 2 -> 3, answer lost",
        "PreVote 2 -> 3: its answer arrives",
        "Vote 2 -> 3, answered",
        "2 has flushed up to 1",
        "BeginQuorumEpoch 2 -> 1, answered",
        "Fetch 1 -> 2 is sent",
        "Fetch 1 -> 2 arrives, answered",
        "Fetch 1 -> 2, answered",
        "Fetch 1 -> 2, brings 1",
        "1 has flushed up to 1",
        "Fetch 1 -> 2, answer lost",
        "Fetch 1 -> 2: its answer arrives",
    ];
    let result = |mutants: &[Mutant]| {
        let model = QuorumModel::new(bounds(3, 2, 0, Some(0), false)).unwrap();
        let model = model.with_in_flight(1).unwrap().with_mutants(Mutants::of(mutants));
        let (mut world, mut states) = (model.start_world(), vec![model.initial()]);
        for action in path {
            let mut moves = model.moves(&world).into_iter();
            let next = moves.find(|it| it.event.to_string() == action).expect(action);
            states.push(next.state);
            world = next.world;
        }
        let broken = model.explanations(&states).into_iter().find_map(|step| step.broken);
        (states.last().unwrap().violations, broken.map(|it| it.rule))
    };
    assert_eq!(result(&[]), (0, None));
    assert_eq!(
        result(&[Mutant::AnswersNotCorrelated]),
        (Property::NoTruncationBelowHighWatermark.bit(), Some("it keeps what the leader has"))
    );
}
