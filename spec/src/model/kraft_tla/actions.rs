//! Actions and their results, without symmetry reduction.

use super::bounds::Bounds;
use super::message::{
    self, DETAIL, DETAIL_EPOCH, FENCED, FENCED_LEADER_EPOCH, GRANTED, Kind, LAST, Message,
    NOT_LEADER, OFFSET, UNKNOWN_LEADER_EPOCH,
};
use super::server::{
    ENDS, EPOCH, Election, FETCH, FETCH_TARGET, HIGH, LEADER, ROLE, Role, Server, VOTED, VOTES,
    end_of,
};
use super::state::{Progress, State};

/// An action.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Action {
    /// The kind of the action.
    pub what: ActionKind,
    /// The acting server; servers count from 1.
    pub server: u8,
    /// The value that a client proposes; 0 for other actions.
    pub value: u8,
    /// The message that the server handles.
    pub message: Option<Message>,
}

named_enum! {
    /// The kind of an action. Its name is that of its witness.
    #[derive(Hash)]
    #[allow(missing_docs, reason = "each has a description")]
    pub enum ActionKind {
        Restart = "action: restart",
        RequestVote = "action: request votes",
        HandleVoteRequest = "action: handle a request for a vote",
        HandleVoteResponse = "action: handle the answer to it",
        BecomeLeader = "action: become leader",
        ClientRequest = "action: take a client's value",
        RefuseFetch = "action: refuse a fetch",
        AnswerDiverging = "action: answer a fetch that diverges",
        AcceptFetch = "action: accept a fetch",
        HandleBeginQuorum = "action: handle a leader's announcement",
        SendFetch = "action: fetch",
        HandleFetched = "action: handle what was fetched",
        HandleDiverging = "action: handle divergence",
        HandleRefused = "action: handle a fetch's refusal or a new epoch",
    }
}

impl ActionKind {
    /// The number of faults: restarts, and timeouts that start an election.
    pub(super) fn faults(self) -> u8 {
        u8::from(matches!(self, Self::Restart | Self::RequestVote))
    }
}

/// Lists the actions that may be possible in a state.
pub(super) fn candidates(
    Bounds { servers, values, .. }: Bounds,
    state: &State,
    mut visit: impl FnMut(Action),
) {
    for server in 1..=servers {
        let mut own = |what, value| visit(Action { what, server, value, message: None });
        own(ActionKind::Restart, 0);
        own(ActionKind::RequestVote, 0);
        own(ActionKind::BecomeLeader, 0);
        own(ActionKind::SendFetch, 0);
        for value in 1..=values {
            own(ActionKind::ClientRequest, value);
        }
    }
    for message in state.messages.iter().filter(|message| message.count() > 0) {
        if let Some(what) = handler(state, *message) {
            let action =
                Action { what, server: message.to(), value: 0, message: Some(message.content()) };
            visit(action);
            // A fetch from the start of a log is valid for two reasons, and TLC counts the result
            // of each.
            if what == ActionKind::AcceptFetch && is_start(*message) {
                visit(action);
            }
        }
    }
}

/// The action with which the receiver handles a message now, if any.
fn handler(state: &State, message: Message) -> Option<ActionKind> {
    let server = state.server(message.to());
    match message.kind() {
        Kind::VoteRequest => Some(ActionKind::HandleVoteRequest),
        Kind::VoteResponse => {
            let handled = after_response(server, message).is_some();
            (handled || server.role() == Role::Candidate).then_some(ActionKind::HandleVoteResponse)
        }
        Kind::BeginQuorumRequest => Some(ActionKind::HandleBeginQuorum),
        Kind::BeginQuorumResponse => None,
        Kind::FetchRequest => {
            Some(if server.role() != Role::Leader || server.epoch() != message.epoch() {
                ActionKind::RefuseFetch
            } else if is_valid(server, message) {
                ActionKind::AcceptFetch
            } else {
                ActionKind::AnswerDiverging
            })
        }
        Kind::Fetched | Kind::Diverging | Kind::Refused => {
            let awaited = server.get(FETCH) == message.get(message::FETCH)
                && server.get(FETCH_TARGET) == u64::from(message.from());
            if !awaited {
                return None;
            }
            match (after_response(server, message), message.kind()) {
                (Some(_), _) => Some(ActionKind::HandleRefused),
                (None, Kind::Diverging) => Some(ActionKind::HandleDiverging),
                (None, _) => Some(ActionKind::HandleFetched),
            }
        }
    }
}

