//! Notices the damage of a partition's log and a full disk, and executes the decisions of
//! [`Containment`].

use std::ops::Range;
use std::sync::atomic::Ordering;

use kraftig_log::{CutCopy, Log, LogError};
use kraftig_mutable::mutable;
use kraftig_spec::partition::Event;
use kraftig_spec::repair::{Condition, Containment, Holes, Situation, Verdict};
use kraftig_spec::tiering::METADATA_TOPIC;
use kraftig_spec::types::{DirectoryId, NodeId, Offset};
use kraftig_wire::ErrorCode;

use super::{LazyLog, Partition, State, known};
use crate::storage::now_ms;
use crate::storage::shared::{Contained, Damage, Dropped, is_damaged};

/// Delay before an assignment is repeated that the metadata does not show.
const REPORT_INTERVAL_MS: i64 = 1000;

#[mutable]
impl Partition {
    /// Returns the damage of the log, if it has any and is online.
    pub(crate) fn damage(&self) -> Option<Damage> {
        let state = self.lock();
        let log = state.built_log().filter(|_| !self.directory.is_offline())?;
        let condition = Some(log.condition()).filter(|condition| is_damaged(*condition))?;
        let lost_end = condition.lost_end.filter(|lost| lost.is_short(condition.end));
        let contained = self.cluster.damages.get(self.key());
        Some(Damage {
            holes: log.holes().ranges().iter().map(|hole| hole.start.0..hole.end.0).collect(),
            lost_end: lost_end.map(|lost| condition.end.0..lost.committed.0),
            is_withheld: state.replica.is_withheld(),
            lacks_donor: contained.is_some_and(|it| it.containment.lacks_donor()),
        })
    }

    /// Whether the replica is damaged, or has not returned from a resignation yet. Does not wait
    /// for its lock.
    pub(crate) fn is_contained(&self) -> bool {
        self.cluster.damages.get(self.key()).is_some()
    }

    /// Returns a number that changes when any replica of this broker has repaired or given up
    /// records. Waits for no lock.
    pub(crate) fn repairs_of_broker(&self) -> u64 {
        let counters = &self.cluster.damages.counters;
        let given_up = counters.given_up_offsets.load(Ordering::Relaxed);
        counters.repairs.load(Ordering::Relaxed).wrapping_add(given_up)
    }

    /// Like [`is_contained`](Self::is_contained), but not if the only cause is a full disk.
    pub(crate) fn is_under_repair(&self) -> bool {
        self.cluster.damages.get(self.key()).is_some_and(|it| it.was_damaged)
    }

    /// Fails like a full disk if an append would take the space that is left for metadata.
    pub(super) fn check_space(&self, bytes: usize) -> Result<(), LogError> {
        if *self.topic == *METADATA_TOPIC {
            return Ok(());
        }
        Ok(self.directory.space.admit(bytes as u64)?)
    }

    /// Handles an error of an append, if that is a lack of disk space.
    pub(super) fn notice_if_full(&self, state: &mut State, error: &LogError) {
        let error = match error {
            LogError::Disk(error) if error.is_out_of_room() => error,
            _ => return,
        };
        let space = &self.directory.space;
        if *self.topic == *METADATA_TOPIC {
            space.release_reserve();
        }
        space.note_full(error);
        self.contain(state, Containment::notice_full_disk);
    }

    /// Whether the replica does not lead if it is elected.
    pub(crate) fn is_withheld(&self) -> bool {
        self.lock().replica.is_withheld()
    }

    /// Notes that all other replicas have been tried as donors, and a hole remains.
    pub(crate) fn notice_no_donor(&self) {
        self.contain(&mut self.lock(), Containment::notice_no_donor);
    }

    /// Notes that a hole needs a new copy of the log, and that a member of the ISR is intact.
    pub(crate) fn notice_needs_copy(&self) {
        self.contain(&mut self.lock(), Containment::notice_needs_copy);
    }

    /// Withholds the replica, and notes a new loss for the next decision. If two decisions saw the
    /// same loss as new, the replica would resign twice.
    pub(super) fn announce_lost_end(&self, state: &mut State) {
        let mut contained = self.cluster.damages.get(self.key()).unwrap_or_default();
        contained.containment.notice_lost_end();
        contained.was_damaged = true;
        self.cluster.damages.insert(self.key(), contained);
        self.withhold(state, true);
    }

    pub(in crate::storage) fn decide_containment(&self) {
        self.contain(&mut self.lock(), |_| {});
    }

    /// Notices the stored damage of a new partition. Must run before it receives metadata.
    /// `is_emptied`: its log takes the place of one with records.
    pub(in crate::storage) fn notice_at_start(&self, is_emptied: bool) {
        let state = &mut *self.lock();
        if is_emptied {
            let mut contained = Contained { is_emptied, was_damaged: true, ..Contained::default() };
            contained.containment.notice_lost_end();
            self.withhold(state, true);
            self.cluster.damages.insert(self.key(), contained);
        } else if let Some(log) = state.built_log() {
            self.cluster.damages.note_set_aside(self.key(), log.set_aside_bytes());
            self.notice_changes(state);
        }
    }

