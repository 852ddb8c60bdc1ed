//! Puts the steps of all voters into one order, and pairs each received message with its sender.
//!
//! Traces have no common clock. Each node keeps the order of its steps, and a message is received
//! after it could be sent. Every such order is one in which the cluster could have run.

use std::collections::HashMap;

use kraftig_spec::model::quorum::{ActionKind, Message};
use kraftig_spec::quorum::{Answer, Batch, FetchAnswer, ReadFrom, Request, Response};
use kraftig_spec::types::NodeId;

use super::steps::{Input, Step};
use crate::runs::NotFollowed;

/// A step in the common order.
pub(super) struct Ordered<'a> {
    pub(super) step: &'a Step,
    /// The requests that are sent before the step. Traces show only the requests that arrive, so
    /// each is sent at the last possible time.
    pub(super) sent: Vec<Message>,
    /// The parked fetches that are lost before the step, because their leader has stopped.
    pub(super) lost: Vec<Message>,
    /// The message that the step receives.
    pub(super) received: Received,
}

pub(super) enum Received {
    Nothing,
    /// A request, and the number of entries with which its response arrives, if it does.
    Request(Message, Option<usize>),
    /// The response of the step with this index.
    Response(usize),
}

/// A traced request with its sender and its receiver.
type Key<'a> = (NodeId, NodeId, &'a Request);

/// A request that a node could send at some time.
struct Offer<'a> {
    projected: &'a Request,
    /// The index of the step after which the node no longer sends it.
    until: Option<usize>,
}

/// Merges the steps of each voter.
pub(super) fn merge(nodes: &[Vec<Step>]) -> Result<Vec<Ordered<'_>>, NotFollowed> {
    let mut merger = Merger::default();
    let mut next = vec![0_usize; nodes.len()];
    loop {
        let heads =
            || (0..nodes.len()).filter_map(|node| Some((node, nodes[node].get(next[node])?)));
        let ranked = heads().filter_map(|(node, step)| Some((merger.rank(step)?, node)));
        let Some((_, node)) = ranked.min() else {
            let blocked: Vec<&Step> = heads().map(|(_, step)| step).collect();
            return blocked
                .split_first()
                .map_or(Ok(merger.ordered), |(first, others)| Err(never_sent(first, others)));
        };
        let (earlier, later) = nodes[node].split_at(next[node]);
        merger.push(earlier.last(), &later[0]);
        next[node] += 1;
    }
}

/// Returns the error for nodes that all wait for a message. One of them is the cause.
fn never_sent(first: &Step, others: &[&Step]) -> NotFollowed {
    let mut why = "no voter has sent this message".to_owned();
    for other in others {
        why = format!("{why}; nor that of {}", other.place);
    }
    NotFollowed::NotAllowed { place: first.place.clone(), why }
}

/// Returns the entries of a response.
pub(super) fn entries<P>(response: &Response<Vec<Batch<P>>>) -> &[Batch<P>] {
    match &response.answer {
        Answer::Fetch(FetchAnswer { records: Some(batches), .. }) => batches,
        _ => &[],
    }
}

/// Whether a response that was sent can arrive in this form: with the first of its batches.
fn can_arrive_as(sent: &Response<ReadFrom>, arrived: &Response<Vec<Batch<u32>>>) -> bool {
    let has_batches = match &sent.answer {
        Answer::Fetch(FetchAnswer { records: Some(read), .. }) => {
            entries(arrived).last().is_some_and(|last| last.end() <= read.end)
        }
        _ => true,
    };
    has_batches && sent.map(|_| ()) == arrived.map(|_| ())
}

#[derive(Default)]
struct Merger<'a> {
    ordered: Vec<Ordered<'a>>,
    offers: HashMap<Key<'a>, Offer<'a>>,
    /// The responses that have not arrived, the oldest first, each with the index of its step.
    replies: HashMap<Key<'a>, Vec<(usize, &'a Response<ReadFrom>)>>,
    /// The fetches that are parked. They are still in flight.
    parked: Vec<Message>,
}

impl<'a> Merger<'a> {
    /// Returns `None` if the message of a step is not sent yet. Of the other steps, the one with
    /// the lowest rank is next. As in a healthy cluster, messages arrive before timers fire.
    fn rank(&self, step: &'a Step) -> Option<u8> {
        match &step.input {
            Input::Start | Input::Ignored(_) | Input::Local(ActionKind::Flush) => Some(0),
            Input::Response { from, request, response } => {
                self.reply((step.node, *from, request), response).map(|_| 1)
            }
            Input::Request { from, request, .. } => {
                let key = (*from, step.node, request);
                // A sender repeats a request only after the response has arrived or is lost.
                let is_repeated = self.replies.get(&key).is_some_and(|all| !all.is_empty());
                self.offers.contains_key(&key).then_some(if is_repeated { 6 } else { 2 })
            }
            Input::Append(_) => Some(3),
            Input::Local(ActionKind::Crash) => Some(4),
            Input::Local(_) => Some(5),
        }
    }

    /// Returns the position of the oldest reply that can arrive as this response.
    fn reply(&self, key: Key<'a>, response: &Response<Vec<Batch<u32>>>) -> Option<usize> {
        self.replies.get(&key)?.iter().position(|(_, sent)| can_arrive_as(sent, response))
    }

    /// Adds a step that has a rank. `previous` is the last step of the same node.
    fn push(&mut self, previous: Option<&'a Step>, step: &'a Step) {
        let index = self.ordered.len();
        let (sent, lost) = (Vec::new(), Vec::new());
        self.ordered.push(Ordered { step, sent, lost, received: Received::Nothing });
        match &step.input {
            Input::Request { from, request, reply } => {
                let key = (*from, step.node, request);
                let message = self.receive(key, index);
                match reply {
                    Some(reply) => {
                        self.replies.entry(key).or_default().push((index, &reply.traced));
                    }
                    None => self.parked.push(message.clone()),
                }
                self.ordered[index].received = Received::Request(message, None);
            }
            Input::Response { from, request, response } => {
                let key = (step.node, *from, request);
                let position = self.reply(key, response).expect("the step has a rank");
                let (origin, _) = self.replies.entry(key).or_default().remove(position);
                if let Received::Request(_, arrives) = &mut self.ordered[origin].received {
                    *arrives = Some(entries(response).len());
                }
                self.ordered[index].received = Received::Response(origin);
            }
            Input::Local(ActionKind::Crash) => {
                let parked = std::mem::take(&mut self.parked).into_iter();
                (self.ordered[index].lost, self.parked) =
                    parked.partition(|message| message.to == step.node);
            }
            Input::Start | Input::Local(_) | Input::Append(_) | Input::Ignored(_) => {}
        }
        let before = previous.into_iter().flat_map(|it| &it.requests).map(|it| (it, Some(index)));
        for (it, until) in before.chain(step.requests.iter().map(|it| (it, None))) {
            let offer = Offer { projected: &it.projected, until };
            self.offers.insert((step.node, it.to, &it.traced), offer);
        }
    }

    /// Returns the request that the step with this index receives: a parked one, or else a new
    /// copy.
    fn receive(&mut self, key: Key<'a>, index: usize) -> Message {
        let Offer { projected, until } = self.offers[&key];
        let message = Message { from: key.0, to: key.1, request: projected.clone(), answer: None };
        match self.parked.iter().position(|parked| *parked == message) {
            Some(position) => drop(self.parked.remove(position)),
            None => self.ordered[until.unwrap_or(index)].sent.push(message.clone()),
        }
        message
    }
}
