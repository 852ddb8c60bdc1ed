//! Tests compaction: which records are retained, the use of the log in the meantime, and power
//! losses.

mod groups;
mod power_loss;
mod producers;
mod purges;
mod put_back;
mod repairs;
mod verification;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use crate::common::{Replica, TOPIC, of_producer, small};
use crate::warnings::warnings_of;
use bytes::Bytes;
use kraftig_log::disk::{self, simulated::Disk};
use kraftig_log::{
    Compacted, CompactionConfig, CompactionError, Known, Log, LogConfig, LogError, Resources,
};
use kraftig_spec::cleanup::Purged;
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::batch::{Batch, BatchBuilder, Compression};

const CONFIG: CompactionConfig = CompactionConfig {
    min_cleanable_dirty_ratio: 0.5,
    min_compaction_lag_ms: 0,
    max_compaction_lag_ms: i64::MAX,
    delete_retention_ms: 1000,
};
const RESOURCES: Resources = Resources { key_bytes: 1 << 20, load_factor: 0.9, buffer_bytes: 4096 };

type Row<'a> = (&'a str, Option<&'a str>);

/// Returns a batch of records with keys for the log end offset.
fn rows(log: &Log, time: i64, rows: &[Row<'_>]) -> Bytes {
    let mut builder = BatchBuilder::new(log.end_offset(), 5, time);
    for (key, value) in rows {
        builder.push(Some(key.as_bytes()), value.map(str::as_bytes));
    }
    builder.build()
}

fn append(log: &mut Log, time: i64, batch: &[Row<'_>]) {
    let batch = rows(log, time, batch);
    log.append(&batch, time).unwrap();
}

/// Compacts the log as far as possible and returns the offset up to which it is compacted.
fn compact_with(
    log: &mut Log,
    from: Option<i64>,
    resources: Resources,
    now: i64,
) -> Result<i64, CompactionError> {
    let end = log.end_offset();
    log.flush(now)?;
    let dirty = log.dirty(from, end, &CONFIG, now)?;
    let mut compaction = log.compaction(&dirty, &CONFIG, resources, now)?;
    while let Some(mut new) = compaction.next_segment(&mut |_| true)? {
        let purged_end = new.purged_end().filter(|end| *end > log.purged().end);
        new.prepare_purged(purged_end.map(|end| Purged { end, leader_epoch: Epoch(5) }))?;
        if let Some(replacement) = log.replace(new)? {
            replacement.finish()?;
            log.settle()?;
        }
    }
    Ok(compaction.end())
}

fn compact(log: &mut Log, from: Option<i64>, now: i64) -> i64 {
    compact_with(log, from, RESOURCES, now).unwrap()
}

fn batches(log: &mut Log) -> Vec<Batch> {
    let batches = log.batches_from(log.local_start()).unwrap();
    batches.map(|batch| batch.unwrap()).collect()
}

/// Returns the offset, key and value of each record.
fn records(log: &mut Log) -> Vec<(i64, String, Option<String>)> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let mut found = Vec::new();
    for batch in batches(log) {
        batch.verify_crc().unwrap();
        if batch.header().is_control() {
            continue;
        }
        for record in &batch.records(1 << 20).unwrap() {
            let record = record.unwrap();
            found.push((record.offset, text(record.key.unwrap()), record.value.map(text)));
        }
    }
    found
}

fn last_of_each(records: &[(i64, String, Option<String>)]) -> BTreeMap<String, (i64, String)> {
    let mut last = BTreeMap::new();
    for (offset, key, value) in records {
        match value {
            Some(value) => drop(last.insert(key.clone(), (*offset, value.clone()))),
            None => drop(last.remove(key)),
        }
    }
    last
}

/// Appends many records of few keys to many segments, including tombstones and compressed batches.
fn fill(log: &mut Log, rounds: usize) {
    let codecs = [Compression::None, Compression::Gzip, Compression::Zstd];
    for round in 0..rounds {
        let keys: Vec<String> =
            (0..3).map(|i| format!("key {}", (round * 7 + i * 5) % 23)).collect();
        let value = format!("value {round}");
        let batch: Vec<Row<'_>> = keys
            .iter()
            .enumerate()
            .map(|(i, key)| (key.as_str(), (round % 5 != i).then_some(value.as_str())))
            .collect();
        let batch = Batch::parse(&rows(log, round as i64, &batch)).unwrap();
        let batch = batch.recompressed(codecs[round % 3], None, 1 << 20).unwrap();
        log.append(&batch, round as i64).unwrap();
    }
}

#[test]
fn removed_records_without_a_key_cause_one_warning() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    for base in 0..20 {
        log.append(&crate::common::batch(base, 1, 5, 0), 0).unwrap();
    }
    fill(&mut log, 50);
    let warnings = warnings_of(|| assert!(compact(&mut log, None, 1000) > 20));
    let is_expected = |one: &str| one.contains("without a key") && one.ends_with(", 20 in total");
    assert!(matches!(&warnings[..], [one] if is_expected(one)), "{warnings:?}");
    let warnings = warnings_of(|| assert!(compact(&mut log, None, 1000) > 20));
    assert!(warnings.is_empty(), "{warnings:?}");
}

