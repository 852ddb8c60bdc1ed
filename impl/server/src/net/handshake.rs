//! The TLS handshake of a new connection.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::net::TcpStream;
use kraftig_security::tls::Peer;
use kraftig_wire::Str;
use tokio::time::timeout;

use super::security::SecuredListener;
use super::slot::ConnectionSlot;
use super::stream::{ClientStream, Encrypted, Unencrypted};
use super::{Principal, RequestContext};

/// Timeout of a handshake. Without it, a client that sends nothing would occupy a connection until
/// `connections.max.idle.ms`.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Performs the TLS handshake if the listener uses TLS, and sets the principal of a client with a
/// certificate. Returns `None` if it fails.
pub(super) async fn accept(
    stream: TcpStream,
    context: &mut RequestContext,
    listener: &Arc<SecuredListener>,
    slot: &ConnectionSlot,
) -> Option<ClientStream> {
    let Some(tls) = &listener.tls else {
        return Some(ClientStream::Plain(Unencrypted::new(stream)));
    };
    let local = stream.local_addr().ok();
    let tls = tls.load_full();
    // On the heap, as connections do not need it afterwards.
    let handshake = Box::pin(slot.pool().handshake(tls.accept(stream)));
    let reason = match slot.guard(timeout(TIMEOUT, handshake)).await {
        Ok(Ok(Ok(Peer { stream, principal }))) => {
            if let Some(name) = principal {
                context.principal = Principal { name: Str::from(name), ..Principal::ANONYMOUS };
            }
            return Some(ClientStream::Tls(Box::new(Encrypted::new(stream))));
        }
        Ok(Ok(Err(error))) if is_end(&error) => {
            "the client disconnected during the TLS handshake, as health checks do".to_owned()
        }
        Ok(Ok(Err(error))) => {
            listener.failures.count_refusal(false);
            format!("SSL handshake failed: {error}")
        }
        Ok(Err(_)) => format!("no TLS handshake within {} s", TIMEOUT.as_secs()),
        // `Limits` logs why it displaces connections.
        Err(_) => return None,
    };
    listener.failures.report("authentication", context.peer, local, &reason);
    None
}

/// Returns whether the client has closed the connection.
fn is_end(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof)
}
