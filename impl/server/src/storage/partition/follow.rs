//! The follower's part of replication: its fetches, and how it applies the responses.

use kraftig_log::{RemoteState, start_of_batches};
use kraftig_mutable::mutable;
use kraftig_spec::partition::{
    Effect, Event, FetchAnswer, Fetched, LogReport, Replica, Request, Role, must_flush_to_report,
    requests, step,
};
use kraftig_spec::repair::committed_cut;
use kraftig_spec::types::{NodeId, Offset};
use kraftig_wire::ErrorCode;

use super::Partition;
use super::checkpoints::store_starts;
use crate::storage::now_ms;
use crate::threads::without_blocking_others;
use crate::warnings::warn_occasionally;

/// The position from which a follower fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FetchPosition {
    pub(crate) leader_epoch: i32,
    /// Its log end offset.
    pub(crate) offset: i64,
    /// The leader epoch of its last record, or -1.
    pub(crate) last_epoch: i32,
    /// Its log start offset, as far as it is stored: the leader acknowledges deletions by it.
    pub(crate) log_start: i64,
}

/// The next action of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Fetch from the leader.
    Fetch {
        position: FetchPosition,
        /// See [`Partition::has_unstored_start`].
        has_unstored_start: bool,
    },
    /// Flush the log up to this offset. Unflushed records do not count as replicated.
    Flush(i64),
    /// Nothing: the replica has another leader, or its log is not available.
    Nothing,
}

#[mutable]
impl Partition {
    /// Returns the leader that this replica follows.
    pub(crate) fn follows(&self) -> Option<NodeId> {
        let state = self.lock();
        let is_follower = *state.replica.role() == Role::Follower;
        state.replica.known().leader.filter(|_| is_follower)
    }

    /// Returns the report for the controller, if the partition has no leader and the log is online.
    pub(crate) fn log_report(&self) -> Option<LogReport> {
        let state = self.lock();
        let is_online = state.log.is_some() && !self.directory.is_offline();
        let report = state.replica.log_report(&state.view()).filter(|_| is_online)?;
        let lost_end = state.built_log().and_then(|log| log.condition().lost_end);
        let is_short = lost_end.is_some_and(|lost| lost.is_short(report.end));
        Some(if is_short { report.of_short_log() } else { report })
    }

    /// Returns the end of the log if that has to be flushed before there is a report.
    pub(crate) fn to_flush_for_report(&self) -> Option<i64> {
        let state = self.lock();
        let log = state.log.as_ref().filter(|_| must_flush_to_report(&state.view()))?;
        Some(log.end_offset())
    }

    /// Returns the next action for a follower of `leader`.
    pub(crate) fn next_fetch(&self, leader: NodeId) -> Next {
        let state = self.lock();
        let known = state.replica.known();
        let is_follower = *state.replica.role() == Role::Follower && known.leader == Some(leader);
        let Some(log) = state.log.as_ref().filter(|_| is_follower && !self.directory.is_offline())
        else {
            return Next::Nothing;
        };
        match requests(&state.replica, &state.view()) {
            Some(Request::Fetch { leader_epoch, offset, last_epoch, .. }) => {
                let position = FetchPosition {
                    leader_epoch: leader_epoch.0,
                    offset: offset.0,
                    last_epoch: last_epoch.map_or(-1, |epoch| epoch.0),
                    log_start: log.stored_start(),
                };
                Next::Fetch { position, has_unstored_start: position.log_start < log.log_start() }
            }
            Some(Request::AlterPartition { .. }) | None => Next::Flush(log.end_offset()),
        }
    }

    /// Returns the log end offset after the truncation that `answer` requires, if any. An
    /// interrupted bootstrap leaves an empty log at the log start offset.
    fn end_after(&self, answer: FetchAnswer) -> Option<i64> {
        let state = self.lock();
        let event = Event::Fetched(answer);
        let effects = step(&mut Replica::clone(&state.replica), &state.view(), &|_| false, event);
        effects.iter().find_map(|effect| match effect {
            Effect::Truncate(end) | Effect::Restart(end) => Some(end.0),
            Effect::Bootstrap { start, .. } => Some(start.0),
            _ => None,
        })
    }

