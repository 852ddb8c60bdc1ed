//! The thread of the quorum.

use std::sync::Arc;
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use bytes::Bytes;
use kraftig_host::clock::{self, Instant};
use kraftig_host::sync::lock;
use kraftig_host::thread::channel;
use kraftig_host::{random, thread};
use kraftig_log::snapshot::SnapshotFile;
use kraftig_spec::quorum::{Claim, Request, Response};
use kraftig_spec::types::{NodeId, Offset, SnapshotId};
use tokio::sync::mpsc::Receiver;
use tokio::sync::{Semaphore, oneshot, watch};

use super::claims::OwnClaim;
use super::driver::{Driver, DriverOptions, Environment};
use super::identity::OwnCheck;
use super::links::{Addresses, Links, LinksOptions, Outcomes};
use super::messages::Sender;
use super::trace::Tracer;
use super::{
    Command, CommittedBatch, MAX_COMMANDS, MAX_PEER_COMMANDS, QuorumError, QuorumEvent,
    QuorumHandle, QuorumOptions, QuorumStatus, Voters,
};

/// Maximum number of commands per flush.
const MAX_BATCH_COMMANDS: usize = 64;
/// Maximum number of queued events. The thread blocks when the queue is full. The controller always
/// receives events.
const EVENTS: usize = 16;
/// Approximate maximum size of a fetch response. A larger one would block the thread for longer.
const FETCH_BYTES: usize = 1 << 20;
/// Maximum time that a resigned leader waits for the other voters before it shuts down, as in
/// Apache Kafka.
const RESIGNATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Recovers the metadata log and starts the thread.
pub fn start(options: QuorumOptions) -> Result<(QuorumHandle, Receiver<QuorumEvent>), QuorumError> {
    recover(options)?.start()
}

/// Recovers the metadata log. The links to other controllers run on the current runtime.
pub fn recover(options: QuorumOptions) -> Result<Recovered, QuorumError> {
    let QuorumOptions {
        config,
        directory,
        log,
        retention,
        request_timeout,
        retry_backoff,
        trace,
        ..
    } = options;
    let local = config.local;
    let own_check = OwnCheck::new(local);
    let claim = OwnClaim::default();
    let sender = Sender {
        claim: claim.clone(),
        cluster_id: options.cluster_id.into(),
        endpoints: options.endpoints,
        limits: options.fetch_limits,
    };
    let trace = trace.as_deref().map(Tracer::open).transpose()?;
    let QuorumOptions { peers, listener, security, .. } = options;
    let options = DriverOptions {
        config,
        directory,
        log,
        retention,
        request_timeout,
        retry_backoff,
        fetch_bytes: FETCH_BYTES,
        trace,
    };
    let (commands, queue) = channel::to_thread(MAX_COMMANDS);
    let commands = Arc::new(commands);
    let (events, event_receiver) = channel::to_task(EVENTS);
    let (status, watched) = watch::channel(QuorumStatus::default());
    let fixed = Arc::new(Voters::at(&peers, &listener));
    let (voters, watched_voters) = watch::channel(fixed.clone());
    let (addresses, outcomes) = (Addresses::default(), Outcomes::default());
    let links = Links::start(
        LinksOptions {
            local,
            own_check: own_check.clone(),
            listener: listener.clone(),
            sender,
            timeout: request_timeout,
            security,
            commands: Arc::downgrade(&commands),
            addresses: addresses.clone(),
            outcomes: outcomes.clone(),
        },
        peers,
    );
    let (trouble, watched_trouble) = watch::channel(None);
    let began = Instant::now();
    let env = Node { began, events, status, claim: claim.clone(), trouble, fixed, voters, links };
    let mut driver = Driver::recover(options, env)?;
    driver.publish_voters();
    let handle = QuorumHandle {
        obstacle: watch::Sender::new(None),
        own_check,
        commands,
        status: watched,
        voters: watched_voters,
        listener: listener.into(),
        addresses,
        outcomes,
        claim,
        trouble: watched_trouble,
        peer_permits: Arc::new(Semaphore::new(MAX_PEER_COMMANDS)),
        thread: Arc::default(),
    };
    Ok(Recovered { driver, queue, handle, event_receiver })
}

