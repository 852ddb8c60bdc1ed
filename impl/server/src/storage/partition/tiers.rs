//! The replica's part of tiered storage: it executes the decisions of [`kraftig_spec::tiering`]
//! about its log. Nothing here waits for the store, but all functions may wait for the disk.
//!
//! A decision that needs a flush is made twice: once to learn what to flush without the lock, and
//! once under the lock of the change.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use kraftig_host::sync::lock;
use kraftig_log::Export;
use kraftig_mutable::mutable;
use kraftig_spec::tiering::{
    Catalog, Lineage, LocalSegment, Policy, RemoteSegment, Replacement, SegmentId, Sightings,
    Tiers, Upload, start_without_tiering,
};
use kraftig_spec::types::Offset;
use kraftig_wire::ErrorCode;

use super::{LazyLog, Partition, State};

/// The progress of a leader's uploads and deletions.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Backlog {
    /// Whether the catalog is loaded. Otherwise no local segment counts as uploaded.
    pub(crate) is_loaded: bool,
    /// The number of local segments that are due for an upload.
    pub(crate) segments: u64,
    /// Their size.
    pub(crate) bytes: u64,
    /// The number of finished segments in the store.
    pub(crate) remote_segments: u64,
    /// Their size.
    pub(crate) remote_bytes: u64,
    /// The number of remote segments whose deletion has started.
    pub(crate) deleting_segments: u64,
    /// The start and the end of the first offsets that are neither on the disk nor in the store.
    pub(crate) gap: Option<(i64, i64)>,
}

/// The owned form of [`Tiers`]. A decision that changes nothing can use it without the lock.
struct Snapshot {
    policy: Policy,
    catalog: Arc<Catalog>,
    epochs: Vec<(i32, i64)>,
    /// The offsets, without the epochs.
    log: Lineage<'static>,
    segments: Vec<LocalSegment>,
    high_watermark: Offset,
    last_stable_offset: Offset,
    now_ms: i64,
}

impl Snapshot {
    fn tiers(&self) -> Tiers<'_> {
        let Lineage { start, local_start, end, .. } = self.log;
        Tiers {
            policy: self.policy,
            catalog: &self.catalog,
            log: Lineage { epochs: &self.epochs, start, local_start, end },
            segments: &self.segments,
            high_watermark: self.high_watermark,
            last_stable_offset: self.last_stable_offset,
            now_ms: self.now_ms,
        }
    }
}

#[mutable]
impl Partition {
    /// Applies local retention. If it `reviews`, it also passes all remote segments to raise the
    /// log start offset, and rolls an expired active segment. Returns whether the log start offset
    /// has to be stored in the checkpoint.
    pub(crate) fn tend_tiers(&self, now: i64, reviews: bool, sightings: &Sightings) -> bool {
        if !self.complete_epochs() {
            return false;
        }
        if reviews {
            self.follow_deletions(now);
            self.apply_retention(now);
        }
        self.apply_local_retention(now, reviews, sightings);
        self.has_unstored_start()
    }

    /// Stores the leader epochs of the remote segments, where the log lacks them or has wrong ones.
    /// Returns whether the other decisions may follow.
    pub(super) fn complete_epochs(&self) -> bool {
        let mut state = self.lock();
        let log = state.log.as_ref().and_then(LazyLog::lineage);
        let (Some(catalog), Some(log)) = (self.catalog(&state), log) else { return false };
        if catalog.contradicts(log) {
            // The epoch at the local start may be wrong too, which only its batches show.
            let local_start = log.local_start.0;
            drop(state);
            if self.verify_or_request(local_start, false) != Ok(true) {
                return false;
            }
            state = self.lock();
        }
        self.store_completed_epochs(&mut state)
    }

