use super::*;
use crate::model::checked;

fn count(brokers: u8, stops: u8, starts: u8, faults: u8) -> usize {
    checked::count::<Lifecycle>(Bounds { brokers, stops, starts, faults, with: Switches::NONE })
}

#[test]
fn counts() {
    assert_eq!(count(1, 1, 1, 1), 1_249);
    assert_eq!(count(2, 1, 1, 0), 1_060);
    assert_eq!(count(3, 1, 0, 0), 3_490);
}
