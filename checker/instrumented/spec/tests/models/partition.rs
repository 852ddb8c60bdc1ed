//! Tests of the model `partition`.

use kraftig_spec_instrumented::model::Walk;
use kraftig_spec_instrumented::model::partition::*;
use kraftig_spec_instrumented::model::proof::link;
use kraftig_spec_instrumented::partition::mutant::{Mutant, Mutants};
use stateright::{Expectation, Model as _};

use super::proof::unused_steps;

fn count(brokers: u8, length: u8, min_isr: u8, with: &[Switch]) -> usize {
    let with = Switches::of(with);
    let faults = Faults::Unclean;
    super::count::<Replicas>(Bounds { brokers, length, min_isr, faults, with, epochs: None })
}

#[test]
fn counts() {
    assert_eq!(count(2, 1, 2, &[]), 1_042);
    assert_eq!(count(2, 1, 2, &[Switch::LateFetch]), 42_658);
    assert_eq!(count(2, 1, 2, &[Switch::LateAlter, Switch::Elections]), 16_300);
    assert_eq!(count(2, 1, 2, &[Switch::LateAnswers]), 52_126);
}

/// A partition that waits for its only replica can be reassigned to other brokers.
#[test]
fn the_only_replica_stops() {
    let with = [Switch::Fencing, Switch::Stops, Switch::SmallReassignments];
    assert_eq!(count(2, 1, 1, &with), 4_631);
}

/// With Kafka's rule, these faults lose committed records.
#[test]
fn comparisons_keep_committed_records() {
    let (faults, with) = (Faults::Lossy, Switches::of(&[Switch::Comparisons]));
    let bounds = Bounds { brokers: 2, length: 1, min_isr: 2, faults, with, epochs: None };
    assert_eq!(super::count::<Replicas>(bounds), 2_370);
}

/// Returns the properties that are violated after these actions, with any of their outcomes.
fn violated_after(model: &PartitionModel, path: &[Action]) -> Vec<&'static str> {
    let mut states = vec![model.start_world()];
    for action in path {
        let moves = states.iter().flat_map(|state| model.moves(state));
        states = moves.filter(|it| it.event == *action).map(|it| it.world).collect();
        assert!(!states.is_empty(), "{action:?} is not possible");
    }
    let properties = model.properties().into_iter();
    properties
        .filter(|it| it.expectation == Expectation::Always)
        .filter(|it| !states.iter().all(|state| (it.condition)(model, state)))
        .map(|it| it.name)
        .collect()
}

/// The searches with late reports have logs of one record. But a replica that is no former
/// candidate wins only if it reports more than the committed record.
#[test]
fn a_report_of_an_earlier_epoch_would_lose_a_committed_record() {
    let learn = |by| Action::Learn { by, before: false };
    let fetch = |by, brings| Action::Fetch { by, brings: Some(brings) };
    let kill = |by| Action::Restart { by, keeps: 1, cleanly: false };
    let path = [
        // Broker 0 reports two records. Broker 1 has the first.
        Action::Produce(0),
        fetch(1, Brings::Records(1)),
        Action::Produce(0),
        Action::Fence(0),
        Action::Fence(1),
        Action::Fence(2),
        Action::DelayReport(0),
        // Broker 2 leads, so broker 0 removes both.
        Action::Unfence(2),
        learn(2),
        learn(0),
        fetch(0, Brings::Difference),
        // Broker 1 leads, and commits the first record.
        Action::Fence(2),
        learn(1),
        learn(2),
        fetch(2, Brings::Records(1)),
        fetch(2, Brings::Records(0)),
        Action::Add { by: 1, who: 2 },
        Action::Alter { by: 1, is_refused: false },
        // The controller compares the logs.
        kill(2),
        kill(1),
        Action::Report(1),
        Action::Report(2),
        Action::LateReport,
    ];
    let (faults, with) = (Faults::Kills, Switches::of(&[Switch::LateReports]));
    let bounds = Bounds { brokers: 3, length: 2, min_isr: 2, faults, with, epochs: None };
    let model = PartitionModel::new(bounds).unwrap();
    assert!(violated_after(&model, &path).is_empty());
    let with_bug = model.with_mutants(Mutants::of(&[Mutant::ReportOutlivesEpoch]));
    assert!(violated_after(&with_bug, &path).contains(&"NothingCommittedIsGivenUp"));
}

/// Each path of the model is one of the proof, and these searches need each step of the proof.
#[test]
fn paths_are_those_of_the_proof() {
    let model = |min_isr, faults, with: &[Switch]| {
        let with = Switches::of(with);
        let bounds = Bounds { brokers: 2, length: 1, min_isr, faults, with, epochs: Some(3) };
        PartitionModel::new(bounds).unwrap()
    };
    let models = [model(2, Faults::Unclean, &[]), model(1, Faults::Any, &[Switch::Flushes])];
    assert!(unused_steps(models).is_empty());
}

fn two_brokers(length: u8, min_isr: u8, faults: Faults, with: Switches) -> PartitionModel {
    let bounds = Bounds { brokers: 2, length, min_isr, faults, with, epochs: Some(3) };
    PartitionModel::new(bounds).unwrap()
}

#[test]
fn paths_are_those_of_the_proofs_of_candidates() {
    for (proof, faults, with) in [
        ("candidates", Faults::Unclean, Switches::NONE),
        ("former-candidates", Faults::Lossy, Switches::of(&[Switch::Comparisons])),
    ] {
        let reassigns = with.and(Switches::of(&[Switch::Reassignments]));
        let models = [two_brokers(1, 2, faults, with), two_brokers(0, 1, faults, reassigns)];
        let unused = unused_steps(models.map(|model| model.with_proof(proof).unwrap()));
        assert!(unused.is_empty(), "{proof}: {unused:?}");
    }
}

#[test]
fn steps_with_comparisons_are_those_of_their_proof() {
    let with = Switches::of(&[Switch::Comparisons, Switch::Stops]);
    let link = link(&two_brokers(1, 1, Faults::Kills, with), 1, None).unwrap();
    assert!(link.refusal.is_none() && link.violating == 0, "{:?}", link.refusal);
    assert!(link.steps.iter().all(|step| step.executions > 0), "{:?}", link.steps);
}
