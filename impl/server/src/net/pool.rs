//! Resources that connections of one kind share: memory for requests, and processor time for large
//! requests and responses.

use std::pin::pin;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use bytes::BytesMut;
use kraftig_host::clock::Instant;
use kraftig_host::task::block_in_place;
use kraftig_wire::Request;
use kraftig_wire::messages::alter_partition_request::AlterPartitionRequest;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::produce_request::ProduceRequest;
use tokio::sync::{Mutex, Notify, Semaphore, SemaphorePermit};
use tokio::time::sleep_until;

use super::WaitsFor;
use super::backlog::Backlog;
use super::buffers::Buffers;
use super::frames::READ_AHEAD_BYTES;
use super::slot::{ConnectionSlot, GaveUp};
use crate::threads::half_of_workers;

/// Memory for a request and its response, as a multiple of the request's size. The worst case is
/// empty names. Produce is exempt, because records are not copied.
const DECODED_SIZE_FACTOR: usize = 64;
/// The same for `AlterPartition`, which has no names. Kafka's leaders send one request for all
/// their partitions, and repeat it until they receive a response.
const DECODED_ISRS_SIZE_FACTOR: usize = 16;
/// The same for a request that may wait for long: the request alone.
const DECODED_WAITING_SIZE_FACTOR: usize = 12;
/// Size in bytes from which a request can keep a processor busy for long.
const LARGE_REQUEST_BYTES: usize = 64 << 10;
/// Interval between checks for stalled peers while a request waits for memory.
pub(super) const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Bytes per permit of `Pool::waiting`.
const BYTES_PER_PERMIT: usize = 1 << 10;
/// Buffers for reading ahead may use this fraction of the memory in addition.
const READ_AHEAD_DIVISOR: usize = 32;

/// Clients, other brokers (if they have a listener of their own) and controllers have separate
/// pools, so that they cannot block each other.
#[derive(Debug)]
pub(super) struct Pool {
    /// Maximum number of bytes of requests.
    pub(super) memory: usize,
    /// Maximum number of bytes of one decoded request. If that exceeds `memory`, such a request
    /// takes all of it.
    max_decoded: usize,
    held: AtomicUsize,
    /// The responses, which have half as much memory again.
    pub(super) backlog: Backlog,
    /// Idle receive buffers. They use the memory that requests leave.
    pub(super) buffers: Buffers,
    /// Held by the next request to get memory.
    queue: Mutex<()>,
    /// Notified when memory is freed.
    freed: Notify,
    /// Time of the last search for stalled readers, in ms since the limits were created.
    searched: AtomicU64,
    /// Maximum number of large requests that are processed at the same time. The remaining
    /// processors serve other requests.
    max_permits: usize,
    permits: Semaphore,
    /// Held while a TLS handshake computes.
    handshakes: Semaphore,
    /// Memory for requests that wait for the controller, half as much as `memory`. Other requests
    /// are not blocked while the controller is unavailable.
    waiting: Semaphore,
    /// A permit for each buffer of [`READ_AHEAD_BYTES`]. They are not part of `held`, because a
    /// request that waits for memory must not hold any.
    pub(super) read_ahead: Semaphore,
}

/// The resources that a request needs, by its API and size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cost {
    /// The size of the request in bytes.
    size: usize,
    /// Bytes of the pool's memory.
    pub(super) held: usize,
    /// Whether the request can keep a processor busy. A fetch does not, and may wait for long.
    is_large: bool,
    /// Number of `Pool::permits`: the same share of them as of the memory, because the request is
    /// decoded while it holds them.
    permits: u32,
    /// Bytes of `Pool::waiting` while the request waits for the controller.
    waiting: usize,
    pub(super) waits_for: WaitsFor,
}

impl Cost {
    /// Returns the cost of the request if it is processed like a large one, whatever its size is.
    pub(super) fn as_large(self) -> Self {
        Self {
            held: self.held.min(self.size),
            is_large: true,
            permits: self.permits.max(1),
            ..self
        }
    }
}

