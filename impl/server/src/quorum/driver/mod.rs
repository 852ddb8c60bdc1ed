//! The protocol's state machine with its log, timers and pending requests, without the thread.

mod disk_space;
mod environment;
mod history;
mod notifications;
mod requests;
mod snapshots;
mod voters;

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::LogConfig;
use kraftig_mutable::mutable;
use kraftig_spec::quorum::{
    self, Answer, Batch, Claim, Config, Effect, Error, Event, Fetch, FetchAnswer, History,
    NewBatch, ReadFrom, Request, Response, Role, State, Timer, VoterChangeError,
};
use kraftig_spec::types::{Epoch, NodeId, Offset, SnapshotId};

use super::peers::Peers;
use super::replicas::Replicas;
use super::snapshots::{Retention, Snapshots};
use super::storage::{Storage, data_batch};
use super::trace::Tracer;
use super::{NotLeader, QuorumError, QuorumEvent, QuorumStatus, Trouble, Voters, lost_voters};
use disk_space::DiskSpace;
pub use environment::Environment;
use requests::Parked;
use voters::Change;

/// The options of a [`Driver`]. See [`QuorumOptions`](super::QuorumOptions).
pub struct DriverOptions {
    /// The id of this node and the voters.
    pub config: Config,
    /// The directory of the metadata log.
    pub directory: PathBuf,
    /// The options of the log's segments.
    pub log: LogConfig,
    /// The retention limits of the log and its snapshots.
    pub retention: Retention,
    /// The timeout of a request to another voter.
    pub request_timeout: Duration,
    /// Delay before a failed request is retried.
    pub retry_backoff: Duration,
    /// Approximate maximum size of the records or the snapshot chunk in a fetch response. A single
    /// batch may exceed it.
    pub fetch_bytes: usize,
    /// The trace of all events and effects.
    pub trace: Option<Tracer>,
}

/// A node of the quorum with its disk. It blocks only on the disk and on [`Environment`]. The owner
/// calls [`settle`](Self::settle) after a group of events, and [`fire`](Self::fire) at the
/// [`deadline`](Self::deadline). After an error it must be dropped, because the content of the disk
/// is unknown.
pub struct Driver<E: Environment> {
    env: E,
    state: State,
    history: History,
    /// The time of each stranger's last message.
    strangers_seen: BTreeMap<NodeId, Duration>,
    /// The trouble that was logged last.
    reported: Option<Trouble>,
    /// Set if the log or a snapshot is damaged before this offset, until a snapshot replaces them.
    damaged_before: Option<Offset>,
    /// The snapshot that was last found intact, and the time.
    verified: Option<(SnapshotId, Duration)>,
    /// Effects of the start, which [`begin`](Self::begin) carries out.
    first: Vec<Effect<Bytes>>,
    storage: Storage,
    snapshots: Snapshots,
    disk_space: DiskSpace,
    /// The bytes of a snapshot in the response that is being handled.
    chunk: Bytes,
    retention: Retention,
    clean_at: Duration,
    tracer: Tracer,
    timers: BTreeMap<Timer, Duration>,
    /// Whether the node is shutting down. It then has no timers.
    is_stopping: bool,
    parked: VecDeque<Parked<E::Reply>>,
    peers: Peers,
    replicas: Replicas,
    /// Uncommitted changes of the voters.
    changes: Vec<Change>,
    shown_voters: Option<Arc<Voters>>,
    shown_status: Option<QuorumStatus>,
    fetch_bytes: usize,
    /// Whether appended records are not flushed.
    flush: bool,
    /// Start offset of the next [`QuorumEvent::Committed`].
    delivered: Offset,
    refused: u64,
    failed_elections: u64,
    /// Whether the last response of the leader was refused.
    refuses_leader: bool,
}

/// The result of a step.
#[derive(Default)]
struct Outcome {
    response: Option<Response<ReadFrom>>,
    parked: bool,
    appended: Option<Offset>,
    wake: bool,
    refused: bool,
    voters_refused: Option<VoterChangeError>,
}

