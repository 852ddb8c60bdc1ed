//! Partitions with several replicas: leaders that wait for followers, and followers that copy the
//! leader's log.

use std::future::poll_fn;
use std::task::Poll;

use kraftig_spec::partition::{EpochEnd, FetchAnswer, Fetched};
use kraftig_spec::types::Epoch;
use kraftig_wire::messages::fetch_request::ReplicaState;

use super::*;
use crate::broker::health::Followers;
use crate::storage::{
    BlockedDisks, FetchPosition, Isolation, Next, Partition, Reader, Taken, Wanted,
};

/// Sets the leader and the ISR of a partition with two replicas.
pub(super) fn change(node: &mut Node, leader: i32, leader_epoch: i32, isr: &[i32]) {
    change_topic(node, topic("r", 9, 1), leader, leader_epoch, isr);
}

fn change_topic(
    node: &mut Node,
    topic: controller::Topic,
    leader: i32,
    leader_epoch: i32,
    isr: &[i32],
) {
    node.change(|image| put(image, replicated(topic, leader, leader_epoch, isr)));
}

fn replicated(
    mut topic: controller::Topic,
    leader: i32,
    leader_epoch: i32,
    isr: &[i32],
) -> controller::Topic {
    let partition = controller::Partition {
        replicas: vec![NODE, NodeId(2)],
        directories: Vec::new(),
        isr: isr.iter().copied().map(NodeId).collect(),
        leader: Some(NodeId(leader)),
        leader_epoch,
        partition_epoch: leader_epoch,
        ..controller::Partition::clone(&topic.partitions[&0])
    };
    topic.partitions.insert(0, Arc::new(partition));
    topic
}

pub(super) fn partition(node: &Node) -> Arc<Partition> {
    node.replicas.find(TopicRef::Name("r"), 0).unwrap()
}

/// Returns a fetch of replica 2, which has all records below `offset`.
fn replica_request(offset: i64, last_epoch: i32) -> FetchRequest {
    let mut fetch = request("r", &[(0, offset, i32::MAX)]);
    fetch.replica_state = ReplicaState { replica_id: 2, replica_epoch: 5 };
    let topic = &mut fetch.topics[0];
    (topic.topic, topic.topic_id) = ("".into(), Uuid([9; 16]));
    topic.partitions[0].current_leader_epoch = LEADER_EPOCH;
    topic.partitions[0].last_fetched_epoch = last_epoch;
    topic.partitions[0].log_start_offset = 0;
    fetch
}

pub(super) async fn fetch_as_replica(node: &Node, offset: i64, last_epoch: i32) -> PartitionData {
    let fetch = replica_request(offset, last_epoch);
    let mut answer =
        fetch::handle(&node.replicas, &node.sessions, node.leaders(), 17, fetch, |_, _| None).await;
    let mut data = answer.response.responses.remove(0).partitions.remove(0);
    data.records = data.records.filter(|records| !records.is_empty());
    data
}

#[tokio::test]
async fn records_are_acknowledged_when_the_isr_has_them() {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    let mut produced = pin!(node.produce("r", batch(3)));
    assert!(is_pending(&mut produced).await);
    assert!(found(&node.fetch_from("r", 0).await).is_empty(), "consumers see what is committed");

    let data = fetch_as_replica(&node, 0, -1).await;
    assert_eq!((found(&data), data.high_watermark), (vec![(0, LEADER_EPOCH, 3)], 0));
    assert!(is_pending(&mut produced).await, "it may not have got them");
    let data = fetch_as_replica(&node, 3, LEADER_EPOCH).await;
    assert_eq!((data.error_code, data.records, data.high_watermark), (0, None, 3));
    assert_eq!(outcome(&soon(produced).await), (0, 0, 0));
    assert_eq!(found(&node.fetch_from("r", 0).await).len(), 1);
}

