//! Writes traces of the steps and requests of replicas (see [`kraftig_spec::partition::trace`]).

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;

use kraftig_log::Log;
use kraftig_spec::cleanup::{Purged, Retention};
use kraftig_spec::controller::Topic;
use kraftig_spec::partition::trace::{
    Loaded, LogSummary, Opened, Step, StoredSegment, TraceRecord,
};
use kraftig_spec::partition::{Effect, Epochs, Event, Log as _, Replica};
use kraftig_spec::repair::trace::{Damage, Decision, Line as RepairLine};
use kraftig_spec::repair::{Containment, Situation, Verdict};
use kraftig_spec::tiering::trace::{Inputs, Line as TieringLine};
use kraftig_spec::tiering::{
    LocalExpiry, RemoteSegment, Replacement, SegmentId, Sightings, Tiers, Upload,
};
use kraftig_spec::trace::settings;
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset};

use super::observe::{Replaced, UsedSettings, read_back, used_settings};
use super::{GuardedLog, LazyLog, View};
use crate::storage::shared::{TopicConfig, Tracer};

/// A replica whose steps are traced.
#[derive(Debug)]
pub(super) struct Traced {
    tracer: Arc<Tracer>,
    replica: u64,
    /// The state of the log at the last call of `compare`, with its epochs.
    log: Option<LogSummary>,
    epochs: Vec<(i32, i64)>,
    /// Its local start, if that is above its log start offset.
    local_start: Option<Offset>,
    /// The change of the log that is not written yet.
    change: Option<TraceRecord>,
    /// The number of truncations of the log and its end, as far as its batches are traced.
    batches: Option<(u64, i64)>,
    flush_messages: i64,
    retention: Option<Retention>,
    purged: Purged,
    settings: Option<UsedSettings>,
    damage: Damage,
    /// Whether a repair may have changed the producers since they were traced.
    is_repaired: bool,
}

impl Traced {
    /// Starts the trace of a replica, and assigns its number.
    pub(super) fn open(
        tracer: &Arc<Tracer>,
        (topic, partition): (&Topic, i32),
        directory: DirectoryId,
        log: Option<&mut LazyLog>,
        replica: &Replica,
        compacted: bool,
    ) -> Box<Self> {
        let number = tracer.next_replica();
        let mut new = Self {
            tracer: tracer.clone(),
            replica: number,
            log: None,
            epochs: Vec::new(),
            local_start: None,
            change: None,
            batches: None,
            flush_messages: i64::MAX,
            retention: None,
            purged: Purged::NOTHING,
            settings: None,
            damage: Damage::default(),
            is_repaired: false,
        };
        new.look_at_damage(log.as_deref());
        new.compare(&View::new(log.as_deref(), replica), compacted);
        let summary = match new.change.take() {
            Some(TraceRecord::Log { log, .. }) => log,
            _ => None,
        };
        tracer.write([TraceRecord::Opened(Opened {
            replica: number,
            topic: topic.name.to_string(),
            topic_id: topic.id,
            partition,
            directory,
            high_watermark: replica.high_watermark(),
            log: summary,
        })]);
        new.look_at(log, replica, compacted, false);
        Box::new(new)
    }

