use super::*;
use crate::model::checked::count;

#[test]
fn counts() {
    assert_eq!(count::<Connection>(Bounds { requests: 3, pending: 2 }), 4491);
}