    fn store_completed_epochs(&self, state: &mut State) -> bool {
        let log = state.log.as_ref().and_then(LazyLog::lineage);
        let (Some(catalog), Some(log)) = (self.catalog(state), log) else { return false };
        let Some(epochs) = catalog.completed_epochs(log) else { return true };
        let corrects = catalog.contradicts(log)
            && !catalog.contradicts(Lineage { epochs: epochs.entries(), ..log });
        if let Some(traced) = &mut state.traced {
            traced.completed_epochs(&epochs);
        }
        let is_stored = state.change_log(self, |log| log.set_epochs(epochs)).is_ok();
        if is_stored && corrects {
            tracing::warn!(
                "The leader epochs of {}-{} did not match its remote segments, and were rebuilt",
                self.topic,
                self.index
            );
            self.cluster.damages.counters.rebuilt_files.fetch_add(1, Ordering::Relaxed);
        }
        // A reader may wait for the remote segments that the epochs select.
        self.wake();
        is_stored
    }

    /// Raises the log start offset past the records that were deleted in the store.
    fn follow_deletions(&self, now: i64) {
        let mut guard = self.lock();
        let state = &mut *guard;
        let log = state.log.as_ref().and_then(LazyLog::lineage);
        let (Some(catalog), Some(log)) = (self.catalog(state), log) else { return };
        let Some(start) = catalog.start_after_deletions(log) else { return };
        if let Some(traced) = &mut state.traced {
            traced.start_after_deletions(start);
        }
        if state.change_log(self, |log| log.raise_start(start.0, now)).is_ok() {
            drop(guard);
            self.store_raised_start("its earlier records are deleted in the store", start, now);
        }
    }

    /// Applies `retention.*` to both tiers of a leader.
    fn apply_retention(&self, now: i64) {
        let Some(before) = self.leader_snapshot(&mut self.lock(), now) else { return };
        let Some(due) = before.tiers().retention_start() else { return };
        if due == before.log.end {
            // Only a complete segment can be deleted. After a failure, the others are.
            let _ = self.lock().change_log(self, |log| log.roll_active(now));
        }
        // After a failure the directory is offline, or it is full and the deletion frees space.
        let _ = self.flush_up_to(due, now);
        let mut state = self.lock();
        let Some(snapshot) = self.leader_snapshot(&mut state, now) else { return };
        let tiers = snapshot.tiers();
        let Some(start) = tiers.retention_start() else { return };
        if let Some(traced) = &mut state.traced {
            traced.remote_retention(&tiers, start);
        }
        if state.change_log(self, |log| log.raise_start(start.0, now)).is_ok() {
            drop(state);
            self.store_raised_start("its earlier records have expired", start, now);
        }
    }

    /// Returns the copies that local retention waits for.
    pub(crate) fn copies_to_confirm(
        &self,
        now: i64,
        sightings: &Sightings,
    ) -> Vec<Arc<RemoteSegment>> {
        let snapshot = self.local_snapshot(&mut self.lock(), now);
        snapshot.map_or_default(|it| it.tiers().copies_to_confirm(sightings))
    }

    /// Applies `local.retention.*`. Each roll adds a segment to the store, however small, so the
    /// caller limits how often it `may_roll`.
    fn apply_local_retention(&self, now: i64, may_roll: bool, sightings: &Sightings) {
        let Some(before) = self.local_snapshot(&mut self.lock(), now) else { return };
        let due = before.tiers().local_expiry_after(sightings);
        match due.local_start {
            // After a failure the directory is offline, or it is full and the deletion frees space.
            Some(local_start) => {
                let _ = self.flush_up_to(local_start, now);
            }
            None if due.rolls && may_roll => {}
            None => return,
        }
        let mut state = self.lock();
        let Some(snapshot) = self.local_snapshot(&mut state, now) else { return };
        let tiers = snapshot.tiers();
        let expiry = tiers.local_expiry_after(sightings);
        let rolls = expiry.rolls && may_roll;
        let may_apply =
            if expiry.local_start.is_some() { self.trusts_snapshots(&mut state) } else { rolls };
        if !may_apply {
            return;
        }
        if let Some(traced) = &mut state.traced {
            traced.local_expiry(&tiers, sightings, expiry);
        }
        if let Some(Offset(start)) = expiry.local_start
            && state.change_log(self, |log| log.raise_local_start(start, now)).is_ok()
        {
            tracing::debug!("{}-{}: the local log starts at {start}", self.topic, self.index);
        }
        let has_rolled = rolls && state.change_log(self, |log| log.roll_active(now)).is_ok();
        drop(state);
        // Errors have been logged, and `clean` repeats the deletion.
        let _ = self.delete_before_start(now);
        if has_rolled {
            let _ = self.flush(now);
        }
    }

