//! Tests of `runs::proof`, with traces that no core has to allow.

use std::fs;

use kraftig_checker::runs::NotFollowed;
use kraftig_checker::runs::proof::follow;
use kraftig_spec::quorum::trace::TraceRecord;
use kraftig_spec::quorum::{
    Answer, Batch, Config, Effect, ElectionState, Error, Event, Fetch, LogSummary, Payload,
    Request, Response, Restored, Timeouts, VoterSet,
};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, ReplicaKey, SnapshotId, Uuid};

/// Node 1 has committed its first batch with node 2.
const LEADER: &str = "vote 1 1, lead 1 1, flush 1, commit 1";
const FOLLOWER: &str = "vote 1 1, fetch 1 1, flush 1";

fn key(id: i32, disk: u8) -> ReplicaKey {
    ReplicaKey { id: NodeId(id), directory: DirectoryId(Uuid([disk; 16])) }
}

fn start(local: ReplicaKey, voters: &[i32], restored: Restored) -> TraceRecord<u32> {
    let voters = voters.iter().copied().map(NodeId).collect();
    let (bootstrap, outside, timeouts) = (Vec::new(), Vec::new(), Timeouts::default());
    TraceRecord::Start { config: Config { local, voters, bootstrap, outside, timeouts }, restored }
}

fn response_to_fetch() -> Event<u32> {
    let (epoch, offset) = (Epoch(0), Offset(0));
    let request = Request::Fetch(Fetch {
        epoch,
        replica: key(0, 1),
        offset,
        last_fetched_epoch: epoch,
        high_watermark: offset,
        may_park: false,
    });
    let answer = Answer::BeginQuorumEpoch;
    let response = Response { epoch, leader: None, error: Error::None, answer };
    Event::Answered { from: NodeId(0), request, response }
}

/// Returns the lines for a command. A batch has one record, and is given by its epoch and its end.
fn lines(id: i32, command: &str) -> Vec<TraceRecord<u32>> {
    let mut words = command.split(' ');
    let name = words.next().unwrap();
    let numbers: Vec<i32> = words.map(|word| word.parse().unwrap()).collect();
    let offset = |index: usize| Offset(numbers[index].into());
    let epoch = Epoch(numbers.first().copied().unwrap_or(0));
    let election = |voted| ElectionState { epoch, leader: None, voted };
    let append = |payload, voters| {
        let batch = Batch { base_offset: offset(1).plus(-1), records: 1, epoch, payload, voters };
        Effect::Append { batches: vec![batch] }
    };
    let mut event = Event::Resign;
    let effects = match name {
        "" => vec![],
        "enter" => vec![Effect::WriteElectionState { state: election(None) }],
        "vote" => vec![Effect::WriteElectionState { state: election(Some(key(numbers[1], 1))) }],
        "lead" => {
            let (leader, voters, granting) = (NodeId(id), Vec::new(), Vec::new());
            let first = append(Payload::LeaderChange { leader, voters, granting }, None);
            vec![Effect::BecameLeader { epoch, epoch_start: offset(1).plus(-1) }, first]
        }
        "append" => vec![append(Payload::Records(0), None)],
        "voters" => {
            let voters = VoterSet::of(numbers[2..].iter().map(|id| key(*id, 1)));
            vec![append(Payload::Voters, Some(voters))]
        }
        "fetch" => {
            event = response_to_fetch();
            vec![append(Payload::Records(0), None)]
        }
        "load" => vec![Effect::ReplaceLog { snapshot: SnapshotId { end: offset(1), epoch } }],
        "truncate" => vec![Effect::Truncate { to: offset(0) }],
        "commit" => vec![Effect::AdvanceHighWatermark { to: offset(0) }],
        "flush" => return vec![TraceRecord::Event(Event::Flushed { end: offset(0) })],
        "restart" => {
            let mut log = LogSummary { end: offset(1), ..LogSummary::default() };
            if numbers.len() > 2 {
                log.latest = SnapshotId { end: offset(2), epoch };
                log.start = log.latest;
            }
            let restored = Restored { election: election(None), log, snapshot_voters: None };
            return vec![start(key(id, 1), &[1, 2, 3], restored)];
        }
        "wipe" => {
            let restored = Restored { election: election(None), ..Restored::default() };
            return vec![start(key(id, 2), &[], restored)];
        }
        "effect" => return vec![TraceRecord::Effect(Effect::Flush)],
        _ => panic!("{command}"),
    };
    let effects = effects.into_iter().map(TraceRecord::Effect);
    [TraceRecord::Event(event)].into_iter().chain(effects).collect()
}

/// Follows three static voters, whose commands are separated by semicolons. Returns the node that
/// is refused with the reason, or "a path".
fn verdict(nodes: &str) -> String {
    let nodes = nodes.replace("LEADER", LEADER).replace("FOLLOWER", FOLLOWER);
    let (directory, mut files) = (tempfile::tempdir().unwrap(), Vec::new());
    for (id, commands) in (1..).zip(nodes.split(';')) {
        let text = |line: &TraceRecord<u32>| serde_json::to_string(line).unwrap();
        let mut trace = vec![text(&start(key(id, 1), &[1, 2, 3], Restored::default()))];
        trace.extend(commands.split(',').flat_map(|command| match command.trim() {
            "torn" => vec!["{".to_owned()],
            command => lines(id, command).iter().map(text).collect(),
        }));
        files.push(directory.path().join(id.to_string()));
        fs::write(files.last().unwrap(), trace.join("\n")).unwrap();
    }
    match follow(&files) {
        Ok(_) => "a path".to_owned(),
        Err(NotFollowed::Unproved { place, broken }) => format!("{}: {}", place.node, broken.rule),
        Err(NotFollowed::NotAllowed { place, why }) => format!("{}: {why}", place.node),
        Err(other) => other.to_string(),
    }
}

