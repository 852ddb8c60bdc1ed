//! Tests of the model `authorizer`.

use kraftig_spec_instrumented::model::authorizer::*;

use super::count;

#[test]
fn counts() {
    let acls = usize::from(ACLS);
    assert_eq!(count::<Authorizer>(Bounds { acls: 1 }), 1 + acls);
}
