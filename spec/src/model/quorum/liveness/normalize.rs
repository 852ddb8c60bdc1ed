//! Removes details that cannot affect later steps, so that the number of worlds is finite.

use super::state::{LiveWorld, Member, NodeSet, ValueStatus, summary};
use crate::model::quorum::state::clear_unused;
use crate::quorum::Role;
use crate::types::{Epoch, Offset};

/// Maximum distance between epochs. Larger distances are equivalent, because a node advances to the
/// highest epoch through messages from others.
const MAX_EPOCH_DISTANCE: i32 = 4;

impl LiveWorld {
    /// Brings the world into its canonical form.
    pub(super) fn normalize(&mut self) {
        for Member { state, .. } in &mut self.members {
            clear_unused(state);
        }
        self.normalize_value();
        self.remove_equivalent_offsets();
        self.renumber_epochs();
    }

    fn normalize_value(&mut self) {
        let is_in_log =
            self.members.iter().any(|member| member.log.iter().any(|entry| entry.value));
        if self.status == ValueStatus::Pending && !is_in_log {
            self.status = ValueStatus::Decided;
        }
        if self.status == ValueStatus::Decided {
            for entry in self.members.iter_mut().flat_map(|member| &mut member.log) {
                entry.value = false;
            }
        }
    }

    /// Removes offsets that are equivalent to the next one: all logs that extend that far have the
    /// same flushed entries at both, and no offset in a node's state lies between them. A node with
    /// a shorter log may become the leader later; then both entries are truncated.
    fn remove_equivalent_offsets(&mut self) {
        let longest = self.members.iter().map(|member| member.log.len()).max().unwrap_or(0);
        let mut kept = Vec::with_capacity(longest);
        let mut agree = true;
        for offset in 0..longest {
            let entries = |at: usize| self.members.iter().filter_map(move |m| m.log.get(at));
            let same = |at: usize| {
                let mut all = entries(at);
                let first = all.next();
                all.all(|entry| Some(entry) == first)
            };
            agree = agree && same(offset);
            let between = Offset(offset as i64 + 1);
            let matters = |member: &Member| {
                let state = &member.state;
                let known = match &state.role {
                    Role::Leader { epoch_start, progress, .. } => {
                        *epoch_start == between
                            || progress.values().any(|known| known.end == between)
                    }
                    _ => false,
                };
                let ends = member.log.len() == offset + 1
                    || member.log.len() > offset + 1 && state.log.flushed <= between;
                known || ends || state.high_watermark == Some(between)
            };
            let drops = agree
                && offset + 1 < longest
                && same(offset + 1)
                && !entries(offset).any(|entry| entry.value || entry.voters != NodeSet::NONE)
                && !self.members.iter().any(matters);
            kept.push(!drops);
        }
        if kept.iter().all(|kept| *kept) {
            return;
        }
        let moved = |offset: &mut Offset| {
            let before = kept.iter().take(offset.0 as usize).filter(|kept| **kept);
            *offset = Offset(before.count() as i64);
        };
        for Member { state, log } in &mut self.members {
            let mut keeps = kept.iter();
            log.retain(|_| *keeps.next().expect("no log is longer"));
            if let Role::Leader { epoch_start, progress, .. } = &mut state.role {
                moved(epoch_start);
                for known in progress.values_mut() {
                    moved(&mut known.end);
                }
            }
            state.high_watermark.iter_mut().for_each(moved);
            moved(&mut state.log.flushed);
            state.log = summary(log, state.log.flushed);
        }
    }

    /// Renumbers epochs. Of those up to the lowest current epoch of any node only the order
    /// matters; of the others also the distance, up to a limit.
    fn renumber_epochs(&mut self) {
        let lowest = self.members.iter().map(|member| member.state.election.epoch.0).min();
        let lowest = lowest.unwrap_or(0);
        let mut used: Vec<i32> = self.members.iter().flat_map(Member::epochs).collect();
        used.sort_unstable();
        used.dedup();
        let (mut before, mut last) = (0, 0);
        let mut numbers = Vec::with_capacity(used.len());
        for epoch in used {
            let distance = epoch - before;
            last +=
                if epoch <= lowest { distance.min(1) } else { distance.min(MAX_EPOCH_DISTANCE) };
            before = epoch;
            numbers.push((epoch, last));
        }
        if numbers.iter().all(|(epoch, number)| epoch == number) {
            return;
        }
        let renamed = |epoch: &mut Epoch| {
            let place = numbers.binary_search_by_key(&epoch.0, |(epoch, _)| *epoch);
            *epoch = Epoch(numbers[place.expect("each epoch has a number")].1);
        };
        for Member { state, log } in &mut self.members {
            renamed(&mut state.election.epoch);
            for entry in log.iter_mut() {
                renamed(&mut entry.epoch);
            }
            state.log = summary(log, state.log.flushed);
        }
    }
}

impl Member {
    fn epochs(&self) -> impl Iterator<Item = i32> + '_ {
        let in_log = self.log.iter().map(|entry| entry.epoch.0);
        [self.state.election.epoch.0].into_iter().chain(in_log)
    }
}
