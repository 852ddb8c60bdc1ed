//! Checks what a compaction removes, and that no follower misses a tombstone or a marker.
//!
//! The second is a chain of three rules, each about one node. A log stores what it lacks, a leader
//! announces what it has stored, and a follower heeds the announcement.

use kraftig_spec::cleanup::Purges;
use kraftig_spec::partition::trace::{Compacted, Step, TraceRecord};
use kraftig_spec::partition::{Effect, Event, Fetched};
use kraftig_spec::types::{Epoch, Offset};

use super::Rule;
use crate::Deviation;
use crate::partition::Running;

/// The purges of a log, as the trace shows them.
#[derive(Default)]
pub(super) struct Compactions {
    /// The offset after the last tombstone or marker that the log may lack.
    lacks_end: Offset,
    /// The same after a power loss, which may undo the last compaction.
    durable_end: Offset,
    /// Whether `lacks_end` or the stored value has changed since they were compared.
    has_changed: bool,
    /// Whether the replica has had a step. Before, its lines show what the start has found.
    has_stepped: bool,
    /// Whether it has purged as the leader since its last step.
    is_uncounted: bool,
    /// The end of the purges that were announced with the records that it is appending.
    appends_below: Option<Offset>,
    /// The highest end that any leader has announced.
    announced_end: Offset,
    /// The leader epoch and the number of its purges when the log began its copy.
    copies: Option<(Epoch, i32)>,
}

impl Compactions {
    /// Begins with the durable purges of the previous process.
    pub(super) fn new(end: Offset) -> Self {
        Self { lacks_end: end, durable_end: end, has_changed: true, ..Self::default() }
    }

    pub(super) fn durable_end(&self) -> Offset {
        self.durable_end
    }

    /// Checks a line of a replica, whose high watermark has reached `committed`.
    pub(super) fn observe(
        &mut self,
        running: &Running,
        record: &TraceRecord,
        committed: Offset,
    ) -> Result<(), Deviation> {
        match record {
            TraceRecord::Purged { purged, .. } => {
                self.has_changed = true;
                if self.has_stepped {
                    let is_committed = purged.end <= committed.max(self.announced_end);
                    Rule::CompactsOnlyCommitted.require(is_committed, || {
                        format!("it stores {purged:?}, and has committed {committed}")
                    })?;
                }
            }
            TraceRecord::Compacted(compacted) => {
                check_removed(running, compacted, committed)?;
                // The files of the previous compaction are complete by now.
                self.durable_end = self.lacks_end;
                if let Some(end) = compacted.purged {
                    (self.lacks_end, self.has_changed) = (self.lacks_end.max(end), true);
                    self.is_uncounted = running.replica.is_leader();
                }
                self.check_stored(running)?;
            }
            TraceRecord::Log { log: Some(log), .. } => {
                if let Some(end) = self.appends_below.take() {
                    (self.lacks_end, self.has_changed) = (self.lacks_end.max(end), true);
                    self.durable_end = self.durable_end.max(end);
                }
                self.truncate(log.end);
                self.check_stored(running)?;
            }
            TraceRecord::Step(step) => self.step(running, step)?,
            TraceRecord::Closed { .. } => self.durable_end = self.lacks_end,
            TraceRecord::Deleted { .. } => self.truncate(Offset::ZERO),
            _ => {}
        }
        Ok(())
    }

