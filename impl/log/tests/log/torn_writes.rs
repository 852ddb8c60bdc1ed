//! Tests what a recovery changes at a torn write, and that it changes nothing without one.

use std::fs::{self, File};
use std::time::{Duration, SystemTime};

use crate::common::{FIRST, Replica, batch, small};
use kraftig_log::Known;

#[test]
fn an_epoch_is_removed_with_its_torn_batch_and_stays_in_an_empty_segment() {
    for (torn_bytes, expected) in [(30, &[(3, 0)][..]), (0, &[(3, 0), (5, 2)])] {
        let replica = Replica::new(small());
        drop(replica.create());
        fs::write(replica.file(&format!("{FIRST}.log")), batch(0, 2, 3, 0)).unwrap();
        let torn = &batch(2, 1, 5, 0)[..torn_bytes];
        fs::write(replica.file("00000000000000000002.log"), torn).unwrap();
        fs::write(replica.file("leader-epoch-checkpoint"), "0\n2\n3 0\n5 2\n").unwrap();
        let (log, _) = replica.open(Known { recovery_point: 2, ..Known::default() });
        assert_eq!((log.end_offset(), log.epoch_boundaries()), (2, expected));
    }
}

/// Retention uses that time for a segment without timestamps.
#[test]
fn an_intact_segment_keeps_its_modification_time() {
    let replica = Replica::new(small());
    replica.create().append(&batch(0, 2, 0, -1), 0).unwrap();
    let path = replica.file(&format!("{FIRST}.log"));
    let modified = SystemTime::UNIX_EPOCH + Duration::from_secs(1_000_000);
    File::options().write(true).open(&path).unwrap().set_modified(modified).unwrap();
    let (log, recovery) = replica.open(Known::default());
    assert_eq!((log.end_offset(), recovery.segments_read), (2, 1));
    assert_eq!(fs::metadata(&path).unwrap().modified().unwrap(), modified);
}
