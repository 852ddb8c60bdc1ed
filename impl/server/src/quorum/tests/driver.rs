//! Tests of a driver with two other voters, which the tests simulate.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::disk::simulated::Disk;
use kraftig_spec::quorum::{
    Answer, BeginQuorumEpoch, Config, Diverging, Error, FetchAnswer, Request, Response, Timeouts,
    Vote, VoteAnswer,
};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, ReplicaKey};
use kraftig_wire::batch::{batches, set_base_offset_and_epoch};

use super::super::Driver;
use super::super::storage::data_batch;
use super::recorder::{Recorder, start};

const EPOCH: Epoch = Epoch(1);
const LEADER: NodeId = NodeId(2);

/// Returns a follower of [`LEADER`], and the correlation id of its first fetch.
fn follower(directory: &Path) -> (Driver<Recorder>, u32) {
    let mut driver = start(directory, config([1, 2, 3]));
    let begin = BeginQuorumEpoch { epoch: EPOCH, leader: LEADER, voter: replica(1) };
    driver.request(Request::BeginQuorumEpoch(begin), Duration::ZERO, ()).unwrap();
    let correlation = fetch(&mut driver, Offset::ZERO);
    (driver, correlation)
}

/// Returns the configuration of node 1.
fn config<const N: usize>(voters: [i32; N]) -> Config {
    Config {
        local: replica(1),
        voters: voters.map(NodeId).into(),
        bootstrap: Vec::new(),
        outside: Vec::new(),
        timeouts: Timeouts::default(),
    }
}

fn replica(id: i32) -> ReplicaKey {
    ReplicaKey { id: NodeId(id), directory: DirectoryId::ABSENT }
}

/// Returns the correlation id of the driver's next fetch.
fn fetch(driver: &mut Driver<Recorder>, from: Offset) -> u32 {
    driver.settle().unwrap();
    match std::mem::take(&mut driver.env().sent)[..] {
        [(LEADER, correlation, Request::Fetch(ref fetch))] if fetch.offset == from => correlation,
        ref other => panic!("{other:?}"),
    }
}

fn answer(records: Option<Bytes>, diverging: Option<Diverging>) -> Response<Bytes> {
    let answer =
        Answer::Fetch(FetchAnswer { high_watermark: None, diverging, snapshot: None, records });
    Response { epoch: EPOCH, leader: Some(LEADER), error: Error::None, answer }
}

/// Returns two batches of two records each.
fn records() -> Vec<u8> {
    let mut bytes = Vec::new();
    for base in [0, 2] {
        let batch = data_batch(&[Bytes::from_static(b"one"), Bytes::from_static(b"two")], 1_000);
        let start = bytes.len();
        bytes.extend_from_slice(&batch);
        set_base_offset_and_epoch(&mut bytes[start..], base, EPOCH.0).unwrap();
    }
    bytes
}

#[test]
fn invalid_batches_are_rejected_and_fetched_again() {
    let directory = tempfile::tempdir().unwrap();
    let (mut driver, mut correlation) = follower(directory.path());
    let whole = records();
    let flip = |place: usize| {
        let mut bytes = whole.clone();
        bytes[place] ^= 1;
        bytes
    };
    let half = whole.len() / 2;
    let bad = [
        flip(16),
        flip(20),
        flip(half - 1),
        flip(whole.len() - 1),
        Vec::new(),
        whole[..half - 1].to_vec(),
    ];
    for (count, bytes) in (1..).zip(bad) {
        driver
            .answered(LEADER, correlation, &answer(Some(bytes.into()), None), Bytes::new())
            .unwrap();
        let status = driver.env().status;
        assert_eq!((status.refused, status.end), (count, Offset::ZERO));
        // There is a delay before the next request.
        driver.settle().unwrap();
        assert!(driver.env().sent.is_empty());
        driver.env().now += Duration::from_millis(20);
        correlation = fetch(&mut driver, Offset::ZERO);
    }
    // An incomplete last batch is ignored, because a leader may send one.
    let cut = Bytes::copy_from_slice(&whole[..whole.len() - 1]);
    driver.answered(LEADER, correlation, &answer(Some(cut), None), Bytes::new()).unwrap();
    assert_eq!(driver.env().status.end, Offset(2));
    fetch(&mut driver, Offset(2));
}

#[test]
fn a_stale_answer_is_dropped() {
    let directory = tempfile::tempdir().unwrap();
    let (mut driver, first) = follower(directory.path());
    let records = Bytes::from(records());
    // This response arrives after the timeout of the first request.
    driver.env().now = Duration::from_millis(1_999);
    driver.fire().unwrap();
    driver.answered(NodeId(3), first, &answer(Some(records.clone()), None), Bytes::new()).unwrap();
    assert_eq!(driver.env().status.end, Offset::ZERO, "from a node that was not asked");
    driver.answered(LEADER, first, &answer(Some(records.clone()), None), Bytes::new()).unwrap();
    assert_eq!(driver.env().status.end, Offset(4));
    driver.answered(LEADER, first, &answer(Some(records), None), Bytes::new()).unwrap();
    let status = driver.env().status;
    assert_eq!((status.refused, status.end), (0, Offset(4)), "a second time");
    fetch(&mut driver, Offset(4));
}

