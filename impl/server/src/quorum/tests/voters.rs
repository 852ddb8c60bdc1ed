//! Tests of dynamic voters: in the directory, the log and snapshots, and in the records of a
//! leader.

use std::path::Path;

use kraftig_log::snapshot::{SnapshotHeader, SnapshotWriter};
use kraftig_spec::controller::record::Endpoint;
use kraftig_spec::quorum::{
    Config, Diverging, FetchAnswer, Response, Vote, VoteAnswer, VoterChangeError, VoterSet,
};
use kraftig_spec::types::SnapshotId;
use kraftig_wire::batch::control::ControlRecord;
use kraftig_wire::batch::{BatchBuilder, batches};
use tokio::sync::oneshot;

use super::super::voters::{KRAFT_VERSIONS, named_in};
use super::super::{Acknowledge, ChangeError, ChangeVoters, Driver, Voter, Voters};
use super::recorder::{self, Recorder};
use super::*;

fn key(id: i32) -> ReplicaKey {
    ReplicaKey { id: NodeId(id), directory: DirectoryId(Uuid([id as u8; 16])) }
}

/// Returns a voter that listens on `port`.
fn voter(id: i32, port: u16) -> Voter {
    let endpoint = Endpoint {
        name: "CONTROLLER".to_owned(),
        host: "localhost".to_owned(),
        port,
        security_protocol: 0,
    };
    Voter { replica: key(id), endpoints: vec![endpoint], kraft_versions: KRAFT_VERSIONS }
}

fn voters<const N: usize>(ids: [i32; N]) -> Voters {
    Voters { kraft_version: 1, voters: ids.map(|id| voter(id, 9000 + id as u16)).into() }
}

fn log_directory(directory: &Path) -> std::path::PathBuf {
    directory.join("__cluster_metadata-0")
}

/// Writes a snapshot with voters.
fn snapshot(directory: &Path, end: i64, epoch: i32, voters: Option<&Voters>) {
    std::fs::create_dir_all(log_directory(directory)).unwrap();
    let id = SnapshotId { end: Offset(end), epoch: Epoch(epoch) };
    let header = SnapshotHeader {
        last_contained_log_timestamp: 0,
        kraft_version: voters.map_or(0, |voters| voters.kraft_version),
        voters: voters.map(Voters::to_record),
    };
    let writer = SnapshotWriter::create(&log_directory(directory), id, &header, 0).unwrap();
    writer.unwrap().seal(0).unwrap().publish().unwrap();
}

/// Starts node 1 without static voters.
fn started(directory: &Path) -> Driver<Recorder> {
    started_with(directory, [].into())
}

/// Starts node 1 with static voters.
fn started_with(directory: &Path, voters: VoterSet) -> Driver<Recorder> {
    let config = Config {
        local: key(1),
        voters,
        bootstrap: vec![NodeId(-2)],
        outside: Vec::new(),
        timeouts: Timeouts::default(),
    };
    let mut driver = recorder::start(directory, config);
    driver.settle().unwrap();
    driver
}

/// Returns the control records of each control batch in the log.
fn controls(directory: &Path) -> Vec<Vec<ControlRecord>> {
    let log = std::fs::read(log_directory(directory).join("00000000000000000000.log")).unwrap();
    let of_batch = |batch: kraftig_wire::batch::Batch| {
        let records = batch.records(1 << 20).unwrap();
        let record = |record: Result<kraftig_wire::batch::Record<'_>, _>| {
            let record = record.unwrap();
            ControlRecord::decode(record.key.unwrap(), record.value.unwrap()).unwrap()
        };
        records.iter().map(record).collect()
    };
    let all = batches(log.into()).map(Result::unwrap);
    all.filter(|batch| batch.header().is_control()).map(of_batch).collect()
}

fn change(
    driver: &mut Driver<Recorder>,
    change: ChangeVoters,
) -> oneshot::Receiver<Result<(), ChangeError>> {
    let (reply, answer) = oneshot::channel();
    driver.change_voters(change, Acknowledge::Committed, reply).unwrap();
    answer
}

fn fetch(driver: &mut Driver<Recorder>, replica: ReplicaKey, offset: i64) {
    let Recorder { status, .. } = driver.env();
    let fetch = Fetch {
        epoch: status.epoch,
        replica,
        offset: Offset(offset),
        last_fetched_epoch: Epoch(i32::from(offset > 0)),
        high_watermark: Offset(0),
        may_park: false,
    };
    driver.request(Request::Fetch(fetch), Duration::ZERO, ()).unwrap();
    driver.settle().unwrap();
}

