//! A node with two log directories, of which one stops responding.

#[path = "../node/client.rs"]
#[expect(dead_code, reason = "other tests need more of it")]
mod client;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use client::Client;
use kraftig_log::bootstrap;
use kraftig_log::disk::simulated::Disk;
use kraftig_log::meta_properties::{MetaProperties, Version, random_uuid};
use kraftig_server::config::Config;
use kraftig_server::{ServerOptions, run_then};
use kraftig_spec::types::{DirectoryId, NodeId};
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::BatchBuilder;
use kraftig_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use kraftig_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use kraftig_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::messages::heartbeat_request::HeartbeatRequest;
use kraftig_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kraftig_wire::messages::sync_group_request::SyncGroupRequest;
use rustix::process::{Signal, getpid, kill_process};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Maximum number of threads of a node.
const MAX_THREADS: usize = 64;
/// Number of requests of each kind for the stalled disk: more than a node has threads.
const STALLED_REQUESTS: usize = 40;
/// Timeout of a test.
const PATIENCE: Duration = Duration::from_mins(2);
const PARTITIONS: i32 = 4;

fn format(directory: &Path) {
    let features = [("metadata.version", 29)];
    bootstrap::write(directory, &bootstrap::feature_records(features), 0).unwrap();
    let properties = MetaProperties {
        version: Version::V1,
        cluster_id: Some("4L6g3nShT-eMCtK--X86sw".to_owned()),
        node_id: Some(NodeId(1)),
        directory_id: Some(DirectoryId(random_uuid().unwrap())),
    };
    properties.write(directory).unwrap();
}

fn config(responsive: &Path, stalled: &Path) -> Config {
    let (responsive, stalled) = (responsive.to_str().unwrap(), stalled.to_str().unwrap());
    let properties = [
        ("process.roles", "broker,controller"),
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", "1@127.0.0.1:9093"),
        ("log.dirs", &format!("{responsive},{stalled}")),
        ("metadata.log.dir", responsive),
        ("offsets.topic.num.partitions", "1"),
        ("offsets.topic.replication.factor", "1"),
        ("group.initial.rebalance.delay.ms", "0"),
        // A checkpoint also waits for the stalled disk.
        ("replica.high.watermark.checkpoint.interval.ms", "1"),
    ];
    let properties: BTreeMap<String, String> =
        properties.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    Config::from_properties(properties).unwrap()
}

async fn produce(client: &mut Client, partition: i32) -> i16 {
    let mut batch = BatchBuilder::new(0, -1, 0);
    batch.push(None, Some(b"value"));
    let data = PartitionProduceData { index: partition, records: Some(batch.build()) };
    let topic =
        TopicProduceData { name: "t".into(), partition_data: vec![data], ..Default::default() };
    let request = ProduceRequest {
        acks: -1,
        timeout_ms: 60_000,
        topic_data: vec![topic],
        ..Default::default()
    };
    client.ask(8, &request).await.responses[0].partition_responses[0].error_code
}

async fn fetch(client: &mut Client, partition: i32) -> i16 {
    let asked = FetchPartition {
        partition,
        current_leader_epoch: -1,
        partition_max_bytes: 1000,
        ..Default::default()
    };
    let topic = FetchTopic { topic: "t".into(), partitions: vec![asked], ..Default::default() };
    let request = FetchRequest {
        replica_id: -1,
        max_bytes: 1000,
        session_epoch: -1,
        topics: vec![topic],
        ..Default::default()
    };
    client.ask(12, &request).await.responses[0].partitions[0].error_code
}

async fn list_offsets(client: &mut Client, partition: i32) -> i16 {
    let asked =
        ListOffsetsPartition { partition_index: partition, current_leader_epoch: -1, timestamp: 0 };
    let topic = ListOffsetsTopic { name: "t".into(), partitions: vec![asked] };
    let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
    client.ask(4, &request).await.topics[0].partitions[0].error_code
}

/// Deletes the records of a partition before an offset.
async fn delete_records(client: &mut Client, partition: i32, offset: i64) -> i16 {
    let partitions = vec![DeleteRecordsPartition { partition_index: partition, offset }];
    let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: 60_000 };
    client.ask(1, &request).await.topics[0].partitions[0].error_code
}

/// The only member of a group.
struct Member {
    client: Client,
    id: kraftig_wire::Str,
    generation: i32,
}