/// A quorum whose log is open, but whose thread has not started.
pub struct Recovered {
    driver: Driver<Node>,
    queue: channel::Receiver<Command>,
    handle: QuorumHandle,
    event_receiver: Receiver<QuorumEvent>,
}

impl Recovered {
    /// Returns the voters.
    pub fn voters(&self) -> Arc<Voters> {
        self.handle.voters()
    }

    /// Returns the latest snapshot, if any.
    pub fn snapshot(&self) -> Result<Option<(SnapshotId, SnapshotFile)>, QuorumError> {
        self.driver.latest_snapshot()
    }

    /// Returns some batches from an offset on, committed or not. Returns none at the end of the
    /// log.
    pub fn batches(&mut self, from: Offset) -> Result<Vec<CommittedBatch>, QuorumError> {
        self.driver.batches(from)
    }

    /// Starts the thread.
    pub fn start(self) -> Result<(QuorumHandle, Receiver<QuorumEvent>), QuorumError> {
        let Self { driver, queue, handle, event_receiver } = self;
        let builder = std::thread::Builder::new().name("quorum".into()).stack_size(512 << 10);
        let thread = thread::spawn(builder, run(driver, queue)).map_err(QuorumError::Thread)?;
        *lock(&handle.thread) = Some(thread);
        Ok((handle, event_receiver))
    }
}

/// The receiver of a response.
enum ReplySender {
    Plain(oneshot::Sender<Response<Bytes>>),
    Snapshot(oneshot::Sender<(Response<Bytes>, Bytes)>),
}

/// The real environment of a node's driver.
struct Node {
    began: Instant,
    events: channel::BlockingSender<QuorumEvent>,
    status: watch::Sender<QuorumStatus>,
    claim: OwnClaim,
    trouble: watch::Sender<Option<String>>,
    /// The static voters.
    fixed: Arc<Voters>,
    voters: watch::Sender<Arc<Voters>>,
    links: Links,
}

impl Environment for Node {
    type Reply = ReplySender;

    fn now(&self) -> Duration {
        clock::elapsed(self.began)
    }

    fn unix_ms(&self) -> i64 {
        clock::unix_ms()
    }

    fn random_below(&mut self, bound: u64) -> u64 {
        let mut bytes = [0; 8];
        match random::fill(&mut bytes) {
            Ok(()) if bound > 0 => u64::from_le_bytes(bytes) % bound,
            _ => 0,
        }
    }

    fn send(&mut self, to: NodeId, correlation: u32, request: Request) {
        self.links.send(to, correlation, request);
    }

    fn answer(&mut self, reply: ReplySender, response: Response<Bytes>, chunk: Bytes) {
        // The caller may have disconnected.
        match reply {
            ReplySender::Plain(reply) => drop(reply.send(response)),
            ReplySender::Snapshot(reply) => drop(reply.send((response, chunk))),
        }
    }

    fn notify_controller(&mut self, event: QuorumEvent) {
        let _ = self.events.send(event);
    }

    fn status(&mut self, status: QuorumStatus) {
        self.links.status(&status);
        self.status.send_if_modified(|known| std::mem::replace(known, status) != status);
    }

    fn voters(&mut self, voters: &Arc<Voters>) {
        let voters = if voters.kraft_version == 0 { &self.fixed } else { voters };
        self.links.voters(voters);
        self.voters.send_replace(voters.clone());
    }

    fn claim(&mut self, claim: Claim) {
        self.claim.set(&claim);
    }

    fn trouble(&mut self, description: Option<String>) {
        self.trouble.send_replace(description);
    }
}

