//! The messages of all nodes according to the senders' traces. Every received message must be one
//! of them.
//!
//! A host name may lead to another node than the intended one. So any node may receive a request.
//! The wrong node must refuse it, unless the sender does not depend on who has responded.

use std::collections::{HashMap, HashSet};

use kraftig_spec::quorum::properties::Entry;
use kraftig_spec::quorum::{
    Answer, Batch, Effect, Error, Fetch, FetchAnswer, Payload, ReadFrom, Request, Response,
    VoterSet,
};
use kraftig_spec::types::{Epoch, NodeId, Offset};

use super::disk::Content;

/// A request: sender, receiver, and content.
type Key = (NodeId, NodeId, Request);

#[derive(Default)]
pub(super) struct Messages {
    /// The requests with their senders.
    sent: HashSet<(NodeId, Request)>,
    /// The responses that were sent and not received yet.
    given: HashMap<Key, Vec<SentResponse>>,
    /// The control records of leaders, by epoch and offset.
    control: HashMap<(Epoch, Offset), Control>,
    pub(super) received: u64,
}

struct SentResponse {
    response: Response<ReadFrom>,
    /// The log's content in the range that the response refers to.
    log: Vec<Entry<Content>>,
}

struct Control {
    value: Content,
    /// The leader, if the record opens an epoch.
    leader: Option<NodeId>,
    voters: Option<VoterSet>,
    /// The CRC of its batch. It is unknown until a follower has fetched the batch, because the
    /// leader's trace does not contain it.
    crc: Option<u32>,
}

/// Returns the sender of a request.
pub fn sender(request: &Request) -> NodeId {
    match request {
        Request::Vote(vote) => vote.candidate.id,
        Request::BeginQuorumEpoch(begin) => begin.leader,
        Request::EndQuorumEpoch(end) => end.leader,
        Request::Fetch(fetch) => fetch.replica.id,
        Request::FetchSnapshot(fetch) => fetch.replica.id,
    }
}

/// The replica id of a client that reads the log. It has no trace, and never counts as a voter.
const CLIENT: NodeId = NodeId(-1);

/// Returns the name under which `node` has sent a request. A node that is unsure of what it has
/// lost fetches as a client.
fn requester(node: NodeId, request: &Request) -> NodeId {
    if sender(request) == CLIENT { CLIENT } else { node }
}

/// Returns whether a node is only known by its address (`controller.quorum.bootstrap.servers`).
fn is_unnamed(node: NodeId) -> bool {
    node.0 < 0
}

/// Returns the request as it was sent. The receiver can change `may_park` of a fetch.
fn as_sent(request: &Request) -> Request {
    match request {
        Request::Fetch(fetch) => Request::Fetch(Fetch { may_park: true, ..fetch.clone() }),
        other => other.clone(),
    }
}

/// Returns the core's response in the form that the driver sends: with the chunk of a snapshot, or
/// with an error if that does not exist.
fn with_chunk(given: &Response<ReadFrom>, sent: &Response<Vec<Batch<u32>>>) -> Response<ReadFrom> {
    let mut read = given.clone();
    if let (Error::None, Answer::FetchSnapshot(read), Answer::FetchSnapshot(sent)) =
        (given.error, &mut read.answer, &sent.answer)
    {
        read.chunk = sent.chunk;
        // The voters are read from the snapshot. They are checked when the snapshot replaces the
        // log.
        read.voters.clone_from(&sent.voters);
    }
    let none = matches!(sent.error, Error::SnapshotNotFound | Error::PositionOutOfRange);
    if given.error == Error::None && none && matches!(given.answer, Answer::FetchSnapshot(_)) {
        read.error = sent.error;
    }
    read
}

impl Messages {
    /// Adds a request that `from` may send from now on.
    pub(super) fn record_request(&mut self, from: NodeId, request: &Request) {
        self.sent.insert((from, as_sent(request)));
    }

    pub(super) fn was_sent(&self, request: &Request) -> Result<(), String> {
        let from = sender(request);
        let is_fetch = matches!(request, Request::Fetch(_) | Request::FetchSnapshot(_));
        if is_fetch && from == CLIENT || self.sent.contains(&(from, as_sent(request))) {
            return Ok(());
        }
        Err(format!("received {request:?}, which node {from} had not sent"))
    }

    /// Adds the response of `by` to a request. `log` is the content of its log.
    pub(super) fn record_response(
        &mut self,
        by: NodeId,
        request: &Request,
        response: &Response<ReadFrom>,
        log: &[Entry<Content>],
    ) {
        let read = match &response.answer {
            Answer::Fetch(FetchAnswer { records: Some(read), .. }) => *read,
            _ => ReadFrom { offset: Offset::ZERO, end: Offset::ZERO },
        };
        let log = log[log.partition_point(|entry| entry.end <= read.offset)..]
            .iter()
            .take_while(|entry| entry.end <= read.end);
        let given = SentResponse { response: response.clone(), log: log.cloned().collect() };
        self.given.entry((sender(request), by, as_sent(request))).or_default().push(given);
    }