/// The other follower advances the high watermark, before or after the delayed check of the first.
#[tokio::test]
async fn a_waiting_follower_receives_a_new_high_watermark() {
    for delay in [Duration::ZERO, Duration::from_millis(30)] {
        let mut node = Node::new();
        let mut topic = topic("r", 9, 1);
        let replicated = Arc::make_mut(topic.partitions.get_mut(&0).unwrap());
        replicated.replicas = [1, 2, 3].map(NodeId).to_vec();
        (replicated.isr, replicated.directories) = (replicated.replicas.clone(), Vec::new());
        node.change(|image| put(image, topic));
        // Otherwise the fetch would wait only briefly.
        while node.replicas.has_recent_leaderships() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        node.send("r", 1, batch(3)).await;
        let send = async |request| {
            let (replicas, sessions) = (&node.replicas, &node.sessions);
            fetch::handle(replicas, sessions, node.leaders(), 17, request, |_, _| None)
                .await
                .response
        };
        // Its first fetch reports a log start offset, which wakes all sessions.
        let third = || ReplicaState { replica_id: 3, replica_epoch: 5 };
        send(FetchRequest { replica_state: third(), ..replica_request(0, -1) }).await;
        let first = FetchRequest { session_epoch: 0, ..replica_request(0, -1) };
        let session_id = send(first).await.session_id;
        let at_end = replica_request(3, LEADER_EPOCH);
        let next =
            FetchRequest { session_id, session_epoch: 1, max_wait_ms: i32::MAX, ..at_end.clone() };
        let mut waiting = pin!(send(next));
        assert!(tokio::time::timeout(delay, &mut waiting).await.is_err());
        send(FetchRequest { replica_state: third(), ..at_end }).await;
        assert_eq!(soon(waiting).await.responses[0].partitions[0].high_watermark, 3);
    }
}

#[tokio::test]
async fn pending_commits_fail_when_the_leader_changes() {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    let commit = partition(&node);
    let answer = node.send("r", 1, batch(1)).await;
    assert!(matches!(answer, Answer::Response(_)), "acks=1 does not wait for followers");
    let commit = commit.commit_of_all().unwrap().expect("it is not committed");
    change(&mut node, 2, LEADER_EPOCH + 1, &[1, 2]);
    assert_eq!(soon(commit).await, Ok(Err(ErrorCode::NOT_LEADER_OR_FOLLOWER)));
}

#[tokio::test]
async fn records_are_refused_without_enough_in_sync_replicas() {
    let mut node = Node::new();
    node.config("r", &[("min.insync.replicas", "2")]);
    change(&mut node, 1, LEADER_EPOCH, &[1]);
    assert_eq!(outcome(&node.produce("r", batch(1)).await).0, ErrorCode::NOT_ENOUGH_REPLICAS.0);
    let Answer::Response(taken) = node.send("r", 1, batch(1)).await else { panic!() };
    assert_eq!(taken.responses[0].partition_responses[0].error_code, 0);
    assert_eq!(node.fetch_from("r", 0).await.high_watermark, 0, "nothing is committed");
}

#[tokio::test]
async fn a_diverging_follower_receives_the_common_end() {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1]);
    node.produce("r", batch(3)).await;
    let data = fetch_as_replica(&node, 4, LEADER_EPOCH - 1).await;
    let agreed = (data.diverging_epoch.epoch, data.diverging_epoch.end_offset);
    assert_eq!((data.error_code, agreed), (0, (LEADER_EPOCH - 1, 0)));
}

#[tokio::test]
async fn a_partition_that_appears_during_a_fetch_is_checked_for_divergence() {
    let mut node = Node::new();
    change_topic(&mut node, topic("idle", 8, 1), 1, LEADER_EPOCH, &[1]);
    let mut request = FetchRequest { max_wait_ms: 60_000, ..replica_request(1, LEADER_EPOCH - 1) };
    let idle = replica_request(0, -1).topics.remove(0);
    request.topics.push(FetchTopic { topic_id: Uuid([8; 16]), ..idle });
    let (replicas, metadata) = (node.replicas.clone(), node.metadata.clone());
    let (sessions, leaders) =
        (FetchSessions::new(0), Leaders { metadata: &metadata, listener: "PLAINTEXT" });
    // Otherwise the fetch would wait only briefly.
    while replicas.has_recent_leaderships() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let mut fetch = pin!(fetch::handle(&replicas, &sessions, leaders, 17, request, |_, _| None));
    assert!(is_pending(&mut fetch).await);
    change(&mut node, 1, LEADER_EPOCH, &[1]);
    node.produce("r", batch(3)).await;
    let data = &soon(fetch).await.response.responses[0].partitions[0];
    assert_eq!(
        (data.diverging_epoch.epoch, data.diverging_epoch.end_offset),
        (LEADER_EPOCH - 1, 0)
    );
}

