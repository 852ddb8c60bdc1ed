//! Tests of the model `lifecycle`.

use kraftig_spec_instrumented::model::Walk;
use kraftig_spec_instrumented::model::lifecycle::*;

fn count(brokers: u8, stops: u8, starts: u8, faults: u8) -> usize {
    super::count::<Lifecycle>(Bounds { brokers, stops, starts, faults, with: Switches::NONE })
}

#[test]
fn counts() {
    assert_eq!(count(1, 1, 1, 1), 1_384);
    assert_eq!(count(2, 1, 1, 0), 1_841);
    assert_eq!(count(3, 1, 0, 0), 8_294);
}

#[test]
fn only_the_first_start_adds_states_for_real_runs() {
    let count = |with: &[Switch]| {
        let with = Switches::of(with);
        super::count::<Lifecycle>(Bounds { brokers: 1, stops: 1, starts: 0, faults: 1, with })
    };
    assert!(count(&[]) < count(&[Switch::Offline]));
    assert_eq!(count(&[]), count(&[Switch::Delays, Switch::OtherPartitions]));
}

#[test]
fn a_new_cluster_begins_with_the_start_of_any_broker() {
    let with = Switches::of(&[Switch::Offline]);
    let bounds = Bounds { brokers: 2, stops: 0, starts: 0, faults: 0, with };
    let model = LifecycleModel::new(bounds).unwrap();
    let first: Vec<_> = model.moves(&model.start_world()).iter().map(|it| it.event).collect();
    assert_eq!(first, [Action::Start(0), Action::Start(1)]);
}
