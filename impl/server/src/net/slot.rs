//! A connection's slot: its idle time and its memory.
//!
//! When slots run out, a connection is displaced: one that never sent a request, or else the one
//! that has waited longest for its peer, for example for the second half of a request or for
//! reading a response. So active clients get slots, however many others there are. Requests wait
//! for memory (`limits/memory.rs`).

use std::future::{pending, poll_fn};
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use bytes::BytesMut;
use kraftig_host::task::spawn;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::buffers::IDLE_INTERVAL;
use super::limits::Limits;
use super::pool::Pool;

/// Memory per connection that is not counted: slightly more than a batch of a producer's default
/// size.
pub(super) const SMALL: usize = 20 << 10;
/// A peer has stalled if it transfers less than this fraction of a frame within the time that
/// `limits/memory.rs` allows. So no frame takes longer than a minute.
const PARTS: usize = 64;
/// The value of `since` while the connection is busy.
const NEVER: u64 = u64::MAX;

/// The reason why a connection is closed by the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum GaveUp {
    /// The connection was idle for too long.
    #[error("idle for longer than connections.max.idle.ms")]
    Idle,
    /// Another connection needs the slot or the memory.
    #[error("displaced by a new connection")]
    Displaced,
}

/// The state of a connection that the limits use.
#[derive(Debug)]
pub(super) struct Entry {
    /// The index of its listener in the limits.
    pub(super) listener: usize,
    /// When the connection began to wait for its peer, in ms since the limits were created.
    since: AtomicU64,
    /// Whether a request waits for memory or a processor, independent of the peer.
    in_queue: AtomicBool,
    served: AtomicBool,
    held: AtomicUsize,
    leaving: AtomicBool,
    leave: Notify,
}

impl Entry {
    /// Returns whether the connection has ever received a response, and since when it waits for its
    /// peer. Returns `None` while it is busy or has been displaced. The connection with the lowest
    /// value is displaced first.
    pub(super) fn waits_since(&self) -> Option<(bool, u64)> {
        let since = self.since.load(Ordering::Relaxed);
        let served = self.served.load(Ordering::Relaxed);
        (since != NEVER && !self.is_leaving()).then_some((served, since))
    }

    /// Returns since when the peer has made no progress with a request or a response.
    pub(super) fn stalls_since(&self) -> Option<u64> {
        let (_, since) = self.waits_since()?;
        (!self.in_queue.load(Ordering::Relaxed)).then_some(since)
    }

    /// Returns whether one of its requests is being processed.
    pub(super) fn is_active(&self) -> bool {
        self.since.load(Ordering::Relaxed) == NEVER
    }

    /// Returns whether one of its requests waits for memory or a processor.
    pub(super) fn is_queued(&self) -> bool {
        self.in_queue.load(Ordering::Relaxed) && !self.is_active()
    }

    /// Returns its counted memory.
    pub(super) fn held(&self) -> usize {
        self.held.load(Ordering::Relaxed)
    }

    /// Returns whether it has been displaced.
    pub(super) fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::Relaxed)
    }

    /// Displaces the connection: it is closed as soon as it waits for its peer.
    pub(super) fn leave(&self) {
        self.leaving.store(true, Ordering::Relaxed);
        self.leave.notify_waiters();
    }
}

/// The slot of one connection. Dropping it frees the slot.
#[derive(Debug)]
pub(super) struct ConnectionSlot {
    limits: Arc<Limits>,
    ip: IpAddr,
    id: u64,
    entry: Arc<Entry>,
    /// Whether responses can no longer be sent.
    is_disconnected: AtomicBool,
}

impl ConnectionSlot {
    pub(super) fn new(limits: Arc<Limits>, listener: usize, ip: IpAddr, id: u64) -> Self {
        let entry = Arc::new(Entry {
            listener,
            since: AtomicU64::new(limits.now()),
            in_queue: AtomicBool::new(false),
            served: AtomicBool::new(false),
            held: AtomicUsize::new(0),
            leaving: AtomicBool::new(false),
            leave: Notify::new(),
        });
        Self { limits, ip, id, entry, is_disconnected: AtomicBool::new(false) }
    }

    pub(super) fn entry(&self) -> &Arc<Entry> {
        &self.entry
    }

    /// Returns the limits that the slot belongs to.
    pub(super) fn limits(&self) -> &Arc<Limits> {
        &self.limits
    }

    /// Returns the resources that the connection shares with others.
    pub(super) fn pool(&self) -> &Pool {
        self.limits.pool(self.entry.listener)
    }

    /// Records that the client has disconnected.
    pub(super) fn set_disconnected(&self) {
        self.is_disconnected.store(true, Ordering::Relaxed);
    }

    /// Returns whether responses can no longer be sent.
    pub(super) fn is_disconnected(&self) -> bool {
        self.is_disconnected.load(Ordering::Relaxed)
    }

    /// Marks the connection as waiting for its peer.
    pub(super) fn waits(&self) {
        self.entry.since.store(self.limits.now(), Ordering::Relaxed);
        self.entry.in_queue.store(false, Ordering::Relaxed);
    }