pub(super) fn next(node: &Node) -> FetchPosition {
    match partition(node).next_fetch(NodeId(2)) {
        Next::Fetch { position, .. } => position,
        other => panic!("{other:?}"),
    }
}

/// Appends records from the leader in this epoch, with a high watermark beyond the log end offset.
pub(super) fn copy_from_leader(node: &Node, count: usize, epoch: i32) {
    let ask = next(node);
    let mut records = batch(count);
    set_base_offset_and_epoch(&mut records, ask.offset, epoch).unwrap();
    let outcome = Fetched::Records {
        end: Offset(ask.offset + count as i64),
        high_watermark: Offset(1000),
        log_start: Offset::ZERO,
    };
    answer(node, outcome, &records);
}

pub(super) fn answer(node: &Node, outcome: Fetched, records: &[u8]) -> Taken {
    let ask = next(node);
    let (leader_epoch, offset) = (Epoch(ask.leader_epoch), Offset(ask.offset));
    let answer = FetchAnswer { leader_epoch, offset, outcome };
    partition(node).take_answer(answer, records).unwrap()
}

#[tokio::test]
async fn a_follower_copies_its_leader() {
    let mut node = Node::new();
    change(&mut node, 2, 4, &[1, 2]);
    assert_eq!(
        next(&node),
        FetchPosition { leader_epoch: 4, offset: 0, last_epoch: -1, log_start: 0 }
    );
    copy_from_leader(&node, 2, 3);
    copy_from_leader(&node, 3, 4);
    assert_eq!(
        next(&node),
        FetchPosition { leader_epoch: 4, offset: 5, last_epoch: 4, log_start: 0 }
    );
    assert_eq!(partition(&node).offsets().unwrap().high_watermark, 5);
    assert_eq!(found(&node.fetch_from("r", 0).await).len(), 2, "consumers may read here");
    assert_eq!(node.produce("r", batch(1)).await.error_code, ErrorCode::NOT_LEADER_OR_FOLLOWER.0);

    change(&mut node, 2, 6, &[1, 2]);
    answer(&node, Fetched::Diverging(EpochEnd { epoch: Epoch(3), end: Offset(9) }), &[]);
    assert_eq!(
        next(&node),
        FetchPosition { leader_epoch: 6, offset: 2, last_epoch: 3, log_start: 0 }
    );
    answer(&node, Fetched::OutOfRange { start: Offset(20), end: Offset(30) }, &[]);
    assert!(node.replicas.persist_starts(&[partition(&node)]).await);
    assert_eq!(
        next(&node),
        FetchPosition { leader_epoch: 6, offset: 20, last_epoch: -1, log_start: 20 }
    );

    // It becomes the leader with its own records, and the checkpoint preserves the high watermark.
    copy_from_leader(&node, 4, 6);
    change(&mut node, 1, 7, &[1, 2]);
    assert_eq!(node.fetch_from("r", 20).await.high_watermark, 24);
    let node = node.after_stop();
    assert_eq!(partition(&node).offsets().unwrap().high_watermark, 24);
}

#[tokio::test]
async fn no_recovery_point_remains_inside_of_a_copied_batch() {
    let mut node = Node::new();
    change(&mut node, 2, 4, &[2]);
    copy_from_leader(&node, 1, 4);
    answer(&node, Fetched::OutOfRange { start: Offset(20), end: Offset(23) }, &[]);
    let node = node.after_stop();
    let path = node.directory.path().join("recovery-point-offset-checkpoint");
    let recovery_points = || std::fs::read_to_string(&path).unwrap();
    assert!(recovery_points().contains("r 0 20\n"), "{}", recovery_points());

    let mut records = batch(5);
    set_base_offset_and_epoch(&mut records, 18, 4).unwrap();
    let (end, log_start) = (Offset(23), Offset(20));
    answer(&node, Fetched::Records { end, high_watermark: end, log_start }, &records);
    assert!(recovery_points().contains("r 0 18\n"), "{}", recovery_points());
    assert_eq!((next(&node).log_start, next(&node).offset), (20, 23));
}

