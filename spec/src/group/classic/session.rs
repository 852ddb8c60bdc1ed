//! Membership: heartbeats, leaving members and timeouts.

use std::collections::HashMap;

use super::{ClassicStep, Phase, State};
use crate::group::event::{Answer, Caller, Error, Heartbeat, Leave, LeaveAnswer, Leaving, Timer};
use crate::group::state::{MemberId, Text};
use crate::group::step::Step;

impl Step<'_> {
    /// Restarts the session timeouts of all members after a replay, and a rebalance that is due.
    pub(in crate::group) fn start_classic(&mut self) {
        let Some(mut step) = self.classic() else { return };
        for id in step.group.members.keys().cloned().collect::<Vec<_>>() {
            step.restart_session(&id);
        }
        let max = usize::try_from(step.context.config.group_max_size).unwrap_or_default();
        // The limit was lowered. The first members to rejoin remain.
        let is_too_large = step.group.members.len() > max;
        if is_too_large || step.group.is_downgraded() {
            step.prepare_rebalance();
        }
    }

    /// Starts a classic group that was a consumer group. A rebalance is required so that a leader
    /// watches the topics for changes.
    pub(in crate::group) fn continue_as_classic(&mut self) {
        let Some(mut step) = self.classic() else { return };
        step.append();
        for id in step.group.members.keys().cloned().collect::<Vec<_>>() {
            step.restart_session(&id);
        }
        step.prepare_rebalance();
    }

    /// Ends a classic group that becomes a consumer group. Members with pending requests have to
    /// rejoin.
    pub(in crate::group) fn end_classic(&mut self) {
        let Some(mut step) = self.classic() else { return };
        step.cancel_timer(Timer::Join);
        step.cancel_timer(Timer::Sync);
        for id in std::mem::take(&mut step.group.pending) {
            step.cancel_timer(Timer::Pending(id));
        }
        for (id, member) in std::mem::take(&mut step.group.members) {
            step.refuse(&id, member.phase, Error::RebalanceInProgress);
        }
    }

    pub(in crate::group) fn heartbeat(&mut self, caller: Caller, heartbeat: &Heartbeat) {
        let answer = match self.classic() {
            Some(mut step) => step.heartbeat(heartbeat),
            None => self.heartbeat_to_consumers(heartbeat),
        };
        self.answer(caller, Answer::Heartbeat(answer));
    }

    pub(in crate::group) fn leave(&mut self, caller: Caller, leave: Leave) {
        let members = if let Some(mut step) = self.classic() {
            step.leave(leave)
        } else {
            self.leave_consumers(leave)
        };
        self.answer(caller, Answer::Leave(LeaveAnswer { error: None, members }));
    }

    /// Restarts the member's session timeout after a commit. Does nothing for other kinds of
    /// groups.
    pub(in crate::group) fn committed_by(&mut self, member: &MemberId) {
        if let Some(mut step) = self.classic() {
            step.restart_session(member);
        }
    }

    pub(in crate::group) fn classic_timer(&mut self, timer: Timer) {
        let Some(mut step) = self.classic() else { return };
        match timer {
            Timer::Join => step.join_timed_out(),
            Timer::Sync => step.sync_timed_out(),
            Timer::Session(member) => step.session_timed_out(&member),
            Timer::Pending(member) => {
                step.group.pending.remove(&member);
                step.complete_join_if_all_joined();
            }
            Timer::Revocation(_) | Timer::Assignment | Timer::Attempt => {}
        }
    }
}

impl ClassicStep<'_> {
    fn heartbeat(&mut self, heartbeat: &Heartbeat) -> Result<(), Error> {
        self.group.check(&heartbeat.member, heartbeat.instance.as_ref())?;
        if heartbeat.generation != self.group.generation {
            return Err(Error::IllegalGeneration);
        }
        self.restart_session(&heartbeat.member);
        match self.group.state {
            State::PreparingRebalance(_) => Err(Error::RebalanceInProgress),
            State::Empty | State::CompletingRebalance | State::Stable => Ok(()),
        }
    }

    fn leave(&mut self, leave: Leave) -> Vec<(Leaving, Option<Error>)> {
        let mut members = Vec::with_capacity(leave.members.len());
        let mut has_fewer = false;
        // The index is built once: an administrator may name all members of a large group.
        let mut instances = HashMap::new();
        if leave.members.iter().any(|leaving| leaving.instance.is_some()) {
            let of = |(id, member): (&MemberId, &super::Member)| {
                Some((member.instance.clone()?, id.clone()))
            };
            instances.extend(self.group.members.iter().filter_map(of));
        }
        for leaving in leave.members {
            let error = if self.group.pending.remove(&leaving.member) {
                self.cancel_timer(Timer::Pending(leaving.member.clone()));
                None
            } else {
                let left = self.leaving_member(&leaving, &instances);
                if let Ok(member) = &left {
                    has_fewer |= self.remove(member, Error::UnknownMemberId);
                }
                left.err()
            };
            members.push((leaving, error));
        }
        if has_fewer {
            self.prepare_rebalance();
        } else {
            self.complete_join_if_all_joined();
        }
        members
    }

    /// An administrator removes static members by `group.instance.id` alone.
    fn leaving_member(
        &self,
        leaving: &Leaving,
        instances: &HashMap<Text, MemberId>,
    ) -> Result<MemberId, Error> {
        let with = |instance: &Text| {
            // The same request may have removed the member already.
            instances.get(instance).filter(|id| self.group.members.contains_key(*id))
        };
        match &leaving.instance {
            Some(instance) if leaving.member.is_empty() => {
                with(instance).cloned().ok_or(Error::UnknownMemberId)
            }
            instance => {
                let is_taken = |instance: &Text| with(instance).is_some();
                self.group.check_instance(&leaving.member, instance.as_ref(), is_taken)?;
                Ok(leaving.member.clone())
            }
        }
    }

    /// Removes a member or a pending member id. Returns whether it was a member. The caller then
    /// has to start a rebalance.
    pub(super) fn remove(&mut self, id: &MemberId, error: Error) -> bool {
        if self.group.pending.remove(id) {
            self.cancel_timer(Timer::Pending(id.clone()));
        }
        let Some(member) = self.group.members.remove(id) else { return false };
        self.cancel_timer(Timer::Session(id.clone()));
        // The id is no longer valid, so the client has to join without one.
        self.refuse(&MemberId::default(), member.phase, error);
        if self.group.leader.as_ref() == Some(id) {
            self.group.leader = self.group.members.keys().next().cloned();
        }
        true
    }

    fn session_timed_out(&mut self, id: &MemberId) {
        let Some(member) = self.group.members.get(id) else { return };
        // A client with a pending request sends no heartbeats. Its session timeout restarts with
        // the response.
        if matches!(member.phase, Phase::Joins { is_new: false, .. } | Phase::Syncs(_)) {
            return;
        }
        self.remove(id, Error::UnknownMemberId);
        self.note_removed(id.clone(), "it was silent for longer than its session timeout");
        self.prepare_rebalance();
    }
}
