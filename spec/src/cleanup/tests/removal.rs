//! Which records a compaction and retention remove.

use super::*;

#[test]
fn only_stable_and_flushed_records_are_compacted() {
    assert_eq!(compactable_end(Offset(5), Offset(7)), Offset(5));
    assert_eq!(compactable_end(Offset(7), Offset(5)), Offset(5));
}

#[test]
fn only_a_later_record_of_its_key_replaces_a_record() {
    let fates = [None, Some(4), Some(5), Some(6)].map(|latest| {
        let record = Record { is_tombstone: false, latest: latest.map(Offset), ..tombstone(5) };
        pass(Vec::new()).record(&batch(6, -1, Content::Plain), record)
    });
    assert_eq!(fates, [RecordFate::Stays, RecordFate::Stays, RecordFate::Stays, RecordFate::Goes]);
}

#[test]
fn an_emptied_batch_goes_without_a_purge() {
    for content in [Content::Plain, Content::OtherControl] {
        let mut pass = pass(Vec::new());
        let emptied = Batch { is_empty: true, delete_horizon: Some(NOW), ..batch(1, 1, content) };
        assert_eq!(pass.batch(&emptied, false).records, Some(RecordFate::Goes));
        assert_eq!(pass.take_purged(), None);
    }
}

#[test]
fn aborted_records_and_markers_replace_no_keys() {
    let aborted = [0, 2].map(|first_offset| AbortedTransaction {
        producer_id: 1,
        first_offset,
        last_offset: first_offset + 1,
        last_stable_offset: first_offset + 2,
    });
    let mut transactions = Transactions::new(aborted.to_vec());
    for (end, content, replaces) in [
        (1, Content::Transactional, false),
        (2, Content::Abort, false),
        (3, Content::Transactional, false),
        (4, Content::Abort, false),
        (5, Content::Transactional, true),
        (6, Content::Commit, false),
        (7, Content::Plain, true),
    ] {
        assert_eq!(transactions.replaces_keys(&batch(end, 1, content)), replaces, "batch {end}");
    }
}

/// Returns how many of three segments of ten offsets expire with a `retention.ms` of 5.
fn expired_by_time(sizes: [u64; 3], ages_ms: [i64; 3], high_watermark: i64) -> usize {
    let segments = [10, 20, 30].into_iter().zip(sizes);
    let segments =
        segments.map(|(end, size)| Segment { end: Offset(end), size, is_active: end == 30 });
    let age_of = |index: usize| Ok::<_, Infallible>(ages_ms[index]);
    let offsets = (Offset::ZERO, Offset(high_watermark));
    let Ok(count) =
        Retention { ms: 5, bytes: -1 }.expired(segments, sizes.iter().sum(), offsets, age_of);
    count
}

#[test]
fn retention_removes_only_committed_records() {
    let counts = [9, 19, 20, 30].map(|committed| expired_by_time([100; 3], [9; 3], committed));
    assert_eq!(counts, [0, 1, 2, 3]);
}

#[test]
fn an_empty_segment_expires_with_the_next_one() {
    assert_eq!(expired_by_time([0, 100, 100], [9, 0, 0], 30), 0);
    assert_eq!(expired_by_time([0, 100, 100], [0, 9, 0], 30), 2);
}
