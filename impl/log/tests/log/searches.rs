//! Tests the searches for batches: what they find, and that they read little with a lock on the
//! log.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::common::{Replica, TOPIC, batch, small};
use kraftig_log::disk::simulated::Disk;
use kraftig_log::{FetchSearch, Log, LogConfig};

/// Appends batches of one record each, with descending timestamps.
fn fill(log: &mut Log) {
    for base in 0..40 {
        log.append(&batch(base, 1, 0, 1000 - base), 0).unwrap();
    }
    log.flush(0).unwrap();
}

#[test]
fn the_log_reads_nothing_of_them() {
    let disk = Disk::mount(Path::new("/simulated/searches"));
    let directory = disk.path().join("t-0");
    let mut log = Log::create(&directory, TOPIC, Some(0), Arc::new(small()), 0).unwrap();
    fill(&mut log);
    let all: Vec<u8> = (0..40).flat_map(|base| batch(base, 1, 0, 1000 - base)).collect();

    disk.power_off();
    let mut search = None;
    assert!(log.fetch_with(&mut search, 3, 200, true, 40).unwrap().is_none());
    let mut by_time = log.search_by_time(Some(999)).unwrap();
    disk.power_on(0);
    search = search.map(FetchSearch::run);
    let found = by_time.run().unwrap().unwrap();
    disk.power_off();
    let fetched = log.fetch_with(&mut search, 3, 200, true, 40).unwrap().unwrap();
    assert!(!log.has_changed_since(&by_time));
    // This closes the file, which the next fetch would share although the power was lost.
    assert_eq!((fetched.slice.unwrap().len(), fetched.continues), (200, true));

    disk.power_on(0);
    assert_eq!((found.offset, found.timestamp), (0, 1000));
    let size = batch(0, 1, 0, 0).len();
    let slice = log.fetch(3, 200, true, 40).unwrap().slice.unwrap();
    assert_eq!(slice.read().unwrap(), all[3 * size..3 * size + 200]);
}

#[test]
fn what_was_found_counts_only_if_the_log_is_the_same() {
    let changes: [fn(&mut Log); 4] = [
        |log| {
            log.truncate_to(2, 0).unwrap();
            for base in (2..100).step_by(7) {
                log.append(&batch(base, 7, 0, 0), 0).unwrap();
            }
        },
        |log| log.advance_start_to(4, 0).unwrap(),
        |log| log.advance_start_to(30, 0).unwrap(),
        |log| log.restart_at(3, 0).unwrap(),
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let replica = Replica::new(small());
        let mut log = replica.create();
        fill(&mut log);
        let mut search = None;
        assert!(log.fetch_with(&mut search, 3, usize::MAX, true, 40).unwrap().is_none());
        search = search.map(FetchSearch::run);
        let by_time = log.search_by_time(None).unwrap();
        change(&mut log);
        assert!(log.has_changed_since(&by_time), "change {index}");
        let found = log.fetch_with(&mut search, 3, usize::MAX, true, 40);
        let found = found.map(Option::unwrap).map(|fetched| fetched.available);
        let expected = log.fetch(3, usize::MAX, true, 40).map(|fetched| fetched.available);
        assert_eq!(found.ok(), expected.ok(), "change {index}");
    }
}

#[test]
fn the_last_batches_are_found_without_a_read() {
    let disk = Disk::mount(Path::new("/simulated/tail"));
    let directory = disk.path().join("t-0");
    let mut log = Log::create(&directory, TOPIC, Some(0), Arc::default(), 0).unwrap();
    let batches: Vec<_> = (0..40).map(|index| batch(3 * index, 3, 0, 0)).collect();
    for batch in &batches {
        log.append(batch, 0).unwrap();
    }
    let accesses = Arc::new(AtomicUsize::new(0));
    let counter = accesses.clone();
    disk.observe(move |_, _| {
        counter.fetch_add(1, Ordering::Relaxed);
        Ok(())
    });

    // Both the offset and the high watermark are inside of a batch.
    let committed = log.fetch(100, usize::MAX, true, 112).unwrap().slice.unwrap();
    let last = log.fetch(117, 1, true, 120).unwrap().slice.unwrap();
    assert!(log.fetch(117, 1, false, 120).unwrap().slice.is_none());
    assert_eq!(accesses.load(Ordering::Relaxed), 0);
    let older = log.fetch(3, 1, true, 120).unwrap().slice.unwrap();
    assert_eq!(accesses.load(Ordering::Relaxed), 1);

    assert_eq!(older.read().unwrap(), batches[1]);
    assert_eq!(committed.read().unwrap(), batches[33..37].concat());
    assert_eq!(last.read().unwrap(), batches[39]);
}

#[test]
fn each_offset_is_found_among_small_and_large_batches() {
    let replica = Replica::new(LogConfig { index_interval_bytes: 100, ..LogConfig::default() });
    let mut log = replica.create();
    let mut batches = Vec::new();
    // The index has more entries than a search reads at once.
    for count in [1, 600, 2, 1, 3, 4, 5, 6, 7, 8].into_iter().cycle().take(2000) {
        let base = log.end_offset();
        batches.push((base..base + count as i64, batch(base, count, 0, 0)));
        log.append(&batches[batches.len() - 1].1, 0).unwrap();
    }
    let check = |log: &mut Log| {
        for (offsets, batch) in &batches {
            for offset in [offsets.start, offsets.end - 1] {
                let found = log.read(offset, 1, true, i64::MAX).unwrap().unwrap();
                assert!(found.read().unwrap() == batch, "offset {offset}");
            }
        }
    };
    check(&mut log);
    log.set_config(Arc::new(small()));
    assert!(log.append(&batch(log.end_offset(), 1, 0, 0), 0).unwrap().rolled);
    check(&mut log);
}
