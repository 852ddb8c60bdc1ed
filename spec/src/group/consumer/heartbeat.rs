//! `ConsumerGroupHeartbeat`: members join, send heartbeats and leave. Requests are validated before
//! anything changes.

use kraftig_mutable::mutable;

use super::members::AWAY;
use super::{Assignor, Consumer, Member};
use crate::group::event::{Answer, Caller, ConsumerAnswer, ConsumerHeartbeat, Error, Timer};
use crate::group::record::{MemberRecord, MemberState, Partitions, Record};
use crate::group::state::{Config, Kind, MemberId, Text};
use crate::group::step::Step;

/// The epoch of a joining member.
const JOINS: i32 = 0;
/// The epoch of a member that leaves permanently.
const LEAVES: i32 = -1;

#[mutable]
impl Step<'_> {
    pub(in crate::group) fn consumer_heartbeat(
        &mut self,
        caller: Caller,
        heartbeat: &ConsumerHeartbeat,
    ) {
        let answer = heartbeat.check(self.context.config).and_then(|()| match heartbeat.epoch {
            LEAVES | AWAY => self.leave_by_heartbeat(heartbeat),
            _ => self.handle_heartbeat(heartbeat),
        });
        self.answer(caller, Answer::ConsumerHeartbeat(answer));
    }

    fn handle_heartbeat(&mut self, heartbeat: &ConsumerHeartbeat) -> Result<ConsumerAnswer, Error> {
        let id = if heartbeat.member.is_empty() { &heartbeat.new_id } else { &heartbeat.member };
        let upgraded = if heartbeat.epoch == JOINS { self.upgraded()? } else { None };
        let consumer = upgraded.as_ref().unwrap_or_else(|| self.consumer());
        let former = self.admit(consumer, heartbeat, id)?;
        if heartbeat.topics.is_some() || heartbeat.regex.is_some() {
            let before = consumer.members.get(former.as_ref().unwrap_or(id));
            let about = updated_record(before.map(|member| &*member.about), heartbeat);
            if !self.context.fits_record(&Record::Member(id.clone(), Some(Box::new(about)))) {
                return Err(Error::TooLarge);
            }
        }
        let upgraded_in = upgraded.as_ref().map(|consumer| consumer.epoch);
        let was_downgraded = matches!(&self.group.kind, Kind::Classic(it) if it.is_downgraded());
        if let Some(consumer) = upgraded {
            self.upgrade(consumer);
        }
        let rejoins = heartbeat.epoch == JOINS && self.consumer().members.contains_key(id);
        if let Some(former) = former {
            self.replace_member(&former, id);
        }

        let before = self.consumer().members.get(id).map(|member| &*member.about);
        let about = updated_record(before, heartbeat);
        let subscription_changed = self.update_member(id, about);
        // A static member that replaces a classic one begins no epoch. The classic group may have
        // been in a rebalance, or not have noticed new partitions yet.
        if upgraded_in == Some(self.consumer().epoch)
            && (was_downgraded || !self.consumer().targets_match(self.context.topics))
        {
            self.maybe_bump_group_epoch(true);
        }
        self.assign(self.options.assignment_interval_ms);
        let owned = heartbeat.owned.as_ref();
        let has_new_partitions = self.reconcile(id, subscription_changed, owned, rejoins);
        self.set_session_timer(id);

        let Some(Member { current, .. }) = self.consumer().members.get(id) else {
            return Err(Error::UnknownMemberId);
        };
        let is_full = heartbeat.rebalance_ms != -1
            && (heartbeat.topics.is_some() || heartbeat.regex.is_some())
            && heartbeat.owned.is_some();
        let sends_assignment = heartbeat.epoch == JOINS || is_full || has_new_partitions;
        Ok(ConsumerAnswer {
            member: id.clone(),
            epoch: current.epoch,
            heartbeat_ms: self.context.config.group_consumer_heartbeat_interval_ms,
            assignment: sends_assignment.then(|| current.assigned.clone()),
        })
    }

    /// Validates a heartbeat. Returns the static member that the sender replaces, if any.
    fn admit(
        &self,
        consumer: &Consumer,
        heartbeat: &ConsumerHeartbeat,
        id: &MemberId,
    ) -> Result<Option<MemberId>, Error> {
        let joins = heartbeat.epoch == JOINS;
        match &self.group.kind {
            Kind::Consumer(_) => {}
            Kind::None | Kind::Classic(_) if joins => {}
            _ => return Err(Error::GroupIdNotFound),
        }
        let member = consumer.members.get(id);
        let owner = heartbeat.instance.as_ref().and_then(|name| consumer.with_instance(name));
        // A static member that returns replaces only itself (KAFKA-20601).
        let max = self.context.config.group_consumer_max_size;
        if member.is_none() && owner.is_none() && consumer.members.len() >= max.max(0) as usize {
            return Err(Error::GroupMaxSizeReached);
        }
        let former = match (joins, owner) {
            (true, owner) => consumer.admit_joining(heartbeat, id, owner)?,
            (false, None) if heartbeat.instance.is_some() => return Err(Error::UnknownMemberId),
            (false, Some((owner, _))) if owner != id => return Err(Error::FencedInstanceId),
            (false, _) => {
                member.ok_or(Error::UnknownMemberId)?.check_epoch(heartbeat)?;
                None
            }
        };
        if let Some(regex) = heartbeat.regex.as_ref().filter(|regex| !regex.is_empty())
            && !consumer.has_regex(regex)
            && let Some(error) = self.context.topics.regex_error(regex)
        {
            let message = format!(
                "SubscribedTopicRegex `{regex}` is not a valid regular expression: {error}."
            );
            return Err(Error::InvalidRegularExpression(message));
        }
        Ok(former)
    }

    /// Updates a member's metadata, and begins a new epoch if the group needs a new assignment.
    /// Returns whether the member's subscription has changed.
    pub(in crate::group) fn update_member(&mut self, id: &MemberId, about: MemberRecord) -> bool {
        let config = self.context.config;
        let consumer = self.consumer();
        let member = consumer.members.get(id);
        let former_regex = member.and_then(Member::regex).cloned();
        let last_search = consumer.last_search();
        let mut names_changed = false;
        let mut assignor_changed = false;
        if member.is_none_or(|member| *member.about != about) {
            names_changed = match member {
                Some(member) => member.about.topics != about.topics,
                None => !about.topics.is_empty(),
            };
            let assignor = consumer.assignor(config);
            self.append(Record::Member(id.clone(), Some(Box::new(about))));
            // Otherwise members that return with another assignor would retain the assignment of
            // the former one (KAFKA-20434).
            assignor_changed = self.consumer().assignor(config) != assignor;
        }

        let regex = self.consumer().members.get(id).and_then(Member::regex).cloned();
        let regex_changed = regex != former_regex;
        if regex_changed
            && let Some(former) = former_regex
            && !self.consumer().has_regex(&former)
        {
            self.append(Record::Regex(former, None));
        }
        self.search(last_search);

        let consumer = self.consumer();
        // The matches of a new expression are still unknown. The result of their lookup begins a
        // new epoch.
        let regex_is_known = regex.is_none_or(|regex| consumer.regexes.contains_key(&regex));
        let is_required = consumer.epoch == 0
            || names_changed
            || assignor_changed
            || regex_changed && regex_is_known;
        if is_required || consumer.soft.topics_version != Some(self.context.topics.version()) {
            self.maybe_bump_group_epoch(is_required);
        }
        names_changed || regex_changed
    }

    /// Moves a member one step towards its target assignment. Returns whether its partitions have
    /// changed.
    ///
    /// A member that `rejoins` has lost its partitions, and reads their offsets again. They get new
    /// assignment epochs, so that a delayed commit cannot replace a later one.
    pub(in crate::group) fn reconcile(
        &mut self,
        id: &MemberId,
        subscription_changed: bool,
        owned: Option<&Partitions>,
        rejoins: bool,
    ) -> bool {
        let consumer = self.consumer();
        let Some(member) = consumer.members.get(id) else { return false };
        let resets_epochs = rejoins && self.options.records_assignment_history;
        let next = consumer.next_assignment(id, self.context.topics, subscription_changed, owned);
        let next = match next {
            Some(next) => next,
            None if resets_epochs && consumer.has_received_before(id, member.current.epoch) => {
                member.current.clone()
            }
            None => return false,
        };
        let epochs =
            if resets_epochs { next.initial_epochs() } else { consumer.next_epochs(id, &next) };
        let has_changed = next.assigned != member.current.assigned;
        let revocation_ms = member.about.rebalance_ms;
        let is_classic = member.about.classic.is_some();
        let had_timer = member.current.has_to_revoke();
        let needs_timer = next.has_to_revoke();
        self.append_current(id, next, epochs);
        if is_classic {
            // The timer of a classic member is for its next `JoinGroup` or `SyncGroup`.
        } else if needs_timer {
            self.set_timer(Timer::Revocation(id.clone()), revocation_ms);
        } else if had_timer {
            self.cancel_timer(Timer::Revocation(id.clone()));
        }
        has_changed
    }

    fn leave_by_heartbeat(
        &mut self,
        heartbeat: &ConsumerHeartbeat,
    ) -> Result<ConsumerAnswer, Error> {
        let Kind::Consumer(consumer) = &self.group.kind else { return Err(Error::GroupIdNotFound) };
        let id = &heartbeat.member;
        match &heartbeat.instance {
            Some(instance) => match consumer.with_instance(instance) {
                Some((owner, _)) if owner == id => {}
                Some(_) => return Err(Error::FencedInstanceId),
                None => return Err(Error::UnknownMemberId),
            },
            None if consumer.members.contains_key(id) => {}
            None => return Err(Error::UnknownMemberId),
        }
        match heartbeat.epoch {
            AWAY => self.leave_temporarily(id),
            _ => self.remove_members(std::slice::from_ref(id)),
        }
        let (member, epoch) = (id.clone(), heartbeat.epoch);
        Ok(ConsumerAnswer { member, epoch, heartbeat_ms: 0, assignment: None })
    }
}

