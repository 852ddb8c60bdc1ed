//! Tests of the model `levels`.

use kraftig_spec_instrumented::model::levels::*;

use super::count;

#[test]
fn counts() {
    assert_eq!(count::<Levels>(Bounds { directories: 1, controllers: 1 }), 226);
}
