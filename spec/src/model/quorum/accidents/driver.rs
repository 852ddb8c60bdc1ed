//! How a node starts and handles messages: the calls of the server's driver, in the same order.

use super::state::{Content, Entry, Member, Setup, batches};
use crate::quorum::{
    Batch, Claim, Effect, ElectionState, Event, History, Marks, NewBatch, Payload, ReadFrom,
    Request, Response, Restored, Role, Timer, Verdict, requests, start_after, step, surveyed,
};
use crate::types::{Epoch, NodeId, Offset};

/// A response with its entries.
pub(super) type Reply = Response<Vec<Batch<Entry>>>;

/// What remains of a node that is down.
#[derive(Clone, Default)]
pub(super) struct Disk {
    pub(super) election: ElectionState,
    pub(super) log: Vec<Entry>,
    pub(super) marks: Marks,
    /// See [`Member::known`].
    pub(super) known: u8,
}

impl Member {
    pub(super) fn start(setup: Setup, disk: Disk) -> Self {
        let Disk { election, log, marks, known } = disk;
        let restored = Restored { election, snapshot_voters: None, log: setup.summary(&log) };
        let history = History::new(marks);
        let loss = history.marks().loss(&restored.log);
        let (state, effects) = start_after(setup.config(), restored, loss)
            .expect("the model's nodes have voters or bootstrap servers");
        let mut member = Self { setup, state, history, log: Vec::new(), known };
        for entry in log {
            member.append(entry);
        }
        member.carry_out(effects);
        member.flush();
        member
    }

    pub(super) fn disk(&self) -> Disk {
        let marks = self.history.marks().clone();
        Disk { election: self.state.election, log: self.log.clone(), marks, known: self.known }
    }

    pub(super) fn claim(&self) -> Claim {
        self.history.claim(&self.state)
    }

    /// Returns the request that this node has to send to another one.
    pub(super) fn request_to(&self, receiver: NodeId) -> Option<Request> {
        requests(&self.state).into_iter().find(|(to, _)| *to == receiver).map(|(_, it)| it)
    }

    /// Handles a request. The response contains all available entries.
    pub(super) fn serve(&mut self, claim: &Claim, request: Request) -> Reply {
        let verdict = self.history.judge(&self.state, Some(claim));
        let event = if self.admits(verdict) {
            Event::Requested { request }
        } else {
            Event::Rejected { request }
        };
        let response = self.step(event).expect("no fetch of the model waits for records");
        let log = &self.log;
        response.map(|read| batches(log).filter(|it| it.base_offset >= read.offset).collect())
    }

    /// Handles a response.
    pub(super) fn receive(&mut self, claim: &Claim, request: Request, response: Reply) {
        let (from, epoch) = (claim.replica.id, response.epoch);
        let sender = (from, Some(claim));
        let verdict = self.history.judge_response(&self.state, sender, &request, &response);
        if self.admits(verdict) {
            self.step(Event::Answered { from, request, response });
            if let Some(event) = surveyed(&self.state, sender, epoch) {
                self.step(event);
            }
            self.flush();
        }
    }

    /// Fires the timer that ends this node's role.
    pub(super) fn time_out(&mut self) {
        let timer = match self.state.role {
            Role::Leader { .. } if self.state.is_alone() => return,
            Role::Leader { .. } => Timer::CheckQuorum,
            Role::Follower { .. } => Timer::Fetch,
            _ => Timer::Election,
        };
        self.step(Event::TimerFired { timer });
        self.flush();
    }

    /// Appends a client's value.
    pub(super) fn propose(&mut self) {
        let epoch = self.state.election.epoch;
        let batches = vec![NewBatch { records: 1, payload: self.own_entry(epoch, Content::Value) }];
        self.step(Event::Append { epoch, batches });
        self.flush();
    }

    /// Acts on a verdict. Returns whether the message is admitted.
    fn admits(&mut self, verdict: Verdict) -> bool {
        let (event, is_admitted) = match verdict {
            Verdict::Admit => return true,
            Verdict::Ignore => return false,
            Verdict::Forgot => (Event::Forgot, true),
            Verdict::Stop => (Event::Contradicted, false),
        };
        self.step(event);
        is_admitted
    }

    fn flush(&mut self) {
        let end = self.state.log.end;
        if self.state.log.flushed < end {
            self.step(Event::Flushed { end });
        }
    }

    /// Runs a step, and returns its response.
    fn step(&mut self, event: Event<Entry>) -> Option<Response<ReadFrom>> {
        let effects = step(&mut self.state, event);
        self.carry_out(effects)
    }

    fn carry_out(&mut self, effects: Vec<Effect<Entry>>) -> Option<Response<ReadFrom>> {
        self.history.follow(&self.state);
        let mut found = None;
        for effect in effects {
            match effect {
                Effect::Truncate { to } => {
                    let kept = self.entries_before(to);
                    self.log.truncate(kept.into());
                    self.known = self.known.min(kept);
                }
                Effect::Append { batches } => {
                    for batch in &batches {
                        self.append(self.entry_of(batch));
                    }
                }
                Effect::AdvanceHighWatermark { to } => {
                    self.known = self.known.max(self.entries_before(to));
                }
                Effect::Respond { response } => found = Some(response),
                _ => {}
            }
        }
        found
    }

    fn append(&mut self, entry: Entry) {
        if entry.content != Content::Value {
            self.history.stamp(Epoch(entry.epoch.into()), entry.author.stamp());
        }
        self.log.push(entry);
    }

    fn entries_before(&self, end: Offset) -> u8 {
        batches(&self.log).take_while(|batch| batch.end() <= end).count() as u8
    }

    fn entry_of(&self, batch: &Batch<Payload<Entry>>) -> Entry {
        match batch.payload {
            Payload::Records(entry) => entry,
            _ if batch.voters.is_some() => self.own_entry(batch.epoch, Content::FirstVoters),
            _ => self.own_entry(batch.epoch, Content::LeaderChange),
        }
    }

    fn own_entry(&self, epoch: Epoch, content: Content) -> Entry {
        Entry { epoch: epoch.0 as u8, author: self.setup.author, content }
    }
}
