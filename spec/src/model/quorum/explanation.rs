//! Explains a step to someone who learns the protocol: the fields of its message, and its rules.
//! `docs/protocols/quorum.md` has all rules with their sources.

use super::actions::{Action, Rpc};
use super::display::entries;
use super::network::held_message;
use super::state::{Message, ResponseWithEntries, World, index};
use super::value::{Value, batches, entry};
use crate::quorum::{
    Answer, Batch, Effect, Error, Event, Fetch, FetchAnswer, FetchSnapshot, Payload, Request, Role,
    Vote, is_same_request, requests, step,
};

/// Returns the request of a step, with the response that its receiver has decided on.
pub(super) fn message(before: &World, action: Action, after: &World) -> Option<Message> {
    let Action::Rpc(Rpc { from, to, arrives, sender: crash, .. }) = action else {
        return held_message(before, action, after).cloned();
    };
    let (sender, receiver) = (&before.nodes[index(from)], &before.nodes[index(to)]);
    let (_, request) = requests(&sender.state).into_iter().find(|(id, _)| *id == to)?;
    let count = arrives.map_or(usize::MAX, usize::from);
    let event = Event::<Value>::Requested { request: request.clone() };
    let mut answer = step(&mut receiver.state.clone(), event).into_iter().find_map(|effect| {
        let Effect::Respond { response } = effect else { return None };
        Some(response.map(|read| batches(&receiver.log, *read, count)))
    });
    // The model also lets the leader lack an older snapshot. Only the result shows which it chose.
    if let (Request::FetchSnapshot(fetch), Some(response)) = (&request, &mut answer) {
        let follower = &after.nodes[index(from)].state;
        let has_given_up = matches!(follower.role, Role::Follower { download: None, .. })
            && follower.log().latest != fetch.snapshot;
        if has_given_up && crash.is_none() && response.error == Error::None {
            response.error = Error::SnapshotNotFound;
        }
    }
    Some(Message { from, to, request, answer })
}

/// Formats the fields of a request, and after an arrow those of its response.
pub(super) fn fields(Message { request, answer, .. }: &Message) -> String {
    let own = match request {
        Request::Vote(Vote { last_epoch, last_end, .. }) => {
            format!(", last epoch {last_epoch}, log end {last_end}")
        }
        Request::BeginQuorumEpoch(_) | Request::EndQuorumEpoch(_) => String::new(),
        Request::Fetch(Fetch { offset, last_fetched_epoch, high_watermark, .. }) => {
            format!(", offset {offset}, last epoch {last_fetched_epoch}, hw {high_watermark}")
        }
        Request::FetchSnapshot(FetchSnapshot { snapshot, position, .. }) => {
            format!(", snapshot up to {}, position {position}", snapshot.end)
        }
    };
    let response = answer.as_ref().map(|it| format!(" ⇒ {}", response_fields(it)));
    format!("epoch {}{own}{}", request.epoch(), response.unwrap_or_default())
}

fn response_fields(response: &ResponseWithEntries) -> String {
    let mut fields = vec![format!("epoch {}", response.epoch)];
    fields.extend(response.leader.map(|leader| format!("leader {leader}")));
    match &response.answer {
        _ if response.error != Error::None => fields.push(format!("{:?}", response.error)),
        Answer::Vote(vote) => fields.push(if vote.granted { "granted" } else { "refused" }.into()),
        Answer::Fetch(FetchAnswer { high_watermark, diverging, snapshot, records }) => {
            fields.extend(high_watermark.map(|end| format!("hw {end}")));
            fields.extend(
                diverging.map(|it| format!("diverging: epoch {} ends at {}", it.epoch, it.end)),
            );
            fields.extend(snapshot.map(|it| format!("snapshot up to {}", it.end)));
            fields.extend(records.as_deref().map(entries_text));
        }
        Answer::BeginQuorumEpoch | Answer::EndQuorumEpoch | Answer::FetchSnapshot(_) => {}
    }
    fields.join(", ")
}

fn entries_text(batches: &[Batch<Value>]) -> String {
    let fetched = |&Batch { base_offset, records, epoch, payload, .. }: &Batch<Value>| {
        entry(&Batch {
            base_offset,
            records,
            epoch,
            payload: Payload::Records(payload),
            voters: None,
        })
    };
    format!("entries {}", entries(&batches.iter().map(fetched).collect::<Vec<_>>()))
}