impl Pool {
    pub(super) fn new(memory: usize, max_decoded: usize) -> Self {
        Self::with_permits(memory, max_decoded, half_of_workers())
    }

    fn with_permits(memory: usize, max_decoded: usize, max_permits: usize) -> Self {
        Self {
            memory,
            max_decoded,
            held: AtomicUsize::new(0),
            backlog: Backlog::new(memory / 2, max_permits),
            buffers: Buffers::default(),
            queue: Mutex::new(()),
            freed: Notify::new(),
            searched: AtomicU64::new(0),
            max_permits,
            permits: Semaphore::new(max_permits),
            handshakes: Semaphore::new(max_permits),
            waiting: Semaphore::new((memory / 2 / BYTES_PER_PERMIT).min(Semaphore::MAX_PERMITS)),
            read_ahead: Semaphore::new(memory / READ_AHEAD_DIVISOR / READ_AHEAD_BYTES),
        }
    }

    /// Frees reserved memory.
    pub(super) fn free(&self, bytes: usize) {
        self.held.fetch_sub(bytes, Ordering::Relaxed);
        self.freed.notify_waiters();
    }

    /// Reserves memory in the order of the calls, and waits until enough is free. The first waiting
    /// call runs `reclaim_memory` periodically.
    pub(super) async fn take(&self, bytes: usize, reclaim_memory: impl Fn()) {
        let _next = self.queue.lock().await;
        let mut next_check = Instant::now();
        loop {
            let freed = self.freed.notified();
            if self.fits(bytes) {
                return;
            }
            let now = Instant::now();
            if now >= next_check {
                reclaim_memory();
                next_check = now + STALL_CHECK_INTERVAL;
            }
            tokio::select! {
                () = freed => {}
                () = sleep_until(next_check) => {}
            }
        }
    }

    /// Reserves memory if enough is free and no other request waits for it.
    pub(super) fn take_if_free(&self, bytes: usize) -> bool {
        self.queue.try_lock().is_ok_and(|_next| self.fits(bytes))
    }

    /// Reserves memory if enough is free.
    fn fits(&self, bytes: usize) -> bool {
        let with = |held| Some(held + bytes).filter(|held| *held <= self.memory);
        let held = self.held.try_update(Ordering::Relaxed, Ordering::Relaxed, with);
        if let Ok(held) = held {
            self.buffers.shrink_to(self.memory - held - bytes);
        }
        held.is_ok()
    }

    /// Stores a receive buffer for later requests. Returns whether idle buffers have to be freed
    /// from now on.
    pub(super) fn keep(&self, buffer: BytesMut) -> bool {
        self.buffers.put(buffer, self.memory.saturating_sub(self.held()))
    }

    /// Returns whether to search for stalled readers now: once every [`STALL_CHECK_INTERVAL`].
    pub(super) fn is_search_due(&self, now: u64) -> bool {
        let last = self.searched.load(Ordering::Relaxed);
        let is_due = Duration::from_millis(now.saturating_sub(last)) >= STALL_CHECK_INTERVAL;
        if is_due {
            self.searched.store(now, Ordering::Relaxed);
        }
        is_due
    }

    /// Number of bytes that connections have reserved.
    pub(super) fn held(&self) -> usize {
        self.held.load(Ordering::Relaxed)
    }

    /// Returns the resources for a request of this API and size, or `None` if the request is too
    /// large. A large request that waits for nothing is decoded while it holds `permits`, so only
    /// its own size is reserved.
    pub(super) fn cost(&self, key: i16, size: usize, waits_for: WaitsFor) -> Option<Cost> {
        if key == ProduceRequest::KEY {
            let held = size.min(self.memory);
            return Some(Cost { size, held, is_large: false, permits: 0, waiting: 0, waits_for });
        }
        let factor = if key == AlterPartitionRequest::KEY {
            DECODED_ISRS_SIZE_FACTOR
        } else {
            DECODED_SIZE_FACTOR
        };
        let most = size.saturating_mul(factor);
        if most > self.max_decoded {
            return None;
        }
        let most = most.min(self.memory);
        let is_large = size >= LARGE_REQUEST_BYTES && key != FetchRequest::KEY;
        let held = match waits_for {
            WaitsFor::Others => size * DECODED_WAITING_SIZE_FACTOR,
            WaitsFor::Controller => size,
            WaitsFor::Nothing if is_large => size,
            WaitsFor::Nothing => most,
        };
        Some(Cost {
            size,
            held: held.min(self.memory),
            is_large,
            permits: u32::try_from((most * self.max_permits).div_ceil(self.memory)).unwrap_or(1),
            waiting: if waits_for == WaitsFor::Controller { most.min(self.memory / 2) } else { 0 },
            waits_for,
        })
    }

