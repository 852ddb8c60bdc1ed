use super::*;
use crate::model::checked::count;

#[test]
fn counts() {
    assert_eq!(count::<Levels>(Bounds { directories: 1, controllers: 1 }), 226);
}
