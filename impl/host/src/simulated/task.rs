//! The tasks of a simulated process.

use std::future::pending;
use std::panic::resume_unwind;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use tokio::task::JoinHandle;
use tokio::time::{Instant, Sleep, sleep, sleep_until};

use super::blocking::Alarm;
use super::process::{Process, Turn};

type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Makes `future` a task of the current process, if there is one. It never finishes if the process
/// is killed.
///
/// The result is boxed, so that tokio's code for tasks is compiled once for each type of output.
pub(crate) fn in_current_process<F: Future + Send + 'static>(future: F) -> Boxed<F::Output> {
    fn wrap<T: 'static>(future: Boxed<T>) -> Boxed<T> {
        let Some(process) = Process::of_caller() else { return future };
        let task = Task::new(process, future);
        Box::pin(async {
            if let Some(output) = task.await {
                return output;
            }
            pending().await
        })
    }
    wrap(Box::pin(future))
}

/// Runs `work` in a task that stands for a blocking thread.
pub(crate) fn spawn_unabortable<T: Send + 'static>(work: Boxed<T>) -> JoinHandle<T> {
    let thread = crate::task::spawn(work);
    // The caller gets the handle of a second task, because an abort does not stop a thread.
    crate::task::spawn(async {
        match thread.await.map_err(tokio::task::JoinError::try_into_panic) {
            Ok(output) => output,
            Err(Ok(panic)) => resume_unwind(panic),
            Err(Err(_shutdown)) => pending().await,
        }
    })
}

/// A future that is polled and dropped in its process, and obeys pauses, delays and the kill.
pub(super) struct Task<F: ?Sized> {
    process: Process,
    /// `None` after the end.
    future: Option<Pin<Box<F>>>,
    /// The waker that the process knows, and its number there.
    registered: Option<(Arc<Alarm>, u64)>,
    delay: Option<Pin<Box<Sleep>>>,
}

impl<F: ?Sized> Task<F> {
    pub(super) fn new(process: Process, future: Pin<Box<F>>) -> Self {
        Self { process, future: Some(future), registered: None, delay: None }
    }

    fn register(&mut self, waker: &Waker) -> Arc<Alarm> {
        match &self.registered {
            Some((alarm, _)) if alarm.waker.will_wake(waker) => alarm.clone(),
            _ => {
                self.deregister();
                let alarm = Alarm::new(waker.clone());
                self.registered = Some((alarm.clone(), self.process.add_task(waker.clone())));
                alarm
            }
        }
    }

    fn deregister(&mut self) {
        if let Some((_, number)) = self.registered.take() {
            self.process.remove_task(number);
        }
    }

    /// Ready if the task may run now.
    fn poll_turn(&mut self, context: &mut Context<'_>, alarm: &Alarm) -> Poll<()> {
        if self.process.is_paused() {
            return Poll::Pending;
        }
        if let Some(wait) = alarm.take_wait() {
            let earlier = self.delay.as_ref().map(|delay| delay.deadline());
            let end = Instant::now() + wait;
            self.delay = Some(Box::pin(sleep_until(earlier.map_or(end, |at| at.max(end)))));
        }
        let delay = match &mut self.delay {
            Some(delay) => delay,
            none => match self.process.draw_turn() {
                Turn::Now => return Poll::Ready(()),
                Turn::AfterOthers => {
                    context.waker().wake_by_ref();
                    return Poll::Pending;
                }
                Turn::After(delay) => none.insert(Box::pin(sleep(delay))),
            },
        };
        ready!(delay.as_mut().poll(context));
        self.delay = None;
        Poll::Ready(())
    }

    fn end(&mut self) {
        self.deregister();
        if let Some(future) = self.future.take() {
            self.process.enter(|| drop(future));
        }
    }
}

impl<F: Future + ?Sized> Future for Task<F> {
    type Output = Option<F::Output>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let task = self.get_mut();
        if task.process.is_alive() {
            let alarm = task.register(context.waker());
            ready!(task.poll_turn(context, &alarm));
            let future = task.future.as_mut().expect("a task is not polled after its end");
            let poll = |waker: &Waker| future.as_mut().poll(&mut Context::from_waker(waker));
            let polled = task.process.enter(|| alarm.poll(poll));
            if task.process.is_alive() {
                let output = ready!(polled);
                task.end();
                return Poll::Ready(Some(output));
            }
            task.process.enter(|| drop(polled));
        }
        task.end();
        Poll::Ready(None)
    }
}

impl<F: ?Sized> Drop for Task<F> {
    fn drop(&mut self) {
        self.end();
    }
}
