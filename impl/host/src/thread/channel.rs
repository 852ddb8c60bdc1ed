//! Bounded queues from tasks to a thread, and from a thread to a task.

#![cfg_attr(
    not(feature = "simulated"),
    allow(
        clippy::unused_async,
        clippy::unused_async_trait_impl,
        reason = "only simulated threads await"
    )
)]

use std::fmt;
#[cfg(feature = "simulated")]
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, SendError, TryRecvError, TrySendError};
use std::time::Duration;

#[cfg(feature = "simulated")]
use tokio::sync::Notify;
use tokio::sync::{Semaphore, mpsc as tokio_mpsc};

use crate::process;
#[cfg(feature = "simulated")]
use crate::simulated::Process;

/// Creates a queue to a thread, like [`mpsc::sync_channel`].
pub fn to_thread<T>(capacity: usize) -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = mpsc::sync_channel(capacity);
    let receiver = Receiver {
        queue: receiver,
        #[cfg(feature = "simulated")]
        changed: Arc::default(),
    };
    let sender = Sender {
        queue: sender,
        #[cfg(feature = "simulated")]
        changed: receiver.changed.clone(),
    };
    (sender, receiver)
}

/// The sender of [`to_thread`].
pub struct Sender<T> {
    queue: mpsc::SyncSender<T>,
    #[cfg(feature = "simulated")]
    changed: Arc<Notify>,
}

impl<T> Sender<T> {
    /// Queues a message. Blocks while the queue is full.
    ///
    /// # Panics
    ///
    /// If it would block a simulated process.
    pub fn send(&self, message: T) -> Result<(), SendError<T>> {
        if !process::is_simulated() {
            return self.queue.send(message);
        }
        self.try_send(message).map_err(|error| match error {
            TrySendError::Disconnected(message) => SendError(message),
            TrySendError::Full(_) => panic!("a task blocks on the full queue of a thread"),
        })
    }

    /// Queues a message, unless the queue is full.
    pub fn try_send(&self, message: T) -> Result<(), TrySendError<T>> {
        #[cfg(feature = "simulated")]
        self.changed.notify_one();
        self.queue.try_send(message)
    }
}

impl<T> fmt::Debug for Sender<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.queue.fmt(f)
    }
}

#[cfg(feature = "simulated")]
impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.changed.notify_one();
    }
}

/// The receiver of [`to_thread`].
#[derive(Debug)]
pub struct Receiver<T> {
    queue: mpsc::Receiver<T>,
    #[cfg(feature = "simulated")]
    changed: Arc<Notify>,
}

impl<T> Receiver<T> {
    /// Waits for the next message, at most for `timeout`.
    pub async fn recv(&mut self, timeout: Option<Duration>) -> Result<T, RecvTimeoutError> {
        #[cfg(feature = "simulated")]
        if let Some(process) = Process::current() {
            // A loop with a timeout of zero relies on time passing while it runs.
            let timeout = timeout.map_or(Duration::MAX, |time| time.max(Duration::from_millis(1)));
            let received = tokio::time::timeout(timeout, self.recv_as_task()).await;
            // The work that follows takes no simulated time. This wait makes up for that.
            process.wait_for_disk().await;
            return received.unwrap_or_else(|_| self.try_recv());
        }
        match timeout {
            Some(timeout) => self.queue.recv_timeout(timeout),
            None => Ok(self.queue.recv()?),
        }
    }

    /// Returns the next message. Fails with a timeout if there is none.
    pub fn try_recv(&mut self) -> Result<T, RecvTimeoutError> {
        self.queue.try_recv().map_err(|error| match error {
            TryRecvError::Empty => RecvTimeoutError::Timeout,
            TryRecvError::Disconnected => RecvTimeoutError::Disconnected,
        })
    }

    #[cfg(feature = "simulated")]
    async fn recv_as_task(&mut self) -> Result<T, RecvTimeoutError> {
        loop {
            match self.try_recv() {
                Err(RecvTimeoutError::Timeout) => {}
                received => return received,
            }
            self.changed.notified().await;
        }
    }
}

/// Creates a queue from a thread to a task. In a simulated process, whose threads cannot block, it
/// is never full.
pub fn to_task<T>(capacity: usize) -> (BlockingSender<T>, tokio_mpsc::Receiver<T>) {
    let capacity = if process::is_simulated() { Semaphore::MAX_PERMITS } else { capacity };
    let (sender, receiver) = tokio_mpsc::channel(capacity);
    (BlockingSender(sender), receiver)
}

/// The sender of [`to_task`].
#[derive(Debug)]
pub struct BlockingSender<T>(tokio_mpsc::Sender<T>);

impl<T> BlockingSender<T> {
    /// Queues a message. Blocks while the queue is full.
    pub fn send(&self, message: T) -> Result<(), SendError<T>> {
        if process::is_simulated() {
            self.0.try_send(message).map_err(|error| SendError(error.into_inner()))
        } else {
            self.0.blocking_send(message).map_err(|error| SendError(error.0))
        }
    }
}