#[test]
fn the_last_record_of_each_key_stays() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    fill(&mut log, 200);
    let before = records(&mut log);
    let (size, end) = (log.size(), log.end_offset());
    let headers: Vec<_> = batches(&mut log).iter().map(|batch| *batch.header()).collect();

    let compacted = compact(&mut log, None, 1000);
    let after = records(&mut log);
    assert_eq!(last_of_each(&after), last_of_each(&before));
    assert!(after.iter().all(|record| before.contains(record)));
    let mut keys: Vec<_> = after.iter().filter(|(o, ..)| *o < compacted).map(|r| &r.1).collect();
    let count = keys.len();
    keys.sort();
    keys.dedup();
    assert_eq!(keys.len(), count, "a key has one record");
    assert!(log.size() < size / 3, "{} of {size} bytes", log.size());
    assert_eq!((log.local_start(), log.end_offset()), (0, end));
    for batch in batches(&mut log) {
        let header = batch.header();
        let old = headers.iter().find(|old| old.base_offset == header.base_offset).unwrap();
        assert_eq!(header.last_offset_delta, old.last_offset_delta);
        assert_eq!(header.leader_epoch, old.leader_epoch);
        if header.record_count > 0 {
            assert_eq!(header.compression(), old.compression());
            let records = batch.records(1 << 20).unwrap();
            assert!(records.iter().all(|record| record.unwrap().timestamp == old.max_timestamp));
        }
    }

    // All records must be found by offset and time, also after a restart, clean or not.
    let find_all = |log: &mut Log| {
        for (offset, ..) in &after {
            let slice = log.read(*offset, 1, true, i64::MAX).unwrap().unwrap();
            let batch = Batch::parse(&slice.read().unwrap()).unwrap();
            assert!(
                batch.header().base_offset <= *offset && *offset <= batch.header().last_offset()
            );
        }
        assert!(records(log) == after);
    };
    find_all(&mut log);
    let crash = replica.crash();
    let (mut crashed, recovery) = crash.open(Known::default());
    assert_eq!(recovery.damage, None);
    assert!(records(&mut crashed) == after);
    log.close(0).unwrap();
    find_all(&mut replica.open_clean());
}

