//! The task that owns the metadata.

mod appends;
mod decisions;
mod periodic;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use kraftig_log::bootstrap;
use kraftig_log::snapshot::SnapshotError;
use kraftig_spec::controller::{
    self, ActivationError, Context, Decision, Event, Metadata, Now, Response, Sessions,
};
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::DecodeError;
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::{JoinHandle, block_in_place};

use super::contacts::Contacts;
use super::loader::{Begins, Loader};
use super::processes::Processes;
use super::publisher;
use super::recently_fenced::{self, RecentlyFenced};
use super::replayed::Replayed;
use super::snapshots::Snapshots;
use super::tracer::Tracer;
use super::{
    ControllerError, ControllerHandle, ControllerOptions, DecisionOptions, QUEUE, Request,
};
use crate::quorum::{CommittedBatch, QuorumError, QuorumEvent, QuorumHandle};
pub use appends::Unwritable;
use appends::{InFlight, VotersChange, appended};
use periodic::Schedule;

/// How long a stopping controller waits for the commit of its decisions, and then for their
/// publication.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum time for which requests are decided before their records are appended and periodic tasks
/// run.
pub(super) const MAX_ROUND_TIME: Duration = Duration::from_millis(10);

/// Why the controller failed. The node must stop, because its metadata would become outdated.
#[derive(Debug, thiserror::Error)]
pub enum ControllerFailure {
    /// The quorum ended.
    #[error("the metadata quorum stopped: {0}")]
    Quorum(QuorumError),
    /// The thread of the quorum or the task of the controller ended without an error.
    #[error("the controller has stopped unexpectedly")]
    Gone,
    /// A committed record cannot be read.
    #[error("the metadata record at offset {offset} cannot be read: {source}")]
    Record {
        /// The offset of the record.
        offset: Offset,
        /// The error.
        source: DecodeError,
    },
    /// A snapshot cannot be read.
    #[error("the metadata cannot be loaded: {0}")]
    Snapshot(#[from] SnapshotError),
    /// The controller cannot become active.
    #[error("this controller cannot lead the cluster: {0}")]
    Activation(#[from] ActivationError),
    /// The bootstrap records cannot be written.
    #[error(
        "the bootstrap records of the cluster cannot be written: {0}; format the metadata log's directory again, or restore its {file}", file = bootstrap::FILE_NAME
    )]
    Bootstrap(Unwritable),
}

/// Starts the task. Its result is `Ok` after a regular stop.
pub fn start(
    options: ControllerOptions,
    quorum: QuorumHandle,
    events: mpsc::Receiver<QuorumEvent>,
) -> (ControllerHandle, JoinHandle<Result<(), ControllerFailure>>) {
    let (sender, requests) = mpsc::channel(QUEUE);
    let (active_sender, active) = watch::channel(false);
    let (shown_sender, shown) = watch::channel(Offset::ZERO);
    let (registered, registration) = watch::channel(None);
    let stop = Arc::new(Notify::new());
    let contacts = Arc::new(Contacts::default());
    let ControllerOptions { decisions, published, apply, snapshots, is_broker, tracer } = options;
    // Heartbeats are several times as frequent, and a new controller receives one at once.
    let max_interval =
        Duration::from_millis(decisions.session_timeout_ms.max(0).unsigned_abs() / 3);
    let processes = Arc::new(Processes::new(max_interval));
    let publisher = quorum.clone();
    let publish = Arc::new(move |snapshot| publisher.snapshot(snapshot));
    let replayed = Arc::new(Replayed::default());
    let snapshots = Snapshots::new(snapshots, publish, Instant::now(), replayed.clone());
    let begins = if is_broker { Begins::At(registration) } else { Begins::Known };
    let recently_fenced = Arc::new(RecentlyFenced::new(recently_fenced::LISTING_TIME));
    let (publisher, publishing) =
        publisher::start(published, apply, shown_sender, recently_fenced.clone());
    let controller = Controller {
        options: decisions,
        quorum,
        started: Instant::now(),
        loader: Loader::new(begins, publisher, snapshots, replayed.clone()),
        publishing,
        claim: None,
        active: None,
        is_active: Arc::new(active_sender),
        contacts: contacts.clone(),
        processes: processes.clone(),
        tracer,
    };
    let task = tokio::spawn(controller.run(events, requests, stop.clone()));
    let registered = Arc::new(registered);
    let handle = ControllerHandle {
        requests: sender,
        active,
        shown,
        registered,
        contacts,
        processes,
        replayed,
        recently_fenced,
        stop,
    };
    (handle, task)
}