#[test]
fn first_leader_writes_the_formatted_voters() {
    let directory = tempfile::tempdir().unwrap();
    snapshot(directory.path(), 0, 0, Some(&voters([1])));
    let mut driver = started(directory.path());
    assert_eq!(*driver.env().voters, voters([1]));
    assert_eq!(driver.env().status.role, "Leader");
    let written = controls(directory.path());
    let [ControlRecord::LeaderChange(_), ControlRecord::KRaftVersion(version), named] =
        &written[0][..]
    else {
        panic!("{written:?}")
    };
    assert_eq!(version.kraft_version, 1);
    assert_eq!(*named, ControlRecord::Voters(voters([1]).to_record()));
    assert_eq!(driver.env().committed[0].voters, Some(voters([1])));
    let state = log_directory(directory.path()).join("quorum-state");
    let state = std::fs::read_to_string(state).unwrap();
    assert!(state.ends_with(r#""votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}"#));

    // The next leader need not write them again, and the directory is marked as a former voter.
    driver.close().unwrap();
    let mut driver = started(directory.path());
    assert_eq!(*driver.env().voters, voters([1]));
    assert!(driver.env().status.was_voter);
    assert_eq!(controls(directory.path())[1].len(), 1);
}

#[test]
fn a_change_is_answered_when_it_is_committed_by_the_new_voters() {
    let directory = tempfile::tempdir().unwrap();
    snapshot(directory.path(), 0, 0, Some(&voters([1])));
    let mut driver = started(directory.path());
    let add = || ChangeVoters::Add(voter(2, 9002));

    // It has not fetched yet.
    let refused = change(&mut driver, add()).try_recv().unwrap();
    assert_eq!(refused, Err(VoterChangeError::Lagging.into()));
    assert_eq!(driver.may_change_voters(&add()), Ok(()), "but for that it may");
    // An offset beyond the end of the log has no effect.
    fetch(&mut driver, key(2), 1000);
    let refused = change(&mut driver, add()).try_recv().unwrap();
    assert_eq!(refused, Err(VoterChangeError::Lagging.into()));
    fetch(&mut driver, key(2), 3);
    let mut added = change(&mut driver, add());
    driver.settle().unwrap();
    assert_eq!(*driver.env().voters, voters([1, 2]), "a change counts as soon as it is appended");
    assert!(added.try_recv().is_err(), "one of two is no majority");
    assert_eq!(driver.may_change_voters(&add()), Err(VoterChangeError::ChangeUncommitted.into()));
    fetch(&mut driver, key(2), 4);
    assert_eq!(added.try_recv().unwrap(), Ok(()));
    let written = controls(directory.path());
    assert_eq!(written[1], [ControlRecord::Voters(voters([1, 2]).to_record())]);

    // One voter has a new address, the other one is unchanged.
    let mut moved = voter(2, 9999);
    moved.endpoints.push(Endpoint { name: "OTHER".to_owned(), ..moved.endpoints[0].clone() });
    let mut updated = change(&mut driver, ChangeVoters::Update(moved.clone()));
    driver.settle().unwrap();
    fetch(&mut driver, key(2), 5);
    assert_eq!(updated.try_recv().unwrap(), Ok(()));
    let now = Voters { kraft_version: 1, voters: vec![voter(1, 9001), moved] };
    assert_eq!(*driver.env().voters, now);

    // An update without changes is not appended.
    let end = driver.env().status.end;
    let mut same = now.voters[1].clone();
    same.endpoints.reverse();
    assert_eq!(change(&mut driver, ChangeVoters::Update(same)).try_recv().unwrap(), Ok(()));
    assert_eq!(driver.env().status.end, end);
    let mut other = Voter { kraft_versions: (0, 2), ..now.voters[1].clone() };
    let mut updated = change(&mut driver, ChangeVoters::Update(other.clone()));
    driver.settle().unwrap();
    fetch(&mut driver, key(2), 6);
    assert_eq!(updated.try_recv().unwrap(), Ok(()));
    assert_eq!(driver.env().status.end, end.plus(1));
    other.replica = key(3);
    let unknown = change(&mut driver, ChangeVoters::Update(other)).try_recv().unwrap();
    assert_eq!(unknown, Err(VoterChangeError::VoterNotFound.into()));

    // A removed leader receives the result when it loses the leadership.
    let mut removed = change(&mut driver, ChangeVoters::Remove(key(1)));
    driver.settle().unwrap();
    assert!(removed.try_recv().is_err(), "it does not count itself");
    fetch(&mut driver, key(2), 7);
    assert_eq!(removed.try_recv().unwrap(), Ok(()));
    assert_eq!(driver.env().status.role, "Resigned");
}

#[test]
fn an_upgrade_counts_when_it_is_committed() {
    let directory = tempfile::tempdir().unwrap();
    let mut driver = started_with(directory.path(), [NodeId(1)].into());
    let names_voters = |driver: &mut Driver<Recorder>| driver.describe().unwrap().names_voters;
    assert!(!names_voters(&mut driver), "only the configuration does");
    let mut upgraded = change(&mut driver, ChangeVoters::Upgrade(vec![voter(1, 9001)]));
    assert_eq!(driver.env().voters.kraft_version, 1);
    assert!(!names_voters(&mut driver), "nothing is flushed");
    driver.settle().unwrap();
    assert!(names_voters(&mut driver));
    assert_eq!(upgraded.try_recv().unwrap(), Ok(()));
}

#[test]
fn change_with_an_oversized_record_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    snapshot(directory.path(), 0, 0, Some(&voters([1])));
    let mut driver = started(directory.path());
    fetch(&mut driver, key(2), 3);
    let end = driver.env().status.end;
    let listens = |id, count: usize, host: usize| {
        let mut voter = voter(id, 9000);
        voter.endpoints[0].host = "h".repeat(host);
        voter.endpoints = vec![voter.endpoints[0].clone(); count];
        voter
    };
    // One host name is too long for a string of the protocol. The other voters exceed the size of
    // the record.
    for (count, host) in [(1, 70_000), (70_000, 1), (300, 255)] {
        for wrong in [
            ChangeVoters::Add(listens(2, count, host)),
            ChangeVoters::Update(listens(1, count, host)),
        ] {
            assert_eq!(driver.may_change_voters(&wrong), Err(ChangeError::TooLarge));
            let refused = change(&mut driver, wrong).try_recv().unwrap();
            assert_eq!(refused, Err(ChangeError::TooLarge));
        }
    }
    assert_eq!((driver.env().status.end, &*driver.env().voters), (end, &voters([1])));
    // The largest permitted record can be read by all nodes.
    let wide = listens(1, 32, 255);
    let updated = change(&mut driver, ChangeVoters::Update(wide.clone())).try_recv();
    assert!(updated.is_err(), "it is not flushed yet");
    driver.settle().unwrap();
    driver.close().unwrap();
    assert_eq!(started(directory.path()).env().voters.voters, [wide]);
}

#[test]
fn uncommitted_change_fails_with_the_loss_of_leadership() {
    let directory = tempfile::tempdir().unwrap();
    snapshot(directory.path(), 0, 0, Some(&voters([1])));
    let mut driver = started(directory.path());
    fetch(&mut driver, key(2), 3);
    let mut added = change(&mut driver, ChangeVoters::Add(voter(2, 9002)));
    driver.settle().unwrap();
    driver.resign().unwrap();
    assert_eq!(added.try_recv().unwrap(), Err(VoterChangeError::NotLeaderOrFollower.into()));
}

/// Returns a batch with voters from the leader of an epoch.
fn naming(base: i64, epoch: i32, named: &Voters) -> Bytes {
    let mut batch = BatchBuilder::new_control(base, epoch, 1_000);
    batch.push_control(&ControlRecord::Voters(named.to_record())).unwrap();
    batch.build()
}

fn fetched(driver: &mut Driver<Recorder>, answer: FetchAnswer<Bytes>) {
    let (_, correlation, asked) = driver.env().sent.pop().unwrap();
    let Request::Fetch(fetch) = asked else { panic!("{asked:?}") };
    let leader = Some(NodeId(2));
    let answer = Answer::Fetch(answer);
    let response = Response { epoch: fetch.epoch, leader, error: Error::None, answer };
    driver.answered(NodeId(2), correlation, &response, Bytes::new()).unwrap();
    driver.settle().unwrap();
}

fn follow(driver: &mut Driver<Recorder>, epoch: i32) {
    let begin = BeginQuorumEpoch { epoch: Epoch(epoch), leader: NodeId(2), voter: key(1) };
    driver.env().sent.clear();
    driver.request(Request::BeginQuorumEpoch(begin), Duration::ZERO, ()).unwrap();
    driver.settle().unwrap();
}

const NOTHING: FetchAnswer<Bytes> =
    FetchAnswer { high_watermark: None, diverging: None, snapshot: None, records: None };

#[test]
fn a_follower_takes_voters_from_its_leader_and_back_where_the_log_is_cut() {
    let directory = tempfile::tempdir().unwrap();
    snapshot(directory.path(), 0, 0, Some(&voters([1, 2, 3])));
    let mut driver = started(directory.path());
    follow(&mut driver, 1);
    let mut records = naming(0, 1, &voters([1, 2, 3])).to_vec();
    records.extend(naming(1, 1, &voters([1, 2, 3, 4])));
    fetched(&mut driver, FetchAnswer { records: Some(records.into()), ..NOTHING });
    assert_eq!(*driver.env().voters, voters([1, 2, 3, 4]));
    driver.close().unwrap();
    let mut driver = started(directory.path());
    assert_eq!(*driver.env().voters, voters([1, 2, 3, 4]), "so it is after a restart");
    assert!(!driver.env().status.was_voter, "nothing is known to be committed");

    let diverging = Some(Diverging { epoch: Epoch(1), end: Offset(1) });
    fetched(&mut driver, FetchAnswer { diverging, ..NOTHING });
    assert_eq!(*driver.env().voters, voters([1, 2, 3]));
    let high_watermark = Some(Offset(1));
    fetched(&mut driver, FetchAnswer { high_watermark, ..NOTHING });
    assert!(driver.env().status.was_voter);
}

#[test]
fn a_removal_is_shown_after_the_mark_of_a_former_voter_and_before_its_commit() {
    let directory = tempfile::tempdir().unwrap();
    snapshot(directory.path(), 0, 0, Some(&voters([1, 2, 3])));
    let mut driver = started(directory.path());
    follow(&mut driver, 1);
    let records = Some(naming(0, 1, &voters([1, 2, 3])));
    fetched(&mut driver, FetchAnswer { records, ..NOTHING });
    assert!(!driver.env().status.was_voter);
    driver.env().shown.clear();
    let (records, high_watermark) = (Some(naming(1, 1, &voters([2, 3]))), Some(Offset(2)));
    fetched(&mut driver, FetchAnswer { high_watermark, records, ..NOTHING });
    assert_eq!(driver.env().status.high_watermark, high_watermark);
    for (status, shown) in &driver.env().shown {
        let is_removed = **shown == voters([2, 3]);
        assert!(!is_removed || status.was_voter, "{status:?}");
        assert!(is_removed || status.high_watermark < high_watermark, "{status:?}");
    }
}

#[test]
fn invalid_voters_are_rejected() {
    let twice = Voters { voters: [voter(2, 1), voter(2, 2)].into(), ..voters([]) };
    let negative = Voters { voters: vec![voter(-1, 1)], ..voters([]) };
    let anywhere = ReplicaKey { directory: DirectoryId::ABSENT, ..key(2) };
    let anywhere = Voter { replica: anywhere, ..voter(2, 1) };
    let anywhere = Voters { voters: vec![voter(1, 1), anywhere], ..voters([]) };
    for wrong in [voters([]), twice, negative, anywhere] {
        let directory = tempfile::tempdir().unwrap();
        let mut driver = started(directory.path());
        follow(&mut driver, 1);
        fetched(&mut driver, FetchAnswer { records: Some(naming(0, 1, &wrong)), ..NOTHING });
        let around = driver.env();
        assert_eq!((around.status.end, around.status.refused), (Offset(0), 1), "{wrong:?}");
    }
    let batch = kraftig_wire::batch::Batch::parse(&naming(0, 1, &voters([7]))).unwrap();
    assert_eq!(named_in(&batch).unwrap(), Some(voters([7])));
}

#[test]
fn voters_are_restored_from_a_snapshot() {
    let directory = tempfile::tempdir().unwrap();
    snapshot(directory.path(), 7, 2, Some(&voters([2, 3])));
    let mut driver = started(directory.path());
    let around = driver.env();
    assert_eq!((around.status.start, &*around.voters), (Offset(7), &voters([2, 3])));
    assert!(!around.status.was_voter);
    // It is not a voter, so it searches for the leader without a campaign.
    let asked: Vec<_> = around.sent.iter().map(|(to, ..)| to.0).collect();
    assert_eq!(asked, [2, 3, -2]);
}

#[test]
fn vote_for_a_directory_survives_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    snapshot(directory.path(), 0, 0, Some(&voters([1, 2, 3])));
    let mut driver = started(directory.path());
    let vote = |candidate| {
        Request::Vote(Vote {
            pre_vote: false,
            epoch: Epoch(4),
            candidate,
            voter: key(1),
            last_epoch: Epoch(0),
            last_end: Offset(0),
        })
    };
    driver.request(vote(key(2)), Duration::ZERO, ()).unwrap();
    driver.close().unwrap();
    let mut driver = started(directory.path());
    let wiped = ReplicaKey { directory: DirectoryId(Uuid([9; 16])), ..key(2) };
    for (candidate, granted) in [(wiped, false), (key(2), true)] {
        driver.request(vote(candidate), Duration::ZERO, ()).unwrap();
        let answer = driver.env().answers.pop().unwrap().answer;
        assert_eq!(answer, Answer::Vote(VoteAnswer { granted }), "{candidate:?}");
    }
}