    fn step(&mut self, running: &Running, step: &Step) -> Result<(), Deviation> {
        (self.has_stepped, self.appends_below) = (true, None);
        self.check_stored(running)?;
        if std::mem::take(&mut self.is_uncounted) {
            Rule::PurgesAreAnnounced.require(step.event == Event::Purged, || {
                format!("the leader has purged, and its core receives {:?} next", step.event)
            })?;
        }
        // The disk may have the result before a line shows it.
        for effect in &step.effects {
            match effect {
                Effect::Truncate(to) => self.truncate(*to),
                Effect::Restart(_) | Effect::Bootstrap { .. } => self.truncate(Offset::ZERO),
                _ => {}
            }
        }
        let Event::Fetched(answer) = &step.event else { return Ok(()) };
        let Fetched::PurgedRecords { purges, .. } = answer.outcome else { return Ok(()) };
        self.announced_end = self.announced_end.max(purges.end);
        let copy = Some((answer.leader_epoch, purges.count));
        if answer.leader_epoch == running.epoch() && has_nothing_to_cancel(running) {
            self.copies = copy;
        }
        if !step.effects.contains(&Effect::Append) {
            return Ok(());
        }
        self.appends_below = Some(purges.end);
        Rule::FollowerMissesNoPurge.require(self.copies == copy, || {
            format!(
                "it continues at {} despite {purges:?} in leader epoch {}. Its records are from \
                 {:?} (leader epoch and count)",
                answer.offset, answer.leader_epoch, self.copies
            )
        })
    }

    fn truncate(&mut self, end: Offset) {
        self.lacks_end = self.lacks_end.min(end);
        self.durable_end = self.durable_end.min(end);
    }

    /// Requires that the replica would announce all that its log lacks.
    fn check_stored(&mut self, running: &Running) -> Result<(), Deviation> {
        let lacks_any = running.log.as_ref().is_some_and(|log| log.start < self.lacks_end);
        if !std::mem::take(&mut self.has_changed) || !lacks_any {
            return Ok(());
        }
        if running.batches.doubts_epochs() {
            Rule::PurgeIsStored.excused("the damaged epochs may not be rebuilt yet");
            return Ok(());
        }
        let stored = running.purges().map_or(Offset::ZERO, |purges| purges.end);
        Rule::PurgeIsStored.require(self.lacks_end <= stored, || {
            let end = self.lacks_end;
            format!("the log lacks tombstones or markers up to {end}, and has stored {stored}")
        })
    }
}

/// Whether a replica has no local record and no open transaction.
fn has_nothing_to_cancel(running: &Running) -> bool {
    let has_transaction = running.batches.producers().is_some_and(|state| {
        state.producers().values().any(|it| it.current_transaction_first_offset >= 0)
    });
    !has_transaction && running.log.iter().all(|log| log.local_start == log.end)
}

fn check_removed(
    running: &Running,
    compacted: &Compacted,
    committed: Offset,
) -> Result<(), Deviation> {
    Rule::CompactsOnlyCommitted.require(compacted.end <= committed, || {
        format!("it compacts up to {}, and has committed {committed}", compacted.end)
    })?;
    let Some(log) = running.log.as_ref().filter(|_| !compacted.has_failed) else {
        Rule::EpochKeepsFirstBatch.excused("the segments could not be read");
        return Ok(());
    };
    let is_removed =
        |offset: i64| compacted.removed.iter().any(|(from, to)| (from.0..to.0).contains(&offset));
    // An epoch that seems to begin at a raised log start offset may have begun before.
    let mut epochs = log.epochs().iter().filter(|(_, start)| *start > log.start.0 || *start == 0);
    let lost = epochs.find(|(_, start)| is_removed(*start));
    Rule::EpochKeepsFirstBatch.require(lost.is_none(), || {
        format!("the first batch of an epoch is removed: {lost:?} (epoch and offset)")
    })
}

/// Checks the purges that a response has `announced`, against those of the `leader` when it was
/// read. `copied_from` is the offset from which it has records for a follower, if it has any.
pub fn check_announcement(
    leader: Option<Purges>,
    announced: Option<Purges>,
    copied_from: Option<Offset>,
) -> Result<(), Deviation> {
    let is_required = leader.zip(copied_from).is_some_and(|(purges, from)| from < purges.end);
    if !is_required && announced.is_none() {
        return Ok(());
    }
    Rule::PurgesAreAnnounced.require(announced == leader, || {
        format!("a response announces {announced:?}, and the leader has {leader:?}")
    })
}
