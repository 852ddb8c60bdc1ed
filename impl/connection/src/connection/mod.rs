//! A connection to a node.
//!
//! A [`Connection`] is one task around a socket. It reads continuously, so it detects a closed
//! connection at once, even without pending requests: that is how a node detects that its leader
//! has failed. Several requests may be pending. Responses arrive in the order of the requests, as
//! Kafka's do, and each must have its request's correlation id.

mod authentication;
mod session;

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kraftig_host::clock::Instant;
use kraftig_host::net::{TcpStream, enable_keepalive, lookup_host};
use kraftig_host::task::spawn;
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use kraftig_wire::messages::response_header::ResponseHeader;
use kraftig_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use kraftig_wire::{
    DecodeError, ErrorCode, Message, Reader, Request, Str, encode_request_frame,
    header_version_response,
};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{timeout, timeout_at};

use crate::{ClientError, ClientOptions, SharedSecurity};
use session::Session;

/// Maximum number of queued requests. Further senders wait.
const QUEUE: usize = 64;
/// The version of `ApiVersions` requests. All releases since Kafka 2.4 support it.
const API_VERSIONS_VERSION: i16 = 3;
/// The first version of `ApiVersions` that can name the broker for which it is meant (KIP-1242).
const API_VERSIONS_WITH_BROKER: i16 = 5;
const MIN_TIME_PER_ADDRESS: Duration = Duration::from_millis(500);
const SOFTWARE: Software = ("kraftig", env!("CARGO_PKG_VERSION"));

/// The name and the version by which a client introduces itself.
type Software = (&'static str, &'static str);

/// A future on the heap. It is compiled once, while an `async fn` is compiled again for each crate
/// and each generic function that awaits it.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A connection to a node whose API versions are known. Dropping it closes the connection.
///
/// Do not reuse it after an error of [`send`](Self::send) other than [`ClientError::Encode`] and
/// [`ClientError::NotServed`], or after a request has timed out: later responses would be delayed
/// as well.
#[derive(Debug)]
pub struct Connection {
    outgoing: mpsc::Sender<Outgoing>,
    /// The reason why the task ended.
    ended: Arc<OnceLock<ClientError>>,
    next_correlation: AtomicI32,
    client_id: String,
    served: Arc<Vec<ApiVersion>>,
    task: JoinHandle<()>,
}

/// Returns the versions of an API that both sides support.
#[inline]
pub fn in_common(api: &ApiVersion, peer: &[ApiVersion]) -> Option<ApiVersion> {
    let served = peer.iter().find(|served| served.api_key == api.api_key)?;
    let common = ApiVersion {
        api_key: api.api_key,
        min_version: api.min_version.max(served.min_version),
        max_version: api.max_version.min(served.max_version),
    };
    Some(common).filter(|common| common.min_version <= common.max_version)
}

/// The last version of `TxnOffsetCommit` with the names of topics (KIP-1319).
const TXN_OFFSET_COMMIT_WITH_NAMES: i16 = 5;

struct Outgoing {
    frame: BytesMut,
    request: PendingRequest,
}

/// A request without a response yet. `reply` receives the response with its header, but without the
/// length.
struct PendingRequest {
    correlation_id: i32,
    reply: oneshot::Sender<Bytes>,
}