#[test]
fn the_only_empty_batches_begin_an_epoch_and_are_no_control_batches() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    append(&mut log, 0, &[("key 1", Some("replaced"))]);
    // It ends a transaction without batches.
    let mut marker = BatchBuilder::new_control(1, 6, 0);
    marker.push(Some(&[0, 0, 0, 1]), Some(&[0, 0, 0, 0, 0, 9]));
    log.append(&of_producer(&marker.build(), 1, -1, TRANSACTIONAL | 0x20), 0).unwrap();
    for round in 0..100 {
        let mut builder = BatchBuilder::new(log.end_offset(), 6, 0);
        builder.push(Some(format!("key {}", round % 3).as_bytes()), Some(b"value"));
        log.append(&builder.build(), 0).unwrap();
    }
    log.expire_producers(i64::MAX);
    let empty = |log: &mut Log| -> Vec<(i64, bool)> {
        let headers = batches(log).into_iter().map(|batch| *batch.header());
        headers
            .filter(|it| it.record_count == 0)
            .map(|it| (it.base_offset, it.is_control()))
            .collect()
    };
    compact(&mut log, None, 1000);
    assert_eq!(empty(&mut log), [(0, false)]);
    compact(&mut log, None, 2000);
    assert_eq!(empty(&mut log), [(0, false), (1, false)]);
    assert_eq!(log.epoch_boundaries(), [(5, 0), (6, 1)]);
}

#[test]
fn tombstones_stay_for_their_time() {
    let replica = Replica::new(LogConfig { segment_ms: 10, ..LogConfig::default() });
    let mut log = replica.create();
    append(&mut log, 0, &[("a", Some("1")), ("b", Some("1"))]);
    append(&mut log, 1, &[("a", None), ("c", None), ("d", Some("1"))]);
    append(&mut log, 100, &[("b", Some("2"))]);
    append(&mut log, 200, &[("e", Some("1"))]);
    let (a, c) = ((2, "a".to_owned(), None), (3, "c".to_owned(), None));
    let end = compact(&mut log, None, 5000);
    assert_eq!(end, 6);
    let found = records(&mut log);
    assert!(found.contains(&a) && found.contains(&c), "{found:?}");
    assert_eq!(found.len(), 5, "{found:?}");
    let horizons: Vec<_> =
        batches(&mut log).iter().filter_map(|batch| batch.header().delete_horizon()).collect();
    assert_eq!(horizons, [6000], "from the first time on");
    let batch = batches(&mut log).into_iter().find(|batch| batch.header().has_delete_horizon());
    let records_of = |batch: &Batch| -> Vec<i64> {
        batch.records(99).unwrap().iter().map(|record| record.unwrap().timestamp).collect()
    };
    assert_eq!(records_of(&batch.unwrap()), [1, 1, 1]);

    compact(&mut log, Some(end), 5999);
    assert_eq!(records(&mut log), found, "not yet");
    compact(&mut log, Some(end), 6000);
    let left: Vec<_> = found.into_iter().filter(|(.., value)| value.is_some()).collect();
    assert_eq!(records(&mut log), left);
}

#[test]
fn what_cannot_be_compacted_yet() {
    let replica = Replica::new(LogConfig { segment_ms: 10, ..LogConfig::default() });
    let mut log = replica.create();
    for time in (0..1000).step_by(100) {
        append(&mut log, time, &[("a", Some("1"))]);
    }
    let all = |log: &mut Log, config: &CompactionConfig| log.dirty(None, 10, config, 1000).unwrap();
    assert_eq!(all(&mut log, &CONFIG).end, 0, "what is not flushed");
    log.flush(0).unwrap();
    let dirty = all(&mut log, &CONFIG);
    assert_eq!((dirty.from, dirty.end, dirty.clean_bytes), (0, 9, 0), "not the active segment");
    assert!(dirty.is_due(&CONFIG));
    let lag = CompactionConfig { min_compaction_lag_ms: 500, ..CONFIG };
    assert_eq!(all(&mut log, &lag).end, 6);
    assert_eq!(log.dirty(None, 4, &CONFIG, 1000).unwrap().end, 4, "the high watermark");

    let dirty = log.dirty(Some(7), 10, &CONFIG, 1000).unwrap();
    assert_eq!((dirty.from, dirty.end), (7, 9));
    assert!((dirty.ratio() - 2.0 / 9.0).abs() < 1e-9);
    assert!(!dirty.is_due(&CONFIG));
    let overdue = |lag| {
        let config = CompactionConfig { max_compaction_lag_ms: lag, ..CONFIG };
        let crashed = replica.crash();
        let mut log = crashed.open(Known { recovery_point: 10, ..Known::default() }).0;
        log.dirty(Some(7), 10, &config, 1000).unwrap().is_due(&config)
    };
    assert_eq!((overdue(299), overdue(300)), (true, false));
    assert_eq!(log.dirty(Some(11), 10, &CONFIG, 1000).unwrap().from, 0, "of a longer log");

    // An open transaction prevents the compaction of everything after its start.
    let open = of_producer(&rows(&log, 1000, &[("t", Some("1"))]), 1, 0, 0x10);
    log.append(&open, 0).unwrap();
    append(&mut log, 1100, &[("a", Some("1"))]);
    append(&mut log, 1200, &[("a", Some("1"))]);
    log.flush(0).unwrap();
    assert_eq!(log.dirty(None, 13, &CONFIG, 2000).unwrap().end, 10);
}