impl Member {
    async fn join(mut client: Client) -> Self {
        let protocols =
            vec![JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }];
        let request = JoinGroupRequest {
            group_id: "g".into(),
            session_timeout_ms: 60_000,
            rebalance_timeout_ms: 60_000,
            protocol_type: "consumer".into(),
            protocols,
            ..Default::default()
        };
        let joined = loop {
            // The first request creates the topic of the groups.
            client.ask(0, &FindCoordinatorRequest { key: "g".into(), ..Default::default() }).await;
            let response = client.ask(2, &request).await;
            if response.error_code == 0 {
                break response;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        };
        let (id, generation) = (joined.member_id, joined.generation_id);
        let request = SyncGroupRequest {
            group_id: "g".into(),
            generation_id: generation,
            member_id: id.clone(),
            ..Default::default()
        };
        assert_eq!(client.ask(0, &request).await.error_code, 0);
        Self { client, id, generation }
    }

    async fn heartbeat(&mut self) -> i16 {
        let request = HeartbeatRequest {
            group_id: "g".into(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            ..Default::default()
        };
        self.client.ask(0, &request).await.error_code
    }
}

/// Returns the partitions of "t" in a log directory.
async fn partitions_in(client: &mut Client, directory: &Path) -> Vec<i32> {
    let response = client.ask(1, &DescribeLogDirsRequest { topics: None }).await;
    let found = response.results.into_iter().find(|one| Path::new(&*one.log_dir) == directory);
    let topics = found.unwrap().topics.into_iter().filter(|topic| *topic.name == *"t");
    topics.flat_map(|topic| topic.partitions).map(|one| one.partition_index).collect()
}

fn threads() -> usize {
    std::fs::read_dir("/proc/self/task").unwrap().count()
}

async fn test(address: SocketAddr, disk: &Disk, responsive: &Path) {
    let mut client = Client::connect(address).await;
    // The first partition is in the first directory.
    let mut member = Member::join(Client::connect(address).await).await;
    assert!(responsive.join("__consumer_offsets-0").exists());
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: PARTITIONS,
        replication_factor: 1,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, ..Default::default() };
    assert_eq!(client.ask(5, &request).await.topics[0].error_code, 0);
    for partition in 0..PARTITIONS {
        assert_eq!(produce(&mut client, partition).await, 0);
    }
    let working = partitions_in(&mut client, responsive).await;
    let stalled: Vec<_> = (0..PARTITIONS).filter(|index| !working.contains(index)).collect();
    assert!(!working.is_empty() && !stalled.is_empty(), "{working:?} {stalled:?}");

    let stall = disk.stall();
    let mut waiting = JoinSet::new();
    for number in 0..STALLED_REQUESTS {
        let partition = stalled[number % stalled.len()];
        let mut clients = Vec::new();
        for _ in 0..3 {
            clients.push(Client::connect(address).await);
        }
        let [mut one, mut other, mut third] = <[Client; 3]>::try_from(clients).ok().unwrap();
        waiting.spawn_local(async move { produce(&mut one, partition).await });
        waiting.spawn_local(async move { fetch(&mut other, partition).await });
        waiting.spawn_local(async move { list_offsets(&mut third, partition).await });
        // Requests that need only the other disk are answered.
        let partition = working[number % working.len()];
        assert_eq!(produce(&mut client, partition).await, 0);
        assert_eq!(fetch(&mut client, partition).await, 0);
        assert_eq!(list_offsets(&mut client, partition).await, 0);
        assert_eq!(member.heartbeat().await, 0);
        let metadata = MetadataRequest { topics: None, ..Default::default() };
        assert_eq!(client.ask(9, &metadata).await.brokers.len(), 1);
    }
    assert_eq!(delete_records(&mut client, working[0], 1).await, 0);
    let most = threads();
    assert!(most <= MAX_THREADS, "{most} threads");
    drop(stall);
    while let Some(error) = waiting.join_next().await {
        let error = ErrorCode(error.unwrap());
        // Requests that may use several disks fail immediately, and clients retry them.
        assert!([ErrorCode::NONE, ErrorCode::KAFKA_STORAGE_ERROR].contains(&error), "{error}");
    }
}

#[test]
fn only_requests_for_a_stalled_disk_wait() {
    let responsive = tempfile::tempdir().unwrap();
    let disk = Disk::mount(Path::new("/simulated/stalled"));
    format(responsive.path());
    format(disk.path());
    let config = config(responsive.path(), disk.path());
    let (ready, address) = mpsc::channel();
    let node = std::thread::spawn(move || {
        run_then(config, ServerOptions::default(), |node| {
            ready.send(node.address("PLAINTEXT").unwrap()).unwrap();
        })
    });
    let address = address.recv().expect("the node starts");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let test = async { timeout(PATIENCE, test(address, &disk, responsive.path())).await };
    let ended = runtime.block_on(tokio::task::LocalSet::new().run_until(test));
    assert!(ended.is_ok(), "no answer with {} threads", threads());
    kill_process(getpid(), Signal::TERM).unwrap();
    node.join().unwrap().unwrap();
}