impl Connection {
    /// Connects to the first address of a host that accepts the connection, IPv4 first, and
    /// requests the peer's API versions.
    ///
    /// The timeout applies to each stage: the lookup, TCP, TLS, and SASL with the versions. They
    /// need up to eight round trips, so a common one would keep distant nodes apart for ever.
    pub fn open<'a>(
        host: &'a str,
        port: u16,
        options: &'a ClientOptions,
    ) -> BoxFuture<'a, Result<Self, ClientError>> {
        Self::open_as(SOFTWARE, host, port, options)
    }

    /// Like [`open`](Self::open), with the name and the version of another client library.
    pub fn open_as<'a>(
        software: Software,
        host: &'a str,
        port: u16,
        options: &'a ClientOptions,
    ) -> BoxFuture<'a, Result<Self, ClientError>> {
        Box::pin(Self::establish(software, host, port, options))
    }

    async fn establish(
        software: Software,
        host: &str,
        port: u16,
        options: &ClientOptions,
    ) -> Result<Self, ClientError> {
        let limit = options.connect_timeout;
        let late = |_| ClientError::ConnectTimeout(limit);
        let resolved = timeout(limit, lookup_host(host, port)).await.map_err(late)?;
        let addresses = resolved.map_err(|error| ClientError::Resolve(Arc::new(error)))?;
        let stream = timeout(limit, Self::connect(addresses, options)).await.map_err(late)??;
        let mut connection =
            timeout(limit, Self::over(stream, host, options)).await.map_err(late)??;
        let request = introduction(software);
        let served = connection.request_versions(API_VERSIONS_VERSION, &request);
        let served = timeout(limit, served).await.map_err(late)??;
        connection.served = Arc::new(served);
        Ok(connection)
    }

    /// Connects to the first address that accepts the connection.
    async fn connect(
        mut addresses: Vec<SocketAddr>,
        options: &ClientOptions,
    ) -> Result<TcpStream, ClientError> {
        let deadline = Instant::now() + options.connect_timeout;
        addresses.sort_by_key(SocketAddr::is_ipv6);
        let mut refused = ClientError::NoAddress;
        for (at, &address) in addresses.iter().enumerate() {
            let connect = async {
                let stream = match u32::try_from(addresses.len() - at) {
                    // An address that drops packets must leave time for the others.
                    Ok(left @ 2..) => {
                        let share = deadline.saturating_duration_since(Instant::now()) / left;
                        let end = Instant::now() + share.max(MIN_TIME_PER_ADDRESS);
                        timeout_at(end, TcpStream::connect(address)).await??
                    }
                    _ => TcpStream::connect(address).await?,
                };
                stream.set_nodelay(true)?;
                enable_keepalive(&stream)?;
                if options.resets {
                    stream.set_zero_linger()?;
                }
                Ok(stream)
            };
            match connect.await {
                Ok(stream) => return Ok(stream),
                Err(error) => {
                    refused = ClientError::Connect { address, source: Arc::new(error) };
                }
            }
        }
        Err(refused)
    }

    /// Performs the TLS handshake if there is one, and starts the task. `host` is the name that the
    /// peer's certificate must have.
    async fn over(
        stream: TcpStream,
        host: &str,
        options: &ClientOptions,
    ) -> Result<Self, ClientError> {
        let (outgoing, queue) = mpsc::channel(QUEUE);
        let ended = Arc::new(OnceLock::new());
        let security = options.security.current();
        let session = Session {
            queue,
            security: options.security.clone(),
            client_id: options.client_id.clone(),
            max_response_bytes: options.max_response_bytes,
            ended: ended.clone(),
        };
        let task = if let Some(tls) = &security.tls {
            let connected = tls.connect(host, stream).await;
            let stream = connected.map_err(|error| ClientError::Tls(Arc::new(error)))?;
            let (reader, writer) = tokio::io::split(stream);
            spawn(session.run(reader, writer))
        } else {
            let (reader, writer) = stream.into_split();
            spawn(session.run(reader, writer))
        };
        Ok(Self {
            outgoing,
            ended,
            next_correlation: AtomicI32::new(0),
            client_id: options.client_id.clone(),
            served: Arc::default(),
            task,
        })
    }

    async fn request_versions(
        &self,
        version: i16,
        request: &ApiVersionsRequest,
    ) -> Result<Vec<ApiVersion>, ClientError> {
        let response: ApiVersionsResponse = self.send_version(version, request).await?;
        if response.error_code != ErrorCode::NONE.0 {
            return Err(ClientError::ApiVersions(ErrorCode(response.error_code)));
        }
        Ok(response.api_keys)
    }

    /// Fails with `REBOOTSTRAP_REQUIRED` if the peer is another broker than this one, for example
    /// because its host name has an outdated address. A release that cannot tell passes.
    pub async fn confirm_broker(&self, cluster_id: &Str, node_id: i32) -> Result<(), ClientError> {
        if self.version::<ApiVersionsRequest>().is_ok_and(|it| it >= API_VERSIONS_WITH_BROKER) {
            let cluster_id = Some(cluster_id.clone());
            let request = ApiVersionsRequest { cluster_id, node_id, ..introduction(SOFTWARE) };
            self.request_versions(API_VERSIONS_WITH_BROKER, &request).await?;
        }
        Ok(())
    }

    /// Returns the APIs that the peer serves.
    #[inline]
    pub fn served(&self) -> &Arc<Vec<ApiVersion>> {
        &self.served
    }

    /// Returns the newest version of an API that both sides support. For `TxnOffsetCommit` it is
    /// one with the names of topics, which callers rely on; [`Self::send_version`] sends any.
    pub fn version<R: Request>(&self) -> Result<i16, ClientError> {
        let (api_key, min_version, mut max_version) = (R::KEY, R::MIN_VERSION, R::MAX_VERSION);
        if api_key == TxnOffsetCommitRequest::KEY {
            max_version = max_version.min(TXN_OFFSET_COMMIT_WITH_NAMES);
        }
        let common = in_common(&ApiVersion { api_key, min_version, max_version }, &self.served);
        common.map(|api| api.max_version).ok_or(ClientError::NotServed(R::NAME))
    }

    /// Sends a request in the newest version that both sides support, and waits for its response
    /// without a timeout.
    pub async fn send<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.send_version(self.version::<R>()?, request).await
    }

    /// Sends a request in the given version, and waits for its response without a timeout.
    pub async fn send_version<R: Request>(
        &self,
        version: i16,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let correlation_id = self.next_correlation.fetch_add(1, Ordering::Relaxed);
        let frame = encode_request_frame(correlation_id, Some(&self.client_id), version, request)?;
        Ok(decode_response::<R>(self.exchange(correlation_id, frame).await?, version)?)
    }

    /// Sends an encoded request, and returns the encoded response.
    fn exchange(
        &self,
        correlation_id: i32,
        frame: BytesMut,
    ) -> BoxFuture<'_, Result<Bytes, ClientError>> {
        Box::pin(async move {
            let (reply, response) = oneshot::channel();
            let request = PendingRequest { correlation_id, reply };
            if self.outgoing.send(Outgoing { frame, request }).await.is_err() {
                return Err(self.end_reason());
            }
            response.await.map_err(|_| self.end_reason())
        })
    }

    /// Waits until the connection has ended, and returns the reason. The peer may close it at any
    /// time.
    pub async fn closed(&self) -> ClientError {
        self.outgoing.closed().await;
        self.end_reason()
    }

    /// Returns whether the connection has ended. A further request would not be sent.
    #[inline]
    pub fn is_closed(&self) -> bool {
        self.outgoing.is_closed()
    }

    fn end_reason(&self) -> ClientError {
        self.ended.get().cloned().unwrap_or(ClientError::Closed)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Returns an `ApiVersions` request with the name and the version of a client.
fn introduction((name, version): Software) -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: Str::from_static(name),
        client_software_version: Str::from_static(version),
        ..Default::default()
    }
}

/// Decodes the header and the response to a request of this version.
pub fn decode_response<R: Request>(frame: Bytes, version: i16) -> Result<R::Response, DecodeError> {
    let mut reader = Reader::new(frame);
    let header_version = header_version_response(R::KEY, version).unwrap_or_default();
    ResponseHeader::decode(&mut reader, header_version)?;
    let response = R::Response::decode(&mut reader, version)?;
    reader.finish()?;
    Ok(response)
}

#[cfg(test)]
mod tests;
