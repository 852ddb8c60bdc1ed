//! The decisions of the share coordinator.

use kraftig_mutable::mutable;

use super::event::{Config, Effect, Event, Request, Response, Stored, Summary, Write};
use super::record::{Key, Record, Snapshot, State, Update};
use crate::share::batches::merge;
use crate::share::{Error, StateBatch};
use crate::types::Offset;

/// Applies an event. `now_ms` is the time since 1970.
pub fn step(state: &mut State, config: &Config, now_ms: i64, event: Event) -> Vec<Effect> {
    let mut step = Step { state, config, now_ms, effects: Vec::new() };
    match event {
        Event::Request { key, partition_exists, request } => {
            let result = check(&key, step.state.get(&key), partition_exists, &request)
                .and_then(|()| step.check_deletion_epoch(&key, &request))
                .map(|()| step.serve(key, request));
            step.effects.push(Effect::Answer(result));
        }
        Event::Delete { key, partition_exists, epoch } => {
            let result = check(&key, step.state.get(&key), partition_exists, &Request::Delete)
                .and_then(|()| step.delete(key, epoch));
            step.effects.push(Effect::Answer(result));
        }
        Event::SnapshotCold => step.snapshot_cold(),
        Event::Prune => {
            step.state.forget_deletions(now_ms.saturating_sub(config.cold_snapshot_ms));
            let offset = step.state.first_needed();
            step.effects.extend((offset > Offset::ZERO).then_some(Effect::DeleteBefore(offset)));
        }
        Event::TopicsDeleted(topics) => {
            let keys = step.state.keys().filter(|key| topics.contains(&key.topic));
            for key in keys.cloned().collect::<Vec<_>>() {
                step.append(Record::Snapshot(key, None));
            }
        }
        Event::LogEnd(end) => step.state.end = step.state.end.max(end),
    }
    step.effects
}

/// Returns the first error of a request, in Kafka's order.
#[mutable]
fn check(
    key: &Key,
    current: Option<&Snapshot>,
    partition_exists: bool,
    request: &Request,
) -> Result<(), Error> {
    let require = |holds: bool, error: Error| if holds { Ok(()) } else { Err(error) };
    require(key.partition >= 0, Error::NegativePartition)?;
    match request {
        Request::Initialize { state_epoch, .. } => {
            require(*state_epoch >= 0, Error::NegativeStateEpoch)?;
            let is_current = current.is_none_or(|it| it.state_epoch <= *state_epoch);
            require(is_current, Error::FencedStateEpoch)?;
        }
        Request::Read { leader_epoch } => {
            require(*leader_epoch >= 0, Error::NegativeLeaderEpoch)?;
            let current = current.ok_or(Error::ReadUninitialized)?;
            require(current.leader_epoch <= *leader_epoch, Error::FencedLeaderEpoch)?;
        }
        Request::Write(write) => {
            require(write.leader_epoch >= 0, Error::NegativeLeaderEpoch)?;
            require(write.state_epoch >= 0, Error::NegativeStateEpoch)?;
            let current = current.ok_or(Error::WriteUninitialized)?;
            require(current.leader_epoch <= write.leader_epoch, Error::FencedLeaderEpoch)?;
            // A higher epoch was read from a state that has been deleted since.
            require(current.state_epoch == write.state_epoch, Error::FencedStateEpoch)?;
            require(write.batches.iter().all(|it| it.first <= it.last), Error::InvertedBatch)?;
        }
        Request::Delete | Request::Summary => {}
    }
    require(partition_exists, Error::UnknownTopicOrPartition)
}

struct Step<'a> {
    state: &'a mut State,
    config: &'a Config,
    now_ms: i64,
    effects: Vec<Effect>,
}

