//! The choice of connections that lose their memory to other requests.
//!
//! Requests reserve memory in the order in which they arrive, before their bodies are read. A
//! request keeps its memory while its peer makes progress, so under any load the requests that were
//! started complete. Connections with stalled peers are closed.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use super::{Entry, Limits, Pool};

/// How long a peer may be inactive while requests wait for memory.
const PATIENCE: Duration = Duration::from_secs(1);
/// The same while responses exceed the memory limit: they do not wait for memory.
const SHORT_PATIENCE: Duration = Duration::from_millis(100);

impl Limits {
    /// Frees memory for a request that waits for `wanted` bytes of the pool.
    pub(in super::super) fn reclaim_memory(&self, pool: &Pool, wanted: usize) {
        self.displace_stalled(pool, wanted, self.before(PATIENCE));
    }

    /// Frees memory for responses that exist already.
    pub(in super::super) fn shrink(&self, pool: &Pool) {
        if pool.looks(self.now()) {
            // Further responses are likely to follow.
            self.displace_stalled(pool, pool.memory / 8, self.before(SHORT_PATIENCE));
        }
    }

    /// Returns the time `patience` ago.
    fn before(&self, patience: Duration) -> u64 {
        self.now().saturating_sub(u64::try_from(patience.as_millis()).unwrap_or(u64::MAX))
    }

    /// Closes connections whose peers have been inactive since `since` until `wanted` bytes are
    /// free. Those with the most memory are closed first, to close as few as possible.
    fn displace_stalled(&self, pool: &Pool, wanted: usize, since: u64) {
        let mut open = self.lock();
        let of_pool = |entry: &&Arc<Entry>| std::ptr::eq(self.pool(entry.listener), pool);
        let mut left = pool.held();
        let mut stalled = Vec::new();
        for entry in open.connections.values().filter(of_pool).filter(|entry| entry.held() > 0) {
            if entry.is_leaving() {
                left = left.saturating_sub(entry.held());
            } else if entry.stalls_since().is_some_and(|began| began < since) {
                stalled.push(entry.clone());
            }
        }
        stalled.sort_unstable_by_key(|entry| Reverse(entry.held()));
        for entry in stalled {
            if left + wanted <= pool.memory {
                break;
            }
            left = left.saturating_sub(entry.held());
            open.displace_entry(&entry);
            open.warn(|| format!("closing connections that have stalled with half a request, or with a response that the client does not read: requests and responses use all of {} bytes (queued.max.request.bytes).", pool.memory));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::Poll;

    use bytes::BytesMut;

    use super::super::tests::{admit, later, limits};

    async fn is_pending(mut future: std::pin::Pin<&mut impl Future>) -> bool {
        std::future::poll_fn(|context| Poll::Ready(future.as_mut().poll(context).is_pending()))
            .await
    }

    #[tokio::test]
    async fn few_connections_are_displaced_and_only_stalled_ones() {
        let limits = limits(100, 1 << 20, &[]);
        let pool = &limits.pools[0];
        let hold = async |host, bytes| {
            let slot = admit(&limits, host).await.expect("a slot");
            slot.hold(bytes).await.unwrap();
            slot
        };
        let oldest = hold(0, 400 << 10).await;
        let mut small = Vec::new();
        for host in 1..9 {
            small.push(hold(host, 40 << 10).await);
        }
        let large = hold(9, 300 << 10).await;
        later().await;
        let since = limits.now();
        later().await;
        oldest.transfer(400 << 10).moved(100 << 10);
        let displace = |wanted| {
            limits.displace_stalled(pool, wanted, since);
            let displaced = small.iter().filter(|slot| slot.entry().is_leaving()).count();
            (oldest.entry().is_leaving(), large.entry().is_leaving(), displaced)
        };
        assert_eq!(displace(400 << 10), (false, true, 0));
        assert_eq!(
            displace(1 << 20),
            (false, true, small.len()),
            "connections with progress remain"
        );
    }

    #[tokio::test]
    async fn unused_buffers_are_reclaimed_for_requests() {
        let limits = limits(100, 1 << 20, &[]);
        let pool = limits.pool(0);
        let slot = admit(&limits, 1).await.expect("a slot");
        let keep = || pool.keep(BytesMut::with_capacity(300 << 10));
        let is_kept = || pool.buffers.take(300 << 10).is_some();
        keep();
        slot.hold(700 << 10).await.unwrap();
        assert!(is_kept());
        keep();
        slot.hold(800 << 10).await.unwrap();
        assert!(!is_kept());
        keep();
        assert!(!is_kept(), "there is no memory for it");
        slot.holds(0);
        keep();
        slot.holds(2 << 20);
        assert!(!is_kept(), "responses take memory, too");
    }

    #[tokio::test]
    async fn memory_is_assigned_in_the_order_of_requests() {
        let limits = limits(100, 1 << 20, &[]);
        let (first, second, third) =
            tokio::join!(admit(&limits, 1), admit(&limits, 2), admit(&limits, 3));
        let (first, second, third) = (first.unwrap(), second.unwrap(), third.unwrap());
        first.hold(600 << 10).await.unwrap();
        let (mut large, mut small) = (pin!(second.hold(800 << 10)), pin!(third.hold(100 << 10)));
        assert!(is_pending(large.as_mut()).await);
        assert!(
            is_pending(small.as_mut()).await,
            "the earlier request comes first, although there is enough memory for this one"
        );
        drop(first);
        assert_eq!(tokio::join!(large, small), (Ok(()), Ok(())));
    }
}
