//! Tests of the model `streams-group`.

use kraftig_spec_instrumented::model::streams_group::*;

use super::count;

#[test]
fn counts() {
    assert_eq!(count::<StreamsGroups>(Bounds::new(2, 2, 1, Switches::NONE)), 532);
    assert_eq!(count::<StreamsGroups>(Bounds::new(2, 2, 0, Switches::of(&Switch::ALL))), 300);
}