const TRANSACTIONAL: i16 = 0x10;

/// Appends a record of a transaction.
fn write(log: &mut Log, producer: i64, sequence: i32, row: Row<'_>) {
    let batch = of_producer(&rows(log, 0, &[row]), producer, sequence, TRANSACTIONAL);
    log.append(&batch, 0).unwrap();
}

/// Appends the marker that ends a producer's transaction.
fn end(log: &mut Log, producer: i64, commits: bool) {
    let mut marker = BatchBuilder::new_control(log.end_offset(), 5, 0);
    marker.push(Some(&[0, 0, 0, u8::from(commits)]), Some(&[0, 0, 0, 0, 0, 9]));
    log.append(&of_producer(&marker.build(), producer, -1, TRANSACTIONAL | 0x20), 0).unwrap();
}

#[test]
fn transactions() {
    let replica = Replica::new(LogConfig { segment_ms: 10, ..LogConfig::default() });
    let mut log = replica.create();
    append(&mut log, 0, &[("a", Some("before")), ("b", Some("before"))]);
    write(&mut log, 1, 0, ("a", Some("aborted"))); // 2
    write(&mut log, 2, 0, ("b", Some("committed"))); // 3
    write(&mut log, 1, 1, ("only aborted", Some("aborted"))); // 4
    end(&mut log, 1, false); // 5
    end(&mut log, 2, true); // 6
    append(&mut log, 100, &[("b", Some("after"))]); // 7
    append(&mut log, 200, &[("c", Some("after"))]);
    let offsets = |log: &mut Log| -> Vec<(i64, i32)> {
        let batches = batches(log);
        batches.iter().map(|b| (b.header().last_offset(), b.header().record_count)).collect()
    };
    let compacted = compact(&mut log, None, 1000);
    let expected = [(0, "a", "before"), (7, "b", "after"), (8, "c", "after")];
    let expected = expected.map(|(o, k, v)| (o, k.to_owned(), Some(v.to_owned())));
    assert_eq!(records(&mut log), expected);
    // The last batch of each producer is retained without records, and both markers are retained
    // while their transactions may be read.
    assert_eq!(offsets(&mut log), [(1, 1), (3, 0), (4, 0), (5, 1), (6, 1), (7, 1), (8, 1)]);
    let fetched = log.fetch(0, usize::MAX, true, 9).unwrap();
    assert_eq!(log.aborted_transactions(0, &fetched).unwrap().len(), 1);

    // The markers of expired producers are removed.
    log.expire_producers(i64::MAX);
    compact(&mut log, Some(compacted), 2000);
    assert_eq!(offsets(&mut log), [(1, 1), (5, 1), (6, 1), (7, 1), (8, 1)]);
    compact(&mut log, Some(compacted), 2000);
    compact(&mut log, Some(compacted), 2999);
    assert_eq!(offsets(&mut log), [(1, 1), (5, 1), (6, 1), (7, 1), (8, 1)]);
    compact(&mut log, Some(compacted), 3000);
    assert_eq!(offsets(&mut log), [(1, 1), (7, 1), (8, 1)]);
    assert_eq!(records(&mut log), expected);
    let fetched = log.fetch(0, usize::MAX, true, 9).unwrap();
    assert_eq!(log.aborted_transactions(0, &fetched).unwrap(), []);
    let names = crate::common::listing(&replica.path());
    assert!(!names.iter().any(|(name, _)| name.ends_with(".txnindex")), "{names:?}");
}

