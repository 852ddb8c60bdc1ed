//! The steps of the metadata quorum. Fetches are routine, unless they change a role or a log's
//! history.

use kraftig_replay::quorum::{parse_line, sender};
use kraftig_spec::model::Drawing;
use kraftig_spec::quorum::trace::TraceRecord;
use kraftig_spec::quorum::{
    Answer, Effect, Error, Event, Request, Response, Role, State, requests, start, start_after,
    step,
};
use kraftig_spec::types::NodeId;

use super::merge::{Fields, NodeStep, Recording, key, lane, message};
use super::{log_text, variant};

/// The ranks of steps: messages arrive before a node acts, and timeouts and crashes come last.
const RESPONSE: i64 = 0;
const REQUEST: i64 = 1;
const LOCAL: i64 = 2;
const FAILURE: i64 = 3;

/// The number of fields that an election changes. They are the first ones.
const ELECTION_FIELDS: usize = 4;

/// Returns the function that reads the lines of the traces. It repeats their events with the core.
pub(super) fn reader() -> impl FnMut(&[u8], &mut Recording) {
    let mut running: Option<State> = None;
    let mut started = None;
    move |text, recording| match (parse_line(text), &mut running) {
        (Ok(TraceRecord::Start { config, restored }), running) => {
            let node = config.local.id;
            if recording.start(node) {
                stop(recording, node, "stops", "offline");
            }
            started = Some((config.clone(), restored.clone()));
            *running = start::<u32>(config, restored).ok().map(|(state, _)| state);
            if let Some(state) = running {
                let drawing = Drawing::default().crash(lane(node), "restarts");
                recording.push(after(state, format!("{node} restarts"), drawing, FAILURE));
            }
        }
        (Ok(TraceRecord::Loss(loss)), running) => {
            if let Some((config, restored)) = started.take() {
                let again = start_after::<u32>(config.into(), restored, Some(loss));
                *running = again.ok().map(|(state, _)| state);
            }
        }
        // The replay refuses this, and the core relies on that.
        (Ok(TraceRecord::Event(Event::Flushed { end })), Some(state)) if end > state.log().end => {}
        (Ok(TraceRecord::Event(event)), Some(state)) => recording.push(apply(state, &event)),
        _ => {}
    }
}

/// Adds the end of each node's trace. A trace does not show whether its node still runs.
pub(super) fn end_traces(mut recording: Recording) -> Recording {
    for node in recording.nodes() {
        recording.start(node);
        stop(&mut recording, node, "ends its trace", "end of trace");
    }
    recording
}

/// Adds a step after which the current node has only its disk, and this text as its role.
fn stop(recording: &mut Recording, node: NodeId, text: &str, role: &str) {
    let mut fields = recording.fields().cloned().unwrap_or_default();
    for (name, value) in &mut fields {
        match *name {
            "role" => role.clone_into(value),
            "leader" | "high watermark" => value.clear(),
            _ => {}
        }
    }
    let (action, drawing) = (format!("{node} {text}"), Drawing::default().note(lane(node), text));
    recording.push(NodeStep { action, drawing, fields, rank: (LOCAL, 0), ..NodeStep::default() });
}

/// Returns a step that has resulted in `state`.
fn after(state: &State, action: String, drawing: Drawing, rank: i64) -> NodeStep {
    NodeStep {
        action,
        drawing,
        fields: fields(state),
        sends: requests(state).iter().map(|(_, request)| key(request)).collect(),
        rank: (rank, state.election().epoch.0.into()),
        ..NodeStep::default()
    }
}

fn apply(state: &mut State, event: &Event<u32>) -> NodeStep {
    let (node, before) = (state.config().local.id, fields(state));
    let effects = step(state, event.clone());
    let mut it = match event {
        Event::Requested { request } => {
            let (from, name) = (sender(request), request_name(request));
            let drawing = message(from, node, format!("{name} e{}", request.epoch()), false);
            let mut it = after(state, format!("{name} {from} -> {node}"), drawing, REQUEST);
            it.receives = Some(key(request));
            it.sends.extend(effects.iter().filter_map(|effect| match effect {
                Effect::Respond { response } => Some(response_key(request, response)),
                _ => None,
            }));
            it
        }
        Event::Answered { from, request, response } => {
            let action = format!("{node} receives the response to {}", request_name(request));
            let drawing = message(*from, node, response_text(response), true);
            let receives = Some(response_key(request, response));
            NodeStep { receives, ..after(state, action, drawing, RESPONSE) }
        }
        event => {
            let (text, rank) = local_text(event);
            after(state, format!("{node} {text}"), Drawing::default().note(lane(node), text), rank)
        }
    };
    let is_election = match event {
        Event::Requested { request } | Event::Answered { request, .. } => {
            matches!(request, Request::Vote(_) | Request::EndQuorumEpoch(_))
        }
        _ => false,
    };
    let rewrites_log =
        effects.iter().any(|it| matches!(it, Effect::Truncate { .. } | Effect::ReplaceLog { .. }));
    it.is_routine =
        !is_election && !rewrites_log && before[..ELECTION_FIELDS] == it.fields[..ELECTION_FIELDS];
    it
}

