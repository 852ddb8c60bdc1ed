//! Checks that the log start offset rises only for a cause.

use kraftig_spec::cleanup::Retention;
use kraftig_spec::partition::trace::{Step, StoredSegment, TraceRecord};
use kraftig_spec::partition::{Effect, Event, Fetched};
use kraftig_spec::tiering::trace::Line as TieringLine;
use kraftig_spec::types::Offset;

use super::Rule;
use crate::Deviation;
use crate::partition::Running;

/// The log start offset of a replica.
#[derive(Default)]
pub(super) struct Start {
    /// Its value in the last line.
    traced: Option<Offset>,
    /// The highest offset for which there was a cause. It may take effect much later.
    allowed: Offset,
    retention: Option<Retention>,
}

impl Start {
    pub(super) fn allow(&mut self, offset: Offset) {
        self.allowed = self.allowed.max(offset);
    }

    /// Checks a line of a replica. `is_requested` returns whether a `DeleteRecords` in progress
    /// reaches up to an offset.
    pub(super) fn observe(
        &mut self,
        running: &Running,
        record: &TraceRecord,
        is_requested: &dyn Fn(Offset) -> bool,
    ) -> Result<(), Deviation> {
        match record {
            TraceRecord::Retention { ms, bytes, .. } => {
                self.retention = Some(Retention { ms: *ms, bytes: *bytes });
            }
            TraceRecord::Segments { now, segments, .. } => {
                let expired =
                    self.retention.and_then(|it| expired_end(running, segments, it, *now));
                self.allow(expired.unwrap_or_default());
            }
            TraceRecord::Step(step) => self.step(step),
            // The rules of tiered storage have repeated these decisions.
            TraceRecord::Tiering {
                line:
                    TieringLine::TotalRetention { start, .. }
                    | TieringLine::AfterDeletions(start)
                    | TieringLine::Untiered(start),
                ..
            } => self.allow(*start),
            _ => {}
        }
        let now = running.log.as_ref().map(|log| log.start);
        let before = std::mem::replace(&mut self.traced, now);
        let Some((before, now)) = before.zip(now).filter(|(before, now)| before < now) else {
            return Ok(());
        };
        let has_cause = now <= self.allowed || running.replica.is_leader() && is_requested(now);
        Rule::StartHasCause.require(has_cause, || {
            let Self { allowed, retention, .. } = self;
            format!(
                "the log start offset rises from {before} to {now}. With {retention:?}, there is a \
                 cause only up to {allowed}"
            )
        })
    }

    fn step(&mut self, step: &Step) {
        if let Event::Fetched(answer) = &step.event
            && let Fetched::Records { log_start, .. } | Fetched::PurgedRecords { log_start, .. } =
                answer.outcome
        {
            self.allow(log_start);
        }
        for effect in &step.effects {
            if let Effect::Restart(start) | Effect::Bootstrap { start, .. } = effect {
                self.allow(*start);
            }
        }
    }
}

/// Returns the end of the expired segments. A segment is at least as new as its traced batches,
/// whatever its index has, unless a compaction has changed them.
fn expired_end(
    running: &Running,
    segments: &[StoredSegment],
    retention: Retention,
    now: i64,
) -> Option<Offset> {
    let history = &running.batches;
    let confirmed = |segment: &StoredSegment| {
        let batches = history.between(segment.base.max(history.unchanged_from()), segment.end);
        let newest = batches.iter().map(|batch| batch.timestamp).fold(segment.newest, i64::max);
        StoredSegment { newest, ..*segment }
    };
    let segments: Vec<_> = segments.iter().map(confirmed).collect();
    let offsets = (running.log.as_ref()?.start, running.replica.high_watermark());
    StoredSegment::expired_end(&segments, retention, offsets, now)
}
