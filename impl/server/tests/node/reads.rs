//! Fetches of consumers.

use std::time::{Duration, Instant};

use kraftig_log::checkpoint::CLEAN_SHUTDOWN;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use kraftig_wire::messages::metadata_request::MetadataRequest;

use crate::client::Client;
use crate::directories::produce;
use crate::requests::create;
use crate::{BROKER, connect, fresh, start};

/// Returns the leader epoch of the first partition of the only topic.
async fn leader_epoch(client: &mut Client) -> i32 {
    let all = MetadataRequest { topics: None, ..MetadataRequest::default() };
    client.call(13, &all).await.topics[0].partitions[0].leader_epoch
}

/// With the same epoch, consumers would mistake the new records for those that they have read.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_log_is_recreated_in_a_new_epoch() {
    let (dir, mut node) = fresh(&[]).await;
    let mut client = connect(&node, BROKER).await;
    client.call(7, &create(&["t"], 1)).await;
    assert_eq!(produce(&mut client, 0).await, (ErrorCode::NONE, 0));
    let mut epochs = vec![leader_epoch(&mut client).await];
    for is_removed in [false, true] {
        node.stop().await;
        if is_removed {
            std::fs::remove_dir_all(dir.path().join("t-0")).unwrap();
        }
        node = start(dir.path(), &[]).await;
        epochs.push(leader_epoch(&mut connect(&node, BROKER).await).await);
    }
    assert!(epochs[0] == epochs[1] && epochs[1] < epochs[2], "{epochs:?}");
    node.stop().await;
}

/// A client with an older epoch immediately receives the current leader, even if another partition
/// has no records.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fenced_consumer_immediately_receives_the_leader() {
    let (dir, node) = fresh(&[]).await;
    let created = connect(&node, BROKER).await.call(7, &create(&["t"], 2)).await;
    // After an apparent crash, the leader epoch increases.
    node.stop().await;
    std::fs::remove_file(dir.path().join(CLEAN_SHUTDOWN)).unwrap();
    let node = start(dir.path(), &[]).await;
    let mut client = connect(&node, BROKER).await;
    let epoch = leader_epoch(&mut client).await;
    assert!(epoch > 0);

    let partition = |partition, current_leader_epoch| FetchPartition {
        partition,
        current_leader_epoch,
        partition_max_bytes: 1000,
        ..FetchPartition::default()
    };
    let wait = Duration::from_mins(10);
    let request = FetchRequest {
        max_wait_ms: wait.as_millis() as i32,
        min_bytes: 1,
        max_bytes: 1000,
        session_epoch: -1,
        topics: vec![FetchTopic {
            topic_id: created.topics[0].topic_id,
            partitions: vec![partition(0, epoch), partition(1, 0)],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    let asked = Instant::now();
    let response = client.call(16, &request).await;
    assert!(asked.elapsed() < wait);
    let fenced = &response.responses[0].partitions[1];
    assert_eq!(fenced.error_code, ErrorCode::FENCED_LEADER_EPOCH.0);
    assert_eq!((fenced.current_leader.leader_id, fenced.current_leader.leader_epoch), (1, epoch));
    let endpoint = &response.node_endpoints[0];
    assert_eq!(endpoint.node_id, 1);
    assert_eq!(endpoint.port, i32::from(node.address(BROKER).unwrap().port()));
    node.stop().await;
}
