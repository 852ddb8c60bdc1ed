//! Waits that end early when the client of a connection has disconnected.

use std::pin::pin;
use std::time::Duration;

use kraftig_host::net;
use tokio::time::sleep;

use crate::net::ConnectionContext;
use crate::net::frames::Frames;
use crate::net::slot::{ConnectionSlot, GaveUp};
use crate::net::stream::{Available, ClientStream};
use crate::threads::yield_now;

/// Interval of TCP probes to a client that has closed its sending side while its request is
/// pending.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// How long a request may be pending after its client has disconnected.
const TIME_FOR_EFFECT: Duration = Duration::from_secs(1);

/// Stops reading the connection for some time, because its client has exceeded a quota. Ends
/// earlier if the client has disconnected and sent no further requests.
pub(super) async fn pause(
    time: Duration,
    stream: &mut ClientStream,
    frames: &mut Frames<'_>,
    slot: &ConnectionSlot,
) -> Result<(), GaveUp> {
    let mut end = pin!(sleep(time));
    tokio::select! {
        () = &mut end => return Ok(()),
        has_requests = ended_with_requests(stream, frames) => {
            if !has_requests {
                return Ok(());
            }
        }
        () = slot.displaced() => return Err(GaveUp::Displaced),
    }
    tokio::select! {
        () = end => Ok(()),
        () = slot.displaced() => Err(GaveUp::Displaced),
    }
}

/// Returns when the client of a pending request has disconnected, and the request has had time to
/// take effect: the end of a transaction may wait for the previous one.
pub(super) async fn abandoned(
    stream: &mut ClientStream,
    frames: &mut Frames<'_>,
    connection: &ConnectionContext,
) {
    if ended_with_requests(stream, frames).await {
        // A consumer that closes leaves its group by the next request. Otherwise the group would
        // have to wait for it.
        connection.set_cancelled(true);
        yield_now().await;
    }
    net::disconnected(stream.tcp(), PROBE_INTERVAL).await;
    sleep(TIME_FOR_EFFECT).await;
}

/// Waits until the client has closed at least its sending side. Returns whether it has sent further
/// requests before.
async fn ended_with_requests(stream: &mut ClientStream, frames: &mut Frames<'_>) -> bool {
    if let ClientStream::Tls(_) = stream {
        // The end may be a `close_notify`, which only a read can distinguish from a request.
        if frames.is_empty()
            && !frames.receive(&mut Available(stream)).await.is_ok_and(|bytes| bytes > 0)
        {
            return false;
        }
        net::finished_sending(stream.tcp()).await;
        return true;
    }
    net::finished_sending(stream.tcp()).await;
    !frames.is_empty() || net::unread_bytes(stream.tcp()).is_ok_and(|bytes| bytes > 0)
}
