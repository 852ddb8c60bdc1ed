//! The memory of replicas without records.

use kraftig_spec::partition::Fetched;

use super::replicas::{answer, change, copy_from_leader, fetch_as_replica, partition};
use super::*;
use crate::storage::{Isolation, Partition, Reader, Wanted};

/// Does what consumers, tools, metrics and housekeeping do with an idle partition.
async fn look_at(node: &Node) {
    let partition = partition(node);
    assert_eq!(node.fetch_from("r", 0).await.high_watermark, 0);
    let reader = Reader { isolation: Isolation::None, may_follow: true };
    for wanted in [Wanted::Earliest, Wanted::Latest, Wanted::MaxTimestamp, Wanted::Timestamp(0)] {
        let _ = partition.find(wanted, -1, reader);
    }
    let _ = partition.end_of_epoch(LEADER_EPOCH, -1);
    assert_eq!(partition.figures().map(|figures| figures.extent.end_offset), Some(0));
    assert!(partition.is_empty());
    partition.drop_lagging();
    partition.flush_if_due(now_ms());
    node.replicas.clean(now_ms());
}

#[test]
fn a_partition_is_small() {
    // With the counters of its `Arc` and the header of the allocator, it uses 256 bytes.
    assert!(size_of::<Partition>() <= 232, "{} bytes", size_of::<Partition>());
}

#[tokio::test]
async fn a_leader_is_compact_until_its_first_record() {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    for _ in 0..2 {
        assert_eq!(fetch_as_replica(&node, 0, -1).await.error_code, 0);
        look_at(&node).await;
    }
    assert!(partition(&node).is_small());
    node.send("r", 1, batch(1)).await;
    assert!(!partition(&node).is_small());
    assert_eq!(fetch_as_replica(&node, 1, LEADER_EPOCH).await.high_watermark, 1);
}

#[tokio::test]
async fn a_follower_is_compact_until_its_first_record() {
    let mut node = Node::new();
    change(&mut node, 2, LEADER_EPOCH, &[1, 2]);
    let zero = Offset::ZERO;
    answer(&node, Fetched::Records { end: zero, high_watermark: zero, log_start: zero }, &[]);
    partition(&node).drop_lagging();
    node.replicas.clean(now_ms());
    assert!(partition(&node).is_small());
    copy_from_leader(&node, 3, LEADER_EPOCH);
    assert!(!partition(&node).is_small());
    assert_eq!(partition(&node).offsets().map(|offsets| offsets.high_watermark), Some(3));
}
