//! The task of a connection: reads requests, has them processed, and sends the responses.

use std::future::poll_fn;
use std::io;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kraftig_host::clock::Instant;
use kraftig_host::net::{self, TcpStream};
use kraftig_log::disk::DiskError;
use tokio::time::sleep;

use super::answer::{Answer, SendError};
use super::authentication::{Authentication, Receipt};
use super::frames::{FrameError, Frames, Head};
use super::pipeline::Pipeline;
use super::slot::{ConnectionSlot, GaveUp};
use super::stream::ClientStream;
use super::{
    ConnectionContext, RequestContext, RequestError, SecuredListener, Service, WaitsFor,
    buffer_size, handshake,
};
use crate::config::SocketConfig;
use crate::threads::yield_now;

/// Time after which a connection with further requests yields to others.
const TIME_SLICE: Duration = Duration::from_micros(100);
/// Maximum number of requests that are processed together with the first one. They take about as
/// long as `TIME_SLICE`.
const MAX_AHEAD: usize = 31;
/// Interval of TCP probes to a client that has closed its sending side while its request is
/// pending.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// How long a request may be pending after its client has disconnected.
const TIME_FOR_EFFECT: Duration = Duration::from_secs(1);

/// Why the node closes a connection.
#[derive(Debug, thiserror::Error)]
enum CloseReason {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("cannot read the records for a response: {0}")]
    Read(DiskError),
    #[error(transparent)]
    GaveUp(#[from] GaveUp),
    /// The client could not be authenticated.
    #[error("the authentication failed")]
    Unauthenticated,
    /// The client did not authenticate again in time.
    #[error("the session has expired")]
    Expired,
    #[error(
        "a request for API {key} has {size} bytes and needs more memory than queued.max.request.bytes allows"
    )]
    TooLarge { key: i16, size: usize },
}

/// Serves a connection until it is closed. All requests that were received are processed in order,
/// even if the client has disconnected meanwhile: a consumer may leave its group and hang up.
pub(super) async fn serve<S: Service>(
    stream: TcpStream,
    mut context: RequestContext,
    listener: &Arc<SecuredListener>,
    service: &Arc<S>,
    slot: &ConnectionSlot,
) {
    let ended = match set_options(&stream, service.sockets()) {
        Ok(()) => {
            let accepted = handshake::accept(stream, &mut context, listener, slot).await;
            let Some(stream) = accepted else { return };
            answer_all(stream, &mut context, listener, service, slot).await
        }
        Err(error) => Err(FrameError::Io(error).into()),
    };
    tracing::debug!(
        "Closed the connection from {} on listener {}: {}",
        context.peer,
        context.listener.name,
        ended.as_ref().err().map_or_else(|| "the client closed it".to_owned(), ToString::to_string)
    );
    match ended {
        // Clients may disconnect at any time. `Limits` logs why it displaces connections, and
        // `Failures` failed authentications.
        Ok(())
        | Err(
            CloseReason::Frame(FrameError::Io(_) | FrameError::GaveUp(_))
            | CloseReason::GaveUp(_)
            | CloseReason::Unauthenticated
            | CloseReason::Expired,
        ) => {}
        Err(reason) => slot.limits().complain(|| {
            let listener = &context.listener.name;
            format!("Closing the connection from {} on {listener}: {reason}", context.peer)
        }),
    }
}

