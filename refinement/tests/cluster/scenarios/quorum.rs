//! Scenarios for the driver of the metadata quorum.

use kraftig_wire::encode_request_frame;

use crate::common::requests;
use crate::nodes::{Cluster, NODES};

scenarios! { uncommitted_metadata }

/// The leader appends a record that no other voter receives, and crashes. The others elect a leader
/// without it, so the record is truncated after the restart.
async fn uncommitted_metadata(cluster: &mut Cluster) {
    cluster.start_all().await;
    cluster.create_topic("committed", &NODES, &[]).await;
    let leader = cluster.active_controller().await;
    let others: Vec<i32> = NODES.into_iter().filter(|id| *id != leader).collect();
    let mut client = cluster.controller_client(leader).await;
    // A paused node would find the record in its socket.
    for id in &others {
        cluster.kill(*id);
    }
    let request = requests::create(&["uncommitted"], 1);
    client.send(&encode_request_frame(1, None, 7, &request).unwrap()).await;
    cluster.hold().await;
    cluster.kill(leader);

    for id in &others {
        cluster.spawn(*id);
    }
    while others.iter().all(|id| cluster.count(*id, "server.log", "Controller is active") == 0) {
        cluster.hold().await;
    }
    cluster.start(leader).await;
    for id in others {
        cluster.ready(id).await;
    }
    cluster.create_topic("later", &NODES, &[]).await;
}
