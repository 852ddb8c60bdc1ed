//! The threads of a node.
//!
//! The *workers* serve clients, replicate partitions and run the coordinators. The *control thread*
//! runs what keeps the node in the cluster: heartbeats, the quorum's links, the controller and its
//! listener. Each of the two is a runtime of its own, so no load of clients delays a heartbeat. A
//! task runs where it was started: the node starts on the control thread, and passes work on by
//! [`on_workers`]. A node in the runtime of another program has only that one.

mod stalls;

use std::cell::RefCell;
use std::io;

use kraftig_host::task::begin_serving_requests;
use tokio::runtime::{Builder, Handle};

use crate::config::Config;
use stalls::Reserve;
pub(crate) use stalls::{
    WorkInProgress, is_disk_stalled, is_stalled, on_busy_disk, on_disk, try_on_disk, wait,
    without_blocking_others, yield_now, yielding,
};

/// Stack size of a worker. No request has a deep call stack.
const STACK_BYTES: usize = 512 << 10;
/// Minimum number of workers, so that one long request does not delay all others.
const MIN_WORKERS: usize = 2;
/// Maximum number of threads that wait for log directories, in total, with up to 8 workers.
const DISK_THREADS: usize = 24;
/// The reads of uncached records for each worker that let it continue meanwhile.
const UNCACHED_READS_PER_WORKER: usize = 4;
/// Maximum number of additional threads that verify the segments of a log directory.
pub(crate) const VERIFYING_THREADS: usize = 2;
/// Maximum number of threads of each runtime for other blocking work: metadata, configurations,
/// and long computations.
const OTHER_THREADS: usize = 20;

thread_local! {
    /// The workers of the node, on the threads that control it.
    static WORKERS: RefCell<Option<Handle>> = const { RefCell::new(None) };
}

/// Runs `work` with the threads of a node. The tasks that it starts run on the control thread. Does
/// not wait for threads that are still blocked at the end.
#[allow(clippy::disallowed_methods, reason = "a simulation brings its own runtime")]
pub(crate) fn run<T>(config: &Config, work: impl Future<Output = T>) -> io::Result<T> {
    let count = config.resources.threads().max(MIN_WORKERS);
    let log_dirs = config.log_dirs.len();
    let (requests, flushes) = disk_threads(count, log_dirs);
    let uncached_reads = UNCACHED_READS_PER_WORKER * count;
    let on_disks = (requests + flushes + VERIFYING_THREADS) * log_dirs + uncached_reads;
    let workers = Builder::new_multi_thread()
        .worker_threads(count + 1)
        // A blocked worker passes its tasks to another thread. Without a free thread, these tasks
        // would wait for the disk, too.
        .max_blocking_threads(on_disks + OTHER_THREADS + 2 * (count - MIN_WORKERS))
        .on_thread_start(move || begin_serving_requests(uncached_reads))
        .thread_stack_size(STACK_BYTES)
        .thread_name("kraftig")
        .enable_all()
        .build()?;
    let handle = workers.handle().clone();
    let control = Builder::new_multi_thread()
        .worker_threads(1)
        .max_blocking_threads(OTHER_THREADS + count)
        .on_thread_start(move || WORKERS.set(Some(handle.clone())))
        .thread_stack_size(STACK_BYTES)
        .thread_name("kraftig-control")
        .enable_all()
        .build()?;
    let reserve = Reserve::start(workers.handle());
    WORKERS.set(Some(workers.handle().clone()));
    let outcome = control.block_on(work);
    WORKERS.set(None);
    drop(reserve);
    workers.shutdown_background();
    control.shutdown_background();
    Ok(outcome)
}

/// Returns the runtime of the workers, or `None` outside of any runtime.
fn workers() -> Option<Handle> {
    WORKERS.with_borrow(Clone::clone).or_else(|| Handle::try_current().ok())
}

/// Calls `start` on this thread. The tasks, sockets and timers that it creates belong to the
/// workers.
pub(crate) fn on_workers<T>(start: impl FnOnce() -> T) -> T {
    let workers = WORKERS.with_borrow(Clone::clone);
    let _entered = workers.as_ref().map(Handle::enter);
    start()
}

/// Returns the number of workers, without the one in reserve.
pub(crate) fn worker_count() -> usize {
    workers().map_or(0, |workers| workers.metrics().num_workers() - 1).max(MIN_WORKERS)
}

/// Returns the maximum number of long computations of one kind that run at the same time. The other
/// half of the processors serves the remaining requests.
pub(crate) fn half_of_workers() -> usize {
    worker_count() / 2
}

/// Returns the maximum numbers of threads that wait for one of `log_dirs` directories: for
/// requests, and for flushes.
pub(crate) fn disk_threads(workers: usize, log_dirs: usize) -> (usize, usize) {
    let all = DISK_THREADS.max(3 * workers) / log_dirs.max(1);
    let requests = (all / 3).max(1);
    (requests, all.saturating_sub(requests).max(1))
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Barrier};

    use kraftig_host::task::spawn;

    use super::*;
    use crate::config::parse_properties;

    fn config(lines: &str) -> Config {
        let text = "process.roles=controller\nnode.id=1\nlisteners=C://:1\n\
                    controller.listener.names=C\ncontroller.quorum.voters=1@a:1\n";
        Config::from_properties(parse_properties([text, lines].concat().as_bytes()).unwrap())
            .unwrap()
    }

    #[test]
    fn the_workers_follow_the_cores_up_to_the_configured_threads() {
        for (lines, expected) in [
            ("kraftig.cpu.cores=1", 2),
            ("kraftig.cpu.cores=5", 5),
            ("kraftig.cpu.cores=32", 3 + 8),
            ("kraftig.cpu.cores=32\nnum.network.threads=4\nnum.io.threads=12", 16),
        ] {
            assert_eq!(run(&config(lines), async { worker_count() }).unwrap(), expected, "{lines}");
        }
    }

    #[test]
    fn the_control_thread_runs_while_all_workers_are_occupied() {
        let work = async {
            let barrier = Arc::new(Barrier::new(3));
            let meet = || {
                let barrier = barrier.clone();
                async move {
                    barrier.wait();
                    std::thread::current().name().map(str::to_owned)
                }
            };
            assert_ne!(on_workers(Handle::current).id(), Handle::current().id());
            let first = on_workers(|| spawn(meet()));
            let second = on_workers(|| spawn(meet()));
            let control = spawn(meet());
            [first.await, second.await, control.await].map(|name| name.unwrap().unwrap())
        };
        let names = run(&config("kraftig.cpu.cores=2"), work).unwrap();
        assert_eq!(names, ["kraftig", "kraftig", "kraftig-control"]);
    }
}