impl Consumer {
    /// Validates a joining member. Returns the static member that it replaces, if any.
    fn admit_joining(
        &self,
        heartbeat: &ConsumerHeartbeat,
        id: &MemberId,
        owner: Option<(&MemberId, &Member)>,
    ) -> Result<Option<MemberId>, Error> {
        // A static member may join again after a lost response or after it was fenced. Kafka 4.2
        // refuses it with `UNRELEASED_INSTANCE_ID`, which terminates a Java client
        // (apache/kafka#23542).
        if let Some(member) = self.members.get(id) {
            if member.about.instance == heartbeat.instance {
                return Ok(None);
            }
            let message = format!("Member {id} can't change its InstanceId.");
            return Err(Error::InvalidRequest(message));
        }
        let Some((owner, member)) = owner else { return Ok(None) };
        if member.current.epoch != AWAY && member.about.classic.is_none() {
            return Err(Error::UnreleasedInstanceId(format!(
                "member {owner} has this group.instance.id and has not left"
            )));
        }
        Ok(Some(owner.clone()))
    }
}

#[mutable]
impl Member {
    /// Checks the member's epoch. The previous epoch is valid too if the member owns no partitions
    /// that it has lost since: the response with the new epoch may have been lost.
    fn check_epoch(&self, heartbeat: &ConsumerHeartbeat) -> Result<(), Error> {
        let (epoch, known) = (heartbeat.epoch, self.current.epoch);
        let has_only_its_own = || {
            let assigned = &self.current.assigned;
            heartbeat.owned.as_ref().is_some_and(|owned| {
                owned.iter().all(|(topic, partitions)| {
                    assigned.get(topic).is_some_and(|assigned| partitions.is_subset(assigned))
                })
            })
        };
        let is_known = epoch == known
            || epoch < known && epoch == self.current.previous_epoch && has_only_its_own();
        if !is_known {
            return Err(Error::FencedMemberEpoch(format!(
                "the member is in epoch {known}, not in {epoch}: it has to give up all its partitions and join again"
            )));
        }
        let has_none = heartbeat.owned.as_ref().is_some_and(Partitions::is_empty);
        if self.current.state == MemberState::Unknown && !has_none {
            return Err(Error::FencedMemberEpoch(
                "a newer release has left the member in a state that this one does not know: it has to give up all its \
                 partitions and join again"
                    .to_owned(),
            ));
        }
        Ok(())
    }
}

