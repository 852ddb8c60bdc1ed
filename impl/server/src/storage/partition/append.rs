//! Appends to the log of a leader.

use kraftig_log::{LogError, produced};
use kraftig_spec::partition::Event;
use kraftig_spec::producer::{self, Guard, Marker, Origin, Turn};
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::set_base_offset_and_epoch;

use super::delayed_produce::Commit;
use super::{Partition, State};
use crate::storage::now_ms;
use crate::storage::validate::{Prepared, Refusal};

/// The value of `acks=all`.
const ALL: i16 = -1;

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

impl Partition {
    /// Appends a batch as the leader. Notifies waiting fetches, unless a flush has to come first.
    pub(crate) fn append_from(
        &self,
        source: Source,
        batch: &mut Prepared,
        acks: i16,
        now: i64,
    ) -> Result<Appended, Refusal> {
        let mut guard = self.lock();
        let state = &mut *guard;
        let epoch = state.epoch();
        let lacks_in_sync_replicas = state.replica.writable(acks == ALL).is_err();
        let last_write_failed = state.last_write_failed;
        let log = self.leader_log(state)?;
        if matches!(source, Source::Owner(known, _) if known != epoch) {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER.into());
        }
        if lacks_in_sync_replicas {
            return Err(ErrorCode::NOT_ENOUGH_REPLICAS.into());
        }
        let with_start = |refusal| match refusal {
            // The previous batch failed for lack of disk space and will be retried, so this one has
            // to be retried too. After an out-of-order error the client would start a new epoch,
            // and might duplicate records that are in the log.
            producer::Refusal::OutOfOrder if last_write_failed => {
                ErrorCode::KAFKA_STORAGE_ERROR.into()
            }
            refusal => Refusal { with_start: true, ..Refusal::from(code(refusal)) },
        };
        let log_start = log.start_offset();
        let producers = log.producer_state();
        let turn = match source {
            _ if batch.header.producer_id < 0 => Ok(Turn::Next),
            Source::Writer(guard) => {
                producers.check(&produced(&batch.header), Origin::Producer, guard)
            }
            Source::Owner(_, guard) => {
                producers.check(&produced(&batch.header), Origin::GroupCoordinator, guard)
            }
            Source::TransactionMarker(marker, version) => {
                producers.take_marker(&marker, version).map(|()| Turn::Next)
            }
        };
        if let Turn::Duplicate(first) = turn.map_err(with_start)? {
            // A duplicate is acknowledged under the same conditions as the original.
            let (base_offset, log_append_time) = (first.first_offset(), first.timestamp);
            let end_offset = first.last_offset + 1;
            let unflushed = log.end_offset() - log.flushed_offset();
            let must_flush =
                log.flushed_offset() < end_offset && unflushed >= log.config().flush_messages;
            return Ok(Appended {
                base_offset,
                end_offset,
                log_append_time,
                log_start,
                must_flush: must_flush && state.high_watermark() < end_offset,
                commit: state.wait_for_commit(end_offset, acks),
                rolled: false,
            });
        }
        let base_offset = log.end_offset();
        batch.set_log_append_time(now_ms()).map_err(|_| ErrorCode::CORRUPT_MESSAGE)?;
        set_base_offset_and_epoch(&mut batch.bytes, base_offset, epoch)
            .map_err(|_| ErrorCode::CORRUPT_MESSAGE)?;
        let appended = log.append(&batch.bytes, now);
        state.last_write_failed = matches!(appended, Err(LogError::Disk(_)));
        let appended = appended.map_err(|e| self.failed(e))?;
        let log = self.leader_log(state)?;
        self.traffic.wrote(appended.end_offset - base_offset, batch.bytes.len());
        let must_flush = log.end_offset() - log.flushed_offset() >= log.config().flush_messages;
        if !must_flush {
            state.take(&self.cluster, Event::Grown);
        }
        state.waiters.notify(true);
        Ok(Appended {
            base_offset,
            end_offset: appended.end_offset,
            log_append_time: batch.log_append_time,
            log_start,
            must_flush,
            commit: state.wait_for_commit(appended.end_offset, acks),
            rolled: appended.rolled,
        })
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
        let end = self.leader_log(&mut state)?.end_offset();
        Ok(state.wait_for_commit(end, ALL))
    }
}

impl State {
    /// Returns a receiver that completes when the records below `end` are committed, if `acks`
    /// requires that.
    fn wait_for_commit(&mut self, end: i64, acks: i16) -> Option<Commit> {
        (acks == ALL && self.high_watermark() < end).then(|| self.delayed.watch(end))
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
