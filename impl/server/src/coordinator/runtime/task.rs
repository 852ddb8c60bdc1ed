//! The task of a partition: loads its state, applies requests to it, and writes the resulting
//! records.

use std::sync::Arc;
use std::time::Duration;

use kraftig_wire::ErrorCode;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, sleep, sleep_until};

use super::journal::Journal;
use super::load::load;
use super::shard::StateCell;
use super::{Output, RETRY, Settings, StateMachine, Step};
use crate::storage::{Isolation, Partition, now_ms};
use crate::threads::yield_now;

/// Maximum number of requests per batch.
const MAX_BATCH: usize = 1024;
/// Maximum delay before a log is read again. Each failure doubles the delay, because each attempt
/// may read the whole log.
const MAX_RETRY: Duration = Duration::from_mins(1);
/// Minimum interval between warnings about failed writes: every request can cause one.
const WARN_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct Task<C: StateMachine> {
    pub(crate) state: Arc<StateCell<C>>,
    pub(crate) output: Output<C>,
    shared: Arc<C::Shared>,
    settings: Settings,
    /// Limits the number of logs that are read at the same time.
    loads: Arc<Semaphore>,
    partition: Arc<Partition>,
    leader_epoch: i32,
    requests: mpsc::Receiver<(Instant, Step<C>)>,
    steps: mpsc::UnboundedReceiver<Step<C>>,
    /// Steps for the next batch.
    next_steps: Vec<Step<C>>,
    next_sweep: Instant,
    /// Whether a sweep of the state machine is in progress.
    is_sweeping: bool,
    /// Whether all records of the log were committed after the last write.
    is_committed: bool,
}

impl<C: StateMachine> Task<C> {
    pub(crate) fn new(
        shared: Arc<C::Shared>,
        settings: Settings,
        loads: Arc<Semaphore>,
        (partition, leader_epoch): (Arc<Partition>, i32),
        state: Arc<StateCell<C>>,
        requests: mpsc::Receiver<(Instant, Step<C>)>,
    ) -> Self {
        let journal = Journal::new(partition.clone(), leader_epoch, settings.compression);
        let (sender, steps) = mpsc::unbounded_channel();
        let next_sweep = Instant::now() + settings.sweep_interval;
        Self {
            shared,
            state,
            output: Output::new(journal, sender),
            settings,
            loads,
            partition,
            leader_epoch,
            requests,
            steps,
            next_steps: Vec::new(),
            next_sweep,
            is_sweeping: false,
            is_committed: true,
        }
    }

    /// Serves the partition until the task is aborted. After a failed write, the contents of the
    /// log are unknown, so it is loaded again.
    pub(super) async fn run(mut self) {
        let name = format!("{}-{}", self.partition.topic, self.partition.index);
        let mut warned: Option<Instant> = None;
        let mut retry = RETRY;
        loop {
            if let Err(error) = self.load().await {
                self.fail(error, error);
                sleep(retry).await;
                retry = (2 * retry).min(MAX_RETRY);
                continue;
            }
            retry = RETRY;
            let error = self.serve().await;
            self.fail(error, ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
            // After a change of the leader, the next metadata update stops this task.
            if error != ErrorCode::NOT_LEADER_OR_FOLLOWER
                && warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL)
            {
                warned = Some(Instant::now());
                tracing::warn!("Cannot write {} records to {name}: {error}. Reloading it", C::NAME);
            }
            if matches!(error, ErrorCode::KAFKA_STORAGE_ERROR | ErrorCode::NOT_ENOUGH_REPLICAS) {
                // If the disk is full or replicas are missing, the next write fails as well.
                sleep(RETRY).await;
            }
        }
    }

