//! Tests of `cluster::workloads::cleanup::values`.

use bytes::Bytes;
use kraftig_refinement::cluster::workloads::cleanup::values::Values;
use kraftig_wire::batch::BatchBuilder;
use kraftig_wire::messages::fetch_response::{AbortedTransaction, PartitionData};

/// Returns a replica with this high watermark and last stable offset, and the last record of
/// its only key.
fn replica(ends: (i64, i64), last: Option<(i64, Option<&'static str>)>) -> Values {
    let last = last.map(|(offset, value)| (Bytes::from("key"), (offset, value.map(Bytes::from))));
    Values {
        node: 1,
        high_watermark: ends.0,
        stable_offset: ends.1,
        last: last.into_iter().collect(),
    }
}

#[test]
fn a_purged_tombstone_equals_one_that_remains() {
    let purged = replica((9, 9), None);
    assert!(purged.compare(&replica((9, 9), Some((4, None)))).is_ok());
    assert!(purged.compare(&replica((9, 9), Some((2, Some("old"))))).is_err());
}

#[test]
fn only_a_later_record_explains_another_value() {
    let behind = replica((5, 5), Some((2, Some("old"))));
    assert!(behind.compare(&replica((9, 9), Some((5, Some("new"))))).is_ok());
    assert!(behind.compare(&replica((9, 9), Some((4, Some("new"))))).is_err());
}

#[test]
fn a_transaction_is_open_on_all_replicas_or_on_none() {
    let complete = replica((9, 9), None);
    assert!(complete.compare(&replica((8, 3), None)).is_ok());
    assert!(complete.compare(&replica((9, 3), None)).is_err());
}

#[test]
fn an_aborted_record_has_no_value() {
    let keys = |producer_id| {
        let mut batch = BatchBuilder::new_transactional(0, 0, 0, 7, 0);
        batch.push(Some(&b"key"[..]), Some(&b"value"[..]));
        let data = PartitionData {
            aborted_transactions: Some(vec![AbortedTransaction { producer_id, first_offset: 0 }]),
            records: Some(batch.build()),
            ..PartitionData::default()
        };
        let mut values = Values::default();
        assert_eq!(values.add(data).ok(), Some(Some(1)));
        values.last.len()
    };
    assert_eq!((keys(7), keys(8)), (0, 1));
}
