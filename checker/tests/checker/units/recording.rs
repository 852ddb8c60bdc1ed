//! Tests of `recording`.

use kraftig_checker::recording::log_text;
use kraftig_spec::types::{Epoch, Offset};

#[test]
fn a_log_has_an_entry_for_each_epoch_with_records() {
    let epochs = [(1, 0), (2, 5), (3, 5), (4, 6)].map(|(epoch, at)| (Epoch(epoch), Offset(at)));
    assert_eq!(log_text(&epochs, Offset(6)), "[1:0–4 3:5]");
    assert_eq!(log_text(&[], Offset(0)), "[]");
}