async fn answer_all<S: Service>(
    mut stream: ClientStream,
    context: &mut RequestContext,
    listener: &Arc<SecuredListener>,
    service: &Arc<S>,
    slot: &ConnectionSlot,
) -> Result<(), CloseReason> {
    let max_bytes = usize::try_from(service.sockets().request_max_bytes).unwrap_or_default();
    let mut frames = Frames::new(max_bytes);
    let mut slice_start = Instant::now();
    let connection = context.connection.clone();
    let has_sasl = listener.config.sasl.is_some();
    let mut authentication = has_sasl.then(|| Box::new(Authentication::new(listener.clone())));
    loop {
        let max_unauthenticated = authentication.as_ref().and_then(|one| one.max_frame_bytes());
        if has_sasl {
            frames.set_limit(max_unauthenticated.map_or(max_bytes, |max| max.min(max_bytes)));
        }
        if let Some(time) = connection.take_pause() {
            pause(time, &mut stream, &mut frames, slot).await?;
        }
        let Some(head) = frames.head(&mut stream, slot).await? else { return Ok(()) };
        let Head { key, length: size } = head;
        let waits_for = service.waits_for(key);
        let cost = slot.pool().cost(key, size, waits_for);
        let cost = cost.ok_or(CloseReason::TooLarge { key, size })?;
        // All of it at once, before the rest is read. Otherwise requests that hold memory could
        // wait for each other. Requests of unauthenticated clients are hardly decoded, and must not
        // reserve the memory of others.
        let reserved = if max_unauthenticated.is_some() { size } else { cost.held };
        slot.hold(reserved).await?;
        let mut frame = frames.body(head, &mut stream, slot).await?;
        context.arrived = Instant::now();
        if let Some(authentication) = &mut authentication {
            match authentication.receive(context, frame, service).await {
                Receipt::Request(request) => frame = request,
                Receipt::Answer(answer) => {
                    send(answer, &mut stream, service, slot).await?;
                    between_requests(slot, &mut slice_start).await?;
                    continue;
                }
                Receipt::Refuse { answer, delay, reason } => {
                    let is_renewal = authentication.is_reauthentication();
                    let action = if is_renewal { "re-authentication" } else { "authentication" };
                    let local = stream.tcp().local_addr().ok();
                    listener.failures.report(action, context.peer, local, &reason);
                    slot.guard(sleep(delay)).await?;
                    if let Some(answer) = answer {
                        send(answer, &mut stream, service, slot).await?;
                    }
                    return Err(CloseReason::Unauthenticated);
                }
                Receipt::Expired => return Err(CloseReason::Expired),
            }
        }
        if slot.is_disconnected() && service.only_reads(key) {
            between_requests(slot, &mut slice_start).await?;
            continue;
        }
        let (ahead, memory) = if service.may_overlap(key) {
            sent_ahead(&frames, cost.held, service, slot)
        } else {
            (0, 0)
        };
        if ahead > 0 {
            let others = std::iter::from_fn(|| frames.next_whole()).take(ahead);
            let requests = std::iter::once(frame).chain(others);
            let requests = requests.map(|frame| (context.clone(), frame)).collect();
            // On the heap, as idle connections do not need it.
            Box::pin(answer_together(requests, memory, &mut stream, service, slot)).await?;
            between_requests(slot, &mut slice_start).await?;
            continue;
        }
        let answer = {
            let mut work = pin!(slot.pool().work(slot, cost, service.answer(context, frame)));
            let answer = poll_fn(|context| {
                let polled = work.as_mut().poll(context);
                if let Some(buffer) = connection.take_released() {
                    slot.release(buffer);
                }
                polled
            });
            if waits_for == WaitsFor::Others {
                connection.set_cancelled(false);
                tokio::select! {
                    biased;
                    answer = answer => answer??,
                    // It may be pending for days. The requests behind it are still processed.
                    () = abandoned(&mut stream, &mut frames, &connection) => {
                        slot.set_disconnected();
                        None
                    }
                    () = slot.displaced() => return Err(GaveUp::Displaced.into()),
                }
            } else {
                answer.await??
            }
        };
        slot.waits();
        if let Some(answer) = answer {
            slot.holds(answer.held(&stream));
            send(answer, &mut stream, service, slot).await?;
        }
        between_requests(slot, &mut slice_start).await?;
    }
}

/// Returns the number of received requests that can be processed together with one that holds
/// `held` bytes, and the memory of all of them. It does not wait for memory.
fn sent_ahead<S: Service>(
    frames: &Frames,
    mut held: usize,
    service: &Arc<S>,
    slot: &ConnectionSlot,
) -> (usize, usize) {
    let mut count = 0;
    for Head { key, length } in frames.whole().take(MAX_AHEAD) {
        let waits_for = service.waits_for(key);
        let cost = slot.pool().cost(key, length, waits_for);
        let Some(cost) = cost.filter(|_| service.may_overlap(key)) else { break };
        held += cost.held;
        count += 1;
    }
    if count > 0 && slot.hold_more(held) { (count, held) } else { (0, 0) }
}