    /// Decides after an operation that may have found or removed damage.
    pub(super) fn notice_changes(&self, state: &mut State) {
        if is_damaged(state.condition()) || self.is_contained() {
            self.contain(state, |_| {});
        }
    }

    /// Copies the batches from `offset` on without the lock, for [`Log::keep_cut`]. Blocks.
    pub(super) fn copy_cut(&self, offset: i64, now: i64) -> Result<CutCopy, ErrorCode> {
        let mut guard = self.lock();
        let log = self.log(&mut guard.log)?;
        let begun = log.begin_cut(offset.max(log.local_start()), now);
        drop(guard);
        let mut copy = begun.map_err(|error| self.failed(error))?;
        copy.run();
        Ok(copy)
    }

    /// Copies committed records to a file of their own before they are cut off. Blocks.
    pub(super) fn set_aside(&self, offsets: Range<i64>) -> Result<(), ErrorCode> {
        let start = self.log(&mut self.lock().log)?.local_start();
        let (offsets, now) = (offsets.start.max(start)..offsets.end, now_ms());
        if offsets.is_empty() {
            return Ok(());
        }
        let copy = self.copy_cut(offsets.start, now)?;
        self.lock().change_traced_log(self, |log, traced| {
            log.keep_cut(copy, now)?;
            let damages = &self.cluster.damages;
            damages.note_set_aside(self.key(), log.set_aside_bytes());
            let count = offsets.end.abs_diff(offsets.start);
            damages.counters.cut_offsets.fetch_add(count, Ordering::Relaxed);
            let (topic, index, start) = (self.topic.clone(), self.index, offsets.start);
            damages
                .note_dropped(self.key(), Dropped { topic, index, start, end: Some(offsets.end) });
            if let Some(traced) = traced {
                traced.set_aside(offsets);
            }
            Ok(())
        })
    }

    /// Makes a bootstrap rename the segments from `offset` on, which it would otherwise delete.
    pub(crate) fn keep_segments_from(&self, offset: i64) -> Result<(), ErrorCode> {
        self.lock().change_log(self, |log| {
            log.keep_segments_from(offset);
            Ok(())
        })
    }

    /// Reports the files that a bootstrap has set aside, with this number of offsets.
    pub(crate) fn note_kept(&self, offsets: u64) {
        let bytes = self.lock().built_log().map_or(0, Log::set_aside_bytes);
        self.cluster.damages.note_set_aside(self.key(), bytes);
        self.cluster.damages.counters.cut_offsets.fetch_add(offsets, Ordering::Relaxed);
    }

    /// Passes the new damage of the log and `notice` to the core, and executes its decision.
    fn contain(&self, state: &mut State, notice: fn(&mut Containment)) {
        if self.lazy_log(&mut state.log).is_err() {
            return;
        }
        let damages = &self.cluster.damages;
        let mut contained = damages.get(self.key()).unwrap_or_default();
        if !self.directory.space.is_full() {
            contained.containment.notice_disk_space();
        }
        notice(&mut contained.containment);
        let has_changed = self.notice_new_damage(state, &mut contained);
        if self.decide_about(state, &mut contained) {
            damages.remove(self.key());
        } else {
            damages.insert(self.key(), contained);
        }
        let set_aside = state.built_log().map_or(0, Log::set_aside_bytes);
        damages.note_set_aside(self.key(), set_aside);
        if has_changed {
            damages.changed.notify_one();
        }
    }

    /// Compares the log with its state at the last decision. Returns whether its damage differs.
    fn notice_new_damage(&self, state: &mut State, contained: &mut Contained) -> bool {
        let now = state.condition();
        contained.was_damaged |= is_damaged(now);
        let holes = state.built_log().map_or(Holes::NONE, |log| log.holes().clone());
        let before = std::mem::replace(&mut contained.condition, now);
        let mut known_holes = std::mem::replace(&mut contained.holes, holes.clone());
        if known_holes == holes && now == (Condition { end: now.end, ..before }) {
            return false;
        }
        let (topic, index) = (&self.topic, self.index);
        let noticed = &self.cluster.damages.counters.noticed;
        for hole in holes.ranges() {
            if known_holes.insert(hole.clone()) {
                tracing::error!(
                    "{topic}-{index} is damaged from offset {} to {}. Readers get an error there \
                     until it is repaired or given up",
                    hole.start.0,
                    hole.end.0 - 1
                );
                noticed.fetch_add(1, Ordering::Relaxed);
                contained.containment.notice_hole();
            }
        }
        let new_loss = now.lost_end.filter(|lost| before.lost_end != Some(*lost));
        if let Some(lost) = new_loss {
            tracing::error!(
                "{topic}-{index} has lost flushed records: it ends at offset {}, and was committed \
                 up to {}. It copies them from another replica",
                now.end.0,
                lost.committed.0
            );
            noticed.fetch_add(1, Ordering::Relaxed);
            contained.containment.notice_lost_end();
        }
        if new_loss.is_some() || now.lacks_producers && !before.lacks_producers {
            // At a start, the first decision follows the first metadata.
            self.withhold(state, true);
        }
        true
    }

