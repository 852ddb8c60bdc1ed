//! Keeps a disk from blocking all workers.
//!
//! Most reads and writes end in the page cache after microseconds, so requests perform them on the
//! worker threads of the runtime. A stalled disk would block one worker after the other. Therefore
//! an additional worker is in reserve: it watches the others and starts to work when one of them is
//! blocked. Until all disks respond again, work that needs a disk runs on additional threads, whose
//! number is limited for each log directory.
//!
//! The reserve needs tens of milliseconds to notice that. An access that is known to need the disk,
//! such as a read of records that are not cached, therefore passes the worker's tasks on at once
//! ([`kraftig_host::task::wait_for_disk`]).

use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError, Weak};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use kraftig_host::os::{ThreadId, ThreadState};
use kraftig_host::sync::lock;
use kraftig_host::task::{block_in_place, has_passed_tasks_on, spawn, spawn_on};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;
use tokio::time::sleep;

/// Interval at which the reserve looks for blocked threads.
const TICK: Duration = Duration::from_millis(20);
/// Number of ticks without a blocked thread after which the workers access disks themselves again.
const UNBLOCKED_TICKS: usize = 50;
/// Duration of a single piece of work which shows that a disk is not only busy.
const LONG_WORK: Duration = Duration::from_secs(2);

/// The worker in reserve. It ends on drop.
pub(super) struct Reserve {
    is_stopped: Arc<AtomicBool>,
}

impl Reserve {
    /// Occupies one worker of a runtime.
    pub(super) fn start(workers: &Handle) -> Self {
        let is_stopped = Arc::new(AtomicBool::new(false));
        spawn_on(workers, reserve(is_stopped.clone()));
        Self { is_stopped }
    }
}

impl Drop for Reserve {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::SeqCst);
        MONITOR.wake();
    }
}

/// Identifies a log directory by the address of its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Disk(usize);

impl Disk {
    /// Stands for work that may wait for any disk.
    const UNKNOWN: Self = Self(0);

    fn of(limit: &Semaphore) -> Self {
        Self(std::ptr::from_ref(limit).addr())
    }
}

/// Runs `work`, which may wait for a disk. While a disk is stalled, each poll needs a permit of
/// `limit`, which belongs to the log directory that `work` uses.
pub(crate) async fn on_disk<F: Future>(limit: &Semaphore, work: F) -> F::Output {
    let mut work = pin!(work);
    let mut permit = None;
    loop {
        let polled = std::future::poll_fn(|context| {
            let permit = permit.take();
            let mut poll = || watched(Disk::of(limit), || work.as_mut().poll(context));
            // Nested work already has a permit.
            if !is_stalled() || is_watched() {
                poll().map(Some)
            } else if permit.is_some() {
                without_blocking_others(poll).map(Some)
            } else {
                Poll::Ready(None)
            }
        });
        if let Some(done) = polled.await {
            return done;
        }
        // The semaphore is never closed.
        permit = Some(limit.acquire().await);
    }
}

/// Runs `work` like [`on_disk`]. Waits for a permit only as long as the work of others ends.
pub(crate) async fn on_busy_disk<T>(limit: &Semaphore, work: impl FnOnce() -> T) -> Option<T> {
    let stalls = async {
        let mut others = WorkInProgress::default();
        while !others.has_lasted() {
            sleep(LONG_WORK).await;
        }
    };
    tokio::select! {
        biased;
        done = on_disk(limit, async { work() }) => Some(done),
        () = stalls => None,
    }
}

/// Runs `work`, which may wait for a disk, unless a disk is stalled and `limit` has no permit.
pub(crate) fn try_on_disk<T>(limit: &Semaphore, work: impl FnOnce() -> T) -> Option<T> {
    if !is_stalled() || is_watched() {
        return Some(watched(Disk::of(limit), work));
    }
    let _permit = limit.try_acquire().ok()?;
    Some(without_blocking_others(|| watched(Disk::of(limit), work)))
}

/// Blocks this thread until an event that a disk may delay. Use [`on_disk`] if many callers may
/// wait.
pub(crate) fn wait<T>(wait: impl FnOnce() -> T) -> T {
    if is_stalled() && !is_watched() {
        without_blocking_others(|| watched(Disk::UNKNOWN, wait))
    } else {
        watched(Disk::UNKNOWN, wait)
    }
}

