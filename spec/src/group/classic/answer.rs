//! Responses to members of a classic group.

use bytes::Bytes;

use super::{Classic, ClassicStep, Member, Phase};
use crate::group::event::{
    Answer, Caller, Effect, Error, JoinAnswer, JoinedMember, SyncAnswer, Timer,
};
use crate::group::state::MemberId;

impl JoinAnswer {
    /// A response without a generation.
    pub(in crate::group) fn refused(member: MemberId, error: Error) -> Self {
        Self {
            error: Some(error),
            generation: -1,
            protocol_type: None,
            protocol: None,
            leader: "".into(),
            skips_assignment: false,
            member,
            members: Vec::new(),
        }
    }
}

impl SyncAnswer {
    /// A response without an assignment.
    pub(in crate::group) fn refused(error: Error) -> Self {
        Self { error: Some(error), protocol_type: None, protocol: None, assignment: Bytes::new() }
    }
}

impl Classic {
    /// Returns the current generation as a response to `JoinGroup`. Only the leader receives all
    /// members.
    pub(super) fn joined(&self, member: &MemberId) -> JoinAnswer {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let joined = |(id, member): (&MemberId, &Member)| JoinedMember {
            member: id.clone(),
            instance: member.instance.clone(),
            metadata: member.metadata(protocol).cloned().unwrap_or_default(),
        };
        let members = if self.leader.as_ref() == Some(member) {
            self.members.iter().map(joined).collect()
        } else {
            Vec::new()
        };
        JoinAnswer {
            error: None,
            generation: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone(),
            leader: self.leader.clone().unwrap_or_default(),
            skips_assignment: false,
            member: member.clone(),
            members,
        }
    }
}

impl ClassicStep<'_> {
    pub(super) fn answer_join(&mut self, caller: Caller, answer: JoinAnswer) {
        self.effects.push(Effect::Answer(caller, Answer::Join(answer)));
    }

    pub(super) fn answer_sync(&mut self, caller: Caller, answer: SyncAnswer) {
        self.effects.push(Effect::Answer(caller, Answer::Sync(answer)));
    }

    /// Completes a member's pending request with an error. Every request needs exactly one
    /// response, as its connection waits for it.
    pub(super) fn refuse(&mut self, member: &MemberId, phase: Phase, error: Error) {
        match phase {
            Phase::Joins { caller, .. } => {
                self.answer_join(caller, JoinAnswer::refused(member.clone(), error));
            }
            Phase::Syncs(caller) => self.answer_sync(caller, SyncAnswer::refused(error)),
            Phase::Idle | Phase::MustSync => {}
        }
    }

    /// Sends a member its assignment.
    pub(super) fn answer_assignment(&mut self, caller: Caller, member: &MemberId) {
        let assignment =
            self.group.members.get(member).map_or_default(|member| member.assignment.clone());
        let answer = SyncAnswer {
            error: None,
            protocol_type: self.group.protocol_type.clone(),
            protocol: self.group.protocol.clone(),
            assignment,
        };
        self.answer_sync(caller, answer);
    }

    /// Restarts the session timeout after a request or response of the member.
    pub(super) fn restart_session(&mut self, member: &MemberId) {
        if let Some(ms) = self.group.members.get(member).map(|member| member.session_ms) {
            self.set_timer(Timer::Session(member.clone()), ms);
        }
    }
}
