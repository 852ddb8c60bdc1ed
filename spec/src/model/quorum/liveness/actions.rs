//! The actions of the liveness model, and the successors of a world.

use std::sync::Arc;

use super::model::{LiveBounds, LiveVoters};
use super::state::{Entry, LiveWorld, Member, NodeSet, ValueStatus, config, summary};
use crate::model::quorum::network::kind;
use crate::model::quorum::state::{id, index};
use crate::quorum::{
    Batch, Config, Contact, Effect, ElectionState, Event, Fetch, NewBatch, Payload, ReadFrom,
    Request, Response, Restored, Role, Timer, VoterChange, requests, start, step,
};
use crate::types::{Epoch, NodeId, Offset};

/// An action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LiveAction {
    /// A node handles a request, and the response arrives: sender, receiver and name of the
    /// request.
    Rpc(NodeId, NodeId, &'static str),
    /// A node has flushed its log.
    Flush(NodeId),
    /// The timer of a node fires.
    Timer(NodeId, Timer),
    /// A timer fires too early, while messages are in flight.
    Early(NodeId, Timer),
    /// A node handles a request, and the response is lost.
    Lose(NodeId, NodeId, &'static str),
    /// A node loses power and restarts; its log keeps this number of entries.
    Crash(NodeId, u8),
    /// A link goes down.
    Cut(NodeId, NodeId),
    /// All links of a node go down.
    Isolate(NodeId),
    /// A link comes up.
    Mend(NodeId, NodeId),
    /// A node finds that it cannot connect to its leader.
    Unreachable(NodeId, NodeId),
    /// A client proposes a value to a leader.
    Propose(NodeId),
    /// The operator requests a leader to add a voter.
    Add(NodeId, NodeId),
    /// The operator requests a leader to remove a voter.
    Remove(NodeId, NodeId),
}

/// The response of a step, and the timers that it set.
#[derive(Default)]
struct Output {
    response: Option<Response<ReadFrom>>,
    timers: Vec<Timer>,
}

impl LiveWorld {
    /// The initial world, with nodes that have never run. If the log contains the voters, the world
    /// begins after epoch 1, with its voters record committed.
    pub(super) fn initial(bounds: LiveBounds) -> Self {
        let LiveBounds { nodes, faults, values, voters } = bounds;
        let all = NodeSet::of_indices(0..usize::from(nodes));
        let (first, desired) = voters.map_or((NodeSet::NONE, NodeSet::NONE), |voters| {
            let LiveVoters { first, adds, removes } = voters;
            let first = usize::from(first);
            let desired = usize::from(removes)..first + usize::from(adds);
            (NodeSet::of_indices(0..first), NodeSet::of_indices(desired))
        });
        let record = Entry { epoch: Epoch(1), value: false, voters: first };
        let member = |node: u8| {
            let votes = first.has(usize::from(node));
            let election = ElectionState { epoch: Epoch(votes.into()), ..ElectionState::default() };
            let log = votes.then_some(record).into_iter().collect();
            Member::start(config(nodes, node, desired), election, log)
        };
        let links = (1 << (nodes * nodes.saturating_sub(1) / 2)) - 1;
        let (members, effects): (_, Vec<_>) = (0..nodes).map(member).unzip();
        let committed = if first == NodeSet::NONE { all } else { first };
        let (status, fired) = (ValueStatus::None, 0);
        let mut world = Self { members, links, faults, values, status, fired, desired, committed };
        for (node, effects) in effects.into_iter().enumerate() {
            world.apply(node, effects);
        }
        world
    }

    /// Returns all steps that change the world.
    pub(super) fn successors(&self) -> Vec<(LiveAction, Self)> {
        let mut found = Vec::new();
        self.messages(&mut found);
        let waiting = if found.is_empty() { self.timers(&mut found) } else { 0 };
        if self.faults > 0 {
            self.faults(waiting, &mut found);
        }
        self.optional_steps(&mut found);
        found
    }

    fn push(&self, action: LiveAction, mut world: Self, found: &mut Vec<(LiveAction, Self)>) {
        world.normalize();
        if world != *self {
            found.push((action, world));
        }
    }

    /// Adds the fast steps: messages and flushes.
    fn messages(&self, found: &mut Vec<(LiveAction, Self)>) {
        for (from, to, request) in self.pending_requests() {
            let mut world = self.clone();
            world.rpc(from, to, &request, true);
            self.push(LiveAction::Rpc(id(from), id(to), kind(&request)), world, found);
        }
        for node in self.indices().filter(|node| self.members[*node].has_unflushed()) {
            let mut world = self.clone();
            let end = world.members[node].state.log.end;
            world.step(node, Event::Flushed { end });
            self.push(LiveAction::Flush(id(node)), world, found);
        }
    }

    /// The requests that nodes send over links that are up.
    fn pending_requests(&self) -> Vec<(usize, usize, Request)> {
        let of = |from: usize| {
            let pending = requests(&self.members[from].state).into_iter();
            pending.map(move |(to, request)| (from, index(to), request))
        };
        self.indices().flat_map(of).filter(|(from, to, _)| self.linked(*from, *to)).collect()
    }

    /// Adds the timers that fire in this round. Returns the nodes whose timers are waiting, a bit
    /// for each.
    fn timers(&self, found: &mut Vec<(LiveAction, Self)>) -> u8 {
        let waits = |node: &usize| {
            let timer = self.members[*node].timer();
            timer.is_some_and(|timer| !self.is_reset_periodically(*node, timer))
        };
        let waiting = NodeSet::of_indices(self.indices().filter(waits)).0;
        let left = waiting & !self.fired;
        let (round, before) = if left == 0 { (waiting, 0) } else { (left, self.fired) };
        for node in self.indices().filter(|node| round & 1 << node != 0) {
            let Some(timer) = self.members[node].timer() else { continue };
            let mut world = Self { fired: before | 1 << node, ..self.clone() };
            world.step(node, Event::TimerFired { timer });
            self.push(LiveAction::Timer(id(node), timer), world, found);
        }
        waiting
    }

    /// Adds the faults. `waiting`: the nodes whose timers fire on schedule.
    fn faults(&self, waiting: u8, found: &mut Vec<(LiveAction, Self)>) {
        let with_fault = || Self { faults: self.faults - 1, ..self.clone() };
        let links_of = |node: usize| {
            let others = self.indices().filter(move |other| *other != node);
            others.fold(0, |links_of, other| links_of | Self::link(node, other))
        };
        for node in self.indices() {
            let Member { state, log } = &self.members[node];
            if waiting & 1 << node == 0
                && let Some(timer) = self.members[node].timer()
            {
                let mut early = with_fault();
                early.step(node, Event::TimerFired { timer });
                self.push(LiveAction::Early(id(node), timer), early, found);
            }
            for keeps in state.log.flushed.0 as usize..=log.len() {
                let mut crash = with_fault();
                crash.crash(node, keeps);
                self.push(LiveAction::Crash(id(node), keeps as u8), crash, found);
            }
            if (self.links & links_of(node)).count_ones() > 1 {
                let cut = Self { links: self.links & !links_of(node), ..with_fault() };
                self.push(LiveAction::Isolate(id(node)), cut, found);
            }
            for other in (node + 1..self.members.len()).filter(|other| self.linked(node, *other)) {
                let cut = Self { links: self.links & !Self::link(node, other), ..with_fault() };
                self.push(LiveAction::Cut(id(node), id(other)), cut, found);
            }
        }
        for (from, to, request) in self.pending_requests() {
            let mut lost = with_fault();
            lost.rpc(from, to, &request, false);
            if lost.members != self.members {
                self.push(LiveAction::Lose(id(from), id(to), kind(&request)), lost, found);
            }
        }
    }

    fn crash(&mut self, node: usize, keeps: usize) {
        let Member { state, log } = &self.members[node];
        let (config, log) = (Arc::clone(&state.config), log[..keeps].to_vec());
        let (restarted, effects) = Member::start(config, state.election, log);
        self.members[node] = restarted;
        self.apply(node, effects);
    }

    /// Adds optional steps that are not faults.
    fn optional_steps(&self, found: &mut Vec<(LiveAction, Self)>) {
        for node in self.indices() {
            for other in (node + 1..self.members.len()).filter(|other| !self.linked(node, *other)) {
                let reconnected =
                    Self { links: self.links | Self::link(node, other), ..self.clone() };
                self.push(LiveAction::Mend(id(node), id(other)), reconnected, found);
            }
            let state = &self.members[node].state;
            if let (Role::Follower { .. }, Some(leader)) = (&state.role, state.election.leader)
                && !self.linked(node, index(leader))
            {
                let mut next = self.clone();
                next.step(node, Event::Unreachable { node: leader });
                self.push(LiveAction::Unreachable(id(node), leader), next, found);
            }
            if state.is_leader() && self.values > 0 && self.status != ValueStatus::Pending {
                let mut proposed =
                    Self { values: self.values - 1, status: ValueStatus::Pending, ..self.clone() };
                let batches = vec![NewBatch { records: 1, payload: 1 }];
                let epoch = state.election.epoch;
                proposed.step(node, Event::Append { epoch, batches });
                self.push(LiveAction::Propose(id(node)), proposed, found);
            }
            if state.is_leader() && self.desired != NodeSet::NONE {
                self.voters(node, found);
            }
        }
    }

    /// Adds the operator's requests to a leader. The core decides whether they are accepted.
    fn voters(&self, leader: usize, found: &mut Vec<(LiveAction, Self)>) {
        let now = NodeSet::of(self.members[leader].state.voters());
        for other in self.indices().filter(|other| now.has(*other) != self.desired.has(*other)) {
            let key = self.members[other].state.config.local;
            let (action, change) = if now.has(other) {
                (LiveAction::Remove(id(leader), id(other)), VoterChange::Remove(key))
            } else {
                let end = self.fetched(leader, other);
                (LiveAction::Add(id(leader), id(other)), VoterChange::Add { key, end })
            };
            let mut changed = self.clone();
            changed.step(leader, Event::ChangeVoters { change });
            self.push(action, changed, found);
        }
    }

    /// The log end offset up to which a node has fetched from a leader.
    fn fetched(&self, leader: usize, other: usize) -> Offset {
        let of = |node: usize| &self.members[node].state;
        let follows = Role::Follower { contact: Contact::Fetched, download: None };
        let election = of(leader).election;
        if of(other).role == follows && of(other).election == election {
            of(other).log.flushed
        } else {
            Offset::ZERO
        }
    }

    /// Whether periodic messages between the nodes reset the timer of `node` again and again. Only
    /// called when no other step changes the state.
    fn is_reset_periodically(&self, node: usize, timer: Timer) -> bool {
        let mut world = self.clone();
        let fetches = |world: &mut Self, from: usize, to: usize| {
            let pending = requests(&world.members[from].state).into_iter();
            let mut fetches = pending.filter(|(receiver, request)| {
                *receiver == id(to) && matches!(request, Request::Fetch(_))
            });
            fetches.next().filter(|_| world.linked(from, to)).map(|(_, request)| request)
        };
        match timer {
            Timer::Fetch => {
                let Some(leader) = world.members[node].state.election.leader.map(index) else {
                    return false;
                };
                let Some(request) = fetches(&mut world, node, leader) else { return false };
                world.rpc(node, leader, &request, true).timers.contains(&timer)
            }
            Timer::CheckQuorum => {
                // Each follower fetches twice, so that a majority of recent contacts is included.
                let others = self.indices().chain(self.indices()).filter(|other| *other != node);
                others.fold(false, |set, from| {
                    let Some(request) = fetches(&mut world, from, node) else { return set };
                    set | world.step(node, Event::Requested { request }).timers.contains(&timer)
                })
            }
            _ => false,
        }
    }

    fn step(&mut self, node: usize, event: Event<u8>) -> Output {
        let effects = step(&mut self.members[node].state, event);
        self.apply(node, effects)
    }

    fn apply(&mut self, node: usize, effects: Vec<Effect<u8>>) -> Output {
        let log = &mut self.members[node].log;
        let mut output = Output::default();
        for effect in effects {
            match effect {
                Effect::Truncate { to } => log.truncate(to.0 as usize),
                Effect::Append { batches } => log.extend(batches.iter().map(|batch| Entry {
                    epoch: batch.epoch,
                    value: batch.payload == Payload::Records(1),
                    voters: batch.voters.as_ref().map_or(NodeSet::NONE, NodeSet::of),
                })),
                Effect::AdvanceHighWatermark { to } => {
                    let committed = &log[..to.0 as usize];
                    if committed.iter().any(|entry| entry.value) {
                        self.status = ValueStatus::Decided;
                    }
                    // Each committed change brings the voters closer to the desired ones. A node
                    // that lags behind may know only an earlier change.
                    let record = committed.iter().rev().find(|entry| entry.voters != NodeSet::NONE);
                    if let Some(Entry { voters, .. }) = record
                        && voters.distance(self.desired) < self.committed.distance(self.desired)
                    {
                        self.committed = *voters;
                    }
                }
                Effect::Respond { response } => output.response = Some(response),
                Effect::SetTimer { timer, .. } => output.timers.push(timer),
                _ => {}
            }
        }
        output
    }

    /// `from` sends a request to `to`. Returns the result of the step in which `from` handles the
    /// response.
    fn rpc(&mut self, from: usize, to: usize, request: &Request, arrives: bool) -> Output {
        // A fetch that waits for new records is eventually answered.
        let request = match request {
            Request::Fetch(fetch) => Request::Fetch(Fetch { may_park: false, ..fetch.clone() }),
            other => other.clone(),
        };
        let output = self.step(to, Event::Requested { request: request.clone() });
        let Some(response) = output.response.filter(|_| arrives) else { return Output::default() };
        let response = self.with_records(to, &response);
        self.step(from, Event::Answered { from: id(to), request, response })
    }

    /// The response with all available records.
    fn with_records(&self, to: usize, response: &Response<ReadFrom>) -> Response<Vec<Batch<u8>>> {
        let log = &self.members[to].log;
        let batch = |at: i64| Batch {
            base_offset: Offset(at),
            records: 1,
            epoch: log[at as usize].epoch,
            payload: u8::from(log[at as usize].value),
            voters: Some(log[at as usize].voters)
                .filter(|voters| *voters != NodeSet::NONE)
                .map(NodeSet::voters),
        };
        response.map(|read| (read.offset.0..read.end.0).map(batch).collect())
    }
}

impl Member {
    /// Starts a node with this content of its disk.
    fn start(
        config: Arc<Config>,
        election: ElectionState,
        log: Vec<Entry>,
    ) -> (Self, Vec<Effect<u8>>) {
        let summary = summary(&log, Offset(log.len() as i64));
        let restored = Restored { election, snapshot_voters: None, log: summary };
        let (state, effects) =
            start(config, restored).expect("the model's nodes have voters or bootstrap servers");
        (Self { state, log }, effects)
    }

    /// The timer that is running at this node, if any.
    fn timer(&self) -> Option<Timer> {
        match self.state.role {
            Role::Follower { .. } => Some(Timer::Fetch),
            Role::Leader { .. } => (!self.state.is_alone()).then_some(Timer::CheckQuorum),
            // An observer waits until it learns the leader.
            Role::Unattached => self.state.may_campaign().then_some(Timer::Election),
            _ => Some(Timer::Election),
        }
    }

    fn has_unflushed(&self) -> bool {
        self.state.log.flushed < self.state.log.end
    }
}
