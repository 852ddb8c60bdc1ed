//! How a broker notices, contains and repairs damage, and what an operator gives up.

use super::actions::Step;
use super::bounds::Switch;
use super::log::{Batch, Content, Log, segment, wide};
use super::state::Node;
use crate::cleanup::Purged;
use crate::model::kit::set::{Set, node, number};
use crate::partition::{Event, Role};
use crate::repair::{Containment, LostEnd, Offered, Remedy, Situation, Splice};
use crate::types::Epoch;

impl Step<'_> {
    /// Reads or verifies a part of a log, and notices the new holes.
    pub(super) fn inspect<T>(&mut self, id: u8, read: impl FnOnce(&mut Log) -> T) -> T {
        let own = self.after.node_mut(id);
        let holes = own.log.holes.clone();
        let result = read(&mut own.log);
        if own.log.holes != holes {
            self.notice(id, Containment::notice_hole);
        }
        result
    }

    fn notice(&mut self, id: u8, notice: fn(&mut Containment)) {
        if let Some(process) = &mut self.after.node_mut(id).process {
            notice(&mut process.containment);
        }
    }

    pub(super) fn scrub(&mut self, id: u8) {
        self.inspect(id, Log::verify_all);
    }

    pub(super) fn contain_all(&mut self) {
        for id in self.after.metadata.active.iter() {
            self.contain(id);
        }
    }

    fn contain(&mut self, id: u8) {
        let known = self.cores[usize::from(id)].known();
        let Node { log, process: Some(process), .. } = self.after.node_mut(id) else { return };
        let metadata = process.known;
        let others = metadata.active.without(metadata.lost).without(Set::of(id));
        let with_epoch = |id: u8| (node(id), i64::from(metadata.broker_epochs[usize::from(id)]));
        let active: Vec<_> = others.iter().map(with_epoch).collect();
        let situation = Situation {
            id: node(id),
            log: log.condition(),
            known,
            is_shown_lost: metadata.lost.contains(id),
            can_resign: true,
            accepts_loss: false,
            active: &active,
        };
        let verdict = process.containment.decide(&situation);
        process.resigns = verdict.resigns;
        if process.containment.is_over(&situation) {
            process.containment = Containment::default();
        }
        if verdict.forgets_lost_end {
            log.lost_end = None;
            self.contain(id);
        } else {
            self.run(id, Event::Withhold(verdict.is_withheld), None);
        }
    }

    /// Fills the first offset for which there is a donor.
    pub(super) fn repair(&mut self, id: u8) {
        let donors = self.after.metadata.active.without(Set::of(id));
        let mut needs_copy = false;
        for offset in self.after.node(id).log.offsets_in_holes() {
            for donor in donors.iter() {
                let Some(batch) = self.donate(donor, offset) else { continue };
                match self.remedy(id, donor, offset, batch) {
                    Remedy::Splice => {
                        self.after.node_mut(id).log.patch(offset, batch.content);
                        return;
                    }
                    Remedy::OtherDonor => {}
                    Remedy::CopyAgain => needs_copy = true,
                }
            }
        }
        if !needs_copy || self.copy_again(id).is_none() {
            self.notice(id, Containment::notice_no_donor);
        }
    }

    /// Returns the batch that another replica receives from a donor.
    fn donate(&mut self, donor: u8, offset: u8) -> Option<Batch> {
        if offset >= self.after.node(donor).log.end() {
            return None;
        }
        self.inspect(donor, |log| log.read(offset))?.received()
    }

    fn remedy(&self, id: u8, donor: u8, offset: u8, batch: Batch) -> Remedy {
        let own = self.after.node(id);
        let damaged = own.log.batches[usize::from(offset)];
        let offered = Offered {
            offsets: segment(offset),
            leader_epoch: Epoch(batch.epoch.into()),
            has_same_content: false,
        };
        if !offered.fits(&segment(offset), Some(Epoch(damaged.epoch.into()))) {
            return Remedy::OtherDonor;
        }
        let splice = Splice {
            offsets: segment(offset),
            restores_digest: batch.content == damaged.content,
            is_complete: batch.has_record(),
            may_be_compacted: self.bounds.has(Switch::Compaction),
            own_purged_end: Purged::end_in(&own.view()),
            donors_purged_end: Some(Purged::end_in(&self.after.node(donor).view())),
        };
        splice.verdict()
    }

    /// Returns whether all committed records of `source` can be read for a copy on `id`.
    fn can_copy(&mut self, id: u8, source: u8) -> bool {
        let (own, other) = (self.after.node(id), self.after.node(source));
        let mut offsets = other.log.start..own.high_watermark.max(other.high_watermark);
        offsets.all(|offset| self.donate(source, offset).is_some())
    }

    /// Deletes the log of a follower outside the ISR, if all of the leader's can be read. Otherwise
    /// waits for that, if a member of the ISR has such a log.
    fn copy_again(&mut self, id: u8) -> Option<()> {
        let core = self.core(id);
        let (leader, committed) = (number(core.known.leader?), self.after.node(id).high_watermark);
        let is_outside = core.role == Role::Follower && !core.known.isr.contains(&core.id);
        let isr: Set = core.known.isr.iter().copied().collect();
        let others = isr.and(self.after.metadata.active).without(Set::of(id));
        let mut sources: Vec<u8> = others.iter().collect();
        sources.sort_by_key(|source| *source != leader);
        let source = sources.into_iter().find(|source| self.can_copy(id, *source))?;
        if !is_outside || source != leader {
            self.notice(id, Containment::notice_needs_copy);
            return Some(());
        }
        let start = self.after.node(leader).log.start;
        self.after.node_mut(id).log.store_lost_end(LostEnd { committed: wide(committed) });
        self.notice(id, Containment::notice_lost_end);
        self.run(id, Event::CopyAgain(wide(start)), None);
        Some(())
    }

    pub(super) fn give_up(&mut self, id: u8) {
        if let Some(offset) = self.after.destroyed_hole(id) {
            self.after.node_mut(id).log.patch(offset, Content::Gap);
        } else if self.after.has_destroyed_end(id) {
            self.after.node_mut(id).log.lost_end = None;
        }
    }
}
