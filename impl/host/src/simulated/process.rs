//! A simulated process, from its start to its end.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Waker;
use std::time::Duration;

use fastrand::Rng;

use super::task::Task;
use crate::sync::lock;

/// Maximum time for which a thread falls behind the others without a slow disk.
const MAX_PREEMPTION: Duration = Duration::from_millis(20);

thread_local! {
    static CURRENT: RefCell<Option<Process>> = const { RefCell::new(None) };
}

/// A process on a simulated machine. All tasks and threads that it starts belong to it.
///
/// Clones refer to the same process, and are equal. A restart is a new process with the same name.
#[derive(Clone)]
pub struct Process(Arc<Shared>);

struct Shared {
    name: String,
    is_alive: AtomicBool,
    is_paused: AtomicBool,
    state: Mutex<State>,
}

struct State {
    random: Rng,
    clock_offset_ms: i64,
    blocking_delay: Duration,
    scheduling_delay: Duration,
    /// The tasks that have been polled, by their numbers.
    tasks: BTreeMap<u64, Waker>,
    next_task: u64,
    /// The values of each [`crate::process::Local`], by its address.
    locals: BTreeMap<usize, &'static (dyn Any + Send + Sync)>,
}

/// What happens to a task that has been woken.
pub(super) enum Turn {
    Now,
    /// It goes to the end of the queue.
    AfterOthers,
    After(Duration),
}

impl Process {
    /// Creates a process without tasks. All its random numbers follow from `seed`.
    pub fn new(name: &str, seed: u64) -> Self {
        Self(Arc::new(Shared {
            name: name.to_owned(),
            is_alive: AtomicBool::new(true),
            is_paused: AtomicBool::new(false),
            state: Mutex::new(State {
                random: Rng::with_seed(seed),
                clock_offset_ms: 0,
                blocking_delay: Duration::ZERO,
                scheduling_delay: Duration::ZERO,
                tasks: BTreeMap::new(),
                next_task: 0,
                locals: BTreeMap::new(),
            }),
        }))
    }

    /// Returns the process that runs the calling code, if that is simulated.
    #[inline]
    pub fn current() -> Option<Self> {
        // Destructors may call this while a thread ends.
        CURRENT.try_with(|current| current.borrow().clone()).ok().flatten()
    }

    /// Returns the process whose machine the calling code may use, or `None` for the real machine.
    ///
    /// # Panics
    ///
    /// If code of a simulation would get the real machine. Its task was spawned around this crate,
    /// for example by collecting futures into a `JoinSet`, which no lint can forbid.
    pub(crate) fn of_caller() -> Option<Self> {
        let process = Self::current();
        assert!(process.is_some() || !super::has_begun(), "a task belongs to no process");
        process
    }

    /// The name of the process, which is also that of its machine.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// Polls `future` as a task of this process. Returns `None` if the process is killed first.
    pub fn run<F: Future>(&self, future: F) -> impl Future<Output = Option<F::Output>> + use<F> {
        Task::new(self.clone(), Box::pin(future))
    }

