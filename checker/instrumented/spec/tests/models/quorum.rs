//! Tests of the model `quorum`. Those that need its private parts are beside it.

use kraftig_spec_instrumented::model::quorum::{Bounds, Changes, Packed, QuorumModel, Snapshots};
use kraftig_spec_instrumented::model::{Drawing, Explorable, Walk};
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

/// Takes the actions with these names. Returns the states, and the drawing of the last step.
fn walk(model: &QuorumModel, path: &[&str]) -> (Vec<Packed>, Drawing) {
    let (mut world, mut states) = (model.start_world(), vec![model.initial()]);
    let mut drawing = Drawing::default();
    for action in path {
        let mut moves = model.moves(&world).into_iter();
        let next = moves.find(|it| it.event.to_string() == *action).expect(action);
        drawing = model.draw_step(&world, &next.event, &next.world);
        states.push(next.state);
        world = next.world;
    }
    (states, drawing)
}

#[test]
fn a_held_fetch_breaks_a_rule_if_it_acknowledges_unflushed_entries() {
    let model = QuorumModel::new(bounds(2, 1, 0, Some(0), false)).unwrap().with_in_flight(1);
    let model = model.unwrap().with_mutants(Mutants::of(&[Mutant::FetchesUnflushed])).with_rules();
    let path = [
        "1 times out",
        "PreVote 1 -> 2, answer lost",
        "PreVote 1 -> 2: its answer arrives",
        "Vote 1 -> 2, answered",
        "BeginQuorumEpoch 1 -> 2, answered",
        "Fetch 2 -> 1, brings 1",
        "Fetch 2 -> 1 is sent",
    ];
    let first = walk(&model, &path).0.iter().position(|state| state.violations != 0);
    assert_eq!(first, Some(path.len()));
}

#[test]
fn a_download_that_is_given_up_shows_its_error() {
    let bounds = Bounds { snapshots: Snapshots::Stored, ..bounds(3, 1, 1, Some(0), false) };
    let model = QuorumModel::new(bounds).unwrap();
    let path = [
        "1 times out",
        "PreVote 1 -> 2, answer lost",
        "PreVote 1 -> 3: its answer arrives",
        "Vote 1 -> 2, answered",
        "1 appends a value",
        "1 has flushed up to 2",
        "BeginQuorumEpoch 1 -> 2, answered",
        "Fetch 2 -> 1, brings 2",
        "2 has flushed up to 2",
        "Fetch 2 -> 1, answered",
        "1 takes a snapshot up to 1",
        "BeginQuorumEpoch 1 -> 3, answered",
        "Fetch 3 -> 1, answered",
        "1 takes a snapshot up to 2",
    ];
    let world = path.iter().fold(model.start_world(), |world, action| {
        let mut moves = model.moves(&world).into_iter();
        moves.find(|it| it.event.to_string() == *action).expect(action).world
    });
    let moves = model.moves(&world).into_iter();
    let chunks = moves.filter(|it| it.event.to_string() == "FetchSnapshot 3 -> 1, answered");
    let contents = chunks.map(|it| model.draw_step(&world, &it.event, &it.world).content);
    assert!(contents.map(|it| it.contains("SnapshotNotFound")).eq([false, true]));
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
        let (states, last) = walk(&model, &path);
        assert!(last.rules[0].contains("outdated request"), "{:?}", last.rules);
        let broken = model.explanations(&states).into_iter().find_map(|step| step.broken);
        (states.last().unwrap().violations, broken.map(|it| it.rule))
    };
    assert_eq!(result(&[]), (0, None));
    assert_eq!(
        result(&[Mutant::AnswersNotCorrelated]),
        (Property::NoTruncationBelowHighWatermark.bit(), Some("it keeps what the leader has"))
    );
}