/// The result of an action; `None` if it is not possible.
pub(super) fn apply(bounds: Bounds, state: &State, action: Action) -> Option<State> {
    let is_possible =
        |message| state.is_in_flight(message) && handler(state, message) == Some(action.what);
    let mut next = State::default();
    let happens = action.message.is_none_or(is_possible) && step(bounds, state, action, &mut next);
    happens.then_some(next)
}

/// Computes the result of one of the [`candidates`], whose message is known to be handled in this
/// way. Writes it to `next`; returns false if the action is not possible, and then `next` is
/// unspecified.
pub(super) fn step(bounds: Bounds, state: &State, action: Action, next: &mut State) -> bool {
    let Action { what, server: id, value, message } = action;
    if let Some(message) = message {
        return handle(bounds, state, what, message, next);
    }
    let server = state.server(id);
    match what {
        ActionKind::Restart => restart(bounds, state, id, next),
        ActionKind::RequestVote => request_vote(bounds, state, id, next),
        ActionKind::BecomeLeader => become_leader(bounds, state, id, next),
        ActionKind::SendFetch => send_fetch(state, id, next),
        ActionKind::ClientRequest => {
            let possible =
                server.role() == Role::Leader && state.progress(value) == Progress::Unsent;
            if possible {
                next.copy_from(state);
                next.set(id, server.append(server.get(EPOCH), u64::from(value)));
                next.set_progress(value, Progress::Proposed);
            }
            possible
        }
        _ => false,
    }
}

/// Restarts a server. It keeps its epoch, vote and log, and loses all other state.
fn restart(bounds: Bounds, state: &State, id: u8, next: &mut State) -> bool {
    if state.restarts == bounds.restarts {
        return false;
    }
    let server = state.server(id).without_pending_fetch().with(ROLE, Role::Follower as u64);
    let server = server.with(LEADER, 0).with(VOTES, 0).with(ENDS, 0).with(HIGH, 0);
    next.copy_from(state);
    next.set(id, server);
    next.restarts += 1;
    true
}

fn request_vote(bounds: Bounds, state: &State, id: u8, next: &mut State) -> bool {
    let server = state.server(id);
    let may_campaign = matches!(server.role(), Role::Follower | Role::Candidate | Role::Unattached);
    if state.elections == bounds.elections || !may_campaign {
        return false;
    }
    let epoch = server.get(EPOCH) + 1;
    next.copy_from(state);
    for other in others(bounds, id) {
        let request = Message::new(Kind::VoteRequest, id, other)
            .with(message::EPOCH, epoch)
            .with(OFFSET, server.end() as u64)
            .with(LAST, u64::from(server.last_epoch()));
        if !next.send(request, true) {
            return false;
        }
    }
    let candidate = Election { role: Role::Candidate, epoch: epoch as u8, leader: 0 };
    let server = server.with_election(candidate).without_pending_fetch();
    next.set(id, server.with(VOTED, u64::from(id)).with(VOTES, 1 << (id - 1)));
    next.elections += 1;
    true
}

fn become_leader(bounds: Bounds, state: &State, id: u8, next: &mut State) -> bool {
    let server = state.server(id);
    if server.role() != Role::Candidate || !is_majority(bounds, server.get(VOTES).count_ones()) {
        return false;
    }
    next.copy_from(state);
    for other in others(bounds, id) {
        let request = Message::new(Kind::BeginQuorumRequest, id, other);
        if !next.send(request.with(message::EPOCH, server.get(EPOCH)), true) {
            return false;
        }
    }
    let leader = Election { role: Role::Leader, epoch: server.epoch(), leader: id };
    next.set(id, server.with_election(leader).with(ENDS, 0));
    true
}

fn send_fetch(state: &State, id: u8, next: &mut State) -> bool {
    let server = state.server(id);
    let leader = server.leader();
    if server.role() != Role::Follower
        || leader == 0
        || leader == id
        || server.get(FETCH) > 0
        || server.get(FETCH_TARGET) > 0
    {
        return false;
    }
    let request = Message::new(Kind::FetchRequest, id, leader)
        .with(message::EPOCH, server.get(EPOCH))
        .with(OFFSET, server.end() as u64)
        .with(LAST, u64::from(server.last_epoch()));
    next.copy_from(state);
    next.set(
        id,
        server.with(FETCH, request.get(message::FETCH)).with(FETCH_TARGET, u64::from(leader)),
    );
    next.send(request, false);
    true
}