/// Processes requests that may overlap. Responses that are ready at the same time are sent by one
/// write.
async fn answer_together<S: Service>(
    requests: Vec<(RequestContext, Bytes)>,
    held: usize,
    stream: &mut ClientStream,
    service: &Arc<S>,
    slot: &ConnectionSlot,
) -> Result<(), CloseReason> {
    let answer = |(mut context, frame)| async move { service.answer(&mut context, frame).await };
    let mut pipeline = Pipeline::new(requests.into_iter().map(answer));
    loop {
        slot.works();
        let Some(first) = pipeline.next().await else { return Ok(()) };
        let (mut answers, mut failed): (Option<Answer>, _) = (None, None);
        let ready = std::iter::from_fn(|| pipeline.next_if_ready());
        for result in std::iter::once(first).chain(ready) {
            match (result, &mut answers) {
                (Ok(Some(answer)), Some(answers)) => answers.push(answer),
                (Ok(Some(answer)), None) => answers = Some(answer),
                (Ok(None), _) => {}
                (Err(error), _) => {
                    failed = Some(error);
                    break;
                }
            }
        }
        if let Some(answers) = answers {
            slot.holds(held + answers.held(stream));
            pipeline.meanwhile(send(answers, stream, service, slot)).await?;
        }
        if let Some(error) = failed {
            return Err(error.into());
        }
    }
}

/// Sends a response. If the client has disconnected, the response is discarded, and so are all
/// later ones.
async fn send<S: Service>(
    answer: Answer,
    stream: &mut ClientStream,
    service: &Arc<S>,
    slot: &ConnectionSlot,
) -> Result<(), CloseReason> {
    let limit = |path: &Path| service.disk_limit(path);
    match answer.send(stream, slot, limit).await {
        Ok(()) => Ok(()),
        Err(SendError::GaveUp(reason)) => Err(reason.into()),
        Err(SendError::Disconnected) => {
            // Nothing may follow a partial response. What was received can still be read. The call
            // fails if the connection is closed already.
            let _ = net::shut_down(stream.tcp());
            slot.set_disconnected();
            Ok(())
        }
        Err(SendError::File(error)) => {
            service.file_failed(&error);
            Err(CloseReason::Read(error))
        }
    }
}

/// Stops reading the connection for some time, because its client has exceeded a quota. Ends
/// earlier if the client has disconnected and sent no further requests.
async fn pause(
    time: Duration,
    stream: &mut ClientStream,
    frames: &mut Frames,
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

/// Yields to other connections between two requests, and ends this one if its slot is needed.
async fn between_requests(slot: &ConnectionSlot, slice_start: &mut Instant) -> Result<(), GaveUp> {
    slot.served();
    slot.holds(0);
    if slot.entry().is_leaving() {
        // `guard` does not notice it while further requests are there.
        return Err(GaveUp::Displaced);
    }
    if slice_start.elapsed() > TIME_SLICE {
        yield_now().await;
        *slice_start = Instant::now();
    }
    Ok(())
}

/// Returns when the client of a pending request has disconnected, and the request has had time to
/// take effect: the end of a transaction may wait for the previous one.
async fn abandoned(stream: &mut ClientStream, frames: &mut Frames, connection: &ConnectionContext) {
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
async fn ended_with_requests(stream: &mut ClientStream, frames: &mut Frames) -> bool {
    if let ClientStream::Tls(_) = stream {
        // The end may be a `close_notify`, which only a read can distinguish from a request.
        if frames.is_empty() && !frames.receive(stream).await.is_ok_and(|bytes| bytes > 0) {
            return false;
        }
        net::finished_sending(stream.tcp()).await;
        return true;
    }
    net::finished_sending(stream.tcp()).await;
    !frames.is_empty() || net::unread_bytes(stream.tcp()).is_ok_and(|bytes| bytes > 0)
}

fn set_options(stream: &TcpStream, config: &SocketConfig) -> io::Result<()> {
    stream.set_nodelay(true)?;
    net::enable_keepalive(stream)?;
    if let Some(bytes) = buffer_size(config.send_buffer_bytes) {
        net::set_send_buffer_size(stream, bytes)?;
    }
    Ok(())
}

#[cfg(test)]
pub(super) mod tests;