    /// Runs the work of a request, with memory reserved while it waits for the controller. A large
    /// request is polled only while it holds `permits`, and does not block other connections on its
    /// thread. It returns the permits whenever it waits.
    pub(super) async fn work<T>(
        &self,
        slot: &ConnectionSlot,
        cost: Cost,
        work: impl Future<Output = T>,
    ) -> Result<T, GaveUp> {
        let _waiting = match u32::try_from(cost.waiting / BYTES_PER_PERMIT).unwrap_or(u32::MAX) {
            0 => None,
            units => Some(slot.guard(self.waiting.acquire_many(units)).await?),
        };
        let mut permit = None;
        if cost.is_large {
            slot.queues();
            permit = Some(slot.guard(self.permit(cost)).await?);
        }
        if cost.waits_for == WaitsFor::Others {
            slot.waits_for_others();
        } else {
            slot.works();
        }
        if permit.is_none() {
            return Ok(work.await);
        }
        let mut work = pin!(work);
        loop {
            let polled = std::future::poll_fn(|context| {
                Poll::Ready(block_in_place(|| work.as_mut().poll(context)))
            });
            if let Poll::Ready(done) = polled.await {
                return Ok(done);
            }
            drop(permit);
            woken().await;
            permit = Some(self.permit(cost).await);
        }
    }

    /// Runs a TLS handshake. It needs a permit for its computations, but not while it waits for the
    /// client. So many new connections cannot occupy all processors, and stalled ones do not delay
    /// others.
    pub(super) async fn handshake<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            // The semaphore is never closed.
            let permit = self.handshakes.acquire().await;
            let polled = std::future::poll_fn(|context| Poll::Ready(work.as_mut().poll(context)));
            if let Poll::Ready(done) = polled.await {
                return done;
            }
            drop(permit);
            woken().await;
        }
    }

    async fn permit(&self, cost: Cost) -> SemaphorePermit<'_> {
        match self.permits.acquire_many(cost.permits).await {
            Ok(permit) => permit,
            // The semaphore is never closed.
            Err(_) => std::future::pending().await,
        }
    }
}

