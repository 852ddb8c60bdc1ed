//! Transactions from the view of producers and consumers.

use std::path::Path;
use std::time::Duration;

use kraftig_log::disk::simulated::Disk;
use kraftig_server::Node;
use kraftig_spec::transaction::verification::Support;
use kraftig_wire::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::PartitionData;
use kraftig_wire::messages::list_transactions_request::ListTransactionsRequest;
use kraftig_wire::messages::list_transactions_response::ListTransactionsResponse;
use kraftig_wire::messages::write_txn_markers_request::WritableTxnMarker;
use kraftig_wire::{ErrorCode, Str, Uuid};

use crate::client::{Client, retrying};
use crate::groups::{self, GROUP};
use crate::producer::Producer;
use crate::requests::{self, create};
use crate::{BROKER, connect, format, fresh, start};

/// Settings for transactions on a single broker.
const ONE_BROKER: [(&str, &str); 3] = [
    ("transaction.state.log.replication.factor", "1"),
    ("transaction.state.log.min.isr", "1"),
    ("transaction.state.log.num.partitions", "2"),
];
const TRANSACTION: i8 = 1;
const TOPIC: Str = Str::from_static("t");
const MINUTE: u64 = 60_000;

/// The first kind of producer adds its partitions before it writes to them, and keeps its epoch.
/// For the second, the leader adds them, and each transaction has its own epoch (KIP-890).
const BOTH: [Support; 2] = [Support::Abortable, Support::Adds];

/// A producer that writes to "t" on its own connection.
struct Writer {
    client: Client,
    producer: Producer,
    sequence: i32,
}

impl Writer {
    /// Creates the only producer with this transactional id.
    async fn new(node: &Node, support: Support, id: &'static str, timeout_ms: u64) -> Self {
        let mut client = connect(node, BROKER).await;
        let find = requests::find_coordinator(TRANSACTION, id);
        retrying(async || ErrorCode(client.call(4, &find).await.coordinators[0].error_code)).await;
        let mut producer = Producer::new(id, support);
        assert_eq!(producer.init(&mut client, timeout_ms).await, ErrorCode::NONE);
        Self { client, producer, sequence: 0 }
    }

    /// Returns the producer id and the epoch.
    fn number(&self) -> (i64, i16) {
        (self.producer.id, self.producer.epoch)
    }

    /// Writes three records in a transaction.
    async fn write(&mut self) -> ErrorCode {
        if self.producer.support != Support::Adds {
            let error = self.producer.add(&mut self.client, &TOPIC).await;
            if error != ErrorCode::NONE {
                return error;
            }
        }
        let identity = self.producer.identity();
        let call = identity.write(&TOPIC, 0, identity.batch(self.sequence, None, &["a", "b", "c"]));
        self.sequence += 3;
        self.client.call_retrying(&call, &[ErrorCode::CONCURRENT_TRANSACTIONS]).await.0
    }

    async fn end(&mut self, committed: bool) -> ErrorCode {
        let before = self.producer.epoch;
        let error = self.producer.end(&mut self.client, committed).await;
        if self.producer.support == Support::Adds && error == ErrorCode::NONE {
            assert!(self.producer.epoch > before);
            self.sequence = 0;
        }
        error
    }

