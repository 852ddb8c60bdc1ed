//! The boundaries of the rules for reads from a segment that is not verified.

use super::*;
use crate::partition::Epochs;
use crate::producer::AbortedTransaction;

#[test]
fn the_last_batch_of_an_epoch_is_in_place() {
    let epochs = Epochs::from_entries(vec![(1, 11), (2, 20)]).unwrap();
    assert!(is_in_place((&range(15, 20), Epoch(1)), Offset(15), Offset(20), &epochs));
}

#[test]
fn a_marker_without_batches_in_the_read_ends_only_its_own_transaction() {
    let is_right = [11, 15].map(|last_offset| {
        let (producer_id, first_offset, last_stable_offset) = (7, 3, 0);
        let listed =
            AbortedTransaction { producer_id, first_offset, last_offset, last_stable_offset };
        AbortCheck::new(vec![listed]).marker(7, Offset(11), true)
    });
    assert_eq!(is_right, [true, false]);
}

#[test]
fn a_check_is_complete_after_the_marker_of_each_producer() {
    let mut check = AbortCheck::new(Vec::new());
    check.batch(7, Offset(10));
    check.batch(8, Offset(11));
    assert!(check.marker(7, Offset(12), false) && !check.is_complete());
    assert!(check.marker(8, Offset(13), false) && check.is_complete());
}
