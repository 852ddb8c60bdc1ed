//! The entry points [`start`], [`replay`] and [`step`], which dispatch to the rules for each event.

use kraftig_mutable::mutable;

use super::event::{Answer, Caller, Effect, Error, Event, Markers};
use super::record::{State, Value};
use super::state::{Context, Producer, Transaction};

/// Resumes timers and markers after a replay, when the coordinator starts to serve the
/// transactional id.
#[mutable]
pub fn start(transaction: &mut Transaction, context: Context<'_>) -> Vec<Effect> {
    let mut step = Step { transaction, context, effects: Vec::new() };
    match step.transaction.value.as_ref().map(|value| value.state) {
        Some(State::Ongoing) => step.set_timer(),
        Some(State::PrepareCommit | State::PrepareAbort) => {
            step.send_markers();
        }
        _ => {}
    }
    step.effects
}

/// Applies a record from the log; `None` deletes the previous one.
pub fn replay(transaction: &mut Transaction, record: Option<&Value>) {
    // Kafka writes neither of the last two states, but their numbers exist in its schema.
    let mut value = record.filter(|value| value.state != State::Dead).cloned();
    if let Some(value) = &mut value
        && value.state == State::PrepareEpochFence
    {
        value.state = State::Ongoing;
    }
    let prepared = value.as_ref().filter(|value| value.state.is_prepared());
    *transaction = Transaction {
        former: value.as_ref().and_then(Value::former),
        unmarked: prepared.map_or_default(|value| value.partitions.clone()),
        value,
    };
}

/// Handles an event. The caller must carry out the effects in order.
pub fn step(transaction: &mut Transaction, context: Context<'_>, event: Event) -> Vec<Effect> {
    let mut step = Step { transaction, context, effects: Vec::new() };
    match event {
        Event::Init(caller, init) => {
            let answer = step.init(init);
            step.answer(caller, Answer::Init(answer));
        }
        Event::AddPartitions(caller, add) => {
            let answer = step.add_partitions(add);
            step.answer(caller, Answer::AddPartitions(answer));
        }
        Event::Verify(caller, verify) => {
            let answer = step.verify(&verify);
            step.answer(caller, Answer::Verify(answer));
        }
        Event::End(caller, end) => {
            let answer = step.end(end);
            step.answer(caller, Answer::End(answer));
        }
        Event::MarkersWritten { producer, partitions } => {
            step.markers_written(producer, &partitions);
        }
        Event::TimerFired => step.timer_fired(),
        Event::Expire => step.expire(),
    }
    step.effects
}

/// A step in progress: the transaction, and the effects so far.
pub(super) struct Step<'a> {
    pub(super) transaction: &'a mut Transaction,
    pub(super) context: Context<'a>,
    pub(super) effects: Vec<Effect>,
}

#[mutable]
impl Step<'_> {
    /// Returns the last record. Without one, the producer cannot have received its id from here.
    pub(super) fn known(&self) -> Result<Value, Error> {
        self.transaction.value.clone().ok_or(Error::InvalidProducerIdMapping)
    }

    /// Whether this is the current producer, by its current epoch, or by the previous one if it may
    /// not have received the current one.
    pub(super) fn is_current(&self, value: &Value, producer: Producer) -> bool {
        [Some(value.producer), Some(value.successor()), self.transaction.former]
            .contains(&Some(producer))
    }

    /// Applies a record to the transaction and appends it. Decisions and replay share one function.
    pub(super) fn append(&mut self, value: Option<Value>) {
        replay(self.transaction, value.as_ref());
        self.effects.push(Effect::Append(value));
    }

    /// Consumes the unused producer id.
    pub(super) fn take_producer_id(&mut self) -> Result<i64, Error> {
        let id = self.context.producer_id.take().ok_or(Error::CoordinatorLoadInProgress)?;
        self.effects.insert(0, Effect::TakeProducerId);
        Ok(id)
    }

    /// Sends markers to the partitions that lack one. If there are none, the transaction is
    /// complete.
    pub(super) fn send_markers(&mut self) {
        let Some(value) = &self.transaction.value else { return };
        if self.transaction.unmarked.is_empty() {
            return self.complete();
        }
        self.effects.push(Effect::SendMarkers(Markers {
            producer: value.producer,
            commits: value.state == State::PrepareCommit,
            coordinator_epoch: self.context.coordinator_epoch,
            version: value.client_version,
            partitions: self.transaction.unmarked.clone(),
        }));
    }

    /// Sets the timer to the end of the ongoing transaction's timeout.
    pub(super) fn set_timer(&mut self) {
        if let Some(ms) = self.remaining_ms() {
            self.effects.push(Effect::SetTimer { ms });
        }
    }

    /// Returns the remaining time of the ongoing transaction. Those of KIP-939, which Kafka may
    /// have begun, have no timeout (`i32::MAX`).
    pub(super) fn remaining_ms(&self) -> Option<i64> {
        let value = self.transaction.value.as_ref()?;
        if value.state != State::Ongoing || value.timeout_ms == i32::MAX {
            return None;
        }
        let end = value.started.saturating_add(value.timeout_ms.into());
        // A clock that was set back must not extend the timeout.
        Some(end.saturating_sub(self.context.now).clamp(0, value.timeout_ms.max(0).into()))
    }

    fn answer(&mut self, caller: Caller, answer: Answer) {
        self.effects.push(Effect::Answer(caller, answer));
    }
}

/// Refuses a producer that is neither the current one nor its successor after the end of the
/// transaction.
pub(super) fn check(producer: Producer, value: &Value) -> Result<(), Error> {
    if producer == value.successor() {
        Ok(())
    } else if producer.id != value.producer.id {
        Err(Error::InvalidProducerIdMapping)
    } else if producer.epoch != value.producer.epoch {
        Err(Error::ProducerFenced)
    } else {
        Ok(())
    }
}
