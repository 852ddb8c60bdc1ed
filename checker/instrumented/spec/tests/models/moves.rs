//! Tests of the model `moves`.

use kraftig_spec_instrumented::model::moves::*;

use super::count;

#[test]
fn counts() {
    assert_eq!(count::<Moves>(Bounds { writes: 1, moves: 1, stops: 1, failures: 1 }), 2349);
}
