//! A broker with two log directories, one of which is temporarily unreadable.

use std::path::{Path, PathBuf};
use std::time::Duration;

use kraftig_log::meta_properties::FILE_NAME;
use kraftig_server::Node;
use kraftig_server::controller::records;
use kraftig_spec::controller::Record;
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::batches;
use kraftig_wire::messages::metadata_request::MetadataRequest;

use crate::client::Client;
use crate::requests::{self, create};
use crate::{BROKER, connect, format, start};

const PARTITIONS: i32 = 6;

/// Produces one record to a partition of "t". Returns the error and the offset.
pub(crate) async fn produce(client: &mut Client, index: i32) -> (ErrorCode, i64) {
    let request = requests::produce("t", index, -1, requests::batch(b"value"));
    let response = client.call(8, &request).await;
    let partition = &response.responses[0].partition_responses[0];
    (ErrorCode(partition.error_code), partition.base_offset)
}

/// Returns the leader of each partition of "t", as seen by clients.
async fn leaders(client: &mut Client) -> Vec<i32> {
    let topics =
        client.call(12, &MetadataRequest { topics: None, ..Default::default() }).await.topics;
    let topic = topics.into_iter().find(|topic| topic.name.as_deref() == Some("t")).unwrap();
    let mut partitions = topic.partitions;
    partitions.sort_by_key(|partition| partition.partition_index);
    partitions.iter().map(|partition| partition.leader_id).collect()
}

/// Returns the partitions of "t" in a log directory.
fn held(dir: &Path) -> Vec<i32> {
    (0..PARTITIONS).filter(|index| dir.join(format!("t-{index}")).exists()).collect()
}

/// Returns the number of replicas whose directory was reported to the controller.
fn assignments(metadata_dir: &Path) -> usize {
    let log = metadata_dir.join("__cluster_metadata-0/00000000000000000000.log");
    // The last batch may be incomplete.
    let batches = batches(std::fs::read(log).unwrap().into()).map_while(Result::ok);
    let batches = batches.filter(|batch| !batch.header().is_control());
    let records = batches.flat_map(|batch| {
        let records = batch.records(usize::MAX).unwrap();
        let decode = |record: Result<kraftig_wire::batch::Record<'_>, _>| {
            records::decode(record.unwrap().value.unwrap()).unwrap()
        };
        records.into_iter().map(decode).collect::<Vec<_>>()
    });
    let is_assignment = |record: &Record| matches!(record, Record::PartitionChange(change) if change.directories.is_some());
    records.filter(is_assignment).count()
}

/// Two log directories with the topic "t". Each partition has one record. The second directory has
/// half of the partitions.
struct Dirs {
    _root: tempfile::TempDir,
    good: PathBuf,
    bad: PathBuf,
    both: String,
}

impl Dirs {
    async fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let [good, bad] = ["good", "bad"].map(|name| root.path().join(name));
        for dir in [&good, &bad] {
            std::fs::create_dir(dir).unwrap();
            format(dir);
        }
        let both = format!("{},{}", good.display(), bad.display());
        let dirs = Self { _root: root, good, bad, both };
        let node = dirs.start().await;
        let mut client = connect(&node, BROKER).await;
        assert_eq!(client.call(7, &create(&["t"], PARTITIONS)).await.topics[0].error_code, 0);
        for index in 0..PARTITIONS {
            assert_eq!(produce(&mut client, index).await, (ErrorCode::NONE, 0));
        }
        while assignments(&dirs.good) < PARTITIONS as usize {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        node.stop().await;
        dirs
    }

