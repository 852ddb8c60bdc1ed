//! Tests of `cluster::workloads::cleanup::writes`.

use bytes::Bytes;
use kraftig_refinement::cluster::workloads::cleanup::values::Values;
use kraftig_refinement::cluster::workloads::cleanup::writes::{Change, Writes};

#[test]
fn a_key_has_its_last_acknowledged_value_or_an_unknown_one() {
    let key = Bytes::from("key");
    let shows = |writes: &Writes, value: Option<&'static str>| {
        let mut values = Values::default();
        values.last.insert(key.clone(), (0, value.map(Bytes::from)));
        writes.check(&values).is_ok()
    };
    let change =
        |value: Option<&'static str>| Change { key: key.clone(), value: value.map(Bytes::from) };
    let mut writes = Writes::default();
    assert!(!shows(&writes, Some("aborted")));
    writes.add(change(Some("late")), false);
    writes.add(change(Some("old")), true);
    assert!(shows(&writes, Some("old")) && !shows(&writes, None));
    assert!(writes.check(&Values::default()).is_err());
    writes.add(change(None), true);
    assert!(shows(&writes, None) && shows(&writes, Some("late")));
    assert!(!shows(&writes, Some("old")));
}