fn handle(
    bounds: Bounds,
    state: &State,
    what: ActionKind,
    message: Message,
    next: &mut State,
) -> bool {
    let id = message.to();
    let server = state.server(id);
    match what {
        ActionKind::HandleVoteRequest => {
            let (server, response) = vote(server, message);
            reply(state, message, server, response, next)
        }
        ActionKind::HandleVoteResponse => {
            let granted = message.get(DETAIL) == GRANTED;
            let vote = u64::from(granted) << (message.from() - 1);
            let server = match after_response(server, message) {
                Some(election) => server.with_election(election),
                None => server.with(VOTES, server.get(VOTES) | vote),
            };
            consume(state, message, server, next)
        }
        ActionKind::HandleBeginQuorum => {
            let response = Message::new(Kind::BeginQuorumResponse, id, message.from());
            if message.epoch() < server.epoch() {
                let fenced = response.with(DETAIL, FENCED).with(message::EPOCH, server.get(EPOCH));
                return reply(state, message, server, fenced, next);
            }
            let election = after_epoch(server, id, message.from(), message.epoch());
            let response = response.with(message::EPOCH, u64::from(message.epoch()));
            reply(
                state,
                message,
                server.with_election(election).without_pending_fetch(),
                response,
                next,
            )
        }
        ActionKind::RefuseFetch => {
            let error = if server.role() != Role::Leader {
                NOT_LEADER
            } else if message.epoch() < server.epoch() {
                FENCED_LEADER_EPOCH
            } else {
                UNKNOWN_LEADER_EPOCH
            };
            let response = fetch_response(Kind::Refused, message)
                .with(DETAIL, error)
                .with(DETAIL_EPOCH, server.get(EPOCH))
                .with(message::LEADER, server.get(LEADER))
                .with(message::HIGH, server.get(HIGH));
            reply(state, message, server, response, next)
        }
        ActionKind::AnswerDiverging => {
            let (offset, epoch) = server.end_of_epoch(message.get(LAST));
            let response = fetch_response(Kind::Diverging, message)
                .with(DETAIL, offset as u64)
                .with(DETAIL_EPOCH, epoch)
                .with(message::HIGH, server.get(HIGH));
            reply(state, message, server, response, next)
        }
        ActionKind::AcceptFetch => accept_fetch(bounds, state, message, next),
        ActionKind::HandleFetched => {
            let server = server.without_pending_fetch().with(HIGH, message.get(message::HIGH));
            let server = match message.get(DETAIL) {
                0 => server,
                value => server.append(message.get(DETAIL_EPOCH), value),
            };
            consume(state, message, server, next)
        }
        ActionKind::HandleDiverging => {
            let limit = (message.get(DETAIL_EPOCH), message.get(DETAIL));
            let at = |offset: &usize| {
                server
                    .entry(*offset)
                    .is_some_and(|(epoch, _)| (u64::from(epoch), *offset as u64) <= limit)
            };
            let common = (1..=server.end()).rev().find(at).unwrap_or(0);
            consume(state, message, server.truncate(common).without_pending_fetch(), next)
        }
        ActionKind::HandleRefused => {
            let Some(election) = after_response(server, message) else { return false };
            consume(state, message, server.with_election(election).without_pending_fetch(), next)
        }
        _ => false,
    }
}

/// Handles a vote request. Returns the server's new state and its response.
fn vote(server: Server, request: Message) -> (Server, Message) {
    let response = Message::new(Kind::VoteResponse, request.to(), request.from());
    if request.epoch() < server.epoch() {
        let response = response.with(message::EPOCH, server.get(EPOCH));
        return (server, response.with(message::LEADER, server.get(LEADER)).with(DETAIL, FENCED));
    }
    let mut election = server.election();
    if request.epoch() > server.epoch() {
        election = Election { role: Role::Unattached, epoch: request.epoch(), leader: 0 };
    }
    let candidate = u64::from(request.from());
    let log = (u64::from(server.last_epoch()), server.end() as u64);
    let can_vote = match election.role {
        Role::Unattached => true,
        Role::Voted => server.get(VOTED) == candidate,
        _ => false,
    };
    let granted = can_vote && (request.get(LAST), request.get(OFFSET)) >= log;
    let mut next = server;
    if granted {
        election = Election { role: Role::Voted, leader: 0, ..election };
        next = next.with(VOTED, candidate);
    }
    next = next.with_election(election);
    if election.role != server.role() {
        next = next.without_pending_fetch();
    }
    let response = response
        .with(message::EPOCH, u64::from(request.epoch()))
        .with(message::LEADER, u64::from(election.leader))
        .with(DETAIL, if granted { GRANTED } else { 0 });
    (next, response)
}

