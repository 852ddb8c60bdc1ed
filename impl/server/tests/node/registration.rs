//! The registration of a broker whose previous process still has a session.

use std::sync::atomic::{AtomicU8, Ordering};

use bytes::Bytes;
use kraftig_server::{Node, ServerOptions};
use kraftig_wire::messages::broker_registration_request::BrokerRegistrationRequest;
use kraftig_wire::messages::broker_registration_response::BrokerRegistrationResponse;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::{ErrorCode, Reader, Request, decode_request_header, encode_response_frame};

use crate::Cluster;
use crate::ports::free_port;
use crate::relay::{self, Relay};
use crate::{BROKER, connect};

/// Refuses registrations while the port accepts connections, as a controller does that probes it.
struct Probing {
    port: u16,
    refusals: AtomicU8,
}

impl Relay for Probing {
    fn answer(&self, request: &Bytes) -> Option<Bytes> {
        let header = decode_request_header(&mut Reader::new(request.clone())).unwrap();
        let (key, version) = (header.request_api_key, header.request_api_version);
        if key != BrokerRegistrationRequest::KEY {
            return None;
        }
        std::net::TcpStream::connect(("127.0.0.1", self.port)).ok()?;
        // The second error ends the start of the broker.
        let error = match self.refusals.fetch_add(1, Ordering::Relaxed) {
            0 => ErrorCode::DUPLICATE_BROKER_REGISTRATION,
            _ => ErrorCode::INVALID_REGISTRATION,
        };
        let response = BrokerRegistrationResponse { error_code: error.0, ..Default::default() };
        let frame = encode_response_frame(header.correlation_id, key, version, &response);
        Some(frame.unwrap().freeze().slice(4..))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_does_not_accept_the_probes_for_its_previous_process() {
    let cluster = Cluster::new(1, 1);
    let controller = cluster.start(1).await;
    let port = free_port();
    let probing = Probing { port, refusals: AtomicU8::new(0) };
    let (voters, relays) = relay::start(&controller, probing).await;
    let listeners = format!("PLAINTEXT://127.0.0.1:{port}");
    let config =
        cluster.config(11, &[("controller.quorum.voters", &voters), ("listeners", &listeners)]);
    let broker = Node::start(config, ServerOptions::default()).await.unwrap();
    let metadata = connect(&broker, BROKER).await.call(4, &MetadataRequest::default()).await;
    assert_eq!(metadata.brokers[0].port, i32::from(port));
    broker.stop().await;
    relays.abort();
    controller.stop().await;
}

/// Responds to the first registration as the controller of another cluster does.
struct Foreign(AtomicU8);

impl Relay for Foreign {
    fn answer(&self, request: &Bytes) -> Option<Bytes> {
        let header = decode_request_header(&mut Reader::new(request.clone())).unwrap();
        let (key, version) = (header.request_api_key, header.request_api_version);
        if key != BrokerRegistrationRequest::KEY || self.0.fetch_add(1, Ordering::Relaxed) > 0 {
            return None;
        }
        let error_code = ErrorCode::INCONSISTENT_CLUSTER_ID.0;
        let response = BrokerRegistrationResponse { error_code, ..Default::default() };
        let frame = encode_response_frame(header.correlation_id, key, version, &response);
        Some(frame.unwrap().freeze().slice(4..))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_starts_although_the_name_of_its_leader_has_led_to_another_cluster() {
    let cluster = Cluster::new(1, 1);
    let controller = cluster.start(1).await;
    let (voters, relays) = relay::start(&controller, Foreign(AtomicU8::new(0))).await;
    let config = cluster.config(11, &[("controller.quorum.voters", &voters)]);
    Node::start(config, ServerOptions::default()).await.unwrap().stop().await;
    relays.abort();
    controller.stop().await;
}
