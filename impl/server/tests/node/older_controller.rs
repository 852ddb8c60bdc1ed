//! A controller of an older release, which supports fewer versions than its brokers.

use bytes::Bytes;
use kraftig_server::{Node, ServerOptions};
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::api_versions_response::ApiVersionsResponse;
use kraftig_wire::messages::envelope_request::EnvelopeRequest;
use kraftig_wire::messages::envelope_response::EnvelopeResponse;
use kraftig_wire::messages::update_features_request::UpdateFeaturesRequest;
use kraftig_wire::{
    ErrorCode, Message, Reader, Request, Str, decode_request_header, encode_request_frame,
    encode_response_frame,
};

use crate::Cluster;
use crate::relay::{self, Relay};
use crate::{BROKER, CONTROLLER, connect};

/// The last version of `UpdateFeatures` in Kafka 3.9.
const LAST: i16 = 1;

/// Limits the controller to `UpdateFeatures` up to [`LAST`].
struct Older;

impl Relay for Older {
    fn answer(&self, request: &Bytes) -> Option<Bytes> {
        refused(request)
    }

    fn change(&self, request: &Bytes, answer: Bytes) -> Bytes {
        older(request, answer)
    }
}

/// Returns the response to a forwarded request that such a controller cannot read.
fn refused(request: &Bytes) -> Option<Bytes> {
    let mut reader = Reader::new(request.clone());
    let header = decode_request_header(&mut reader).unwrap();
    if header.request_api_key != EnvelopeRequest::KEY {
        return None;
    }
    let envelope = EnvelopeRequest::decode(&mut reader, header.request_api_version).unwrap();
    let forwarded = decode_request_header(&mut Reader::new(envelope.request_data)).unwrap();
    assert_eq!(forwarded.request_api_key, UpdateFeaturesRequest::KEY);
    let response = EnvelopeResponse {
        error_code: ErrorCode::UNSUPPORTED_VERSION.0,
        ..EnvelopeResponse::default()
    };
    let (key, version) = (header.request_api_key, header.request_api_version);
    let frame = encode_response_frame(header.correlation_id, key, version, &response).unwrap();
    (forwarded.request_api_version > LAST).then(|| frame.freeze().slice(4..))
}

/// Returns the response with the versions of such a controller.
fn older(request: &Bytes, answer: Bytes) -> Bytes {
    let header = decode_request_header(&mut Reader::new(request.clone())).unwrap();
    if header.request_api_key != ApiVersionsRequest::KEY {
        return answer;
    }
    let version = header.request_api_version;
    let mut response =
        ApiVersionsResponse::decode(&mut Reader::new(answer.slice(4..)), version).unwrap();
    for api in &mut response.api_keys {
        if api.api_key == UpdateFeaturesRequest::KEY {
            api.max_version = LAST;
        }
    }
    let key = header.request_api_key;
    let frame = encode_response_frame(header.correlation_id, key, version, &response).unwrap();
    frame.freeze().slice(4..)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn versions_are_limited_to_those_of_the_controller() {
    let cluster = Cluster::new(1, 1);
    let controller = cluster.start(1).await;
    let (voters, relays) = relay::start(&controller, Older).await;
    let config = cluster.config(11, &[("controller.quorum.voters", &voters)]);
    let broker = Node::start(config, ServerOptions::default()).await.unwrap();

    let versions = ApiVersionsRequest {
        client_software_name: Str::from_static("test"),
        client_software_version: Str::from_static("1"),
        ..Default::default()
    };
    for (node, listener, last) in [
        (&broker, BROKER, LAST),
        // A controller does not forward requests.
        (&controller, CONTROLLER, UpdateFeaturesRequest::MAX_VERSION),
    ] {
        let served = connect(node, listener).await.call(3, &versions).await.api_keys;
        let features = served.iter().find(|api| api.api_key == UpdateFeaturesRequest::KEY);
        assert_eq!(features.unwrap().max_version, last, "{listener}");
    }
    let request = UpdateFeaturesRequest { timeout_ms: 60_000, ..UpdateFeaturesRequest::default() };
    let mut client = connect(&broker, BROKER).await;
    assert_eq!(client.call(LAST, &request).await.error_code, 0);
    // A client that requested the versions while another controller was active has to request them
    // again.
    client.send(&encode_request_frame(9, None, LAST + 1, &request).unwrap()).await;
    assert_eq!(client.receive().await, None);
    broker.stop().await;
    relays.abort();
    controller.stop().await;
}
