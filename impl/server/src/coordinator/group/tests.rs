//! Tests the task of a partition with a local log and no network.

mod streams;

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use kraftig_formats::groups as records;
use kraftig_spec::controller::{self, ConfigResource, GROUPS_TOPIC, Image, Settings, Topic};
use kraftig_spec::coordinator;
use kraftig_spec::group::{
    ClassicMember, ClassicRecord, Client, Committed, Committing, Error, Heartbeat, Join, Protocol,
    Record, TopicPartition, Unstable,
};
use kraftig_spec::producer::{Guard, Marker};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, Uuid};
use kraftig_wire::batch::{BatchBuilder, marker_batch};
use tempfile::TempDir;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::timeout;

use super::*;
use crate::config::Config;
use crate::coordinator::runtime::{
    CoordinatorTrace, Output, Reply, StateCell, StateMachine as _, Step, Task, load,
};
use crate::storage::{
    LogDir, Partition, Prepared, ReplicaFetch, ReplicaManager, Source, TopicRef, now_ms,
};

const SEGMENT_BYTES: usize = 1 << 20;
const TOPIC_ID: TopicId = TopicId(Uuid([1; 16]));

type Response = oneshot::Receiver<Result<Answer, ErrorCode>>;

fn properties() -> BTreeMap<String, String> {
    let properties = [
        ("process.roles", "broker,controller"),
        ("node.id", "1"),
        ("controller.quorum.voters", "1@localhost:9093"),
        ("listeners", "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"),
        ("controller.listener.names", "CONTROLLER"),
        ("offsets.commit.timeout.ms", "1"),
    ];
    properties.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

pub(super) fn config() -> Config {
    Config::from_properties(properties()).unwrap()
}

/// A partition of `__consumer_offsets` and the metadata.
struct Cluster {
    _directory: TempDir,
    replicas: Arc<ReplicaManager>,
    image: Image,
    partition: Arc<Partition>,
    shared: Arc<Shared>,
}

struct Node {
    cluster: Cluster,
    task: Task<Groups>,
}

impl Cluster {
    fn append(&self, batch: BatchBuilder) {
        let source = Source::Coordinator { epoch: 0, guard: Some(Guard::UNVERIFIED) };
        self.append_from(source, &batch.build());
    }

    fn append_from(&self, source: Source, batch: &[u8]) -> i64 {
        let batch = Prepared::new(batch.to_vec().into()).unwrap();
        self.partition.append_from(source, batch, -1, now_ms()).unwrap().base_offset
    }

    /// Returns the groups that another coordinator would load.
    fn load(&self) -> Result<Groups, ErrorCode> {
        let groups = Groups::new(&self.shared, 0);
        let end = self.partition.offsets().unwrap().high_watermark;
        let mut groups = load(groups, &self.partition, 1000, end, &CoordinatorTrace::default())?;
        groups.store.remove_deleted();
        Ok(groups)
    }

    /// Adds a second replica that has to receive the records.
    fn replicate(&mut self, isr: &[i32]) {
        self.publish(|image| {
            let configs = image.configs.entry(ConfigResource::topic(GROUPS_TOPIC)).or_default();
            configs.insert("min.insync.replicas".into(), "2".into());
            let topic = Arc::make_mut(image.topics.get_mut(&TOPIC_ID).unwrap());
            let partition = Arc::make_mut(topic.partitions.get_mut(&0).unwrap());
            partition.replicas = vec![NodeId(1), NodeId(2)];
            partition.directories.clear();
            partition.isr = isr.iter().copied().map(NodeId).collect();
            partition.partition_epoch += 1;
        });
    }

    /// Publishes metadata with the group's topic, modified by `change`.
    fn publish(&mut self, change: impl FnOnce(&mut Image)) {
        let old = self.image.clone();
        let id = TopicId(Uuid([2; 16]));
        let read = Topic { name: "t".into(), id, partitions: imbl::OrdMap::new() };
        self.image.topic_ids.insert(read.name.clone(), id);
        self.image.topics.insert(id, Arc::new(read));
        change(&mut self.image);
        self.replicas.apply(&old, &self.image);
        Groups::update(&self.shared, &Arc::new(self.image.clone()));
    }

    /// The other replica has copied the log up to `offset`.
    fn copied(&self, offset: i64) {
        let fetch = ReplicaFetch {
            from: NodeId(2),
            broker_epoch: -1,
            leader_epoch: 0,
            offset,
            last_epoch: 0,
            log_start: None,
            has_waited: false,
        };
        assert_eq!(self.partition.fetched_by(&fetch), Ok(None));
    }
}

impl Node {
    fn new() -> Self {
        let config = config();
        let metadata = Settings {
            cluster_id: String::new(),
            node_id: NodeId(1),
            num_partitions: 1,
            default_replication_factor: 1,
            delete_topic_enable: true,
            static_config: properties(),
            kraft_version: 0,
        };
        let directory = tempfile::tempdir().unwrap();
        let id = DirectoryId(Uuid([7; 16]));
        let log_dir = LogDir { path: directory.path().to_owned(), id: Some(id), clean: true };
        let replicas = ReplicaManager::new(&config, Arc::new(metadata), Arc::default(), &[log_dir]);
        replicas.open().unwrap();
        let image = image(id);
        replicas.apply(&Image::default(), &image);
        let partition = replicas.find(TopicRef::Name(GROUPS_TOPIC), 0).unwrap();
        let settings = settings(&config.groups);
        let shared = Arc::new(Shared::new(&config, None, None));
        let state = Arc::new(StateCell::new(CoordinatorTrace::default()));
        let loads = Arc::new(Semaphore::new(1));
        let (_, queue) = mpsc::channel(1);
        let served = (partition.clone(), 0);
        let task = Task::new(shared.clone(), settings, loads, served, state, queue);
        let cluster = Cluster { _directory: directory, replicas, image, partition, shared };
        Self { cluster, task }
    }

    /// Serves a group with these records, although the log is empty.
    fn start(&mut self, id: &str, records: impl IntoIterator<Item = Record>) {
        let mut state = Groups::new(&self.cluster.shared, 0);
        for record in records {
            state.store.replay(id.into(), &record);
        }
        let elected = coordinator::Event::Elected { epoch: Epoch(0), end: Offset::ZERO };
        assert_eq!(self.task.state.step([elected]), Some(0));
        self.task.start(state, 0);
    }

    /// Sends a request that arrived when the task started.
    fn request(
        &mut self,
        request: impl FnOnce(&mut Groups, Reply<Answer>, &mut Output<Groups>) + Send + 'static,
    ) -> Response {
        let (reply, response) = oneshot::channel();
        let step: Step<_> = Box::new(move |groups, output| request(groups, reply, output));
        self.task.apply_all(&mut vec![(self.task.output.started, step)]);
        response
    }

    /// Sends a request of the member to the group.
    fn send(&mut self, event: impl FnOnce(Caller) -> Event) -> Response {
        let caller = Caller(1);
        let event = event(caller);
        self.request(move |groups, reply, output| {
            groups.apply(&"g".into(), event, Some((caller, reply)), output);
        })
    }

    /// A producer commits offset 7 of partition 0 in its transaction.
    fn commit_in_transaction(&mut self, id: i64, epoch: i16) -> Response {
        let Event::Commit(_, commit) = commit(Caller(1)) else { unreachable!("a commit") };
        let producer = Writer { id, epoch, guard: Some(Guard::UNVERIFIED) };
        self.request(move |groups, reply, output| {
            groups.commit_in_transaction("g".into(), commit, producer, reply, output);
        })
    }

    /// Ends the transaction of a producer of epoch 0 in the groups' log, and notifies the task.
    fn end_transaction(&self, producer_id: i64, is_committed: bool) {
        let marker = Marker {
            producer_id,
            epoch: 0,
            aborts: !is_committed,
            coordinator_epoch: 0,
            timestamp: 0,
        };
        let source = Source::TransactionMarker(marker, 0);
        let offset = self.cluster.append_from(source, &marker_batch(&marker));
        let ended = EndedTransaction { producer_id, is_committed, offset };
        let step: Step<Groups> =
            Box::new(move |groups, output| groups.end_transaction(ended, output));
        assert!(self.task.output.steps.send(step).is_ok());
    }

    /// Reads the group as request handlers do.
    fn read<T>(&self, read: impl FnOnce(Option<&Group>) -> T) -> T {
        self.task.state.with(|groups| groups.store.read("g", read)).unwrap()
    }

    /// Returns the committed offset of partition 0 that `OffsetFetch` returns.
    fn offset(&self) -> Option<i64> {
        self.read(|group| Some(group?.offsets.get("t", 0)?.offset))
    }

    /// The same with `require_stable`.
    fn stable_offset(&self) -> Result<Option<i64>, Unstable> {
        self.read(|group| stable_offset(group.unwrap()))
    }
}

fn stable_offset(group: &Group) -> Result<Option<i64>, Unstable> {
    let fetched = group.offsets.fetch("t", TopicId::default(), 0, true)?;
    Ok(fetched.map(|committed| committed.offset))
}

/// The topic of groups, with one partition.
fn image(directory: DirectoryId) -> Image {
    let partition = controller::Partition {
        replicas: vec![NodeId(1)],
        directories: vec![directory],
        isr: vec![NodeId(1)],
        removing_replicas: Vec::new(),
        adding_replicas: Vec::new(),
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader: Some(NodeId(1)),
        recovering: false,
        leader_epoch: 0,
        partition_epoch: 0,
    };
    let topic = Topic {
        name: GROUPS_TOPIC.into(),
        id: TOPIC_ID,
        partitions: std::iter::once((0, Arc::new(partition))).collect(),
    };
    let mut image = Image::default();
    let segment = [(Arc::from("segment.bytes"), Arc::from(SEGMENT_BYTES.to_string()))];
    image.configs.insert(ConfigResource::topic(GROUPS_TOPIC), segment.into_iter().collect());
    image.topic_ids.insert(topic.name.clone(), topic.id);
    image.topics.insert(topic.id, Arc::new(topic));
    image
}

fn offset(partition: i32, offset: i64) -> Record {
    let committed = Committed {
        offset,
        leader_epoch: -1,
        metadata: Text::default(),
        since: 0,
        expires: None,
        topic_id: TopicId::default(),
    };
    Record::Offset(TopicPartition { topic: "t".into(), partition }, Some(committed))
}

/// A generation with one member.
fn generation(session_ms: i32) -> Record {
    let member = ClassicMember {
        id: "a".into(),
        instance: None,
        client: Client::default(),
        rebalance_ms: 1,
        session_ms,
        subscription: "t".into(),
        assignment: "t".into(),
    };
    Record::Classic(Some(ClassicRecord {
        protocol_type: "consumer".into(),
        generation: 1,
        protocol: Some("range".into()),
        leader: Some("a".into()),
        since: 0,
        members: vec![member],
    }))
}

fn heartbeat(caller: Caller) -> Event {
    let heartbeat = Heartbeat { member: "a".into(), instance: None, generation: 1 };
    Event::Heartbeat(caller, heartbeat)
}

/// Another member joins, with a rebalance timeout of one minute.
fn join(caller: Caller) -> Event {
    let join = Join {
        member: "".into(),
        new_id: "b".into(),
        instance: None,
        client: Client::default(),
        session_ms: 60_000,
        rebalance_ms: 60_000,
        protocol_type: "consumer".into(),
        protocols: vec![Protocol { name: "range".into(), metadata: "t".into() }],
        knows_id_first: false,
        can_skip_assignment: false,
    };
    Event::Join(caller, join)
}

/// The member commits offset 7 of partition 0.
fn commit(caller: Caller) -> Event {
    let offset = Committing {
        partition: TopicPartition { topic: "t".into(), partition: 0 },
        topic_id: TopicId::default(),
        offset: 7,
        leader_epoch: -1,
        metadata: Text::default(),
    };
    let commit = Commit {
        member: "a".into(),
        instance: None,
        epoch: 1,
        knows_epochs: true,
        retention_ms: None,
        offsets: vec![offset],
    };
    Event::Commit(caller, commit)
}

fn batch(records: &[Record]) -> BatchBuilder {
    with_records(BatchBuilder::new(0, -1, 0), records)
}

/// Producer 9 writes the records in its transaction.
fn in_transaction(records: &[Record]) -> BatchBuilder {
    with_records(BatchBuilder::new_transactional(0, -1, 0, 9, 0), records)
}

fn with_records(mut batch: BatchBuilder, records: &[Record]) -> BatchBuilder {
    for record in records {
        let (key, value) = records::encode("g", record);
        batch.push(Some(&key), value.as_deref());
    }
    batch
}

#[tokio::test]
async fn a_step_that_is_larger_than_a_segment_is_written_in_parts() {
    let mut node = Node::new();
    // The topic was deleted.
    node.start(&"g".repeat(100), (0..18_000).map(|partition| offset(partition, 1)));
    assert_eq!(node.task.write().await, Ok(()));
    assert_eq!(node.cluster.partition.offsets().unwrap().high_watermark, 18_000);
    assert!(node.cluster.load().unwrap().store.groups().is_empty());
}

#[tokio::test]
async fn queued_requests_extend_sessions() {
    let mut node = Node::new();
    node.start("g", [generation(1)]);
    std::thread::sleep(Duration::from_millis(5));

    let response = node.send(heartbeat);
    assert_eq!(node.task.write().await, Ok(()));
    assert_eq!(response.await.unwrap(), Ok(Answer::Heartbeat(Ok(()))));
}

#[tokio::test]
async fn groups_are_not_served_without_a_record_that_cannot_be_read() {
    let node = Node::new();
    let mut known = batch(&[offset(0, 1)]);
    // An unknown kind, from a newer release.
    known.push(Some(b"\0\x63whatever"), Some(b"\0\0"));
    node.cluster.append(known);
    assert_eq!(node.cluster.load().unwrap().store.groups().len(), 1);
    let mut wrong = BatchBuilder::new(0, -1, 0);
    let (key, _) = records::encode("g", &offset(0, 1));
    // An unknown version, from a newer release.
    wrong.push(Some(&key), Some(b"\0\x63"));
    node.cluster.append(wrong);
    assert_eq!(node.cluster.load().err(), Some(ErrorCode::CORRUPT_MESSAGE));
}

#[tokio::test]
async fn offsets_of_a_transaction_count_when_it_is_committed() {
    let mut node = Node::new();
    node.cluster.publish(|_| ());
    node.cluster.append(batch(&[generation(60_000), offset(0, 1)]));
    node.task.load().await.unwrap();
    for (is_committed, read) in [(false, 1), (true, 7)] {
        let response = node.commit_in_transaction(9, 0);
        assert_eq!(node.stable_offset(), Ok(Some(1)), "nothing is written yet");
        assert_eq!(node.task.write().await, Ok(()));
        assert_eq!(response.await.unwrap(), Ok(Answer::Commit(vec![None])));
        assert_eq!(node.stable_offset(), Err(Unstable));
        // Another coordinator loads the same state from the log.
        assert_eq!(stable_offset(&node.cluster.load().unwrap().store.groups()["g"]), Err(Unstable));

        node.end_transaction(9, is_committed);
        node.task.apply_all(&mut Vec::new());
        assert_eq!(node.stable_offset(), Ok(Some(read)));
    }
}

#[tokio::test]
async fn a_marker_that_was_read_from_the_log_ends_no_later_transaction() {
    let mut node = Node::new();
    node.cluster.publish(|_| ());
    node.cluster.append(in_transaction(&[offset(0, 1)]));
    node.end_transaction(9, true);
    node.cluster.append(in_transaction(&[offset(0, 2)]));
    node.task.load().await.unwrap();
    node.task.apply_all(&mut Vec::new());
    assert_eq!(node.stable_offset(), Err(Unstable));
    node.end_transaction(9, false);
    node.task.apply_all(&mut Vec::new());
    assert_eq!(node.stable_offset(), Ok(Some(1)));
}

#[tokio::test]
async fn a_fenced_producer_does_not_block_others() {
    let mut node = Node::new();
    node.cluster.append(batch(&[generation(60_000), offset(0, 1)]));
    node.task.load().await.unwrap();
    let written = node.commit_in_transaction(9, 1);
    assert_eq!(node.task.write().await, Ok(()));
    let replaced = node.commit_in_transaction(9, 0);
    let other = node.send(commit);
    assert_eq!(node.task.write().await, Ok(()));
    let accepted = Ok(Answer::Commit(vec![None]));
    assert_eq!((written.await.unwrap(), other.await.unwrap()), (accepted.clone(), accepted));
    assert_eq!(replaced.await.unwrap(), Err(ErrorCode::INVALID_PRODUCER_EPOCH));
}

#[tokio::test]
async fn groups_answer_requests_without_records_while_the_log_lacks_replicas() {
    let mut node = Node::new();
    node.cluster.append(batch(&[generation(60_000), offset(0, 1)]));
    node.cluster.replicate(&[1]);
    node.task.load().await.unwrap();
    std::thread::sleep(Duration::from_millis(5));

    let address = |node: &Node| {
        node.read(|group| group.unwrap().offsets.iter().next().unwrap().1.as_ptr().addr())
    };
    let before = address(&node);
    let heartbeat = node.send(heartbeat);
    let refused = node.send(commit);
    assert_eq!(address(&node), before, "a large group is not copied for each request");
    assert_eq!(node.task.write().await, Ok(()));
    assert_eq!(heartbeat.await.unwrap(), Ok(Answer::Heartbeat(Ok(()))));
    assert!(refused.await.is_err());
    assert_eq!(node.offset(), Some(1));

    node.cluster.replicate(&[1, 2]);
    let _response = node.send(commit);
    assert!(timeout(Duration::ZERO, node.task.write()).await.is_err());
    let uncommitted = node.cluster.partition.commit_of_all().unwrap();
    assert!(uncommitted.is_some(), "the log accepts records again");
}

#[tokio::test]
async fn a_rebalance_has_its_time_when_replicas_are_back() {
    let mut node = Node::new();
    node.cluster.replicate(&[1, 2]);
    node.start("g", [generation(60_000)]);
    let _joins = node.send(join);
    node.cluster.replicate(&[1]);
    let _refused = node.send(commit);
    // Two minutes pass.
    node.task.output.started -= Duration::from_mins(2);
    node.cluster.replicate(&[1, 2]);
    for _ in 0..2 {
        let response = node.send(heartbeat);
        assert_eq!(node.task.write().await, Ok(()));
        let joins_again = Answer::Heartbeat(Err(Error::RebalanceInProgress));
        assert_eq!(response.await.unwrap(), Ok(joins_again));
    }
}

#[tokio::test]
async fn requests_fail_when_the_log_lacks_replicas_after_an_append() {
    let mut node = Node::new();
    node.cluster.replicate(&[1, 2]);
    node.cluster.append(batch(&[generation(60_000), offset(0, 1)]));
    node.cluster.copied(2);
    node.task.load().await.unwrap();
    let response = node.send(commit);
    {
        let mut write = pin!(node.task.write());
        assert!(timeout(Duration::ZERO, &mut write).await.is_err(), "the other one may copy it");
        node.cluster.replicate(&[1]);
        assert_eq!(write.await, Ok(()));
    }
    assert_eq!(response.await.unwrap(), Err(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND));
    assert_eq!(node.offset(), Some(1), "the new offset may get lost");
    node.cluster.replicate(&[1, 2]);
    node.cluster.copied(3);
    node.task.apply_all(&mut Vec::new());
    assert_eq!(node.task.write().await, Ok(()));
    assert_eq!(node.offset(), Some(7));
}

#[tokio::test]
async fn a_new_coordinator_loads_uncommitted_offsets_if_the_log_lacks_replicas() {
    let mut node = Node::new();
    node.cluster.replicate(&[1, 2]);
    node.cluster.append(batch(&[generation(60_000), offset(0, 7)]));
    node.cluster.replicate(&[1]);
    node.task.load().await.unwrap();
    // The previous coordinator may have acknowledged the commit.
    assert_eq!(node.offset(), Some(7));
}
