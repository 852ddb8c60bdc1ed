//! Tests of windows, their requests and their eviction.

use std::ops::Range;

use kraftig_log::AbortedTransaction;
use kraftig_spec::tiering::{RemoteSegment, SegmentState};
use kraftig_spec::types::{Offset, TopicId, Uuid};
use tokio::time::sleep;

use super::*;

const KEY: Key = (TopicId(Uuid([1; 16])), 0);
const SEGMENT: SegmentId = SegmentId(Uuid([2; 16]));
const GENERATION: Generation = (0, 0);
const LOG: Lineage<'static> =
    Lineage { epochs: &[(0, 0)], start: Offset(0), local_start: Offset(100), end: Offset(200) };

fn opened(max_pending: usize) -> RemoteReads {
    let reads = RemoteReads::default();
    reads.open(max_pending);
    reads
}

/// Returns a window with a batch of one byte for each offset. The byte is the offset.
fn window(offsets: Range<i64>) -> Window {
    let segment = RemoteSegment {
        id: SEGMENT,
        state: SegmentState::CopyFinished,
        offsets: Offset(0)..Offset(100),
        epochs: vec![(0, 0)],
        size: 100,
        newest_ms: 0,
        has_aborted: true,
        metadata_end: None,
        custom: None,
    };
    Window {
        segment: Arc::new(segment),
        generation: GENERATION,
        bytes: offsets.clone().map(|offset| offset as u8).collect(),
        ends: offsets.clone().map(|offset| offset + 1).zip(1..).collect(),
        next_position: offsets.end as u64,
        aborted: Vec::new(),
        stable_end: offsets.end,
        offsets,
    }
}

fn store(reads: &RemoteReads, window: Window) {
    let offset = window.offsets.start;
    let download = Download { key: KEY, offset, lists_aborted: false, position: None };
    reads.finish(download, Ok(Some(window)));
}

fn query(offset: i64, max_bytes: usize) -> Query {
    Query { offset, end: 200, max_bytes, min_one_batch: true, lists_aborted: false }
}

fn read(reads: &RemoteReads, query: Query) -> Result<Option<Served>, ErrorCode> {
    reads.read((KEY, GENERATION), LOG, true, query)
}

fn records(reads: &RemoteReads, query: Query) -> Vec<u8> {
    let slice = read(reads, query).unwrap().unwrap().slice;
    slice.map_or_default(|slice| slice.read().unwrap().to_vec())
}