    /// Gives up the remote records if the topic is not tiered (KIP-950). A replica receives no
    /// metadata from before the registration of this process, so its configuration is not outdated.
    pub(in crate::storage) fn drop_remote_part(&self, now: i64) {
        let mut guard = self.lock();
        let state = &mut *guard;
        let log = state.log.as_ref().and_then(LazyLog::lineage);
        let Some(log) = log.filter(|_| state.config.tiering.is_none()) else { return };
        let start = start_without_tiering(log);
        if start <= log.start || self.directory.is_offline() {
            return;
        }
        if let Some(traced) = &mut state.traced {
            traced.untiered(start);
        }
        if state.change_log(self, |log| log.raise_start(start.0, now)).is_ok() {
            drop(guard);
            self.store_raised_start("its topic is not tiered", start, now);
        }
    }

    /// Whether this replica leads, and has a segment to upload. Unlike
    /// [`backlog`](Self::backlog), this does not pass all remote segments.
    pub(crate) fn has_due_upload(&self, now: i64) -> bool {
        let snapshot = self.leader_snapshot(&mut self.lock(), now);
        snapshot.is_some_and(|snapshot| snapshot.tiers().next_upload().is_some())
    }

    /// Returns the next upload of a leader, and the opened files of its segment.
    pub(crate) fn begin_upload(&self, now: i64) -> Result<Option<(Upload, Export)>, ErrorCode> {
        if !self.complete_epochs() {
            return Ok(None);
        }
        let Some(before) = self.leader_snapshot(&mut self.lock(), now) else { return Ok(None) };
        let Some(due) = before.tiers().next_upload() else { return Ok(None) };
        self.prepare_export(&due, now)?;
        let state = &mut *self.lock();
        let snapshot = self.snapshot_for_export(state, now).filter(|_| state.replica.is_leader());
        let Some(tiers) = snapshot.as_ref().map(Snapshot::tiers) else { return Ok(None) };
        let Some(upload) = tiers.next_upload() else { return Ok(None) };
        let Some(export) = self.export(state, &upload)? else { return Ok(None) };
        if let Some(traced) = &mut state.traced {
            traced.upload(&tiers, &upload);
        }
        Ok(Some((upload, export)))
    }

    /// Returns the next step to replace the `missing` copies.
    pub(crate) fn due_replacement(&self, now: i64, missing: &[SegmentId]) -> Option<Replacement> {
        if missing.is_empty() {
            return None;
        }
        let snapshot = self.snapshot(&mut self.lock(), now)?;
        snapshot.tiers().next_replacement(missing)
    }

    /// Takes that step. Returns an upload, the opened files of its segment, and its generation.
    pub(crate) fn begin_replacement(
        &self,
        now: i64,
        missing: &[SegmentId],
    ) -> Result<Option<(Upload, Export, u32)>, ErrorCode> {
        match self.due_replacement(now, missing).filter(|_| self.complete_epochs()) {
            Some(Replacement::Upload { upload, .. }) => self.prepare_export(&upload, now)?,
            Some(Replacement::Roll) => {}
            None => return Ok(None),
        }
        let state = &mut *self.lock();
        let snapshot = self.snapshot_for_export(state, now);
        let Some(tiers) = snapshot.as_ref().map(Snapshot::tiers) else { return Ok(None) };
        let Some(replacement) = tiers.next_replacement(missing) else { return Ok(None) };
        if let Some(traced) = &mut state.traced {
            traced.replacement(&tiers, missing, replacement.clone());
        }
        let Replacement::Upload { upload, generation } = replacement else {
            return state.change_log(self, |log| log.roll_active(now)).map(|()| None);
        };
        Ok(self.export(state, &upload)?.map(|export| (upload, export, generation)))
    }

    /// Flushes and verifies a segment without the lock. The verification may find a hole, or
    /// correct the epochs or the timestamp, so the caller decides again.
    fn prepare_export(&self, upload: &Upload, now: i64) -> Result<(), ErrorCode> {
        self.flush_up_to(upload.segment.end, now)?;
        self.verify_while(&|log| log.unverified_for_export(upload.segment.base.0))?;
        Ok(())
    }

