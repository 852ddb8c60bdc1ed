//! Three voters in memory elect a leader, and commit a record.
//!
//!     cargo run -p kraftig-spec --example three_voters
//!
//! A core only decides. This file is its driver: it has the log, delivers the messages, and lets a
//! timer fire. Nothing fails here, so it can ignore many effects that a server must run.

use kraftig_spec::quorum::{
    self, Answer, Batch, Config, Effect, Event, FetchAnswer, NewBatch, Payload, ReadFrom, Request,
    Response, Restored, State, Timeouts, Timer, VoterSet,
};
use kraftig_spec::types::{DirectoryId, NodeId, ReplicaKey};

/// The content of a batch. The protocol never looks at it.
type Text = &'static str;

const VOTERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

struct Node {
    core: State,
    log: Vec<Batch<Text>>,
}

impl Node {
    /// Starts a node with an empty disk.
    fn start(id: NodeId) -> Self {
        let config = Config {
            local: ReplicaKey { id, directory: DirectoryId::ABSENT },
            voters: VoterSet::fixed(VOTERS),
            bootstrap: Vec::new(),
            outside: Vec::new(),
            timeouts: Timeouts::default(),
        };
        let (core, _timers) = quorum::start::<Text>(config, Restored::default()).expect("is valid");
        Self { core, log: Vec::new() }
    }

    /// Passes an event to the core, and runs the effects in their order. Returns the response to a
    /// request, unless it is a fetch that has to wait for records.
    fn handle(&mut self, event: Event<Text>) -> Option<Response<Vec<Batch<Text>>>> {
        let (id, mut answer) = (self.core.config().local.id, None);
        for effect in quorum::step(&mut self.core, event) {
            match effect {
                Effect::WriteElectionState { state } => match (state.leader, state.voted) {
                    (Some(leader), _) => println!("node {id} knows the leader {leader}"),
                    (None, Some(voted)) => println!("node {id} votes for node {}", voted.id),
                    (None, None) => {}
                },
                Effect::BecameLeader { epoch, .. } => println!("node {id} leads epoch {epoch}"),
                Effect::Append { batches } => self.log.extend(batches.into_iter().map(with_text)),
                Effect::Truncate { to } => self.log.retain(|batch| batch.end() <= to),
                Effect::Flush => drop(self.handle(Event::Flushed { end: self.core.log().end })),
                Effect::AdvanceHighWatermark { to } => println!("node {id} commits below {to}"),
                Effect::Respond { response } => answer = Some(self.with_records(response)),
                _ => {}
            }
        }
        answer
    }

    /// The core answers a fetch with offsets. The driver reads the batches between them.
    fn with_records(&self, response: Response<ReadFrom>) -> Response<Vec<Batch<Text>>> {
        let read = |ReadFrom { offset, end }| {
            let is_wanted = |batch: &&Batch<Text>| (offset..end).contains(&batch.base_offset);
            self.log.iter().filter(is_wanted).cloned().collect()
        };
        let answer = match response.answer {
            Answer::Fetch(FetchAnswer { high_watermark, diverging, snapshot, records }) => {
                let records = records.map(read);
                Answer::Fetch(FetchAnswer { high_watermark, diverging, snapshot, records })
            }
            Answer::Vote(vote) => Answer::Vote(vote),
            Answer::BeginQuorumEpoch => Answer::BeginQuorumEpoch,
            Answer::EndQuorumEpoch => Answer::EndQuorumEpoch,
            Answer::FetchSnapshot(part) => Answer::FetchSnapshot(part),
        };
        Response { epoch: response.epoch, leader: response.leader, error: response.error, answer }
    }
}

/// The core creates the control records itself, such as the first record of an epoch.
fn with_text(batch: Batch<Payload<Text>>) -> Batch<Text> {
    let Batch { base_offset, records, epoch, payload, voters } = batch;
    let payload = if let Payload::Records(text) = payload { text } else { "a control record" };
    Batch { base_offset, records, epoch, payload, voters }
}

/// Delivers the current requests of each node, and their responses. There is no queue of messages:
/// what a node has to send follows from its state.
fn exchange(nodes: &mut [Node; 3]) {
    for sender in 0..nodes.len() {
        let requests: Vec<(NodeId, Request)> = quorum::requests(&nodes[sender].core);
        for (to, request) in requests {
            let requested = Event::Requested { request: request.clone() };
            if let Some(response) = nodes[to.0 as usize].handle(requested) {
                nodes[sender].handle(Event::Answered { from: to, request, response });
            }
        }
    }
}

fn main() {
    let mut nodes = VOTERS.map(Node::start);

    // Node 0 is the first whose timer fires. It asks for pre-votes, and then for votes.
    nodes[0].handle(Event::TimerFired { timer: Timer::Election });
    while !nodes[0].core.is_leader() {
        exchange(&mut nodes);
    }

    let epoch = nodes[0].core.election().epoch;
    let batches = vec![NewBatch { records: 1, payload: "hello" }];
    nodes[0].handle(Event::Append { epoch, batches });
    let end = nodes[0].core.log().end;
    while nodes.iter().any(|node| node.core.high_watermark() != Some(end)) {
        exchange(&mut nodes);
    }

    for (id, node) in VOTERS.iter().zip(&nodes) {
        let log: Vec<Text> = node.log.iter().map(|batch| batch.payload).collect();
        println!("node {id} has {log:?}");
        assert_eq!(log, ["a control record", "hello"]);
    }
}