fn fields(state: &State) -> Fields {
    let role = match state.role() {
        Role::Unattached => "Unattached",
        Role::Follower { .. } => "Follower",
        Role::Prospective { .. } => "Prospective",
        Role::Candidate { .. } => "Candidate",
        Role::Leader { .. } => "Leader",
        Role::Resigned { .. } => "Resigned",
    };
    let (election, log) = (state.election(), state.log());
    let leader = election.leader.filter(|_| matches!(state.role(), Role::Follower { .. }));
    let epochs = log.epochs.iter().map(|it| (it.epoch, it.start));
    let epochs: Vec<_> = [(log.start.epoch, log.start.end)].into_iter().chain(epochs).collect();
    vec![
        ("role", role.to_owned()),
        ("epoch", election.epoch.to_string()),
        ("leader", leader.map_or_default(|id| id.to_string())),
        ("voted", election.voted.map_or_default(|key| key.id.to_string())),
        ("log", log_text(&epochs, log.end)),
        ("high watermark", state.high_watermark().map_or_default(|it| it.to_string())),
    ]
}

fn request_name(request: &Request) -> &'static str {
    match request {
        Request::Vote(vote) if vote.pre_vote => "PreVote",
        Request::Vote(_) => "Vote",
        Request::BeginQuorumEpoch(_) => "BeginQuorumEpoch",
        Request::EndQuorumEpoch(_) => "EndQuorumEpoch",
        Request::Fetch(_) => "Fetch",
        Request::FetchSnapshot(_) => "FetchSnapshot",
    }
}

/// Identifies a response without its records, which only the receiver's trace contains.
fn response_key<R>(request: &Request, response: &Response<R>) -> u64 {
    let fetched = match (request, &response.answer) {
        (Request::Fetch(fetch), Answer::Fetch(answer)) => {
            Some((fetch.replica.id, fetch.offset, answer.high_watermark))
        }
        _ => None,
    };
    // A fetch that has waited is processed again with another flag.
    let request = fetched.is_none().then_some(request);
    key((request, fetched, response.epoch, response.leader))
}

fn response_text<R>(response: &Response<R>) -> String {
    if response.error != Error::None {
        let leader = response.leader.map_or_default(|id| format!(", leader is {id}"));
        return variant(response.error) + &leader;
    }
    match &response.answer {
        Answer::Vote(answer) => if answer.granted { "granted" } else { "refused" }.to_owned(),
        Answer::BeginQuorumEpoch | Answer::EndQuorumEpoch => "acknowledged".to_owned(),
        Answer::FetchSnapshot(_) => "part of a snapshot".to_owned(),
        Answer::Fetch(answer) => match (answer.diverging, answer.snapshot, &answer.records) {
            (Some(diverging), ..) => format!("diverges at {}", diverging.end),
            (_, Some(snapshot), _) => format!("snapshot up to {}", snapshot.end),
            (.., Some(_)) => "records".to_owned(),
            _ => "no records".to_owned(),
        },
    }
}

/// Describes an event that is no message, and returns its rank.
fn local_text(event: &Event<u32>) -> (String, i64) {
    match event {
        Event::TimerFired { timer } => (format!("times out ({})", variant(timer)), FAILURE),
        Event::Resign => ("resigns".to_owned(), FAILURE),
        Event::Unreachable { node } => (format!("cannot reach {node}"), FAILURE),
        Event::Unfit { unfit: true } => ("cannot follow the feature levels".to_owned(), LOCAL),
        Event::Unfit { unfit: false } => ("can follow the feature levels".to_owned(), LOCAL),
        Event::DiskFull { full: true } => ("has a full disk".to_owned(), LOCAL),
        Event::DiskFull { full: false } => ("has disk space again".to_owned(), LOCAL),
        Event::Flushed { end } => (format!("has flushed up to {end}"), LOCAL),
        Event::SnapshotTaken { snapshot } => {
            (format!("takes a snapshot up to {}", snapshot.end), LOCAL)
        }
        Event::Clean { to } => (format!("deletes its log up to {}", to.end), LOCAL),
        Event::ChangeVoters { .. } | Event::UpgradeVoters { .. } => {
            ("changes the voters".to_owned(), LOCAL)
        }
        Event::Rejected { .. } => ("rejects a node of another history".to_owned(), FAILURE),
        Event::Forgot => ("learns that it has lost records".to_owned(), FAILURE),
        Event::Surveyed { node, .. } => (format!("learns what {node} has"), LOCAL),
        Event::Contradicted => ("gives up its history".to_owned(), FAILURE),
        _ => ("appends records".to_owned(), LOCAL),
    }
}
