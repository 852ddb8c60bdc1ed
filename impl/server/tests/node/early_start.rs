//! Listeners of a controller that has no ACLs yet, because no leader is elected.

use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::{ErrorCode, encode_request_frame};
use tokio::net::TcpListener;

use crate::{CONTROLLER, connect, fresh};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_early_listeners_respond_before_the_acls_are_loaded() {
    // The other voter never responds.
    let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let voters = format!("1@127.0.0.1:9093,2@{}", other.local_addr().unwrap());
    let (_dir, node) = fresh(&[
        ("process.roles", "controller"),
        ("listeners", "CONTROLLER://127.0.0.1:0,EARLY://127.0.0.1:0"),
        ("controller.listener.names", "CONTROLLER,EARLY"),
        ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,EARLY:PLAINTEXT"),
        ("early.start.listeners", "EARLY"),
        ("controller.quorum.voters", &voters),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ])
    .await;
    let mut late = connect(&node, CONTROLLER).await;
    late.send(&encode_request_frame(0, None, 0, &ApiVersionsRequest::default()).unwrap()).await;
    let mut early = connect(&node, "EARLY").await;
    early.call(0, &ApiVersionsRequest::default()).await;
    let describe = DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
    let refused = early.call(1, &describe).await;
    assert_eq!(refused.error_code, ErrorCode::UNKNOWN_SERVER_ERROR.0);
    node.stop().await;
    assert!(late.receive().await.is_none());
}