    pub(super) fn was_given(
        &self,
        to: NodeId,
        by: NodeId,
        request: &Request,
        response: &Response<Vec<Batch<u32>>>,
    ) -> Result<(), String> {
        match self.find(to, by, request, response) {
            Some(_) => Ok(()),
            None => Err(format!("received {response:?}, which node {by} had not answered")),
        }
    }

    /// Removes a response, because each is received only once.
    pub(super) fn receive(
        &mut self,
        to: NodeId,
        by: NodeId,
        request: &Request,
        response: &Response<Vec<Batch<u32>>>,
    ) {
        let Some((giver, index)) = self.find(to, by, request, response) else { return };
        self.received += 1;
        // That of another node than `by` is not removed, because a third one may have sent it.
        let key = (requester(to, request), giver, as_sent(request));
        if giver == by
            && let Some(given) = self.given.get_mut(&key)
        {
            given.remove(index);
        }
        let Answer::Fetch(FetchAnswer { records: Some(batches), .. }) = &response.answer else {
            return;
        };
        for batch in batches {
            if let Some(control) = self.control.get_mut(&(batch.epoch, batch.base_offset)) {
                control.crc = Some(batch.payload);
            }
        }
    }

    fn find(
        &self,
        to: NodeId,
        by: NodeId,
        request: &Request,
        response: &Response<Vec<Batch<u32>>>,
    ) -> Option<(NodeId, usize)> {
        let (to, request) = (requester(to, request), as_sent(request));
        let is_of = |by: NodeId, given: &[SentResponse]| {
            given.iter().position(|given| self.is(given, response)).map(|index| (by, index))
        };
        let intended = self.given.get(&(to, by, request.clone())).and_then(|it| is_of(by, it));
        let may_be_of_any = is_unnamed(by)
            || response.error != Error::None
            || match request {
                // The request names its receiver, which refuses it if it is another one.
                Request::Vote(_) | Request::BeginQuorumEpoch(_) => false,
                // The sender only stops repeating it.
                Request::EndQuorumEpoch(_) => true,
                // Only the leader of the epoch can respond without an error, and it names itself.
                Request::Fetch(_) | Request::FetchSnapshot(_) => response.leader != Some(by),
            };
        if intended.is_some() || !may_be_of_any {
            return intended;
        }
        let of = |key: &Key| key.0 == to && key.2 == request;
        self.given.iter().filter(|(key, _)| of(key)).find_map(|(key, given)| is_of(key.1, given))
    }

    /// Returns whether a response matches the sent one. Its records must be a non-empty prefix of
    /// the range in the log.
    fn is(&self, given: &SentResponse, response: &Response<Vec<Batch<u32>>>) -> bool {
        let read = with_chunk(&given.response, response);
        if read.map(|_| ()) != response.map(|_| ()) {
            return false;
        }
        let (
            Answer::Fetch(FetchAnswer { records: Some(read), .. }),
            Answer::Fetch(FetchAnswer { records: Some(batches), .. }),
        ) = (&given.response.answer, &response.answer)
        else {
            return true;
        };
        let mut base = read.offset;
        let fits = batches.len() <= given.log.len()
            && batches.iter().zip(&given.log).all(|(batch, entry)| {
                let fits = batch.base_offset == base
                    && batch.end() == entry.end
                    && batch.epoch == entry.epoch
                    && self.holds(batch, &entry.value);
                base = entry.end;
                fits
            });
        fits && !batches.is_empty()
    }

    fn holds(&self, batch: &Batch<u32>, value: &Content) -> bool {
        match value {
            Content::Records(crc) => batch.payload == *crc && batch.voters.is_none(),
            Content::LeaderChange(_) | Content::Voters(_) => {
                let control = self.control.get(&(batch.epoch, batch.base_offset));
                control.is_some_and(|control| {
                    control.voters == batch.voters
                        && control.crc.is_none_or(|crc| crc == batch.payload)
                })
            }
            Content::Unknown => false,
        }
    }

    /// Adds the control records of a leader.
    pub(super) fn record_control(&mut self, effect: &Effect<u32>) {
        let Effect::Append { batches } = effect else { return };
        for batch in batches {
            let (value, leader) = match &batch.payload {
                Payload::LeaderChange { leader, voters, .. } => {
                    (Content::LeaderChange(voters.clone()), Some(*leader))
                }
                Payload::Voters | Payload::Upgrade => {
                    (Content::Voters(batch.voters.clone().unwrap_or_default()), None)
                }
                Payload::Records(_) => continue,
            };
            let control = Control { value, leader, voters: batch.voters.clone(), crc: None };
            self.control.insert((batch.epoch, batch.base_offset), control);
        }
    }

    /// Adds the leader's information to a batch of a follower, whose trace contains only the CRC.
    pub(super) fn add_leader(&self, base: Offset, entry: &mut Entry<Content>) {
        if let Content::Records(crc) = entry.value
            && let Some(control) = self.control.get(&(entry.epoch, base))
            && control.crc == Some(crc)
        {
            entry.value = control.value.clone();
            entry.leader = control.leader;
        }
    }
}