fn begin(reads: &RemoteReads) -> Option<Download> {
    match reads.begin()? {
        RemoteJob::Download(download) => Some(download),
        RemoteJob::Search(search) => panic!("{search:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_returns_complete_batches_within_its_limits() {
    let reads = opened(10);
    store(&reads, window(10..20));
    assert_eq!(records(&reads, query(12, 3)), [12, 13, 14]);
    assert_eq!(records(&reads, query(18, 9)), [18, 19]);
    assert_eq!(records(&reads, query(12, 0)), [12]);
    assert_eq!(records(&reads, Query { end: 14, ..query(12, 9) }), [12, 13]);
    assert!(records(&reads, Query { min_one_batch: false, ..query(12, 0) }).is_empty());
    assert!(records(&reads, Query { end: 12, ..query(12, 9) }).is_empty());
}

#[tokio::test(start_paused = true)]
async fn readers_share_a_download_and_get_its_failure_for_a_while() {
    let reads = opened(10);
    assert!(records(&reads, query(5, 9)).is_empty());
    let download = begin(&reads).unwrap();
    assert!(records(&reads, query(5, 9)).is_empty());
    assert_eq!(begin(&reads), None);
    reads.finish(download, Err(ErrorCode::KAFKA_STORAGE_ERROR));
    assert_eq!(read(&reads, query(5, 9)).err(), Some(ErrorCode::KAFKA_STORAGE_ERROR));
    sleep(FAILURE_TIME).await;
    assert!(records(&reads, query(5, 9)).is_empty());
    assert_eq!(begin(&reads), Some(download));
}

#[tokio::test(start_paused = true)]
async fn a_sequential_reader_has_two_windows_ahead() {
    let reads = opened(10);
    store(&reads, window(0..10));
    records(&reads, query(0, 2));
    assert_eq!(begin(&reads), None);
    for start in [10, 20] {
        records(&reads, query(2, 2));
        let download = begin(&reads).unwrap();
        assert_eq!((download.offset, download.position), (start, Some((SEGMENT, start as u64))));
        store(&reads, window(start..start + 10));
    }
    records(&reads, query(2, 2));
    assert_eq!(begin(&reads), None);
}

#[tokio::test(start_paused = true)]
async fn the_queue_is_limited_and_waiting_readers_are_first() {
    let reads = opened(1);
    store(&reads, window(0..10));
    for offset in [9, 50, 60] {
        records(&reads, query(offset, 1));
    }
    let begun: Vec<_> = std::iter::from_fn(|| begin(&reads)).map(|it| it.offset).collect();
    assert_eq!(begun, [50, 10]);
}

#[tokio::test(start_paused = true)]
async fn a_refused_reader_is_notified_when_half_of_the_queue_is_free() {
    let reads = opened(4);
    for offset in [10, 20, 30, 40, 50] {
        records(&reads, query(offset, 1));
    }
    let notified = [(); 3].map(|()| {
        begin(&reads).unwrap();
        reads.take_refused().contains(&KEY)
    });
    assert_eq!(notified, [false, true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_window_is_not_used_for_another_history() {
    let reads = opened(10);
    store(&reads, window(0..10));
    let diverged = Lineage { epochs: &[(0, 0), (1, 5)], ..LOG };
    for (generation, log) in [((0, 1), LOG), (GENERATION, diverged)] {
        let served = reads.read((KEY, generation), log, false, query(0, 9));
        assert!(served.unwrap().unwrap().slice.is_none());
    }
    assert_eq!(begin(&reads), None, "nothing is requested without a catalog");
}

#[tokio::test(start_paused = true)]
async fn a_read_passes_windows_without_batches() {
    let reads = opened(10);
    store(&reads, Window { offsets: 0..50, ..window(0..10) });
    assert!(records(&reads, query(10, 9)).is_empty());
    assert_eq!(begin(&reads).map(|it| it.offset), Some(50));
    store(&reads, Window { offsets: 50..100, ..window(50..52) });
    assert_eq!(records(&reads, query(10, 9)), [50, 51]);
    assert!(read(&reads, query(52, 9)).unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn committed_records_are_read_only_with_their_aborted_transactions() {
    let reads = opened(10);
    let aborted = [(0, 1), (2, 4), (5, 30)].map(|(first_offset, last_offset)| AbortedTransaction {
        producer_id: 7,
        first_offset,
        last_offset,
        last_stable_offset: last_offset + 1,
    });
    store(&reads, Window { aborted: aborted.into(), stable_end: 5, ..window(0..10) });
    let committed = |offset| Query { lists_aborted: true, ..query(offset, 9) };
    assert!(records(&reads, committed(5)).is_empty());
    assert_eq!(begin(&reads).map(|it| (it.offset, it.lists_aborted)), Some((5, true)));
    assert_eq!(records(&reads, committed(2)), [2, 3, 4]);
    assert_eq!(read(&reads, committed(2)).unwrap().unwrap().aborted, aborted[1..2]);
}

#[tokio::test(start_paused = true)]
async fn an_unread_window_is_evicted_late_and_only_for_a_waiting_reader() {
    let reads = opened(10);
    for start in [0, 10, 20] {
        store(&reads, window(start..start + 10));
    }
    records(&reads, query(10, 10));
    assert_eq!([reads.evict(false), reads.evict(true)], [true, false]);
    sleep(PROTECTION_TIME).await;
    assert_eq!(records(&reads, query(0, 1)), [0]);
    assert_eq!([reads.evict(false), reads.evict(true), reads.evict(true)], [false, true, false]);
    sleep(IDLE_TIME).await;
    reads.expire();
    assert!(records(&reads, query(0, 1)).is_empty());
}

#[tokio::test]
async fn records_are_pending_without_a_catalog() {
    let served = opened(1).read((KEY, GENERATION), LOG, false, query(0, 10)).unwrap().unwrap();
    assert!(served.pending_for.is_some());
}

#[tokio::test]
async fn a_read_notices_a_batch_that_is_only_a_header() {
    let (reads, ends) = (opened(1), vec![(1, 100), (2, 161), (3, 261)]);
    store(&reads, Window { bytes: vec![0; 261].into(), ends, ..window(0..3) });
    let may_be_empty = |query| read(&reads, query).unwrap().unwrap().may_have_empty_batch;
    assert_eq!(
        [query(0, 1000), query(0, 1), query(2, 1000)].map(may_be_empty),
        [true, false, false]
    );
}

#[tokio::test(start_paused = true)]
async fn windows_shrink_with_the_number_of_readers() {
    const CACHE: usize = 16 << 20;
    let reads = opened(100);
    for start in [0, 10, 20] {
        store(&reads, window(start..start + 10));
    }
    assert_eq!(reads.divide(CACHE, false), MAX_WINDOW_BYTES, "one reader has these windows");
    for reader in 1..24 {
        store(&reads, window(30 + 2 * reader..31 + 2 * reader));
    }
    assert_eq!(reads.divide(CACHE, false), CACHE / 4 * 3 / 24);
    records(&reads, query(22, 2));
    assert_eq!(begin(&reads), None, "there is no memory to read ahead");
    records(&reads, query(29, 1));
    assert_eq!(begin(&reads).map(|it| it.offset), Some(30), "except in place of a finished window");
}
