use super::*;
use crate::model::checked;
use crate::model::proof::tests::all_rules_were_evaluated;

fn count(brokers: u8, length: u8, min_isr: u8, with: &[Switch]) -> usize {
    let with = Switches::of(with);
    let faults = Faults::Unclean;
    checked::count::<Replicas>(Bounds { brokers, length, min_isr, faults, with, epochs: None })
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

/// Each step of the model consists of proved steps, and these searches need each rule of the proof.
#[test]
fn the_rules_are_those_of_the_proof() {
    count(2, 1, 2, &[]);
    let with = Switches::of(&[Switch::Flushes]);
    let faults = Faults::Any;
    let flushing = Bounds { brokers: 2, length: 1, min_isr: 2, faults, with, epochs: None };
    checked::count::<Replicas>(flushing);
    // The model does not store the replicas that a former leader waits for.
    let except = ["wait for a replica", "stop waiting for a replica"];
    all_rules_were_evaluated(include_str!("../../../proof/partition.py"), &except);
}
