//! Tests of the model `broker`.

use kraftig_spec_instrumented::model::broker::*;

fn count(brokers: u8, with: &[Switch]) -> usize {
    super::count::<BrokerLifecycle>(Bounds { brokers, with: Switches::of(with) })
}

#[test]
fn counts() {
    assert_eq!(count(3, &[]), 147);
    assert_eq!(count(2, &[Switch::Restarts, Switch::Replays]), 11_104);
    assert_eq!(count(2, &[Switch::Unregister, Switch::Restarts, Switch::Replays]), 16_382);
    let all = [Switch::Rival, Switch::Late, Switch::Unregister, Switch::Restarts, Switch::Replays];
    assert_eq!(count(1, &all), 15_806);
}