#[tokio::test]
async fn a_new_leader_does_not_know_the_high_watermark_yet() {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    node.send("r", 1, batch(1)).await;
    change(&mut node, 1, LEADER_EPOCH + 1, &[1, 2]);
    let find = |wanted, isolation| {
        let found = partition(&node).find(wanted, -1, Reader { isolation, may_follow: false });
        found.map(|found| found.map(|found| found.offset))
    };
    let not_available = Err(ErrorCode::OFFSET_NOT_AVAILABLE);
    for (wanted, to_consumers, to_others) in [
        (Wanted::Latest, not_available, Ok(Some(1))),
        (Wanted::Earliest, Ok(Some(0)), Ok(Some(0))),
        (Wanted::MaxTimestamp, not_available, Ok(Some(0))),
        (Wanted::Timestamp(0), not_available, Ok(Some(0))),
        (Wanted::Timestamp(i64::MAX), not_available, Ok(None)),
        (Wanted::LastTiered, Ok(None), Ok(None)),
    ] {
        assert_eq!(find(wanted, Isolation::Uncommitted), to_consumers, "{wanted:?}");
        assert_eq!(find(wanted, Isolation::None), to_others, "{wanted:?}");
    }
}

#[tokio::test]
async fn a_partition_that_is_listed_twice_is_refused_once() {
    let node = Node::new();
    node.send("t", 1, batch(2)).await;
    let latest = |partition_index| ListOffsetsPartition {
        partition_index,
        current_leader_epoch: -1,
        timestamp: -1,
    };
    let topic =
        ListOffsetsTopic { name: "t".into(), partitions: [77, 0, 77, 99, 77].map(latest).into() };
    let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
    let response = list_offsets::handle(&node.replicas, 11, request);
    let found = response.topics[0].partitions.iter();
    let found: Vec<_> =
        found.map(|it| (it.partition_index, ErrorCode(it.error_code), it.offset)).collect();
    let expected = [
        (77, ErrorCode::INVALID_REQUEST, -1),
        (0, ErrorCode::NONE, 2),
        (99, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, -1),
    ];
    assert_eq!(found, expected);
}

/// Kafka 4.2.0 checks the leader epoch and the leader for each of the special timestamps.
#[tokio::test]
async fn a_follower_lists_offsets_only_for_debugging_tools() {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    node.send("r", 1, batch(2)).await;
    fetch_as_replica(&node, 2, LEADER_EPOCH).await;
    let epoch = LEADER_EPOCH + 1;
    change(&mut node, 2, epoch, &[1, 2]);
    let list = |replica_id, timestamp, current_leader_epoch| {
        let partition =
            ListOffsetsPartition { partition_index: 0, current_leader_epoch, timestamp };
        let topic = ListOffsetsTopic { name: "r".into(), partitions: vec![partition] };
        let request = ListOffsetsRequest { replica_id, topics: vec![topic], ..Default::default() };
        let response = list_offsets::handle(&node.replicas, 11, request);
        let found = &response.topics[0].partitions[0];
        (ErrorCode(found.error_code), found.offset)
    };
    for (timestamp, offset) in [(-1, 2), (-2, 0), (-3, 0), (-4, 0), (-5, -1), (-6, -1), (0, 0)] {
        assert_eq!(list(-1, timestamp, -1), (ErrorCode::NOT_LEADER_OR_FOLLOWER, -1), "{timestamp}");
        assert_eq!(list(-2, timestamp, epoch), (ErrorCode::NONE, offset), "{timestamp}");
        for replica in [-1, -2] {
            for (wrong, error) in [
                (epoch - 1, ErrorCode::FENCED_LEADER_EPOCH),
                (epoch + 1, ErrorCode::UNKNOWN_LEADER_EPOCH),
            ] {
                assert_eq!(list(replica, timestamp, wrong), (error, -1), "{timestamp}");
            }
        }
    }
}

/// KIP-392.
#[tokio::test]
async fn consumers_are_sent_to_the_replica_in_their_rack() {
    let mut node = Node::new();
    node.change(|image| put_broker(image, 2));
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    node.send("r", 1, batch(3)).await;
    fetch_as_replica(&node, 3, LEADER_EPOCH).await;
    for (rack, offset, nearer) in [("rack", 3, 2), ("rack", 4, -1), ("other", 0, -1), ("", 0, -1)] {
        let request = FetchRequest { rack_id: rack.into(), ..request("r", &[(0, offset, 1000)]) };
        let response = node.fetch(request).await;
        let returned = response.responses[0].partitions[0].preferred_read_replica;
        assert_eq!(returned, nearer, "{rack} {offset}");
    }
}