#[test]
fn a_producer_goes_on_after_an_aborted_transaction() {
    let replica = Replica::new(LogConfig { segment_ms: 10, ..LogConfig::default() });
    let mut log = replica.create();
    append(&mut log, 0, &[("key", Some("value")), ("other", Some("1"))]);
    write(&mut log, 1, 0, ("other", Some("aborted"))); // 2
    end(&mut log, 1, false); // 3
    append(&mut log, 100, &[("a", Some("1"))]);
    let compacted = compact(&mut log, None, 1000);

    write(&mut log, 1, 1, ("key", None)); // 5
    end(&mut log, 1, true); // 6
    append(&mut log, 200, &[("b", Some("1"))]);
    let record = |offset, key: &str, value: &str| (offset, key.to_owned(), Some(value.to_owned()));
    let others = [record(1, "other", "1"), record(4, "a", "1"), record(7, "b", "1")];
    let compacted = compact(&mut log, Some(compacted), 1000);
    let found = records(&mut log);
    assert!(found.contains(&(5, "key".to_owned(), None)), "{found:?}");
    assert_eq!(found.len(), 4, "{found:?}");
    compact(&mut log, Some(compacted), 2000);
    assert_eq!(records(&mut log), others, "the key stays deleted");
}

#[test]
fn segments_without_a_change_are_not_written_again() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    let value = "x".repeat(600);
    for key in 0..10 {
        append(&mut log, 0, &[("small", Some("1")), (&format!("key {key}"), Some(&value))]);
    }
    append(&mut log, 0, &[("key 5", Some(&value)), ("small", Some("2"))]);
    append(&mut log, 0, &[("last", Some(&value))]);
    log.flush(0).unwrap();
    let written = |log: &mut Log, from| {
        let dirty = log.dirty(from, log.end_offset(), &CONFIG, 0).unwrap();
        let mut compaction = log.compaction(&dirty, &CONFIG, RESOURCES, 0).unwrap();
        let mut count = 0;
        while let Some(new) = compaction.next_segment(&mut |_| true).unwrap() {
            log.replace(new).unwrap();
            count += 1;
        }
        assert_eq!(compaction.end(), 22);
        count
    };
    assert_eq!(written(&mut log, None), 10, "all but the one that has the last of both keys");
    assert_eq!(written(&mut log, Some(20)), 1, "one that is empty now goes into the next");
    assert_eq!(written(&mut log, Some(20)), 0);
    let names = crate::common::listing(&replica.path());
    assert!(!names.iter().any(|(name, _)| name.ends_with(".cleaned")), "{names:?}");
}

#[test]
fn more_keys_than_fit_take_several_passes() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    fill(&mut log, 200);
    let expected = last_of_each(&records(&mut log));
    let resources = Resources { key_bytes: 10 * 24, ..RESOURCES };
    let (mut from, mut passes) = (None, 0);
    let last = log.dirty(None, log.end_offset(), &CONFIG, 0).unwrap();
    assert_eq!(last.end, 0);
    loop {
        let end = compact_with(&mut log, from, resources, 1000).unwrap();
        assert!(last_of_each(&records(&mut log)) == expected, "compacted from {from:?} to {end}");
        if from == Some(end) {
            break;
        }
        (from, passes) = (Some(end), passes + 1);
    }
    assert!(passes > 10, "{passes}");
    let found = records(&mut log).len();
    assert!(found < 80, "{found} records of 23 keys");
}