/// The leader stores the follower's log end offset, commits entries that a majority has, and
/// responds with the next entry.
fn accept_fetch(bounds: Bounds, state: &State, request: Message, next: &mut State) -> bool {
    let (id, end) = (request.to(), request.get(OFFSET));
    let leader = state.server(id).with(end_of(usize::from(request.from()) - 1), end);
    let has = |place: usize, offset: usize| {
        place + 1 == usize::from(id) || leader.get(end_of(place)) >= offset as u64
    };
    let committed = (1..=leader.end()).rev().find(|offset| {
        let count = (0..usize::from(bounds.servers)).filter(|place| has(*place, *offset)).count();
        is_majority(bounds, count as u32)
    });
    let own =
        |offset: &usize| leader.entry(*offset).is_some_and(|(epoch, _)| epoch == leader.epoch());
    let before = leader.high_watermark();
    let high = committed.filter(own).unwrap_or(before);
    let offset = end as usize + 1;
    let (entry_epoch, value) = leader.entry(offset).unwrap_or((0, 0));
    let response = fetch_response(Kind::Fetched, request)
        .with(DETAIL_EPOCH, u64::from(entry_epoch))
        .with(DETAIL, u64::from(value))
        .with(message::HIGH, high.min(offset) as u64);
    if !reply(state, request, leader.with(HIGH, high as u64), response, next) {
        return false;
    }
    for (_, value) in (before + 1..=high).filter_map(|offset| leader.entry(offset)) {
        if next.progress(value) == Progress::Proposed {
            next.set_progress(value, Progress::Acknowledged);
        }
    }
    true
}

/// Whether the leader's log contains the last entry of the follower's log.
fn is_valid(leader: Server, fetch: Message) -> bool {
    let (end, epoch) = leader.end_of_epoch(fetch.get(LAST));
    is_start(fetch) || (fetch.get(OFFSET) <= end as u64 && fetch.get(LAST) == epoch)
}

fn is_start(fetch: Message) -> bool {
    fetch.get(OFFSET) == 0 && fetch.get(LAST) == 0
}

/// Creates the response to a fetch, which contains the whole request.
fn fetch_response(kind: Kind, fetch: Message) -> Message {
    Message::new(kind, fetch.to(), fetch.from()).with(message::FETCH, fetch.get(message::FETCH))
}

/// Removes the request and sends the response. Returns false if this is not possible, because the
/// fetch has already had the same response.
fn reply(
    state: &State,
    request: Message,
    server: Server,
    response: Message,
    next: &mut State,
) -> bool {
    let once = response.kind().is_fetch_response();
    if once && state.was_sent(response) {
        return false;
    }
    consume(state, request, server, next);
    next.send(response, once);
    true
}

/// Removes a message after its receiver has changed to `receiver`. This is always possible.
fn consume(state: &State, message: Message, receiver: Server, next: &mut State) -> bool {
    next.copy_from(state);
    next.deliver(message);
    next.set(message.to(), receiver);
    true
}

/// The new election state of a server after a response with a new epoch or leader; `None` if it has
/// neither.
fn after_response(server: Server, response: Message) -> Option<Election> {
    let (epoch, leader) = (response.responder_epoch(), response.leader());
    let election = server.election();
    if epoch < election.epoch {
        Some(election)
    } else if epoch > election.epoch || response.is_error() {
        Some(after_epoch(server, response.to(), leader, epoch))
    } else if leader != 0 && election.leader == 0 {
        Some(Election { role: Role::Follower, leader, ..election })
    } else {
        None
    }
}

/// The new election state of server `id` after it learns an epoch that is not older than its own,
/// and the leader of this epoch.
fn after_epoch(server: Server, id: u8, leader: u8, epoch: u8) -> Election {
    let election = server.election();
    let consistent = if leader == id {
        election.role == Role::Leader
    } else {
        epoch != election.epoch || leader == 0 || election.leader == 0 || election.leader == leader
    };
    let illegal = Election { role: Role::Illegal, epoch: 0, leader: 0 };
    if !consistent {
        illegal
    } else if epoch > election.epoch && leader == 0 {
        Election { role: Role::Unattached, epoch, leader: 0 }
    } else if epoch > election.epoch || (leader != 0 && election.leader == 0) {
        let leads = matches!(election.role, Role::Follower | Role::Leader);
        if epoch == election.epoch && leads {
            illegal
        } else {
            Election { role: Role::Follower, epoch, leader }
        }
    } else {
        election
    }
}

fn others(bounds: Bounds, id: u8) -> impl Iterator<Item = u8> {
    (1..=bounds.servers).filter(move |other| *other != id)
}

fn is_majority(bounds: Bounds, count: u32) -> bool {
    2 * count > u32::from(bounds.servers)
}
