//! Tests of the model `cleanup`.

use kraftig_spec_instrumented::model::cleanup::*;

use super::count;

#[test]
fn counts() {
    let reductions = [Switch::IdleFollowers, Switch::NoPuts, Switch::Phases];
    let with = Switches::of(&Switch::ALL).without(Switches::of(&reductions));
    let bounds = Bounds {
        brokers: 2,
        min_isr: 1,
        keys: 1,
        writes: 1,
        outages: 1,
        elections: 0,
        uncommitted: 1,
        with,
    };
    assert_eq!(count::<Cleanup>(bounds), 6824);
}
