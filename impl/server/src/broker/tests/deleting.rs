//! `DeleteRecords`: log start offsets are raised, and remain so after a crash.

use kraftig_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};

use super::replicas::{change, partition};
use super::*;
use crate::broker::handlers::delete_records;
use crate::storage::ReplicaFetch;

async fn delete(
    replicas: &ReplicaManager,
    timeout_ms: i32,
    name: &str,
    partition_index: i32,
    offset: i64,
) -> (i16, i64) {
    // If a partition occurs more than once, the last offset applies.
    let partitions = [i64::MAX, offset];
    let partitions =
        partitions.map(|offset| DeleteRecordsPartition { partition_index, offset }).to_vec();
    let topics = vec![DeleteRecordsTopic { name: name.into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms };
    let response = delete_records::handle(replicas, request).await;
    let [answer] = &response.topics[0].partitions[..] else { panic!("{response:?}") };
    (answer.error_code, answer.low_watermark)
}

impl Node {
    /// Deletes the records of a partition below an offset. Returns the error and the low watermark.
    async fn delete_of(&self, name: &str, partition_index: i32, offset: i64) -> (i16, i64) {
        self.delete_within(60_000, name, partition_index, offset).await
    }

    async fn delete_within(
        &self,
        timeout_ms: i32,
        name: &str,
        partition_index: i32,
        offset: i64,
    ) -> (i16, i64) {
        delete(&self.replicas, timeout_ms, name, partition_index, offset).await
    }

    pub(super) async fn delete(&self, offset: i64) -> (i16, i64) {
        self.delete_of("t", 0, offset).await
    }

    /// Returns the log start offset and the base offsets of the segments.
    fn start(&self) -> (i64, Vec<i64>) {
        let names = std::fs::read_dir(self.directory.path().join("t-0")).unwrap();
        let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut segments: Vec<i64> =
            names.filter_map(|name| name.strip_suffix(".log")?.parse().ok()).collect();
        segments.sort_unstable();
        (self.list(1, -2, -1).2, segments)
    }
}

#[tokio::test]
async fn deleted_records_stay_deleted() {
    let mut node = Node::new();
    node.config("t", &[("internal.segment.bytes", "200")]);
    for _ in 0..4 {
        node.produce("t", batch(5)).await;
    }
    assert_eq!(node.start(), (0, vec![0, 5, 10, 15]));
    assert_eq!(node.delete(7).await, (0, 7));
    assert_eq!(node.start(), (7, vec![5, 10, 15]), "a segment goes as a whole");
    assert_eq!(node.fetch_from("t", 6).await.error_code, ErrorCode::OFFSET_OUT_OF_RANGE.0);
    assert_eq!(found(&node.fetch_from("t", 7).await)[0], (5, LEADER_EPOCH, 5));
    assert_eq!(node.delete(3).await, (0, 7), "it never starts earlier again");

    let node = node.after_crash();
    assert_eq!(node.start(), (7, vec![5, 10, 15]));
    let node = node.after_stop();
    assert_eq!(node.start(), (7, vec![5, 10, 15]));

    assert_eq!(node.delete(-1).await, (0, 20), "all that there is");
    assert_eq!(node.start(), (20, vec![15]));
    let node = node.after_crash();
    assert_eq!(node.start(), (20, vec![15]));
    assert_eq!(outcome(&node.produce("t", batch(1)).await), (0, 20, 20));
}

#[tokio::test]
async fn records_are_not_deleted() {
    let mut node = Node::new();
    node.change(|image| {
        put(image, topic("compacted", 2, 1));
        put(image, topic("__consumer_offsets", 3, 1));
    });
    node.produce("t", batch(5)).await;
    for (topic, partition, offset, error) in [
        ("t", 0, 6, ErrorCode::OFFSET_OUT_OF_RANGE),
        ("t", 0, -2, ErrorCode::OFFSET_OUT_OF_RANGE),
        ("t", 2, 0, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        ("u", 0, 0, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        ("__consumer_offsets", 0, 0, ErrorCode::INVALID_TOPIC_EXCEPTION),
    ] {
        let refused = node.delete_of(topic, partition, offset).await;
        assert_eq!(refused, (error.0, -1), "{topic}-{partition} {offset}");
    }
    // There are neither records nor files to delete.
    assert_eq!(node.delete_of("t", 1, -1).await, (0, 0));
    assert!(!node.directory.path().join("t-1").exists());

    node.config("compacted", &[("cleanup.policy", "compact")]);
    let refused = (ErrorCode::POLICY_VIOLATION.0, -1);
    assert_eq!(node.delete_of("compacted", 0, 0).await, refused);
    node.config("compacted", &[("cleanup.policy", "compact,delete")]);
    assert_eq!(node.delete_of("compacted", 0, 0).await, (0, 0));

    // The follower may become the leader, and would still have the records.
    node.change(|image| {
        put_broker(image, 2);
        let mut shared = topic("t", 1, 2);
        let mut partition = controller::Partition::clone(&shared.partitions[&0]);
        partition.replicas.push(NodeId(2));
        partition.isr.push(NodeId(2));
        shared.partitions.insert(0, Arc::new(partition));
        put(image, shared);
    });
    let late = (ErrorCode::REQUEST_TIMED_OUT.0, -1);
    assert_eq!(node.delete_within(1, "t", 0, 3).await, late);
    let fetch = |log_start| ReplicaFetch {
        from: NodeId(2),
        broker_epoch: 0,
        leader_epoch: LEADER_EPOCH,
        offset: 5,
        last_epoch: -1,
        log_start: Some(log_start),
        has_waited: false,
    };
    let partition = node.replicas.find(TopicRef::Name("t"), 0).unwrap();
    partition.fetched_by(&fetch(2)).unwrap();
    let mut deleted = pin!(node.delete(3));
    assert!(is_pending(&mut deleted).await);
    partition.fetched_by(&fetch(4)).unwrap();
    assert_eq!(soon(deleted).await, (0, 3));
}

/// Returns a leader with five committed records in "r". Its follower is not in the ISR.
async fn without_follower() -> Node {
    let mut node = Node::new();
    change(&mut node, 1, LEADER_EPOCH, &[1]);
    assert_eq!(node.produce("r", batch(5)).await.error_code, 0);
    node
}

/// Polls a deletion in "r" until it waits for other replicas.
async fn until_it_waits(node: &Node, deletion: &mut Pin<&mut impl Future>) {
    while partition(node).waiting() == 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert!(is_pending(deletion).await);
    }
}

#[tokio::test]
async fn below_the_minimum_isr_a_deletion_waits_for_a_broker_that_is_down() {
    let mut node = without_follower().await;
    node.config("r", &[("min.insync.replicas", "2")]);
    assert_eq!(node.delete_within(1, "r", 0, 2).await, (ErrorCode::REQUEST_TIMED_OUT.0, -1));
    assert_eq!(partition(&node.after_crash()).offsets().unwrap().start, 2);

    let replicas = node.replicas.clone();
    let mut deletion = pin!(delete(&replicas, i32::MAX, "r", 0, 2));
    until_it_waits(&node, &mut deletion).await;
    node.config("r", &[("min.insync.replicas", "1")]);
    assert_eq!(soon(deletion).await, (0, 2));
}

#[tokio::test]
async fn a_deletion_waits_for_a_replica_outside_the_isr_until_it_is_fenced() {
    let mut node = without_follower().await;
    node.change(|image| put_broker(image, 2));
    let replicas = node.replicas.clone();
    let mut deletion = pin!(delete(&replicas, i32::MAX, "r", 0, 2));
    until_it_waits(&node, &mut deletion).await;
    node.change(|image| Arc::make_mut(image.brokers.get_mut(&NodeId(2)).unwrap()).fenced = true);
    partition(&node).recheck_high_watermark();
    assert_eq!(soon(deletion).await, (0, 2));
}

#[tokio::test]
async fn a_follower_joins_the_isr_only_with_the_leaders_log_start_offset() {
    let mut node = without_follower().await;
    assert_eq!(node.delete_of("r", 0, 2).await, (0, 2));
    node.change(|image| put_broker(image, 2));
    for (log_start, joins) in [(1, false), (2, true)] {
        let fetch = ReplicaFetch {
            from: NodeId(2),
            broker_epoch: -1,
            leader_epoch: LEADER_EPOCH,
            offset: 5,
            last_epoch: LEADER_EPOCH,
            log_start: Some(log_start),
            has_waited: false,
        };
        assert_eq!(partition(&node).fetched_by(&fetch), Ok(None));
        assert_eq!(partition(&node).isr_request(0).is_some(), joins, "{log_start}");
    }
}

#[tokio::test]
async fn a_follower_with_only_deleted_offsets_joins_the_isr_once_its_log_is_empty() {
    let mut node = Node::new();
    node.append_to_log(transactional(1, 1, 0, 1000));
    let (_, end) = node.delete(-1).await;
    assert!(end > 0);
    node.change(|image| {
        put_broker(image, 2);
        let mut shared = topic("t", 1, 2);
        let mut partition = controller::Partition::clone(&shared.partitions[&0]);
        partition.replicas.push(NodeId(2));
        shared.partitions.insert(0, Arc::new(partition));
        put(image, shared);
    });
    let partition = node.replicas.find(TopicRef::Name("t"), 0).unwrap();
    for (log_start, joins) in [(Some(0), false), (None, false), (Some(end), true)] {
        let fetch = ReplicaFetch {
            from: NodeId(2),
            broker_epoch: -1,
            leader_epoch: LEADER_EPOCH,
            offset: end,
            last_epoch: LEADER_EPOCH - 1,
            log_start,
            has_waited: false,
        };
        assert_eq!(partition.fetched_by(&fetch), Ok(None));
        assert_eq!(partition.isr_request(0).is_some(), joins, "{log_start:?}");
    }
}

#[tokio::test]
async fn a_waiting_fetch_wakes_when_its_records_are_deleted() {
    let node = Node::new();
    node.append_to_log(transactional(1, 1, 0, 1000));
    let wait = FetchRequest {
        isolation_level: 1,
        max_wait_ms: i32::MAX,
        ..request("t", &[(0, 0, i32::MAX)])
    };
    let mut fetch = pin!(node.fetch(wait));
    assert!(is_pending(&mut fetch).await);
    assert_eq!(node.delete(-1).await, (0, 1));
    let error = soon(&mut fetch).await.responses[0].partitions[0].error_code;
    assert_eq!(error, ErrorCode::OFFSET_OUT_OF_RANGE.0);
}
