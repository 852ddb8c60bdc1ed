//! Tests of the model `quota`.

use kraftig_spec_instrumented::model::quota::*;

use super::count;

#[test]
fn counts() {
    assert_eq!(count::<Quotas>(Bounds { connections: 1 }), 1433);
}
