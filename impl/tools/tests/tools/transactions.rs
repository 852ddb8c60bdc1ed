//! Calls `kraftig transactions` as a user does, while a transaction is open.

use std::time::{SystemTime, UNIX_EPOCH};

use kraftig_client::{Bootstrap, Client, HostPort, Options, To};
use kraftig_wire::batch::{BatchBuilder, TimestampType, set_max_timestamp};
use kraftig_wire::messages::init_producer_id_request::InitProducerIdRequest;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kraftig_wire::{ErrorCode, Str};
use serde_json::Value;

use super::*;

const ID: &str = "payments";

/// Writes a record to the first topic in a transaction, and leaves the transaction open. Returns
/// the id of the producer.
async fn begin(client: &Client) -> i64 {
    let init = InitProducerIdRequest {
        transactional_id: Some(Str::from(ID)),
        transaction_timeout_ms: 60_000,
        ..InitProducerIdRequest::default()
    };
    let producer = client.send(To::Transaction(ID), &init, |it| it.error_code).await.unwrap();
    assert_eq!(producer.error_code, 0);
    let metadata = MetadataRequest { topics: None, ..MetadataRequest::default() };
    let metadata = client.send(To::Any, &metadata, |it| it.error_code).await.unwrap();
    let topic = metadata.topics.iter().find(|topic| !topic.is_internal).unwrap();

    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64;
    let (id, epoch) = (producer.producer_id, producer.producer_epoch);
    let mut batch = BatchBuilder::new_transactional(0, -1, now, id, epoch);
    batch.push(None, Some(b"a"));
    let mut batch = batch.build().to_vec();
    // The sequence number of the first record.
    batch[53..57].copy_from_slice(&[0; 4]);
    // This also updates the checksum.
    set_max_timestamp(&mut batch, TimestampType::CreateTime, now).unwrap();
    let data = PartitionProduceData { index: 0, records: Some(batch.into()) };
    let request = ProduceRequest {
        transactional_id: Some(Str::from(ID)),
        acks: -1,
        timeout_ms: 60_000,
        topic_data: vec![TopicProduceData {
            topic_id: topic.topic_id,
            partition_data: vec![data],
            ..TopicProduceData::default()
        }],
    };
    let error = |it: &kraftig_wire::messages::produce_response::ProduceResponse| {
        it.responses[0].partition_responses[0].error_code
    };
    let written = client.send(To::Node(1), &request, error).await.unwrap();
    assert_eq!(ErrorCode(error(&written)), ErrorCode::NONE);
    id
}

fn begin_on(node: &Node) -> i64 {
    let address = node.0.bootstrap_servers();
    let (host, port) = address.rsplit_once(':').unwrap();
    let address = HostPort { host: host.to_owned(), port: port.parse().unwrap() };
    let client = Client::new(Bootstrap::Brokers(vec![address]), Options::default());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(begin(&client))
}

#[test]
fn an_open_transaction_is_described_and_aborted() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic orders --partitions 1").1, 0);
    let producer = begin_on(&node);

    let width = producer.to_string().len().max("ProducerId".len());
    let table = format!(
        "TransactionalId\tCoordinator\t{:<width$}\tTransactionState\t\n{ID:<15}\t1          \t{producer:<width$}\tOngoing         \t\n",
        "ProducerId"
    );
    assert_eq!(node.run("transactions list"), (table, 0));
    assert_eq!(node.run("transactions list --duration-filter 600000").0.lines().count(), 1);
    assert_eq!(node.run("transactions list --transactional-id-pattern x.*").0.lines().count(), 1);
    let json = |call: &str| {
        let (json, status) = node.run(&format!("transactions --json {call}"));
        assert_eq!(status, 0);
        serde_json::from_str::<Value>(&json).unwrap()
    };
    let described = json("describe --transactional-id payments");
    assert_eq!(described[0]["topicPartitions"], Value::from(["orders-0"].to_vec()));
    assert_eq!(described[0]["coordinatorId"], 1);
    assert_eq!(node.run("transactions describe --transactional-id other"), (String::new(), 1));

    let producers = "describe-producers --topic orders --partition 0";
    assert_eq!(json(producers)[0]["currentTransactionStartOffset"], 0);
    assert_eq!(json(&format!("{producers} --broker-id 1"))[0]["producerId"], producer);
    // Its coordinator knows the transaction.
    let hanging = json("find-hanging --topic orders --max-transaction-timeout 0");
    assert_eq!(hanging, Value::from(Vec::<Value>::new()));
    let abort = "transactions abort --topic orders --partition 0 --start-offset";
    assert_eq!(node.run(&format!("{abort} 5")), (String::new(), 1));
    assert_eq!(node.run(&format!("{abort} 0")), (String::new(), 0));
    assert_eq!(json(producers)[0]["currentTransactionStartOffset"], Value::Null);

    let terminate = "transactions forceTerminateTransaction --transactionalId payments";
    assert_eq!(node.run(terminate), (String::new(), 0));
    assert_ne!(json("list")[0]["transactionState"], "Ongoing");
}

#[test]
fn the_last_records_are_found_before_markers_and_aborted_records() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic orders").1, 0);
    assert_eq!(super::console::produce(&node, "--topic orders", "x\ny\nz\n").1, 0);
    begin_on(&node);
    let last = |flags: &str| node.run(&format!("console-consumer --topic orders --last 2{flags}"));
    let check = || {
        assert_eq!(last(""), ("z\na\n".to_owned(), 0));
        assert_eq!(last(" --isolation-level read_committed"), ("y\nz\n".to_owned(), 0));
    };
    check();
    let abort = "transactions abort --topic orders --partition 0 --start-offset 3";
    assert_eq!(node.run(abort), (String::new(), 0));
    check();
}
