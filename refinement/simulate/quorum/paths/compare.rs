//! Compares the drivers, their files and their messages with a state of the model.
//!
//! It leaves out what the model forgets: recent contacts, refused votes, acknowledged
//! announcements, the order of successors, and a vote once the leader is known.

use std::rc::Rc;

use kraftig_log::quorum_state::QuorumState;
use kraftig_spec::model::quorum::{Message, Node, Snapshots, Value, World, decode_voters};
use kraftig_spec::quorum::properties::Entry;
use kraftig_spec::quorum::{Answer, ElectionState, Request, Response, Role};
use kraftig_spec::types::{Epoch, NodeId, Offset};
use kraftig_wire::batch::batches;

use super::super::node::id;
use super::cluster::Cluster;
use super::{Fallible, files};

/// Returns the state of the cluster as a world of the model, or its differences from `model`.
pub(super) fn compare(cluster: &Cluster, model: &World) -> Fallible<World> {
    let mut differences = Vec::new();
    let mut expect = |subject: &str, name: &str, found: &str, expected: &str| {
        if found != expected {
            differences.push(format!("{subject}, {name}: {found}, but the model has {expected}"));
        }
    };
    let mut nodes = Vec::new();
    for (place, (node, expected)) in cluster.nodes.iter().zip(&model.nodes).enumerate() {
        let (subject, directory) = (format!("node {}", id(place)), node.directory());
        let (state, log) = (node.state().clone(), files::read_log(&directory)?);
        let found = Node { state, log, promised: expected.promised, known: expected.known };
        for ((name, found), (_, expected)) in fields(&found).iter().zip(&fields(expected)) {
            expect(&subject, name, found, expected);
        }
        let file = QuorumState::read(&directory)?;
        let file = file.map(|file| vote_text(file.epoch, file.leader, file.voted));
        let file = file.unwrap_or_else(|| "no file".to_owned());
        expect(&subject, "quorum-state", &file, &election_text(expected.state.election()));
        if model.snapshots != Snapshots::Deferred {
            let (found, expected) = (found.state.log(), expected.state.log());
            let (file, latest) = (files::latest_snapshot(&directory)?, expected.latest.to_string());
            expect(&subject, "log start", &found.start.to_string(), &expected.start.to_string());
            expect(&subject, "snapshot", &found.latest.to_string(), &latest);
            expect(&subject, "file of the snapshot", &file.to_string(), &latest);
        }
        nodes.push(Rc::new(found));
    }
    expect("controllers", "committed", &log_text(&cluster.committed), &log_text(&model.committed));
    for message in &model.messages {
        let Message { from, to, request, answer } = &**message;
        let flight = cluster.flights.iter().find(|it| (it.from, it.to) == (*from, *to));
        let found = flight.map(|flight| {
            let response = flight.response.as_ref().map(|(response, _)| response);
            let counted = response.map(|it| it.map(|records| batches(records.clone()).count()));
            rpc_text(&flight.request, counted)
        });
        let expected = rpc_text(request, answer.as_ref().map(|response| response.map(Vec::len)));
        let name = format!("RPC {from} -> {to}");
        expect("network", &name, found.as_deref().unwrap_or("none"), &expected);
    }
    if !differences.is_empty() {
        return Err(differences.join("\n").into());
    }
    Ok(World { nodes, committed: cluster.committed.clone(), ..model.clone() })
}

fn fields(node: &Node) -> [(&'static str, String); 9] {
    let (state, log) = (&node.state, node.state.log());
    [
        ("role", role_text(node)),
        ("election", election_text(state.election())),
        ("log on disk", log_text(&node.log)),
        ("log end", format!("{} in epoch {}", position(node, log.end), log.last_epoch())),
        ("flushed", position(node, log.flushed).to_string()),
        ("high watermark", format!("{:?}", state.high_watermark().map(|it| position(node, it)))),
        ("voters", format!("{:?}", state.voters())),
        ("may campaign", state.may_campaign().to_string()),
        ("has trouble", (state.loss().is_some() || state.is_contradicted()).to_string()),
    ]
}

/// Converts an offset to a number of entries. The batch of an upgrade has two records.
fn position(node: &Node, offset: Offset) -> i64 {
    let entries = node.log.iter().take_while(|entry| entry.end <= offset).count();
    let end = node.log[..entries].last().map_or(0, |last| last.end.0);
    entries as i64 + offset.0 - end
}

fn role_text(node: &Node) -> String {
    match node.state.role() {
        Role::Unattached => "Unattached".to_owned(),
        Role::Follower { download: None, .. } => "Follower".to_owned(),
        Role::Follower { download: Some(download), .. } => {
            format!("Follower with {} chunks of {}", download.position.min(1), download.snapshot)
        }
        Role::Prospective { .. } if node.promised => "Prospective".to_owned(),
        Role::Prospective { granted, .. } => format!("Prospective with {granted:?}"),
        Role::Candidate { granted, .. } => format!("Candidate with {granted:?}"),
        Role::Leader { epoch_start, progress, .. } => {
            let known = progress.iter().filter(|(_, it)| it.end > Offset::ZERO);
            let ends: Vec<_> = known.map(|(voter, it)| (voter.0, position(node, it.end))).collect();
            format!("Leader from {} with the followers {ends:?}", position(node, *epoch_start))
        }
        Role::Resigned { .. } => "Resigned".to_owned(),
    }
}

fn election_text(election: ElectionState) -> String {
    vote_text(election.epoch, election.leader, election.voted.map(|voted| voted.id))
}

fn vote_text(epoch: Epoch, leader: Option<NodeId>, voted: Option<NodeId>) -> String {
    match (leader, voted) {
        (Some(leader), _) => format!("epoch {epoch} with leader {leader}"),
        (None, Some(voted)) => format!("epoch {epoch} with a vote for {voted}"),
        (None, None) => format!("epoch {epoch} without a vote"),
    }
}

/// Formats entries as epoch and content: a leader, voters or a value.
fn log_text(log: &[Entry<Value>]) -> String {
    let text = |entry: &Entry<Value>| match (entry.leader, decode_voters(entry.value)) {
        (Some(leader), _) => format!("{}:L{leader}", entry.epoch),
        (None, Some(voters)) => format!("{}:{voters:?}", entry.epoch),
        (None, None) => format!("{}:v{}", entry.epoch, entry.value),
    };
    format!("[{}]", log.iter().map(text).collect::<Vec<_>>().join(" "))
}

/// Formats a request, and its response with the number of its batches. Positions in a snapshot are
/// numbers of chunks.
fn rpc_text(request: &Request, mut response: Option<Response<usize>>) -> String {
    let mut request = request.clone();
    match &mut request {
        Request::Fetch(fetch) => fetch.may_park = false,
        Request::FetchSnapshot(fetch) => fetch.position = fetch.position.min(1),
        Request::EndQuorumEpoch(end) => end.successors.clear(),
        Request::Vote(_) | Request::BeginQuorumEpoch(_) => {}
    }
    if let Some(Response { answer: Answer::FetchSnapshot(answer), .. }) = &mut response {
        // The receiver reads the voters from the bytes.
        (answer.position, answer.chunk, answer.voters) = (answer.position.min(1), None, None);
    }
    format!("{request:?} with the response {response:?}")
}
