//! Threads with a loop of their own.
//!
//! The body of such a thread is a future, and it awaits only what this module provides. On a real
//! thread these waits block, so one poll runs the whole body. In a simulated process the same body
//! is a task, and the same waits let the other tasks run.

pub mod channel;
mod latch;

use std::io;
use std::num::NonZero;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::thread::Builder;
use std::time::Duration;

use crate::process;
#[cfg(feature = "simulated")]
use crate::simulated::Process;
pub use latch::Latch;

/// Starts a thread that runs `body`.
pub fn spawn(
    builder: Builder,
    body: impl Future<Output = ()> + Send + 'static,
) -> io::Result<JoinHandle> {
    #[cfg(feature = "simulated")]
    if Process::of_caller().is_some() {
        let thread = crate::simulated::thread::Thread::spawn(Box::pin(body));
        return Ok(JoinHandle(Thread::Simulated(thread)));
    }
    builder.spawn(|| block_on(body)).map(|thread| JoinHandle(Thread::Real(thread)))
}

/// Runs a part of a thread's body from code that is not `async`.
///
/// # Panics
///
/// If `part` awaits anything but this module, or if it has to wait in a simulated process.
pub fn block_on<F: Future>(part: F) -> F::Output {
    match pin!(part).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => panic!("a thread waits for something that cannot block it"),
    }
}

/// A thread that was started by [`spawn`]. Dropping the handle lets it continue.
#[derive(Debug)]
pub struct JoinHandle(Thread);

#[derive(Debug)]
enum Thread {
    Real(std::thread::JoinHandle<()>),
    #[cfg(feature = "simulated")]
    Simulated(crate::simulated::thread::Thread),
}

impl JoinHandle {
    /// Whether the thread has ended.
    pub fn is_finished(&self) -> bool {
        match &self.0 {
            Thread::Real(thread) => thread.is_finished(),
            #[cfg(feature = "simulated")]
            Thread::Simulated(thread) => thread.is_finished(),
        }
    }

    /// Blocks until the thread has ended, which must need nothing more from other threads. If it
    /// has panicked, the panic hook has reported that.
    pub fn join(self) {
        match self.0 {
            Thread::Real(thread) => drop(thread.join()),
            #[cfg(feature = "simulated")]
            Thread::Simulated(thread) => thread.finish(),
        }
    }
}

/// Blocks in a loop that waits for a remedy from outside, such as free disk space.
///
/// No simulated time can pass in code that is not `async`. A simulated process is therefore killed
/// instead, as if its operator had lost patience, and the loop must end if [`process::is_killed`].
pub fn sleep_for_remedy(time: Duration) {
    #[cfg(feature = "simulated")]
    if let Some(process) = Process::of_caller() {
        return process.kill();
    }
    std::thread::sleep(time);
}

/// Returns how many threads can run at once, like [`std::thread::available_parallelism`]. A
/// simulated process has one processor.
pub fn available_parallelism() -> io::Result<NonZero<usize>> {
    if process::is_simulated() {
        return Ok(NonZero::<usize>::MIN);
    }
    std::thread::available_parallelism()
}

/// Calls `work` for each item, on at most `threads` threads. The results are in the order of the
/// items.
pub fn map<T: Sync, R: Send>(items: &[T], threads: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    if threads <= 1 || items.is_empty() || process::is_simulated() {
        return items.iter().map(work).collect();
    }
    let chunks = items.chunks(items.len().div_ceil(threads));
    std::thread::scope(|scope| {
        let work = &work;
        let running: Vec<_> = chunks
            .map(|chunk| scope.spawn(move || chunk.iter().map(work).collect::<Vec<R>>()))
            .collect();
        let results = running
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        results.flatten().collect()
    })
}