#[tokio::test]
async fn waiting_followers_are_notified_about_new_leaderships() {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    // Directly after an election, fetches of followers have a short timeout, because their metadata
    // may be outdated.
    while node.replicas.has_recent_leaderships() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let (replicas, metadata) = (node.replicas.clone(), node.metadata.clone());
    let sessions = FetchSessions::new(2);
    let wait = || {
        let fetch = FetchRequest { max_wait_ms: i32::MAX, ..replica_request(0, -1) };
        let leaders = Leaders { metadata: &metadata, listener: "PLAINTEXT" };
        Box::pin(fetch::handle(&replicas, &sessions, leaders, 17, fetch, |_, _| None))
    };
    let mut waiting: Vec<_> = std::iter::repeat_with(wait).take(10).collect();
    for one in &mut waiting {
        assert!(is_pending(&mut one.as_mut()).await);
    }
    node.change(|image| {
        let mut more = topic("more", 8, 1);
        let partition = Arc::make_mut(more.partitions.get_mut(&0).unwrap());
        partition.replicas = vec![NODE, NodeId(2)];
        put(image, more);
        let known = Arc::make_mut(image.topics.get_mut(&TopicId(Uuid([9; 16]))).unwrap());
        Arc::make_mut(known.partitions.get_mut(&0).unwrap()).partition_epoch += 1;
    });
    for one in waiting {
        soon(one).await;
    }
}

#[tokio::test]
async fn a_consumer_keeps_its_position_if_a_follower_has_lost_records() {
    let mut node = Node::new();
    change(&mut node, 2, 4, &[1, 2]);
    copy_from_leader(&node, 2, 4);
    copy_from_leader(&node, 3, 4);
    let error =
        async |node: &Node, offset| ErrorCode(node.fetch_from("r", offset).await.error_code);
    assert_eq!(error(&node, 5).await, ErrorCode::NONE);
    assert_eq!(
        error(&node, 6).await,
        ErrorCode::OFFSET_OUT_OF_RANGE,
        "it has all that is committed"
    );

    change(&mut node, 2, 5, &[2]);
    let log = node.directory.path().join("r-0/00000000000000000000.log");
    let len = std::fs::metadata(&log).unwrap().len();
    std::fs::File::options().write(true).open(&log).unwrap().set_len(len - 1).unwrap();
    let node = node.after_crash();
    assert_eq!(next(&node).offset, 2);
    assert_eq!(error(&node, 5).await, ErrorCode::OFFSET_NOT_AVAILABLE, "the leader has it");
    copy_from_leader(&node, 3, 4);
    assert_eq!(error(&node, 5).await, ErrorCode::NONE);
}

#[tokio::test]
async fn a_waiting_consumer_learns_that_a_follower_has_truncated_its_position() {
    let mut node = Node::new();
    change(&mut node, 2, 4, &[1, 2]);
    copy_from_leader(&node, 2, 3);
    copy_from_leader(&node, 3, 4);
    change(&mut node, 2, 6, &[1, 2]);
    let at_end = FetchRequest { max_wait_ms: i32::MAX, ..request("r", &[(0, 5, i32::MAX)]) };
    let mut waiting = pin!(node.fetch(at_end));
    assert!(is_pending(&mut waiting).await);
    answer(&node, Fetched::Diverging(EpochEnd { epoch: Epoch(3), end: Offset(9) }), &[]);
    assert_ne!(soon(waiting).await.responses[0].partitions[0].error_code, 0);
}

/// KIP-279.
#[tokio::test]
async fn repeated_divergence_is_truncated_repeatedly() {
    let mut node = Node::new();
    change(&mut node, 2, 4, &[1, 2]);
    for (count, epoch) in [(5, 1), (3, 2), (1, 4)] {
        copy_from_leader(&node, count, epoch);
    }
    change(&mut node, 1, 5, &[1, 2]);
    // The follower's log has epoch 1 up to offset 8, and then epoch 3. The last fetch contains no
    // partition.
    let mut session = (0, 0);
    for (asked, agreed) in [(Some((9, 3)), (2, 8)), (Some((8, 1)), (1, 5)), (None, (1, 5))] {
        let (offset, last_epoch) = asked.unwrap_or_default();
        let mut fetch = replica_request(offset, last_epoch);
        fetch.topics[0].partitions[0].current_leader_epoch = 5;
        fetch.topics.retain(|_| asked.is_some());
        (fetch.session_id, fetch.session_epoch) = session;
        let answer =
            fetch::handle(&node.replicas, &node.sessions, node.leaders(), 17, fetch, |_, _| None)
                .await;
        let returned = &answer.response.responses[0].partitions[0].diverging_epoch;
        assert_eq!((returned.epoch, returned.end_offset), agreed);
        session = (answer.response.session_id, session.1 + 1);
    }
}