#[test]
fn a_log_is_cut_between_batches_only() {
    let directory = tempfile::tempdir().unwrap();
    let (mut driver, first) = follower(directory.path());
    driver.answered(LEADER, first, &answer(Some(records().into()), None), Bytes::new()).unwrap();
    let mut correlation = fetch(&mut driver, Offset(4));
    for (end, refused, left) in [(3, 1, 4), (1, 2, 4), (2, 2, 2)] {
        let diverging = Diverging { epoch: EPOCH, end: Offset(end) };
        driver.answered(LEADER, correlation, &answer(None, Some(diverging)), Bytes::new()).unwrap();
        let status = driver.env().status;
        assert_eq!((status.refused, status.end), (refused, Offset(left)), "cut at {end}");
        driver.env().now += Duration::from_millis(20);
        correlation = fetch(&mut driver, Offset(left));
    }
}

/// Makes the follower the leader of the next epoch by the vote of node 3. Returns the epoch.
fn elect(driver: &mut Driver<Recorder>) -> Epoch {
    driver.env().now = Duration::from_secs(4);
    driver.fire().unwrap();
    driver.settle().unwrap();
    let granted = Answer::Vote(VoteAnswer { granted: true });
    // The pre-vote, then the vote.
    let mut epoch = EPOCH;
    for pre_vote in [true, false] {
        let asks = |(to, correlation, request)| match request {
            Request::Vote(vote) if vote.pre_vote == pre_vote && to == NodeId(3) => {
                Some((correlation, vote.epoch))
            }
            _ => None,
        };
        let correlation;
        (correlation, epoch) = driver.env().sent.drain(..).find_map(asks).expect("it campaigns");
        let vote = Response { epoch, leader: None, error: Error::None, answer: granted.clone() };
        driver.answered(NodeId(3), correlation, &vote, Bytes::new()).unwrap();
        driver.settle().unwrap();
    }
    epoch
}

/// Returns a fetch of node 3.
fn fetch_of_three(epoch: Epoch, offset: Offset, last_fetched_epoch: Epoch) -> Request {
    Request::Fetch(kraftig_spec::quorum::Fetch {
        epoch,
        replica: ReplicaKey { id: NodeId(3), directory: DirectoryId::ABSENT },
        offset,
        last_fetched_epoch,
        high_watermark: Offset(i64::MAX),
        may_park: true,
    })
}

#[test]
fn a_fetch_is_answered_with_whole_batches() {
    let directory = tempfile::tempdir().unwrap();
    let (mut driver, first) = follower(directory.path());
    driver.answered(LEADER, first, &answer(Some(records().into()), None), Bytes::new()).unwrap();
    driver.settle().unwrap();
    let epoch = elect(&mut driver);
    driver.env().answers.clear();
    let fetch = fetch_of_three(epoch, Offset(2), EPOCH);
    driver.request(fetch, Duration::MAX, ()).unwrap();
    let Answer::Fetch(fetched) = driver.env().answers.remove(0).answer else { panic!("no fetch") };
    let read: Vec<(i64, i64, i32)> = batches(fetched.records.expect("there are"))
        .map(|batch| *batch.unwrap().header())
        .map(|header| (header.base_offset, header.last_offset(), header.leader_epoch))
        .collect();
    assert_eq!(read, [(2, 3, EPOCH.0), (4, 4, epoch.0)]);
}

#[test]
fn a_fetch_waits_as_long_as_it_says_and_half_a_second_at_most() {
    let directory = tempfile::tempdir().unwrap();
    let (mut driver, first) = follower(directory.path());
    driver.answered(LEADER, first, &answer(Some(records().into()), None), Bytes::new()).unwrap();
    driver.settle().unwrap();
    let epoch = elect(&mut driver);
    driver.env().answers.clear();
    for (wait, waits) in [(Duration::from_millis(20), 20), (Duration::MAX, 500)] {
        let began = driver.env().now;
        driver.request(fetch_of_three(epoch, Offset(5), epoch), wait, ()).unwrap();
        let until = began + Duration::from_millis(waits);
        driver.env().now = until.saturating_sub(Duration::from_millis(1));
        driver.fire().unwrap();
        assert!(driver.env().answers.is_empty(), "{wait:?}");
        driver.env().now = until;
        driver.fire().unwrap();
        assert_eq!(driver.env().answers.drain(..).count(), 1, "{wait:?}");
    }
}