/// Returns a member's metadata after a heartbeat.
fn updated_record(before: Option<&MemberRecord>, heartbeat: &ConsumerHeartbeat) -> MemberRecord {
    let or_before = |now: &Option<Text>, before: Option<&Option<Text>>| {
        now.as_ref().or_else(|| before?.as_ref()).cloned()
    };
    let rebalance_ms = match heartbeat.rebalance_ms {
        -1 => before.map_or(-1, |before| before.rebalance_ms),
        ms => ms,
    };
    MemberRecord {
        instance: or_before(&heartbeat.instance, before.map(|before| &before.instance)),
        rack: or_before(&heartbeat.rack, before.map(|before| &before.rack)),
        client: heartbeat.client.clone(),
        topics: match &heartbeat.topics {
            Some(topics) => topics.iter().cloned().collect(),
            None => before.map_or_default(|before| before.topics.clone()),
        },
        regex: or_before(&heartbeat.regex, before.map(|before| &before.regex))
            .or_else(|| Some("".into())),
        rebalance_ms,
        assignor: or_before(&heartbeat.assignor, before.map(|before| &before.assignor)),
        classic: None,
    }
}

impl ConsumerHeartbeat {
    /// Validates the request without the group. Like Kafka's, the messages name the request's
    /// fields.
    pub(in crate::group) fn check(&self, config: &Config) -> Result<(), Error> {
        let refuse = |message: &str| Err(Error::InvalidRequest(message.to_owned()));
        let is_blank = |text: &Text| text.chars().all(|c| c <= ' ');
        let is_given_but_blank = |text: &Option<Text>| text.as_ref().is_some_and(is_blank);
        let needs_id = self.epoch > 0 || self.epoch == LEAVES;
        if is_blank(&self.member) && (needs_id || self.new_id.is_empty()) {
            return refuse("MemberId can't be empty.");
        }
        if is_given_but_blank(&self.instance) {
            return refuse("InstanceId can't be empty.");
        }
        if is_given_but_blank(&self.rack) {
            return refuse("RackId can't be empty.");
        }
        match self.epoch {
            JOINS if self.rebalance_ms == -1 => {
                return refuse("RebalanceTimeoutMs must be provided in first request.");
            }
            JOINS if self.owned.as_ref().is_none_or(|owned| !owned.is_empty()) => {
                return refuse("TopicPartitions must be empty when (re-)joining.");
            }
            JOINS if self.topics.is_none() && self.regex.is_none() => {
                return refuse(
                    "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
                );
            }
            AWAY if self.instance.is_none() => return refuse("InstanceId can't be null."),
            ..AWAY => return refuse("MemberEpoch is invalid."),
            _ => {}
        }
        if let Some(name) = &self.assignor
            && (!config.group_consumer_assignors.contains(name) || Assignor::named(name).is_none())
        {
            return Err(Error::UnsupportedAssignor(format!(
                "ServerAssignor {name} is not supported. Supported assignors: {}.",
                config.group_consumer_assignors.join(", ")
            )));
        }
        Ok(())
    }
}