/// Returns when the task is woken by the future that was polled before.
async fn woken() {
    let mut is_woken = false;
    std::future::poll_fn(|_| {
        if std::mem::replace(&mut is_woken, true) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use kraftig_wire::messages::join_group_request::JoinGroupRequest;

    use super::super::limits::tests::{admit, limits};
    use super::*;

    const METADATA: i16 = 3;
    const CREATE_TOPICS: i16 = 19;

    #[test]
    fn only_produce_and_alter_partition_may_be_large() {
        let pool = Pool::new(1 << 20, 1 << 20);
        let held = |key, size, waits_for| pool.cost(key, size, waits_for).map(|cost| cost.held);
        assert_eq!(held(ProduceRequest::KEY, 1 << 19, WaitsFor::Nothing), Some(1 << 19));
        assert_eq!(held(FetchRequest::KEY, 1 << 10, WaitsFor::Others), Some(12 << 10));
        assert_eq!(held(JoinGroupRequest::KEY, 1 << 14, WaitsFor::Others), Some(12 << 14));
        assert_eq!(held(METADATA, 1 << 14, WaitsFor::Nothing), Some(1 << 20));
        assert_eq!(held(METADATA, (1 << 14) + 1, WaitsFor::Nothing), None);
        assert_eq!(held(AlterPartitionRequest::KEY, 1 << 16, WaitsFor::Nothing), Some(1 << 16));
        assert_eq!(held(AlterPartitionRequest::KEY, (1 << 16) + 1, WaitsFor::Nothing), None);
    }

    #[test]
    fn a_pool_that_a_memory_limit_has_shrunk_refuses_no_request() {
        let pool = Pool::with_permits(1 << 20, 256 << 20, 4);
        for (key, waits_for) in [
            (ProduceRequest::KEY, WaitsFor::Nothing),
            (FetchRequest::KEY, WaitsFor::Others),
            (CREATE_TOPICS, WaitsFor::Controller),
        ] {
            let cost = pool.cost(key, 4 << 20, waits_for).unwrap();
            assert!(pool.fits(cost.held) && cost.permits <= 4, "{cost:?}");
            assert!(cost.waiting / BYTES_PER_PERMIT <= pool.waiting.available_permits());
            pool.free(cost.held);
        }
    }

    #[test]
    fn large_requests_share_the_memory_that_they_unfold_to() {
        let pool = Pool::with_permits(64 << 20, 64 << 20, 8);
        for (size, permits) in
            [(LARGE_REQUEST_BYTES, 1), (128 << 10, 1), (256 << 10, 2), (1 << 20, 8)]
        {
            let cost = pool.cost(METADATA, size, WaitsFor::Nothing).unwrap();
            assert_eq!(cost.permits, permits, "{size} bytes");
        }
    }

    /// The other group members may join in minutes, or never.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn requests_that_wait_for_others_can_be_displaced() {
        for size in [LARGE_REQUEST_BYTES - 1, LARGE_REQUEST_BYTES] {
            let limits = limits(1, 16 << 20, &[]);
            let slot = admit(&limits, 0).await.expect("a slot");
            let cost = slot.pool().cost(JoinGroupRequest::KEY, size, WaitsFor::Others).unwrap();
            slot.hold(cost.held).await.unwrap();
            let begun = Semaphore::new(0);
            let joined = async {
                begun.add_permits(1);
                std::future::pending::<()>().await;
            };
            let another = async {
                let _begun = begun.acquire().await;
                admit(&limits, 1).await
            };
            tokio::select! {
                _ = slot.pool().work(&slot, cost, joined) => panic!("other members are missing"),
                another = another => assert!(another.is_some(), "{size} bytes"),
            }
        }
    }

    /// The controller does not respond. The sizes cover requests that need `permits` and requests
    /// that do not.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn requests_for_the_controller_do_not_block_others() {
        let limits = limits(100, 16 << 20, &[]);
        for size in [LARGE_REQUEST_BYTES - 1, LARGE_REQUEST_BYTES] {
            let mut waiting = Vec::new();
            let begun = Arc::new(Semaphore::new(0));
            for host in 0..10 {
                let (limits, begun) = (limits.clone(), begun.clone());
                waiting.push(tokio::spawn(async move {
                    let slot = admit(&limits, host).await.expect("a slot");
                    let cost = slot.pool().cost(CREATE_TOPICS, size, WaitsFor::Controller).unwrap();
                    slot.hold(cost.held).await.unwrap();
                    let work = async {
                        begun.add_permits(1);
                        std::future::pending::<()>().await;
                    };
                    slot.pool().work(&slot, cost, work).await
                }));
            }
            // As many requests as their memory allows.
            let _begun = begun.acquire_many(2).await.unwrap();
            let slot = admit(&limits, 200).await.expect("a slot");
            let cost = slot.pool().cost(METADATA, size, WaitsFor::Nothing).unwrap();
            let answered = async {
                slot.hold(cost.held).await?;
                slot.pool().work(&slot, cost, async {}).await
            };
            let answered = tokio::time::timeout(Duration::from_mins(1), answered).await;
            assert_eq!(answered.expect("an answer"), Ok(()), "{size} bytes");
            assert!(begun.available_permits() == 0, "more memory is taken than there is");
            waiting.iter().for_each(tokio::task::JoinHandle::abort);
        }
    }
}
