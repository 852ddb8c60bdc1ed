//! Tests of the model `transaction`.

use kraftig_spec_instrumented::model::transaction::*;

use super::count;
use super::proof::unused_steps;

const BOUNDS: Bounds = Bounds {
    protocol: Protocol::Current,
    producers: 1,
    epochs: 3,
    late: 0,
    is_exhausted: false,
    faults: None,
};

#[test]
fn counts() {
    assert_eq!(count::<Transactions>(BOUNDS), 3362);
}

#[test]
fn paths_are_those_of_the_proof() {
    assert_eq!(unused_steps([TransactionModel::new(BOUNDS).unwrap()]), ["replace the coordinator"]);
}
