//! Tests of the model `coordinator`.

use kraftig_spec_instrumented::model::coordinator::*;

use super::count;

#[test]
fn counts() {
    assert_eq!(
        count::<Coordinators>(Bounds { nodes: 2, epochs: 2, requests: 2, faults: 1 }),
        68_729
    );
}
