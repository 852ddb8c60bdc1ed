//! Recovery from the loss of a majority: one directory becomes the only voter.

use super::*;
use crate::quorum::{
    Recovery, RecoveryError, VoterSet, VotersAt, holds_as_much, is_interrupted, recover,
};
use crate::types::Uuid;

fn on(id: i32, directory: u8) -> ReplicaKey {
    ReplicaKey { id: NodeId(id), directory: DirectoryId(Uuid([directory; 16])) }
}

fn configured(voters: VoterSet, outside: Vec<ReplicaKey>) -> Config {
    Config { local: on(1, 1), voters, bootstrap: vec![NodeId(-2)], outside, ..config(0) }
}

/// Returns a log with two records of epoch 3 after one with these voters, and an election state of
/// epoch 5.
fn found(voters: &[ReplicaKey]) -> Restored {
    let mut log = log(&[(1, 1), (3, 2)]);
    if !voters.is_empty() {
        let voters = VoterSet::of(voters.iter().copied());
        log.voters.push(VotersAt { end: Offset(1), voters });
    }
    Restored { election: elected(5, Some(2), None), log, ..Restored::default() }
}

fn dynamic(voters: &[ReplicaKey]) -> Result<Recovery<u8>, RecoveryError> {
    recover(configured(VoterSet::default(), Vec::new()), found(voters), Epoch(0))
}

#[test]
fn recovery_makes_the_directory_the_only_voter() {
    let recovery = dynamic(&[on(1, 1), on(2, 2), on(3, 3)]).unwrap();
    let batch = Batch {
        base_offset: Offset(3),
        records: 1,
        epoch: Epoch(6),
        payload: Payload::Voters,
        voters: Some(VoterSet::of([on(1, 1)])),
    };
    let state = elected(6, None, None);
    assert_eq!(recovery.epoch, Epoch(6));
    assert_eq!(recovery.outside, [on(2, 2), on(3, 3)]);
    let expected = [
        Effect::WriteElectionState { state },
        Effect::Append { batches: vec![batch] },
        Effect::Flush,
    ];
    assert_eq!(recovery.effects, expected);
}

#[test]
fn recovery_of_static_voters_upgrades_the_kraft_version() {
    let voters = VoterSet::fixed([1, 2, 3].map(NodeId));
    let recovery = recover::<u8>(configured(voters, Vec::new()), found(&[]), Epoch(0)).unwrap();
    let [_, Effect::Append { batches }, _] = &recovery.effects[..] else { panic!("an append") };
    assert_eq!((batches[0].records, &batches[0].payload), (2, &Payload::Upgrade));
    assert_eq!(recovery.outside, [key(2), key(3)]);
}

#[test]
fn recovery_epoch_is_above_all_known_epochs() {
    let voters = [on(1, 1), on(2, 2), on(3, 3)];
    let at = |heard| {
        let config = configured(VoterSet::default(), Vec::new());
        recover::<u8>(config, found(&voters), Epoch(heard)).map(|recovery| recovery.epoch)
    };
    assert_eq!(at(4), Ok(Epoch(6)));
    assert_eq!(at(1005), Ok(Epoch(1006)));
    assert_eq!(at(i32::MAX - 1), Err(RecoveryError::LastEpoch(Epoch(i32::MAX - 1))));
}

#[test]
fn formerly_excluded_voters_remain_excluded() {
    let config = configured(VoterSet::default(), vec![on(3, 3), on(4, 4)]);
    let voters = [on(1, 1), on(2, 2), on(3, 3)];
    let recovery = recover::<u8>(config, found(&voters), Epoch(0)).unwrap();
    assert_eq!(recovery.outside, [on(3, 3), on(4, 4), on(2, 2)]);
}

