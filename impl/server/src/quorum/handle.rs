//! The handle through which other tasks use the quorum's thread, and its commands.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kraftig_host::sync::lock;
use kraftig_host::task::spawn_blocking;
use kraftig_host::thread::{JoinHandle, channel};
use kraftig_log::snapshot::SealedSnapshot;
use kraftig_spec::quorum::{Claim, FetchSnapshot, Request, Response, VoterChangeError};
use kraftig_spec::types::{Epoch, NodeId, Offset};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot, watch};

use super::claims::OwnClaim;
use super::identity::OwnCheck;
use super::links::{Addresses, Outcomes};
use super::{
    Acknowledge, ChangeError, ChangeVoters, Contact, NotLeader, Peer, QuorumDescription,
    QuorumError, QuorumStatus, Voters, claims,
};

/// A command for the quorum's thread.
pub(super) enum Command {
    Append {
        epoch: Epoch,
        batches: Vec<Vec<Bytes>>,
        reply: oneshot::Sender<Result<Offset, NotLeader>>,
    },
    Request {
        claim: Option<Box<Claim>>,
        request: Request,
        wait: Duration,
        reply: oneshot::Sender<Response<Bytes>>,
        permit: OwnedSemaphorePermit,
    },
    FetchSnapshot {
        claim: Option<Box<Claim>>,
        fetch: FetchSnapshot,
        max_bytes: usize,
        reply: oneshot::Sender<(Response<Bytes>, Bytes)>,
        permit: OwnedSemaphorePermit,
    },
    Answered {
        claim: Option<Box<Claim>>,
        from: NodeId,
        correlation: u32,
        response: Response<Bytes>,
        chunk: Bytes,
    },
    /// A request failed without a response.
    Failed {
        to: NodeId,
        correlation: u32,
    },
    Unreachable {
        node: NodeId,
    },
    /// A message contains the address of the leader.
    Located {
        peer: Peer,
        permit: Option<OwnedSemaphorePermit>,
    },
    ChangeVoters {
        change: ChangeVoters,
        when: Acknowledge,
        reply: oneshot::Sender<Result<(), ChangeError>>,
        appended: oneshot::Sender<Option<Offset>>,
    },
    MayChangeVoters {
        change: ChangeVoters,
        reply: oneshot::Sender<Result<(), ChangeError>>,
        permit: OwnedSemaphorePermit,
    },
    Snapshot(SealedSnapshot),
    /// The node has to stop.
    Fail(QuorumError),
    Describe {
        reply: oneshot::Sender<Option<QuorumDescription>>,
        permit: OwnedSemaphorePermit,
    },
    Resign,
    /// Whether the controller cannot work with the committed metadata.
    Unfit(bool),
    Leave {
        reply: oneshot::Sender<()>,
    },
    Stop {
        reply: oneshot::Sender<()>,
    },
}

/// A handle to the quorum's thread. Cloning it is cheap.
#[derive(Clone, Debug)]
pub struct QuorumHandle {
    pub(super) own_check: OwnCheck,
    pub(super) commands: Arc<channel::Sender<Command>>,
    pub(super) status: watch::Receiver<QuorumStatus>,
    pub(super) voters: watch::Receiver<Arc<Voters>>,
    /// The name of the listener between controllers.
    pub(super) listener: Arc<str>,
    pub(super) addresses: Addresses,
    pub(super) outcomes: Outcomes,
    pub(super) claim: OwnClaim,
    pub(super) trouble: watch::Receiver<Option<String>>,
    /// Why this node cannot work with the committed metadata.
    pub(super) obstacle: watch::Sender<Option<String>>,
    /// Limits the queue slots of requests from other nodes. A request holds its permit until the
    /// thread has received it.
    pub(super) peer_permits: Arc<Semaphore>,
    /// [`QuorumHandle::stop`] joins the thread.
    pub(super) thread: Arc<std::sync::Mutex<Option<JoinHandle>>>,
}

/// Maximum number of queued commands. A sender blocks when the queue is full.
pub(super) const MAX_COMMANDS: usize = 1024;
/// Maximum number of queued commands from other nodes. The rest is for this node's own commands, so
/// that they never block.
pub(super) const MAX_PEER_COMMANDS: usize = MAX_COMMANDS - 256;

