//! Transactions from the view of producers and consumers.

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use kraftig_log::disk::simulated::Disk;
use kraftig_server::Node;
use kraftig_wire::batch::{BatchBuilder, TimestampType, set_max_timestamp};
use kraftig_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use kraftig_wire::messages::delete_groups_request::DeleteGroupsRequest;
use kraftig_wire::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};
use kraftig_wire::messages::describe_transactions_request::DescribeTransactionsRequest;
use kraftig_wire::messages::end_txn_request::EndTxnRequest;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::PartitionData;
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::messages::init_producer_id_request::InitProducerIdRequest;
use kraftig_wire::messages::list_transactions_request::ListTransactionsRequest;
use kraftig_wire::messages::list_transactions_response::ListTransactionsResponse;
use kraftig_wire::messages::produce_request::ProduceRequest;
use kraftig_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kraftig_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use kraftig_wire::{ErrorCode, Str, Uuid};

use crate::client::Client;
use crate::groups::{self, GROUP};
use crate::requests::{self, create};
use crate::{BROKER, connect, format, fresh, start};

/// Settings for transactions on a single broker.
const ALONE: [(&str, &str); 3] = [
    ("transaction.state.log.replication.factor", "1"),
    ("transaction.state.log.min.isr", "1"),
    ("transaction.state.log.num.partitions", "2"),
];
const TRANSACTION: i8 = 1;
const TOPIC: Str = Str::from_static("t");
const MINUTE: i32 = 60_000;

/// The protocol versions of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Release {
    /// It adds partitions to a transaction before it writes to them, and keeps its epoch.
    Old,
    /// The leader of a partition adds it, and each transaction has its own epoch (KIP-890).
    New,
}

struct Producer {
    client: Client,
    release: Release,
    id: Str,
    /// The producer id and epoch.
    number: (i64, i16),
    sequence: i32,
}

impl Producer {
    async fn connect(node: &Node, release: Release, id: &str) -> Self {
        let mut client = connect(node, BROKER).await;
        let id = Str::from(id);
        let find = FindCoordinatorRequest {
            key_type: TRANSACTION,
            coordinator_keys: vec![id.clone()],
            ..FindCoordinatorRequest::default()
        };
        until_it_is_served(async || {
            ErrorCode(client.call(4, &find).await.coordinators[0].error_code)
        })
        .await;
        Self { client, release, id, number: (-1, -1), sequence: 0 }
    }

    /// Creates the only producer with this transactional id.
    async fn new(node: &Node, release: Release, id: &str, timeout_ms: i32) -> Self {
        let mut new = Self::connect(node, release, id).await;
        let init = InitProducerIdRequest {
            transactional_id: Some(new.id.clone()),
            transaction_timeout_ms: timeout_ms,
            ..InitProducerIdRequest::default()
        };
        let error = until_it_is_served(async || {
            let answer = new.client.call(4, &init).await;
            new.number = (answer.producer_id, answer.producer_epoch);
            ErrorCode(answer.error_code)
        });
        assert_eq!(error.await, ErrorCode::NONE);
        new
    }