    /// Applies the leader's response.
    pub(crate) fn take_answer(
        &self,
        answer: FetchAnswer,
        records: &[u8],
    ) -> Result<Taken, ErrorCode> {
        self.take_with(answer, records, None)
    }

    /// Applies [`Fetched::Tiered`], with the state at the end of its segment. Returns whether that
    /// has replaced the log, which an outdated response does not. Blocks.
    pub(crate) fn take_remote_state(
        &self,
        answer: FetchAnswer,
        remote: &RemoteState,
    ) -> Result<bool, ErrorCode> {
        self.take_with(answer, &[], Some(remote)).map(|taken| taken.is_new)
    }

    /// Applies a response so that the checkpoints never point beyond the end of the log.
    fn take_with(
        &self,
        answer: FetchAnswer,
        records: &[u8],
        remote: Option<&RemoteState>,
    ) -> Result<Taken, ErrorCode> {
        let end = match answer.outcome {
            // The usual response, which removes nothing.
            Fetched::Records { log_start, .. } if log_start < answer.offset => None,
            _ => self.end_after(answer),
        };
        let take = || self.apply_answer(answer, records, remote, now_ms());
        if let Some(end) = end {
            let committed = self.lock().high_watermark();
            if committed_cut(answer.outcome, Offset(end), Offset(committed)).is_some() {
                if without_blocking_others(|| self.corrects_epochs(end))? {
                    // The next fetch has the right epoch.
                    return Ok(Taken::default());
                }
                without_blocking_others(|| self.set_aside(end..committed))?;
            }
            self.log_removal(answer, end, committed);
            let lower = || {
                // A truncation ends lower if the offset is inside of a batch or a hole.
                let end = self.end_offset().map_or(end, |now| now.min(end));
                self.lower_checkpoints(end, committed > end)
            };
            // A restart may have failed for lack of the space that the old records still take.
            with_lowered(lower, take)
                .inspect_err(|_| without_blocking_others(|| self.remove_deleted()))
        } else if let Some(start) = start_of_batches(records).filter(|it| *it < answer.offset.0) {
            // The log start offset is inside of this batch. With a recovery point there, a recovery
            // would count the batch as flushed. And only the checkpoint will have that offset.
            if !without_blocking_others(|| store_starts(&self.directory, &[self])) {
                return Err(ErrorCode::KAFKA_STORAGE_ERROR);
            }
            with_lowered(|| self.lower_recovery_point(start), take)
        } else {
            take()
        }
    }

    /// Verifies the log from the record before `end` on. Returns whether that has changed its
    /// leader epochs, which a divergence at `end` was derived from. Blocks.
    fn corrects_epochs(&self, end: i64) -> Result<bool, ErrorCode> {
        let epochs = || self.with_log(|log, _| log.epoch_boundaries().to_vec());
        let before = epochs();
        self.verify_from(end - 1)?;
        Ok(epochs() != before)
    }

    /// Logs that a response makes the log end at `end`. `committed` is the high watermark.
    fn log_removal(&self, answer: FetchAnswer, end: i64, committed: i64) {
        let (topic, index) = (&self.topic, self.index);
        if let Fetched::PurgedRecords { purges, .. } = answer.outcome {
            if !self.is_empty() {
                tracing::info!(
                    "Copying {topic}-{index} again from its leader, which has removed tombstones \
                     or transaction markers up to offset {}. This replica ends at {}, and may \
                     have missed some",
                    purges.end.0,
                    answer.offset.0
                );
            }
        } else if let Fetched::Tiered { end: Offset(next), .. } = answer.outcome {
            tracing::info!(
                "{topic}-{index} ends at offset {}, which its leader has only in tiered storage. \
                 It continues at offset {next}",
                answer.offset.0
            );
        } else if end < committed {
            tracing::error!(
                "Truncating {topic}-{index} to offset {end}, although it was committed up to \
                 {committed}: its leader lacks these records. They are set aside in the files \
                 kraftig-cut-* of the partition's directory"
            );
        } else if end <= answer.offset.0 {
            tracing::info!(
                "Truncating {topic}-{index} to offset {end}, where it diverges from its leader"
            );
        } else if answer.offset.0 > 0 {
            warn_occasionally!(
                "{topic}-{index} has fallen behind the start of its leader's log. It starts again at offset {end}"
            );
        }
    }