    /// Returns `None` unless the leader epochs and the producers may be uploaded.
    fn snapshot_for_export(&self, state: &mut State, now: i64) -> Option<Snapshot> {
        let is_ready = self.store_completed_epochs(state) && self.trusts_snapshots(state);
        if is_ready { self.snapshot(state, now) } else { None }
    }

    fn export(&self, state: &mut State, upload: &Upload) -> Result<Option<Export>, ErrorCode> {
        self.log(&mut state.log)?.export(upload).map_err(|error| self.failed(error))
    }

    /// Returns the first record that a bootstrap would remove although the store may lack it.
    pub(crate) fn first_unsaved(
        &self,
        sightings: &Sightings,
        leaders_start: Offset,
    ) -> Result<Option<Offset>, ErrorCode> {
        let state = &mut *self.lock();
        let log = state.log.as_ref().and_then(LazyLog::lineage);
        let Some(log) = log.filter(|it| it.local_start < it.end) else { return Ok(None) };
        let catalog = self.catalog(state).ok_or(ErrorCode::REPLICA_NOT_AVAILABLE)?;
        let first = sightings.first_unsaved(&catalog, log, leaders_start);
        if let Some(traced) = &mut state.traced {
            traced.unsaved(sightings, leaders_start, first);
        }
        Ok(first)
    }

    /// Returns the remote segments whose deletion a leader starts. The `sightings` are those of the
    /// replaced copies and their replacements.
    pub(crate) fn unneeded(&self, sightings: &Sightings) -> Vec<Arc<RemoteSegment>> {
        let epoch = self.leadership().epoch;
        let Some(low_watermark) = self.low_watermark().ok().filter(|_| self.complete_epochs())
        else {
            return Vec::new();
        };
        let state = &mut *self.lock();
        // After an unclean election, the low watermark of an earlier epoch means other records.
        let still_leads = state.replica.is_leader() && state.epoch() == epoch;
        let log = state.log.as_ref().and_then(LazyLog::lineage).filter(|_| still_leads);
        let (Some(catalog), Some(log)) = (self.catalog(state), log) else { return Vec::new() };
        let (leader_epoch, low_watermark) =
            (state.replica.known().leader_epoch, Offset(low_watermark));
        let mut segments = catalog.unneeded(log, leader_epoch, low_watermark);
        if let Some(traced) = state.traced.as_mut().filter(|_| !segments.is_empty()) {
            traced.unneeded(low_watermark, &segments);
        }
        let replaced = catalog.replaced(log, low_watermark, sightings);
        if let Some(traced) = state.traced.as_mut().filter(|_| !replaced.is_empty()) {
            traced.replaced(low_watermark, sightings, &replaced);
        }
        segments.extend(replaced);
        segments
    }

    /// Returns the backlog, if this replica leads a partition of a tiered topic.
    pub(crate) fn backlog(&self, now: i64) -> Option<Backlog> {
        let mut state = self.lock();
        if state.config.tiering.is_none() || !state.replica.is_leader() {
            return None;
        }
        let catalog = self.cluster.catalogs.get(self.key());
        let mut backlog = Backlog { is_loaded: catalog.is_some(), ..Backlog::default() };
        let catalog = catalog.unwrap_or_default();
        let snapshot = self.snapshot_with(&mut state, catalog.clone(), now);
        drop(state);
        for segment in catalog.segments().filter(|segment| segment.is_finished()) {
            backlog.remote_segments += 1;
            backlog.remote_bytes = backlog.remote_bytes.saturating_add(segment.size);
        }
        backlog.deleting_segments = catalog.being_deleted().count() as u64;
        let Some(tiers) = snapshot.as_ref().map(Snapshot::tiers) else { return Some(backlog) };
        for segment in tiers.backlog() {
            backlog.segments += 1;
            backlog.bytes += segment.size;
        }
        if backlog.is_loaded {
            // The next review skips what was deleted on purpose.
            let start = catalog.start_after_deletions(tiers.log).unwrap_or(tiers.log.start);
            let gap = catalog.pieces(tiers.log, start).find(|piece| piece.segment.is_none());
            backlog.gap = gap.map(|gap| (gap.offsets.start.0, gap.offsets.end.0));
        }
        Some(backlog)
    }

