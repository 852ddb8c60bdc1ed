//! Tombstones that a compaction has removed, and followers that have not received them.

use kraftig_spec::cleanup::{Purged, Purges};
use kraftig_spec::partition::Fetched;
use kraftig_spec::types::Epoch;

use super::replicas::{answer, change, copy_from_leader, fetch_as_replica, partition};
use super::*;

fn purged(node: &Node) -> Purged {
    partition(node).with_log(|log, _| log.purged()).unwrap()
}

async fn write(node: &Node, key: &str, value: Option<&str>) {
    let mut builder = BatchBuilder::new(0, -1, now_ms());
    builder.push(Some(key.as_bytes()), value.map(str::as_bytes));
    assert_eq!(node.produce("r", builder.build().to_vec()).await.error_code, 0);
}

/// Completes a segment, and compacts the log.
async fn compact(node: &Node) {
    for _ in 0..6 {
        write(node, "filler", Some("value")).await;
    }
    assert!(node.replicas.cleaner.compact_dirtiest(&*node.replicas).await);
}

/// Returns the end and the count of the purges that the leader announces to a follower.
async fn announced(node: &Node, offset: i64) -> (i64, i32) {
    let data = fetch_as_replica(node, offset, LEADER_EPOCH).await;
    assert_eq!(data.error_code, 0);
    (data.purged_end, data.purge_count)
}

#[tokio::test]
async fn a_leader_purges_without_a_follower_that_is_down_and_announces_it() {
    let mut node = Node::new();
    let configs = [
        ("cleanup.policy", "compact"),
        ("internal.segment.bytes", "300"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("delete.retention.ms", "0"),
    ];
    node.config("r", &configs);
    node.change(|image| put_broker(image, 2));
    change(&mut node, 1, LEADER_EPOCH, &[1]);
    write(&node, "key", Some("value")).await;
    write(&node, "key", None).await;
    assert_eq!(announced(&node, 1).await, (0, 0));
    compact(&node).await;
    compact(&node).await;
    assert_eq!(purged(&node), Purged::NOTHING, "the follower still fetches");

    node.change(|image| Arc::make_mut(image.brokers.get_mut(&NodeId(2)).unwrap()).fenced = true);
    compact(&node).await;
    assert_eq!(purged(&node), Purged { end: Offset(2), leader_epoch: Epoch(LEADER_EPOCH) });
    assert_eq!(announced(&node, 1).await, (2, 1));
    assert_eq!(announced(&node, 2).await, (0, 0));
    assert_eq!(node.fetch_from("r", 0).await.purged_end, 0, "a consumer");
    assert_eq!(announced(&node.after_crash(), 1).await, (2, 0));
}

/// Applies a response with three records from a leader that has purged `count` times. Returns the
/// log end offset.
fn copy_purged(node: &Node, count: i32) -> i64 {
    let offset = partition(node).end_offset().unwrap();
    let mut records = batch(3);
    set_base_offset_and_epoch(&mut records, offset, 4).unwrap();
    let outcome = Fetched::PurgedRecords {
        end: Offset(offset + 3),
        high_watermark: Offset(30),
        log_start: Offset::ZERO,
        purges: Purges { end: Offset(20), count },
    };
    answer(node, outcome, &records);
    partition(node).end_offset().unwrap()
}

#[tokio::test]
async fn a_follower_below_the_purges_copies_the_log_again() {
    let mut node = Node::new();
    change(&mut node, 2, 4, &[2]);
    copy_from_leader(&node, 5, 4);
    let node = node.after_stop();
    let path = |name: &str| node.directory.path().join(format!("{name}-offset-checkpoint"));
    std::fs::write(path("cleaner"), "0\n1\nr 0 5\n").unwrap();

    assert_eq!(copy_purged(&node, 1), 0);
    for name in ["cleaner", "recovery-point", "replication"] {
        let text = std::fs::read_to_string(path(name)).unwrap();
        assert!(text.contains("r 0 0\n"), "{name}: {text}");
    }
    assert_eq!([copy_purged(&node, 1), copy_purged(&node, 1)], [3, 6]);
    assert_eq!(purged(&node.after_crash()), Purged { end: Offset(20), leader_epoch: Epoch(4) });
    assert_eq!([copy_purged(&node, 2), copy_purged(&node, 2)], [0, 3]);
}
