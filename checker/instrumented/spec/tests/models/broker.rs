//! Tests of the model `broker`.

use kraftig_spec_instrumented::model::broker::*;

fn count(brokers: u8, with: &[Switch]) -> usize {
    super::count::<BrokerLifecycle>(Bounds { brokers, with: Switches::of(with) })
}

#[test]
fn counts() {
    assert_eq!(count(3, &[]), 240);
    assert_eq!(count(2, &[Switch::Restarts, Switch::Replays]), 19_223);
    assert_eq!(count(2, &[Switch::Unregister, Switch::Restarts, Switch::Replays]), 25_881);
    let all = [Switch::Rival, Switch::Late, Switch::Unregister, Switch::Restarts, Switch::Replays];
    assert_eq!(count(1, &all), 15_806);
}
