//! Finds the successors of a world.

use super::action::{Action, Way};
use super::bytes::{TIMEOUT_MS, mask, partition};
use super::client::{Client, Mark, Request, Turn, Write, Wrong};
use super::partition::{Refused, Verified};
use super::witness::Witness;
use super::world::{ATTEMPTS, Bounds, IDS, PARTITIONS, PendingMarkers, Protocol, World};
use crate::transaction::properties::{Property, Violations, is_replaced, will_hear};
use crate::transaction::{
    AddPartitions, Answer, Caller, Config, Context, Effect, End, Error, Event, Init, Producer,
    State, Transaction, replay, start, step,
};

/// An action and the resulting world.
pub type Transition = crate::model::system::Transition<Action, World>;

/// Settings that apply to all states of a model.
#[derive(Clone, Copy, Debug)]
struct Setting {
    bounds: Bounds,
    enabled: Violations,
}

/// A state under construction.
struct Draft {
    setting: Setting,
    world: World,
    seen: u64,
    /// Whether it lies beyond the bounds.
    is_beyond: bool,
}

pub(super) struct Successors<'a> {
    setting: Setting,
    world: &'a World,
    found: Vec<Transition>,
}

impl<'a> Successors<'a> {
    /// Returns all successors of `world`.
    pub(super) fn successors(
        bounds: Bounds,
        enabled: Violations,
        world: &'a World,
    ) -> Vec<Transition> {
        if world.violations != 0 {
            return Vec::new();
        }
        let setting = Setting { bounds, enabled };
        let mut finder = Self { setting, world, found: Vec::new() };
        for number in 0..usize::from(setting.bounds.producers) {
            finder.client(number);
        }
        finder.late();
        finder.send_markers();
        finder.time_out();
        finder.fail();
        finder.found
    }

    fn is_live(&self) -> bool {
        self.setting.bounds.faults.is_some()
    }

    fn draft(&self) -> Draft {
        Draft { setting: self.setting, world: self.world.clone(), seen: 0, is_beyond: false }
    }

    fn push(&mut self, action: Action, draft: Draft, is_fault: bool) {
        let Some((mut next, seen)) = draft.finish() else { return };
        if self.is_live() && is_fault {
            let Some(left) = next.faults.checked_sub(1) else { return };
            next.faults = left;
        }
        if next != *self.world {
            self.found.push(Transition { action, next, seen, is_fault });
        }
    }

    fn client(&mut self, number: usize) {
        let by = number as u8;
        let mut client = self.world.clients[number];
        if client.turn == Turn::Out {
            client.turn = Turn::Starts;
            if self.is_live() {
                let mut draft = self.draft();
                let Some(left) = draft.world.begins.checked_sub(1) else { return };
                draft.world.begins = left;
                draft.world.clients[number] = client;
                return self.push(Action::Starts(by), draft, false);
            }
            // A producer that has sent nothing yet is equivalent to one that does not run.
        } else {
            let mut draft = self.draft();
            draft.world.clients[number] = Client::default();
            self.push(Action::Dies(by), draft, true);
        }
        let referenced_attempts = self.world.referenced_attempts();
        let free = (0..ATTEMPTS as u8).find(|at| referenced_attempts >> at & 1 == 0);
        let free = free.filter(|_| !self.is_live() || self.world.begins > 0);
        for (request, requesting) in client.requests(self.setting.bounds.protocol, free) {
            let mut draft = self.draft();
            if client.attempt.is_none() && requesting.attempt.is_some() && self.is_live() {
                draft.world.begins -= 1;
            }
            draft.world.clients[number] = requesting;
            if let Request::End(_, attempt, true) = request {
                draft.world.attempts[usize::from(attempt)].is_wanted = true;
            }
            self.send_request(number, request, draft);
        }
    }

    /// Adds a successor for each possible delivery of a request.
    fn send_request(&mut self, number: usize, request: Request, draft: Draft) {
        let by = number as u8;
        let action = |way| Action::Asks { by, request, way };
        let mut answered = draft.again();
        let answer = answered.deliver(request);
        let mut unanswered = answered.again();
        answered.world.clients[number].receive(request, answer);
        self.push(action(Way::Answered), answered, false);
        if unanswered.world.clients[number].turn == Turn::Starts && !self.is_live() {
            unanswered.world.clients[number] = Client::default();
        }
        self.push(action(Way::AnswerLost), unanswered, true);
        if self.world.late.len() >= usize::from(self.setting.bounds.late) {
            return;
        }
        if let Request::Write(write) = request {
            let mut checked = draft.again();
            let needs_word = checked.needs_word(write) == Ok(true);
            if needs_word && checked.add(write.producer, write.partition).is_ok() {
                let write = Write { is_checked: true, ..write };
                checked.world.late.push(Request::Write(write));
                let log = checked.world.log(write.partition, write.producer.id);
                log.verified = Some(write.producer.epoch);
                self.push(action(Way::AppendedLater), checked, true);
            }
        }
        let mut delayed = draft;
        delayed.world.late.push(request);
        self.push(action(Way::Delayed), delayed, true);
    }