fn register_follower(node: &mut Node, fenced: bool) {
    node.change(|image| {
        put_broker(image, 2);
        let broker = Arc::make_mut(image.brokers.get_mut(&NodeId(2)).unwrap());
        (broker.epoch, broker.fenced) = (5, fenced);
    });
}

#[tokio::test]
async fn a_replica_that_is_fenced_only_briefly_delays_no_commit() {
    let mut node = Node::new();
    register_follower(&mut node, false);
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    fetch_as_replica(&node, 0, -1).await;
    // The controller does both in one batch.
    node.change(|image| {
        Arc::make_mut(image.brokers.get_mut(&NodeId(2)).unwrap()).fenced = true;
        put(image, replicated(topic("r", 9, 1), 1, LEADER_EPOCH, &[1]));
    });
    register_follower(&mut node, false);
    node.send("r", 1, batch(3)).await;
    assert!(partition(&node).commit_of_all().unwrap().is_none(), "it is committed");
}

#[tokio::test]
async fn a_follower_whose_fetch_waits_is_not_silent() {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    let fetch = FetchRequest { min_bytes: 1, max_wait_ms: i32::MAX, ..replica_request(0, -1) };
    let Node { replicas, sessions, .. } = &node;
    let mut waiting =
        pin!(fetch::handle(replicas, sessions, node.leaders(), 17, fetch, |_, _| None));
    assert!(poll_fn(|context| Poll::Ready(waiting.as_mut().poll(context).is_pending())).await);
    assert_eq!([replicas.fetching().take(), replicas.fetching().take()], [[NodeId(2)]; 2]);
}

#[tokio::test]
async fn a_fenced_replica_that_was_about_to_join_delays_no_commit() {
    let mut node = Node::new();
    register_follower(&mut node, false);
    change(&mut node, 1, LEADER_EPOCH, &[1, 2]);
    fetch_as_replica(&node, 0, -1).await;
    node.send("r", 1, batch(3)).await;
    let mut commit = partition(&node).commit_of_all().unwrap().expect("it is not committed");
    change(&mut node, 1, LEADER_EPOCH, &[1]);
    assert!(commit.try_recv().is_err(), "the other one may join");
    register_follower(&mut node, true);
    partition(&node).recheck_high_watermark();
    assert_eq!(commit.try_recv(), Ok(Ok(())));
}

#[tokio::test]
async fn a_log_that_starts_after_its_leaders_end_is_restarted() {
    let mut node = Node::new();
    change(&mut node, 2, 4, &[1, 2]);
    answer(&node, Fetched::OutOfRange { start: Offset(20), end: Offset(30) }, &[]);
    copy_from_leader(&node, 1, 4);
    assert!(node.replicas.persist_starts(&[partition(&node)]).await);
    // The new leader was offline for a long time.
    change(&mut node, 2, 5, &[2]);
    answer(&node, Fetched::OutOfRange { start: Offset(0), end: Offset(10) }, &[]);
    assert_eq!(
        next(&node),
        FetchPosition { leader_epoch: 5, offset: 10, last_epoch: -1, log_start: 10 }
    );
    copy_from_leader(&node, 15, 5);
    let node = node.after_crash();
    assert_eq!(
        next(&node),
        FetchPosition { leader_epoch: 5, offset: 25, last_epoch: 5, log_start: 10 }
    );
}

#[tokio::test]
async fn raising_the_log_start_offset_delays_no_fetch() {
    let mut node = Node::new();
    change(&mut node, 2, 4, &[1, 2]);
    copy_from_leader(&node, 2, 4);
    copy_from_leader(&node, 3, 4);
    let (end, log_start) = (Offset(5), Offset(2));
    let taken = answer(&node, Fetched::Records { end, high_watermark: end, log_start }, &[]);
    assert_eq!(taken.starts_at, Some(2));
    let partition = partition(&node);
    let start_and_flushed = || {
        let offsets = partition.offsets().unwrap();
        (offsets.start, offsets.flushed)
    };
    assert_eq!(start_and_flushed(), (0, 0));
    partition.raise_start(2, 4, now_ms()).unwrap();
    assert_eq!(start_and_flushed(), (2, 5));
    change(&mut node, 2, 5, &[1, 2]);
    partition.raise_start(4, 4, now_ms()).unwrap();
    assert_eq!(start_and_flushed(), (2, 5), "it is from a former leader");
    assert_eq!(next(&node).log_start, 0, "it is not stored yet");
    assert!(node.replicas.persist_starts(std::slice::from_ref(&partition)).await);
    assert_eq!(next(&node).log_start, 2);
    assert_eq!(next(&node.after_crash()).log_start, 2);
}