#[mutable]
impl Step<'_> {
    fn append(&mut self, record: Record) {
        self.state.replay(self.state.end, &record);
        self.effects.push(Effect::Append(record));
    }

    /// Refuses an initialization that a deletion has overtaken. Kafka's group coordinator is
    /// exempt, because its epochs start again when it creates a group again.
    fn check_deletion_epoch(&self, key: &Key, request: &Request) -> Result<(), Error> {
        let Request::Initialize { state_epoch, .. } = *request else { return Ok(()) };
        let is_late = self.state.deletion_epoch(key).is_some_and(|epoch| state_epoch < epoch);
        if is_late && self.config.resets_raise_epoch {
            return Err(Error::FencedStateEpoch);
        }
        Ok(())
    }

    /// Deletes a state unless it was initialized after `epoch`. The epoch is stored even without a
    /// state, because its initialization may still arrive.
    fn delete(&mut self, key: Key, epoch: i32) -> Result<Response, Error> {
        if self.state.get(&key).is_some_and(|current| current.state_epoch > epoch) {
            return Err(Error::FencedStateEpoch);
        }
        if self.state.deletion_epoch(&key).is_none_or(|stored| stored < epoch) {
            let snapshot = Snapshot::of_deletion(epoch, self.now_ms);
            self.append(Record::Snapshot(key.clone(), Some(snapshot)));
            self.append(Record::Snapshot(key, None));
        }
        Ok(Response::Done)
    }

    /// Serves a request that has passed [`check`].
    fn serve(&mut self, key: Key, request: Request) -> Response {
        match (request, self.state.get(&key)) {
            (Request::Initialize { state_epoch, start }, _) => {
                self.initialize(key, state_epoch, start);
            }
            (Request::Read { leader_epoch }, Some(current)) => {
                let stored =
                    Stored::new(current.state_epoch, current.start, current.batches.clone());
                if leader_epoch > current.leader_epoch {
                    let raised = Update { leader_epoch, ..unchanged(current) };
                    self.store(key, raised);
                }
                return Response::Stored(stored);
            }
            (Request::Write(write), Some(current)) => {
                if let Some(update) = update_of(current, write) {
                    self.store(key, update);
                }
            }
            (Request::Delete, Some(_)) => self.append(Record::Snapshot(key, None)),
            (Request::Summary, current) => {
                return Response::Summary(current.map_or_default(summary));
            }
            (_, None) => {}
        }
        Response::Done
    }

    fn initialize(&mut self, key: Key, state_epoch: i32, start: Offset) {
        let current = self.state.get(&key);
        // A reset always has a start offset.
        let may_be_reset = start >= Offset::ZERO && !self.config.resets_raise_epoch;
        if current.is_some_and(|it| it.state_epoch == state_epoch) && !may_be_reset {
            return;
        }
        let snapshot = Snapshot {
            snapshot_epoch: current.map_or(0, |it| it.snapshot_epoch.wrapping_add(1)),
            state_epoch,
            leader_epoch: current.map_or(0, |it| it.leader_epoch),
            start,
            complete_count: if start < Offset::ZERO { -1 } else { 0 },
            create_timestamp_ms: self.now_ms,
            write_timestamp_ms: self.now_ms,
            batches: Vec::new(),
        };
        self.append(Record::Snapshot(key, Some(snapshot)));
    }

    /// Appends an update, or a snapshot that contains it.
    fn store(&mut self, key: Key, update: Update) {
        let entry = &self.state.entries[&key];
        if entry.updates < self.config.updates_per_snapshot {
            return self.append(Record::Update(key, update));
        }
        let mut snapshot = self.next_snapshot(&entry.value);
        snapshot.create_timestamp_ms = self.now_ms;
        snapshot.apply(&update);
        self.append(Record::Snapshot(key, Some(snapshot)));
    }

    fn next_snapshot(&self, current: &Snapshot) -> Snapshot {
        let snapshot_epoch = current.snapshot_epoch.wrapping_add(1);
        Snapshot { snapshot_epoch, write_timestamp_ms: self.now_ms, ..current.clone() }
    }

    fn snapshot_cold(&mut self) {
        let entries = &self.state.entries;
        // Once all snapshots are repetitions without updates, more would only let the log grow.
        let is_repeated = |it: &Snapshot| it.create_timestamp_ms != it.write_timestamp_ms;
        if entries.values().all(|entry| is_repeated(&entry.value) && entry.updates == 0) {
            return;
        }
        let latest_ms = self.now_ms.saturating_sub(self.config.cold_snapshot_ms);
        let cold = entries.iter().filter(|(_, entry)| entry.value.write_timestamp_ms <= latest_ms);
        let records: Vec<Record> = cold
            .map(|(key, it)| Record::Snapshot(key.clone(), Some(self.next_snapshot(&it.value))))
            .collect();
        for record in records {
            self.append(record);
        }
    }
}

fn summary(current: &Snapshot) -> Summary {
    let Snapshot { state_epoch, leader_epoch, start, complete_count, .. } = *current;
    Summary { state_epoch, leader_epoch, start, complete_count }
}

/// Returns an update that changes nothing.
fn unchanged(current: &Snapshot) -> Update {
    let Snapshot { snapshot_epoch, leader_epoch, start, complete_count, .. } = *current;
    Update { snapshot_epoch, leader_epoch, start, complete_count, batches: Vec::new() }
}

/// Returns the update for a write. Writes may arrive late, twice and in any order.
#[mutable]
fn update_of(current: &Snapshot, write: Write) -> Option<Update> {
    if write.is_first_start() {
        let update = Update { start: write.start, complete_count: 0, ..unchanged(current) };
        return (current.start < Offset::ZERO).then_some(update);
    }
    let (start, complete_count) =
        (write.start, write.complete_count).max((current.start, current.complete_count));
    let mut batches = merge(write.batches, start);
    let corrections = corrections(&current.batches, &batches);
    batches.extend(corrections);
    Some(Update { start, complete_count, batches: merge(batches, start), ..unchanged(current) })
}

/// Returns batches that keep settled records settled. In a replay the higher count wins, and a
/// late write of an earlier load can have a higher count than the acceptance that follows it.
fn corrections(stored: &[StateBatch], written: &[StateBatch]) -> Vec<StateBatch> {
    let mut corrections = Vec::new();
    for new in written {
        let from = stored.partition_point(|old| old.last < new.first);
        for old in stored[from..].iter().take_while(|old| old.first <= new.last) {
            let (settled, other) = if old.state.is_settled() { (old, new) } else { (new, old) };
            if settled.state.is_settled()
                && !other.state.is_settled()
                && settled.count < other.count
            {
                let (first, last) = (old.first.max(new.first), old.last.min(new.last));
                corrections.push(StateBatch::new(first, last, settled.state, other.count));
            }
        }
    }
    corrections
}
