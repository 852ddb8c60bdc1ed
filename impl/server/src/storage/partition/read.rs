//! Reads of a partition: records, offsets and leader epochs.

use kraftig_log::{
    AbortedTransaction, FetchSearch, Log, LogError, ReadSlice, TimeSearch, TimestampedOffset,
};
use kraftig_spec::partition::{EpochEnd, Unreadable};
use kraftig_spec::types::{NodeId, Offset};
use kraftig_wire::ErrorCode;

use super::{Partition, State, View};

/// The isolation level of a reader (KIP-98).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Isolation {
    /// `read_committed`: up to the last stable offset, with a list of aborted transactions.
    Committed,
    /// `read_uncommitted`: up to the high watermark.
    Uncommitted,
    /// Up to the log end offset, for replicas and debugging tools.
    None,
}

impl Isolation {
    const READ_COMMITTED: i8 = 1;

    /// Returns the isolation of a consumer.
    pub(crate) fn of_consumer(isolation_level: i8) -> Self {
        if isolation_level == Self::READ_COMMITTED { Self::Committed } else { Self::Uncommitted }
    }

    /// Returns the offset at which the visible records end.
    fn end(self, log: &mut Log, high_watermark: i64) -> i64 {
        match self {
            Self::Committed => log.last_stable_offset(high_watermark),
            Self::Uncommitted => high_watermark,
            Self::None => log.end_offset(),
        }
    }
}

/// The result of a read.
#[derive(Debug)]
pub(crate) struct Readable {
    pub(crate) slice: Option<ReadSlice>,
    /// The number of bytes from the offset to the end of its segment.
    pub(crate) available: usize,
    /// Whether a later segment has more records.
    pub(crate) continues: bool,
    pub(crate) high_watermark: i64,
    pub(crate) last_stable_offset: i64,
    pub(crate) log_start: i64,
    /// The aborted transactions in the slice, for `read_committed`.
    pub(crate) aborted: Option<Vec<AbortedTransaction>>,
    /// The end of the common log of a follower. The follower has to truncate its log to it, and
    /// there is nothing to read.
    pub(crate) diverging: Option<EpochEnd>,
    /// The preferred read replica (KIP-392).
    pub(crate) nearer: Option<NodeId>,
}

/// The reader and its isolation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader {
    pub(crate) isolation: Isolation,
    /// Whether it may read from followers.
    pub(crate) may_follow: bool,
}

/// The offset that `ListOffsets` requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// The log start offset.
    Earliest,
    /// The end of the records that the client can see.
    Latest,
    /// The first record with the maximum timestamp.
    MaxTimestamp,
    /// The first record with this timestamp or a later one.
    Timestamp(i64),
    /// An offset in tiered storage, which is not supported.
    Tiered,
}

impl Partition {
    /// Reads from `offset`. `epoch` is the leader epoch of the reader, or -1.
    pub(crate) fn read(
        &self,
        offset: i64,
        epoch: i32,
        max_bytes: usize,
        min_one_batch: bool,
        reader: Reader,
    ) -> Result<Readable, ErrorCode> {
        let mut search = None;
        loop {
            let read =
                self.read_with(&mut search, offset, epoch, max_bytes, min_one_batch, reader)?;
            if let Some(readable) = read {
                return Ok(readable);
            }
            // The search in old segments may read from the disk, so it runs without the lock.
            search = search.map(FetchSearch::run);
        }
    }

    /// Returns `None` if `search` has to run first.
    fn read_with(
        &self,
        search: &mut Option<FetchSearch>,
        offset: i64,
        epoch: i32,
        max_bytes: usize,
        min_one_batch: bool,
        reader: Reader,
    ) -> Result<Option<Readable>, ErrorCode> {
        let Reader { isolation, may_follow } = reader;
        let mut guard = self.lock();
        let state = &mut *guard;
        if isolation == Isolation::None {
            state.trace_log();
        }
        let high_watermark = state.high_watermark();
        let log = self.log_to_read(state, (epoch >= 0).then_some(epoch), may_follow)?;
        let end = isolation.end(log, high_watermark);
        let fetched = match log.fetch_with(search, offset, max_bytes, min_one_batch, end) {
            Err(LogError::OutOfRange { .. }) => return Err(state.refusal(offset)),
            fetched => fetched.map_err(|e| self.failed(e))?,
        };
        let Some(fetched) = fetched else {
            return Ok(None);
        };
        let aborted = match isolation {
            Isolation::Committed => {
                Some(log.aborted_transactions(offset, &fetched).map_err(|e| self.failed(e))?)
            }
            Isolation::Uncommitted | Isolation::None => None,
        };
        Ok(Some(Readable {
            available: fetched.available,
            continues: fetched.continues,
            slice: fetched.slice,
            high_watermark,
            last_stable_offset: log.last_stable_offset(high_watermark),
            log_start: log.start_offset(),
            aborted,
            diverging: None,
            nearer: None,
        }))
    }