/// The body of the thread.
async fn run(mut driver: Driver<Node>, mut queue: channel::Receiver<Command>) {
    match serve(&mut driver, &mut queue).await {
        Ok(reply) => {
            if let Err(error) = driver.close() {
                tracing::error!("Cannot close the metadata log: {error}");
            }
            if let Some(reply) = reply {
                let _ = reply.send(());
            }
        }
        Err(error) => {
            tracing::error!("The quorum stops: {error}");
            driver.env().notify_controller(QuorumEvent::Stopped(error));
        }
    }
}

/// Runs until a command stops the thread, or until all handles are dropped.
async fn serve(
    driver: &mut Driver<Node>,
    queue: &mut channel::Receiver<Command>,
) -> Result<Option<oneshot::Sender<()>>, QuorumError> {
    driver.begin()?;
    let mut leaving: Option<(oneshot::Sender<()>, Duration)> = None;
    loop {
        driver.settle()?;
        let now = driver.env().now();
        if let Some((reply, _)) =
            leaving.take_if(|(_, until)| !driver.is_leaving() || *until <= now)
        {
            let _ = reply.send(());
        }
        let until = leaving.as_ref().map(|(_, until)| *until);
        let deadline = driver.deadline().into_iter().chain(until).min();
        let mut next = queue.recv(deadline.map(|at| at.saturating_sub(now))).await;
        // All queued commands share one flush.
        for left in (0..MAX_BATCH_COMMANDS).rev() {
            match next {
                Ok(Command::Append { epoch, batches, reply }) => {
                    let _ = reply.send(driver.append(epoch, &batches)?);
                }
                Ok(Command::Request { claim, request, wait, reply, permit }) => {
                    drop(permit);
                    let reply = ReplySender::Plain(reply);
                    driver.request_with(claim.as_deref(), request, (wait, usize::MAX), reply)?;
                }
                Ok(Command::FetchSnapshot { claim, fetch, max_bytes, reply, permit }) => {
                    drop(permit);
                    let (request, limits) =
                        (Request::FetchSnapshot(fetch), (Duration::ZERO, max_bytes));
                    driver.request_with(
                        claim.as_deref(),
                        request,
                        limits,
                        ReplySender::Snapshot(reply),
                    )?;
                }
                Ok(Command::Snapshot(snapshot)) => driver.snapshot(snapshot)?,
                Ok(Command::Answered { claim, from, correlation, response, chunk }) => {
                    if let Some(claim) = &claim {
                        driver.env().links.responded(from, claim.replica, response.error);
                    }
                    driver.answered_with(claim.as_deref(), from, correlation, &response, chunk)?;
                }
                Ok(Command::Failed { to, correlation }) => driver.failed(to, correlation),
                Ok(Command::Unreachable { node }) => driver.unreachable(node)?,
                Ok(Command::Located { peer, permit }) => {
                    drop(permit);
                    driver.env().links.located(peer);
                }
                Ok(Command::ChangeVoters { change, when, reply, appended }) => {
                    let _ = appended.send(driver.change_voters(change, when, reply)?);
                }
                Ok(Command::MayChangeVoters { change, reply, permit }) => {
                    drop(permit);
                    // The caller may have disconnected.
                    let _ = reply.send(driver.may_change_voters(&change));
                }
                Ok(Command::Fail(error)) => return Err(error),
                Ok(Command::Describe { reply, permit }) => {
                    drop(permit);
                    let _ = reply.send(driver.describe());
                }
                Ok(Command::Resign) => driver.resign()?,
                Ok(Command::Unfit(unfit)) => driver.set_unfit(unfit)?,
                Ok(Command::Leave { reply }) => {
                    driver.leave()?;
                    leaving = Some((reply, driver.env().now() + RESIGNATION_TIMEOUT));
                }
                Ok(Command::Stop { reply }) => {
                    driver.settle()?;
                    return Ok(Some(reply));
                }
                Err(RecvTimeoutError::Timeout) => break,
                Err(RecvTimeoutError::Disconnected) => return Ok(None),
            }
            if left == 0 {
                // The next command stays in the queue.
                break;
            }
            next = queue.try_recv();
        }
        driver.fire()?;
    }
}
