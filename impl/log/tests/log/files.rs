//! Tests that the files of a log have Kafka's format and names, and when they are open.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use crate::common::{FIRST, Replica, TOPIC, batch, content, fill, listing, small};
use kraftig_log::disk::simulated::Disk;
use kraftig_log::{Known, Log, LogConfig, LogError, disk};
use kraftig_wire::batch::BatchHeader;

#[test]
fn a_new_replica_has_kafkas_files() {
    let replica = Replica::new(LogConfig::default());
    let log = Log::create(&replica.path(), TOPIC, Some(0), replica.config.clone(), 0).unwrap();
    log.close(0).unwrap();
    assert!(!replica.path().exists(), "an empty replica costs no files");
    let log = replica.create();
    let expected = |sizes: [u64; 3]| {
        let [index, log, timeindex] = sizes;
        vec![
            (format!("{FIRST}.index"), index),
            (format!("{FIRST}.log"), log),
            (format!("{FIRST}.timeindex"), timeindex),
            ("leader-epoch-checkpoint".to_owned(), 8),
            ("partition.metadata".to_owned(), 43),
        ]
    };
    assert_eq!(listing(&replica.path()), expected([10_485_760, 0, 10_485_756]));
    assert_eq!(fs::read_to_string(replica.file("leader-epoch-checkpoint")).unwrap(), "0\n1\n0 0\n");
    let metadata = fs::read_to_string(replica.file("partition.metadata")).unwrap();
    assert_eq!(metadata, format!("version: 0\ntopic_id: {TOPIC}"));
    log.close(0).unwrap();
    assert_eq!(listing(&replica.path()), expected([0, 0, 0]));
    let log = replica.open_clean();
    assert_eq!((log.local_start(), log.end_offset(), log.topic_id()), (0, 0, Some(TOPIC)));
}

#[test]
fn idle_logs_hold_no_descriptors() {
    let root = tempfile::tempdir().unwrap();
    let config = Arc::new(LogConfig::default());
    let open = || fs::read_dir("/proc/self/fd").unwrap().count();
    let before = open();
    let logs: Vec<Log> = (0..500)
        .map(|p| {
            Log::create(&root.path().join(format!("t-{p}")), TOPIC, Some(0), config.clone(), 0)
                .unwrap()
        })
        .collect();
    // Other tests in this process open some files at the same time.
    assert!(
        open() < before + 250,
        "{} logs, {before} descriptors before, {} now",
        logs.len(),
        open()
    );
}

/// Returns the indexes of a segment according to Kafka's rule: an entry for the first batch after
/// more than the interval.
fn expected_indexes(segment: &[u8], base: i64, interval: usize) -> (Vec<u8>, Vec<u8>) {
    let (mut index, mut times) = (Vec::new(), Vec::new());
    let (mut position, mut since) = (0, 0);
    let (mut largest, mut largest_offset, mut stored) = (-1, 0, -1);
    let mut push_time = |time: i64, offset: i64, stored: &mut i64| {
        if time > *stored {
            times.extend_from_slice(&time.to_be_bytes());
            times.extend_from_slice(&((offset - base) as u32).to_be_bytes());
            *stored = time;
        }
    };
    while position < segment.len() {
        let header = BatchHeader::parse(&segment[position..]).unwrap();
        if header.max_timestamp > largest {
            (largest, largest_offset) = (header.max_timestamp, header.last_offset());
        }
        if since > interval {
            index.extend_from_slice(&((header.last_offset() - base) as u32).to_be_bytes());
            index.extend_from_slice(&(position as u32).to_be_bytes());
            push_time(largest, largest_offset, &mut stored);
            since = 0;
        }
        position += header.size();
        since += header.size();
    }
    push_time(largest, largest_offset, &mut stored);
    (index, times)
}

#[test]
fn indexes_follow_kafkas_rule_rolled_closed_or_recovered() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    let bytes = fill(&mut log, 0);
    let crashed = replica.crash();
    let (recovered, recovery) = crashed.open(Known::default());
    assert_eq!((recovery.segments_read, recovery.damage), (3, None));
    assert_eq!(recovered.end_offset(), log.end_offset());
    log.close(0).unwrap();
    recovered.close(0).unwrap();
    assert_eq!(listing(&replica.path()), listing(&crashed.path()));

    let mut seen = Vec::new();
    let mut indexed = 0;
    for (name, _) in listing(&replica.path()) {
        let Some(base) = name.strip_suffix(".log") else {
            continue;
        };
        let segment = fs::read(replica.file(&name)).unwrap();
        let (index, times) = expected_indexes(&segment, base.parse().unwrap(), 200);
        for replica in [&replica, &crashed] {
            assert_eq!(
                fs::read(replica.file(&format!("{base}.index"))).unwrap(),
                index,
                "{base}.index"
            );
            assert_eq!(
                fs::read(replica.file(&format!("{base}.timeindex"))).unwrap(),
                times,
                "{base}.timeindex"
            );
        }
        indexed += index.len();
        seen.extend_from_slice(&segment);
    }
    assert_eq!(seen, bytes);
    assert!(indexed > 0);
    assert_eq!(content(&mut replica.open_clean()), bytes);
}