    /// Writes three records to "t" in a transaction.
    async fn write(&mut self) -> ErrorCode {
        if self.release == Release::Old {
            let topic = AddPartitionsToTxnTopic { name: TOPIC, partitions: vec![0] };
            let add = AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: self.id.clone(),
                v3_and_below_producer_id: self.number.0,
                v3_and_below_producer_epoch: self.number.1,
                v3_and_below_topics: vec![topic],
                ..AddPartitionsToTxnRequest::default()
            };
            let error = until_it_is_served(async || {
                let topics = self.client.call(3, &add).await.results_by_topic_v3_and_below;
                ErrorCode(topics[0].results_by_partition[0].partition_error_code)
            });
            match error.await {
                ErrorCode::NONE => {}
                error => return error,
            }
        }
        let request = self.produce_request(&TOPIC);
        let version = if self.release == Release::Old { 11 } else { 12 };
        let error = until_it_is_served(async || {
            let answer = self.client.call(version, &request).await;
            ErrorCode(answer.responses[0].partition_responses[0].error_code)
        });
        let error = error.await;
        self.sequence += 3;
        error
    }

    fn produce_request(&self, topic: &str) -> ProduceRequest {
        let request = requests::produce(topic, 0, -1, self.batch().into());
        ProduceRequest { transactional_id: Some(self.id.clone()), ..request }
    }

    fn batch(&self) -> Vec<u8> {
        // Records with old timestamps would get their own segment, and a fetch reads only one
        // segment.
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64;
        let mut batch = BatchBuilder::new(0, -1, now);
        for value in [b"a", b"b", b"c"] {
            batch.push(None, Some(value));
        }
        let mut bytes = batch.build().to_vec();
        let (id, epoch) = self.number;
        bytes[21..23].copy_from_slice(&[0, 0x10]);
        let numbers =
            [&id.to_be_bytes()[..], &epoch.to_be_bytes(), &self.sequence.to_be_bytes()].concat();
        bytes[43..57].copy_from_slice(&numbers);
        // This also updates the checksum.
        set_max_timestamp(&mut bytes, TimestampType::CreateTime, now).unwrap();
        bytes
    }

    async fn end(&mut self, committed: bool) -> ErrorCode {
        let end = EndTxnRequest {
            transactional_id: self.id.clone(),
            producer_id: self.number.0,
            producer_epoch: self.number.1,
            committed,
        };
        let version = if self.release == Release::Old { 4 } else { 5 };
        let error = until_it_is_served(async || {
            let answer = self.client.call(version, &end).await;
            if self.release == Release::New && answer.error_code == 0 {
                assert!(answer.producer_epoch > self.number.1);
                self.number = (answer.producer_id, answer.producer_epoch);
                self.sequence = 0;
            }
            ErrorCode(answer.error_code)
        });
        error.await
    }
}

