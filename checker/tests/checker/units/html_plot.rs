//! Tests of `html::plot`.

use kraftig_checker::html::plot::{compact, levels, ticks};

#[test]
fn numbers_are_short() {
    let numbers = [0, 999, 1_000, 1_250, 12_345, 1_999_999, 3_000_000_000];
    assert_eq!(numbers.map(compact), ["0", "999", "1,000", "1,250", "12k", "1.9M", "3G"]);
}

#[test]
fn ticks_are_round() {
    assert_eq!(ticks(1), [1, 0]);
    assert_eq!(ticks(9), [8, 6, 4, 2, 0]);
    assert_eq!(ticks(1_234), [1_000, 500, 0]);
}

#[test]
fn a_bar_for_each_level() {
    let svg = levels(&[1, 3, 7, 2]);
    assert_eq!(svg.matches("<rect").count(), 4);
    assert!(svg.contains("4 levels; most new states in level 2: 7."), "{svg}");
}
