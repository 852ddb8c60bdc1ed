//! Tests of the model `connection`.

use kraftig_spec_instrumented::model::connection::*;

use super::count;

#[test]
fn counts() {
    assert_eq!(count::<Connection>(Bounds { requests: 3, pending: 2 }), 4491);
}
