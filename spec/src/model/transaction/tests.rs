use super::*;
use crate::model::checked::count;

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
