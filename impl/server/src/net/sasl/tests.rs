use std::net::SocketAddr;
use std::path::Path;

use kraftig_log::disk::DiskError;
use kraftig_security::Settings;
use kraftig_spec::sasl::Mechanism;
use kraftig_wire::messages::heartbeat_request::HeartbeatRequest;
use kraftig_wire::{decode_all, encode_request_frame};
use tokio::sync::Semaphore;

use super::*;
use crate::config::{
    ListenerSecurity, MechanismConfig, SaslConfig, SecurityProtocol, SocketConfig,
};
use crate::net::{
    Appending, ConnectionContext, Following, ListenerContext, RequestError, Responses, WaitsFor,
};

/// A service without users of SCRAM. It receives no requests here.
struct Nothing;

impl Service for Nothing {
    fn sockets(&self) -> &SocketConfig {
        unreachable!("requests are not processed")
    }

    fn waits_for(&self, _: i16) -> WaitsFor {
        WaitsFor::Nothing
    }

    fn may_overlap(&self, _: i16) -> bool {
        false
    }

    fn only_reads(&self, _: i16) -> bool {
        false
    }

    #[expect(clippy::unused_async_trait_impl, reason = "the trait is asynchronous")]
    async fn answer(
        self: &Arc<Self>,
        _: &mut RequestContext,
        _: Bytes,
    ) -> Result<Option<Answer>, RequestError> {
        Ok(None)
    }

    fn produce<'a: 'b, 'b>(
        self: &'a Arc<Self>,
        _: &'b mut RequestContext,
        _: Bytes,
        _: Following<'b>,
        _: &'b mut Responses<'a>,
    ) -> Appending<'b> {
        unreachable!("requests are not processed")
    }

    fn disk_limit(&self, _: &Path) -> Option<Arc<Semaphore>> {
        None
    }

    fn file_failed(&self, _: &DiskError) {}
}

/// A connection to a listener with the user alice, whose password is "secret".
struct Client {
    authentication: Authentication,
    context: RequestContext,
}

impl Client {
    fn new() -> Self {
        let users = [("alice".to_owned(), "secret".to_owned())].into();
        let plain = MechanismConfig { users, ..MechanismConfig::default() };
        let sasl = SaslConfig {
            mechanisms: [(Mechanism::Plain, plain.clone())].into(),
            failure_delay_ms: 70,
            max_receive_bytes: 1000,
        };
        let config = ListenerSecurity {
            protocol: SecurityProtocol::SaslPlaintext,
            tls: Settings::default(),
            sasl: Some(sasl),
            login: None,
            tokens: None,
        };
        let listener = SecuredListener {
            config: Arc::new(config),
            tls: None,
            plain: Arc::new(plain).into(),
            oauth: None,
            token_credentials: TokenCredentials::default(),
            failures: super::super::failures::Failures::default(),
        };
        let context = RequestContext {
            listener: Arc::new(ListenerContext { name: "SASL".to_owned(), is_controller: false }),
            peer: SocketAddr::from(([127, 0, 0, 1], 1)),
            principal: Principal::ANONYMOUS,
            client_id: None,
            arrived: Instant::now(),
            connection: Arc::new(ConnectionContext::default()),
        };
        Self { authentication: Authentication::new(Arc::new(listener)), context }
    }

    async fn receive(&mut self, frame: Bytes) -> Receipt {
        self.authentication.receive(&mut self.context, frame, &Arc::new(Nothing)).await
    }

    async fn send<R: Request>(&mut self, version: i16, request: &R) -> Receipt {
        self.receive(frame(version, request)).await
    }

    async fn handshake(&mut self, version: i16) {
        let request = SaslHandshakeRequest { mechanism: Str::from_static("PLAIN") };
        let response =
            response::<SaslHandshakeRequest>(self.send(version, &request).await, version);
        assert_eq!((response.error_code, &*response.mechanisms[0]), (0, "PLAIN"));
    }
}

fn frame<R: Request>(version: i16, request: &R) -> Bytes {
    encode_request_frame(7, None, version, request).unwrap().freeze().slice(4..)
}

/// Decodes a response with a header of version 0.
fn response<R: Request>(receipt: Receipt, version: i16) -> R::Response {
    let answer = match receipt {
        Receipt::Answer(answer) | Receipt::Refuse { answer: Some(answer), .. } => answer,
        receipt => panic!("{receipt:?}"),
    };
    assert_eq!(answer.frame()[4..8], [0, 0, 0, 7], "the correlation id");
    decode_all(Bytes::copy_from_slice(&answer.frame()[8..]), version).unwrap()
}

#[tokio::test]
async fn an_authenticated_client_has_its_principal() {
    let mut client = Client::new();
    client.handshake(1).await;
    assert_eq!(client.authentication.max_frame_bytes(), Some(1000));
    let request = SaslAuthenticateRequest { auth_bytes: Bytes::from_static(b"\0alice\0secret") };
    let answer = response::<SaslAuthenticateRequest>(client.send(1, &request).await, 1);
    assert_eq!((answer.error_code, answer.session_lifetime_ms), (0, 0));
    assert_eq!(&*client.context.principal.name, "alice");
    assert_eq!(client.authentication.max_frame_bytes(), None);
    // Handlers need the only reference to the buffer of a request.
    match client.send(0, &HeartbeatRequest::default()).await {
        Receipt::Request(frame) => assert!(frame.is_unique()),
        receipt => panic!("{receipt:?}"),
    }
}

#[tokio::test]
async fn a_token_without_header_has_a_response_without_header() {
    let mut client = Client::new();
    client.handshake(0).await;
    match client.receive(Bytes::from_static(b"\0alice\0secret")).await {
        Receipt::Answer(answer) => assert_eq!(answer.frame(), [0; 4]),
        receipt => panic!("{receipt:?}"),
    }
    assert_eq!(&*client.context.principal.name, "alice");
}

#[tokio::test]
async fn failures_have_a_response_and_a_delay() {
    let mut client = Client::new();
    client.handshake(1).await;
    let request = SaslAuthenticateRequest { auth_bytes: Bytes::from_static(b"\0alice\0wrong") };
    let receipt = client.send(1, &request).await;
    assert!(matches!(&receipt, Receipt::Refuse { delay, .. } if delay.as_millis() == 70));
    assert_eq!(response::<SaslAuthenticateRequest>(receipt, 1).error_code, 58);

    let mut client = Client::new();
    client.handshake(1).await;
    let receipt = client.send(0, &HeartbeatRequest::default()).await;
    assert_eq!(response::<HeartbeatRequest>(receipt, 0).error_code, 34);
    assert_eq!(client.context.principal, Principal::ANONYMOUS);
}

#[tokio::test]
async fn invalid_frames_are_refused() {
    for frame in [
        &b""[..],
        b"\0",
        b"\x7f\xff\0\0\0\0\0\0",
        b"\0\x11\0\x01\0\0\0\0",
        b"\0\x11\0\x09\0\0\0\0\xff\xff",
    ] {
        let receipt = Client::new().receive(Bytes::from_static(frame)).await;
        assert!(matches!(receipt, Receipt::Refuse { answer: None, .. }), "{frame:?}: {receipt:?}");
    }
}
