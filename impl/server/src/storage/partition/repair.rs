//! The partition's part of a repair, as the damaged replica and as the donor. All functions block.

use std::ops::Range;

use bytes::Bytes;
use kraftig_log::{CutCopy, LogError, Patch, Patched, valid_prefix};
use kraftig_mutable::mutable;
use kraftig_spec::cleanup::Purged;
use kraftig_spec::controller::Image;
use kraftig_spec::partition::{Effect, Event};
use kraftig_spec::repair::round::{self, Round, Situation};
use kraftig_spec::repair::trace::{Line, RoundStep};
use kraftig_spec::repair::{Holes, LostEnd, Remedy};
use kraftig_spec::types::{Epoch, NodeId, Offset};
use kraftig_wire::ErrorCode;

use super::{LazyLog, Partition, State};
use crate::storage::directories::Brake;
use crate::storage::now_ms;
use crate::storage::shared::Cluster;
use crate::warnings::warn_occasionally;

/// Minimum rate in bytes per second at which a patch reads segments. A shutdown cannot interrupt
/// the pause after a read.
const MIN_DISK_RATE: u32 = 1 << 20;

/// Batches with valid checksums, and the state of their log.
#[derive(Debug)]
pub(crate) struct Donated {
    pub(crate) batches: Bytes,
    pub(crate) log_start: i64,
    pub(crate) high_watermark: i64,
    /// See [`Purged::end_in`].
    pub(crate) purged_end: i64,
}

#[mutable]
impl Partition {
    /// Reads batches from `offset` on for the repair of another replica, in any role. They may be
    /// above the high watermark, which is too low after a crash until a leader serves. The receiver
    /// decides how far it [trusts](kraftig_spec::repair::Trust) them.
    pub(crate) fn donate(&self, offset: i64, max_bytes: usize) -> Result<Donated, ErrorCode> {
        let mut guard = self.lock();
        while self.log(&mut guard.log)?.unverified_for(offset, false).is_some() {
            drop(guard);
            self.verify_for(offset)?;
            guard = self.lock();
        }
        // Under the same lock as the records, so that no purge comes between the two.
        let (high_watermark, purged_end) =
            (guard.high_watermark(), Purged::end_in(&guard.view()).0);
        let log = self.log(&mut guard.log)?;
        let (log_start, read) =
            (log.log_start(), log.read(offset, max_bytes, true, log.end_offset()));
        drop(guard);
        let donated = |batches| Ok(Donated { batches, log_start, high_watermark, purged_end });
        let bytes = match read {
            Ok(None) => return donated(Bytes::new()),
            Ok(Some(slice)) => slice.read().unwrap_or_default(),
            Err(LogError::OutOfRange { .. }) => return Err(ErrorCode::OFFSET_OUT_OF_RANGE),
            Err(LogError::Hole { .. }) => return Err(ErrorCode::KAFKA_STORAGE_ERROR),
            Err(_) => Bytes::new(),
        };
        let len = valid_prefix(&bytes).len();
        if len > 0 {
            return donated(bytes.slice(..len));
        }
        // The segment may have been damaged since its verification.
        self.with_log(|log, _| log.suspect(offset));
        self.verify_for(offset)?;
        Err(ErrorCode::KAFKA_STORAGE_ERROR)
    }

    /// Runs a step of a round of repairs. The roles are the replica's: `image` may be older.
    pub(crate) fn step_round(
        &self,
        round: &mut Round,
        image: &Image,
        event: round::Event,
    ) -> round::Effect {
        let state = &mut *self.lock();
        let (known, can_resign) = (state.replica.known(), image.has_directory_assignment());
        let mut unfenced = known.replicas.clone();
        unfenced.retain(|id| image.brokers.get(id).is_some_and(|broker| !broker.fenced));
        let tiered_end = match state.log.as_ref().and_then(LazyLog::lineage) {
            Some(log) if state.config.tiering.is_some() => {
                self.cluster.catalogs.get(self.key()).map(|catalog| catalog.tiered_end(log))
            }
            _ => Some(Offset::ZERO),
        };
        let (log, none) = (self.built_log(&mut state.log), Holes::NONE);
        let Cluster { node_id: id, skips_missing, .. } = *self.cluster;
        let holes = log.as_ref().map_or(&none, |log| log.holes());
        let situation = Situation {
            id,
            holes,
            known,
            unfenced: &unfenced,
            can_resign,
            skips_missing,
            tiered_end,
        };
        let effect = round::step(round, &situation, event.clone());
        if let Some(traced) = state.traced.as_mut().filter(|_| log.is_some()) {
            let step = RoundStep { unfenced, can_resign, skips_missing, tiered_end, event, effect };
            traced.write_repair(Line::Round(step));
        }
        effect
    }

