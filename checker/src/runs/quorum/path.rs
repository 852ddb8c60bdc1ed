//! Takes the model's actions for the ordered steps. Each action is one that the model lists for its
//! current world, and after each step the model's node must have the traced state.

use std::collections::HashMap;
use std::rc::Rc;

use kraftig_spec::model::Walk;
use kraftig_spec::model::quorum::{
    Action, ActionKind, Message, ResponseWithEntries, Scope, Successor, UnboundedModel, World,
};
use kraftig_spec::quorum::properties::Property;
use kraftig_spec::quorum::{Answer, Request, Response, State, VoteAnswer};

use super::order::{Ordered, Received, entries};
use super::steps::{Input, Step};
use crate::runs::NotFollowed;

/// Passes each action to `visit` with the resulting world. Returns the number of refused votes that
/// were mapped to lost responses.
pub(super) fn follow(
    model: UnboundedModel,
    steps: &[Ordered<'_>],
    visit: &mut dyn FnMut(Action, &World),
) -> Result<usize, NotFollowed> {
    let world = model.start_world();
    let mut path = Path { model, world, visit, responses: HashMap::new(), lost_refusals: 0 };
    for (index, ordered) in steps.iter().enumerate() {
        path.step(index, ordered)?;
    }
    Ok(path.lost_refusals)
}

struct Path<'a> {
    model: UnboundedModel,
    world: World,
    visit: &'a mut dyn FnMut(Action, &World),
    /// The responses in flight, by the index of the step that sent them.
    responses: HashMap<usize, Rc<Message>>,
    lost_refusals: usize,
}

impl Path<'_> {
    fn step(&mut self, index: usize, ordered: &Ordered<'_>) -> Result<(), NotFollowed> {
        let Ordered { step, sent, lost, received } = ordered;
        for message in sent {
            self.send(step, message)?;
        }
        for message in lost {
            self.lose(step, message)?;
        }
        match (&step.input, received) {
            (Input::Request { reply: Some(reply), .. }, Received::Request(request, arrives)) => {
                let response = self.respond(step, request, &reply.projected, *arrives)?;
                if arrives.is_none() {
                    return self.lose(step, &response);
                }
                self.responses.insert(index, response);
                Ok(())
            }
            (Input::Response { response, .. }, Received::Response(origin)) => {
                let message = self.responses.remove(origin).expect("a response arrives once");
                self.arrive(step, &message, is_refusal(response))
            }
            // The model has no actions that change nothing.
            _ if is_reached(step, &self.world) => Ok(()),
            (_, Received::Request(request, _)) => {
                self.act(step, Scope::Message(request), ActionKind::Park)
            }
            (Input::Local(kind), _) => self.act(step, Scope::Node(step.node), *kind),
            (Input::Append(batches), _) => {
                for _ in 1..*batches {
                    let mut found =
                        self.enabled(step, Scope::Node(step.node), ActionKind::Propose)?;
                    self.take(step, found.swap_remove(0))?;
                }
                self.act(step, Scope::Node(step.node), ActionKind::Propose)
            }
            (Input::Ignored(what), _) => {
                let state = describe(&step.state);
                Err(not_allowed(step, format!("{what} changes the state to {state}")))
            }
            _ => Err(differs(step, &self.world)),
        }
    }

    /// Returns the model's steps of a kind, at least one. A crash in the trace is an action of its
    /// own, so steps that contain one are left out.
    fn enabled(
        &self,
        step: &Step,
        scope: Scope<'_>,
        kind: ActionKind,
    ) -> Result<Vec<Successor>, NotFollowed> {
        let mut found = self.model.following(&self.world, scope);
        found.retain(|it| it.action.kind() == kind && it.action.crashes_inside() == 0);
        if found.is_empty() {
            let why = format!("no action of the kind '{}' is enabled for {scope:?}", kind.name());
            return Err(not_allowed(step, why));
        }
        Ok(found)
    }

    fn take(&mut self, step: &Step, next: Successor) -> Result<(), NotFollowed> {
        let Successor { action, world, violations, .. } = next;
        let violations = violations | world.violations();
        if let Some(property) = Property::ALL.into_iter().find(|it| violations & it.bit() != 0) {
            return Err(not_allowed(step, format!("'{action}' violates {}", property.name())));
        }
        (self.visit)(action, &world);
        self.world = world;
        Ok(())
    }

    /// Takes the action of a kind that leads to the state of the step.
    fn act(&mut self, step: &Step, scope: Scope<'_>, kind: ActionKind) -> Result<(), NotFollowed> {
        let found = self.enabled(step, scope, kind)?;
        self.reach(step, found)
    }

    /// Takes the first of these successors that has the state of the step.
    fn reach(&mut self, step: &Step, mut found: Vec<Successor>) -> Result<(), NotFollowed> {
        match found.iter().position(|it| is_reached(step, &it.world)) {
            Some(position) => self.take(step, found.swap_remove(position)),
            None => Err(differs(step, &found[0].world)),
        }
    }

    fn send(&mut self, step: &Step, message: &Message) -> Result<(), NotFollowed> {
        let found = self.enabled(step, Scope::Pair(message.from, message.to), ActionKind::Send)?;
        match found.into_iter().find(|it| **newest(&it.world) == *message) {
            Some(next) => self.take(step, next),
            None => Err(not_allowed(step, format!("the model does not send {message:?}"))),
        }
    }

    fn lose(&mut self, step: &Step, message: &Message) -> Result<(), NotFollowed> {
        let mut found = self.enabled(step, Scope::Message(message), ActionKind::Lose)?;
        self.take(step, found.swap_remove(0))
    }

    /// Lets a request arrive, and returns its response. `arrives` is the number of its entries,
    /// unless it is lost.
    fn respond(
        &mut self,
        step: &Step,
        request: &Message,
        traced: &Response<()>,
        arrives: Option<usize>,
    ) -> Result<Rc<Message>, NotFollowed> {
        let mut found = self.enabled(step, Scope::Message(request), kind_of(&request.request))?;
        let model = newest_response(&found[0].world).map(|_| ());
        // A voter of the model grants what a real one refuses only because of its contact with the
        // leader, or because its file lacks the candidate's directory.
        let granted = Response { answer: Answer::Vote(VoteAnswer { granted: true }), ..*traced };
        let is_same = model == *traced || is_refusal(traced) && model == granted;
        if !is_same {
            let (model, traced) = (format!("{model:?}"), format!("{traced:?}"));
            return Err(NotFollowed::Differs { place: step.place.clone(), model, traced });
        }
        if let Some(count) = arrives {
            found.retain(|it| entries(newest_response(&it.world)).len() == count);
            if found.is_empty() {
                return Err(not_allowed(step, format!("no response has {count} entries")));
            }
        }
        self.reach(step, found)?;
        Ok(Rc::clone(newest(&self.world)))
    }

    /// Lets a response arrive.
    ///
    /// The model does not store refusals. If one has another effect there, it is lost instead, and
    /// a timeout ends the campaign that the refusals have ended.
    fn arrive(
        &mut self,
        step: &Step,
        message: &Message,
        is_refusal: bool,
    ) -> Result<(), NotFollowed> {
        let found = self.enabled(step, Scope::Message(message), ActionKind::Arrive)?;
        if !is_refusal || found.iter().any(|it| is_reached(step, &it.world)) {
            return self.reach(step, found);
        }
        self.lost_refusals += 1;
        self.lose(step, message)?;
        if is_reached(step, &self.world) {
            return Ok(());
        }
        self.act(step, Scope::Node(step.node), ActionKind::Timeout)
    }
}

