//! Brokers that start, stop and fail.

use std::fs;

use kraftig_wire::ErrorCode;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::unregister_broker_request::UnregisterBrokerRequest;
use tokio::time::sleep;

use crate::common::client::Client;
use crate::nodes::{Cluster, NODES, RETRY};

scenarios! { restarts, failures }

const TRACE: &str = "partitions.jsonl";

/// A leader of a partition stops cleanly, crashes, and is stopped during its start.
async fn restarts(cluster: &mut Cluster) {
    cluster.start_all().await;
    cluster.create_topic("t", &NODES, &[]).await;
    cluster.client(1).await.produce("t", 0, b"flushed at the stop").await;
    let periodic = r#""event":{"timeout":"heartbeatInterval"}"#;
    cluster.written(1, TRACE, periodic, 0).await;

    // A leader serves until all brokers know its successor. The paused one does not. A new
    // active controller may allow it to stop earlier.
    let elections = cluster.count(1, TRACE, "controllerChanged");
    let paused = if cluster.active_controller().await == 2 { 3 } else { 2 };
    cluster.pause(paused);
    cluster.terminate(1);
    cluster.written(1, TRACE, "stopFetching", 0).await;
    cluster.hold().await;
    let has_served = Client::try_connect(cluster.address(1)).await.is_some();
    let has_new_controller = cluster.count(1, TRACE, "controllerChanged") > elections;
    cluster.resume(paused);
    cluster.ended(1).await;

    // The request waits at the listener, from before the registration on.
    cluster.pause(2);
    cluster.pause(3);
    spawn_until_registering(cluster, 1).await;
    let mut client = cluster.client(1).await;
    let request = MetadataRequest::default();
    let resume = async {
        cluster.resume(2);
        cluster.resume(3);
    };
    tokio::join!(client.try_call(12, &request), resume);
    cluster.ready(1).await;

    // The next process may be refused as a duplicate, and claims no clean shutdown.
    cluster.kill(1);
    cluster.set("controlled.shutdown.enable", "false");
    cluster.start(1).await;
    cluster.stop(1).await;

    // Without a registration, a process stores the epoch of its predecessor again.
    cluster.kill(2);
    cluster.kill(3);
    spawn_until_registering(cluster, 1).await;
    cluster.terminate(1);
    cluster.ended(1).await;
    cluster.set("initial.broker.registration.timeout.ms", "100");
    cluster.spawn(1);
    assert!(!cluster.ended(1).await.success());

    assert!(
        has_served || has_new_controller,
        "the listener was closed during the controlled shutdown"
    );
    assert_eq!(cluster.count(1, TRACE, "controlledShutdownComplete"), 1);
    assert_eq!(cluster.count(1, TRACE, "writeCleanShutdown"), 4);
}

/// A log directory fails, a running broker is fenced, and controlled shutdowns fail.
async fn failures(cluster: &mut Cluster) {
    cluster.set("broker.session.timeout.ms", "1500");
    cluster.spawn(1);
    cluster.spawn(2);
    // A new partition is placed in the first of two empty directories.
    let (failing, other) = (cluster.file(3, "failing"), cluster.log_dir(3));
    fs::create_dir(&failing).unwrap();
    crate::common::format_as(&failing, 3);
    cluster.set("log.dirs", &format!("{},{}", failing.display(), other.display()));
    cluster.set("metadata.log.dir", &other.display().to_string());
    cluster.set("replica.high.watermark.checkpoint.interval.ms", "50");
    cluster.start(3).await;
    cluster.ready(1).await;
    cluster.ready(2).await;

    cluster.create_topic("t", &[3], &[]).await;
    let mut client = cluster.client(3).await;
    while client.produce("t", 0, b"before").await.0 != ErrorCode::NONE.0 {
        sleep(RETRY).await;
    }
    fs::rename(&failing, cluster.file(3, "unmounted")).unwrap();
    while cluster.count(3, "server.log", "is offline") == 0 {
        client.produce("t", 0, b"after").await;
        sleep(RETRY).await;
    }
    cluster.partition("t", |partition| partition.leader_id == -1).await;

    let (first, last) = if cluster.active_controller().await == 1 { (2, 1) } else { (1, 2) };
    cluster.pause(first);
    until_listed(&mut client, first, false).await;
    cluster.resume(first);
    until_listed(&mut client, first, true).await;

    // The controller refuses the heartbeats of the first broker. The last has no controller.
    while cluster.count(first, "server.log", "heartbeat is not taken: the controller responded")
        == 0
    {
        client.call(0, &UnregisterBrokerRequest { broker_id: first }).await;
        sleep(RETRY).await;
    }
    for id in [first, 3, last] {
        cluster.stop(id).await;
    }
    assert_eq!(cluster.count(first, TRACE, "controlledShutdownFailed"), 1);
}

/// Starts a node, and waits until its listeners are bound and it has sent its registration.
async fn spawn_until_registering(cluster: &mut Cluster, id: i32) {
    let before = cluster.count(id, TRACE, "registrationSent");
    cluster.spawn(id);
    cluster.written(id, TRACE, "registrationSent", before).await;
}

/// Waits until clients see a broker, or until they do not.
async fn until_listed(client: &mut Client, id: i32, is_listed: bool) {
    loop {
        let brokers = client.call(12, &MetadataRequest::default()).await.brokers;
        if brokers.iter().any(|broker| broker.node_id == id) == is_listed {
            return;
        }
        sleep(RETRY).await;
    }
}