    /// Traces how the log has changed since the last call. The last line may be stored for the next
    /// `write` or `step`. `has_failed` says that the change was ended by a disk error.
    pub(super) fn look_at(
        &mut self,
        mut log: Option<&mut LazyLog>,
        replica: &Replica,
        compacted: bool,
        has_failed: bool,
    ) {
        let messages = log.as_ref().map_or(self.flush_messages, |log| log.config().flush_messages);
        if std::mem::replace(&mut self.flush_messages, messages) != messages {
            self.tracer.write([TraceRecord::FlushMessages { replica: self.replica, messages }]);
        }
        if let Some(log) = &log {
            let (ms, bytes) = (log.config().retention_ms, log.config().retention_bytes);
            let retention = Some(Retention { ms, bytes });
            if std::mem::replace(&mut self.retention, retention) != retention {
                self.tracer.write([TraceRecord::Retention { replica: self.replica, ms, bytes }]);
            }
            let purged = log.purged();
            if std::mem::replace(&mut self.purged, purged) != purged {
                self.tracer.write([TraceRecord::Purged { replica: self.replica, purged }]);
            }
        }
        self.look_at_damage(log.as_deref());
        let has_grown = log.as_deref_mut().is_some_and(|log| self.trace_batches(log, replica));
        self.compare(&View::new(log.as_deref(), replica), compacted);
        if let Some(log) = log.filter(|_| !has_grown || self.is_repaired) {
            self.write();
            self.trace_producers(log, has_failed);
        }
    }

    /// Traces the settings of the replica and of its log, if they have changed.
    pub(super) fn look_at_settings(&mut self, config: &TopicConfig, log: Option<&LazyLog>) {
        let Some(used) = log.map(|log| used_settings(config, log.config())) else { return };
        if self.settings.replace(used) != Some(used) {
            let values = used.map(|(key, value)| (key.to_owned(), value)).into();
            let line = settings::Line::Replica { replica: self.replica, values };
            self.tracer.trace.write_settings(|| line);
        }
    }

    /// Traces the values of those keys of the broker that apply to each replica.
    pub(super) fn uses_broker_settings(&self, used: &[(&str, i64)]) {
        let values = used.iter().map(|(key, value)| ((*key).to_owned(), *value)).collect();
        let line = settings::Line::Replica { replica: self.replica, values };
        self.tracer.trace.write_settings(|| line);
    }

    /// Traces the segments of the log if retention may remove any at the time `now`.
    pub(super) fn look_at_segments(&self, log: &Log, high_watermark: Offset, now: i64) {
        let Some(retention) = self.retention else { return };
        let (segments, start) = (log.describe_segments(), Offset(log.log_start()));
        if StoredSegment::expired_end(&segments, retention, (start, high_watermark), now).is_some()
        {
            self.tracer.write([TraceRecord::Segments { replica: self.replica, now, segments }]);
        }
    }

    /// Traces the new batches. Returns `false` if the log is new or was truncated, or if they
    /// cannot be read.
    fn trace_batches(&mut self, log: &mut LazyLog, replica: &Replica) -> bool {
        let truncations = log.truncations();
        let traced = self.batches.take().filter(|(before, _)| *before == truncations);
        let read = traced.and_then(|(_, end)| match log.built_mut() {
            Some(log) => read_back(log, end, replica.is_leader()),
            None => Some(Vec::new()),
        });
        let Some(batches) = read else { return false };
        if !batches.is_empty() {
            self.tracer.write([TraceRecord::Appended { replica: self.replica, batches }]);
        }
        self.batches = Some((truncations, log.end_offset()));
        true
    }

    /// Traces the state of the producers, on which the following batches build.
    fn trace_producers(&mut self, log: &LazyLog, has_failed: bool) {
        let aborted = log.built().map_or(Ok(Vec::new()), Log::all_aborted_transactions);
        let Ok(aborted) = aborted else { return };
        let producers = log.producers().clone().into_iter().collect();
        let loaded = Loaded { replica: self.replica, producers, aborted, has_failed };
        self.tracer.write([TraceRecord::Loaded(loaded)]);
        self.is_repaired = false;
        self.batches = Some((log.truncations(), log.end_offset()));
    }