#[mutable]
impl<E: Environment> Driver<E> {
    /// Recovers the metadata log. The node sends nothing before [`begin`](Self::begin).
    pub fn recover(options: DriverOptions, env: E) -> Result<Self, QuorumError> {
        let DriverOptions { config, directory, log, retention, trace, .. } = options;
        let fixed = Voters::fixed(&config.voters);
        let voters = (config.local, fixed);
        let (storage, restored) = Storage::open(&directory, log, voters, env.unix_ms())?;
        let history = History::new(storage.marks.written().clone());
        let loss = history.marks().loss(&restored.log);
        let mut tracer = trace.unwrap_or_else(Tracer::disabled);
        tracer.start(&config, &restored, loss.clone());
        let (state, first) = quorum::start_after(config.into(), restored, loss)?;
        if quorum::is_interrupted(&state) {
            return Err(QuorumError::Interrupted(directory));
        }
        let clean_at = env.now() + retention.check_interval();
        Ok(Self {
            env,
            state,
            history,
            strangers_seen: BTreeMap::new(),
            reported: None,
            damaged_before: None,
            verified: None,
            first,
            storage,
            snapshots: Snapshots::new(&directory),
            disk_space: DiskSpace::new(&directory),
            chunk: Bytes::new(),
            retention,
            clean_at,
            tracer,
            timers: BTreeMap::new(),
            is_stopping: false,
            parked: VecDeque::new(),
            peers: Peers::new(options.request_timeout, options.retry_backoff),
            replicas: Replicas::default(),
            changes: Vec::new(),
            shown_voters: None,
            shown_status: None,
            fetch_bytes: options.fetch_bytes,
            flush: false,
            delivered: Offset::ZERO,
            refused: 0,
            failed_elections: 0,
            refuses_leader: false,
        })
    }

    /// Carries out the effects of the start. Must be called first.
    pub fn begin(&mut self) -> Result<(), QuorumError> {
        let latest = self.state.log().latest;
        if !latest.is_none() {
            self.send_snapshot(latest, true)?;
        }
        self.take_stamps();
        let effects = std::mem::take(&mut self.first);
        self.carry_out(effects)?;
        self.has_space_for(0)?;
        Ok(())
    }

    /// Returns the environment.
    pub fn env(&mut self) -> &mut E {
        &mut self.env
    }

    /// Returns the state of the protocol.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Appends batches of framed metadata records as leader of `epoch`. Returns the base offset of
    /// the first.
    pub fn append(
        &mut self,
        epoch: Epoch,
        batches: &[Vec<Bytes>],
    ) -> Result<Result<Offset, NotLeader>, QuorumError> {
        let now = self.env.unix_ms();
        let new = |records: &Vec<Bytes>| NewBatch {
            records: records.len() as u32,
            payload: data_batch(records, now),
        };
        let batches: Vec<_> = batches.iter().map(new).collect();
        // Without enough disk space, the leader resigns here and the protocol rejects the append.
        self.has_space_for(batches.iter().map(|batch| batch.payload.len()).sum())?;
        let event = Event::Append { epoch, batches };
        Ok(self.step(event)?.appended.ok_or(NotLeader))
    }

    /// Handles a response without a claim, as Kafka sends it.
    pub fn answered(
        &mut self,
        from: NodeId,
        correlation: u32,
        response: &Response<Bytes>,
        chunk: Bytes,
    ) -> Result<(), QuorumError> {
        self.answered_with(None, from, correlation, response, chunk)
    }

    /// Handles the response of another voter, with the bytes of a snapshot, if any. Ignores it if
    /// the request is no longer pending.
    pub fn answered_with(
        &mut self,
        claim: Option<&Claim>,
        from: NodeId,
        correlation: u32,
        response: &Response<Bytes>,
        chunk: Bytes,
    ) -> Result<(), QuorumError> {
        let Some(request) = self.peers.answered(from, correlation) else { return Ok(()) };
        let verdict = self.history.judge_response(&self.state, (from, claim), &request, response);
        if !self.admits(verdict, claim.map_or(from, |claim| claim.replica.id))? {
            self.peers.back_off_until(from, self.env.now() + history::STRANGER_BACKOFF);
            return Ok(());
        }
        if matches!(response.answer, Answer::Vote(_)) {
            // The vote may make this node a leader, which writes at once.
            self.has_space_for(0)?;
        }
        let received_bytes = match &response.answer {
            Answer::Fetch(FetchAnswer { records: Some(records), .. }) => records.len(),
            _ => chunk.len(),
        };
        let mut failed = response.error != Error::None;
        let mut is_damaged = false;
        if received_bytes > 0 && !self.has_space_for(received_bytes)? {
            failed = true;
        } else if let Some(mut response) = self.checked(response)? {
            is_damaged = self.is_damaged_end(from, &request, &mut response, &chunk)?;
            self.chunk = chunk;
            let event = Event::Answered { from, request, response };
            let is_refused = self.step(event)?.refused;
            self.note_response(from, is_refused);
            failed |= is_refused;
            self.chunk = Bytes::new();
        } else {
            tracing::warn!("Rejected an impossible part of the log from node {from}");
            self.refused += 1;
            failed = true;
            self.publish_status();
        }
        if let Some(event) = quorum::surveyed(&self.state, (from, claim), response.epoch) {
            self.step(event)?;
        }
        if is_damaged {
            self.back_off_after_damaged_end(from);
        } else if failed {
            self.peers.back_off(from, self.env.now());
        }
        Ok(())
    }