impl QuorumHandle {
    /// Whether a client checks for this process, or for its directory, at its address in the voter
    /// set.
    pub(crate) fn is_own_check(&self, client_id: &str) -> bool {
        self.own_check.is_named_by(client_id)
    }

    /// Waits until no other process with this node's id was found at its address in the voter set.
    pub(crate) async fn own_check_passed(&self) {
        self.own_check.passed().await;
    }

    /// Appends batches of framed metadata records as the leader of `epoch`. Returns the base offset
    /// of the first batch when they are in the log. [`QuorumEvent::Committed`] follows when they
    /// are committed.
    ///
    /// [`QuorumEvent::Committed`]: super::QuorumEvent::Committed
    pub fn append(
        &self,
        epoch: Epoch,
        batches: Vec<Vec<Bytes>>,
    ) -> oneshot::Receiver<Result<Offset, NotLeader>> {
        let (reply, answer) = oneshot::channel();
        self.send(Command::Append { epoch, batches, reply });
        answer
    }

    /// Submits a request without a claim, as Kafka sends it.
    pub fn request(&self, request: Request, wait: Duration) -> oneshot::Receiver<Response<Bytes>> {
        self.request_with(&[], request, wait)
    }

    /// Submits a request of another node, whose field `History` is `claim`. A fetch can wait for
    /// new records up to `wait`, and returns complete batches. There is no response if too many
    /// requests are queued.
    pub fn request_with(
        &self,
        claim: &[u8],
        request: Request,
        wait: Duration,
    ) -> oneshot::Receiver<Response<Bytes>> {
        let claim = claims::decode(claim);
        let (reply, answer) = oneshot::channel();
        if let Ok(permit) = Arc::clone(&self.peer_permits).try_acquire_owned() {
            self.send(Command::Request { claim, request, wait, reply, permit });
        }
        answer
    }

    /// Submits a request of another node for a chunk of a snapshot. The response contains at most
    /// `max_bytes` bytes. There is no response if too many requests are queued.
    pub fn fetch_snapshot(
        &self,
        claim: &[u8],
        fetch: FetchSnapshot,
        max_bytes: usize,
    ) -> oneshot::Receiver<(Response<Bytes>, Bytes)> {
        let claim = claims::decode(claim);
        let (reply, answer) = oneshot::channel();
        if let Ok(permit) = Arc::clone(&self.peer_permits).try_acquire_owned() {
            self.send(Command::FetchSnapshot { claim, fetch, max_bytes, reply, permit });
        }
        answer
    }

    /// Publishes a snapshot of the committed metadata. Records before it can then be deleted.
    pub fn snapshot(&self, snapshot: SealedSnapshot) {
        self.send(Command::Snapshot(snapshot));
    }

    /// Returns the state of all replicas if this node is the leader.
    pub async fn describe(&self) -> Option<QuorumDescription> {
        let permit = Arc::clone(&self.peer_permits).acquire_owned().await.ok()?;
        let (reply, answer) = oneshot::channel();
        self.send(Command::Describe { reply, permit });
        answer.await.ok().flatten()
    }

    /// Returns the voters. A change takes effect when it is appended.
    pub fn voters(&self) -> Arc<Voters> {
        self.voters.borrow().clone()
    }

    /// Returns a receiver that is notified when the voters change.
    pub fn watch_voters(&self) -> watch::Receiver<Arc<Voters>> {
        self.voters.clone()
    }

    /// Returns the address of a controller if it is a voter or the leader.
    pub fn address(&self, id: NodeId) -> Option<Peer> {
        lock(&self.addresses).get(&id).cloned()
    }

    /// Returns the [address](Self::address) of a controller, and that in the log if it differs.
    /// The first may be the name of another node, which led to this one when the link connected.
    pub(crate) fn addresses(&self, id: NodeId) -> Vec<Peer> {
        let logged = self.voters().address(id, &self.listener);
        let mut addresses: Vec<Peer> = self.address(id).into_iter().chain(logged).collect();
        addresses.dedup();
        addresses
    }

