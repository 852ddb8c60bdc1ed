//! Tests of the model `sasl`.

use kraftig_spec_instrumented::model::sasl::*;

/// Returns the number of states, and checks that none violates a property.
fn count(connections: u8, seconds: u8, exchanges: u8) -> usize {
    super::count::<Authentication>(Bounds { connections, seconds, exchanges })
}

#[test]
fn no_state_violates_a_property() {
    assert_eq!(count(1, 1, 2), 248);
    assert!(count(2, 0, 1) > count(1, 0, 1));
}