pub(super) struct Controller {
    options: DecisionOptions,
    quorum: QuorumHandle,
    started: Instant,
    loader: Loader,
    /// The task that publishes the metadata. It ends after the loader.
    publishing: JoinHandle<()>,
    /// The epoch that this node leads and its start offset, until the log is replayed up to there.
    claim: Option<(Epoch, Offset)>,
    active: Option<Active>,
    is_active: Arc<watch::Sender<bool>>,
    contacts: Arc<Contacts>,
    processes: Arc<Processes>,
    tracer: Tracer,
}

/// The state of the active controller.
struct Active {
    /// Dropped with the leadership.
    _leadership: Arc<()>,
    epoch: Epoch,
    /// The metadata with the effects of records that are appended but not committed.
    metadata: Metadata,
    /// The offset of the next record.
    next_offset: Offset,
    sessions: Sessions,
    /// Decided batches that will be appended together.
    gathered: Vec<Vec<Bytes>>,
    /// The offset of the first record in `gathered`.
    gathered_base: Offset,
    /// Changes of the voters. They wait until `gathered` is appended.
    changes: VecDeque<VotersChange>,
    /// The append in progress. Further requests wait for it.
    in_flight: Option<InFlight>,
    /// Pending responses in order, each with the last record that it depends on and the condition
    /// for sending it.
    pending: VecDeque<(Offset, When, Respond)>,
    schedule: Schedule,
}

/// Sends a response, or an error if its records are not committed.
pub(super) type Respond = Box<dyn FnOnce(Result<(), ControllerError>) + Send>;

/// When a response is sent.
#[derive(Clone, Copy)]
pub(super) enum When {
    /// When all earlier decisions are committed.
    Committed,
    /// When all earlier decisions are committed, applied on this node and published.
    Shown,
}

impl When {
    /// Returns when the response to an event is sent. Clients can use the result of a request
    /// immediately. Requests of other nodes must not wait for the disks of this one.
    fn of(event: &Event) -> Self {
        match event {
            Event::RegisterBroker { .. }
            | Event::Heartbeat(_)
            | Event::AllocateProducerIds { .. }
            | Event::AssignReplicas(_)
            | Event::AlterPartition(_)
            | Event::RegisterController(_) => Self::Committed,
            _ => Self::Shown,
        }
    }

    /// Sends a response whose records are committed.
    fn respond(self, loader: &Loader, respond: Respond) {
        match self {
            Self::Committed => respond(Ok(())),
            Self::Shown => loader.publisher.respond(respond),
        }
    }
}

impl Controller {
    async fn run(
        mut self,
        events: mpsc::Receiver<QuorumEvent>,
        requests: mpsc::Receiver<Request>,
        stop: Arc<Notify>,
    ) -> Result<(), ControllerFailure> {
        let ended = self.serve(events, requests, stop).await;
        let Self { loader, publishing, .. } = self;
        drop(loader);
        if !publishing.is_finished() {
            // The task may wait for a disk. Another node can lead in the meantime.
            let _ = tokio::time::timeout(STOP_TIMEOUT, publishing).await;
        }
        ended
    }