    /// Compares the offsets and epochs of the log with their last state, and stores the change.
    fn compare(&mut self, view: &View<'_>, compacted: bool) {
        let boundaries = view.log.map_or_default(LazyLog::epoch_boundaries);
        let log = view.log.map(|log| LogSummary {
            start: view.start(),
            end: view.end(),
            flushed: Offset(log.flushed_offset()),
            safe_end: view.safe_end(),
            compacted,
            epochs: None,
        });
        let has_epochs = self.epochs != *boundaries;
        let local_start = Some(view.local_start()).filter(|it| *it > view.start());
        if std::mem::replace(&mut self.local_start, local_start) != local_start {
            let line = TieringLine::LocalStart(local_start);
            self.tracer.write([TraceRecord::Tiering { replica: self.replica, line }]);
        } else if log == self.log && !has_epochs {
            return;
        }
        self.log.clone_from(&log);
        let epochs = has_epochs.then(|| {
            self.epochs = boundaries.to_vec();
            boundaries.iter().map(|(epoch, start)| (Epoch(*epoch), Offset(*start))).collect()
        });
        let log = log.map(|log| LogSummary { epochs, ..log });
        self.change = Some(TraceRecord::Log { replica: self.replica, log });
    }

    /// Writes the stored change. Called before the log becomes visible to others.
    pub(super) fn write(&mut self) {
        if let Some(change) = self.change.take() {
            self.tracer.write([change]);
        }
    }

    /// Runs a step, and traces it before its effects are carried out.
    pub(super) fn step(
        &mut self,
        joins: &dyn Fn(NodeId) -> bool,
        event: Event,
        step: impl FnOnce(&dyn Fn(NodeId) -> bool, Event) -> Vec<Effect>,
    ) -> Vec<Effect> {
        let joining = RefCell::new(Vec::new());
        let noted = |id: NodeId| {
            let is_joining = joins(id);
            if is_joining {
                joining.borrow_mut().push(id);
            }
            is_joining
        };
        let effects = step(&noted, event.clone());
        let change = self.change.take();
        if change.is_some() || event != Event::Grown || !effects.is_empty() {
            let (replica, joins) = (self.replica, joining.into_inner());
            let step = Step { replica, event, joins, effects: effects.clone() };
            self.tracer.write(change.into_iter().chain([TraceRecord::Step(step)]));
        }
        effects
    }

    /// Traces what a compaction has removed from the segments that it has `replaced`.
    pub(super) fn compacted(&self, replaced: Replaced, log: &mut GuardedLog) {
        self.tracer.write([TraceRecord::Compacted(replaced.compare(self.replica, log))]);
    }

    /// Traces that producers without a batch since `before` were removed.
    pub(super) fn producers_expired(&self, before: i64) {
        self.tracer.write([TraceRecord::ProducersExpired { replica: self.replica, before }]);
    }

    /// Records that a move has raised the number of truncations without a change of the batches.
    /// `target` is the log directory of the copy, if the replica has switched to it.
    pub(super) fn moved(&mut self, truncations: u64, target: Option<DirectoryId>) {
        self.batches = self.batches.map(|(_, end)| (truncations, end));
        if let Some(directory) = target {
            self.tracer.write([TraceRecord::Moved { replica: self.replica, directory }]);
        }
    }

    /// Traces that the log was flushed and closed.
    pub(super) fn closed(&self) {
        self.tracer.write([TraceRecord::Closed { replica: self.replica }]);
    }

    /// Traces that the log is about to be deleted.
    pub(super) fn deleted(&self) {
        self.tracer.write([TraceRecord::Deleted { replica: self.replica }]);
    }
}

/// Damage and its repair ([`kraftig_spec::repair::trace`]).
impl Traced {
    /// Traces the damage of the log, if it has changed. Its line precedes those that it explains.
    fn look_at_damage(&mut self, log: Option<&LazyLog>) {
        let Some(log) = log.and_then(LazyLog::built) else { return };
        let damage = Damage::new(log.holes(), log.condition());
        if damage != self.damage {
            self.is_repaired |= self.damage.lacks_producers && !damage.lacks_producers;
            self.damage.clone_from(&damage);
            self.write_repair(RepairLine::Damaged(damage));
        }
    }