/// Retries while the response asks for it.
async fn until_it_is_served(mut ask: impl AsyncFnMut() -> ErrorCode) -> ErrorCode {
    loop {
        let error = ask().await;
        let is_early = [
            ErrorCode::COORDINATOR_NOT_AVAILABLE,
            ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
            ErrorCode::NOT_COORDINATOR,
            ErrorCode::CONCURRENT_TRANSACTIONS,
        ];
        if !is_early.contains(&error) {
            return error;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Fetches "t" as a `read_committed` consumer.
async fn fetch(client: &mut Client) -> PartitionData {
    let request = FetchRequest { isolation_level: 1, ..requests::fetch(&TOPIC, 0, 0) };
    client.call(12, &request).await.responses.remove(0).partitions.remove(0)
}

/// Waits until all transactions before `end` have ended. Returns the first offset of each aborted
/// one.
async fn read(node: &Node, end: i64) -> Vec<i64> {
    let mut client = connect(node, BROKER).await;
    loop {
        let stable = fetch(&mut client).await.last_stable_offset;
        assert!(stable <= end, "{stable}");
        if stable == end {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // The last response may have been read before the end of the last transaction.
    let aborted = fetch(&mut client).await.aborted_transactions.unwrap_or_default();
    aborted.iter().map(|aborted| aborted.first_offset).collect()
}

async fn is_in_state(node: &Node, id: &str, state: &str) {
    let request = DescribeTransactionsRequest { transactional_ids: vec![Str::from(id)] };
    let mut client = connect(node, BROKER).await;
    while *client.call(0, &request).await.transaction_states[0].transaction_state != *state {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Otherwise the markers of the transaction would be written to the log of a coordinator.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn producers_cannot_add_internal_topics_to_a_transaction() {
    let (_dir, node) = fresh(&ALONE).await;
    let mut producer = Producer::new(&node, Release::New, "x", MINUTE).await;
    let name = Str::from_static("__transaction_state");
    let topic = AddPartitionsToTxnTopic { name: name.clone(), partitions: vec![0] };
    let add = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: producer.id.clone(),
        v3_and_below_producer_id: producer.number.0,
        v3_and_below_producer_epoch: producer.number.1,
        v3_and_below_topics: vec![topic],
        ..AddPartitionsToTxnRequest::default()
    };
    let topics = producer.client.call(3, &add).await.results_by_topic_v3_and_below;
    let error = ErrorCode(topics[0].results_by_partition[0].partition_error_code);
    assert_eq!(error, ErrorCode::TOPIC_AUTHORIZATION_FAILED);

    // From version 12 on, the leader adds the partitions of a Produce request.
    let produce = producer.produce_request(&name);
    let topics = producer.client.call(12, &produce).await.responses;
    let error = ErrorCode(topics[0].partition_responses[0].error_code);
    assert_eq!(error, ErrorCode::INVALID_TOPIC_EXCEPTION);
    let describe = DescribeTransactionsRequest { transactional_ids: vec![producer.id.clone()] };
    let described = producer.client.call(0, &describe).await.transaction_states;
    assert_eq!(&*described[0].transaction_state, "Empty");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readers_see_what_is_committed() {
    for release in [Release::Old, Release::New] {
        let (_dir, node) = fresh(&ALONE).await;
        connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
        let mut producer = Producer::new(&node, release, "id", MINUTE).await;
        assert_eq!(producer.write().await, ErrorCode::NONE);
        assert!(read(&node, 0).await.is_empty());
        assert_eq!(producer.end(true).await, ErrorCode::NONE);
        // Written immediately, while the marker is still being sent to the partition.
        assert_eq!(producer.write().await, ErrorCode::NONE);
        assert_eq!(producer.end(false).await, ErrorCode::NONE);
        assert_eq!(read(&node, 8).await, [4], "{release:?}");
        is_in_state(&node, "id", "CompleteAbort").await;
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_producer_fences_its_predecessor() {
    for release in [Release::Old, Release::New] {
        let (_dir, node) = fresh(&ALONE).await;
        connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
        let mut former = Producer::new(&node, release, "id", MINUTE).await;
        assert_eq!(former.write().await, ErrorCode::NONE);
        let mut new = Producer::new(&node, release, "id", MINUTE).await;
        assert_eq!(new.number.0, former.number.0);
        assert!(new.number.1 > former.number.1);
        assert_eq!(read(&node, 4).await, [0]);
        assert_eq!(former.end(true).await, ErrorCode::PRODUCER_FENCED);
        assert_eq!(
            former.write().await.0,
            match release {
                Release::Old => ErrorCode::PRODUCER_FENCED.0,
                Release::New => ErrorCode::INVALID_PRODUCER_EPOCH.0,
            }
        );
        assert_eq!(new.write().await, ErrorCode::NONE);
        assert_eq!(new.end(true).await, ErrorCode::NONE);
        assert_eq!(read(&node, 8).await, [0]);
        node.stop().await;
    }
}

/// Its partition of `__transaction_state` has one replica. The leader epoch still increases when
/// the broker restarts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn markers_of_a_former_coordinator_end_nothing() {
    let (dir, node) = fresh(&ALONE).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut producer = Producer::new(&node, Release::Old, "id", MINUTE).await;
    assert_eq!(producer.write().await, ErrorCode::NONE);
    assert_eq!(producer.end(true).await, ErrorCode::NONE);
    read(&node, 4).await;
    let describe = DescribeProducersRequest {
        topics: vec![TopicRequest { name: TOPIC, partition_indexes: vec![0] }],
    };
    let described = producer.client.call(0, &describe).await;
    let former = described.topics[0].partitions[0].active_producers[0].coordinator_epoch;
    node.stop().await;

    let node = start(dir.path(), &ALONE).await;
    producer.client = connect(&node, BROKER).await;
    assert_eq!(producer.write().await, ErrorCode::NONE);
    assert_eq!(producer.end(true).await, ErrorCode::NONE);
    read(&node, 8).await;
    assert_eq!(producer.write().await, ErrorCode::NONE);
    let (producer_id, producer_epoch) = producer.number;
    let marker = WritableTxnMarker {
        producer_id,
        producer_epoch,
        transaction_result: true,
        topics: vec![WritableTxnMarkerTopic { name: TOPIC, partition_indexes: vec![0] }],
        coordinator_epoch: former,
        transaction_version: 0,
    };
    let answer = producer.client.call(1, &WriteTxnMarkersRequest { markers: vec![marker] }).await;
    let error = answer.markers[0].topics[0].partitions[0].error_code;
    assert_eq!(ErrorCode(error), ErrorCode::TRANSACTION_COORDINATOR_FENCED);
    assert_eq!(fetch(&mut producer.client).await.last_stable_offset, 8);
    node.stop().await;
}

/// The first response was lost, so the request is repeated.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_init_ends_the_former_epoch() {
    let (_dir, node) = fresh(&ALONE).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut producer = Producer::new(&node, Release::New, "id", MINUTE).await;
    let former = producer.number;
    assert_eq!(producer.write().await, ErrorCode::NONE);
    assert_eq!(producer.end(false).await, ErrorCode::NONE);
    is_in_state(&node, "id", "CompleteAbort").await;
    let init = InitProducerIdRequest {
        transactional_id: Some(producer.id.clone()),
        transaction_timeout_ms: MINUTE,
        producer_id: former.0,
        producer_epoch: former.1,
    };
    for _ in 0..2 {
        let answer = producer.client.call(4, &init).await;
        assert_eq!((answer.producer_id, answer.producer_epoch), producer.number);
        is_in_state(&node, "id", "Empty").await;
    }
    producer.number = former;
    assert_eq!(producer.end(false).await, ErrorCode::PRODUCER_FENCED);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_with_only_aborted_offsets_exists() {
    let (_dir, node) = fresh(&[&ALONE[..], &groups::ALONE].concat()).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    groups::find(&node).await;
    let mut producer = Producer::new(&node, Release::New, "id", MINUTE).await;
    let partition = TxnOffsetCommitRequestPartition { committed_offset: 5, ..Default::default() };
    let commit = TxnOffsetCommitRequest {
        transactional_id: producer.id.clone(),
        group_id: GROUP,
        producer_id: producer.number.0,
        producer_epoch: producer.number.1,
        generation_id: -1,
        topics: vec![TxnOffsetCommitRequestTopic {
            name: TOPIC,
            partitions: vec![partition],
            ..Default::default()
        }],
        ..TxnOffsetCommitRequest::default()
    };
    let error = until_it_is_served(async || {
        let answer = producer.client.call(5, &commit).await;
        ErrorCode(answer.topics[0].partitions[0].error_code)
    });
    assert_eq!(error.await, ErrorCode::NONE);
    assert_eq!(producer.end(false).await, ErrorCode::NONE);
    is_in_state(&node, "id", "CompleteAbort").await;
    assert_eq!(groups::states(&mut producer.client, &[GROUP]).await, ["Empty"]);
    let delete = DeleteGroupsRequest { groups_names: vec![GROUP] };
    for error in [ErrorCode::NONE, ErrorCode::GROUP_ID_NOT_FOUND] {
        let answer = producer.client.call(2, &delete).await;
        assert_eq!(ErrorCode(answer.results[0].error_code), error);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offsets_are_committed_by_topic_id_since_version_6() {
    let (_dir, node) = fresh(&[&ALONE[..], &groups::ALONE].concat()).await;
    let created = connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let known = created.topics[0].topic_id;
    groups::find(&node).await;
    let mut producer = Producer::new(&node, Release::New, "id", MINUTE).await;
    for (version, topic_id, generation_id, expected) in [
        (5, Uuid::ZERO, 1, ErrorCode::ILLEGAL_GENERATION),
        (6, known, 1, ErrorCode::GROUP_ID_NOT_FOUND),
        (6, Uuid([9; 16]), -1, ErrorCode::UNKNOWN_TOPIC_ID),
        (6, Uuid::ZERO, -1, ErrorCode::UNKNOWN_TOPIC_ID),
        (6, known, -1, ErrorCode::NONE),
    ] {
        let partitions = vec![TxnOffsetCommitRequestPartition::default()];
        let commit = TxnOffsetCommitRequest {
            transactional_id: producer.id.clone(),
            group_id: GROUP,
            producer_id: producer.number.0,
            producer_epoch: producer.number.1,
            generation_id,
            topics: vec![TxnOffsetCommitRequestTopic { name: TOPIC, topic_id, partitions }],
            ..TxnOffsetCommitRequest::default()
        };
        let error = until_it_is_served(async || {
            let answer = producer.client.call(version, &commit).await;
            assert_eq!(answer.topics[0].topic_id, topic_id);
            ErrorCode(answer.topics[0].partitions[0].error_code)
        });
        assert_eq!(error.await, expected);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expired_transaction_is_aborted() {
    let (dir, node) = fresh(&ALONE).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut producer = Producer::new(&node, Release::New, "id", 1).await;
    assert_eq!(producer.write().await, ErrorCode::NONE);
    is_in_state(&node, "id", "CompleteAbort").await;
    assert_eq!(read(&node, 4).await, [0]);
    assert_eq!(producer.end(true).await, ErrorCode::PRODUCER_FENCED);

    // A restarted coordinator also aborts expired transactions.
    let mut other = Producer::new(&node, Release::New, "other", 3_000).await;
    assert_eq!(other.write().await, ErrorCode::NONE);
    node.stop().await;
    let node = start(dir.path(), &ALONE).await;
    is_in_state(&node, "other", "CompleteAbort").await;
    assert_eq!(read(&node, 8).await, [0, 4]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_outlive_a_power_loss() {
    let disk = Disk::mount(Path::new("/simulated/transactions"));
    format(disk.path());
    let durable = [&ALONE[..], &[("log.flush.interval.messages", "1")]].concat();
    let node = start(disk.path(), &durable).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut committed = Producer::new(&node, Release::New, "committed", MINUTE).await;
    let mut open = Producer::new(&node, Release::New, "open", MINUTE).await;
    assert_eq!(committed.write().await, ErrorCode::NONE);
    assert_eq!(open.write().await, ErrorCode::NONE);
    assert_eq!(committed.end(true).await, ErrorCode::NONE);
    // The marker may or may not have reached the partition.
    let left = disk.after_power_loss(Path::new("/simulated/transactions-left"), 1);
    node.stop().await;

    let node = start(left.path(), &durable).await;
    is_in_state(&node, "committed", "CompleteCommit").await;
    assert!(read(&node, 3).await.is_empty());
    open.client = connect(&node, BROKER).await;
    assert_eq!(open.end(true).await, ErrorCode::NONE);
    is_in_state(&node, "open", "CompleteCommit").await;
    // The marker may be written twice if the coordinator did not record the first one.
    let mut client = connect(&node, BROKER).await;
    assert_eq!(committed_values(&mut client).await, 6);
    node.stop().await;
}

/// Returns the number of records that a `read_committed` consumer receives.
async fn committed_values(client: &mut Client) -> usize {
    let answer = fetch(client).await;
    assert_eq!(answer.aborted_transactions.unwrap_or_default(), []);
    let records = answer.records.unwrap_or_default();
    let batches = kraftig_wire::batch::batches(records).map(Result::unwrap);
    let of_producers = batches.filter(|batch| !batch.header().is_control());
    of_producers.map(|batch| batch.header().record_count as usize).sum()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_are_listed() {
    let (_dir, node) = fresh(&ALONE).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut open = Producer::new(&node, Release::New, "open", MINUTE).await;
    assert_eq!(open.write().await, ErrorCode::NONE);
    let empty = Producer::new(&node, Release::Old, "empty", MINUTE).await;
    let mut client = connect(&node, BROKER).await;
    let mut list = async |request: ListTransactionsRequest| -> ListTransactionsResponse {
        loop {
            let answer = client.call(2, &request).await;
            if answer.error_code != ErrorCode::COORDINATOR_LOAD_IN_PROGRESS.0 {
                return answer;
            }
        }
    };
    let names = |answer: ListTransactionsResponse| {
        let mut names: Vec<String> =
            answer.transaction_states.iter().map(|one| one.transactional_id.to_string()).collect();
        names.sort();
        names
    };
    let all = ListTransactionsRequest::default();
    assert_eq!(names(list(all.clone()).await), ["empty", "open"]);
    let states = vec!["Ongoing".into(), "Nonsense".into()];
    let answer = list(ListTransactionsRequest { state_filters: states, ..all.clone() }).await;
    assert_eq!(answer.unknown_state_filters, [Str::from_static("Nonsense")]);
    assert_eq!(names(answer), ["open"]);
    let producers = vec![empty.number.0];
    let request = ListTransactionsRequest { producer_id_filters: producers, ..all.clone() };
    assert_eq!(names(list(request).await), ["empty"]);
    let request = ListTransactionsRequest { duration_filter: i64::from(MINUTE), ..all.clone() };
    // As in Kafka, a transaction that has not started has the start time 0.
    assert_eq!(names(list(request).await), ["empty"]);
    let pattern = |text: &str| ListTransactionsRequest {
        transactional_id_pattern: Some(Str::from(text)),
        ..all.clone()
    };
    assert_eq!(names(list(pattern("o.*")).await), ["open"]);
    assert_eq!(names(list(pattern("pe")).await), Vec::<String>::new());
    assert_eq!(list(pattern("(")).await.error_code, ErrorCode::INVALID_REGULAR_EXPRESSION.0);
    node.stop().await;
}
