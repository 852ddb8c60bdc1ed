//! Compaction of partitions while they are served.

use kraftig_log::CompactionError;
use kraftig_log::disk::DiskError;

use super::*;
use crate::config::CleanerConfig;

/// Creates a node whose topic "t" is compacted as soon as a segment is complete.
fn node() -> Node {
    let mut node = Node::new();
    let configs = [
        ("cleanup.policy", "compact"),
        ("internal.segment.bytes", "300"),
        ("min.cleanable.dirty.ratio", "0.01"),
    ];
    node.config("t", &configs);
    node
}

fn keyed(key: &str, value: &str) -> Vec<u8> {
    let mut builder = BatchBuilder::new(0, -1, now_ms());
    builder.push(Some(key.as_bytes()), Some(value.as_bytes()));
    builder.build().to_vec()
}

/// Writes each of three keys several times, and returns when the complete segments are flushed.
async fn fill(node: &Node, partition: i32) {
    for round in 0..8 {
        for key in ["a", "b", "c"] {
            node.produce_to(partition, keyed(key, &format!("value {round}"))).await;
        }
    }
    node.replicas.find(TopicRef::Name("t"), partition).unwrap().flush(now_ms()).unwrap();
}

/// Returns the offsets of the records that a consumer reads.
async fn offsets(node: &Node, partition: i32) -> Vec<i64> {
    let mut found = Vec::new();
    let mut next = 0;
    loop {
        let mut response = node.fetch(request("t", &[(partition, next, i32::MAX)])).await;
        let data = response.responses[0].partitions.remove(0);
        assert_eq!(data.error_code, 0);
        for batch in batches(data.records.unwrap()) {
            let batch = batch.unwrap();
            next = batch.header().next_offset();
            let records = batch.records(1000).unwrap();
            found.extend(records.iter().map(|record| record.unwrap().offset));
        }
        if next == data.high_watermark {
            return found;
        }
    }
}

