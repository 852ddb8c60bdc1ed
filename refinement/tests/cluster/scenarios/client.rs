//! Scenarios for the drivers of partitions: acknowledgements, reads, truncations and ISR changes.

use kraftig_spec::controller::record::TOPIC_RESOURCE;
use kraftig_wire::ErrorCode;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::common::requests;
use crate::nodes::{Cluster, NODES, RETRY};
use crate::records::Batch::{Idempotent, Plain, Transactional};
use crate::records::Replica;

scenarios! {
    uncommitted_records,
    restarted_replicas,
    follower_catches_up,
    divergence_below_log_start,
    replica_returns_after_reassignment,
    late_fetch_responses,
    repeated_isr_request,
    isr_request_times_out,
}

const TRACE: &str = "partitions.jsonl";
const TOPIC: &str = "records";
const FLUSHED: &str = "flushed";
/// The values of `acks`.
const ALL_REPLICAS: i16 = -1;
const LEADER: i16 = 1;
const OK: ErrorCode = ErrorCode::NONE;
/// The ids of an idempotent producer, and of producers with one transaction each.
const IDEMPOTENT: i64 = 1;
const ABORTED: i64 = 2;
const COMMITTED: i64 = 3;
const OPEN: i64 = 4;
const TRUNCATED: i64 = 5;

/// Starts the cluster. Returns the two nodes other than the active controller.
async fn start(cluster: &mut Cluster) -> [i32; 2] {
    // The scenarios write their own markers.
    cluster.set("transaction.partition.verification.enable", "false");
    cluster.start_all().await;
    let controller = cluster.active_controller().await;
    let others: Vec<i32> = NODES.into_iter().filter(|id| *id != controller).collect();
    [others[0], others[1]]
}

fn replica(cluster: &Cluster, id: i32, topic: &'static str) -> Replica {
    Replica { address: cluster.address(id), topic }
}

/// Writes and commits each kind of batch, and tries those that the leader refuses.
async fn write_committed(leader: Replica) {
    for batch in [
        Plain,
        Transactional(ABORTED),
        Idempotent(IDEMPOTENT, 0),
        Transactional(COMMITTED),
        Idempotent(IDEMPOTENT, 0),
    ] {
        assert_eq!(leader.write(batch, ALL_REPLICAS).await, OK);
    }
    assert_eq!(leader.end(ABORTED, 1, false).await, OK);
    assert_eq!(leader.end(COMMITTED, 1, true).await, OK);
    for batch in [Plain, Transactional(OPEN), Plain] {
        assert_eq!(leader.write(batch, ALL_REPLICAS).await, OK);
    }
    let gap = leader.write(Idempotent(IDEMPOTENT, 2), ALL_REPLICAS).await;
    assert_eq!(gap, ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER);
    let fenced = leader.write(Transactional(ABORTED), ALL_REPLICAS).await;
    assert_eq!(fenced, ErrorCode::INVALID_PRODUCER_EPOCH);
    assert_eq!(leader.end(OPEN, 0, true).await, ErrorCode::INVALID_PRODUCER_EPOCH);
}

/// Writes the batch `number` of the idempotent producer, its duplicate, the marker of a transaction
/// and further batches to a leader that cannot commit them. Returns the pending writes.
async fn write_uncommitted(
    leader: Replica,
    number: i32,
    aborted: i64,
) -> [JoinHandle<ErrorCode>; 2] {
    assert_eq!(leader.write(Idempotent(IDEMPOTENT, number), LEADER).await, OK);
    for batch in [Idempotent(IDEMPOTENT, number), Plain] {
        assert_eq!(leader.write_impatiently(batch).await, ErrorCode::REQUEST_TIMED_OUT);
    }
    let marker = leader.pending(leader.end(aborted, 1, false)).await;
    let batch = leader.pending(leader.write(Plain, ALL_REPLICAS)).await;
    leader.read_all().await;
    [marker, batch]
}