    /// Handles the failure of a request. Ignores it if the request is no longer pending.
    pub fn failed(&mut self, to: NodeId, correlation: u32) {
        if self.peers.answered(to, correlation).is_some() {
            self.peers.back_off(to, self.env.now());
        }
    }

    /// Handles a closed connection to a node that cannot be connected again.
    pub fn unreachable(&mut self, node: NodeId) -> Result<(), QuorumError> {
        self.step(Event::Unreachable { node })?;
        Ok(())
    }

    /// Resigns the leadership.
    pub fn resign(&mut self) -> Result<(), QuorumError> {
        self.step(Event::Resign)?;
        Ok(())
    }

    /// Resigns before a shutdown. The controller has ended, so the node no longer campaigns, even
    /// if the others need long for their election. If a campaign is under way and wins, it resigns.
    pub fn leave(&mut self) -> Result<(), QuorumError> {
        self.is_stopping = true;
        self.timers.clear();
        self.resign()
    }

    /// Sets whether the controller cannot work with the committed metadata.
    pub fn set_unfit(&mut self, unfit: bool) -> Result<(), QuorumError> {
        self.step(Event::Unfit { unfit })?;
        Ok(())
    }

    /// Whether this node has resigned and has to notify other voters.
    pub fn is_leaving(&self) -> bool {
        matches!(self.state.role(), Role::Resigned { .. })
            && !quorum::requests(&self.state).is_empty()
    }

    /// Flushes the appended records with a single flush, then sends the pending requests to other
    /// voters.
    pub fn settle(&mut self) -> Result<(), QuorumError> {
        if self.is_stopping && self.state.is_leader() {
            self.resign()?;
        }
        while std::mem::take(&mut self.flush) {
            let end = self.storage.flush(self.env.unix_ms())?;
            self.step(Event::Flushed { end })?;
        }
        let now = self.env.now();
        let requests = self.peers.send(now, quorum::requests(&self.state));
        if !requests.is_empty() {
            self.before_message()?;
        }
        for (to, correlation, request) in requests {
            self.env.send(to, correlation, request);
        }
        Ok(())
    }

    /// Returns the time of the next call of [`fire`](Self::fire).
    pub fn deadline(&self) -> Option<Duration> {
        let parked = self.parked.iter().map(|parked| parked.until);
        let peers = self.peers.deadline(&quorum::requests(&self.state));
        self.timers
            .values()
            .copied()
            .chain(parked)
            .chain(peers)
            .chain([self.clean_at, self.disk_space.deadline()])
            .min()
    }

    /// Handles expired timers, parked fetches and requests.
    pub fn fire(&mut self) -> Result<(), QuorumError> {
        let now = self.env.now();
        // A timer may make the only voter a leader, which writes at once.
        if !self.state.is_disk_full() && self.timers.values().any(|at| *at <= now) {
            self.has_space_for(0)?;
        }
        while let Some((&timer, &at)) = self.timers.iter().find(|(_, at)| **at <= now) {
            self.timers.remove(&timer);
            self.tracer.timer_expired(timer, at, now);
            self.step(Event::TimerFired { timer })?;
        }
        for parked in std::mem::take(&mut self.parked) {
            if parked.until > now {
                self.parked.push_back(parked);
            } else {
                let fetch = Fetch { may_park: false, ..parked.fetch };
                self.step_request(Request::Fetch(fetch), Duration::ZERO, parked.reply)?;
            }
        }
        self.peers.expire(now);
        self.forget_silent_strangers();
        if self.disk_space.deadline() <= now {
            self.has_space_for(0)?;
        }
        if self.clean_at <= now {
            self.clean_at = now + self.retention.check_interval();
            self.clean()?;
        }
        Ok(())
    }

    /// Flushes and closes the log.
    pub fn close(mut self) -> Result<(), QuorumError> {
        self.tracer.write()?;
        self.storage.close(self.env.unix_ms())
    }

    /// Sends a response to another node.
    fn respond(
        &mut self,
        reply: E::Reply,
        response: Response<Bytes>,
        chunk: Bytes,
    ) -> Result<(), QuorumError> {
        self.before_message()?;
        self.env.answer(reply, response, chunk);
        Ok(())
    }

    fn before_message(&mut self) -> Result<(), QuorumError> {
        self.env.claim(self.history.claim(&self.state));
        self.tracer.before_message(&self.storage)
    }