    /// Decides, if the metadata has the replica. Returns whether the containment is over.
    fn decide_about(&self, state: &mut State, contained: &mut Contained) -> bool {
        let (id, image) = (self.cluster.node_id, self.cluster.damages.image.load_full());
        let topic = image.topics.get(&self.topic_id);
        let partition = topic.and_then(|topic| topic.partitions.get(&self.index));
        let Some(partition) = partition.filter(|it| it.replicas.contains(&id)) else {
            return false;
        };
        let is_lost = |replica: NodeId| partition.directory(replica) == DirectoryId::LOST;
        let others = partition.replicas.iter().filter(|other| **other != id && !is_lost(**other));
        let brokers = others.filter_map(|other| image.brokers.get(other));
        let active: Vec<(NodeId, i64)> =
            brokers.filter(|it| it.is_active()).map(|it| (it.id, it.epoch)).collect();
        let known = known(partition, state.config.min_insync_replicas);
        let situation = Situation {
            id,
            log: contained.condition,
            known: &known,
            is_shown_lost: is_lost(id),
            can_resign: image.has_directory_assignment(),
            accepts_loss: state.config.accepts_loss,
            active: &active,
        };
        let before = contained.containment.clone();
        let verdict = contained.containment.decide(&situation);
        let previous = contained.verdict.replace(verdict);
        if (previous != Some(verdict) || before != contained.containment)
            && let Some(traced) = &mut state.traced
        {
            traced.contained(&before, &situation, verdict);
        }
        if verdict.resigns != previous.is_some_and(|it| it.resigns) {
            self.log_assignment(verdict, contained.containment.is_full());
            contained.reported_at_ms = None;
        }
        // A move away from a full disk has reported its target, and is about to switch.
        let is_moving = verdict.resigns
            && !contained.was_damaged
            && ![DirectoryId::LOST, self.directory.id].contains(&partition.directory(id));
        if verdict.resigns != situation.is_shown_lost && !is_moving {
            self.report_assignment(verdict, contained);
        } else if !verdict.resigns
            && contained.reported_at_ms.take().is_some()
            && known.leader.is_none()
        {
            // Kafka's controller elects by the directories from before an assignment, so only a
            // second one lets the last member of the ISR lead again.
            self.cluster.assignments.report(self.key(), self.directory.id);
        }
        if verdict.forgets_lost_end {
            // After an error, the next decision repeats it.
            let _ = state.store_lost_end(self, None);
            self.notice_new_damage(state, contained);
        }
        self.withhold(state, verdict.is_withheld);
        contained.containment.is_over(&situation)
    }

    fn log_assignment(&self, verdict: Verdict, is_full: bool) {
        let (topic, index) = (&self.topic, self.index);
        if verdict.resigns && is_full {
            tracing::warn!("{topic}-{index} leaves the in-sync replicas until its disk has space");
        } else if verdict.resigns {
            tracing::warn!("{topic}-{index} leaves the in-sync replicas: it may be incomplete");
        } else {
            tracing::info!("{topic}-{index} may join the in-sync replicas again");
        }
    }

    fn report_assignment(&self, verdict: Verdict, contained: &mut Contained) {
        let now_ms = self.cluster.clock();
        if contained.reported_at_ms.is_none_or(|at_ms| now_ms - at_ms >= REPORT_INTERVAL_MS) {
            contained.reported_at_ms = Some(now_ms);
            let directory = if verdict.resigns { DirectoryId::LOST } else { self.directory.id };
            self.cluster.assignments.report(self.key(), directory);
        }
    }

    fn withhold(&self, state: &mut State, is_withheld: bool) {
        if state.replica.is_withheld() != is_withheld {
            state.step(self, Event::Withhold(is_withheld));
            self.wake();
            self.cluster.notify_leaderships();
        }
    }
}

impl State {
    pub(super) fn built_log(&self) -> Option<&Log> {
        self.log.as_ref().and_then(LazyLog::built)
    }

    fn condition(&self) -> Condition {
        self.built_log().map_or_default(Log::condition)
    }
}

/// Whether a read from `offset` fails because of a hole.
pub(super) fn is_in_hole(log: &Log, offset: i64) -> bool {
    log.holes().readable_end(Offset(offset), Offset(offset)).is_none()
}