    /// Begins to fill the part of `hole` in its first segment. `None` if that is no hole any more.
    pub(crate) fn begin_patch(&self, hole: Range<i64>) -> Result<Option<Patch>, ErrorCode> {
        self.log(&mut self.lock().log)?.patch(hole).map_err(|error| self.failed(error))
    }

    /// Logs an error of a [`Patch`]. It says nothing about the log directory: a patch runs without
    /// the lock, so the log may have been deleted, and it writes only files of its own.
    pub(crate) fn patch_failed(&self, error: &LogError) -> ErrorCode {
        let (topic, index) = (&self.topic, self.index);
        warn_occasionally!("Cannot repair a segment of {topic}-{index}: {error}");
        ErrorCode::KAFKA_STORAGE_ERROR
    }

    /// Returns what limits the reads of a patch.
    fn pace(&self, bytes_per_second: u64) -> impl FnMut(usize) {
        let rate = u32::try_from(bytes_per_second).unwrap_or(u32::MAX).max(MIN_DISK_RATE);
        let brake = Brake::new(rate.into());
        move |bytes: usize| {
            if !self.cluster.verifier.is_closed() {
                brake.slow_down(bytes);
            }
        }
    }

    /// Closes the holes whose files are intact again.
    pub(crate) fn reread(&self, bytes_per_second: u64) -> Result<(), ErrorCode> {
        let (mut from, mut pace) = (0, self.pace(bytes_per_second));
        while let Some(patch) = self.begin_patch(from..i64::MAX)? {
            from = patch.offsets().end;
            let patched = patch.reread(self.config().compacted, &mut pace);
            let Some(patched) = patched.map_err(|error| self.patch_failed(&error))? else {
                continue;
            };
            from = patched.offsets().end;
            for hole in self.apply_patch(patched, Some(self.cluster.node_id), now_ms())?.ranges() {
                self.cluster.damages.note_intact(self.key(), hole);
                let (topic, index) = (&self.topic, self.index);
                let (first, last) = (hole.start.0, hole.end.0 - 1);
                tracing::info!("Offsets {first} to {last} of {topic}-{index} are intact again");
            }
        }
        Ok(())
    }

    /// Puts the donor's batches into the log, and returns the offsets that they fill. Otherwise
    /// returns another remedy than [`Remedy::Splice`].
    pub(crate) fn splice(
        &self,
        mut patch: Patch,
        donor: NodeId,
        donors_purged_end: Option<i64>,
        bytes_per_second: u64,
    ) -> Result<Result<Range<i64>, Remedy>, ErrorCode> {
        patch.set_other_leader(self.lock().replica.has_other_leader());
        let mut pace = self.pace(bytes_per_second);
        let finished = patch.finish_paced(self.config().compacted, donors_purged_end, &mut pace);
        match finished.map_err(|error| self.patch_failed(&error))? {
            Ok(patched) => {
                let offsets = patched.offsets();
                self.apply_patch(patched, Some(donor), now_ms()).map(|_| Ok(offsets))
            }
            Err(remedy) => Ok(Err(remedy)),
        }
    }

    /// Turns the part of `hole` in its first segment into a gap. Returns that part. The damaged
    /// bytes are set aside under the time `now`.
    pub(crate) fn give_up_hole(&self, hole: Range<i64>, now: i64) -> Result<Range<i64>, ErrorCode> {
        let patch = self.begin_patch(hole)?.ok_or(ErrorCode::INVALID_REQUEST)?;
        let patched = patch.give_up().map_err(|error| self.patch_failed(&error))?;
        let offsets = patched.offsets();
        self.apply_patch(patched, None, now).map(|_| offsets)
    }

    /// Turns the holes whose records are missing into gaps, and adds them to `given_up`.
    pub(crate) fn give_up_missing(&self, given_up: &mut Holes) -> Result<(), ErrorCode> {
        let (mut from, now, is_compacted) = (0, now_ms(), self.config().compacted);
        while let Some(patch) = self.begin_patch(from..i64::MAX)? {
            from = patch.offsets().end;
            let patched = patch.give_up_missing(is_compacted);
            if let Some(patched) = patched.map_err(|error| self.patch_failed(&error))? {
                for hole in self.apply_patch(patched, None, now)?.ranges() {
                    given_up.insert(hole.clone());
                }
            }
        }
        Ok(())
    }

