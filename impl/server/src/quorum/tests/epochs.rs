//! Tests of the epochs that a start takes for damaged. No checksum covers them.

use std::path::Path;

use bytes::Bytes;
use kraftig_log::disk::{self, simulated::Disk};
use kraftig_spec::quorum::Position;
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::batch::set_base_offset_and_epoch;

use crate::quorum::recovery::scan;
use crate::quorum::storage::data_batch;

/// The offset of each log's first record.
const START: i64 = 10;
/// No marks, or no snapshot.
const NONE: (i32, i64) = (0, 0);

/// Returns the offset of the first damaged batch. `log` has a digit for each batch of one record,
/// which is its epoch, and a space between segments. The positions are an epoch and an end.
fn damaged(log: &str, flushed: (i32, i64), snapshot: (i32, i64)) -> Option<i64> {
    let thread = std::thread::current();
    let disk = Disk::mount(&Path::new("/epochs").join(thread.name().unwrap()));
    let (mut segments, mut offsets) = (Vec::new(), Vec::new());
    let mut next = START;
    for epochs in log.split(' ') {
        let (path, mut bytes) = (disk.path().join(format!("{next:020}.log")), Vec::new());
        for epoch in epochs.bytes() {
            let mut batch = data_batch(&[Bytes::from_static(b"record")], 0).to_vec();
            set_base_offset_and_epoch(&mut batch, next, i32::from(epoch - b'0')).unwrap();
            offsets.push((segments.len(), bytes.len() as u64, next));
            bytes.extend(batch);
            next += 1;
        }
        disk::replace(&path, &bytes).unwrap();
        segments.push(path);
    }
    let at = |(epoch, end)| Position { epoch: Epoch(epoch), end: Offset(end) };
    let found = scan(&segments, Offset(START), at(flushed), at(snapshot)).unwrap();
    let end = found.intact.end.0;
    let Some(damage) = found.damage else {
        assert_eq!(end, next);
        return None;
    };
    assert!(!damage.may_be_torn && offsets.contains(&(damage.segment, damage.position, end)));
    Some(end)
}

#[test]
fn decrease_damages_both_batches() {
    assert_eq!(damaged("1123 34", NONE, NONE), None);
    assert_eq!(damaged("1191", NONE, NONE), Some(12));
    assert_eq!(damaged("119 11", NONE, NONE), Some(12));
}

#[test]
fn snapshot_confirms_the_batch_before_a_decrease() {
    assert_eq!(damaged("2212", NONE, (2, 12)), Some(12));
    assert_eq!(damaged("22 1", NONE, (2, 12)), Some(12));
}

#[test]
fn log_beyond_its_snapshot_must_agree_with_it() {
    assert_eq!(damaged("1223", NONE, (2, 12)), None);
    // The first batch after the snapshot, and the last one in it.
    assert_eq!(damaged("122", NONE, (2, START)), Some(START));
    assert_eq!(damaged("1122", NONE, (2, 12)), Some(11));
    assert_eq!(damaged("1344", NONE, (2, 12)), Some(11));
}

#[test]
fn log_that_a_snapshot_was_about_to_replace_is_intact() {
    assert_eq!(damaged("1111", (1, 14), (2, 12)), None);
    assert_eq!(damaged("133", (2, 15), (2, 15)), None);
    assert_eq!(damaged("133", NONE, (2, 13)), None);
}

#[test]
fn marks_show_a_wrong_epoch_of_the_last_batch() {
    assert_eq!(damaged("112", (2, 13), NONE), None);
    assert_eq!(damaged("113", (2, 13), NONE), Some(12));
    assert_eq!(damaged("111", (2, 13), NONE), Some(12));
    assert_eq!(damaged("113", (2, 13), (2, 13)), Some(12));
}

#[test]
fn marks_that_the_log_has_passed_show_nothing() {
    // It has a later batch; or the later epoch is in the previous batch, or in the snapshot.
    assert_eq!(damaged("1122", (1, 13), NONE), None);
    assert_eq!(damaged("122", (1, 13), NONE), None);
    assert_eq!(damaged("2", (1, 11), (2, START)), None);
}
