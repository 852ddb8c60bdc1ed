//! Tests which headers and markers a compaction retains for producers.

use super::*;

/// Appends a batch that fills a new segment, so that the earlier ones can be compacted.
fn roll(log: &mut Log) {
    append(log, 0, &[("large", Some(&"x".repeat(900)))]);
}

#[test]
fn the_last_batch_of_a_producer_keeps_its_header_until_the_producer_expires() {
    const FUTURE: i64 = 1_000_000;
    let replica = Replica::new(small());
    let mut log = replica.create();
    let first = rows(&log, FUTURE, &[("a", Some("replaced"))]);
    log.append(&of_producer(&first, 1, 0, 0), 0).unwrap();
    end(&mut log, 2, true);
    append(&mut log, 0, &[("a", Some("1"))]);
    roll(&mut log);
    let empty = |log: &mut Log| -> Vec<(i64, bool, i64)> {
        let headers = batches(log).into_iter().map(|batch| *batch.header());
        let empty = headers.filter(|it| it.record_count == 0);
        empty.map(|it| (it.producer_id, it.is_control(), it.max_timestamp)).collect()
    };
    compact(&mut log, None, 1000);
    compact(&mut log, None, 2000);
    assert_eq!(empty(&mut log), [(1, false, FUTURE), (2, true, 0)]);

    // The first batch stays for its leader epoch.
    log.expire_producers(i64::MAX);
    compact(&mut log, None, 3000);
    assert_eq!(empty(&mut log), [(1, false, 3000)]);
    let dirty = log.dirty(None, log.end_offset(), &CONFIG, 4000).unwrap();
    let mut compaction = log.compaction(&dirty, &CONFIG, RESOURCES, 4000).unwrap();
    assert!(compaction.next_segment(&mut |_| true).unwrap().is_none(), "nothing changes any more");
}

#[test]
fn only_a_batch_of_its_transaction_retains_a_marker() {
    for (attributes, expected) in [(TRANSACTIONAL, &[0, 1, 2, 3][..]), (0, &[0, 2, 3])] {
        let replica = Replica::new(small());
        let mut log = replica.create();
        let first = rows(&log, 0, &[("a", Some("1"))]);
        log.append(&of_producer(&first, 1, 0, attributes), 0).unwrap();
        end(&mut log, 1, true);
        append(&mut log, 0, &[("b", Some("1"))]);
        roll(&mut log);
        compact(&mut log, None, 1000);
        compact(&mut log, None, 2000);
        let offsets: Vec<_> = batches(&mut log).iter().map(|it| it.header().base_offset).collect();
        assert_eq!(offsets, expected);
    }
}