    async fn start(&self) -> Node {
        start(&self.good, &[("log.dirs", &self.both)]).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partitions_in_an_unreadable_directory_are_not_recreated() {
    let dirs = Dirs::new().await;
    let there = held(&dirs.bad);
    assert_eq!((held(&dirs.good).len(), there.len()), (3, 3), "partitions are spread evenly");

    let properties = std::fs::read(dirs.bad.join(FILE_NAME)).unwrap();
    std::fs::write(dirs.bad.join(FILE_NAME), "version=1\n").unwrap();
    for start in 1..3 {
        let node = dirs.start().await;
        let mut client = connect(&node, BROKER).await;
        let leaders = leaders(&mut client).await;
        for index in 0..PARTITIONS {
            let is_there = there.contains(&index);
            assert_eq!(leaders[index as usize], if is_there { -1 } else { 1 }, "partition {index}");
            let produced = produce(&mut client, index).await;
            if is_there {
                assert_eq!(produced.0, ErrorCode::KAFKA_STORAGE_ERROR, "partition {index}");
                assert_eq!(
                    client.fetch("t", index, 0).await.error_code,
                    ErrorCode::KAFKA_STORAGE_ERROR.0
                );
            } else {
                assert_eq!(produced, (ErrorCode::NONE, start), "partition {index}");
            }
        }
        // New partitions are created in the readable directory.
        let name = format!("new-{start}");
        assert_eq!(client.call(7, &create(&[&name], 2)).await.topics[0].error_code, 0);
        node.stop().await;
        assert_eq!(held(&dirs.good).len(), 3);
    }

    std::fs::write(dirs.bad.join(FILE_NAME), properties).unwrap();
    let node = dirs.start().await;
    let mut client = connect(&node, BROKER).await;
    assert_eq!(leaders(&mut client).await, [1; PARTITIONS as usize]);
    for index in 0..PARTITIONS {
        let next = if there.contains(&index) { 1 } else { 3 };
        assert_eq!(produce(&mut client, index).await, (ErrorCode::NONE, next), "partition {index}");
    }
    node.stop().await;
    assert_eq!(held(&dirs.bad), there);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_partition_in_two_directories_is_neither_opened_nor_truncated() {
    let dirs = Dirs::new().await;
    let name = format!("t-{}", held(&dirs.bad)[0]);
    let [first, second] = [&dirs.good, &dirs.bad].map(|dir| dir.join(&name));
    std::fs::create_dir(&first).unwrap();
    std::fs::copy(second.join("partition.metadata"), first.join("partition.metadata")).unwrap();
    let log = first.join("00000000000000000000.log");
    std::fs::write(&log, "torn").unwrap();
    let doubled: i32 = name[2..].parse().unwrap();
    let expected = |index| {
        if index == doubled { (ErrorCode::KAFKA_STORAGE_ERROR, -1) } else { (ErrorCode::NONE, 1) }
    };
    let node = dirs.start().await;
    let mut client = connect(&node, BROKER).await;
    for index in 0..PARTITIONS {
        assert_eq!(produce(&mut client, index).await, expected(index), "partition {index}");
    }
    node.stop().await;
    assert_eq!(std::fs::read(&log).unwrap(), b"torn");

    std::fs::remove_dir_all(&first).unwrap();
    let node = dirs.start().await;
    let mut client = connect(&node, BROKER).await;
    assert_eq!(produce(&mut client, doubled).await, (ErrorCode::NONE, 1));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_partition_that_cannot_be_opened_does_not_affect_others() {
    let dirs = Dirs::new().await;
    let name = format!("t-{}", held(&dirs.good)[0]);
    // A file in place of the partition, and directories that do not belong to Kafka.
    let aside = dirs.good.join("aside");
    std::fs::rename(dirs.good.join(&name), &aside).unwrap();
    std::fs::write(dirs.good.join(&name), "a file").unwrap();
    let own = dirs.good.join("backup-2024");
    std::fs::create_dir(&own).unwrap();
    std::fs::write(own.join("notes.deleted"), "mine").unwrap();
    for records in 1..3 {
        let node = dirs.start().await;
        let mut client = connect(&node, BROKER).await;
        for index in 0..PARTITIONS {
            let expected = if name == format!("t-{index}") {
                (ErrorCode::KAFKA_STORAGE_ERROR, -1)
            } else {
                (ErrorCode::NONE, records)
            };
            assert_eq!(produce(&mut client, index).await, expected, "partition {index}");
        }
        node.stop().await;
        assert_eq!(std::fs::read(dirs.good.join(&name)).unwrap(), b"a file");
        assert_eq!(std::fs::read(own.join("notes.deleted")).unwrap(), b"mine");
    }
    std::fs::remove_file(dirs.good.join(&name)).unwrap();
    std::fs::rename(&aside, dirs.good.join(&name)).unwrap();
    let node = dirs.start().await;
    let mut client = connect(&node, BROKER).await;
    let index = name[2..].parse().unwrap();
    assert_eq!(produce(&mut client, index).await, (ErrorCode::NONE, 1));
    node.stop().await;
}