    async fn serve(
        &mut self,
        mut events: mpsc::Receiver<QuorumEvent>,
        mut requests: mpsc::Receiver<Request>,
        stop: Arc<Notify>,
    ) -> Result<(), ControllerFailure> {
        let mut stop_by = None;
        loop {
            let in_flight = self.active.as_ref().is_some_and(|active| active.in_flight.is_some());
            let is_stopping = stop_by.is_some();
            if is_stopping && self.active.as_ref().is_none_or(|active| active.pending.is_empty()) {
                return Ok(());
            }
            // During activation, requests stay in the queue and are decided afterwards, so that
            // clients need not retry.
            let accepts_requests = !in_flight && !is_stopping && self.claim.is_none();
            let deadline = self.next_deadline();
            tokio::select! {
                biased;
                // With many partitions, the blocks below may take long. `block_in_place` lets the
                // other tasks of this thread continue, including heartbeats.
                event = events.recv() => match event {
                    Some(event) => block_in_place(|| self.event(event))?,
                    None => return Err(ControllerFailure::Gone),
                },
                () = stop.notified() => stop_by = Some(Instant::now() + STOP_TIMEOUT),
                () = sleep_until(stop_by), if is_stopping => return Ok(()),
                // The task ends only by a panic.
                _ = &mut self.publishing => return Err(ControllerFailure::Gone),
                () = self.loader.wait_for_registration() => self.publish(),
                appended = appended(&mut self.active), if in_flight => self.appended(&appended),
                request = requests.recv(), if accepts_requests => {
                    let Some(first) = request else { return Ok(()) };
                    block_in_place(|| self.decide_all(first, &mut requests));
                }
                () = sleep_until(deadline), if !in_flight => block_in_place(|| self.periodic()),
            }
            self.append_gathered();
        }
    }

    /// Decides the queued requests together, so that they share one flush.
    fn decide_all(&mut self, first: Request, others: &mut mpsc::Receiver<Request>) {
        let end = Instant::now() + MAX_ROUND_TIME;
        self.request(first);
        while Instant::now() < end
            && let Ok(next) = others.try_recv()
        {
            self.request(next);
        }
        // Sessions must expire even under a constant load of requests.
        if self.next_deadline().is_some_and(|due| due <= Instant::now()) {
            self.periodic();
        }
    }

    /// Milliseconds of a monotonic clock.
    fn now_ms(&self) -> i64 {
        ms_since(self.started, Instant::now())
    }

    fn event(&mut self, event: QuorumEvent) -> Result<(), ControllerFailure> {
        match event {
            QuorumEvent::BecameLeader { epoch, epoch_start } => {
                self.claim = Some((epoch, epoch_start));
            }
            QuorumEvent::LostLeader { epoch } => {
                tracing::info!("Controller is no longer active; epoch: {epoch}");
                self.deactivate();
            }
            QuorumEvent::Snapshot { id, file, at_start } => {
                self.loader.load(id, &file)?;
                // The state at the start may be outdated. It is published when the leader reports
                // the high watermark.
                if !at_start {
                    self.publish();
                }
            }
            QuorumEvent::Committed(batches) => self.replay(batches)?,
            QuorumEvent::Stopped(error) => return Err(ControllerFailure::Quorum(error)),
        }
        match self.claim {
            Some((epoch, epoch_start)) if self.loader.end > epoch_start => {
                self.claim = None;
                self.activate(epoch, epoch_start)
            }
            _ => Ok(()),
        }
    }

    /// Publishes the metadata if it is recent enough.
    fn publish(&mut self) {
        self.loader.maybe_publish(&self.quorum.status());
    }

    fn deactivate(&mut self) {
        self.claim = None;
        let pending = self.active.take().map(|active| active.pending);
        // This follows the removal of `active`, so that `activate` cannot report the former
        // leadership.
        self.is_active.send_replace(false);
        for (.., respond) in pending.into_iter().flatten() {
            respond(Err(ControllerError::not_controller()));
        }
    }