    /// Returns the other known controllers with the result of the last request to each.
    pub(crate) fn contacts(&self) -> Vec<(Peer, Contact)> {
        let own = self.status().local.map(|replica| replica.id);
        let peers = lock(&self.addresses).clone();
        let outcomes = lock(&self.outcomes).clone();
        let contact = |id: NodeId| match outcomes.get(&id) {
            None => Contact::NotContacted,
            Some(None) => Contact::Answered,
            Some(Some(why)) => Contact::Failed(why.clone()),
        };
        let others = peers.into_iter().filter(|(id, _)| Some(*id) != own);
        others.map(|(id, peer)| (peer, contact(id))).collect()
    }

    /// Reports the address that a leader announced for itself.
    pub fn located(&self, leader: Peer) {
        // Optional information, so it is dropped under load.
        if let Ok(permit) = Arc::clone(&self.peer_permits).try_acquire_owned() {
            self.send(Command::Located { peer: leader, permit: Some(permit) });
        }
    }

    /// Checks whether this node, as the leader, would accept a change of the voters now.
    pub async fn may_change_voters(&self, change: &ChangeVoters) -> Result<(), ChangeError> {
        let permit = Arc::clone(&self.peer_permits).acquire_owned().await;
        let Ok(permit) = permit else { return Err(VoterChangeError::NotLeaderOrFollower.into()) };
        let (reply, answer) = oneshot::channel();
        self.send(Command::MayChangeVoters { change: change.clone(), reply, permit });
        answer.await.unwrap_or(Err(VoterChangeError::NotLeaderOrFollower.into()))
    }

    /// Changes a voter, as the leader. Only the controller may call this, because the record of the
    /// change is part of the sequence of records that the controller appends. Returns the log end
    /// offset after the record, or `None` if the change was rejected. `reply` receives the result
    /// of the change.
    pub(crate) fn change_voters(
        &self,
        change: ChangeVoters,
        when: Acknowledge,
        reply: oneshot::Sender<Result<(), ChangeError>>,
    ) -> oneshot::Receiver<Option<Offset>> {
        let (appended, end) = oneshot::channel();
        self.send(Command::ChangeVoters { change, when, reply, appended });
        end
    }

    /// Sets why this node cannot work with the committed metadata, such as a feature level of a
    /// newer release. It does not lead or campaign until the obstacle is gone.
    pub(crate) fn set_obstacle(&self, obstacle: Option<String>) {
        let is_unfit = obstacle.is_some();
        if *self.obstacle.borrow() != obstacle {
            self.obstacle.send_replace(obstacle);
            self.send(Command::Unfit(is_unfit));
        }
    }

    /// Returns a receiver for the obstacle.
    pub(crate) fn obstacle(&self) -> watch::Receiver<Option<String>> {
        self.obstacle.subscribe()
    }

    /// Resigns as the leader.
    pub fn resign(&self) {
        self.send(Command::Resign);
    }

    /// Resigns as the leader and waits until the other voters know it, or until another one leads.
    /// Returns after 5 seconds in any case, as in Kafka.
    pub async fn leave(&self) {
        let (reply, done) = oneshot::channel();
        self.send(Command::Leave { reply });
        // An error means that the thread has already ended.
        let _ = done.await;
    }

    /// Returns the status.
    pub fn status(&self) -> QuorumStatus {
        *self.status.borrow()
    }

    /// Describes [`QuorumStatus::trouble`]: what this node has, what the others have, and the way
    /// out.
    pub fn trouble(&self) -> Option<String> {
        self.trouble.borrow().clone()
    }

    /// Returns a receiver that is notified when the status changes.
    pub fn watch(&self) -> watch::Receiver<QuorumStatus> {
        self.status.clone()
    }

    /// Flushes and closes the log, and ends the thread.
    pub async fn stop(&self) {
        let (reply, done) = oneshot::channel();
        self.send(Command::Stop { reply });
        // An error means that the thread has already ended.
        let _ = done.await;
        let thread = lock(&self.thread).take();
        if let Some(thread) = thread {
            let _ = spawn_blocking(move || thread.join()).await;
        }
    }

    /// If the thread has ended, the reply channel closes.
    fn send(&self, command: Command) {
        let _ = self.commands.send(command);
    }
}
