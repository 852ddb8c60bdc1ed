//! A signal that ends the waits of threads.

#![cfg_attr(
    not(feature = "simulated"),
    allow(
        clippy::unused_async,
        clippy::unused_async_trait_impl,
        reason = "only simulated threads await"
    )
)]

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex};
use std::time::Duration;

#[cfg(feature = "simulated")]
use crate::simulated::Process;
use crate::sync::lock;

/// A flag that is set once, and for which threads can wait.
#[derive(Debug, Default)]
pub struct Latch {
    is_set: AtomicBool,
    waiting: Mutex<()>,
    wakes_threads: Condvar,
    #[cfg(feature = "simulated")]
    wakes_tasks: tokio::sync::Notify,
}

impl Latch {
    /// Sets the flag, and ends all waits.
    pub fn set(&self) {
        let _waiting = lock(&self.waiting);
        self.is_set.store(true, Ordering::Release);
        self.wakes_threads.notify_all();
        #[cfg(feature = "simulated")]
        self.wakes_tasks.notify_waiters();
    }

    /// Whether the flag is set.
    pub fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Acquire)
    }

    /// Waits until the flag is set, but at most for `time`. Returns whether it is set.
    pub async fn wait(&self, time: Duration) -> bool {
        #[cfg(feature = "simulated")]
        if let Some(process) = Process::current() {
            return self.wait_as_task(time + process.draw_preemption()).await;
        }
        let waiting = lock(&self.waiting);
        drop(self.wakes_threads.wait_timeout_while(waiting, time, |()| !self.is_set()));
        self.is_set()
    }

    /// Marks a point at which it matters that other threads may overtake this one. They can do that
    /// anywhere on a real machine, but only at an `await` in a simulation. There it waits for a
    /// short random time, or until the flag is set.
    pub async fn let_others_run(&self) {
        #[cfg(feature = "simulated")]
        if let Some(process) = Process::current() {
            self.wait_as_task(process.draw_preemption()).await;
        }
    }

    #[cfg(feature = "simulated")]
    async fn wait_as_task(&self, time: Duration) -> bool {
        self.is_set() || tokio::time::timeout(time, self.wakes_tasks.notified()).await.is_ok()
    }
}
