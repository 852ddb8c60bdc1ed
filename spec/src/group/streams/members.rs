//! Static members that return with another id, members that leave or are removed, and timers.

use kraftig_mutable::mutable;

use super::{
    Assignment, EpochRecord, Error, Heartbeat, HeartbeatAnswer, Member, MemberRecord, Record,
    Tasks, tasks,
};
use crate::collect::CollectTree as _;
use crate::group::step::Step;
use crate::group::{Effect, MemberId, MemberState, Refusal, Timer};

/// The epoch of a joining member.
pub(super) const JOINS: i32 = 0;
/// The epoch of a static member that has left temporarily.
pub(super) const AWAY: i32 = -2;

#[mutable]
impl Step<'_> {
    /// Restarts the timers after a replay, and after a time in which the log took no records.
    pub(in crate::group) fn start_streams(&mut self) {
        let members = self.streams().members.iter().map(|(id, Member { about, current })| {
            (id.clone(), current.has_to_revoke().then_some(about.rebalance_ms))
        });
        for (id, revocation_ms) in members.collect::<Vec<_>>() {
            self.set_timer(Timer::Session(id.clone()), self.options.streams.session_timeout_ms);
            if let Some(ms) = revocation_ms {
                self.set_timer(Timer::Revocation(id), ms);
            }
        }
        if self.streams().soft.is_delayed {
            self.set_timer(Timer::Assignment, self.options.streams.initial_rebalance_delay_ms);
        }
    }

    pub(in crate::group) fn streams_timer(&mut self, timer: &Timer) {
        let members = &self.streams().members;
        let has_to_revoke = |id| members.get(id).is_some_and(|it| it.current.has_to_revoke());
        let (member, why) = match timer {
            Timer::Session(id) if members.contains_key(id) => (id.clone(), "its session timed out"),
            Timer::Revocation(id) if has_to_revoke(id) => {
                (id.clone(), "it did not give up tasks in time")
            }
            Timer::Assignment => return self.end_first_delay(),
            _ => return,
        };
        self.remove_streams_member(&member);
        self.effects.push(Effect::Note(Refusal::Removed { member, why }));
    }

    pub(super) fn leave_streams(
        &mut self,
        heartbeat: &Heartbeat,
    ) -> Result<HeartbeatAnswer, Error> {
        let (_, member) = self.group.streams()?.sender(heartbeat)?;
        let away = (heartbeat.epoch == AWAY).then(|| member.current.away());
        let id = &heartbeat.member;
        self.note_shutdown(heartbeat);
        match away {
            Some(away) => {
                self.append_streams(Record::Current(id.clone(), Some(Box::new(away))));
                self.cancel_timer(Timer::Revocation(id.clone()));
            }
            None => self.remove_streams_member(id),
        }
        Ok(HeartbeatAnswer { epoch: heartbeat.epoch, ..HeartbeatAnswer::default() })
    }

    /// Removes a member and begins a new epoch, which assigns its tasks to the others.
    fn remove_streams_member(&mut self, id: &MemberId) {
        self.delete_streams_member_records(id);
        let latest = self.streams().latest.clone();
        let epoch = latest.epoch.saturating_add(1);
        self.append_streams(Record::Epoch(Some(Box::new(EpochRecord { epoch, ..latest }))));
        if self.streams().members.is_empty() {
            // No heartbeat creates the target assignment of this epoch (KAFKA-20442).
            self.append_streams(Record::TargetEpoch(Some((epoch, 0))));
            self.change_streams_soft(|soft| soft.shutdown_by = None);
        }
    }

    /// Transfers the assignments of a static member to its new member id.
    pub(super) fn replace_streams_member(
        &mut self,
        former: &MemberId,
        id: &MemberId,
        about: Box<MemberRecord>,
    ) {
        let streams = self.streams();
        let target = streams.targets.get(former).cloned().unwrap_or_default();
        // Another process may have copies of the same tasks, so the member has to wait for them.
        let before = streams.members.get(former).filter(|it| it.about.process == about.process);
        let current = before.map_or_default(|member| member.current.clone());
        let current = Assignment { epoch: JOINS, previous_epoch: JOINS, ..current };
        self.delete_streams_member_records(former);
        self.append_streams(Record::Member(id.clone(), Some(about)));
        self.append_streams(Record::Target(id.clone(), Some(target)));
        self.append_streams(Record::Current(id.clone(), Some(Box::new(current))));
    }

    /// Kafka can replay the records only in this order.
    fn delete_streams_member_records(&mut self, id: &MemberId) {
        self.append_streams(Record::Current(id.clone(), None));
        self.append_streams(Record::Target(id.clone(), None));
        self.append_streams(Record::Member(id.clone(), None));
        self.cancel_timer(Timer::Session(id.clone()));
        self.cancel_timer(Timer::Revocation(id.clone()));
    }

    /// Deletes the records of a group without members. The last tombstone deletes the group, so
    /// none of its records can outlast that one in a compacted log.
    pub(in crate::group) fn delete_streams_records(&mut self) {
        if self.streams().soft.is_delayed {
            self.cancel_timer(Timer::Assignment);
        }
        self.append_streams(Record::TargetEpoch(None));
        self.append_streams(Record::Topology(None));
        self.append_streams(Record::Epoch(None));
    }
}

impl Assignment {
    /// Returns the assignment of a static member that leaves temporarily. It retains its tasks, but
    /// has none to revoke. Its successor begins with epoch 0.
    fn away(&self) -> Self {
        Self {
            epoch: AWAY,
            previous_epoch: self.previous_epoch,
            state: MemberState::Stable,
            assigned: self.assigned.clone(),
            revoking: Tasks::new(),
            active_since: tasks::active(&self.assigned)
                .map(|task| (task.clone(), JOINS))
                .collect_tree(),
        }
    }
}
