//! A broker starts in a second history of metadata, and then in the first one again.

use std::path::PathBuf;

use super::*;

/// Returns a node that has started in a history in which `t` is another topic, and the first image.
async fn in_a_second_history() -> (Node, Image) {
    let node = Node::new();
    node.produce("t", batch(3)).await;
    leave_history(node)
}

fn leave_history(mut node: Node) -> (Node, Image) {
    let first = node.image.clone();
    remove(&mut node.image, "t");
    put(&mut node.image, topic("t", 9, 1));
    (node.after_stop(), first)
}

fn strays(node: &Node) -> Vec<PathBuf> {
    let all = std::fs::read_dir(node.directory.path()).unwrap().map(|it| it.unwrap().path());
    all.filter(|path| path.to_string_lossy().ends_with("-stray")).collect()
}

#[tokio::test]
async fn a_stray_that_the_cluster_relies_on_is_taken_back() {
    let (mut node, first) = in_a_second_history().await;
    node.config("t", &[("internal.segment.bytes", "200"), ("retention.ms", "1000")]);
    for age in [5000, 0] {
        node.produce("t", batch_at(2, now_ms() - age)).await;
    }
    // The log start in the checkpoint belongs to the other topic.
    node.replicas.find(TopicRef::Name("t"), 0).unwrap().clean(now_ms(), i64::MIN);
    node.image = first;
    let node = node.after_stop();
    assert_eq!(found(&node.fetch_from("t", 0).await), [(0, LEADER_EPOCH, 3)]);
    assert_eq!(strays(&node).len(), 1, "the replica of the second history");
    assert_eq!(found(&node.after_crash().fetch_from("t", 0).await), [(0, LEADER_EPOCH, 3)]);
}

#[tokio::test]
async fn two_strays_of_a_replica_keep_it_offline() {
    let (mut node, first) = in_a_second_history().await;
    let other = node.directory.path().join(format!("t-0.{}-stray", "a".repeat(32)));
    let stray = strays(&node).remove(0);
    std::fs::create_dir(&other).unwrap();
    copy(&stray, &other);
    node.image = first;
    let node = node.after_stop();
    assert_eq!(outcome(&node.produce("t", batch(1)).await).0, ErrorCode::KAFKA_STORAGE_ERROR.0);
    assert_eq!(strays(&node).len(), 2);
}

#[tokio::test]
async fn a_stray_keeps_its_log_start_and_the_records_after_a_damaged_one() {
    let node = Node::new();
    for _ in 0..3 {
        node.produce("t", batch(3)).await;
    }
    assert_eq!(node.delete(3).await, (0, 3));
    let (mut node, first) = leave_history(node);
    let segment = strays(&node).remove(0).join("00000000000000000000.log");
    let mut bytes = std::fs::read(&segment).unwrap();
    let in_first_batch = bytes.len() / 3 - 1;
    bytes[in_first_batch] ^= 1;
    std::fs::write(segment, bytes).unwrap();
    node.image = first;
    let node = node.after_stop();
    for node in [node.after_crash(), node] {
        let offsets = node.replicas.find(TopicRef::Name("t"), 0).unwrap().offsets().unwrap();
        assert_eq!((offsets.start, offsets.high_watermark), (3, 9));
    }
}

#[tokio::test]
async fn a_stray_is_given_up_when_another_replica_takes_its_place() {
    let (mut node, first) = in_a_second_history().await;
    let stray = strays(&node).remove(0);
    // As after a reassignment, the broker gets the replica back while it runs.
    let mut replicated = topic("t", 1, 1);
    Arc::make_mut(replicated.partitions.get_mut(&0).unwrap()).replicas.push(NodeId(9));
    node.change(|image| {
        remove(image, "t");
        put(image, replicated);
    });
    node.replicas.close();
    kraftig_log::disk::remove_dir(&node.directory.path().join("t-0")).unwrap();
    node.image = first;
    let node = node.after_crash();
    assert_eq!(node.fetch_from("t", 0).await.high_watermark, 0);
    assert!(stray.exists());
}

#[tokio::test]
async fn a_needed_stray_keeps_its_partition_offline_while_a_log_directory_is() {
    let (mut node, first) = in_a_second_history().await;
    node.replicas.close();
    let path = node.directory.path();
    let online = LogDir { path: path.into(), id: Some(DirectoryId(Uuid([7; 16]))), clean: true };
    let offline = LogDir { path: path.join("offline"), id: None, clean: false };
    node.replicas = open_all(node.metadata.clone(), &[online, offline]);
    node.replicas.apply(&Image::default(), &first);
    assert_eq!(outcome(&node.produce("t", batch(1)).await).0, ErrorCode::KAFKA_STORAGE_ERROR.0);
    node.image = first;
    assert_eq!(found(&node.after_stop().fetch_from("t", 0).await), [(0, LEADER_EPOCH, 3)]);
}
