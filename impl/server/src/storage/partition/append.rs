//! Appends to the log of a leader.

use kraftig_log::{LogError, produced};
use kraftig_mutable::mutable;
use kraftig_spec::partition::{Acks, Event, NotWritable};
use kraftig_spec::producer::{self, Guard, Marker, Origin, Turn};
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::{BatchHeader, set_base_offset_and_epoch};

use super::delayed_produce::Commit;
use super::{Partition, State};
use crate::storage::now_ms;
use crate::storage::validate::{Prepared, Refusal};

/// The result of an append.
#[derive(Debug)]
pub(crate) struct Appended {
    pub(crate) base_offset: i64,
    /// The offset after the last record.
    pub(crate) end_offset: i64,
    /// The log append time, or -1.
    pub(crate) log_append_time: i64,
    pub(crate) log_start: i64,
    /// Whether the response has to wait for a flush.
    pub(crate) must_flush: bool,
    /// Completes when the records are committed. `None` if `acks` does not require that, or if they
    /// already are.
    pub(crate) commit: Option<Commit>,
    /// Whether a segment is complete and should be flushed.
    pub(crate) rolled: bool,
}

/// The origin of a batch.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Source {
    /// A producer. The first batch of a transaction needs the guard of its
    /// [verification](Partition::verify).
    Writer(Option<Guard>),
    /// The group or transaction coordinator of the partition, with the leader epoch in which it was
    /// elected.
    Owner(i32, Option<Guard>),
    /// A transaction coordinator with this `transaction.version`, which ends a transaction.
    TransactionMarker(Marker, i8),
}

#[mutable]
impl Source {
    /// Returns the leader epoch in which a coordinator was elected.
    fn elected_in(self) -> Option<Epoch> {
        match self {
            Self::Owner(epoch, _) => Some(Epoch(epoch)),
            Self::Writer(_) | Self::TransactionMarker(..) => None,
        }
    }

    /// Checks a batch from this source against the state of its producer.
    fn check(
        self,
        producers: &mut producer::State,
        header: &BatchHeader,
    ) -> Result<Turn, producer::Refusal> {
        match self {
            _ if header.producer_id < 0 => Ok(Turn::Next),
            Self::Writer(guard) => producers.check(&produced(header), Origin::Producer, guard),
            Self::Owner(_, guard) => {
                producers.check(&produced(header), Origin::GroupCoordinator, guard)
            }
            Self::TransactionMarker(marker, version) => {
                producers.take_marker(&marker, version).map(|()| Turn::Next)
            }
        }
    }
}

#[mutable]
impl Partition {
    /// Appends a batch as the leader, unless it is a duplicate, and notifies waiting fetches.
    pub(crate) fn append_from(
        &self,
        source: Source,
        batch: &mut Prepared,
        acks: i16,
        now: i64,
    ) -> Result<Appended, Refusal> {
        let acks = Acks::of(acks);
        let mut guard = self.lock();
        let state = &mut *guard;
        let log = self.log(&mut state.log)?;
        state.replica.admit(acks, source.elected_in()).map_err(not_writable)?;
        let log_start = log.start_offset();
        let turn = source.check(log.producer_state(), &batch.header);
        let turn = turn.map_err(|refusal| refused(refusal, state.last_write_failed))?;
        let (base_offset, end_offset, log_append_time, rolled) = match turn {
            Turn::Duplicate(first) => {
                let (topic, index, offset) = (&self.topic, self.index, first.first_offset());
                tracing::debug!(name: "duplicate", "Duplicate of {topic}-{index} at {offset}");
                (offset, first.last_offset + 1, first.timestamp, false)
            }
            Turn::Next => {
                let new = self.append_next(state, batch, now)?;
                (new.first_offset, new.end_offset, batch.log_append_time, new.rolled)
            }
        };
        let delay = state.replica.delay(acks, Offset(end_offset), &state.view());
        Ok(Appended {
            base_offset,
            end_offset,
            log_append_time,
            log_start,
            must_flush: delay.flush,
            commit: delay.commit.then(|| state.delayed.watch(Offset(end_offset))),
            rolled,
        })
    }

    /// Appends a batch that has passed all checks.
    fn append_next(
        &self,
        state: &mut State,
        batch: &mut Prepared,
        now: i64,
    ) -> Result<kraftig_log::Appended, ErrorCode> {
        let epoch = state.epoch();
        let log = self.log(&mut state.log)?;
        batch.set_log_append_time(now_ms()).map_err(|_| ErrorCode::CORRUPT_MESSAGE)?;
        set_base_offset_and_epoch(&mut batch.bytes, log.end_offset(), epoch)
            .map_err(|_| ErrorCode::CORRUPT_MESSAGE)?;
        let appended = log.append(&batch.bytes, now);
        state.last_write_failed = matches!(appended, Err(LogError::Disk(_)));
        let appended = appended.map_err(|e| self.failed(e))?;
        self.traffic.wrote(appended.end_offset - appended.first_offset, batch.bytes.len());
        state.take(&self.cluster, Event::Grown);
        state.waiters.notify(true);
        Ok(appended)
    }

    /// Starts to verify a transaction before its first batch is appended; see
    /// [`producer::State::verify`].
    pub(crate) fn verify(
        &self,
        producer_id: i64,
        epoch: i16,
        first_sequence: i32,
        adds: bool,
        now: i64,
    ) -> Result<Option<Guard>, ErrorCode> {
        let mut state = self.lock();
        let producers = self.leader_log(&mut state)?.producer_state();
        producers.verify(producer_id, epoch, first_sequence, adds, now).map_err(code)
    }

    /// Returns a receiver that completes when all current records are committed, or `None` if they
    /// already are.
    pub(crate) fn commit_of_all(&self) -> Result<Option<Commit>, ErrorCode> {
        let mut state = self.lock();
        let end = Offset(self.leader_log(&mut state)?.end_offset());
        let delay = state.replica.delay(Acks::All, end, &state.view());
        Ok(delay.commit.then(|| state.delayed.watch(end)))
    }
}

fn not_writable(reason: NotWritable) -> ErrorCode {
    match reason {
        NotWritable::NotLeader => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        NotWritable::NotEnoughReplicas { .. } => ErrorCode::NOT_ENOUGH_REPLICAS,
    }
}

fn refused(refusal: producer::Refusal, last_write_failed: bool) -> Refusal {
    match refusal {
        // The previous batch failed for lack of disk space and will be retried, so this one has to
        // be retried too. After an out-of-order error the client would start a new epoch, and might
        // duplicate records that are in the log.
        producer::Refusal::OutOfOrder if last_write_failed => ErrorCode::KAFKA_STORAGE_ERROR.into(),
        refusal => Refusal { with_start: true, ..Refusal::from(code(refusal)) },
    }
}

fn code(refusal: producer::Refusal) -> ErrorCode {
    match refusal {
        producer::Refusal::FormerEpoch => ErrorCode::INVALID_PRODUCER_EPOCH,
        producer::Refusal::OutOfOrder => ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
        producer::Refusal::NotInTransaction => ErrorCode::INVALID_TXN_STATE,
        producer::Refusal::FormerCoordinator => ErrorCode::TRANSACTION_COORDINATOR_FENCED,
    }
}
