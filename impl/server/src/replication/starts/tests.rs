use std::path::Path;

use kraftig_spec::controller::{self, Image, Settings, Topic};
use kraftig_spec::partition::{FetchAnswer, Fetched};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, TopicId, Uuid};
use kraftig_wire::batch::BatchBuilder;
use tokio::time::timeout;

use super::*;
use crate::config::Config;
use crate::replication::fetcher::{Inbox, Lane};
use crate::storage::{LogDir, Next, TopicRef};

const LEADER_EPOCH: i32 = 4;
/// Timeout of a wait.
const LIMIT: Duration = Duration::from_mins(1);

fn directory(number: u8) -> DirectoryId {
    DirectoryId(Uuid([number; 16]))
}

/// Returns three replicas with two records each that follow node 2. The first one has its own log
/// directory.
fn followers(path: &Path) -> (Arc<ReplicaManager>, Vec<Arc<Partition>>) {
    let properties = [
        ("process.roles", "broker"),
        ("node.id", "1"),
        ("controller.quorum.voters", "2@localhost:9093"),
        ("controller.listener.names", "CONTROLLER"),
    ];
    let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let properties = BTreeMap::from(properties);
    let settings = Settings {
        cluster_id: String::new(),
        node_id: NodeId(1),
        num_partitions: 1,
        default_replication_factor: 1,
        delete_topic_enable: true,
        static_config: properties.clone(),
        kraft_version: 0,
    };
    let config = Config::from_properties(properties).unwrap();
    let directories = [1, 2].map(|number| {
        let path = path.join(number.to_string());
        std::fs::create_dir(&path).unwrap();
        LogDir { path, id: Some(directory(number)), clean: true }
    });
    let replicas = ReplicaManager::new(&config, Arc::new(settings), Arc::default(), &directories);
    replicas.open().unwrap();

    let partition = |number| controller::Partition {
        replicas: vec![NodeId(1), NodeId(2)],
        directories: vec![directory(number), directory(9)],
        isr: vec![NodeId(1), NodeId(2)],
        removing_replicas: Vec::new(),
        adding_replicas: Vec::new(),
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader: Some(NodeId(2)),
        recovering: false,
        leader_epoch: LEADER_EPOCH,
        partition_epoch: 0,
    };
    let partitions = [1, 2, 2].map(|number| Arc::new(partition(number)));
    let id = TopicId(Uuid([1; 16]));
    let topic = Topic { name: "t".into(), id, partitions: (0..).zip(partitions).collect() };
    let mut image = Image::default();
    image.topic_ids.insert(topic.name.clone(), id);
    image.topics.insert(id, Arc::new(topic));
    replicas.apply(&Image::default(), &image);

    let found = (0..3).map(|index| replicas.find(TopicRef::Name("t"), index).unwrap());
    let found: Vec<_> = found.collect();
    for partition in &found {
        let mut batch = BatchBuilder::new(0, LEADER_EPOCH, now_ms());
        batch.push(None, Some(b"1"));
        batch.push(None, Some(b"2"));
        let (end, log_start) = (Offset(2), Offset::ZERO);
        let answer = FetchAnswer {
            leader_epoch: Epoch(LEADER_EPOCH),
            offset: Offset::ZERO,
            outcome: Fetched::Records { end, high_watermark: end, log_start },
        };
        partition.take_answer(answer, &batch.build()).unwrap();
    }
    (replicas, found)
}

/// Waits for partitions in the inbox.
async fn next(inbox: &Inbox) -> BTreeSet<Key> {
    loop {
        let partitions = inbox.take_changed();
        if !partitions.is_empty() {
            return partitions;
        }
        inbox.more.notified().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_disk_delays_only_its_own_partitions() {
    let path = tempfile::tempdir().unwrap();
    let (replicas, partitions) = followers(path.path());
    let slow = partitions[0].directory.clone();
    assert!(!Arc::ptr_eq(&slow, &partitions[1].directory));
    let flushes = slow.flushes.available_permits();
    let held = slow.flushes.acquire_many(flushes.try_into().unwrap()).await.unwrap();

    let lanes = Arc::new(Lanes::default());
    let inbox = lanes.inbox(Lane::Main).clone();
    let starts = Starts::new(replicas, lanes, Duration::ZERO);
    let begin = |index: usize| {
        let partition = partitions[index].clone();
        starts.add(Start { partition, leader_epoch: LEADER_EPOCH, offset: 1 });
    };
    let notified = || async {
        let partitions = timeout(LIMIT, next(&inbox)).await;
        partitions.expect("the leader is notified").into_iter()
    };
    begin(0);
    for other in [1, 2] {
        begin(other);
        assert!(notified().await.eq([partitions[other].key()]));
    }
    assert!(starts.is_busy());
    drop(held);
    assert!(notified().await.eq([partitions[0].key()]));
    assert!(partitions.iter().all(|one| one.offsets().unwrap().start == 1));
    assert!(!partitions.iter().any(|one| one.has_unstored_start()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_was_raised_otherwise_is_stored_and_then_reported() {
    let path = tempfile::tempdir().unwrap();
    let (replicas, partitions) = followers(path.path());
    let partition = &partitions[0];
    let reported = || match partition.next_fetch(NodeId(2)) {
        Next::Fetch { position, .. } => position.log_start,
        other => panic!("{other:?}"),
    };
    partition.change_built_log(|log, _| log.advance_start_to(1, now_ms())).unwrap().unwrap();
    assert_eq!((partition.has_unstored_start(), reported()), (true, 0));

    let lanes = Arc::new(Lanes::default());
    let inbox = lanes.inbox(Lane::Main).clone();
    Starts::new(replicas, lanes, Duration::ZERO).store(partition.clone());
    let notified = timeout(LIMIT, next(&inbox)).await.expect("the leader is notified");
    assert!(notified.into_iter().eq([partition.key()]));
    assert_eq!((partition.has_unstored_start(), reported()), (false, 1));
    let checkpoint = std::fs::read_to_string(path.path().join("1/log-start-offset-checkpoint"));
    assert_eq!(checkpoint.unwrap(), "0\n1\nt 0 1\n");
}