    fn replay(&mut self, batches: Vec<CommittedBatch>) -> Result<(), ControllerFailure> {
        self.loader.replay(batches, self.active.is_some())?;
        self.publish();
        let end = self.loader.end;
        if let Some(active) = &mut self.active {
            while let Some((_, when, respond)) =
                active.pending.pop_front_if(|(last, ..)| *last < end)
            {
                when.respond(&self.loader, respond);
            }
            if active.next_offset == end {
                // All decisions are committed. Share the memory of the committed image.
                active.metadata = self.loader.committed.clone();
            }
        }
        Ok(())
    }

    fn activate(&mut self, epoch: Epoch, epoch_start: Offset) -> Result<(), ControllerFailure> {
        self.loader.complete();
        self.processes.reset();
        let committed = self.loader.committed.clone();
        let image = committed.image();
        let now_ms = self.now_ms();
        let mut sessions = Sessions::new(image, self.options.session_timeout_ms, now_ms);
        // The log ends with the records that open the epoch.
        let next_offset = self.loader.end;
        let context = Context {
            metadata: &committed,
            settings: &self.options.settings,
            bootstrap: &self.options.bootstrap,
            now: Now { ms: now_ms, next_offset },
            is_regex: &|_| true,
        };
        let Ok(Decision { records, atomic, response: Response::Activate(outcome) }) =
            controller::step(&mut sessions, context, &Event::Activate)
        else {
            unreachable!("an activation is no request that can be rejected");
        };
        match outcome {
            Ok(()) => {}
            // Another voter may be able to lead. A single voter would be elected again and again.
            Err(error) if self.quorum.voters().voters.len() > 1 => {
                tracing::error!("This controller cannot lead the cluster and resigns: {error}");
                self.quorum.resign();
                return Ok(());
            }
            Err(error) => return Err(error.into()),
        }
        let (brokers, topics) = (image.brokers.len(), image.topics.len());
        tracing::info!(
            "Controller is active in epoch {epoch}; brokers: {brokers}, topics: {topics}"
        );
        self.tracer.activated(epoch, epoch_start, next_offset, &committed, &self.options.settings);
        // A trace contains the first records of a cluster without their event, because the event
        // does not contain them.
        if image.metadata_version().is_some() {
            self.tracer.deciding(|| Event::Activate, &sessions, now_ms);
        }
        let leadership = Arc::new(());
        let leads = Arc::downgrade(&leadership);
        self.active = Some(Active {
            _leadership: leadership,
            epoch,
            sessions,
            metadata: committed,
            next_offset,
            gathered: Vec::new(),
            gathered_base: next_offset,
            changes: VecDeque::new(),
            in_flight: None,
            pending: VecDeque::new(),
            schedule: Schedule::new(&self.options, Instant::now()),
        });
        self.gather(&records, atomic).map_err(ControllerFailure::Bootstrap)?;
        let registration = &self.options.registration;
        if let Some(active) = &self.active
            && controller::needs_registration(active.metadata.image(), registration)
        {
            self.decide_own(&Event::RegisterController(registration.clone()));
        }
        // The controller becomes active when its initial metadata is published, so that this node
        // can serve it. It may have lost the leadership by then.
        let is_active = self.is_active.clone();
        self.respond(When::Shown, move |_| {
            is_active.send_if_modified(|active| {
                let leads = leads.strong_count() > 0;
                *active |= leads;
                leads
            });
        });
        Ok(())
    }

    /// Sends a response when its condition holds, or when the leadership is lost.
    fn respond(
        &mut self,
        when: When,
        respond: impl FnOnce(Result<(), ControllerError>) + Send + 'static,
    ) {
        let Some(active) = &mut self.active else {
            return;
        };
        let last = active.next_offset.plus(-1);
        if last < self.loader.end {
            when.respond(&self.loader, Box::new(respond));
        } else {
            active.pending.push_back((last, when, Box::new(respond)));
        }
    }
}

fn ms_since(started: Instant, now: Instant) -> i64 {
    i64::try_from(now.saturating_duration_since(started).as_millis()).unwrap_or(i64::MAX)
}

async fn sleep_until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline.into()).await,
        None => std::future::pending().await,
    }
}