    /// Marks the connection as waiting for memory or a processor.
    pub(super) fn queues(&self) {
        self.entry.in_queue.store(true, Ordering::Relaxed);
    }

    /// Starts the transfer of a frame of `bytes` from or to the peer.
    pub(super) fn transfer(&self, bytes: usize) -> Transfer<'_> {
        self.waits();
        Transfer { slot: self, part: bytes / PARTS, moved: 0 }
    }

    /// Marks the response as sent. The connection waits for its next request.
    pub(super) fn served(&self) {
        self.entry.served.store(true, Ordering::Relaxed);
        self.waits();
    }

    /// Marks the connection as busy, so that it is not displaced.
    pub(super) fn works(&self) {
        self.entry.since.store(NEVER, Ordering::Relaxed);
    }

    /// Runs `work` with the peer. Fails if that takes longer than `connections.max.idle.ms`, or if
    /// the connection is displaced.
    pub(super) async fn guard<T>(&self, work: impl Future<Output = T>) -> Result<T, GaveUp> {
        let mut work = pin!(work);
        let mut given_up = pin!(async {
            let displaced = async {
                self.displaced().await;
                GaveUp::Displaced
            };
            match self.limits.idle {
                None => displaced.await,
                Some(limit) => timeout(limit, displaced).await.unwrap_or(GaveUp::Idle),
            }
        });
        poll_fn(|context| match work.as_mut().poll(context) {
            Poll::Ready(done) => Poll::Ready(Ok(done)),
            // The timer is set only if `work` does not complete at once, which is rare.
            Poll::Pending => given_up.as_mut().poll(context).map(Err),
        })
        .await
    }

    /// Waits until the connection is displaced.
    pub(super) async fn displaced(&self) {
        let left = self.entry.leave.notified();
        if !self.entry.is_leaving() {
            left.await;
        }
    }

    /// Waits until the connection has waited for its peer for longer than
    /// `connections.max.idle.ms`, or is displaced. One such future serves all requests of a
    /// connection, so that they need not set a timer each.
    pub(super) async fn given_up(&self) -> GaveUp {
        let idle = async {
            let Some(limit) = self.limits.idle else { return pending().await };
            let mut idle = Duration::ZERO;
            while idle <= limit {
                sleep(limit.saturating_sub(idle) + Duration::from_millis(1)).await;
                let since = self.entry.since.load(Ordering::Relaxed);
                idle = Duration::from_millis(self.limits.now().saturating_sub(since));
            }
        };
        tokio::select! {
            biased;
            () = self.displaced() => GaveUp::Displaced,
            () = idle => GaveUp::Idle,
        }
    }

    /// Sets the memory of the connection, even if that exceeds the limit.
    pub(super) fn holds(&self, bytes: usize) {
        let bytes = bytes.saturating_sub(SMALL);
        // Only the connection's task changes it.
        let held = self.entry.held();
        self.entry.held.store(bytes, Ordering::Relaxed);
        if bytes != held && !self.pool().change(held, bytes) {
            self.limits.shrink(self.pool());
        }
    }

    /// Makes the memory of a request available to other connections.
    pub(super) fn release(&self, buffer: BytesMut) {
        self.holds(0);
        if buffer.capacity() > SMALL && self.pool().keep(buffer) {
            let (limits, listener) = (self.limits.clone(), self.entry.listener);
            spawn(async move {
                while limits.pool(listener).buffers.free_idle() {
                    sleep(IDLE_INTERVAL).await;
                }
            });
        }
    }

    /// Releases the memory of the connection, and waits until `bytes` are available for it.
    pub(super) async fn hold(&self, bytes: usize) -> Result<(), GaveUp> {
        self.holds(0);
        let bytes = bytes.saturating_sub(SMALL);
        if bytes == 0 {
            return Ok(());
        }
        let pool = self.pool();
        self.queues();
        tokio::select! {
            () = pool.take(bytes, || self.limits.reclaim_memory(pool, bytes)) => {}
            () = self.displaced() => return Err(GaveUp::Displaced),
        }
        self.entry.held.store(bytes, Ordering::Relaxed);
        self.waits();
        Ok(())
    }

    /// Increases the memory of the connection to `bytes`, if that is possible without waiting.
    pub(super) fn hold_more(&self, bytes: usize) -> bool {
        let held = self.entry.held();
        let more = bytes.saturating_sub(SMALL).saturating_sub(held);
        let is_reserved = more == 0 || self.pool().take_if_free(more);
        if is_reserved {
            self.entry.held.store(held + more, Ordering::Relaxed);
        }
        is_reserved
    }
}

/// The transfer of a frame. It distinguishes slow peers from stalled ones.
#[derive(Debug)]
pub(super) struct Transfer<'a> {
    slot: &'a ConnectionSlot,
    /// Number of bytes that count as progress.
    part: usize,
    moved: usize,
}

impl Transfer<'_> {
    /// Records that the peer has sent or received `bytes`.
    pub(super) fn moved(&mut self, bytes: usize) {
        self.moved += bytes;
        if self.moved > self.part {
            self.moved = 0;
            self.slot.waits();
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.holds(0);
        self.limits.left(self.id, self.ip);
    }
}
