//! What the steps of a state machine produce.

use kraftig_host::clock::Instant;
use kraftig_spec::coordinator::{Event, Kind};
use kraftig_wire::ErrorCode;
use tokio::sync::mpsc;

use super::StateMachine;
use super::cell::StateCell;
use super::journal::Journal;
use super::shard::Reply;
use super::timers::Timers;
use super::trace::CoordinatorTrace;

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
    /// Responses and actions that the core has not received yet.
    pub(super) outputs: Vec<Event<Held<C>>>,
    /// The number of outputs so far.
    numbered: u64,
    pub(crate) trace: CoordinatorTrace,
}

/// An output of a step, which the core holds until it may be released.
pub(crate) struct Held<C: StateMachine> {
    /// Identifies it in the trace.
    number: u64,
    content: Content<C::Response>,
}

enum Content<R> {
    Response(Reply<R>, R),
    Action(Box<dyn FnOnce() + Send>),
}

impl<C: StateMachine> Held<C> {
    pub(super) fn number(&self) -> u64 {
        self.number
    }

    pub(super) fn release(self) {
        match self.content {
            // The caller may have disconnected, here and below.
            Content::Response(reply, response) => _ = reply.send(Ok(response)),
            Content::Action(action) => action(),
        }
    }

    pub(super) fn fail(self, error: ErrorCode) {
        if let Content::Response(reply, _) = self.content {
            let _ = reply.send(Err(error));
        }
    }
}

impl<C: StateMachine> Output<C> {
    pub(super) fn new(journal: Journal, steps: mpsc::UnboundedSender<Step<C>>) -> Self {
        Self {
            trace: journal.trace.clone(),
            journal,
            timers: Timers::default(),
            steps,
            now_ms: 0,
            started: Instant::now(),
            lacks_replicas_since: None,
            appends: Vec::new(),
            outputs: Vec::new(),
            numbered: 0,
        }
    }

    /// Returns whether fewer replicas are in sync than `min.insync.replicas`. Then steps must
    /// not write records.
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
        self.respond_as(Kind::Response, reply, response);
    }

    /// Sends a response when the core allows that for its kind.
    pub(crate) fn respond_as(
        &mut self,
        kind: Kind,
        reply: Reply<C::Response>,
        response: C::Response,
    ) {
        self.push(kind, Content::Response(reply, response));
    }

    /// Calls a function when all records before it are committed, even if that takes longer than a
    /// request may wait.
    pub(crate) fn after_commit(&mut self, effect: impl FnOnce() + Send + 'static) {
        self.push(Kind::Action, Content::Action(Box::new(effect)));
    }

    fn push(&mut self, kind: Kind, content: Content<C::Response>) {
        self.numbered += 1;
        self.outputs.push(Event::Output(kind, Held { number: self.numbered, content }));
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
}