    /// Loads the state from the log and starts to serve it.
    pub(crate) async fn load(&mut self) -> Result<(), ErrorCode> {
        let started = Instant::now();
        let mut state = C::new(&self.shared, self.leader_epoch);
        let is_empty = self.partition.is_empty();
        if !is_empty {
            // Records that a former leader left uncommitted are committed by this one, which may
            // take long if the log lacks replicas. Then all of the log is read: acknowledged
            // records may lie beyond the high watermark, because a new leader starts with an older
            // one.
            self.output.journal.include_former_records()?;
            self.is_committed = self.output.journal.commit(RETRY).await?;
            let isolation =
                if self.is_committed { Isolation::Uncommitted } else { Isolation::None };
            let _permit =
                self.loads.acquire().await.map_err(|_| ErrorCode::COORDINATOR_NOT_AVAILABLE)?;
            let (partition, bytes) = (self.partition.clone(), self.settings.load_buffer_bytes);
            let loaded =
                tokio::task::spawn_blocking(move || load(state, &partition, bytes, isolation));
            state = loaded.await.unwrap_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR))?;
        }
        self.start(state);
        if !is_empty {
            let (name, ms) = (&self.partition.topic, started.elapsed().as_millis());
            tracing::info!("Loaded the {}s of {name}-{} in {ms} ms", C::NAME, self.partition.index);
        }
        Ok(())
    }

    /// Starts to serve a state.
    pub(crate) fn start(&mut self, mut state: C) {
        self.output.now_ms = now_ms();
        self.output.journal.update_limits();
        let now = self.output.clock(Instant::now());
        self.output.lacks_replicas_since = self.partition.lacks_replicas().then_some(now);
        state.start(&mut self.output);
        self.state.set(Ok(state));
    }

    /// Fails pending requests with `error`, and later ones with `next` until the log is loaded
    /// again.
    fn fail(&mut self, error: ErrorCode, next: ErrorCode) {
        self.state.set(Err(next));
        self.output.send_responses(Err(error));
        let compression = self.settings.compression;
        let journal = Journal::new(self.partition.clone(), self.leader_epoch, compression);
        self.output = Output::new(journal, self.output.steps.clone());
        self.is_sweeping = false;
        // The log contains what these steps report.
        self.next_steps.clear();
        while self.steps.try_recv().is_ok() {}
        while self.requests.try_recv().is_ok() {}
    }

    /// Serves requests until a write fails. Returns the error.
    async fn serve(&mut self) -> ErrorCode {
        let mut requests = Vec::new();
        // The start may have produced records.
        let mut is_idle = false;
        loop {
            if is_idle {
                self.wait(&mut requests).await;
            }
            // Requests that are about to arrive join this batch.
            if is_idle && !self.settings.linger.is_zero() {
                sleep(self.settings.linger).await;
            } else {
                yield_now().await;
            }
            while requests.len() < MAX_BATCH
                && let Ok(request) = self.requests.try_recv()
            {
                requests.push(request);
            }
            self.apply_all(&mut requests);
            if let Err(error) = self.write().await {
                return error;
            }
            is_idle = !self.is_sweeping;
        }
    }

    /// Waits for the next request, step or timer.
    async fn wait(&mut self, requests: &mut Vec<(Instant, Step<C>)>) {
        let mut wake_at = self.next_sweep;
        if let Some(timer) = self.output.timers.next() {
            wake_at =
                wake_at.min(self.output.started + Duration::from_millis(timer.unsigned_abs()));
        }
        if self.output.lacks_replicas() || !self.is_committed {
            wake_at = Instant::now() + RETRY;
        }
        // The channels are never closed: this task is aborted first.
        tokio::select! {
            Some(request) = self.requests.recv() => requests.push(request),
            Some(step) = self.steps.recv() => self.next_steps.push(step),
            () = sleep_until(wake_at) => {}
        }
    }

    /// Applies steps, requests and expired timers to the state.
    pub(crate) fn apply_all(&mut self, requests: &mut Vec<(Instant, Step<C>)>) {
        let has_all = requests.len() < MAX_BATCH && self.requests.is_empty();
        let now = self.output.clock(Instant::now());
        self.output.now_ms = now_ms();
        self.output.journal.update_limits();
        self.check_replicas(now);
        self.next_steps.extend(std::iter::from_fn(|| self.steps.try_recv().ok()));
        if !self.output.lacks_replicas() {
            for step in std::mem::take(&mut self.next_steps) {
                self.apply(step);
            }
        }
        // Queued requests show that their senders are alive. So a timer fires only after all
        // requests that arrived before it expired.
        let mut reached = 0;
        for (received, request) in requests.drain(..) {
            reached = reached.max(self.output.clock(received));
            self.fire_timers(reached);
            self.apply(request);
        }
        if has_all {
            self.fire_timers(now);
        }
        if Instant::now() >= self.next_sweep {
            self.next_sweep = Instant::now() + self.settings.sweep_interval;
            self.apply(|state, _| state.start_sweep());
        }
        self.is_sweeping = self.apply(C::continue_sweep).unwrap_or_default();
    }

    /// Checks whether the log accepts records.
    fn check_replicas(&mut self, now: i64) {
        if self.partition.lacks_replicas() {
            self.output.lacks_replicas_since.get_or_insert(now);
        } else if let Some(since) = self.output.lacks_replicas_since.take() {
            // Clients may need that long to retry.
            let ms = now - since + RETRY.as_millis() as i64;
            self.apply(|state, output| state.resume(ms, output));
        }
    }

    fn fire_timers(&mut self, until: i64) {
        while !self.output.lacks_replicas()
            && let Some(timer) = self.output.timers.fired(until)
        {
            self.apply(|state, output| state.handle_timer(timer, output));
        }
    }

    /// Applies a step, unless this broker no longer coordinates the partition.
    fn apply<T>(&mut self, step: impl FnOnce(&mut C, &mut Output<C>) -> T) -> Option<T> {
        let output = &mut self.output;
        self.state.lock().as_mut().ok().map(|state| step(state, output))
    }

    /// Writes the records of the steps. When they are committed, sends the responses and carries
    /// out the other effects.
    pub(crate) async fn write(&mut self) -> Result<(), ErrorCode> {
        self.output.journal.append_steps()?;
        for append in std::mem::take(&mut self.output.appends) {
            append(&self.state, &mut self.output)?;
        }
        let lacks_replicas = self.output.lacks_replicas();
        self.is_committed = if lacks_replicas {
            self.output.journal.is_committed()?
        } else {
            self.output.journal.commit(self.settings.commit_timeout).await?
        };
        if self.is_committed {
            self.apply(|state, _| state.committed());
            self.output.effects.drain(..).for_each(|effect| effect());
        }
        self.output.send_responses(if self.is_committed || lacks_replicas {
            Ok(())
        } else {
            // The state remains valid, because the records are in the log.
            Err(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND)
        });
        Ok(())
    }
}