/// Blocks this thread, and passes the other tasks of its worker to another thread. That may start a
/// thread, so this is not for work that usually takes microseconds.
pub(crate) fn without_blocking_others<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current() {
        Ok(runtime) if runtime.runtime_flavor() == RuntimeFlavor::MultiThread => {
            block_in_place(work)
        }
        _ => work(),
    }
}

/// Lets other tasks run, like [`tokio::task::yield_now`].
pub(crate) async fn yield_now() {
    yielding(tokio::task::yield_now()).await;
}

/// Runs `work`, which may yield or use up its budget. Its task then remains with its worker, so the
/// reserve must wake it if a disk blocks the worker in the meantime.
pub(crate) async fn yielding<F: Future>(work: F) -> F::Output {
    let mut work = pin!(work);
    let mut yielded = None;
    std::future::poll_fn(|context| {
        // The drop removes all entries of this task, so it must precede the next one.
        drop(yielded.take());
        let polled = work.as_mut().poll(context);
        yielded = polled.is_pending().then(|| Yielded::new(context.waker()));
        polled
    })
    .await
}

/// A task in [`Thread::yielded`]. Removed on drop.
struct Yielded {
    thread: Arc<Thread>,
    task: Waker,
}

impl Yielded {
    fn new(task: &Waker) -> Self {
        let thread = THREAD.with(Arc::clone);
        lock(&thread.yielded).push(task.clone());
        Self { thread, task: task.clone() }
    }
}

impl Drop for Yielded {
    fn drop(&mut self) {
        lock(&self.thread.yielded).retain(|task| !task.will_wake(&self.task));
    }
}

/// Whether a disk blocks a thread.
pub(crate) fn is_stalled() -> bool {
    MONITOR.stalls.load(Ordering::SeqCst) > 0
}

/// Whether the disk of the log directory with this limit blocks a thread, or did a moment ago.
pub(crate) fn is_disk_stalled(limit: &Semaphore) -> bool {
    is_stalled() && lock(&MONITOR.blocking).includes(Disk::of(limit))
}

/// The work that threads were doing at one moment, and that may wait for a disk.
#[derive(Default)]
pub(crate) struct WorkInProgress(Vec<Busy>);

impl WorkInProgress {
    /// Moves on to the present. Returns whether any piece of work has lasted since then.
    pub(crate) fn has_lasted(&mut self) -> bool {
        let before = std::mem::replace(&mut self.0, MONITOR.working());
        self.0.iter().any(|busy| before.contains(busy))
    }
}

/// The disks that block threads, each with the number of ticks for which it still counts.
#[derive(Default)]
struct Blocking(Vec<(Disk, usize)>);

impl Blocking {
    /// Notes the threads that are blocked at a tick.
    fn tick(&mut self, blocked: &[Busy]) {
        self.0.retain_mut(|(disk, ticks)| {
            *ticks -= 1;
            *ticks > 0 && !blocked.iter().any(|busy| busy.disk == *disk)
        });
        self.0.extend(blocked.iter().map(|busy| (busy.disk, UNBLOCKED_TICKS)));
    }

    /// As long as no particular disk is known to block, any may.
    fn includes(&self, disk: Disk) -> bool {
        let mut disks = self.0.iter().map(|(disk, _)| *disk);
        disks.clone().all(|it| it == Disk::UNKNOWN) || disks.any(|it| it == disk)
    }
}

/// A thread that runs work which may wait for a disk.
#[derive(Debug)]
struct Thread {
    id: ThreadId,
    /// Incremented at the start and at the end of each piece of work, so it is odd during work.
    steps: AtomicU64,
    /// The [`Disk`] of the current piece of work.
    disk: AtomicUsize,
    /// Tasks that this thread will continue after it has polled others.
    yielded: Mutex<Vec<Waker>>,
}

/// A thread with work in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Busy {
    thread: ThreadId,
    steps: u64,
    disk: Disk,
}

/// Finds blocked threads. All nodes of a process share it.
struct Monitor {
    threads: Mutex<Vec<Weak<Thread>>>,
    /// Number of reserves that work because a thread is blocked.
    stalls: AtomicUsize,
    blocking: Mutex<Blocking>,
    /// Whether a reserve waits for work to start.
    is_asleep: AtomicBool,
    sleep: Mutex<()>,
    woken: Condvar,
}