#[test]
fn the_log_goes_on_meanwhile() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    fill(&mut log, 200);
    log.flush(0).unwrap();
    let begin = |log: &mut Log| {
        let dirty = log.dirty(None, log.end_offset(), &CONFIG, 1000).unwrap();
        log.compaction(&dirty, &CONFIG, RESOURCES, 1000).unwrap()
    };
    let next = |compaction: &mut kraftig_log::Compaction| -> Compacted {
        compaction.next_segment(&mut |_| true).unwrap().unwrap()
    };

    // Reads a slice of an old segment, and appends to the log before the files of the new segment
    // are renamed.
    let old = log.read(0, usize::MAX, true, i64::MAX).unwrap().unwrap();
    let bytes = old.read().unwrap();
    let mut compaction = begin(&mut log);
    let new = next(&mut compaction);
    append(&mut log, 2000, &[("key 1", Some("newest"))]);
    let replacement = log.replace(new).unwrap().unwrap();
    let seen = records(&mut log);
    append(&mut log, 2000, &[("key 2", Some("newest"))]);
    log.flush(0).unwrap();
    assert!(log.offset_for_timestamp(150).unwrap().is_some());
    replacement.finish().unwrap();
    log.settle().unwrap();
    assert!(records(&mut log).starts_with(&seen));
    assert!(old.read().unwrap() == bytes);

    // Retention or a truncation in the meantime makes the new segment useless.
    let mut compaction = begin(&mut log);
    let new = next(&mut compaction);
    log.truncate_to(log.end_offset() - 1, 0).unwrap();
    let before = records(&mut log);
    assert!(log.replace(new).unwrap().is_none());
    assert!(records(&mut log) == before);

    // A stopped compaction leaves no files behind.
    let mut left = 20;
    let ended = begin(&mut log).next_segment(&mut |_| {
        left -= 1;
        left > 0
    });
    assert!(matches!(ended, Err(CompactionError::Ended)));
    let names = crate::common::listing(&replica.path());
    assert!(!names.iter().any(|(name, _)| name.matches('.').count() > 1), "{names:?}");

    // Closing or deleting the log during a replacement renames all files first.
    let mut compaction = begin(&mut log);
    let new = next(&mut compaction);
    log.replace(new).unwrap().unwrap();
    let before = records(&mut log);
    log.close(0).unwrap();
    assert!(records(&mut replica.open_clean()) == before);
}

#[test]
fn the_disk_is_not_filled() {
    let disk = Disk::mount(Path::new("/simulated/compaction-room"));
    let directory = disk.path().join("t-0");
    let mut log = Log::create(&directory, TOPIC, Some(0), Arc::new(small()), 0).unwrap();
    fill(&mut log, 200);
    let before = records(&mut log);
    disk.set_room(100);
    let error = compact_with(&mut log, None, RESOURCES, 1000).unwrap_err();
    let is_out_of_room =
        matches!(&error, CompactionError::Log(LogError::Disk(disk)) if disk.is_out_of_room());
    assert!(is_out_of_room, "{error}");
    assert!(records(&mut log) == before);
    let names = disk::list(&directory).unwrap();
    assert!(!names.iter().any(|name| name.ends_with(".cleaned")), "{names:?}");
    disk.set_room(10_000);
    compact(&mut log, None, 1000);
    assert!(records(&mut log).len() < before.len());
}

#[test]
fn damage_is_found_and_changes_nothing() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    fill(&mut log, 200);
    log.close(0).unwrap();
    let segments = crate::common::listing(&replica.path());
    let mut logs = segments.iter().filter(|(name, _)| name.strip_suffix(".log").is_some());
    let (name, _) = logs.nth(5).unwrap();
    let mut bytes = fs::read(replica.file(name)).unwrap();
    bytes[75] ^= 1;
    fs::write(replica.file(name), bytes).unwrap();
    let mut log = replica.open_clean();
    let error = compact_with(&mut log, None, RESOURCES, 0).unwrap_err();
    let CompactionError::Log(LogError::Damaged { path, position: 0, .. }) = &error else {
        panic!("{error}");
    };
    assert!(path.ends_with(name), "{error}");
    assert_eq!(crate::common::listing(&replica.path()).len(), segments.len());
}