    fn late(&mut self) {
        for at in 0..self.world.late.len() {
            let mut draft = self.draft();
            let request = draft.world.late.remove(at);
            if matches!(request, Request::Mark(_)) {
                draft.world.unanswered = 0;
            }
            draft.seen |= Witness::LateArrives.bit();
            // The response is ignored.
            let _ = draft.deliver(request);
            self.push(Action::Arrives(request), draft, false);
        }
    }

    /// The coordinator sends the pending markers.
    fn send_markers(&mut self) {
        let Some(pending_markers) = self.world.pending_markers else { return };
        let PendingMarkers { producer, commits, version, coordinator, partitions } =
            pending_markers;
        let unsent = partitions & !self.world.unanswered;
        for at in (0..PARTITIONS as u8).filter(|at| unsent >> at & 1 == 1) {
            let mark = Mark { producer, partition: at, commits, version, coordinator };
            let request = Request::Mark(mark);
            let mut draft = self.draft();
            let is_written = draft.deliver(request).is_ok();
            let lost = draft.again();
            if is_written {
                let left = partitions & !(1 << at);
                let left =
                    (left != 0).then_some(PendingMarkers { partitions: left, ..pending_markers });
                draft.world.pending_markers = left;
                let written = Event::MarkersWritten { producer, partitions: vec![partition(at)] };
                draft.coordinate(0, |transaction, context| step(transaction, context, written));
            }
            self.push(Action::Tells { request, way: Way::Answered }, draft, false);
            self.push(Action::Tells { request, way: Way::AnswerLost }, lost, true);
            let is_older = self.setting.bounds.protocol == Protocol::Older;
            let may_be_late = if is_older {
                !self.world.late.iter().any(|request| matches!(request, Request::Mark(_)))
            } else {
                self.world.late.len() < usize::from(self.setting.bounds.late)
            };
            if may_be_late {
                let mut delayed = self.draft();
                delayed.world.late.push(request);
                if is_older {
                    delayed.world.unanswered = 1 << at;
                }
                self.push(Action::Tells { request, way: Way::Delayed }, delayed, true);
            }
        }
    }

    fn time_out(&mut self) {
        if !self.world.has_timer {
            return;
        }
        let writer = self.world.transaction.value().map(|value| value.producer);
        let is_writer = |client: &Client| client.attempt.is_some() && client.producer == writer;
        let is_early = self.world.clients.iter().any(is_writer);
        let mut draft = self.draft();
        draft.world.has_timer = false;
        draft.coordinate(TIMEOUT_MS.into(), |transaction, context| {
            step(transaction, context, Event::TimerFired)
        });
        draft.seen |= Witness::AbortedByCoordinator.bit();
        self.push(Action::TimesOut, draft, is_early);
    }

    /// The coordinator fails. Its successor does not receive the responses to its markers.
    fn fail(&mut self) {
        let mut draft = self.draft();
        draft.world.pending_markers = None;
        draft.world.unanswered = 0;
        draft.world.coordinator += 1;
        draft.world.has_timer = false;
        if self.world.pending_markers.is_some() {
            draft.seen |= Witness::FailsWhilePrepared.bit();
        }
        let record = draft.world.transaction.value().cloned();
        replay(&mut draft.world.transaction, record.as_ref());
        draft.coordinate(0, start);
        self.push(Action::Fails, draft, true);
    }
}

impl Draft {
    fn again(&self) -> Self {
        let Self { setting, world, seen, is_beyond } = self;
        Self { setting: *setting, world: world.clone(), seen: *seen, is_beyond: *is_beyond }
    }

    fn breaks(&mut self, property: Property) {
        self.world.violations |= property.bit();
    }

