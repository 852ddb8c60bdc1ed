//! What the steps of a state machine produce.

use kraftig_wire::ErrorCode;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::StateMachine;
use super::journal::Journal;
use super::shard::{Reply, StateCell};
use super::timers::Timers;

/// A function that changes the state of a partition.
pub(crate) type Step<C> = Box<dyn FnOnce(&mut C, &mut Output<C>) + Send>;

type Append<C> = Box<dyn FnOnce(&StateCell<C>, &mut Output<C>) -> Result<(), ErrorCode> + Send>;

/// Records, responses and timers of the current batch of steps.
pub(crate) struct Output<C: StateMachine> {
    pub(crate) journal: Journal,
    pub(crate) timers: Timers<C::Timer>,
    /// Schedules steps, also from background tasks. They precede queued requests, and wait while
    /// the log lacks replicas.
    pub(crate) steps: mpsc::UnboundedSender<Step<C>>,
    /// The wall clock time of the batch in ms.
    pub(crate) now_ms: i64,
    /// The start of the monotonic clock.
    pub(crate) started: Instant,
    /// When the log began to lack replicas, in ms of the monotonic clock.
    pub(super) lacks_replicas_since: Option<i64>,
    pub(super) appends: Vec<Append<C>>,
    pub(super) responses: Vec<(Reply<C::Response>, C::Response)>,
    pub(super) effects: Vec<Box<dyn FnOnce() + Send>>,
}

impl<C: StateMachine> Output<C> {
    pub(super) fn new(journal: Journal, steps: mpsc::UnboundedSender<Step<C>>) -> Self {
        Self {
            journal,
            timers: Timers::default(),
            steps,
            now_ms: 0,
            started: Instant::now(),
            lacks_replicas_since: None,
            appends: Vec::new(),
            responses: Vec::new(),
            effects: Vec::new(),
        }
    }

    /// Returns whether fewer replicas are in sync than `min.insync.replicas`. Then the log accepts
    /// no records, and responses are sent without waiting for earlier records.
    pub(crate) fn lacks_replicas(&self) -> bool {
        self.lacks_replicas_since.is_some()
    }

    /// Calls a function after the records of all steps are appended, without the lock on the state.
    /// It may append more batches.
    pub(crate) fn after_append(
        &mut self,
        append: impl FnOnce(&StateCell<C>, &mut Self) -> Result<(), ErrorCode> + Send + 'static,
    ) {
        self.appends.push(Box::new(append));
    }

    /// Sends a response when all records before it are committed. If that fails, the request fails.
    pub(crate) fn respond(&mut self, reply: Reply<C::Response>, response: C::Response) {
        self.responses.push((reply, response));
    }

    /// Calls a function when all records before it are committed, even if that takes longer than a
    /// request may wait.
    pub(crate) fn after_commit(&mut self, effect: impl FnOnce() + Send + 'static) {
        self.effects.push(Box::new(effect));
    }

    /// Sets or resets a timer.
    pub(crate) fn set_timer(&mut self, timer: C::Timer, ms: i64) {
        let at = self.clock(Instant::now()).saturating_add(ms.max(0));
        self.timers.set(timer, at);
    }

    /// Converts a time to ms of the monotonic clock.
    pub(super) fn clock(&self, at: Instant) -> i64 {
        at.saturating_duration_since(self.started).as_millis() as i64
    }

    /// Sends the responses, or the error instead.
    pub(super) fn send_responses(&mut self, result: Result<(), ErrorCode>) {
        for (reply, response) in self.responses.drain(..) {
            // The caller may have disconnected.
            let _ = reply.send(result.map(|()| response));
        }
    }
}