    /// Traces a decision, before its verdict is carried out.
    pub(super) fn contained(
        &mut self,
        before: &Containment,
        situation: &Situation<'_>,
        verdict: Verdict,
    ) {
        let decision = Decision::new(before, situation, verdict);
        self.write_repair(RepairLine::Contained(Box::new(decision)));
    }

    /// Traces that a range was filled with the batches of a donor, or was given up.
    pub(super) fn patched(&mut self, offsets: Range<i64>, donor: Option<NodeId>) {
        self.is_repaired = true;
        let offsets = Offset(offsets.start)..Offset(offsets.end);
        self.write_repair(RepairLine::Patched { offsets, donor });
    }

    /// Traces that records were set aside, before they are cut.
    pub(super) fn set_aside(&mut self, offsets: Range<i64>) {
        self.write_repair(RepairLine::SetAside(Offset(offsets.start)..Offset(offsets.end)));
    }

    pub(super) fn write_repair(&mut self, line: RepairLine) {
        self.write();
        self.tracer.write([TraceRecord::Repair { replica: self.replica, line }]);
    }
}

/// The decisions of tiered storage ([`kraftig_spec::tiering::trace`]), before they are executed.
impl Traced {
    pub(super) fn upload(&mut self, tiers: &Tiers<'_>, upload: &Upload) {
        let (inputs, upload) = (Inputs::of(tiers), upload.clone());
        self.write_tiering(TieringLine::Upload { inputs, upload });
    }

    pub(super) fn replacement(
        &mut self,
        tiers: &Tiers<'_>,
        missing: &[SegmentId],
        replacement: Replacement,
    ) {
        let (inputs, missing) = (Inputs::of(tiers), missing.to_vec());
        self.write_tiering(TieringLine::Replacement { inputs, missing, replacement });
    }

    pub(super) fn unsaved(
        &mut self,
        sightings: &Sightings,
        leaders_start: Offset,
        first: Option<Offset>,
    ) {
        let sightings = sightings.clone();
        self.write_tiering(TieringLine::Unsaved { sightings, leaders_start, first });
    }

    pub(super) fn local_expiry(
        &mut self,
        tiers: &Tiers<'_>,
        sightings: &Sightings,
        expiry: LocalExpiry,
    ) {
        let (inputs, sightings) = (Inputs::of(tiers), sightings.clone());
        self.write_tiering(TieringLine::LocalExpiryAfter { inputs, sightings, expiry });
    }

    pub(super) fn remote_retention(&mut self, tiers: &Tiers<'_>, start: Offset) {
        self.write_tiering(TieringLine::TotalRetention { inputs: Inputs::of(tiers), start });
    }

    pub(super) fn start_after_deletions(&mut self, start: Offset) {
        self.write_tiering(TieringLine::AfterDeletions(start));
    }

    pub(super) fn untiered(&mut self, start: Offset) {
        self.write_tiering(TieringLine::Untiered(start));
    }

    pub(super) fn completed_epochs(&mut self, epochs: &Epochs) {
        self.write_tiering(TieringLine::CompletedEpochs(epochs.entries().to_vec()));
    }

    /// Notes that the producers were loaded again. The next look at the log traces them.
    pub(super) fn restored_producers(&mut self) {
        self.is_repaired = true;
    }

    pub(super) fn unneeded(&mut self, low_watermark: Offset, segments: &[Arc<RemoteSegment>]) {
        let segments = segments.iter().map(|segment| segment.id).collect();
        self.write_tiering(TieringLine::Unneeded { low_watermark, segments });
    }

    pub(super) fn replaced(
        &mut self,
        low_watermark: Offset,
        sightings: &Sightings,
        segments: &[Arc<RemoteSegment>],
    ) {
        let (sightings, segments) = (sightings.clone(), segments.iter().map(|it| it.id).collect());
        self.write_tiering(TieringLine::Replaced { low_watermark, sightings, segments });
    }

    fn write_tiering(&mut self, line: TieringLine) {
        self.write();
        self.tracer.write([TraceRecord::Tiering { replica: self.replica, line }]);
    }
}
