//! The lines of Apache Kafka's log that matter for the proof, in the pattern `[%d] %p %m (%c)%n`.
//! Their texts are those of the releases in [`RELEASES`].

use std::str::FromStr;

use kraftig_spec::quorum::Position;
use kraftig_spec::types::{Epoch, NodeId, Offset};

pub(super) const RELEASES: [&str; 2] = ["4.2", "4.4"];

const RAFT_PREFIX: &str = "[RaftManager id=";

/// A node with the id of its directory, unless that is unknown.
pub(super) type Key = (NodeId, Option<String>);

/// What a line says.
pub(super) enum Logged {
    /// The release of the process. It comes after the quorum has started.
    Release(String),
    /// The end of the metadata log, as it was found on the disk.
    FoundEnd(Offset),
    /// The latest snapshot on the disk.
    FoundSnapshot(Position),
    /// The quorum starts with these voters.
    Start(Vec<Key>),
    /// A record names these voters. The line of its append follows.
    Voters(Vec<Key>),
    /// The node is about to store a state of this epoch.
    Attempt(Epoch),
    Transition(Transition),
    LeaderAppend {
        start: Offset,
        end: Offset,
    },
    FollowerAppend(Position),
    Truncation(Offset),
    /// The node begins to fetch a snapshot.
    Download(Position),
    /// A fetched snapshot has replaced the log.
    Snapshot(Position),
    /// The first high watermark of a leader or a follower. Unlike the next two, it is at `INFO`.
    FirstHighWatermark,
    LeaderHighWatermark(Offset),
    FollowerHighWatermark(Offset),
    /// A request with this correlation id was sent. If it is a fetch, it has the sender's key.
    Sent(u64, Option<Key>),
    /// A replica has fetched in an epoch, with a log that ends here.
    ReceivedFetch {
        replica: Key,
        epoch: Epoch,
        log: Position,
    },
    /// The response to a fetch has arrived.
    FetchResponse(Fetched),
    /// Any other message has arrived.
    Received,
}

/// What the response to a fetch makes a follower write.
#[derive(Clone, Copy)]
pub(super) enum Fetched {
    Records {
        bytes: i64,
    },
    /// It must remove at least the records from this offset on.
    Diverging(Offset),
}

/// A change of the node's state in elections.
pub(super) struct Transition {
    pub(super) epoch: Epoch,
    pub(super) role: Role,
    /// The epoch of the former state. The first state of a process has none.
    pub(super) former: Option<Epoch>,
}

pub(super) enum Role {
    Candidate,
    /// With the voters that have granted their votes.
    Leader(Vec<NodeId>),
    /// With the node that has its vote.
    Other(Option<NodeId>),
}

/// A line that begins like a known one, but lacks its fields.
pub(super) struct UnknownForm;

/// Returns the time at the beginning of a line. Its text has the order of the times.
pub(super) fn time(line: &str) -> Option<&str> {
    let mut bracketed = line.split('[').skip(1).filter_map(|rest| Some(rest.split_once(']')?.0));
    bracketed.find(|text| text.len() == "2000-01-01 00:00:00,000".len() && text.starts_with('2'))
}

/// Returns the node of a line of the quorum.
pub(super) fn node(line: &str) -> Option<NodeId> {
    of_quorum(line).map(|(node, _)| node)
}

pub(super) fn parse(line: &str) -> Result<Option<Logged>, UnknownForm> {
    match of_quorum(line) {
        Some((_, message)) => parse_quorum(message),
        None => Ok(parse_other(line)),
    }
}

/// Splits off the logger. A line that a kill has torn has none, or that of the next line.
fn with_logger(line: &str) -> Option<(&str, &str)> {
    line.strip_suffix(')')?.rsplit_once(" (")
}

fn of_quorum(line: &str) -> Option<(NodeId, &str)> {
    let (text, _) = with_logger(line).filter(|(_, it)| it.starts_with("org.apache.kafka.raft."))?;
    let (id, message) = text.split_once(RAFT_PREFIX)?.1.split_once("] ")?;
    Some((NodeId(id.parse().ok().filter(|id| *id >= 0)?), message))
}

fn parse_other(line: &str) -> Option<Logged> {
    let (text, logger) = with_logger(line)?;
    if logger.contains(".AppInfoParser") {
        let release = text.split_once("INFO Kafka version: ")?.1;
        return Some(Logged::Release(release.escape_default().take(40).collect()));
    }
    let (_, text) = text.split_once(" partition=__cluster_metadata-0")?;
    if let Some(end) = number(text, "] Loading producer state till offset ") {
        return Some(Logged::FoundEnd(Offset(end)));
    }
    let ids = text.split_once("] Initialized snapshots with IDs ")?.1.split_once(" from ")?.0;
    Some(Logged::FoundSnapshot(ids.split("OffsetAndEpoch").filter_map(position).last()?))
}

