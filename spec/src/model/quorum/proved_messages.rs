//! Messages that are held back, in the terms of the proof.
//!
//! The proof has no messages: its steps read the history. A message states a fact of that history,
//! which remains true however late it arrives. The step that sends it must establish the fact, and
//! the step that receives it may rely on it.

use super::actions::Action;
use super::proved::{NodeView, Numbering};
use super::state::{Message, World, index};
use crate::model::proof::Relations;
use crate::quorum::{Answer, Error, Request, Vote, VoteAnswer};
use crate::types::ReplicaKey;

/// What a message states.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Fact {
    /// A granted vote, or a request for one: a candidate has voted for itself.
    Vote { voter: u8, epoch: u8, candidate: u8 },
    /// A fetch after a record of its own epoch.
    Acknowledgement { node: u8, epoch: u8, end: u8 },
    /// A leader's response to a fetch.
    Leader { epoch: u8 },
}

/// The facts in the messages of a step.
#[derive(Hash)]
pub(super) struct Held {
    pub(super) received: Option<Fact>,
    pub(super) sent: Option<Fact>,
    /// The present state of the node whose fact is received.
    pub(super) sender: Option<NodeView>,
}

impl Held {
    /// Returns `None` if no node handles the message.
    pub(super) fn of(
        numbering: Numbering,
        before: &World,
        action: Action,
        message: &Message,
    ) -> Option<Self> {
        let request = Fact::of_request(numbering, &message.request);
        let response = Fact::of_response(numbering, message);
        let (received, sent, from) = match action {
            Action::Send(_) => (None, request, message.from),
            Action::Receive(..) => (request, response, message.from),
            Action::Arrive(..) => (response, None, message.to),
            _ => return None,
        };
        let sender = received.map(|_| numbering.node_view(&before.nodes[index(from)]));
        Some(Self { received, sent, sender })
    }

    /// Adds what is known before the step of `actor`, besides its own state.
    pub(super) fn set_before(&self, actor: &NodeView, relations: &mut Relations) {
        let (Some(fact), Some(sender)) = (self.received, &self.sender) else { return };
        sender.set(relations);
        // The log of a candidate changes once its epoch has a leader.
        if sender.has_leader {
            Fact::Leader { epoch: sender.epoch }.set(actor, relations);
        }
        fact.set(actor, relations);
    }

    /// Adds what the step of `actor` must have established.
    pub(super) fn set_after(&self, actor: &NodeView, relations: &mut Relations) {
        if let Some(fact) = self.sent {
            fact.set(actor, relations);
        }
    }
}

impl Fact {
    fn of_request(numbering: Numbering, request: &Request) -> Option<Self> {
        match request {
            Request::Vote(vote) => Self::of_vote(numbering, vote, vote.candidate),
            Request::Fetch(fetch) if fetch.last_fetched_epoch == fetch.epoch => {
                Some(Self::Acknowledgement {
                    node: numbering.node(fetch.replica),
                    epoch: numbering.epoch(fetch.epoch),
                    end: numbering.offset(fetch.offset),
                })
            }
            _ => None,
        }
    }

    fn of_response(numbering: Numbering, message: &Message) -> Option<Self> {
        let response = message.answer.as_ref().filter(|it| it.error == Error::None)?;
        match (&message.request, &response.answer) {
            (Request::Vote(vote), Answer::Vote(VoteAnswer { granted: true })) => {
                Self::of_vote(numbering, vote, vote.voter)
            }
            (_, Answer::Fetch(_) | Answer::FetchSnapshot(_)) => {
                Some(Self::Leader { epoch: numbering.epoch(response.epoch) })
            }
            _ => None,
        }
    }

    /// The proof has no pre-votes.
    fn of_vote(numbering: Numbering, request: &Vote, voter: ReplicaKey) -> Option<Self> {
        (!request.pre_vote).then(|| Self::Vote {
            voter: numbering.node(voter),
            epoch: numbering.epoch(request.epoch),
            candidate: numbering.node(request.candidate),
        })
    }

    fn set(self, actor: &NodeView, relations: &mut Relations) {
        match self {
            Self::Vote { voter, epoch, candidate } => {
                relations.set("vote", &[voter], |it| (it == [epoch, candidate]).then_some(true));
            }
            Self::Acknowledgement { node, epoch, end } => {
                relations.set("acknowledged", &[node], |[e, i]| {
                    (e == epoch && i <= end && actor.has(i, epoch)).then_some(true)
                });
            }
            Self::Leader { epoch } => {
                relations.set("elected", &[], |[e]| (e == epoch).then_some(true));
            }
        }
    }
}