    /// Applies the leader's response, except for steps that may take long.
    fn apply_answer(
        &self,
        answer: FetchAnswer,
        records: &[u8],
        remote: Option<&RemoteState>,
        now: i64,
    ) -> Result<Taken, ErrorCode> {
        let mut guard = self.lock();
        let state = &mut *guard;
        self.lazy_log(&mut state.log)?;
        // Tiering may have been turned off during the download.
        let remote = remote.filter(|_| state.config.tiering.is_some());
        if matches!(answer.outcome, Fetched::Tiered { .. }) && remote.is_none() {
            return Err(ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE);
        }
        let committed = state.replica.high_watermark();
        let mut taken = Taken { lag_bytes: lag_bytes(answer, records.len()), ..Taken::default() };
        let stepped = state.step_with_log(self, Event::Fetched(answer), |log, effect| {
            taken.is_new |= matches!(effect, Effect::Restart(_) | Effect::Bootstrap { .. });
            match (effect, remote) {
                (Effect::Append, _) => {
                    self.check_space(records.len())?;
                    taken.rolled = log.append_as_follower(records, now)?.rolled;
                    self.write_back(log, taken.lag_bytes.unwrap_or_default());
                }
                (Effect::StorePurged(purged), _) => log.store_purged(*purged)?,
                (Effect::Truncate(end), _) => {
                    if let Some(lost) = log.holes().loss_by_truncation(*end, committed) {
                        log.set_lost_end(Some(lost.and(log.condition().lost_end)))?;
                    }
                    log.truncate_to(end.0, now).map(drop)?;
                    let (topic, index, end) = (&self.topic, self.index, end.0);
                    tracing::debug!(name: "truncation", "Truncated {topic}-{index} to offset {end}");
                }
                (Effect::Restart(start), _) => log.restart_at(start.0, now)?,
                (Effect::Bootstrap { start, end }, Some(remote)) => {
                    log.bootstrap(start.0, end.0, remote, now)?;
                }
                (Effect::DeleteBefore(start), _) => taken.starts_at = Some(start.0),
                _ => {}
            }
            Ok(())
        });
        match stepped {
            Err(error) if taken.starts_at.is_none() => Err(error),
            stepped => Ok(Taken { failure: stepped.err(), ..taken }),
        }
    }
}

/// Estimates the size of the committed records after those of a response, which have `bytes`.
fn lag_bytes(answer: FetchAnswer, bytes: usize) -> Option<u64> {
    let (Fetched::Records { end, high_watermark, .. }
    | Fetched::PurgedRecords { end, high_watermark, .. }) = answer.outcome
    else {
        return None;
    };
    let between = |from: i64, to: i64| u64::try_from(to.saturating_sub(from)).unwrap_or_default();
    let (received, missing) = (between(answer.offset.0, end.0), between(end.0, high_watermark.0));
    if missing == 0 { Some(0) } else { missing.saturating_mul(bytes as u64).checked_div(received) }
}

/// Lowers checkpoints before a response is applied. Does so again afterwards, because housekeeping
/// may have written them in between.
fn with_lowered(
    lower: impl Fn() -> bool,
    take: impl FnOnce() -> Result<Taken, ErrorCode>,
) -> Result<Taken, ErrorCode> {
    without_blocking_others(|| {
        let taken = if lower() { take()? } else { return Err(ErrorCode::KAFKA_STORAGE_ERROR) };
        if lower() { Ok(taken) } else { Err(ErrorCode::KAFKA_STORAGE_ERROR) }
    })
}

/// The result of a fetch response.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Taken {
    /// Whether the log was restarted at another offset. Its old files then have to be
    /// [removed](Partition::remove_deleted).
    pub(crate) is_new: bool,
    /// The new log start offset for [`raise_start`](Partition::raise_start).
    pub(crate) starts_at: Option<i64>,
    /// The error of the append. The new log start offset still applies, and may free the disk.
    pub(crate) failure: Option<ErrorCode>,
    /// Whether a segment is complete.
    pub(crate) rolled: bool,
    /// About how many committed bytes the replica still lacks, if the response shows that.
    pub(crate) lag_bytes: Option<u64>,
}
