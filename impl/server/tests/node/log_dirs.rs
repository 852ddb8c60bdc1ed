//! Log directories in the responses of a broker.

use bytes::Bytes;
use kraftig_wire::Str;
use kraftig_wire::batch::BatchBuilder;
use kraftig_wire::messages::describe_log_dirs_request::{
    DescribableLogDirTopic, DescribeLogDirsRequest,
};
use kraftig_wire::messages::describe_log_dirs_response::DescribeLogDirsResult;

use crate::requests::{self, create};
use crate::{BROKER, connect, fresh};

/// Returns topic, partition, size and whether it is a future replica.
fn replicas(result: &DescribeLogDirsResult) -> Vec<(&str, i32, i64, bool)> {
    let topics = result.topics.iter().flat_map(|topic| {
        let name = topic.name.as_str();
        topic
            .partitions
            .iter()
            .map(move |one| (name, one.partition_index, one.partition_size, one.is_future_key))
    });
    topics.collect()
}

fn records() -> Bytes {
    let mut batch = BatchBuilder::new(0, 0, 0);
    batch.push(None, Some(&[7; 100]));
    batch.build()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sizes_and_disk_space() {
    let (dir, node) = fresh(&[]).await;
    let mut client = connect(&node, BROKER).await;
    client.call(7, &create(&["a", "b"], 2)).await;
    let size = records().len() as i64;
    client.call(12, &requests::produce("a", 1, 1, records())).await;
    // A move that another process has started.
    let future = dir.path().join("b-0.0123456789abcdef0123456789abcdef-future");
    std::fs::create_dir(&future).unwrap();
    std::fs::write(future.join("00000000000000000000.log"), [0; 50]).unwrap();
    std::fs::write(future.join("00000000000000000000.index"), [0; 8]).unwrap();

    let all = DescribeLogDirsRequest { topics: None };
    for version in 1..=4 {
        let response = client.call(version, &all).await;
        let [result] = &response.results[..] else { panic!("{response:?}") };
        assert_eq!((response.error_code, result.error_code), (0, 0));
        assert_eq!(result.log_dir, *dir.path().to_str().unwrap());
        let expected = [
            ("a", 0, 0, false),
            ("a", 1, size, false),
            ("b", 0, 0, false),
            ("b", 0, 50, true),
            ("b", 1, 0, false),
        ];
        assert_eq!(replicas(result), expected);
        assert_eq!(result.topics[0].partitions[1].offset_lag, 0);
        let room = (result.total_bytes, result.usable_bytes);
        if version < 4 {
            assert_eq!(room, (-1, -1));
        } else {
            assert!(0 <= room.1 && room.1 < room.0, "{room:?}");
        }
    }
    let asked = |topic: &'static str, partitions: &[i32]| DescribableLogDirTopic {
        topic: Str::from_static(topic),
        partitions: partitions.to_vec(),
    };
    let some = vec![asked("a", &[1, 7]), asked("b", &[]), asked("unknown", &[0])];
    let response = client.call(4, &DescribeLogDirsRequest { topics: Some(some) }).await;
    assert_eq!(replicas(&response.results[0]), [("a", 1, size, false)]);
    node.stop().await;
}
