//! Scenarios for the driver of the metadata quorum.

use kraftig_wire::encode_request_frame;
use tokio::time::sleep;

use crate::common::requests;
use crate::nodes::{Cluster, NODES, RETRY};

const APPEND: &str = r#""effect":"append""#;
const COMMIT: &str = r#""effect":"advanceHighWatermark""#;
const ELECTION: &str = r#""effect":"becameLeader""#;
const RESIGNATION: &str = r#""effect":"lostLeader""#;

scenarios! { uncommitted_metadata }

/// The leader appends a record that no other voter receives, and crashes. The others elect a leader
/// without it, so the record is truncated after the restart.
async fn uncommitted_metadata(cluster: &mut Cluster) {
    cluster.start_all().await;
    cluster.create_topic("committed", &NODES, &[]).await;
    let leader = cluster.active_controller().await;
    let others: Vec<i32> = NODES.into_iter().filter(|id| *id != leader).collect();
    // It has resigned once there are as many resignations as elections.
    let resignations = cluster.count(leader, "quorum.jsonl", ELECTION) - 1;
    let mut client = cluster.controller_client(leader).await;
    for id in &others {
        cluster.pause(*id);
    }
    let appends = cluster.count(leader, "quorum.jsonl", APPEND);
    let request = requests::create(&["uncommitted"], 1);
    client.send(&encode_request_frame(1, None, 7, &request).unwrap()).await;
    // A slow leader may notice first that it has lost its majority.
    tokio::select! {
        () = cluster.written(leader, "quorum.jsonl", APPEND, appends) => {}
        () = cluster.written(leader, "quorum.jsonl", RESIGNATION, resignations) => {}
    }
    cluster.hold().await;
    // The others must not find the record in their sockets.
    for id in NODES {
        cluster.kill(id);
    }

    let elections = |cluster: &Cluster| -> usize {
        others.iter().map(|id| cluster.count(*id, "quorum.jsonl", ELECTION)).sum()
    };
    let before = elections(cluster);
    for id in &others {
        cluster.spawn(*id);
    }
    while elections(cluster) == before {
        sleep(RETRY).await;
    }
    let commits = cluster.count(leader, "quorum.jsonl", COMMIT);
    cluster.spawn(leader);
    cluster.written(leader, "quorum.jsonl", COMMIT, commits).await;
}