fn check(cases: &[&str]) {
    for case in cases {
        let (nodes, expected) = case.split_once("=> ").unwrap();
        assert_eq!(verdict(nodes), expected, "{nodes}");
    }
}

#[test]
fn elections() {
    check(&[
        "LEADER; FOLLOWER, vote 2 2, lead 2 2; vote 2 2 => a path",
        "LEADER; ; => 1: a majority voted for it",
        "LEADER; => the trace of voter 3 is missing",
        "LEADER; FOLLOWER, vote 1 3; vote 1 3 => 2: the voter has not voted for another candidate",
        "LEADER; FOLLOWER, vote 2 3; vote 2 3, lead 2 1 => 2: the candidate's log is up to date",
        "LEADER; FOLLOWER, wipe, vote 2 3; vote 2 3, lead 2 1 => 3: a majority voted for it",
        "enter 1, vote 1 1; ; => 1: the epoch is new to the candidate",
    ]);
}

#[test]
fn logs_and_commits() {
    check(&[
        "LEADER; FOLLOWER, commit 1; enter 1, load 1 1, commit 1 => a path",
        "LEADER; vote 1 1, fetch 1 1; => 1: a majority has acknowledged it",
        "LEADER; vote 1 1, fetch 1 1, enter 2, flush 1; => 1: a majority has acknowledged it",
        "LEADER; FOLLOWER, truncate 0; => 2: it keeps what the leader has",
        "LEADER, append 1 2; FOLLOWER, fetch 1 2, load 1 1; => 2: it keeps what the leader has",
        "LEADER, append 1 2; FOLLOWER, fetch 1 2, commit 2; => 2: no leader has committed this batch",
        "LEADER; FOLLOWER, fetch 1 2; => 2: no leader has created this batch",
        "LEADER, append 1 2; FOLLOWER; enter 1, fetch 1 2
         => 3: the batch has another place in its leader's log",
        "LEADER, append 1 2, vote 2 1, enter 3, fetch 3 3;
         FOLLOWER, vote 3 2, lead 3 2, append 3 3; vote 3 2
         => 1: the follower's log is part of the leader's",
    ]);
}

#[test]
fn crashes() {
    check(&[
        "LEADER, append 1 2, restart 1 1; FOLLOWER; => a path",
        "LEADER; FOLLOWER, restart 1 0; => 2: it keeps what is flushed",
        "LEADER; FOLLOWER, restart 1 2; => 2: no batch of the node's log ends at this offset",
        "LEADER, append 1 2, restart 1 1, append 1 2; FOLLOWER;
         => 1: the offset is after the leader's last",
        // The crash has prevented the write in the line before it.
        "LEADER; vote 1 3, restart 0 0, FOLLOWER; vote 1 3 => a path",
        "LEADER; FOLLOWER, truncate 0, restart 1 1; => a path",
    ]);
}

#[test]
fn changes_of_voters() {
    check(&[
        "LEADER, voters 1 2 1 2, flush 2, commit 2, voters 1 3 1, flush 3, commit 3;
         FOLLOWER, fetch 1 2, flush 2; => a path",
        "LEADER, voters 1 2 1 3, flush 2, commit 2; FOLLOWER, fetch 1 2, flush 2;
         => 1: a majority has acknowledged it",
        "LEADER, voters 1 2 1; FOLLOWER; => 1: the voters change by one",
        "LEADER, voters 1 2 1 2, voters 1 3 1; FOLLOWER; => 1: the last change is committed",
        "vote 1 1, lead 1 1, voters 1 2 1 2; FOLLOWER;
         => 1: a record of the leader's epoch is committed",
    ]);
}

#[test]
fn a_crash_does_not_undo_a_write_that_a_later_line_confirms() {
    check(&["LEADER; vote 1 3, effect, restart 0 0, FOLLOWER; vote 1 3
         => 2: the voter has not voted for another candidate"]);
}

#[test]
fn a_follower_does_not_take_its_divergent_batch_as_committed() {
    check(&["LEADER, append 1 2, flush 2, restart 1 2, enter 2, commit 2;
         FOLLOWER, vote 2 2, lead 2 2, flush 2, commit 2; vote 2 2, fetch 1 1, fetch 2 2, flush 2
         => 1: no leader has committed this batch"]);
}

#[test]
fn incomplete_traces_are_not_followed_but_hide_no_broken_rule() {
    check(&[
        "LEADER; FOLLOWER, truncate 0 => 2: it keeps what the leader has",
        "LEADER; FOLLOWER, torn, restart 1 1; => a path",
    ]);
    for (nodes, why) in [
        ("LEADER; FOLLOWER, torn, commit 1;", "EOF while parsing"),
        ("LEADER; FOLLOWER, wipe 1;", "does not begin with the node's first start"),
    ] {
        assert!(verdict(nodes).contains(why), "{}", verdict(nodes));
    }
}

#[test]
fn a_start_takes_only_a_snapshot_of_committed_batches() {
    check(&[
        "LEADER, append 1 2, flush 2, restart 1 2 1; FOLLOWER; => a path",
        "LEADER, append 1 2, flush 2, restart 1 2 2; FOLLOWER;
         => 1: no leader has committed this batch",
    ]);
}
