//! Invalid or malicious requests, which must not affect the node.

use std::time::Duration;

use kraftig_wire::encode_request_frame;
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};

use crate::client::Client;
use crate::{BROKER, CONTROLLER, connect, fresh};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn garbage_ends_its_own_connection() {
    let (_dir, node) = fresh(&[("socket.request.max.bytes", "1000")]).await;
    let mut other = connect(&node, BROKER).await;
    let cases: [&[u8]; 7] = [
        b"GET / HTTP/1.1\r\n\r\n",
        &[0xff, 0xff, 0xff, 0xfb, 1, 2, 3],
        // One byte more than the limit, an empty frame, and an unknown API.
        &[0, 0, 3, 0xe9],
        &[0, 0, 0, 0],
        &[0, 0, 0, 10, 0x27, 0x0f, 0, 0, 0, 0, 0, 1, 0xff, 0xff],
        // Metadata version 99, and version 1 with an array that exceeds the frame.
        &[0, 0, 0, 10, 0, 3, 0, 99, 0, 0, 0, 1, 0xff, 0xff],
        &[0, 0, 0, 14, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff],
    ];
    for case in cases {
        let mut client = connect(&node, BROKER).await;
        client.send(case).await;
        assert!(client.receive().await.is_none(), "{case:?} is answered");
        other.call(0, &ApiVersionsRequest::default()).await;
    }
    node.stop().await;
}

/// Partitions without records use much more memory than they have bytes in the request.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_producer_sends_records() {
    let (_dir, node) = fresh(&[]).await;
    let mut client = connect(&node, BROKER).await;
    for (count, is_answered) in [(900, true), (100_000, false)] {
        let topic = TopicProduceData {
            partition_data: vec![PartitionProduceData::default(); count],
            ..TopicProduceData::default()
        };
        let request = ProduceRequest { acks: 1, topic_data: vec![topic], ..Default::default() };
        client.send(&encode_request_frame(0, None, 9, &request).unwrap()).await;
        assert_eq!(client.receive().await.is_some(), is_answered, "{count} partitions");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_sent_ahead_are_answered_in_order() {
    let (_dir, node) = fresh(&[]).await;
    let mut client = connect(&node, BROKER).await;
    let mut bytes = Vec::new();
    for id in 0..100 {
        bytes.extend(encode_request_frame(id, None, 0, &ApiVersionsRequest::default()).unwrap());
    }
    client.send(&bytes).await;
    for id in 0..100i32 {
        assert_eq!(client.receive().await.unwrap()[..4], id.to_be_bytes());
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connections_per_host_are_limited() {
    let (_dir, node) = fresh(&[("max.connections.per.ip", "2")]).await;
    let request = ApiVersionsRequest::default();
    let mut first = connect(&node, BROKER).await;
    first.call(0, &request).await;
    let mut second = connect(&node, BROKER).await;
    second.call(0, &request).await;
    let mut third = connect(&node, BROKER).await;
    assert!(third.receive().await.is_none());
    drop(first);
    // The node detects the closed connection with a delay.
    let address = node.address(BROKER).unwrap();
    let frame = encode_request_frame(0, None, 0, &request).unwrap();
    loop {
        let mut next = Client::connect(address).await;
        if next.try_send(&frame).await && next.receive().await.is_some() {
            break;
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connections_of_clients_do_not_exclude_controllers() {
    let (_dir, node) = fresh(&[("max.connections", "2"), ("max.connections.per.ip", "2")]).await;
    let request = ApiVersionsRequest::default();
    let mut clients = [connect(&node, BROKER).await, connect(&node, BROKER).await];
    for client in &mut clients {
        client.call(0, &request).await;
    }
    let controller = async { connect(&node, CONTROLLER).await.call(0, &request).await };
    let answer = tokio::time::timeout(Duration::from_mins(1), controller).await;
    assert_eq!(answer.expect("an answer").error_code, 0);
    node.stop().await;
}