/// Returns the message that the last action has sent.
fn newest(world: &World) -> &Rc<Message> {
    world.messages.last().expect("the action has sent a message")
}

fn newest_response(world: &World) -> &ResponseWithEntries {
    newest(world).answer.as_ref().expect("the action has sent a response")
}

fn is_refusal<R>(response: &Response<R>) -> bool {
    matches!(response.answer, Answer::Vote(VoteAnswer { granted: false }))
}

fn kind_of(request: &Request) -> ActionKind {
    match request {
        Request::Vote(vote) if vote.pre_vote => ActionKind::PreVote,
        Request::Vote(_) => ActionKind::Vote,
        Request::BeginQuorumEpoch(_) => ActionKind::BeginQuorumEpoch,
        Request::EndQuorumEpoch(_) => ActionKind::EndQuorumEpoch,
        Request::Fetch(_) => ActionKind::Fetch,
        Request::FetchSnapshot(_) => ActionKind::FetchSnapshot,
    }
}

/// Returns the model's state of the node of a step.
fn state_of<'a>(step: &Step, world: &'a World) -> &'a State {
    &world.nodes[step.node.0 as usize - 1].state
}

fn is_reached(step: &Step, world: &World) -> bool {
    *state_of(step, world) == step.state
}

fn not_allowed(step: &Step, why: String) -> NotFollowed {
    NotFollowed::NotAllowed { place: step.place.clone(), why }
}

fn differs(step: &Step, world: &World) -> NotFollowed {
    let (model, traced) = (describe(state_of(step, world)), describe(&step.state));
    NotFollowed::Differs { place: step.place.clone(), model, traced }
}

fn describe(state: &State) -> String {
    let log = state.log();
    format!(
        "({:?}, {:?}, {} entries in {:?}, {} flushed, high watermark {:?})",
        state.role(),
        state.election(),
        log.end,
        log.epochs,
        log.flushed,
        state.high_watermark()
    )
}
