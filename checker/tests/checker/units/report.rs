//! Tests of `report`.

use kraftig_checker::report::{grouped, singular, times};

#[test]
fn numbers_are_grouped() {
    assert_eq!([0, 999, 1000, 1_234_567].map(grouped), ["0", "999", "1,000", "1,234,567"]);
    assert_eq!([0, 1, 2000].map(times), ["never", "once", "2,000 times"]);
}

#[test]
fn one_is_singular() {
    let text = "3 nodes, 1 epochs, 11 values, 1 crashes; 1 members of 1 ids each, 1 removed";
    let expected = "3 nodes, 1 epoch, 11 values, 1 crash; 1 member of 1 id each, 1 removed";
    assert_eq!(singular(text), expected);
}