/// A leader appends records and markers while its follower is paused, in two leader epochs. Then
/// the follower is elected, and the former leader truncates them.
async fn uncommitted_records(cluster: &mut Cluster) {
    let [one, other] = start(cluster).await;
    cluster.create_topic(TOPIC, &[one, other], &[]).await;
    let (first, second) = (replica(cluster, one, TOPIC), replica(cluster, other, TOPIC));
    write_committed(first).await;
    assert_eq!(second.write(Plain, LEADER).await, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    first.read_all().await;
    second.read_all().await;

    // The follower may still receive the first of these records, for its pending fetch.
    cluster.pause(other);
    let mut pending = Vec::from(write_uncommitted(first, 1, OPEN).await);
    cluster.elect(TOPIC, other).await;
    first.read_all().await;

    // The new leader does not know how much was committed. Nothing of its epoch is replicated.
    cluster.elect(TOPIC, one).await;
    first.read_all().await;
    assert_eq!(first.write(Transactional(TRUNCATED), LEADER).await, OK);
    pending.extend(write_uncommitted(first, 2, TRUNCATED).await);
    let end = first.log_end().await;
    cluster.elect(TOPIC, other).await;
    cluster.resume(other);
    cluster.partition(TOPIC, |partition| partition.leader_id == other).await;

    // Other records are committed at the offsets of the pending writes.
    assert_eq!(second.write(Idempotent(IDEMPOTENT, 1), ALL_REPLICAS).await, OK);
    assert_eq!(second.end(OPEN, 1, false).await, OK);
    while second.log_end().await <= end + 2 {
        assert_eq!(second.write(Plain, ALL_REPLICAS).await, OK);
    }
    for write in pending {
        assert_eq!(write.await.unwrap(), ErrorCode::NOT_LEADER_OR_FOLLOWER);
    }
    // One is a duplicate, and the other was truncated.
    cluster.elect(TOPIC, one).await;
    for number in [1, 2] {
        assert_eq!(first.write(Idempotent(IDEMPOTENT, number), ALL_REPLICAS).await, OK);
    }
    first.read_all().await;
}

/// A follower is stopped, falls behind the start of its leader's log, and joins the ISR again. Then
/// the leader crashes, and restores its producers from the log.
async fn restarted_replicas(cluster: &mut Cluster) {
    let [one, other] = start(cluster).await;
    cluster.create_topic(TOPIC, &[one, other], &[("min.insync.replicas", "2")]).await;
    cluster.create_topic(FLUSHED, &[one, other], &[("flush.messages", "1")]).await;
    let (leader, flushing) = (replica(cluster, one, TOPIC), replica(cluster, one, FLUSHED));
    for acks in [LEADER, ALL_REPLICAS] {
        assert_eq!(flushing.write(Plain, acks).await, OK);
    }
    write_committed(leader).await;

    cluster.stop(other).await;
    for topic in [TOPIC, FLUSHED] {
        cluster.partition(topic, |partition| partition.isr_nodes == [one]).await;
    }
    assert_eq!(leader.write_impatiently(Plain).await, ErrorCode::NOT_ENOUGH_REPLICAS);
    assert_eq!(leader.end(OPEN, 1, true).await, ErrorCode::NOT_ENOUGH_REPLICAS);
    assert_eq!(leader.write(Plain, LEADER).await, OK);
    leader.read_all().await;
    set_min_isr(cluster, TOPIC, 1).await;
    while leader.write(Plain, ALL_REPLICAS).await != OK {
        sleep(RETRY).await;
    }
    assert_eq!(flushing.write(Plain, ALL_REPLICAS).await, OK);
    delete_records(cluster, one, FLUSHED).await;
    flushing.read_all().await;

    cluster.start(other).await;
    cluster.in_sync(TOPIC).await;
    cluster.in_sync(FLUSHED).await;
    replica(cluster, other, TOPIC).read_all().await;

    cluster.kill(one);
    cluster.leader(TOPIC).await;
    cluster.start(one).await;
    cluster.in_sync(TOPIC).await;
    cluster.elect(TOPIC, one).await;
    assert_eq!(leader.write(Idempotent(IDEMPOTENT, 0), ALL_REPLICAS).await, OK);
    assert_eq!(leader.end(OPEN, 1, true).await, OK);
    leader.read_all().await;
}

async fn set_min_isr(cluster: &Cluster, topic: &str, replicas: usize) {
    cluster.configure((TOPIC_RESOURCE, topic), "min.insync.replicas", &replicas.to_string()).await;
}

/// Deletes all committed records. The leader does not wait for its stopped follower.
async fn delete_records(cluster: &Cluster, leader: i32, topic: &str) {
    cluster.client(leader).await.call(2, &requests::delete_records(topic, 0, -1, 0)).await;
}

/// A follower receives all batches and markers in one response. Then it serves consumers, and leads
/// with the producers that it has found in them.
async fn follower_catches_up(cluster: &mut Cluster) {
    let [one, other] = start(cluster).await;
    cluster.create_topic(TOPIC, &[one, other], &[]).await;
    cluster.stop(other).await;
    cluster.partition(TOPIC, |partition| partition.isr_nodes == [one]).await;
    write_committed(replica(cluster, one, TOPIC)).await;

    cluster.start(other).await;
    cluster.in_sync(TOPIC).await;
    let successor = replica(cluster, other, TOPIC);
    successor.read_all().await;
    cluster.elect(TOPIC, other).await;
    // The first is a duplicate.
    for number in [0, 1] {
        assert_eq!(successor.write(Idempotent(IDEMPOTENT, number), ALL_REPLICAS).await, OK);
    }
    assert_eq!(successor.end(OPEN, 1, false).await, OK);
    successor.read_all().await;
    successor.write_while_idle().await;
}

/// A former leader has uncommitted records. Its successor has written and deleted others at their
/// offsets, so the logs cannot be compared.
async fn divergence_below_log_start(cluster: &mut Cluster) {
    let [one, other] = start(cluster).await;
    cluster.create_topic(TOPIC, &[one, other], &[]).await;
    let (first, second) = (replica(cluster, one, TOPIC), replica(cluster, other, TOPIC));
    assert_eq!(first.write(Plain, ALL_REPLICAS).await, OK);
    // The follower may still receive the first of these records, for its pending fetch.
    cluster.pause(other);
    for _ in 0..3 {
        assert_eq!(first.write(Plain, LEADER).await, OK);
    }
    let end = first.log_end().await;
    cluster.elect(TOPIC, other).await;
    cluster.kill(one);
    cluster.resume(other);
    cluster.partition(TOPIC, |partition| partition.isr_nodes == [other]).await;
    while second.log_end().await < end {
        assert_eq!(second.write(Plain, ALL_REPLICAS).await, OK);
    }
    delete_records(cluster, other, TOPIC).await;
    assert_eq!(second.write(Plain, ALL_REPLICAS).await, OK);

    cluster.start(one).await;
    cluster.in_sync(TOPIC).await;
    first.read_all().await;
}

/// A stopped broker loses a replica, so that its next start sets the log aside. Then it receives
/// the replica again.
async fn replica_returns_after_reassignment(cluster: &mut Cluster) {
    let [one, other] = start(cluster).await;
    cluster.create_topic(TOPIC, &[one, other], &[]).await;
    assert_eq!(replica(cluster, one, TOPIC).write(Plain, ALL_REPLICAS).await, OK);
    cluster.stop(other).await;
    cluster.reassign(TOPIC, &[one]).await;
    cluster.start(other).await;
    cluster.reassign(TOPIC, &[one, other]).await;
    replica(cluster, other, TOPIC).read_all().await;
}

/// A deposed leader serves a fetch of its epoch. When the response arrives, its receiver leads the
/// partition, or follows another leader.
async fn late_fetch_responses(cluster: &mut Cluster) {
    cluster.keep_controller();
    // A fetch waits until there are records.
    cluster.set("replica.fetch.wait.max.ms", "25000");
    let [deposed, follower] = start(cluster).await;
    let controller = cluster.active_controller().await;
    // A follower abandons its fetch unless one of the partitions keeps its leader.
    let topics = ["kept", "led", "followed"];
    for topic in topics {
        cluster.create_topic(topic, &[deposed, follower, controller], &[]).await;
    }
    // Each write ends the waiting fetches, until they have all partitions.
    let writes =
        topics.map(|it| tokio::spawn(replica(cluster, deposed, it).write(Plain, ALL_REPLICAS)));
    while !writes.iter().all(JoinHandle::is_finished) {
        for topic in topics {
            assert_eq!(replica(cluster, deposed, topic).write(Plain, LEADER).await, OK);
        }
        sleep(RETRY).await;
    }

    let response = format!(r#""fetchReceived":{{"leader":{deposed},"#);
    for (topic, successor) in [("led", follower), ("followed", controller)] {
        // Afterwards the follower has the records and high watermarks of the other partitions.
        let former = replica(cluster, deposed, topic);
        for _ in 0..3 {
            assert_eq!(former.write(Plain, ALL_REPLICAS).await, OK);
        }
        // Its pending fetch of metadata ends with the reassignment that precedes the election.
        cluster.pause(deposed);
        cluster.elect(topic, successor).await;
        cluster.pause(controller);
        let responses = cluster.count(follower, TRACE, &response);
        cluster.resume(deposed);
        former.write(Plain, LEADER).await;
        cluster.written(follower, TRACE, &response, responses).await;

        cluster.resume(controller);
        cluster.partition(topic, |partition| partition.leader_id == successor).await;
        assert_eq!(replica(cluster, successor, topic).write(Plain, ALL_REPLICAS).await, OK);
    }
}

/// The active controller is paused, and so lags as a follower. The leader requests its removal from
/// the ISR from this very controller, and repeats the request to the next one.
async fn repeated_isr_request(cluster: &mut Cluster) {
    // The first request is sent long before the quorum notices that its leader is paused.
    cluster.set("replica.lag.time.max.ms", "300");
    cluster.set("replica.fetch.wait.max.ms", "50");
    cluster.set("controller.quorum.fetch.timeout.ms", "3000");
    let [one, other] = start(cluster).await;
    let controller = cluster.active_controller().await;
    cluster.create_topic(TOPIC, &[one, other, controller], &[]).await;
    // The first change opens the leader's connection to the controller.
    for paused in [other, controller] {
        cluster.pause(paused);
        assert_eq!(replica(cluster, one, TOPIC).write(Plain, ALL_REPLICAS).await, OK);
        cluster.resume(paused);
        cluster.client(one).await.partition(TOPIC, |it| it.isr_nodes.len() == NODES.len()).await;
    }
}

/// As in [`repeated_isr_request`], but the paused controller stays active, so that the request
/// times out. The controller receives it afterwards.
async fn isr_request_times_out(cluster: &mut Cluster) {
    const FAILURE: &str = r#"{"altered":{"Err":"#;
    cluster.keep_controller();
    cluster.set("replica.lag.time.max.ms", "300");
    cluster.set("replica.fetch.wait.max.ms", "50");
    cluster.set("request.timeout.ms", "1000");
    let [one, other] = start(cluster).await;
    let controller = cluster.active_controller().await;
    cluster.create_topic(TOPIC, &[one, other, controller], &[]).await;
    let leader = replica(cluster, one, TOPIC);
    // The first change opens the leader's connection to the controller.
    cluster.pause(other);
    assert_eq!(leader.write(Plain, ALL_REPLICAS).await, OK);
    cluster.resume(other);

    let mut has_failed = false;
    while !has_failed {
        cluster.in_sync(TOPIC).await;
        cluster.pause(controller);
        let failures = cluster.count(one, TRACE, FAILURE);
        // On a slow machine, the controller may have left the ISR before it was paused.
        has_failed = tokio::select! {
            () = cluster.written(one, TRACE, FAILURE, failures) => true,
            _ = leader.write(Plain, ALL_REPLICAS) => false,
        };
        cluster.resume(controller);
    }
    assert_eq!(leader.write(Plain, ALL_REPLICAS).await, OK);
}
