//! Tests of the model `share`.

use kraftig_spec_instrumented::model::share::{Bounds, Shares, Switch, Switches};

fn count(offsets: u8, members: u8, faults: u8, with: &[Switch]) -> usize {
    let mut bounds = Bounds::default();
    (bounds.offsets, bounds.members, bounds.faults) = (offsets, members, faults);
    bounds.with = Switches::of(with);
    super::count::<Shares>(bounds)
}

#[test]
fn counts() {
    assert_eq!(count(1, 2, 1, &[]), 1229);
    assert_eq!(count(2, 1, 0, &[]), 1807);
    assert_eq!(count(1, 1, 1, &[Switch::Resets]), 1446);
    assert_eq!(count(1, 2, 0, &[Switch::Sessions, Switch::Renewals, Switch::DeadLetters]), 2527);
}
