//! Tests of `html::diagram::text`.

use kraftig_checker::html::diagram::text::wrapped;

#[test]
fn lines_fit_and_omit_nothing() {
    assert_eq!(wrapped("one two three", 52), ["one two", "three"]);
    assert_eq!(wrapped("a BeginQuorumEpoch", 90), ["a", "BeginQuorum", "Epoch"]);
    assert_eq!(wrapped("NOT_ENOUGH", 60), ["NOT_", "ENOUGH"]);
    assert_eq!(wrapped("abcde", 14), ["ab", "cd", "e"]);
    assert_eq!(wrapped("äö", 1), ["ä", "ö"]);
    assert!(wrapped(" ", 50).is_empty());
}