/// The disk failed after the file was written and before the record was.
#[test]
fn interrupted_recovery_is_detected() {
    let interrupted = |voters: &[ReplicaKey], outside: &[ReplicaKey]| {
        let config = configured(VoterSet::default(), outside.to_vec());
        is_interrupted(&start::<u8>(config, found(voters)).unwrap().0)
    };
    let old = [on(1, 1), on(2, 2), on(3, 3)];
    assert!(interrupted(&old, &old[1..]));
    assert!(interrupted(&old[1..], &old[1..]), "an observer's directory");
    assert!(!interrupted(&old, &[]));
    assert!(!interrupted(&[on(1, 1)], &old[1..]));
    assert!(!interrupted(&[on(1, 1), on(2, 9), on(3, 8)], &old[1..]), "they were formatted again");
    let config = configured(VoterSet::fixed([1, 2, 3].map(NodeId)), vec![key(2), key(3)]);
    assert!(is_interrupted(&start::<u8>(config, found(&[])).unwrap().0));
}

#[test]
fn unnecessary_or_impossible_recovery_is_refused() {
    assert_eq!(dynamic(&[on(1, 1)]), Err(RecoveryError::Alone(on(1, 1))));
    let config = configured(VoterSet::default(), Vec::new());
    let empty = recover::<u8>(config.clone(), Restored::default(), Epoch(0));
    assert_eq!(empty, Err(RecoveryError::Empty));
    let nameless = Config { local: key(1), ..config };
    let refused = recover::<u8>(nameless, found(&[on(1, 1)]), Epoch(0));
    assert_eq!(refused, Err(RecoveryError::NoDirectory));
}

/// Voter 2 is lost, and its id is a voter again with another directory.
#[test]
fn requests_of_lost_voters_are_refused() {
    let mut restored = found(&[on(1, 1), on(2, 9)]);
    restored.election = elected(5, None, Some(1));
    let config = configured(VoterSet::default(), vec![on(2, 2), on(3, 3)]);
    let (mut state, _) = start::<u8>(config, restored).unwrap();
    let asked = |candidate| {
        let Request::Vote(vote) = vote(9, 0, 8, 100) else { unreachable!() };
        Request::Vote(Vote { candidate, voter: on(1, 1), ..vote })
    };
    for (request, lost) in [
        (asked(on(2, 2)), true),
        (asked(on(3, 3)), true),
        (begin(9, 3), true),
        (
            Request::EndQuorumEpoch(EndQuorumEpoch {
                epoch: Epoch(9),
                leader: NodeId(3),
                successors: vec![],
            }),
            true,
        ),
        (Request::Fetch(Fetch { replica: on(3, 3), ..fetch(9, 0, 3, 3) }), true),
        // Requests name a leader without its directory, so it may be the current voter.
        (begin(5, 2), false),
        (asked(on(2, 9)), false),
        (asked(on(4, 4)), false),
    ] {
        let before = state.election();
        let effects = ask(&mut state, request.clone());
        assert_eq!(refusals(&effects) == [Refusal::LostVoter], lost, "{request:?}");
        if lost {
            assert_eq!(state.election(), before, "{request:?}");
            // A higher epoch in the response would advance the lost voters' epoch, and then this
            // node's.
            let Response { epoch, leader, .. } = respond(&effects);
            assert_eq!((*epoch, *leader), (Epoch(0), None), "{request:?}");
        }
    }
}

/// A replica without a directory, or with an unknown one, counts as lost unless its id is a voter
/// again.
#[test]
fn excluded_id_without_directory_covers_all_directories() {
    let config = configured(VoterSet::default(), vec![key(2), on(3, 3)]);
    let (mut state, _) = start::<u8>(config, found(&[on(1, 1), on(3, 9)])).unwrap();
    for (replica, lost) in [(on(2, 7), true), (key(2), true), (key(3), false), (on(3, 3), true)] {
        let request = Request::Fetch(Fetch { replica, ..fetch(5, 0, 3, 3) });
        let refused = refusals(&ask(&mut state, request)) == [Refusal::LostVoter];
        assert_eq!(refused, lost, "{replica:?}");
    }
}

#[test]
fn logs_are_compared_by_epoch_and_then_by_length() {
    let logs = [log(&[(1, 9)]), log(&[(1, 1), (2, 1)]), log(&[(1, 1), (2, 2)])];
    for (place, one) in logs.iter().enumerate() {
        for (other, two) in logs.iter().enumerate() {
            assert_eq!(holds_as_much(one, two), place >= other);
        }
    }
}
