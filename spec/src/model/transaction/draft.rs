//! A successor under construction: the coordinator and the partitions handle the requests of an
//! action.

use super::bounds::Bounds;
use super::bytes::{TIMEOUT_MS, mask, partition, set};
use super::client::{Mark, Request, Write, Wrong};
use super::invariants::{Check, Violations};
use super::partition::{Refused, Verified};
use super::state::{ATTEMPTS, IDS, PendingMarkers, State};
use super::witnesses::Witness;
use crate::transaction::properties::is_replaced;
use crate::transaction::verification::{self, Outcome, Response};
use crate::transaction::{
    AddPartitions, Answer, Caller, Config, Context, Effect, End, Error, Event, Init, MarkerResult,
    Markers, Producer, Round, Transaction, Value, step,
};

/// Settings that apply to all states of a model.
#[derive(Clone, Copy, Debug)]
pub(super) struct Setting {
    pub(super) bounds: Bounds,
    pub(super) enabled: Violations,
}

/// A state under construction.
#[derive(Clone)]
pub(super) struct Draft {
    pub(super) setting: Setting,
    pub(super) state: State,
    pub(super) seen: u64,
    /// Whether it lies beyond the bounds.
    pub(super) is_beyond: bool,
}

impl Draft {
    /// Runs one step of the coordinator. Returns the response, and whether a record was written.
    pub(super) fn coordinate(
        &mut self,
        now: i64,
        make: impl FnOnce(&mut Transaction, Context<'_>) -> Vec<Effect>,
    ) -> (Option<Answer>, bool) {
        let config = Config::default();
        let state = &mut self.state;
        let last_id = state.transaction.value().map_or(0, |value| value.successor().id);
        let context = Context {
            config: &config,
            now,
            coordinator_epoch: state.coordinator.into(),
            version: self.setting.bounds.version(),
            producer_id: Some(last_id + 1),
            fits: &|_| true,
        };
        let (mut answer, mut has_record) = (None, false);
        for effect in make(&mut state.transaction, context) {
            match effect {
                Effect::TakeProducerId => self.is_beyond |= last_id >= IDS as i64,
                Effect::Append(_) => has_record = true,
                Effect::Answer(_, it) => answer = Some(it),
                Effect::SendMarkers(markers) => {
                    state.pending_markers = Some(PendingMarkers {
                        producer: markers.producer,
                        commits: markers.commits,
                        version: markers.version as u8,
                        coordinator: markers.coordinator_epoch as u8,
                        partitions: mask(&markers.partitions),
                    });
                }
                Effect::SetTimer { .. } => state.has_timer = true,
                Effect::CancelTimer => state.has_timer = false,
            }
        }
        if let Some(value) = &mut state.transaction.value {
            value.updated = 0;
            if value.started != Value::RENEWED {
                value.started = 0;
            }
            let Bounds { epochs, faults, .. } = self.setting.bounds;
            let age = self.setting.bounds.age(value.successor());
            self.is_beyond |= faults.is_none() && age >= epochs.into();
        }
        (answer, has_record)
    }

    /// The coordinator handles a request from a producer, or on its behalf.
    fn send_request(&mut self, producer: Option<Producer>, event: Event) -> Option<Answer> {
        let is_former = producer.is_some_and(|it| is_replaced(&self.state.transaction, it));
        let (answer, has_record) =
            self.coordinate(0, |transaction, context| step(transaction, context, event));
        self.state.violations |= Check::request(is_former, has_record);
        self.seen |= Witness::FormerIsRefused.when(is_former && !has_record);
        answer
    }

    fn add(&mut self, producer: Producer, at: u8) -> Result<(), Error> {
        let client_version = self.setting.bounds.version();
        let add = AddPartitions { producer, partitions: vec![partition(at)], client_version };
        match self.send_request(Some(producer), Event::AddPartitions(Caller(0), add)) {
            Some(Answer::AddPartitions(answer)) => answer,
            _ => Err(Error::CoordinatorLoadInProgress),
        }
    }

    /// Whether the leader has to verify a batch with the coordinator before it appends it.
    pub(super) fn needs_verification(&self, write: Write) -> Result<bool, Refused> {
        if !self.setting.bounds.leaders_add_partitions() || write.is_checked {
            return Ok(false);
        }
        let log = *self.state.log(write.partition, write.producer.id);
        log.needs_verification(write.producer.epoch, write.sequence)
    }

    /// The leader adds its partition to the transaction of a batch. Succeeds if the batch may be
    /// appended.
    pub(super) fn verify(&mut self, write: Write) -> Result<(), Wrong> {
        let added = self.add(write.producer, write.partition);
        let response = added.map_or_else(Response::Refused, |()| Response::Confirmed);
        match verification::outcome(self.setting.bounds.support(), response, true) {
            Outcome::Append => Ok(()),
            // A retry of the leader is equivalent to one of the producer.
            Outcome::Retry => Err(Wrong::Again),
            Outcome::InvalidProducerEpoch | Outcome::InvalidTxnState => Err(Wrong::Abort),
            Outcome::ForwardError => Err(added.map_or_else(Wrong::from, |()| Wrong::Again)),
        }
    }

    /// The coordinator receives the result of a pending marker.
    pub(super) fn receive_result(&mut self, at: u8, result: MarkerResult) {
        let Some(pending) = self.state.pending_markers.take() else { return };
        let mut markers = Markers {
            producer: pending.producer,
            commits: pending.commits,
            coordinator_epoch: pending.coordinator.into(),
            version: pending.version.into(),
            partitions: set(pending.partitions),
        };
        let Round::Ended(written) = markers.end_round([(partition(at), result)]) else { return };
        let partitions = mask(&markers.partitions);
        self.state.pending_markers =
            (partitions != 0).then_some(PendingMarkers { partitions, ..pending });
        if let Some(written) = written {
            self.coordinate(0, |transaction, context| step(transaction, context, written));
        }
    }

    /// Delivers a request. Returns the producer's new id and epoch, if the response contains them.
    pub(super) fn deliver(&mut self, request: Request) -> Result<Option<Producer>, Wrong> {
        match request {
            Request::Init(expected) => {
                let init = Init { timeout_ms: TIMEOUT_MS, expected };
                match self.send_request(expected, Event::Init(Caller(0), init)) {
                    Some(Answer::Init(Ok(producer))) => Ok(Some(producer)),
                    Some(Answer::Init(Err(error))) => Err(error.into()),
                    _ => Err(Wrong::Again),
                }
            }
            Request::Add(producer, at) => Ok(self.add(producer, at).map(|()| None)?),
            Request::Write(write) => self.write(write).map(|()| None),
            Request::End(producer, attempt, commits) => {
                let end = End { producer, commits, client_version: self.setting.bounds.version() };
                match self.send_request(Some(producer), Event::End(Caller(0), end)) {
                    Some(Answer::End(Ok(next))) => {
                        self.ended(producer, attempt, commits);
                        Ok(next)
                    }
                    Some(Answer::End(Err(error))) => Err(error.into()),
                    _ => Err(Wrong::Again),
                }
            }
            Request::Mark(mark) => self.mark(mark),
        }
    }

    /// A producer receives the response that its transaction has ended as requested.
    fn ended(&mut self, producer: Producer, attempt: u8, commits: bool) {
        if self.state.transaction.former == Some(producer) && self.state.pending_markers.is_none() {
            self.seen |= Witness::EndIsAskedAgain.bit();
        }
        let attempt = &mut self.state.attempts[usize::from(attempt)];
        attempt.is_acknowledged |= commits;
        self.state.violations |= Check::end(*attempt, commits);
    }

    fn write(&mut self, write: Write) -> Result<(), Wrong> {
        let Write { producer, partition, sequence, attempt, .. } = write;
        self.is_beyond |= self.setting.bounds.faults.is_none() && sequence >= BATCHES;
        let needs_verification = self.needs_verification(write).map_err(|Refused| Wrong::Abort)?;
        if needs_verification {
            self.verify(write)?;
        }
        let is_unverified = !self.setting.bounds.leaders_add_partitions();
        let log = self.state.log_mut(partition, producer.id);
        let verified = if is_unverified {
            Verified::Never
        } else if needs_verification || write.is_checked && log.verified == Some(producer.epoch) {
            Verified::Yes
        } else {
            Verified::No
        };
        let before = log.open;
        log.write(producer.epoch, sequence, attempt, verified).map_err(|Refused| Wrong::Abort)?;
        let is_first = log.open != before;
        self.state.violations |= Check::write(&self.state, self.setting.bounds, write, is_first);
        Ok(())
    }

    fn mark(&mut self, mark: Mark) -> Result<Option<Producer>, Wrong> {
        let Mark { producer, partition, commits, .. } = mark;
        let log = self.state.log_mut(partition, producer.id);
        let ended = log.mark(mark).map_err(|Refused| Wrong::Again)?;
        for at in (0..ATTEMPTS).filter(|at| ended >> at & 1 == 1) {
            let attempt = &mut self.state.attempts[at];
            if commits {
                attempt.committed |= 1 << partition;
                if attempt.committed.count_ones() > 1 {
                    self.seen |= Witness::CommittedInSeveral.bit();
                }
            } else {
                attempt.aborted |= 1 << partition;
            }
            self.state.violations |= Check::marker(*attempt, commits);
        }
        Ok(None)
    }

    /// Returns the canonical state with its violations, or `None` if it lies beyond the bounds.
    pub(super) fn finish(mut self) -> Option<(State, u64)> {
        if self.is_beyond {
            return None;
        }
        if self.state.transaction.value().is_some_and(|value| value.producer.id > 1) {
            self.seen |= Witness::IdIsReplaced.bit();
        }
        self.forget();
        let Setting { bounds, enabled } = self.setting;
        self.state.violations = match bounds.faults {
            Some(_) => 0,
            None => (self.state.violations | Check::state(&self.state, bounds)) & enabled,
        };
        Some((self.state, self.seen))
    }

    /// Removes what no part of the state refers to. Delayed requests remain until they arrive:
    /// whether they have an effect is decided by the core, and checked.
    fn forget(&mut self) {
        let is_live = self.setting.bounds.faults.is_some();
        self.state.renumber();
        let mut late = std::mem::take(&mut self.state.late);
        late.sort_unstable();
        for (partition, logs) in (0..).zip(&mut self.state.logs) {
            for (id, log) in (1..).zip(logs) {
                let rests_on_it = |request: &Request| {
                    matches!(request, Request::Write(write)
                    if write.is_checked && write.partition == partition && write.producer.id == id)
                };
                log.verified = log.verified.filter(|_| late.iter().any(rests_on_it));
            }
        }
        self.state.late = late;

        // Transactions are numbered in the order in which the state refers to them.
        let referenced_attempts = self.state.referenced_attempts();
        let mut names = [ATTEMPTS as u8; ATTEMPTS];
        let mut next = 0;
        let clients = self.state.clients.iter().filter_map(|client| client.attempt);
        for at in clients.chain(0..ATTEMPTS as u8) {
            let name = &mut names[usize::from(at)];
            if referenced_attempts >> at & 1 == 1 && *name == ATTEMPTS as u8 {
                *name = next;
                next += 1;
            }
        }
        self.state.rename(names);
        if is_live {
            self.state.attempts = Default::default();
        }
    }
}

/// Maximum number of batches per partition and epoch. With the older protocol, or with a bug, any
/// number of transactions share an epoch.
const BATCHES: u8 = 2;
