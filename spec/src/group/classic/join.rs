//! `JoinGroup`: new members, and members that may rejoin without a rebalance.

use kraftig_mutable::mutable;

use super::{Classic, ClassicStep, Member, Phase, State};
use crate::group::event::{Answer, Caller, Error, Join, JoinAnswer, Protocol, Timer};
use crate::group::record::{ClassicRecord, Record};
use crate::group::state::{Config, Kind, MemberId};
use crate::group::step::Step;

/// Session timeout of a new member until its first generation. The client may not know its id yet
/// and cannot send heartbeats. Without a timeout, a client that gives up and joins again would
/// leave one member after the other behind (KAFKA-7610).
const FIRST_JOIN_MS: i32 = 5 * 60 * 1000;

/// Maximum number of pending member ids. A client that joins with an id beyond the limit has to
/// join without one.
const MAX_PENDING: usize = 10_000;

impl Step<'_> {
    pub(in crate::group) fn join(&mut self, caller: Caller, mut join: Join) {
        if let Err(error) = join.check(self.context.config) {
            return self.refuse_join(caller, join.member, error);
        }
        if join.rebalance_ms < 0 {
            join.rebalance_ms = join.session_ms;
        }
        match &self.group.kind {
            Kind::Classic(_) => {}
            Kind::Consumer(consumer) if !consumer.members.is_empty() => {
                return self.join_consumers(caller, join);
            }
            kind if kind.is_share() || self.has_members() => {
                return self.refuse_join(caller, "".into(), Error::InconsistentGroupProtocol);
            }
            _ if !join.member.is_empty() => {
                return self.refuse_join(caller, join.member, Error::UnknownMemberId);
            }
            _ => {
                if !Classic::default().supports(&join.protocol_type, &join.protocols) {
                    return self.refuse_join(caller, "".into(), Error::InconsistentGroupProtocol);
                }
                self.create_classic();
            }
        }
        if let Some(step) = self.classic() {
            step.join(caller, join);
        }
    }

    /// Creates a classic group without members in place of another group without members.
    fn create_classic(&mut self) {
        match &self.group.kind {
            Kind::Consumer(_) => self.delete_consumer_records(),
            Kind::Streams(_) => self.delete_streams_records(),
            Kind::Other(_) => self.delete_other_records(),
            Kind::None | Kind::Classic(_) | Kind::Share(_) => {}
        }
        self.append(Record::Classic(Some(ClassicRecord {
            protocol_type: "".into(),
            generation: 0,
            protocol: None,
            leader: None,
            since: self.context.now,
            members: Vec::new(),
        })));
    }

    fn refuse_join(&mut self, caller: Caller, member: MemberId, error: Error) {
        self.answer(caller, Answer::Join(JoinAnswer::refused(member, error)));
    }
}

impl Join {
    /// Validates the request without the group.
    pub(in crate::group) fn check(&self, config: &Config) -> Result<(), Error> {
        let sessions = config.group_min_session_timeout_ms..=config.group_max_session_timeout_ms;
        if sessions.contains(&self.session_ms) { Ok(()) } else { Err(Error::InvalidSessionTimeout) }
    }
}