/// Returns the rules that decide a step, and those of its consequences.
pub(super) fn rules(
    before: &World,
    action: Action,
    message: Option<&Message>,
    after: &World,
) -> Vec<&'static str> {
    let mut rules = vec![match (action, message) {
        (Action::Arrive(..), Some(message)) if !is_current(before, message) => {
            "A response to an outdated request counts only for its epoch and its leader. Kafka \
             ignores it entirely."
        }
        (Action::Rpc(_) | Action::Receive(..) | Action::Arrive(..), Some(message)) => {
            rule_of_message(message)
        }
        _ => rule_of_action(before, action),
    }];
    let mut nodes = before.nodes.iter().zip(&after.nodes);
    if nodes.any(|(was, is)| is.state.is_leader() && !was.state.is_leader()) {
        rules.push("With the votes of a majority, a candidate leads, and appends a first entry.");
    }
    if after.committed.len() > before.committed.len() {
        rules.push(
            "An entry of the leader's epoch is committed, with all before it, once a majority has \
             flushed it.",
        );
    }
    if action.crashes_inside() > 0 {
        rules.push(CRASH);
    }
    rules
}

const CRASH: &str = "A node keeps its epoch, its vote, the id of its leader and its flushed \
                     entries in a crash. A leader restarts as resigned.";
const SNAPSHOT: &str = "If the leader has a snapshot, a follower loads it when its own log is \
                        empty, or does not reach the beginning of the leader's.";

/// Whether the requesting node would still send the same request.
fn is_current(world: &World, Message { from, to, request, .. }: &Message) -> bool {
    let current = requests(&world.nodes[index(*from)].state);
    current.iter().any(|(id, current)| id == to && is_same_request(current, request))
}

fn rule_of_message(Message { request, answer, .. }: &Message) -> &'static str {
    let error = answer.as_ref().map_or(Error::None, |response| response.error);
    match (request, answer.as_ref().map(|response| &response.answer)) {
        _ if error == Error::FencedLeaderEpoch => {
            "A request of an earlier epoch is rejected. The response has the later epoch."
        }
        _ if error == Error::InvalidRequest => {
            "In kraftig, a node rejects a request that no member of its quorum can have sent."
        }
        _ if error == Error::InvalidVoterKey => "A node with another disk is another voter.",
        _ if matches!(error, Error::NotLeaderOrFollower | Error::UnknownLeaderEpoch) => {
            "Only the leader of its epoch serves a fetch. Other nodes name the leader they know."
        }
        (Request::Vote(Vote { pre_vote: true, .. }), _) => {
            "A node without a working leader grants a pre-vote for a log that is at least as up to \
             date as its own. It does not store the pre-vote. In the model, a follower may have \
             lost its leader at any time."
        }
        (Request::Vote(_), _) => {
            "Until it knows a leader of its epoch, a node votes for one candidate, whose log is \
             at least as up to date as its own."
        }
        (Request::BeginQuorumEpoch(_), _) => "A new leader announces itself, and voters follow it.",
        (Request::EndQuorumEpoch(_), _) => {
            "A leader that has resigned asks the voters to campaign."
        }
        (Request::FetchSnapshot(_), _)
        | (_, Some(Answer::Fetch(FetchAnswer { snapshot: Some(_), .. }))) => SNAPSHOT,
        (_, Some(Answer::Fetch(FetchAnswer { diverging: Some(_), .. }))) => {
            "If the leader lacks a follower's last entry, the follower truncates its log."
        }
        (Request::Fetch(_), _) => {
            "A fetch acknowledges the entries before its offset, and requests the later ones."
        }
    }
}

fn rule_of_action(before: &World, action: Action) -> &'static str {
    match action {
        Action::Timeout(node, _) => match before.nodes[index(node)].state.role {
            Role::Leader { .. } => "A leader resigns if no majority fetches from it.",
            Role::Resigned { .. } => "A leader that has resigned moves on to the next epoch.",
            Role::Prospective { .. } => "Without a majority of pre-votes, a node keeps its epoch.",
            _ if !before.nodes[index(node)].state.may_campaign() => {
                "An observer looks for a leader, and never campaigns."
            }
            _ => "A voter without contact to a leader requests pre-votes, and keeps its epoch.",
        },
        Action::Arrive(..) => "With a majority of pre-votes, a node campaigns in the next epoch.",
        Action::Propose(..) => "Only the leader appends new entries.",
        Action::Flush(..) => "Only flushed entries count, for a commit and in a request for votes.",
        Action::Resign(_) => "A leader may resign at any time, and never leads that epoch again.",
        Action::Crash(..) => CRASH,
        Action::Snapshot(..) => "A snapshot contains only committed entries.",
        Action::Clean(..) => "A node deletes only entries that a snapshot contains.",
        Action::Load(..) => SNAPSHOT,
        Action::UpgradeVoters(..) => "Once the log names the voters, they can change.",
        Action::ChangeVoters(..) => {
            "A leader changes one voter at a time, once its first entry and the previous change \
             are committed."
        }
        Action::Wipe(_) => "A node with a new disk is a new replica, and no voter.",
        Action::Recover(_) => {
            "In kraftig, an operator can make one node the only voter after a lost majority."
        }
        Action::Send(_) | Action::Lose(_) | Action::Rpc(_) | Action::Receive(..) => {
            "The network may delay or lose any message. A node repeats its current requests."
        }
    }
}