#[tokio::test]
async fn a_replica_truncates_at_a_gap_between_segments_unless_it_may_be_the_last_copy() {
    // The leader, the number of replicas, whether a recovery point is stored, and the log's end.
    let cases =
        [(2, 2, false, 2), (NODE.0, 2, true, 2), (NODE.0, 2, false, 5), (NODE.0, 1, true, 5)];
    for case @ (leader, copies, has_recovery_point, end) in cases {
        let mut node = Node::new();
        change(&mut node, 2, 5, &[2]);
        copy_from_leader(&node, 2, 5);
        let mut changed = replicated(topic("r", 9, 1), leader, 6, &[leader]);
        Arc::make_mut(changed.partitions.get_mut(&0).unwrap()).replicas.truncate(copies);
        node.change(|image| put(image, changed));
        let left = tempfile::tempdir().unwrap();
        copy(node.directory.path(), left.path());
        let points = if has_recovery_point { "0\n1\nr 0 2\n" } else { "0\n0\n" };
        std::fs::write(left.path().join("recovery-point-offset-checkpoint"), points).unwrap();
        let mut later = batch(1);
        set_base_offset_and_epoch(&mut later, 4, 6).unwrap();
        std::fs::write(left.path().join("r-0/00000000000000000004.log"), &later).unwrap();
        // A start that ends before it has the metadata decides nothing.
        assert!(super::open(left.path(), false).close().is_empty());
        // Nor does one that cannot read all of it.
        let (mut partial, reason) = (Image::default(), controller::ReplayFault::Unknown(9));
        let error = controller::ReplayError { offset: partial.end, api_key: 0, reason };
        partial.unreplayed = Some(Arc::new(error));
        let replicas = super::open(left.path(), false);
        replicas.apply(&Image::default(), &partial);
        assert!(replicas.close().is_empty());
        let node = node.on_what_is_left(left);
        let log = partition(&node).take_log().unwrap();
        assert_eq!(log.end_offset(), end, "{case:?}");
        // No later start may find a gap that stays.
        let points = node.directory.path().join("recovery-point-offset-checkpoint");
        let points = std::fs::read_to_string(points).unwrap();
        assert!(end == 2 || points.lines().any(|line| line == "r 0 5"), "{case:?}: {points}");
        // The later segment is renamed, as a full disk has no space for a copy.
        let files = std::fs::read_dir(log.directory()).unwrap().map(|file| file.unwrap().path());
        let aside = files.filter(|path| path.extension().is_some_and(|it| it == "aside"));
        let aside: Vec<_> = aside.map(|path| std::fs::read(path).unwrap()).collect();
        let is_last_copy = (leader, end) == (NODE.0, 2);
        assert_eq!(aside, Vec::from_iter(is_last_copy.then_some(later)), "{case:?}");
    }
}

#[test]
fn a_follower_of_a_new_partition_can_be_quiet() {
    let (mut node, mut followers) = (Node::new(), Followers::default());
    register_follower(&mut node, false);
    for (isr, quiet) in [(&[1][..], &[][..]), (&[1, 2], &[NodeId(2)])] {
        change(&mut node, 1, LEADER_EPOCH, isr);
        assert_eq!(followers.except(&[], NODE, node.metadata.load_full()), quiet);
    }
}

#[test]
fn a_disk_whose_flushes_overlap_is_blocked_only_while_none_ends() {
    let (node, mut disks) = (Node::new(), BlockedDisks::default());
    let directory = &node.replicas.directories()[0];
    let _long = directory.awaited_flushes.begin();
    for _ in 0..5 {
        drop(directory.awaited_flushes.begin());
        assert_eq!(disks.sample(&node.replicas), []);
    }
    disks.sample(&node.replicas);
    assert_eq!(disks.sample(&node.replicas), [directory.id]);
}
