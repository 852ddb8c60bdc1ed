//! Work on several threads whose result does not depend on their number.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;

/// Calls `work` for each index below `count`, and passes the results to `take` in the order of
/// their indexes. Ends after the first result that `is_last`, or at the first error.
pub(super) fn in_order<T: Send>(
    count: u64,
    threads: u64,
    work: impl Fn(u64) -> Result<T, String> + Sync,
    is_last: impl Fn(&T) -> bool + Sync,
    mut take: impl FnMut(u64, T),
) -> Result<(), String> {
    let (next, end) = (AtomicU64::new(0), AtomicU64::new(count));
    let run_thread = |results: mpsc::Sender<_>| loop {
        let index = next.fetch_add(1, Ordering::Relaxed);
        if index >= end.load(Ordering::Relaxed) {
            return;
        }
        let result = work(index);
        if result.as_ref().map_or(true, &is_last) {
            end.fetch_min(index + 1, Ordering::Relaxed);
        }
        let _ = results.send((index, result));
    };
    std::thread::scope(|scope| {
        let (sender, results) = mpsc::channel();
        for _ in 0..threads.min(count) {
            let (run_thread, sender) = (&run_thread, sender.clone());
            scope.spawn(move || run_thread(sender));
        }
        drop(sender);
        let (mut due, mut early) = (0, BTreeMap::new());
        for (index, result) in results {
            early.insert(index, result);
            while due < end.load(Ordering::Relaxed)
                && let Some(result) = early.remove(&due)
            {
                take(due, result?);
                due += 1;
            }
        }
        Ok(())
    })
}

/// Returns the lowest index below `count` for which `find` has a result, with that result.
pub fn find_first<T: Send>(
    count: u64,
    threads: u64,
    find: impl Fn(u64) -> Result<Option<T>, String> + Sync,
) -> Result<Option<(u64, T)>, String> {
    let mut first = None;
    in_order(count, threads, find, Option::is_some, |index, found| {
        first = found.map(|found| (index, found));
    })?;
    Ok(first)
}
