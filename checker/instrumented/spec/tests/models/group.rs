//! Tests of the model `group`.

use kraftig_spec_instrumented::model::group::*;

/// Returns the number of states, and checks that none violates a property.
fn count(speaks: Protocol, generations: u8) -> usize {
    let bounds = Bounds {
        speaks,
        is_static: false,
        members: 2,
        partitions: 1,
        generations,
        late: 0,
        ids: 1,
        fails: true,
        faults: None,
    };
    super::count::<Members>(bounds)
}

#[test]
fn counts() {
    assert_eq!(count(Protocol::Eager, 1), 1256);
    assert_eq!(count(Protocol::Consumer, 2), 565);
}
