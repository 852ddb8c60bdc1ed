//! Rebalances: the transition from one generation to the next.

use kraftig_mutable::mutable;

use super::{ClassicStep, FirstRebalance, Phase, State};
use crate::group::event::{Error, Timer};
use crate::group::state::MemberId;

/// Minimum interval between two checks whether static members have rejoined, as their rebalance
/// timeout may be 0.
const MIN_WAIT_MS: i32 = 1000;

#[mutable]
impl ClassicStep<'_> {
    /// Starts a rebalance, or continues the one in progress.
    pub(super) fn prepare_rebalance(&mut self) {
        match self.group.state {
            State::PreparingRebalance(_) => return self.complete_join_if_all_joined(),
            State::Empty => return self.begin_first_rebalance(),
            State::CompletingRebalance | State::Stable => {}
        }
        self.cancel_timer(Timer::Sync);
        self.group.state = State::PreparingRebalance(None);
        let ids: Vec<MemberId> = self.group.members.keys().cloned().collect();
        for id in ids {
            let Some(member) = self.group.members.get_mut(&id) else { continue };
            match member.phase {
                Phase::Idle | Phase::Joins { .. } => {}
                Phase::MustSync => member.phase = Phase::Idle,
                phase @ Phase::Syncs(_) => {
                    member.phase = Phase::Idle;
                    self.refuse(&id, phase, Error::RebalanceInProgress);
                    self.restart_session(&id);
                }
            }
        }
        if self.group.all_joined() {
            self.complete_join();
        } else {
            self.set_timer(Timer::Join, self.group.rebalance_ms());
        }
    }

    fn begin_first_rebalance(&mut self) {
        let delay_ms = self.context.config.group_initial_rebalance_delay_ms;
        let remaining_ms = self.group.rebalance_ms().saturating_sub(delay_ms).max(0);
        let first = FirstRebalance { remaining_ms, has_grown: false };
        self.group.state = State::PreparingRebalance(Some(first));
        self.set_timer(Timer::Join, delay_ms);
    }

    /// Completes the join phase if all members have joined. A first rebalance always waits for its
    /// delay.
    pub(super) fn complete_join_if_all_joined(&mut self) {
        if self.group.state == State::PreparingRebalance(None) && self.group.all_joined() {
            self.complete_join();
        }
    }

    pub(super) fn join_timed_out(&mut self) {
        let State::PreparingRebalance(first) = &mut self.group.state else { return };
        if let Some(first) = first
            && first.has_grown
            && first.remaining_ms > 0
        {
            let delay_ms =
                self.context.config.group_initial_rebalance_delay_ms.min(first.remaining_ms);
            first.has_grown = false;
            first.remaining_ms -= delay_ms;
            return self.set_timer(Timer::Join, delay_ms);
        }
        self.complete_join();
    }

    /// Starts the next generation with the members that have joined and the static members that
    /// have not.
    fn complete_join(&mut self) {
        self.cancel_timer(Timer::Join);
        let is_late = |member: &super::Member| !member.has_joined() && member.instance.is_none();
        let late = self.group.members.iter().filter(|(_, member)| is_late(member));
        for id in late.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.remove(&id, Error::UnknownMemberId);
            self.note_removed(id, "it did not join the rebalance in time");
        }

        let joined: Vec<MemberId> = self
            .group
            .members
            .iter()
            .filter(|(_, member)| member.has_joined())
            .map(|(id, _)| id.clone())
            .collect();
        if joined.is_empty() && !self.group.members.is_empty() {
            // Only static members remain, and none has joined. The group waits for them until their
            // sessions expire (KAFKA-8220).
            return self.set_timer(Timer::Join, self.group.rebalance_ms().max(MIN_WAIT_MS));
        }
        if !self.group.leader.as_ref().is_some_and(|leader| joined.contains(leader)) {
            self.group.leader = joined.first().cloned();
        }
        self.group.generation = self.group.generation.checked_add(1).unwrap_or_default();
        self.group.since = self.context.now;
        self.group.protocol = self.group.choose_protocol();
        if joined.is_empty() {
            return self.append();
        }

        self.group.state = State::CompletingRebalance;
        for id in joined {
            let answer = self.group.joined(&id);
            let Some(member) = self.group.members.get_mut(&id) else { continue };
            // Static members that have not joined need not send `SyncGroup`. Only their session
            // timeout removes them (KAFKA-8220).
            let phase = std::mem::replace(&mut member.phase, Phase::MustSync);
            if let Phase::Joins { caller, .. } = phase {
                self.answer_join(caller, answer);
            }
            self.restart_session(&id);
        }
        self.set_timer(Timer::Sync, self.group.rebalance_ms());
    }

    /// Removes members that send heartbeats but never `SyncGroup`. They would block the group
    /// forever (KAFKA-12890).
    pub(super) fn sync_timed_out(&mut self) {
        let members = self.group.members.iter();
        let late: Vec<MemberId> = members
            .filter(|(_, member)| member.phase == Phase::MustSync)
            .map(|(id, _)| id.clone())
            .collect();
        if late.is_empty() {
            return;
        }
        for id in late {
            self.remove(&id, Error::UnknownMemberId);
            self.note_removed(id, "it did not ask for its assignment in time");
        }
        self.prepare_rebalance();
    }
}