    /// Runs `work` in this process, even if that is paused or killed.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        struct Leave(Option<Process>);
        impl Drop for Leave {
            fn drop(&mut self) {
                CURRENT.set(self.0.take());
            }
        }
        let _leave = Leave(CURRENT.replace(Some(self.clone())));
        work()
    }

    /// Stops polling the tasks, like `SIGSTOP`. The clocks continue.
    pub fn pause(&self) {
        self.0.is_paused.store(true, Relaxed);
    }

    /// Ends a pause. The tasks continue in a random order.
    pub fn resume(&self) {
        if self.0.is_paused.swap(false, Relaxed) {
            self.wake_all();
        }
    }

    /// Ends the process, like `SIGKILL`. Sockets and traces ignore it from now on, even in the
    /// middle of a poll. Its tasks are dropped when their host runs next.
    pub fn kill(&self) {
        if self.0.is_alive.swap(false, Relaxed) {
            self.wake_all();
        }
    }

    /// Whether the process has not been killed.
    pub fn is_alive(&self) -> bool {
        self.0.is_alive.load(Relaxed)
    }

    /// Whether the process is paused.
    pub fn is_paused(&self) -> bool {
        self.0.is_paused.load(Relaxed)
    }

    /// Sets how far the wall clock of this process is ahead of that of the run.
    pub fn set_clock_offset_ms(&self, offset_ms: i64) {
        self.state().clock_offset_ms = offset_ms;
    }

    /// Lets blocking work wait for a random time of up to `delay`, both before and after it runs,
    /// as with a slow disk. Threads wait likewise whenever they are woken.
    pub fn set_blocking_delay(&self, delay: Duration) {
        self.state().blocking_delay = delay;
    }

    /// Lets some woken tasks wait for the others, or for a random time of up to `delay`. With zero,
    /// tasks run in the order in which they were woken.
    pub fn set_scheduling_delay(&self, delay: Duration) {
        self.state().scheduling_delay = delay;
    }

    pub(super) fn clock_offset_ms(&self) -> i64 {
        self.state().clock_offset_ms
    }

    pub(crate) fn random<T>(&self, draw: impl FnOnce(&mut Rng) -> T) -> T {
        draw(&mut self.state().random)
    }

    /// Returns this process's value of the `static` at `address`.
    pub(crate) fn local<T: Any + Send + Sync>(
        &self,
        address: usize,
        create: fn() -> T,
    ) -> &'static T {
        let known = self.state().locals.get(&address).copied();
        let value = known.unwrap_or_else(|| {
            let value: &'static T = Box::leak(Box::new(create()));
            self.state().locals.insert(address, value);
            value
        });
        value.downcast_ref().expect("a static has one type")
    }

    /// Waits for as long as the disk delays one piece of blocking work.
    pub(crate) async fn wait_for_disk(&self) {
        let delay = {
            let state = &mut *self.state();
            up_to(&mut state.random, state.blocking_delay) + super::blocked()
        };
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
    }

    /// Draws the time for which a thread falls behind the others.
    pub(crate) fn draw_preemption(&self) -> Duration {
        let state = &mut *self.state();
        let limit = if state.random.u8(..4) == 0 { MAX_PREEMPTION } else { Duration::ZERO };
        Duration::from_millis(1) + up_to(&mut state.random, limit + state.blocking_delay)
    }

    pub(super) fn draw_turn(&self) -> Turn {
        let state = &mut *self.state();
        if state.scheduling_delay.is_zero() {
            return Turn::Now;
        }
        match state.random.u8(..32) {
            0 => Turn::After(up_to(&mut state.random, state.scheduling_delay)),
            1..=4 => Turn::AfterOthers,
            _ => Turn::Now,
        }
    }

    /// Registers the waker of a task, and returns a number for [`Self::remove_task`].
    pub(super) fn add_task(&self, waker: Waker) -> u64 {
        let state = &mut *self.state();
        state.next_task += 1;
        state.tasks.insert(state.next_task, waker);
        state.next_task
    }

    pub(super) fn remove_task(&self, number: u64) {
        // Dropping a waker may drop a task, which needs the lock.
        let waker = self.state().tasks.remove(&number);
        drop(waker);
    }

    fn wake_all(&self) {
        let mut wakers: Vec<Waker> = self.state().tasks.values().cloned().collect();
        self.random(|random| random.shuffle(&mut wakers));
        wakers.into_iter().for_each(Waker::wake);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0.state)
    }
}

/// Draws whole milliseconds, the resolution of tokio's timers.
fn up_to(random: &mut Rng, limit: Duration) -> Duration {
    Duration::from_millis(random.u64(..=limit.as_millis() as u64))
}

impl PartialEq for Process {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Process {}

impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Process").field(&self.name()).finish()
    }
}
