//! Tests of `commands::verify::report`.

use kraftig_checker::commands::verify::report::table;
use kraftig_checker::commands::verify::row::{Outcome, Row};

#[test]
fn columns_are_aligned_and_lists_are_wrapped() {
    let names = ["NoTruncationBelowHighWatermark"; 3].join(", ");
    let rows = [
        Row::new("quorum", "safety", Outcome::Violated, "--nodes 3".to_owned())
            .with_size(1234, "states"),
        Row::new("lifecycle", "liveness", Outcome::LeftOut, names),
    ];
    let expected = "\
subject    check     result            size  bounds, or what was found
quorum     safety    VIOLATED  1,234 states  --nodes 3
lifecycle  liveness  left out                NoTruncationBelowHighWatermark, NoTruncationBelowHighWatermark,
                                             NoTruncationBelowHighWatermark
";
    assert_eq!(table(&rows), expected);
}
