//! Tests of the model `share-group`.

use kraftig_spec_instrumented::model::share_group::*;

use super::count;

#[test]
fn counts() {
    assert_eq!(count::<ShareGroups>(Bounds::new(1, 4, 0, Switches::NONE)), 688);
    assert_eq!(count::<ShareGroups>(Bounds::new(1, 2, 1, Switches::NONE)), 650);
}