#[tokio::test]
async fn records_that_a_repair_brings_back_are_compacted_again() {
    let node = node();
    let cleaner = &node.replicas.cleaner;
    // A repair leaves out whole batches that the segment lacked, but not single records.
    let mut first = BatchBuilder::new(0, -1, now_ms());
    first.push(Some(b"once"), Some(b"value"));
    first.push(Some(b"a"), Some(b"value"));
    node.produce_to(0, first.build().to_vec()).await;
    fill(&node, 0).await;
    let partition = node.replicas.find(TopicRef::Name("t"), 0).unwrap();
    let uncompacted = partition.donate(0, usize::MAX).unwrap();
    // This compaction passes all segments before the repair, and ends after it.
    let due = cleaner.take_dirtiest(&*node.replicas).unwrap();
    let (size, mut compaction) = cleaner.begin(&due).unwrap();
    while compaction.next_segment(&mut |_| true).unwrap().is_some() {}
    cleaner.put_back(&due, Err(CompactionError::Ended));
    assert!(cleaner.compact_dirtiest(&*node.replicas).await);
    let compacted = offsets(&node, 0).await;

    let segment = node.directory.path().join("t-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&segment).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(&segment, bytes).unwrap();
    assert!(partition.donate(0, usize::MAX).is_err());
    let mut patch = partition.begin_patch(0..i64::MAX).unwrap().unwrap();
    assert!(patch.offer(&uncompacted.batches, uncompacted.high_watermark).unwrap());
    partition.splice(patch, NodeId(2), Some(0), u64::MAX).unwrap().unwrap();
    assert!(offsets(&node, 0).await.len() > compacted.len());
    let result = cleaner.compact(&due, (size, compaction)).await;
    assert!(matches!(result, Err(CompactionError::Ended)), "{result:?}");

    assert!(cleaner.compact_dirtiest(&*node.replicas).await);
    assert_eq!(offsets(&node, 0).await, compacted);
}

#[tokio::test]
async fn the_dirtiest_log_comes_first() {
    let mut node = node();
    fill(&node, 0).await;
    fill(&node, 1).await;
    assert!(offsets(&node, 0).await.into_iter().eq(0..24));
    let file = node.directory.path().join("cleaner-offset-checkpoint");
    let checkpoint = || std::fs::read_to_string(&file).unwrap();
    assert!(node.replicas.cleaner.compact_dirtiest(&*node.replicas).await);
    assert!(node.replicas.cleaner.compact_dirtiest(&*node.replicas).await);
    assert!(
        !node.replicas.cleaner.compact_dirtiest(&*node.replicas).await,
        "nothing is dirty any more"
    );
    let text = checkpoint();
    let lines: Vec<_> = text.lines().collect();
    assert_eq!((lines.len(), lines[2], lines[3]), (4, "t 0 21", "t 1 21"));
    for partition in [0, 1] {
        assert!(offsets(&node, partition).await.into_iter().eq(18..24));
    }

    // The compacted part of a log lowers its dirty ratio.
    fill(&node, 1).await;
    node.produce_to(0, keyed("a", &"long".repeat(40))).await;
    node.produce_to(0, keyed("a", &"long".repeat(40))).await;
    node.produce_to(0, keyed("a", "short")).await;
    assert!(node.replicas.cleaner.compact_dirtiest(&*node.replicas).await);
    assert!(checkpoint().starts_with("0\n2\nt 0 21\nt 1 4"), "{}", checkpoint());

    // The compaction offsets are preserved by a restart, and removed with the topic.
    let before = checkpoint();
    node = node.after_stop();
    assert_eq!(checkpoint(), before);
    node.change(|image| {
        remove(image, "t");
        put(image, topic("t", 2, 2));
    });
    assert_eq!(checkpoint(), "0\n0\n");
}

#[tokio::test]
async fn a_crash_during_a_compaction_does_not_make_its_gaps_holes() {
    let node = node();
    // The stop stores a recovery point within the second segment, which loses all its records.
    for _ in 0..4 {
        node.produce_to(0, keyed("a", "value 0")).await;
    }
    let node = node.after_stop();
    fill(&node, 0).await;
    assert!(node.replicas.cleaner.compact_dirtiest(&*node.replicas).await);
    // The crash comes before these files are written.
    std::fs::remove_file(node.directory.path().join("cleaner-offset-checkpoint")).unwrap();
    let _ = std::fs::remove_file(node.directory.path().join("t-0").join(kraftig_log::MANIFEST));
    let node = node.after_crash();
    assert!(node.replicas.damaged().is_empty());
    assert_eq!(offsets(&node, 0).await.last(), Some(&27));
}

#[tokio::test]
async fn a_damaged_log_does_not_delay_other_compactions() {
    let node = node();
    fill(&node, 0).await;
    fill(&node, 1).await;
    let log = node.directory.path().join("t-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&log).unwrap();
    bytes[70] ^= 1;
    std::fs::write(&log, bytes).unwrap();
    let mut compacted = Vec::new();
    for _ in 0..3 {
        compacted.push(node.replicas.cleaner.compact_dirtiest(&*node.replicas).await);
    }
    assert_eq!(compacted.iter().filter(|done| **done).count(), 1, "{compacted:?}");
    assert!(offsets(&node, 1).await.into_iter().eq(18..24));
    assert!(node.replicas.directories.iter().all(|directory| !directory.is_offline()));
    node.produce_to(0, keyed("a", "more")).await;
}

#[tokio::test]
async fn a_lack_of_disk_space_does_not_delay_other_compactions() {
    let node = node();
    fill(&node, 0).await;
    fill(&node, 1).await;
    let due = node.replicas.cleaner.take_dirtiest(&*node.replicas).unwrap();
    let source = std::io::ErrorKind::StorageFull.into();
    let error = DiskError { action: "write", path: node.directory.path().to_owned(), source };
    assert!(!node.replicas.cleaner.put_back(&due, Err(error.into())));
    assert!(node.replicas.cleaner.compact_dirtiest(&*node.replicas).await, "the other one");
    assert!(
        !node.replicas.cleaner.compact_dirtiest(&*node.replicas).await,
        "there may be room later"
    );
    assert!(node.replicas.directories.iter().all(|directory| !directory.is_offline()));
}

#[tokio::test]
async fn threads_compact_until_the_stop() {
    let node = node();
    fill(&node, 0).await;
    node.replicas.start_housekeeping();
    let file = node.directory.path().join("cleaner-offset-checkpoint");
    soon(async {
        while !file.exists() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
    node.replicas.close();
    assert!(offsets(&node.after_stop(), 0).await.into_iter().eq(18..24));
}

#[tokio::test]
async fn compaction_ends_with_the_policy() {
    let mut node = node();
    fill(&node, 0).await;
    let due = node.replicas.cleaner.take_dirtiest(&*node.replicas).unwrap();
    let begun = node.replicas.cleaner.begin(&due).unwrap();
    node.config("t", &[("cleanup.policy", "delete")]);
    let result = node.replicas.cleaner.compact(&due, begun).await;
    assert!(matches!(result, Err(CompactionError::Ended)), "{result:?}");
    assert!(
        !node.replicas.cleaner.put_back(&due, result)
            && !node.replicas.cleaner.compact_dirtiest(&*node.replicas).await
    );
    assert!(offsets(&node, 0).await.into_iter().eq(0..24));
}

#[tokio::test]
async fn the_records_after_a_restart_of_the_log_do_not_count_as_compacted() {
    let node = node();
    fill(&node, 0).await;
    let due = node.replicas.cleaner.take_dirtiest(&*node.replicas).unwrap();
    let (size, mut compaction) = node.replicas.cleaner.begin(&due).unwrap();
    while compaction.next_segment(&mut |_| true).unwrap().is_some() {}
    let partition = node.replicas.find(TopicRef::Name("t"), 0).unwrap();
    partition.cut_log(|log| log.restart_at(0, now_ms())).unwrap();
    let result = node.replicas.cleaner.compact(&due, (size, compaction)).await;
    assert!(matches!(result, Err(CompactionError::Ended)), "{result:?}");
    assert!(!node.directory.path().join("cleaner-offset-checkpoint").exists());
}

#[tokio::test]
async fn a_topic_may_be_deleted_while_it_is_compacted() {
    let mut failed = 0;
    for deleted_at in 0.. {
        let mut node = node();
        fill(&node, 0).await;
        let due = node.replicas.cleaner.take_dirtiest(&*node.replicas).unwrap();
        let (_, mut compaction) = node.replicas.cleaner.begin(&due).unwrap();
        let mut calls = 0;
        let mut pace = |_| {
            if calls == deleted_at {
                node.change(|image| remove(image, "t"));
            }
            calls += 1;
            true
        };
        let result = loop {
            match compaction.next_segment(&mut pace) {
                Ok(Some(_)) => {}
                ended => break ended.map(drop),
            }
        };
        failed += usize::from(matches!(result, Err(CompactionError::Log(_))));
        node.replicas.cleaner.put_back(&due, result);
        assert_eq!(node.replicas.cleaner.uncleanable(), 0, "deleted at {deleted_at}");
        if calls <= deleted_at {
            break;
        }
    }
    assert!(failed > 0);
}

#[tokio::test]
async fn compaction_is_not_repeated_immediately_if_its_checkpoint_fails() {
    let node = node();
    fill(&node, 0).await;
    std::fs::create_dir(node.directory.path().join("cleaner-offset-checkpoint.tmp")).unwrap();
    assert!(!node.replicas.cleaner.compact_dirtiest(&*node.replicas).await);
}

#[tokio::test]
async fn checkpoints_beyond_the_end_are_corrected() {
    let node = node();
    fill(&node, 0).await;
    fill(&node, 1).await;
    let names = [
        "cleaner-offset-checkpoint",
        "recovery-point-offset-checkpoint",
        "log-start-offset-checkpoint",
    ];
    for name in names {
        std::fs::write(node.directory.path().join(name), "0\n2\nt 0 24\nt 1 25\n").unwrap();
    }
    let node = node.after_crash();
    let files =
        names.map(|name| std::fs::read_to_string(node.directory.path().join(name)).unwrap());
    assert_eq!(files, ["0\n1\nt 0 24\n", "0\n2\nt 0 24\nt 1 24\n", "0\n1\nt 0 24\n"]);
    // The only replica takes the offset that it lacks for a hole.
    let partition = node.replicas.find(TopicRef::Name("t"), 1).unwrap();
    let holes = partition.damage().unwrap().holes;
    assert_eq!((holes.len(), &holes[0]), (1, &(24..25)));
    assert_eq!(partition.offsets().unwrap().start, 0);
}

#[test]
fn the_number_of_threads_follows_the_configuration() {
    let node = Node::new();
    let (replicas, cleaner) = (&node.replicas, &node.replicas.cleaner);
    let config = Config::from_properties(replicas.settings.static_config.clone()).unwrap();
    let change = |threads| {
        let config = CleanerConfig { threads, backoff_ms: 1, ..config.cleaner.clone() };
        cleaner.change(&config);
    };
    change(2);
    assert_eq!(cleaner.count(), 0, "they are not started yet");
    let partitions = Arc::downgrade(replicas);
    cleaner.start(partitions);
    for threads in [2, 1, 3] {
        change(threads);
        while cleaner.count() != threads {
            std::thread::yield_now();
        }
    }
    node.replicas.close();
}

#[tokio::test]
async fn decompressed_records_are_limited() {
    const KEY: &str = "max.decompressed.message.bytes";
    let large = || keyed("a", &"x".repeat(100));
    let compressed = || {
        let batch = batches(large().into()).next().unwrap().unwrap();
        batch.recompressed(Compression::Gzip, None, 1000).unwrap().to_vec()
    };
    let compacted = |node: &mut Node, limit| {
        let size = ("internal.segment.bytes", "300");
        node.config("t", &[("cleanup.policy", "compact"), size, (KEY, limit)]);
    };
    // The record has 108 bytes after its length.
    let mut node = node();
    compacted(&mut node, "108");
    assert_eq!(node.produce("t", compressed()).await.error_code, 0);
    assert_eq!(node.list(7, 0, -1).0, 0);

    compacted(&mut node, "107");
    let invalid = ErrorCode::INVALID_RECORD.0;
    assert_eq!(node.produce("t", compressed()).await.error_code, invalid);
    assert_eq!(node.produce("t", large()).await.error_code, 0, "not compressed");
    assert_eq!(node.list(7, 0, -1).0, invalid);
    fill(&node, 0).await;
    assert!(!node.replicas.cleaner.compact_dirtiest(&*node.replicas).await);
    assert_eq!(node.replicas.cleaner.uncleanable(), 1);
    assert!(node.replicas.cleaner.take_dirtiest(&*node.replicas).is_none());
    assert_eq!(node.replicas.cleaner.figures().uncleanable, 1);
    assert_eq!(offsets(&node, 0).await.len(), 26);
}