    /// Splits the records of a response into batches. Returns `None` if they are invalid, or if the
    /// diverging offset is inside a batch.
    fn checked(
        &mut self,
        response: &Response<Bytes>,
    ) -> Result<Option<Response<Vec<Batch<Bytes>>>>, QuorumError> {
        let mut batches = Vec::new();
        if let Answer::Fetch(FetchAnswer { diverging, records, .. }) = &response.answer {
            if let Some(diverging) = diverging
                && self.storage.is_split_by(*diverging)?
            {
                return Ok(None);
            }
            if let Some(records) = records {
                let Some(found) = self.storage.batches_in(records) else { return Ok(None) };
                batches = found;
            }
        }
        Ok(Some(response.map(|_| batches)))
    }

    /// Runs a step, then the parked fetches that it woke.
    fn step(&mut self, event: Event<Bytes>) -> Result<Outcome, QuorumError> {
        let outcome = self.step_alone(event)?;
        if outcome.wake {
            self.wake()?;
        }
        Ok(outcome)
    }

    fn step_alone(&mut self, event: Event<Bytes>) -> Result<Outcome, QuorumError> {
        self.tracer.event(&event);
        let failed_before = self.state.failed_elections();
        let effects = quorum::step(&mut self.state, event);
        self.note_failed_elections(failed_before);
        self.carry_out(effects)
    }

    fn carry_out(&mut self, effects: Vec<Effect<Bytes>>) -> Result<Outcome, QuorumError> {
        let mut outcome = Outcome::default();
        self.mark_before_effects()?;
        for effect in effects {
            self.tracer.effect(&effect)?;
            match effect {
                Effect::WriteElectionState { state } => {
                    tracing::debug!("Writing the election state {state:?}");
                    self.storage.write_election_state(state)?;
                }
                Effect::Truncate { to } => self.storage.truncate(to, self.env.unix_ms())?,
                Effect::Append { batches } => {
                    self.storage.append(&batches, self.env.unix_ms())?;
                    outcome.appended = batches.first().map(|batch| batch.base_offset);
                }
                Effect::KeepChunk { snapshot, position } => {
                    self.snapshots.keep(snapshot, position.unsigned_abs(), &self.chunk)?;
                }
                Effect::InstallSnapshot { snapshot } => {
                    self.snapshots.install(snapshot)?;
                    tracing::info!("Loaded the metadata snapshot {snapshot}");
                }
                Effect::ReplaceLog { snapshot } => {
                    self.storage.restart_after(snapshot, self.env.unix_ms())?;
                    self.snapshots.remove_before(snapshot)?;
                }
                Effect::CleanLog { to } => {
                    self.storage.clean_to(to)?;
                    self.snapshots.remove_before(to)?;
                    tracing::info!("The metadata log now starts at the snapshot {to}");
                }
                Effect::Flush => self.flush = true,
                Effect::SetTimer { .. } if self.is_stopping => {}
                Effect::SetTimer { timer, min_ms, max_ms } => {
                    let delay = min_ms + self.env.random_below(max_ms - min_ms + 1);
                    let now = self.env.now();
                    self.timers.insert(timer, now + Duration::from_millis(delay));
                    self.tracer.timer_set(timer, now);
                }
                Effect::CancelTimer { timer } => {
                    self.timers.remove(&timer);
                }
                Effect::BecameLeader { epoch, epoch_start } => {
                    self.replicas.clear();
                    tracing::info!("Leading the quorum in epoch {epoch} from offset {epoch_start}");
                    self.env.notify_controller(QuorumEvent::BecameLeader { epoch, epoch_start });
                }
                Effect::LostLeader { epoch } => {
                    self.fail_changes();
                    tracing::info!("No longer leading the quorum in epoch {epoch}");
                    self.env.notify_controller(QuorumEvent::LostLeader { epoch });
                }
                Effect::AdvanceHighWatermark { to } => {
                    // The marks know of a commit before any client does.
                    self.mark_after_effects()?;
                    self.storage.mark_former_voter(to)?;
                    self.answer_changes(to);
                    self.send_committed(to)?;
                }
                Effect::WakeParked => outcome.wake = true,
                Effect::Respond { response } => outcome.response = Some(response),
                Effect::Park => outcome.parked = true,
                Effect::RefuseVoters { error } => outcome.voters_refused = Some(error),
                Effect::Refuse { refusal } => {
                    outcome.refused = true;
                    self.refused += 1;
                    // Many such messages must not flood the node's log output.
                    if self.refused.is_power_of_two() {
                        let count = self.refused;
                        tracing::warn!(
                            "Rejected a message to the quorum: {} ({count} so far)",
                            lost_voters::refusal_text(refusal)
                        );
                    }
                }
            }
        }
        self.mark_after_effects()?;
        let download = match self.state.role() {
            Role::Follower { download: Some(download), .. } => Some(download.snapshot),
            _ => None,
        };
        self.snapshots.only(download);
        self.publish_voters();
        self.publish_status();
        Ok(outcome)
    }
}
