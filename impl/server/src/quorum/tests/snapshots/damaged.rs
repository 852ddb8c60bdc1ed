//! Tests of snapshots that are damaged in transit or on disk.

use kraftig_spec::quorum::{Answer, Chunk};

use super::super::super::snapshots::Snapshots;
use super::*;

/// Returns a leader with a snapshot, and an observer that has received the first chunks of it.
fn half_loaded(leads: &Path, follows: &Path, chunks: usize) -> (Node, Node) {
    let mut leader = Node::start(LEADER, leads).unwrap();
    leader.append(60).unwrap();
    leader.snapshot().unwrap();
    let mut observer = Node::start(OBSERVER, follows).unwrap();
    // The first fetches return the leader and the id of the snapshot.
    for _ in 0..2 + chunks {
        let (correlation, response, chunk) = answer(&mut leader, &mut observer);
        observer.driver.answered(LEADER, correlation, &response, chunk).unwrap();
    }
    (leader, observer)
}

/// Returns the leader's response to the observer's request.
fn answer(leader: &mut Node, observer: &mut Node) -> (u32, Response<Bytes>, Bytes) {
    observer.around().now += Duration::from_millis(20);
    observer.driver.settle().unwrap();
    let (_, correlation, request) = observer.around().sent.pop().expect("it asks");
    leader.driver.request(request, Duration::ZERO, correlation).unwrap();
    leader.around().answers.pop().expect("an answer")
}

/// Marks a chunk as the last one, so that the snapshot is incomplete.
fn end_here(response: &mut Response<Bytes>) {
    let Answer::FetchSnapshot(answer) = &mut response.answer else { panic!("{response:?}") };
    let Some(Chunk { size, bytes }) = &mut answer.chunk else { panic!("{answer:?}") };
    *size = answer.position + *bytes;
}

#[test]
fn incomplete_snapshot_is_fetched_again_from_any_leader() {
    for named_leader in [None, Some(LEADER), Some(OBSERVER), Some(NodeId(9))] {
        for chunks in 0..3 {
            let [leads, follows] = [0, 1].map(|_| tempfile::tempdir().unwrap());
            let (mut leader, mut observer) = half_loaded(leads.path(), follows.path(), chunks);
            let (correlation, mut response, chunk) = answer(&mut leader, &mut observer);
            end_here(&mut response);
            response.leader = named_leader;
            observer.driver.answered(LEADER, correlation, &response, chunk).unwrap();

            // There is a delay before the next request.
            observer.driver.settle().unwrap();
            assert!(observer.around().sent.is_empty());
            observer.around().now += Duration::from_millis(999);
            observer.driver.fire().unwrap();
            observer.driver.settle().unwrap();
            assert!(observer.around().sent.is_empty());
            observer.around().now += Duration::from_millis(1);
            observer.driver.settle().unwrap();
            let (_, _, request) = &observer.around().sent[0];
            assert!(matches!(request, Request::Fetch(_)), "not for the rest: {request:?}");
            follow(&mut leader, &mut observer, &mut Reached::default()).unwrap();
            assert_eq!(observer.around().values, leader.around().values);
            assert_eq!(observer.around().loaded.len(), 1);
        }
    }
}

/// A chunk at a wrong position discards the snapshot, but is not an error.
#[test]
fn chunks_at_wrong_positions_discard_the_snapshot() {
    let directory = tempfile::tempdir().unwrap();
    let mut snapshots = Snapshots::new(directory.path());
    let id = SnapshotId { end: Offset(7), epoch: Epoch(1) };
    snapshots.keep(id, 0, b"some").unwrap();
    for position in [3, 4] {
        snapshots.keep(id, position, b"more").unwrap();
        assert!(std::fs::read_dir(directory.path()).unwrap().next().is_none());
    }
    assert!(snapshots.complete(id, 8, b"end").unwrap().is_none());
    assert!(snapshots.install(id).is_err(), "there is none");
}

#[test]
fn unreadable_old_snapshot_is_retained() {
    let directory = tempfile::tempdir().unwrap();
    let mut leader = Node::start(LEADER, directory.path()).unwrap();
    for _ in 0..2 {
        leader.append(20).unwrap();
        leader.snapshot().unwrap();
    }
    let kept = snapshot::list(&leader.directory).unwrap();
    let old = snapshot::path(&leader.directory, kept[0]);
    let whole = std::fs::read(&old).unwrap();
    for (bytes, left) in [(&whole[..10], 2), (&whole[..], 1)] {
        std::fs::remove_file(&old).unwrap();
        std::fs::write(&old, bytes).unwrap();
        leader.clean().unwrap();
        assert_eq!(snapshot::list(&leader.directory).unwrap().len(), left);
    }
}