static MONITOR: Monitor = Monitor {
    threads: Mutex::new(Vec::new()),
    stalls: AtomicUsize::new(0),
    blocking: Mutex::new(Blocking(Vec::new())),
    is_asleep: AtomicBool::new(false),
    sleep: Mutex::new(()),
    woken: Condvar::new(),
};

thread_local! {
    static THREAD: Arc<Thread> = MONITOR.register();
}

/// Whether this thread is running work that the reserve watches.
fn is_watched() -> bool {
    THREAD.with(|thread| thread.steps.load(Ordering::Relaxed) % 2 == 1)
}

/// Runs work that may wait for a disk, so that the reserve can detect a blocked thread.
fn watched<T>(disk: Disk, work: impl FnOnce() -> T) -> T {
    struct End<'a>(&'a AtomicU64);
    impl Drop for End<'_> {
        fn drop(&mut self) {
            self.0.store(self.0.load(Ordering::Relaxed) + 1, Ordering::Release);
        }
    }
    THREAD.with(|thread| {
        let steps = thread.steps.load(Ordering::Relaxed);
        if steps % 2 == 1 {
            return work();
        }
        thread.disk.store(disk.0, Ordering::Relaxed);
        thread.steps.store(steps + 1, Ordering::SeqCst);
        let _end = End(&thread.steps);
        if MONITOR.is_asleep.load(Ordering::SeqCst) {
            MONITOR.wake();
        }
        work()
    })
}

/// A worker in reserve: blocks its own thread until a disk blocks another one, then leaves it to
/// the runtime until no thread is blocked.
async fn reserve(is_stopped: Arc<AtomicBool>) {
    loop {
        // This worker may be the one that waits for sockets and timers, and other workers cannot
        // take the next task from its queue. The first of these tasks replaces that one, and the
        // second one wakes another worker.
        for _ in 0..2 {
            spawn(async {});
        }
        MONITOR.wait_for_stall(&is_stopped);
        if is_stopped.load(Ordering::SeqCst) {
            return;
        }
        let stall = Stall::new();
        tracing::debug!("A disk blocks a thread");
        let (mut before, mut unblocked) = (Vec::new(), 0);
        while unblocked < UNBLOCKED_TICKS {
            MONITOR.wake_yielded();
            sleep(TICK).await;
            let now = MONITOR.busy();
            let blocked = blocked(&before, &now);
            lock(&MONITOR.blocking).tick(&blocked);
            unblocked = if blocked.is_empty() { unblocked + 1 } else { 0 };
            before = now;
        }
        drop(stall);
        wake_deferred().await;
    }
}

/// Schedules the tasks that tokio has deferred on this worker, because they have yielded or used up
/// their budget. Other workers cannot take such tasks. On return, this worker has none.
async fn wake_deferred() {
    loop {
        // This wakes them, but another thread may take over the worker in the meantime.
        block_in_place(|| {});
        if !defer().is_woken() {
            return;
        }
        tokio::task::yield_now().await;
    }
}

/// A waker that records its wakeup.
#[derive(Default)]
struct Flag(AtomicBool);