    /// Returns the offsets that it has removed from holes. Fails with `OPERATION_NOT_ATTEMPTED` if
    /// the segment has changed since the patch began.
    fn apply_patch(
        &self,
        patched: Patched,
        donor: Option<NodeId>,
        now: i64,
    ) -> Result<Holes, ErrorCode> {
        // While the recovery point is inside of the segment, a start would take a gap at its end
        // for a new hole.
        if self.with_log(|log, _| log.has_unflushed_segments()) == Some(true) {
            self.flush(now)?;
        }
        // A record that returns to the compacted part would outlive its tombstone. Giving records
        // up has to work on a full disk too.
        let is_lowered = patched.changed_from().is_none_or(|it| self.lower_compacted_offset(it));
        if !is_lowered && donor.is_some() {
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        let offsets = patched.offsets();
        let removed = self.lock().change_traced_log(self, |log, traced| {
            let mut removed = log.holes().clone();
            removed.remove(&(Offset(i64::MIN)..Offset(offsets.start)));
            removed.remove(&(Offset(offsets.end)..Offset(i64::MAX)));
            let is_applied = log.apply_patch(patched, now)?;
            if let Some(traced) = traced.filter(|_| is_applied) {
                traced.patched(offsets.clone(), donor);
            }
            Ok(is_applied.then_some(removed))
        });
        // The repaired segment is not in the manifest yet.
        self.request_listing();
        let removed = removed?.ok_or(ErrorCode::OPERATION_NOT_ATTEMPTED)?;
        if donor.is_none() {
            for hole in removed.ranges() {
                self.cluster.damages.note_given_up(self.key(), hole.start.0..hole.end.0);
            }
        }
        // The manifest lists only verified segments. After an error, the first read repeats this.
        let _ = self.verify_for(offsets.start);
        Ok(removed)
    }

    /// Lets the replica lead without these committed offsets, if they are what it lacks.
    pub(crate) fn give_up_lost_end(&self, offsets: &Range<i64>) -> Result<(), ErrorCode> {
        let mut state = self.lock();
        let log = self.log(&mut state.log)?;
        let lost = log.condition().lost_end.map(|lost| log.end_offset()..lost.committed.0);
        if offsets.is_empty() || lost.as_ref() != Some(offsets) {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        state.change_traced_log(self, |log, traced| {
            log.set_lost_end(None)?;
            if let Some(traced) = traced {
                traced.patched(offsets.clone(), None);
            }
            self.cluster.damages.note_given_up(self.key(), offsets.clone());
            Ok(())
        })
    }

    /// Sets all records aside, and starts an empty log at the leader's log start offset. Fails
    /// unless the replica follows in this leader epoch, outside the ISR.
    pub(crate) fn copy_again(&self, epoch: Epoch, start: i64) -> Result<(), ErrorCode> {
        let lower = || {
            self.lower_checkpoints(start, true).then_some(()).ok_or(ErrorCode::KAFKA_STORAGE_ERROR)
        };
        self.lock().check_may_copy(epoch)?;
        let now = now_ms();
        let copy = self.copy_cut(0, now)?;
        self.lock().check_may_copy(epoch)?;
        lower()?;
        self.restart_to_copy(epoch, start, copy, now)?;
        self.remove_deleted();
        // Housekeeping may have written the checkpoints in between.
        lower()
    }

    fn restart_to_copy(
        &self,
        epoch: Epoch,
        start: i64,
        copy: CutCopy,
        now: i64,
    ) -> Result<(), ErrorCode> {
        let mut guard = self.lock();
        let state = &mut *guard;
        state.check_may_copy(epoch)?;
        let committed = state.replica.high_watermark();
        let earlier = state.change_traced_log(self, |log, traced| {
            log.keep_cut(copy, now)?;
            if let Some(traced) = traced {
                traced.set_aside(log.local_start()..log.end_offset());
            }
            Ok(log.condition().lost_end)
        })?;
        // A request of the leader to add this replica to the ISR may still be under way.
        state.store_lost_end(self, Some(LostEnd { committed }.and(earlier)))?;
        self.announce_lost_end(state);
        state.step_with_log(self, Event::CopyAgain(Offset(start)), |log, effect| {
            let Effect::Restart(Offset(start)) = *effect else { return Ok(()) };
            tracing::warn!(
                "Copying {}-{} again from its leader. Its damaged records cannot be replaced one \
                 by one, because the replicas were compacted differently",
                self.topic,
                self.index
            );
            log.restart_at(start, now)
        })?;
        // The fetcher has to request the new end of the log.
        self.cluster.to_follow.add(self.key());
        Ok(())
    }
}

impl State {
    fn check_may_copy(&self, epoch: Epoch) -> Result<(), ErrorCode> {
        self.replica.may_copy_again(epoch).then_some(()).ok_or(ErrorCode::OPERATION_NOT_ATTEMPTED)
    }
}