#[test]
fn restarts_do_not_change_the_distance_of_index_entries() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    for base in 0..10 {
        log.append(&batch(base, 1, 0, 5), 0).unwrap();
        log.close(0).unwrap();
        log = replica.open_clean();
    }
    log.close(0).unwrap();
    let segment = fs::read(replica.file("00000000000000000000.log")).unwrap();
    let (expected, _) = expected_indexes(&segment, 0, 200);
    assert!(expected.len() > 8);
    assert_eq!(fs::read(replica.file("00000000000000000000.index")).unwrap(), expected);
}

#[test]
fn reopening_without_a_write_leaves_the_files_as_they_were() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    fill(&mut log, 0);
    log.close(0).unwrap();
    let all = |replica: &Replica| -> Vec<Vec<u8>> {
        listing(&replica.path())
            .iter()
            .map(|(name, _)| fs::read(replica.file(name)).unwrap())
            .collect()
    };
    let before = all(&replica);
    replica.open_clean().close(0).unwrap();
    assert_eq!(all(&replica), before);
}

#[test]
fn complete_segments_are_not_kept_open() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    let open = || {
        let files = fs::read_dir("/proc/self/fd").unwrap();
        let paths = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok());
        paths.filter(|path| path.starts_with(replica.path())).count()
    };
    for _ in 0..5 {
        fill(&mut log, 0);
        log.flush(0).unwrap();
        content(&mut log);
        assert_eq!(open(), 1, "the active segment");
    }
}

#[test]
fn the_directory_of_a_deleted_log_without_files_does_not_return() {
    let disk = Disk::mount(Path::new("/simulated/deleted-without-files"));
    let directory = disk.path().join("t-0");
    let log = Log::create(&directory, TOPIC, Some(0), Arc::new(small()), 0).unwrap();
    disk::create_dir_durably(&directory).unwrap();
    assert_eq!(log.delete().unwrap(), None);
    for seed in 0..16 {
        let left = disk.after_power_loss(&disk.path().with_extension("left"), seed);
        assert!(!disk::exists(&left.path().join("t-0")).unwrap(), "seed {seed}");
    }
}

#[test]
fn a_deleted_log_is_renamed() {
    let replica = Replica::new(small());
    let log = Log::create(&replica.path(), TOPIC, Some(0), replica.config.clone(), 0).unwrap();
    assert_eq!(log.delete().unwrap(), None, "it has no directory yet");
    let path = replica.create().delete().unwrap().unwrap();
    assert!(!replica.path().exists());
    let name = path.file_name().unwrap().to_str().unwrap();
    assert!(
        name.starts_with("t-0.")
            && name.ends_with("-delete")
            && name.len() == "t-0.".len() + 32 + "-delete".len()
    );
}

#[test]
fn recovery_leaves_blank_index_files_whether_they_had_entries_or_not() {
    for was_closed in [false, true] {
        let replica = Replica::new(small());
        let mut log = replica.create();
        for offset in 0..6 {
            log.append(&batch(offset, 1, 0, offset), 0).unwrap();
        }
        if was_closed {
            log.close(0).unwrap();
            log = replica.open_clean();
        }
        drop(log);
        let (log, _) = replica.open(Known::default());
        for kind in ["index", "timeindex"] {
            assert_eq!(fs::read(replica.file(&format!("{FIRST}.{kind}"))).unwrap(), [0; 1200]);
        }
        log.close(0).unwrap();
        assert_eq!(replica.open_clean().end_offset(), 6);
    }
}

/// After a clean shutdown, Kafka treats the whole length of an index file as entries.
#[test]
fn a_log_set_aside_has_no_preallocated_indexes() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    log.append(&batch(0, 1, 0, 0), 0).unwrap();
    let path = log.set_aside().unwrap();
    let sizes: Vec<_> =
        listing(&path).into_iter().filter(|(name, _)| name.ends_with("index")).collect();
    assert_eq!(sizes, [(format!("{FIRST}.index"), 0), (format!("{FIRST}.timeindex"), 12)]);
}

#[test]
fn a_log_is_not_made_where_there_are_records() {
    let replica = Replica::new(small());
    drop(replica.create());
    let mut log = replica.create();
    log.append(&batch(0, 1, 0, 0), 0).unwrap();
    let again = Log::create(&replica.path(), TOPIC, Some(0), replica.config.clone(), 0);
    assert!(matches!(again, Err(LogError::HasRecords(_))));
    assert_eq!(replica.crash().open(Known::default()).0.end_offset(), 1);
}

#[test]
fn a_log_is_not_made_where_all_records_were_deleted() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    log.restart_at(5, 0).unwrap();
    log.close(0).unwrap();
    let again = Log::create(&replica.path(), TOPIC, Some(0), replica.config.clone(), 0);
    assert!(matches!(again, Err(LogError::HasRecords(_))), "{again:?}");
    assert!(Log::check_no_records(&replica.path()).is_ok());
}