    /// Calls `read` under the lock, if the replica is tiered and its catalog is loaded.
    pub(crate) fn with_catalog<T>(
        &self,
        read: impl FnOnce(&Catalog, Lineage<'_>) -> T,
    ) -> Option<T> {
        let state = self.lock();
        let log = state.log.as_ref().and_then(LazyLog::lineage)?;
        self.catalog(&state).map(|catalog| read(&catalog, log))
    }

    /// Adds the replica to the tiered ones of the node, or removes it.
    pub(in crate::storage) fn register_as_tiered(&self, is_tiered: bool) {
        let mut tiered = lock(&self.cluster.tiered);
        if is_tiered {
            tiered.insert(self.key());
        } else {
            tiered.remove(&self.key());
        }
    }

    /// Returns the catalog of a tiered replica that is online. A catalog from before the lock could
    /// lack segments that the log already relies on.
    pub(super) fn catalog(&self, state: &State) -> Option<Arc<Catalog>> {
        let is_usable = state.config.tiering.is_some() && !self.directory.is_offline();
        is_usable.then(|| self.cluster.catalogs.get(self.key())).flatten()
    }

    fn leader_snapshot(&self, state: &mut State, now: i64) -> Option<Snapshot> {
        if state.replica.is_leader() { self.snapshot(state, now) } else { None }
    }

    /// Returns the snapshot for local retention. A timestamp in the future would keep its segment
    /// and all later ones on the disk, so the time of its last write counts instead (KAFKA-20609).
    fn local_snapshot(&self, state: &mut State, now: i64) -> Option<Snapshot> {
        let mut snapshot = self.snapshot(state, now)?;
        let (log, copies) = (self.built_log(&mut state.log)?, snapshot.policy.copies);
        for segment in snapshot.segments.iter_mut().filter(|it| copies && it.newest_ms > now) {
            segment.newest_ms = log.modified_ms(segment.base.0).unwrap_or(segment.newest_ms);
        }
        Some(snapshot)
    }

    fn snapshot(&self, state: &mut State, now: i64) -> Option<Snapshot> {
        let catalog = self.catalog(state)?;
        self.snapshot_with(state, catalog, now)
    }

    fn snapshot_with(
        &self,
        state: &mut State,
        catalog: Arc<Catalog>,
        now: i64,
    ) -> Option<Snapshot> {
        let (policy, high_watermark) = (state.config.tiering?, state.replica.high_watermark());
        let log = self.built_log(&mut state.log)?;
        let retentions = [policy.retention.ms, policy.local_retention.ms];
        let limit_ms = retentions.into_iter().filter(|ms| *ms >= 0).min();
        let expires_before_ms = limit_ms.map_or(i64::MIN, |ms| now.saturating_sub(ms));
        let segments = log.local_segments(expires_before_ms).map_err(|e| self.failed(e)).ok()?;
        let last_stable_offset = Offset(log.last_stable_offset(high_watermark.0));
        let Lineage { epochs, start, local_start, end } = log.lineage();
        Some(Snapshot {
            policy,
            catalog,
            epochs: epochs.to_vec(),
            log: Lineage { epochs: &[], start, local_start, end },
            segments,
            high_watermark,
            last_stable_offset,
            now_ms: now,
        })
    }

    /// Writes a raised log start offset to the manifest, and deletes the segments before it.
    fn store_raised_start(&self, reason: &str, Offset(start): Offset, now: i64) {
        tracing::info!("{}-{} starts at offset {start}: {reason}", self.topic, self.index);
        // An error has been logged, and `clean` tries again.
        let _ = self.delete_before_start(now);
    }

    /// Flushes without the lock, unless the records below `end` are flushed.
    fn flush_up_to(&self, end: Offset, now: i64) -> Result<(), ErrorCode> {
        if self.is_flushed(end.0) { Ok(()) } else { self.flush(now) }
    }
}