    /// Returns the offsets of the partition without records.
    pub(crate) fn nothing(&self) -> Readable {
        let offsets = self.offsets();
        let high_watermark = offsets.map_or(-1, |offsets| offsets.high_watermark);
        Readable {
            slice: None,
            available: 0,
            continues: false,
            high_watermark,
            last_stable_offset: high_watermark,
            log_start: offsets.map_or(-1, |offsets| offsets.start),
            aborted: None,
            diverging: None,
            nearer: None,
        }
    }

    /// Finds an offset. `None` if there is no such record. Fails on a new leader until it knows its
    /// high watermark (KIP-207).
    pub(crate) fn find(
        &self,
        wanted: Wanted,
        epoch: i32,
        Reader { isolation, may_follow }: Reader,
    ) -> Result<Option<TimestampedOffset>, ErrorCode> {
        let mut searched: Option<(TimeSearch, Result<Option<TimestampedOffset>, LogError>)> = None;
        loop {
            let mut guard = self.lock();
            let state = &mut *guard;
            let high_watermark = state.high_watermark();
            let current = state.epoch();
            let is_known = isolation == Isolation::None || state.replica.latest().is_some();
            let log = self.log_to_read(state, (epoch != -1).then_some(epoch), may_follow)?;
            let end = isolation.end(log, high_watermark);
            let at = |offset, leader_epoch| {
                Some(TimestampedOffset { offset, timestamp: -1, leader_epoch })
            };
            let timestamp = match wanted {
                Wanted::Earliest => {
                    let start = log.start_offset();
                    return Ok(at(start, log.epoch_at(start).unwrap_or(-1)));
                }
                Wanted::Latest if is_known => return Ok(at(end, current)),
                Wanted::Latest => return Err(ErrorCode::OFFSET_NOT_AVAILABLE),
                Wanted::Tiered => return Ok(None),
                Wanted::MaxTimestamp => None,
                Wanted::Timestamp(timestamp) => Some(timestamp),
            };
            if let Some((search, found)) = searched.take()
                && !log.has_changed_since(&search)
            {
                let found = found.map_err(|e| self.failed(e))?.filter(|found| found.offset < end);
                return if found.is_some() || is_known {
                    Ok(found)
                } else {
                    Err(ErrorCode::OFFSET_NOT_AVAILABLE)
                };
            }
            let mut search = log.search_by_time(timestamp).map_err(|e| self.failed(e))?;
            drop(guard);
            // The search may read a lot from the disk, so it runs without the lock.
            let found = search.run();
            searched = Some((search, found));
        }
    }

    /// Returns the latest leader epoch up to `wanted` and its end offset. `None` if this log has no
    /// such information.
    pub(crate) fn end_of_epoch(
        &self,
        wanted: i32,
        epoch: i32,
    ) -> Result<Option<(i32, i64)>, ErrorCode> {
        let mut state = self.lock();
        let current = state.epoch();
        let log = self.leader_log_at(&mut state, (epoch != -1).then_some(epoch))?;
        Ok(log.end_of_epoch(wanted, current))
    }
}

impl State {
    /// Returns the error for an offset that the log does not have.
    fn refusal(&self, offset: i64) -> ErrorCode {
        let view = View { log: self.log.as_ref(), epoch: self.replica.known().leader_epoch };
        match self.replica.refuses(Offset(offset), &view) {
            Some(Unreadable::NotAvailable) => ErrorCode::OFFSET_NOT_AVAILABLE,
            Some(Unreadable::OutOfRange) | None => ErrorCode::OFFSET_OUT_OF_RANGE,
        }
    }
}
