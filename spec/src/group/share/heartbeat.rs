//! `ShareGroupHeartbeat`: members join, send heartbeats and leave. Requests are validated before
//! anything changes.

use kraftig_mutable::mutable;

use super::{Answer, Assignment, Error, Heartbeat, HeartbeatAnswer, Member, MemberRecord, Record};
use crate::group::step::Step;
use crate::group::{self, Caller, Effect, MemberId, Refusal, Text, Timer};
use crate::share::session::check_member;

/// The epoch of a joining member.
const JOINS: i32 = 0;
/// The epoch of a member that leaves.
const LEAVES: i32 = -1;

#[mutable]
impl Step<'_> {
    pub(super) fn share_heartbeat(&mut self, caller: Caller, heartbeat: &Heartbeat) {
        let answer = heartbeat.check().and_then(|()| match heartbeat.epoch {
            LEAVES => self.leave_share(&heartbeat.member),
            _ => self.update_share_member(heartbeat),
        });
        self.answer_share(caller, Answer::Heartbeat(answer));
    }

    fn update_share_member(&mut self, heartbeat: &Heartbeat) -> Result<HeartbeatAnswer, Error> {
        let id = &heartbeat.member;
        let member = self.admit_to_share(heartbeat)?;
        let mut subscription_changed = false;
        if let Some(about) = heartbeat.changed_record(member.map(|it| &it.about)) {
            subscription_changed = member.is_none_or(|it| it.about.topics != about.topics);
            let record = group::Record::Share(Record::Member(id.clone(), Some(Box::new(about))));
            if !self.context.fits_record(&record) {
                return Err(Error::TooLarge);
            }
            self.append(record);
        }
        self.update_share_target(subscription_changed);
        let has_new_partitions = self.adopt_target(id, subscription_changed);
        self.set_timer(Timer::Session(id.clone()), self.options.share.session_timeout_ms);

        let current = &self.share().members.get(id).ok_or(Error::UnknownMember)?.current;
        // A member sends its topics when it joins, and after a heartbeat without a response.
        let sends_assignment = heartbeat.topics.is_some() || has_new_partitions;
        Ok(HeartbeatAnswer {
            epoch: current.epoch,
            heartbeat_ms: self.options.share.heartbeat_interval_ms,
            assignment: sends_assignment.then(|| current.assigned.clone()),
        })
    }

    /// Validates a heartbeat. Returns its member, unless that is new.
    fn admit_to_share(&self, heartbeat: &Heartbeat) -> Result<Option<&Member>, Error> {
        let joins = heartbeat.epoch == JOINS;
        let share = match self.group.share() {
            Err(Error::GroupNotFound) if joins => return Ok(None),
            share => share?,
        };
        let member = share.members.get(&heartbeat.member);
        let max = self.options.share.max_size;
        if member.is_none() && share.members.len() >= max.max(0) as usize {
            return Err(Error::MaxSizeReached(max));
        }
        if !joins {
            let Assignment { epoch, previous_epoch, .. } =
                member.ok_or(Error::UnknownMember)?.current;
            let received = heartbeat.epoch;
            if received != epoch && received != previous_epoch {
                return Err(Error::FencedMemberEpoch { received, current: epoch });
            }
        }
        Ok(member)
    }

    /// Gives a member its target assignment, without the topics that it no longer subscribes to.
    /// Returns whether its partitions have changed.
    fn adopt_target(&mut self, id: &MemberId, subscription_changed: bool) -> bool {
        let share = self.share();
        let Some(Member { about, current }) = share.members.get(id) else { return false };
        let epoch = share.target_epoch;
        if current.epoch == epoch && !subscription_changed {
            return false;
        }
        let mut assigned = share.targets.get(id).cloned().unwrap_or_default();
        let topics = self.context.topics;
        assigned
            .retain(|topic, _| topics.name(*topic).is_some_and(|it| about.topics.contains(&it)));
        let has_changed = assigned != current.assigned;
        if current.epoch != epoch || has_changed {
            let previous_epoch =
                if current.epoch == epoch { current.previous_epoch } else { current.epoch };
            let next = Assignment { epoch, previous_epoch, assigned };
            self.append_share(Record::Current(id.clone(), Some(next)));
        }
        has_changed
    }

    fn leave_share(&mut self, id: &MemberId) -> Result<HeartbeatAnswer, Error> {
        if !self.group.share()?.members.contains_key(id) {
            return Err(Error::UnknownMember);
        }
        self.remove_share_member(id);
        Ok(HeartbeatAnswer { epoch: LEAVES, heartbeat_ms: 0, assignment: None })
    }

    pub(super) fn share_session_expired(&mut self, member: MemberId) {
        if self.share().members.contains_key(&member) {
            self.remove_share_member(&member);
            let why = "its session timed out";
            self.effects.push(Effect::Note(Refusal::Removed { member, why }));
        }
    }

    /// Kafka can replay the records only in this order.
    fn remove_share_member(&mut self, id: &MemberId) {
        self.append_share(Record::Current(id.clone(), None));
        self.append_share(Record::Target(id.clone(), None));
        self.append_share(Record::Member(id.clone(), None));
        self.cancel_timer(Timer::Session(id.clone()));
        self.begin_share_epoch();
    }
}

impl Heartbeat {
    /// Validates the request without the group. Like Kafka's, the messages name the request's
    /// fields.
    pub(in crate::group) fn check(&self) -> Result<(), Error> {
        let is_blank = |text: &Text| text.chars().all(|c| c <= ' ');
        let message = if is_blank(&self.member) {
            "MemberId can't be empty."
        } else if check_member(&self.member).is_err() {
            "A member id has 1 to 36 characters."
        } else if self.rack.as_ref().is_some_and(is_blank) {
            "RackId can't be empty."
        } else if self.epoch == JOINS && self.topics.as_ref().is_none_or(Vec::is_empty) {
            "SubscribedTopicNames must be set in first request."
        } else if self.epoch < LEAVES {
            "MemberEpoch is invalid."
        } else {
            return Ok(());
        };
        Err(Error::InvalidRequest(message))
    }

    /// Returns the member's metadata after this heartbeat, if that differs from `before`.
    fn changed_record(&self, before: Option<&MemberRecord>) -> Option<MemberRecord> {
        let has_no_news = self.rack.is_none() && self.topics.is_none();
        if has_no_news && before.is_some_and(|it| it.client == self.client) {
            return None;
        }
        let about = MemberRecord {
            rack: self.rack.clone().or_else(|| before?.rack.clone()),
            client: self.client.clone(),
            topics: match &self.topics {
                Some(topics) => topics.iter().cloned().collect(),
                None => before.map_or_default(|it| it.topics.clone()),
            },
        };
        (before != Some(&about)).then_some(about)
    }
}