#[test]
fn resigned_leader_waits_for_voters_or_a_successor() {
    let directory = tempfile::tempdir().unwrap();
    let (mut driver, _) = follower(directory.path());
    driver.resign().unwrap();
    assert!(!driver.is_leaving(), "a follower has nothing to give up");
    let epoch = elect(&mut driver);
    assert_eq!(driver.describe().map(|quorum| quorum.epoch), Some(epoch));
    // Node 3 responds to the resignation, node 2 does not.
    let to_three = |driver: &mut Driver<Recorder>| {
        driver.settle().unwrap();
        let sent = driver.env().sent.drain(..);
        let sent = sent.rev().find(|(to, ..)| *to == NodeId(3)).expect("there is news");
        let answer = match sent.2 {
            Request::BeginQuorumEpoch(_) => Answer::BeginQuorumEpoch,
            Request::EndQuorumEpoch(_) => Answer::EndQuorumEpoch,
            other => panic!("{other:?}"),
        };
        let response = Response { epoch, leader: Some(NodeId(1)), error: Error::None, answer };
        driver.answered(NodeId(3), sent.1, &response, Bytes::new()).unwrap();
    };
    to_three(&mut driver);
    driver.resign().unwrap();
    assert!(driver.is_leaving() && driver.describe().is_none());
    to_three(&mut driver);
    assert!(driver.is_leaving());
    let voter = ReplicaKey { id: NodeId(1), directory: DirectoryId::ABSENT };
    let next = Epoch(epoch.0 + 1);
    let begin = kraftig_spec::quorum::BeginQuorumEpoch { epoch: next, leader: NodeId(3), voter };
    driver.request(Request::BeginQuorumEpoch(begin), Duration::ZERO, ()).unwrap();
    assert!(!driver.is_leaving());
}

#[test]
fn a_voter_campaigns_unless_it_shuts_down() {
    for (has_led, shuts_down) in [(false, false), (false, true), (true, false), (true, true)] {
        let directory = tempfile::tempdir().unwrap();
        let (mut driver, _) = follower(directory.path());
        if has_led {
            elect(&mut driver);
        }
        if shuts_down { driver.leave() } else { driver.resign() }.unwrap();
        for _ in 0..3 {
            driver.env().now += Duration::from_secs(20);
            driver.fire().unwrap();
            driver.settle().unwrap();
        }
        let campaigns = driver.env().sent.iter().any(|sent| matches!(sent.2, Request::Vote(_)));
        assert_eq!(campaigns, !shuts_down, "has led: {has_led}");
    }
}

#[test]
fn a_voter_that_wins_during_its_shutdown_resigns() {
    let directory = tempfile::tempdir().unwrap();
    let (mut driver, _) = follower(directory.path());
    driver.env().now = Duration::from_secs(4);
    driver.fire().unwrap();
    driver.leave().unwrap();
    elect(&mut driver);
    assert!(driver.is_leaving() && driver.describe().is_none());
}

#[test]
fn failed_request_is_retried_after_the_backoff() {
    let directory = tempfile::tempdir().unwrap();
    let (mut driver, first) = follower(directory.path());
    driver.failed(LEADER, first.wrapping_add(1));
    driver.settle().unwrap();
    assert!(driver.env().sent.is_empty(), "another request failed");
    driver.failed(LEADER, first);
    driver.settle().unwrap();
    assert!(driver.env().sent.is_empty(), "not at once");
    driver.env().now += Duration::from_millis(20);
    fetch(&mut driver, Offset::ZERO);
}

#[test]
fn follower_with_a_full_disk_writes_only_votes() {
    let disk = Disk::mount(Path::new("/follower-without-room"));
    let (mut driver, mut correlation) = follower(disk.path());
    // The minimum free space remains, but not after the next write.
    disk.set_room(16 << 20);
    let brought = answer(Some(records().into()), None);
    driver.answered(LEADER, correlation, &brought, Bytes::new()).unwrap();
    driver.settle().unwrap();
    let Recorder { status, sent, .. } = driver.env();
    assert_eq!((status.end, status.refused, sent.len()), (Offset::ZERO, 0, 0));

    // Operations that other nodes depend on continue without disk space, if they only overwrite
    // existing data.
    disk.set_room(0);
    let (candidate, voter) = (replica(3), replica(1));
    let vote = |epoch| {
        let (epoch, last_epoch, last_end) = (Epoch(epoch), Epoch(0), Offset::ZERO);
        let pre_vote = false;
        Request::Vote(Vote { pre_vote, epoch, candidate, voter, last_epoch, last_end })
    };
    driver.env().answers.clear();
    driver.request(vote(2), Duration::ZERO, ()).unwrap();
    let granted = Answer::Vote(VoteAnswer { granted: true });
    assert_eq!(driver.env().answers[0].answer, granted);
    assert_eq!(driver.env().status.voted, Some(candidate));
    // It never starts a campaign.
    for second in 1..60 {
        driver.env().now = Duration::from_secs(second);
        driver.fire().unwrap();
        driver.settle().unwrap();
        assert!(driver.env().sent.is_empty());
    }
    assert_eq!(driver.env().status.epoch, Epoch(2));

    // A small increase is not sufficient.
    let begin = BeginQuorumEpoch { epoch: Epoch(2), leader: LEADER, voter };
    driver.request(Request::BeginQuorumEpoch(begin), Duration::ZERO, ()).unwrap();
    for (room, asks) in [((32 << 20) - 1, false), (64 << 20, true)] {
        disk.set_room(room);
        driver.env().now += Duration::from_secs(1);
        driver.fire().unwrap();
        driver.settle().unwrap();
        assert_eq!(!driver.env().sent.is_empty(), asks, "{room}");
    }
    correlation = driver.env().sent[0].1;
    let brought = Response { epoch: Epoch(2), ..brought };
    driver.answered(LEADER, correlation, &brought, Bytes::new()).unwrap();
    assert_eq!(driver.env().status.end, Offset(4));
}