    /// Runs one step of the coordinator. Returns the response, and whether a record was written.
    fn coordinate(
        &mut self,
        now: i64,
        make: impl FnOnce(&mut Transaction, Context<'_>) -> Vec<Effect>,
    ) -> (Option<Answer>, bool) {
        let config = Config::default();
        let world = &mut self.world;
        let last_id = world.transaction.value().map_or(0, |value| value.successor().id);
        let context = Context {
            config: &config,
            now,
            coordinator_epoch: world.coordinator.into(),
            version: self.setting.bounds.version(),
            producer_id: Some(last_id + 1),
            fits: &|_| true,
        };
        let (mut answer, mut has_record) = (None, false);
        for effect in make(&mut world.transaction, context) {
            match effect {
                Effect::TakeProducerId => self.is_beyond |= last_id >= IDS as i64,
                Effect::Append(_) => has_record = true,
                Effect::Answer(_, it) => answer = Some(it),
                Effect::SendMarkers(markers) => {
                    world.pending_markers = Some(PendingMarkers {
                        producer: markers.producer,
                        commits: markers.commits,
                        version: markers.version as u8,
                        coordinator: markers.coordinator_epoch as u8,
                        partitions: mask(&markers.partitions),
                    });
                }
                Effect::SetTimer { .. } => world.has_timer = true,
                Effect::CancelTimer => world.has_timer = false,
            }
        }
        if let Some(value) = &mut world.transaction.value {
            (value.updated, value.started) = (0, 0);
            let Bounds { epochs, faults, .. } = self.setting.bounds;
            let age = self.setting.bounds.age(value.successor());
            self.is_beyond |= faults.is_none() && age >= epochs.into();
        }
        (answer, has_record)
    }

    /// The coordinator handles a request from a producer, or on its behalf.
    fn send_request(&mut self, producer: Option<Producer>, event: Event) -> Option<Answer> {
        let is_former = producer.is_some_and(|it| is_replaced(&self.world.transaction, it));
        let (answer, has_record) =
            self.coordinate(0, |transaction, context| step(transaction, context, event));
        if is_former && has_record {
            self.breaks(Property::FormerChangesNothing);
        } else if is_former {
            self.seen |= Witness::FormerIsRefused.bit();
        }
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
    fn needs_word(&mut self, write: Write) -> Result<bool, Refused> {
        if self.setting.bounds.protocol == Protocol::Older || write.is_checked {
            return Ok(false);
        }
        let log = *self.world.log(write.partition, write.producer.id);
        log.needs_word(write.producer.epoch, write.sequence)
    }

    /// Delivers a request. Returns the producer's new id and epoch, if the response contains them.
    fn deliver(&mut self, request: Request) -> Result<Option<Producer>, Wrong> {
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
        if self.world.transaction.former == Some(producer) && self.world.pending_markers.is_none() {
            self.seen |= Witness::EndIsAskedAgain.bit();
        }
        let attempt = &mut self.world.attempts[usize::from(attempt)];
        attempt.is_promised |= commits;
        if commits && attempt.aborted != 0 {
            self.breaks(Property::AllOrNothing);
        }
    }

    fn write(&mut self, write: Write) -> Result<(), Wrong> {
        let Write { producer, partition, sequence, attempt, .. } = write;
        self.is_beyond |= self.setting.bounds.faults.is_none() && sequence >= BATCHES;
        let needs_word = self.needs_word(write).map_err(|Refused| Wrong::Abort)?;
        if needs_word {
            self.add(producer, partition).map_err(|error| match error {
                // The leader responds with INVALID_PRODUCER_EPOCH: the transaction may have timed out, and the producer can continue
                // after it has aborted.
                Error::ProducerFenced => Wrong::Abort,
                error => error.into(),
            })?;
        }
        let is_older = self.setting.bounds.protocol == Protocol::Older;
        let log = self.world.log(partition, producer.id);
        let verified = if is_older {
            Verified::Never
        } else if needs_word || write.is_checked && log.verified == Some(producer.epoch) {
            Verified::Yes
        } else {
            Verified::No
        };
        let before = log.open;
        log.write(producer.epoch, sequence, attempt, verified).map_err(|Refused| Wrong::Abort)?;
        let open = log.open;
        let ended = self.world.attempts[usize::from(attempt)];
        if open >> attempt & 1 == 0 && (ended.committed | ended.aborted) >> partition & 1 == 0 {
            self.breaks(Property::AllOrNothing);
        }
        let is_ending =
            self.world.transaction.value().is_some_and(|value| value.state.is_prepared());
        let bounds = self.setting.bounds;
        let is_newer = |it: Producer| bounds.age(it) > bounds.age(producer);
        let has_newer =
            self.world.clients.iter().filter_map(|client| client.producer).any(is_newer);
        if open != before && !is_ending && has_newer {
            self.breaks(Property::OneWriter);
        }
        Ok(())
    }

    fn mark(&mut self, mark: Mark) -> Result<Option<Producer>, Wrong> {
        let Mark { producer, partition, commits, .. } = mark;
        let log = self.world.log(partition, producer.id);
        let ended = log.mark(mark).map_err(|Refused| Wrong::Again)?;
        let mut broken = 0;
        for at in (0..ATTEMPTS).filter(|at| ended >> at & 1 == 1) {
            let attempt = &mut self.world.attempts[at];
            if commits {
                attempt.committed |= 1 << partition;
                if !attempt.is_wanted {
                    broken |= Property::CommitsAreWanted.bit();
                }
                if attempt.committed.count_ones() > 1 {
                    self.seen |= Witness::CommittedInSeveral.bit();
                }
            } else {
                attempt.aborted |= 1 << partition;
            }
            if attempt.aborted != 0 && (attempt.committed != 0 || attempt.is_promised) {
                broken |= Property::AllOrNothing.bit();
            }
        }
        self.world.violations |= broken;
        Ok(None)
    }

    /// Returns the canonical state with its violations, or `None` if it lies beyond the bounds.
    fn finish(mut self) -> Option<(World, u64)> {
        if self.is_beyond {
            return None;
        }
        if self.world.transaction.value().is_some_and(|value| value.producer.id > 1) {
            self.seen |= Witness::IdIsReplaced.bit();
        }
        self.forget();
        self.judge();
        Some((self.world, self.seen))
    }

    fn judge(&mut self) {
        if self.setting.bounds.faults.is_some() {
            self.world.violations = 0;
            return;
        }
        let World { transaction, logs, clients, .. } = &self.world;
        let mut broken = 0;
        for (at, logs) in (0..).zip(logs) {
            for (id, log) in (1..).zip(logs) {
                let is_known = log.is_open && will_hear(transaction, id, &partition(at));
                if log.open != 0 && !is_known {
                    broken |= Property::OpenIsKnown.bit();
                }
            }
        }
        let [one, other] = clients.map(|client| client.producer);
        if one.is_some() && one == other {
            broken |= Property::OneWriter.bit();
        }
        let bounds = self.setting.bounds;
        let latest = transaction.value().map(|value| bounds.age(value.successor()));
        if clients.iter().filter_map(|it| it.producer).any(|it| Some(bounds.age(it)) > latest) {
            broken |= Property::GivenIsWritten.bit();
        }
        self.world.violations = (self.world.violations | broken) & self.setting.enabled;
    }

    /// Removes what no part of the state refers to. Delayed requests remain until they arrive: whether they have an effect is decided by
    /// the core, and checked.
    fn forget(&mut self) {
        let is_live = self.setting.bounds.faults.is_some();
        self.world.renumber();
        let mut late = std::mem::take(&mut self.world.late);
        late.sort_unstable();
        for (partition, logs) in (0..).zip(&mut self.world.logs) {
            for (id, log) in (1..).zip(logs) {
                let rests_on_it = |request: &Request| {
                    matches!(request, Request::Write(write)
                    if write.is_checked && write.partition == partition && write.producer.id == id)
                };
                log.verified = log.verified.filter(|_| late.iter().any(rests_on_it));
            }
        }
        self.world.late = late;

        // Transactions are numbered in the order in which the state refers to them.
        let referenced_attempts = self.world.referenced_attempts();
        let mut names = [ATTEMPTS as u8; ATTEMPTS];
        let mut next = 0;
        let clients = self.world.clients.iter().filter_map(|client| client.attempt);
        for at in clients.chain(0..ATTEMPTS as u8) {
            let name = &mut names[usize::from(at)];
            if referenced_attempts >> at & 1 == 1 && *name == ATTEMPTS as u8 {
                *name = next;
                next += 1;
            }
        }
        self.world.rename(names);
        if is_live {
            self.world.attempts = Default::default();
        }
    }
}

/// The initial state. With `is_exhausted`, the first producer id has only its last epoch left.
pub(super) fn initial(bounds: Bounds) -> World {
    let mut world = World { faults: bounds.faults.unwrap_or(0), ..World::default() };
    if bounds.faults.is_some() {
        world.begins = BEGINS;
    }
    if bounds.is_exhausted {
        let producer = Producer { id: 1, epoch: bounds.first_epoch() };
        world.transaction.value = Some(crate::transaction::Value {
            producer,
            previous_producer_id: 1,
            next_producer_id: -1,
            timeout_ms: TIMEOUT_MS,
            state: State::Empty,
            partitions: [].into(),
            updated: 0,
            started: 0,
            client_version: 0,
        });
    }
    world
}

/// Maximum number of batches per partition and epoch. With the older protocol, or with a bug, any number of transactions share an epoch.
const BATCHES: u8 = 2;

/// For liveness: the number of producers and transactions that may begin.
const BEGINS: u8 = 4;
