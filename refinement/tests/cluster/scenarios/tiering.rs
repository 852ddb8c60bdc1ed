//! A scenario for tiered storage, with a directory as the store.

use kraftig_spec::controller::record::TOPIC_RESOURCE;
use kraftig_spec::tiering::METADATA_TOPIC;
use kraftig_wire::ErrorCode;
use tokio::time::sleep;

use crate::common::requests;
use crate::nodes::{Cluster, NODES, RETRY};
use crate::records::Batch::{Plain, Transactional};
use crate::records::Replica;

scenarios! {
    tiered_records,
}

const TRACE: &str = "partitions.jsonl";
const TOPIC: &str = "records";
/// The value of `acks`.
const ALL_REPLICAS: i16 = -1;
const OK: ErrorCode = ErrorCode::NONE;
const PRODUCER: i64 = 7;

/// A follower is stopped while records leave the leader's disk, and continues behind them. It then
/// leads while a request, retention and the end of tiering raise the log start offset.
async fn tiered_records(cluster: &mut Cluster) {
    let store = cluster.file(NODES[0], "store");
    std::fs::create_dir(&store).unwrap();
    cluster.set("kraftig.remote.storage.url", &format!("file://{}", store.display()));
    cluster.set("rlmm.config.remote.log.metadata.topic.num.partitions", "1");
    cluster.set("remote.log.manager.task.interval.ms", "20");
    cluster.set("replica.fetch.wait.max.ms", "50");
    cluster.set("transaction.partition.verification.enable", "false");
    cluster.start_all().await;
    let controller = cluster.active_controller().await;
    let others: Vec<i32> = NODES.into_iter().filter(|id| *id != controller).collect();
    let (one, other) = (others[0], others[1]);
    let configs = [
        ("remote.storage.enable", "true"),
        ("remote.log.delete.on.disable", "true"),
        ("local.retention.bytes", "1"),
        // One batch or marker.
        ("internal.segment.bytes", "150"),
    ];
    cluster.create_topic(TOPIC, &[one, other], &configs).await;
    cluster.in_sync(METADATA_TOPIC).await;

    cluster.stop(other).await;
    cluster.partition(TOPIC, |partition| partition.isr_nodes == [one]).await;
    let leader = Replica { address: cluster.address(one), topic: TOPIC };
    for batch in [Plain, Transactional(PRODUCER), Plain] {
        assert_eq!(leader.write(batch, ALL_REPLICAS).await, OK);
    }
    cluster.written(one, TRACE, r#"{"localStart":2}"#, 0).await;
    cluster.hold().await;
    // Only the marker remains on the disk.
    assert_eq!(leader.end(PRODUCER, 1, false).await, OK);
    cluster.written(one, TRACE, r#"{"localStart":6}"#, 0).await;
    read_remote(cluster, one, 2).await;

    cluster.start(other).await;
    cluster.in_sync(TOPIC).await;
    assert!(cluster.count(other, TRACE, r#"{"bootstrap":"#) > 0, "the follower has no bootstrap");
    cluster.elect(TOPIC, other).await;
    read_remote(cluster, other, 0).await;

    // The follower is in sync, and does not receive the new log start offset.
    cluster.pause(one);
    cluster.client(other).await.call(2, &requests::delete_records(TOPIC, 0, 2, 0)).await;
    cluster.hold().await;
    cluster.resume(one);
    cluster.configure((TOPIC_RESOURCE, TOPIC), "retention.bytes", "150").await;
    cluster.written(other, TRACE, r#"{"totalRetention":"#, 0).await;
    cluster.written(other, TRACE, r#"{"unneeded":"#, 0).await;

    cluster.configure((TOPIC_RESOURCE, TOPIC), "remote.storage.enable", "false").await;
    cluster.written(other, TRACE, r#"{"untiered":6}"#, 0).await;
}

/// Fetches with `read_committed` until the node returns records. The replay checks the response.
async fn read_remote(cluster: &Cluster, id: i32, offset: i64) {
    let mut request = requests::fetch(TOPIC, 0, offset);
    request.isolation_level = 1;
    let mut client = cluster.client(id).await;
    loop {
        let response = client.call(12, &request).await;
        if response.responses[0].partitions[0].records.as_ref().is_some_and(|it| !it.is_empty()) {
            return;
        }
        sleep(RETRY).await;
    }
}