    /// Waits until the transaction is in a state.
    async fn reaches(&self, node: &Node, state: &str) {
        self.producer.reaches(&mut connect(node, BROKER).await, state).await;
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

/// Otherwise the markers of the transaction would be written to the log of a coordinator.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn producers_cannot_add_internal_topics_to_a_transaction() {
    let (_dir, node) = fresh(&ONE_BROKER).await;
    let mut writer = Writer::new(&node, Support::Adds, "x", MINUTE).await;
    let name = "__transaction_state";
    let add = writer.producer.identity().add_partition(name, 0).request;
    let topics = writer.client.call(3, &add).await.results_by_topic_v3_and_below;
    let error = ErrorCode(topics[0].results_by_partition[0].partition_error_code);
    assert_eq!(error, ErrorCode::TOPIC_AUTHORIZATION_FAILED);

    // From version 12 on, the leader adds the partitions of a Produce request.
    let produce = writer.producer.produce_call(name, 0).request;
    let topics = writer.client.call(12, &produce).await.responses;
    let error = ErrorCode(topics[0].partition_responses[0].error_code);
    assert_eq!(error, ErrorCode::INVALID_TOPIC_EXCEPTION);
    assert_eq!(&*writer.producer.describe(&mut writer.client).await.transaction_state, "Empty");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readers_see_what_is_committed() {
    for support in BOTH {
        let (_dir, node) = fresh(&ONE_BROKER).await;
        connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
        let mut writer = Writer::new(&node, support, "id", MINUTE).await;
        assert_eq!(writer.write().await, ErrorCode::NONE);
        assert!(read(&node, 0).await.is_empty());
        assert_eq!(writer.end(true).await, ErrorCode::NONE);
        // Written immediately, while the marker is still being sent to the partition.
        assert_eq!(writer.write().await, ErrorCode::NONE);
        assert_eq!(writer.end(false).await, ErrorCode::NONE);
        assert_eq!(read(&node, 8).await, [4], "{support:?}");
        writer.reaches(&node, "CompleteAbort").await;
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_producer_fences_its_predecessor() {
    for support in BOTH {
        let (_dir, node) = fresh(&ONE_BROKER).await;
        connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
        let mut former = Writer::new(&node, support, "id", MINUTE).await;
        assert_eq!(former.write().await, ErrorCode::NONE);
        let mut new = Writer::new(&node, support, "id", MINUTE).await;
        assert_eq!(new.number().0, former.number().0);
        assert!(new.number().1 > former.number().1);
        assert_eq!(read(&node, 4).await, [0]);
        assert_eq!(former.end(true).await, ErrorCode::PRODUCER_FENCED);
        let fenced = match support {
            Support::Least | Support::Abortable => ErrorCode::PRODUCER_FENCED,
            Support::Adds => ErrorCode::INVALID_PRODUCER_EPOCH,
        };
        assert_eq!(former.write().await, fenced);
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
    let (dir, node) = fresh(&ONE_BROKER).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut writer = Writer::new(&node, Support::Abortable, "id", MINUTE).await;
    assert_eq!(writer.write().await, ErrorCode::NONE);
    assert_eq!(writer.end(true).await, ErrorCode::NONE);
    read(&node, 4).await;
    let describe = DescribeProducersRequest {
        topics: vec![TopicRequest { name: TOPIC, partition_indexes: vec![0] }],
    };
    let described = writer.client.call(0, &describe).await;
    let former = described.topics[0].partitions[0].active_producers[0].coordinator_epoch;
    node.stop().await;

    let node = start(dir.path(), &ONE_BROKER).await;
    writer.client = connect(&node, BROKER).await;
    assert_eq!(writer.write().await, ErrorCode::NONE);
    assert_eq!(writer.end(true).await, ErrorCode::NONE);
    read(&node, 8).await;
    assert_eq!(writer.write().await, ErrorCode::NONE);
    let (producer_id, producer_epoch) = writer.number();
    let marker = WritableTxnMarker {
        producer_id,
        producer_epoch,
        transaction_result: true,
        coordinator_epoch: former,
        ..Default::default()
    };
    let answer = writer.client.call(1, &requests::write_marker(&TOPIC, 0, marker).request).await;
    let error = answer.markers[0].topics[0].partitions[0].error_code;
    assert_eq!(ErrorCode(error), ErrorCode::TRANSACTION_COORDINATOR_FENCED);
    assert_eq!(fetch(&mut writer.client).await.last_stable_offset, 8);
    node.stop().await;
}

/// The first response was lost, so the request is repeated.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_init_ends_the_former_epoch() {
    let (_dir, node) = fresh(&ONE_BROKER).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut writer = Writer::new(&node, Support::Adds, "id", MINUTE).await;
    let former = writer.producer;
    assert_eq!(writer.write().await, ErrorCode::NONE);
    assert_eq!(writer.end(false).await, ErrorCode::NONE);
    writer.reaches(&node, "CompleteAbort").await;
    let init = former.identity().init(Duration::from_millis(MINUTE)).request;
    for _ in 0..2 {
        let answer = writer.client.call(4, &init).await;
        assert_eq!((answer.producer_id, answer.producer_epoch), writer.number());
        writer.reaches(&node, "Empty").await;
    }
    writer.producer = former;
    assert_eq!(writer.end(false).await, ErrorCode::PRODUCER_FENCED);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_with_only_aborted_offsets_exists() {
    let (_dir, node) = fresh(&[&ONE_BROKER[..], &groups::ONE_BROKER].concat()).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    groups::find(&node).await;
    let mut writer = Writer::new(&node, Support::Adds, "id", MINUTE).await;
    let error = writer.producer.commit_offset(&mut writer.client, &GROUP, &TOPIC, 5).await;
    assert_eq!(error, ErrorCode::NONE);
    assert_eq!(writer.end(false).await, ErrorCode::NONE);
    writer.reaches(&node, "CompleteAbort").await;
    assert_eq!(groups::states(&mut writer.client, &[GROUP]).await, ["Empty"]);
    let delete = requests::delete_group(&GROUP);
    for error in [ErrorCode::NONE, ErrorCode::GROUP_ID_NOT_FOUND] {
        let answer = writer.client.call(2, &delete).await;
        assert_eq!(ErrorCode(answer.results[0].error_code), error);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offsets_are_committed_by_topic_id_since_version_6() {
    let (_dir, node) = fresh(&[&ONE_BROKER[..], &groups::ONE_BROKER].concat()).await;
    let created = connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let known = created.topics[0].topic_id;
    groups::find(&node).await;
    let mut writer = Writer::new(&node, Support::Adds, "id", MINUTE).await;
    for (version, topic_id, generation_id, expected) in [
        (5, Uuid::ZERO, 1, ErrorCode::ILLEGAL_GENERATION),
        (6, known, 1, ErrorCode::GROUP_ID_NOT_FOUND),
        (6, Uuid([9; 16]), -1, ErrorCode::UNKNOWN_TOPIC_ID),
        (6, Uuid::ZERO, -1, ErrorCode::UNKNOWN_TOPIC_ID),
        (6, known, -1, ErrorCode::NONE),
    ] {
        let mut commit = writer.producer.identity().commit_offset(&GROUP, &TOPIC, 0);
        commit.version = version;
        commit.request.generation_id = generation_id;
        commit.request.topics[0].topic_id = topic_id;
        let temporary = [ErrorCode::CONCURRENT_TRANSACTIONS];
        let (error, response) = writer.client.call_retrying(&commit, &temporary).await;
        assert_eq!((error, response.topics[0].topic_id), (expected, topic_id));
    }
    node.stop().await;
}

/// Writes three records in a transaction, and returns their offset. A transaction that expires
/// before its records are appended is repeated with twice the timeout.
async fn open_transaction(node: &Node, id: &'static str, mut timeout_ms: u64) -> (Writer, i64) {
    loop {
        let mut writer = Writer::new(node, Support::Adds, id, timeout_ms).await;
        let offset = fetch(&mut writer.client).await.high_watermark;
        match writer.write().await {
            ErrorCode::NONE => return (writer, offset),
            ErrorCode::INVALID_PRODUCER_EPOCH => writer.reaches(node, "CompleteAbort").await,
            error => panic!("{error:?}"),
        }
        timeout_ms *= 2;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expired_transaction_is_aborted() {
    let (dir, node) = fresh(&ONE_BROKER).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let (mut writer, first) = open_transaction(&node, "id", 1).await;
    writer.reaches(&node, "CompleteAbort").await;
    assert_eq!(read(&node, first + 4).await, [first]);
    assert_eq!(writer.end(true).await, ErrorCode::PRODUCER_FENCED);

    // A restarted coordinator also aborts expired transactions.
    let (other, second) = open_transaction(&node, "other", 3_000).await;
    node.stop().await;
    let node = start(dir.path(), &ONE_BROKER).await;
    other.reaches(&node, "CompleteAbort").await;
    assert_eq!(read(&node, second + 4).await, [first, second]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_outlive_a_power_loss() {
    let disk = Disk::mount(Path::new("/simulated/transactions"));
    format(disk.path());
    let durable = [&ONE_BROKER[..], &[("log.flush.interval.messages", "1")]].concat();
    let node = start(disk.path(), &durable).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut committed = Writer::new(&node, Support::Adds, "committed", MINUTE).await;
    let mut open = Writer::new(&node, Support::Adds, "open", MINUTE).await;
    assert_eq!(committed.write().await, ErrorCode::NONE);
    assert_eq!(open.write().await, ErrorCode::NONE);
    assert_eq!(committed.end(true).await, ErrorCode::NONE);
    // The marker may or may not have reached the partition.
    let left = disk.after_power_loss(Path::new("/simulated/transactions-left"), 1);
    node.stop().await;

    let node = start(left.path(), &durable).await;
    committed.reaches(&node, "CompleteCommit").await;
    assert!(read(&node, 3).await.is_empty());
    open.client = connect(&node, BROKER).await;
    assert_eq!(open.end(true).await, ErrorCode::NONE);
    open.reaches(&node, "CompleteCommit").await;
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
    let (_dir, node) = fresh(&ONE_BROKER).await;
    connect(&node, BROKER).await.call(7, &create(&["t"], 1)).await;
    let mut open = Writer::new(&node, Support::Adds, "open", MINUTE).await;
    assert_eq!(open.write().await, ErrorCode::NONE);
    let empty = Writer::new(&node, Support::Abortable, "empty", MINUTE).await;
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
    let producers = vec![empty.number().0];
    let request = ListTransactionsRequest { producer_id_filters: producers, ..all.clone() };
    assert_eq!(names(list(request).await), ["empty"]);
    let request = ListTransactionsRequest { duration_filter: MINUTE as i64, ..all.clone() };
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