impl Flag {
    fn is_woken(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Lets tokio defer a waker. On a thread that is no worker, it is woken at once.
fn defer() -> Arc<Flag> {
    let flag = Arc::new(Flag::default());
    let waker = Waker::from(flag.clone());
    // The first poll is always pending.
    let _ = pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(&waker));
    flag
}

/// Incremented in [`Monitor::stalls`] while it exists.
struct Stall;

impl Stall {
    fn new() -> Self {
        MONITOR.stalls.fetch_add(1, Ordering::SeqCst);
        Self
    }
}

impl Drop for Stall {
    fn drop(&mut self) {
        MONITOR.stalls.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Monitor {
    fn register(&self) -> Arc<Thread> {
        let thread = Arc::new(Thread {
            id: ThreadId::current(),
            steps: AtomicU64::new(0),
            disk: AtomicUsize::new(Disk::UNKNOWN.0),
            yielded: Mutex::default(),
        });
        let mut threads = lock(&self.threads);
        threads.retain(|thread| thread.strong_count() > 0);
        threads.push(Arc::downgrade(&thread));
        thread
    }

    /// Returns the threads with work in progress that delay other tasks.
    fn busy(&self) -> Vec<Busy> {
        let mut busy = self.working();
        busy.retain(|it| !has_passed_tasks_on(it.thread));
        busy
    }

    fn working(&self) -> Vec<Busy> {
        let threads = lock(&self.threads);
        let threads = threads.iter().filter_map(Weak::upgrade);
        let all = threads.map(|thread| Busy {
            thread: thread.id,
            steps: thread.steps.load(Ordering::SeqCst),
            disk: Disk(thread.disk.load(Ordering::Relaxed)),
        });
        all.filter(|it| it.steps % 2 == 1).collect()
    }

    /// Wakes the yielded tasks of blocked workers, so that other workers continue them.
    fn wake_yielded(&self) {
        for thread in lock(&self.threads).iter().filter_map(Weak::upgrade) {
            lock(&thread.yielded).iter().for_each(Waker::wake_by_ref);
        }
    }

    /// Waits until a disk blocks a thread, or until the stop.
    #[allow(clippy::disallowed_methods, reason = "a simulation has no reserve")]
    fn wait_for_stall(&self, is_stopped: &AtomicBool) {
        let mut before = Vec::new();
        let mut sleep = lock(&self.sleep);
        while !is_stopped.load(Ordering::SeqCst) {
            let now = self.busy();
            if !blocked(&before, &now).is_empty() {
                return;
            }
            let is_idle = before.is_empty() && now.is_empty();
            before = now;
            if is_idle {
                self.is_asleep.store(true, Ordering::SeqCst);
                // Work that starts after this check notifies the reserve.
                if self.busy().is_empty() {
                    sleep = self.woken.wait(sleep).unwrap_or_else(PoisonError::into_inner);
                }
            }
            drop(sleep);
            std::thread::sleep(TICK);
            sleep = lock(&self.sleep);
        }
    }

    fn wake(&self) {
        if self.is_asleep.swap(false, Ordering::SeqCst) {
            drop(lock(&self.sleep));
            self.woken.notify_all();
        }
    }
}

/// Returns the threads that have been waiting in the same piece of work for a tick. If another one
/// has been computing for as long, they may wait for that one, which may lack a processor.
/// Where the system does not report the states of threads, all long work counts as waiting.
fn blocked(before: &[Busy], now: &[Busy]) -> Vec<Busy> {
    let same: Vec<Busy> = now.iter().filter(|busy| before.contains(busy)).copied().collect();
    let computes = |busy: &Busy| busy.thread.state() == Some(ThreadState::Runnable);
    if same.iter().any(computes) { Vec::new() } else { same }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_disks_that_have_recently_blocked_a_thread_are_stalled() {
        let (slow, other) = (Disk(8), Disk(16));
        let on = |disk| Busy { thread: ThreadId::current(), steps: 1, disk };
        let mut blocking = Blocking::default();
        blocking.tick(&[on(Disk::UNKNOWN)]);
        assert!(blocking.includes(slow) && blocking.includes(other));
        blocking.tick(&[on(other)]);
        for _ in 0..UNBLOCKED_TICKS {
            assert!(blocking.includes(other));
            blocking.tick(&[on(Disk::UNKNOWN), on(slow), on(slow)]);
        }
        assert!(blocking.includes(slow) && !blocking.includes(other));
    }

    #[test]
    fn the_reserve_can_wake_a_task_after_each_of_its_yields() {
        let task = Arc::new(Flag::default());
        let waker = Waker::from(task.clone());
        let is_woken_by_reserve = || {
            task.0.store(false, Ordering::SeqCst);
            MONITOR.wake_yielded();
            task.is_woken()
        };
        let mut work = Box::pin(yielding(std::future::pending::<()>()));
        for _ in 0..3 {
            assert!(work.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
            assert!(is_woken_by_reserve());
        }
        drop(work);
        assert!(!is_woken_by_reserve());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn no_task_remains_deferred_on_the_reserve() {
        let reserve = async {
            for _ in 0..100 {
                let task = defer();
                assert!(!task.is_woken(), "this thread is a worker");
                wake_deferred().await;
                assert!(task.is_woken());
            }
        };
        tokio::spawn(reserve).await.unwrap();
    }
}
