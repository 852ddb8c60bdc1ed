//! Calls `kraftig get-offsets` and `kraftig delete-records` as a user does, with a running node.

use std::fs;

use kraftig_client::{Bootstrap, Client, HostPort, Options, To};
use kraftig_wire::batch::BatchBuilder;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};

use super::*;

pub(super) fn client(node: &Node) -> Client {
    let address = node.0.bootstrap_servers();
    let (host, port) = address.rsplit_once(':').unwrap();
    let address = HostPort { host: host.to_owned(), port: port.parse().unwrap() };
    Client::new(Bootstrap::Brokers(vec![address]), Options::default())
}

/// Writes records to the first partition of a topic.
pub(super) fn write(node: &Node, topic: &str, count: usize) {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    let mut batch = BatchBuilder::new(0, -1, now);
    (0..count).for_each(|_| batch.push(None, Some(b"value")));
    let partition = PartitionProduceData { index: 0, records: Some(batch.build()) };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let client = client(node);
        let all = MetadataRequest { topics: None, ..MetadataRequest::default() };
        let topics = client.send(To::Any, &all, |_| 0).await.unwrap().topics;
        let found = topics.iter().find(|it| it.name.as_deref() == Some(topic)).unwrap();
        let topic_data = TopicProduceData {
            name: topic.into(),
            topic_id: found.topic_id,
            partition_data: vec![partition],
        };
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: 10_000,
            topic_data: vec![topic_data],
            ..ProduceRequest::default()
        };
        let written = client.send(To::Any, &request, |response| {
            response.responses[0].partition_responses[0].error_code
        });
        let written = written.await.unwrap();
        assert_eq!(written.responses[0].partition_responses[0].error_code, 0);
    });
}

#[test]
fn offsets_are_printed_and_records_deleted() {
    let node = Node::start();
    for topic in ["orders", "returns"] {
        assert_eq!(node.run(&format!("topics --create --topic {topic} --partitions 2")).1, 0);
    }
    write(&node, "orders", 5);
    let offsets = |flags: &str| node.run(&format!("get-offsets {flags}")).0;
    assert_eq!(offsets(""), "orders:0:5\norders:1:0\nreturns:0:0\nreturns:1:0\n");
    assert_eq!(offsets("--topic ord.* --partitions 0"), "orders:0:5\n");
    assert_eq!(offsets("--topic-partitions orders:1-,returns:-1"), "orders:1:0\nreturns:0:0\n");
    // Only one partition has a record since this time.
    assert_eq!(offsets("--time 0"), "orders:0:0\n");
    assert_eq!(
        offsets("--topic orders --partitions 0 --json"),
        "[{\"offset\":5,\"partition\":0,\"topic\":\"orders\"}]\n"
    );
    assert_eq!(node.run("get-offsets --topic missing"), (String::new(), 1));

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("offsets.json");
    let delete = format!("delete-records --offset-json-file {}", file.display());
    let entry = |partition, offset| {
        format!(r#"{{"topic": "orders", "partition": {partition}, "offset": {offset}}}"#)
    };
    fs::write(&file, format!(r#"{{"partitions": [{}, {}]}}"#, entry(0, 3), entry(1, 3))).unwrap();
    let (deleted, status) = node.run(&delete);
    let lines: Vec<&str> = deleted.lines().collect();
    assert_eq!(
        lines[..2],
        ["Executing records delete operation", "Records delete operation completed:"]
    );
    assert_eq!(lines[2], "partition: orders-0\tlow_watermark: 3");
    assert!(lines[3].starts_with("partition: orders-1\terror: "), "{deleted}");
    assert_eq!(status, 1);
    assert_eq!(offsets("--topic orders --partitions 0 --time earliest"), "orders:0:3\n");
    fs::write(&file, "{}").unwrap();
    assert_eq!(node.run(&delete), (String::new(), 1));
}