#[test]
fn leader_with_a_full_disk_resigns_and_is_elected_again() {
    let disk = Disk::mount(Path::new("/leader-without-room"));
    let mut driver = start(disk.path(), config([1]));
    driver.settle().unwrap();
    let leads = |driver: &mut Driver<Recorder>| driver.describe().map(|quorum| quorum.epoch);
    let epoch = leads(&mut driver).unwrap();
    let batch = [vec![Bytes::from(vec![7; 1 << 19])]];
    driver.append(epoch, &batch).unwrap().unwrap();
    driver.settle().unwrap();
    let end = driver.env().status.end;
    disk.set_room((16 << 20) + (1 << 19));
    driver.append(epoch, &batch).unwrap().unwrap_err();
    assert_eq!(leads(&mut driver), None);
    assert_eq!(driver.env().status.end, end);

    // Without writes, it detects the change within a second.
    for (room, expected) in
        [((32 << 20) + (1 << 19), false), (33 << 20, true), (16 << 20, true), (1, false)]
    {
        disk.set_room(room);
        for _ in 0..4 {
            driver.env().now += Duration::from_secs(1);
            driver.fire().unwrap();
            driver.settle().unwrap();
        }
        assert_eq!(leads(&mut driver).is_some(), expected, "{room}");
    }
}

/// Grants the vote or pre-vote that the driver requests from node 2.
fn grant_vote(driver: &mut Driver<Recorder>) {
    driver.settle().unwrap();
    let request = driver.env().sent.drain(..).find(|(to, ..)| *to == NodeId(2));
    let Some((voter, correlation, Request::Vote(_))) = request else { panic!("{request:?}") };
    let (epoch, answer) = (driver.env().status.epoch, Answer::Vote(VoteAnswer { granted: true }));
    let response = Response { epoch, leader: None, error: Error::None, answer };
    driver.answered(voter, correlation, &response, Bytes::new()).unwrap();
}

#[test]
fn candidate_does_not_lead_if_its_disk_fills_before_the_last_vote() {
    for (room, leads) in [(64 << 20, true), (0, false)] {
        let disk = Disk::mount(Path::new(&format!("/candidate-with-room-{room}")));
        let (mut driver, _) = follower(disk.path());
        driver.env().now += Duration::from_mins(1);
        driver.fire().unwrap();
        // The delay after the fetch that has timed out.
        driver.env().now += Duration::from_millis(20);
        grant_vote(&mut driver);
        disk.set_room(room);
        grant_vote(&mut driver);
        assert_eq!(driver.describe().is_some(), leads, "{room}");
    }
}

#[test]
fn only_voter_does_not_lead_if_its_disk_fills_before_its_election() {
    let tick = |driver: &mut Driver<Recorder>| {
        driver.env().now = driver.deadline().unwrap();
        driver.fire().unwrap();
        driver.settle().unwrap();
    };
    // The disk fills after more and more ticks, until the election comes first.
    let is_elected_within = |ticks: u32| {
        let disk = Disk::mount(Path::new(&format!("/only-voter-after-{ticks}-ticks")));
        let mut driver = start(disk.path(), config([1]));
        driver.settle().unwrap();
        // Its timers then expire between two periodic checks.
        driver.env().now += Duration::from_millis(300);
        driver.resign().unwrap();
        (0..ticks).for_each(|_| tick(&mut driver));
        let is_elected = driver.describe().is_some();
        disk.set_room(0);
        (0..10).for_each(|_| tick(&mut driver));
        assert!(driver.describe().is_none(), "{ticks}");
        is_elected
    };
    assert!((0..10).any(is_elected_within));
}
