//! Runs the parts of a request concurrently.

use futures_util::future::join_all;

/// Maximum number of parts that are processed at the same time.
const MAX_CONCURRENT: usize = 64;

/// Runs the futures concurrently, up to a limit, and returns their results in the original order.
/// A future is polled only if it was woken, so it cannot wait for `ConnectionContext::cancelled`.
pub(super) async fn concurrently<T, F: Future<Output = T>>(
    futures: impl Iterator<Item = F>,
) -> Vec<T> {
    let mut futures = futures.fuse();
    let mut results = Vec::new();
    loop {
        let running: Vec<F> = futures.by_ref().take(MAX_CONCURRENT).collect();
        if running.is_empty() {
            return results;
        }
        results.extend(join_all(running).await);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn futures_run_concurrently() {
        let barrier = tokio::sync::Barrier::new(MAX_CONCURRENT);
        let wait = |number: usize| {
            let barrier = &barrier;
            async move {
                barrier.wait().await;
                number
            }
        };
        let count = 3 * MAX_CONCURRENT;
        assert_eq!(concurrently((0..count).map(wait)).await, (0..count).collect::<Vec<_>>());
    }
}