fn parse_quorum(message: &str) -> Result<Option<Logged>, UnknownForm> {
    type Parser = fn(&str) -> Option<Logged>;
    const BEGINNINGS: [(&str, Parser); 14] = [
        ("Sent outbound request: ", sent),
        ("Received inbound message ", |rest| Some(received(rest))),
        ("Starting voters are ", |rest| Some(Logged::Start(keys(rest).collect()))),
        ("Latest set of voters is ", |rest| Some(Logged::Voters(keys(rest).collect()))),
        ("Attempting durable transition to ", |rest| epoch(rest).map(Logged::Attempt)),
        ("Completed transition to ", |rest| transition(rest).map(Logged::Transition)),
        ("Leader appended records at base offset ", |rest| {
            Some(Logged::LeaderAppend { start: offset(rest, "")?, end: position(rest)?.end })
        }),
        ("Follower end offset updated to ", |rest| position(rest).map(Logged::FollowerAppend)),
        ("Truncated to offset ", |rest| offset(rest, "").map(Logged::Truncation)),
        ("Fetching snapshot ", |rest| position(rest).map(Logged::Download)),
        ("Fully truncated the log at ", |rest| {
            position(rest.split_once("after downloading snapshot")?.1).map(Logged::Snapshot)
        }),
        ("High watermark set to ", |_| Some(Logged::FirstHighWatermark)),
        ("Leader high watermark updated to ", |rest| {
            offset(rest, "offset=").map(Logged::LeaderHighWatermark)
        }),
        ("Follower high watermark updated to ", |rest| {
            offset(rest, "").map(Logged::FollowerHighWatermark)
        }),
    ];
    let mut known = BEGINNINGS.iter();
    let parsed = known.find_map(|(text, parse)| Some(parse(message.strip_prefix(text)?)));
    parsed.map(|logged| logged.ok_or(UnknownForm)).transpose()
}

fn sent(request: &str) -> Option<Logged> {
    let sender = request.contains("data=FetchRequestData(").then(|| fetcher(request)).flatten();
    Some(Logged::Sent(number(request, "correlationId=")?, sender))
}

fn received(message: &str) -> Logged {
    if message.contains("data=FetchResponseData(") {
        let diverging =
            message.split_once("divergingEpoch=").and_then(|(_, rest)| offset(rest, "endOffset="));
        let records = Fetched::Records { bytes: number(message, "Records(size=").unwrap_or(0) };
        return Logged::FetchResponse(diverging.map_or(records, Fetched::Diverging));
    }
    received_fetch(message).unwrap_or(Logged::Received)
}

/// A client's fetch has no replica, and may have no epoch.
fn received_fetch(message: &str) -> Option<Logged> {
    let (_, request) = message.split_once("data=FetchRequestData(")?;
    let epoch = Epoch(number(request, "currentLeaderEpoch=")?);
    let last = Epoch(number(request, "lastFetchedEpoch=")?);
    let log = Position { epoch: last, end: offset(request, "fetchOffset=")? };
    Some(Logged::ReceivedFetch { replica: fetcher(request)?, epoch, log })
}

/// Versions before 15 have the replica in another field than later ones. The unused one is -1.
fn fetcher(request: &str) -> Option<Key> {
    let id =
        number(request, "ReplicaState(replicaId=").or_else(|| number(request, "replicaId="))?;
    Some((NodeId(id), directory(request, "replicaDirectoryId=")))
}

fn transition(states: &str) -> Option<Transition> {
    let (state, former) = states.rsplit_once(" from ")?;
    let role = if state.starts_with("Leader(") {
        let voters = former.split("VoterState(").filter(|voter| voter.contains("state=GRANTED"));
        Role::Leader(voters.filter_map(|voter| Some(keys(voter).next()?.0)).collect())
    } else if state.starts_with("CandidateState(") {
        Role::Candidate
    } else {
        Role::Other(number(state, "votedKey=Optional[ReplicaKey(id=").map(NodeId))
    };
    let former = if former == "null" { None } else { Some(epoch(former)?) };
    Some(Transition { epoch: epoch(state)?, role, former })
}

fn keys(text: &str) -> impl Iterator<Item = Key> {
    let key = |key| Some((NodeId(number(key, "")?), directory(key, "directoryId=")));
    text.split("ReplicaKey(id=").skip(1).filter_map(key)
}

fn directory(text: &str, name: &str) -> Option<String> {
    let id = text.split_once(name)?.1.split([',', ')']).next()?;
    (id.len() == 22 && id.bytes().any(|letter| letter != b'A')).then(|| id.to_owned())
}

fn position(text: &str) -> Option<Position> {
    Some(Position { epoch: epoch(text)?, end: offset(text, "offset=")? })
}

fn epoch(text: &str) -> Option<Epoch> {
    number(text, "epoch=").map(Epoch)
}

fn offset(text: &str, name: &str) -> Option<Offset> {
    number(text, name).map(Offset)
}

/// Returns the number after the first occurrence of `name`, unless it is negative.
fn number<T: FromStr>(text: &str, name: &str) -> Option<T> {
    text.split_once(name)?.1.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok()
}