#[mutable]
impl ClassicStep<'_> {
    fn join(mut self, caller: Caller, join: Join) {
        let member = join.member.clone();
        if !self.has_free_slot(&member) {
            self.answer_join(caller, JoinAnswer::refused("".into(), Error::GroupMaxSizeReached));
            self.remove(&member, Error::GroupMaxSizeReached);
            return self.complete_join_if_all_joined();
        }
        if !self.group.supports_member(&member, &join.protocol_type, &join.protocols) {
            let error = Error::InconsistentGroupProtocol;
            return self.answer_join(caller, JoinAnswer::refused(member, error));
        }
        if member.is_empty() {
            self.join_without_id(caller, join);
        } else if join.instance.is_none() && self.group.pending.remove(&member) {
            self.cancel_timer(Timer::Pending(member.clone()));
            self.add_member(caller, member, join);
        } else {
            self.join_again(caller, join);
        }
    }

    /// Whether the group has fewer members than `group.max.size`. During a rebalance, only members
    /// that have joined count: if the limit was lowered, the last ones to join are removed.
    fn has_free_slot(&self, member: &MemberId) -> bool {
        let max = usize::try_from(self.context.config.group_max_size).unwrap_or_default();
        let known = self.group.members.get(member);
        match self.group.state {
            State::Empty => true,
            State::PreparingRebalance(_) => {
                self.group.members.len() < max
                    || known.is_some_and(Member::has_joined)
                    || self.group.members.values().filter(|member| member.has_joined()).count()
                        < max
            }
            State::CompletingRebalance | State::Stable => {
                known.is_some() || self.group.members.len() < max
            }
        }
    }

    fn join_without_id(&mut self, caller: Caller, join: Join) {
        let id = join.new_id.clone();
        let replaced =
            join.instance.as_ref().and_then(|instance| self.group.static_member(instance));
        if let Some(replaced) = replaced.cloned() {
            return self.replace_static_member(caller, &replaced, join);
        }
        if join.instance.is_some() || !join.knows_id_first {
            return self.add_member(caller, id, join);
        }
        if self.group.pending.len() < MAX_PENDING {
            self.group.pending.insert(id.clone());
            self.set_timer(Timer::Pending(id.clone()), join.session_ms);
        }
        self.answer_join(caller, JoinAnswer::refused(id, Error::MemberIdRequired));
    }

    fn add_member(&mut self, caller: Caller, id: MemberId, join: Join) {
        if let State::PreparingRebalance(Some(first)) = &mut self.group.state {
            first.has_grown = true;
        }
        if self.group.members.is_empty() {
            self.group.protocol_type = Some(join.protocol_type);
            self.group.leader.get_or_insert_with(|| id.clone());
        }
        let member = Member {
            instance: join.instance,
            client: join.client,
            session_ms: join.session_ms,
            rebalance_ms: join.rebalance_ms,
            protocols: join.protocols,
            assignment: bytes::Bytes::new(),
            phase: Phase::Joins { caller, is_new: true },
        };
        self.group.members.insert(id.clone(), member);
        self.set_timer(Timer::Session(id), FIRST_JOIN_MS);
        self.prepare_rebalance();
    }

    fn join_again(&mut self, caller: Caller, join: Join) {
        let id = join.member.clone();
        if let Err(error) = self.group.check(&id, join.instance.as_ref()) {
            return self.answer_join(caller, JoinAnswer::refused(id, error));
        }
        let Some(member) = self.group.members.get_mut(&id) else { return };
        let has_changed = member.protocols != join.protocols;
        let is_leader = self.group.leader.as_ref() == Some(&id);
        let may_stay = match self.group.state {
            // The client retries because the response was lost.
            State::CompletingRebalance => !has_changed,
            // A leader rejoins to start a rebalance when topics have changed, which only the
            // members detect.
            State::Stable => !has_changed && !is_leader,
            State::Empty | State::PreparingRebalance(_) => false,
        };
        if may_stay {
            let answer = self.group.joined(&id);
            return self.answer_join(caller, answer);
        }
        let is_new = matches!(member.phase, Phase::Joins { is_new: true, .. });
        let before = std::mem::replace(&mut member.phase, Phase::Joins { caller, is_new });
        member.protocols = join.protocols;
        member.rebalance_ms = join.rebalance_ms;
        member.session_ms = join.session_ms;
        let error = match before {
            Phase::Syncs(_) => Error::RebalanceInProgress,
            // Kafka 4.2 never responds to the earlier request (KAFKA-20938).
            _ => Error::NotCoordinator,
        };
        self.refuse(&id, before, error);
        self.prepare_rebalance();
    }

    /// Replaces a static member that has restarted without its member id (KIP-345).
    fn replace_static_member(&mut self, caller: Caller, replaced: &MemberId, join: Join) {
        let Some(mut member) = self.group.members.remove(replaced) else { return };
        let id = join.new_id;
        self.refuse(replaced, member.phase, Error::FencedInstanceId);
        self.cancel_timer(Timer::Session(replaced.clone()));
        let was_leader = self.group.leader.as_ref() == Some(replaced);
        if was_leader {
            self.group.leader = Some(id.clone());
        }
        let has_same_topics = self.has_same_topics(&member.protocols, &join.protocols);
        member.client = join.client;
        member.protocols = join.protocols;
        member.rebalance_ms = join.rebalance_ms;
        member.session_ms = join.session_ms;
        self.group.members.insert(id.clone(), member);
        self.restart_session(&id);
        let may_stay = self.group.state == State::Stable
            && has_same_topics
            && self.group.choose_protocol() == self.group.protocol
            && self.context.fits_record(&self.group.as_record());
        if !may_stay {
            // In `CompletingRebalance` the leader may already assign to the former id (KAFKA-9801).
            if let Some(member) = self.group.members.get_mut(&id) {
                member.phase = Phase::Joins { caller, is_new: false };
            }
            return self.prepare_rebalance();
        }
        // Without the record, the next coordinator would fence the member by its former id
        // (KAFKA-10284).
        self.append();
        let mut answer = self.group.joined(&id);
        if join.can_skip_assignment {
            answer.skips_assignment = was_leader;
        } else if was_leader {
            // Without KIP-814, a leader would assign. So the response names the former id as the
            // leader.
            answer.leader = replaced.clone();
            answer.members.clear();
        }
        self.answer_join(caller, answer);
    }

    /// Whether the subscribed topics are unchanged. Kafka 4.2 does not check this, and new topics
    /// are read by no member (KAFKA-12759). Comparing the whole metadata is too strict: Kafka
    /// Streams encodes it differently each time.
    fn has_same_topics(&self, before: &[Protocol], after: &[Protocol]) -> bool {
        let topics = |protocols: &[Protocol]| {
            let protocol = protocols
                .iter()
                .find(|protocol| Some(&protocol.name) == self.group.protocol.as_ref())?;
            let mut topics = self.context.embedded.topics(&protocol.metadata)?;
            topics.sort_unstable();
            Some(topics)
        };
        !self.group.has_consumers() || topics(before) == topics(after)
    }
}
