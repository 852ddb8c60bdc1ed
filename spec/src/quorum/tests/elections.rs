//! Elections of leaders.

use super::*;

#[test]
fn votes() {
    let granted = |state: &mut State, request| {
        let effects = ask(state, request);
        match &respond(&effects).answer {
            Answer::Vote(answer) => (respond(&effects).error, answer.granted),
            other => panic!("{other:?}"),
        }
    };
    let mut state = node(3, elected(1, None, None), log(&[(1, 5)]));
    assert_eq!(
        granted(&mut state, vote(0, 2, 0, 0)),
        (Error::InvalidRequest, false),
        "malformed before stale"
    );
    assert_eq!(granted(&mut state, vote(2, 2, 1, 4)), (Error::None, false), "a shorter log");
    assert_eq!(state.election(), elected(2, None, None), "the epoch counts all the same");
    assert_eq!(granted(&mut state, vote(1, 2, 0, 9)), (Error::FencedLeaderEpoch, false));
    assert_eq!(granted(&mut state, vote(2, 2, 1, 5)), (Error::None, true));
    assert_eq!(granted(&mut state, vote(2, 3, 1, 9)), (Error::None, false), "one vote in an epoch");
    assert_eq!(granted(&mut state, vote(2, 2, 1, 5)), (Error::None, true), "the answer was lost");
    assert_eq!(granted(&mut state, vote(2, -1, 1, 5)), (Error::InvalidRequest, false));
    assert_eq!(granted(&mut state, vote(i32::MAX, 2, 1, 5)), (Error::InvalidRequest, false));
    assert_eq!(state.election(), elected(2, None, Some(2)));

    let Request::Vote(mut other) = vote(3, 2, 1, 9) else { unreachable!() };
    other.voter = key(2);
    let effects = ask(&mut state, Request::Vote(other));
    assert_eq!(respond(&effects).error, Error::InvalidVoterKey);
}

#[test]
fn vote_is_persisted_in_one_write_before_the_response() {
    let mut state = node(3, elected(1, None, None), log(&[]));
    let effects = ask(&mut state, vote(7, 2, 0, 0));
    assert_eq!(effects[0], Effect::WriteElectionState { state: elected(7, None, Some(2)) });
    assert!(matches!(effects.last(), Some(Effect::Respond { .. })));
    let writes =
        effects.iter().filter(|effect| matches!(effect, Effect::WriteElectionState { .. }));
    assert_eq!(writes.count(), 1);
}

#[test]
fn restarted_leader_accepts_its_former_leadership() {
    // The node was the leader of epoch 4 itself, so a request that names it is no contradiction.
    let mut state = node(3, elected(4, Some(1), None), log(&[(4, 5)]));
    assert_eq!(state.role(), &Role::resigned());
    let effects = ask(&mut state, vote(4, 2, 3, 9));
    assert_eq!(respond(&effects).answer, Answer::Vote(VoteAnswer { granted: false }));
    assert!(refusals(&ask(&mut state, begin(4, 1))).is_empty());
}

#[test]
fn leader_without_fetches_from_a_majority_resigns() {
    let mut state = leader();
    let effects: Effects = step(&mut state, Event::TimerFired { timer: Timer::CheckQuorum });
    let successors = vec![NodeId(2), NodeId(3)];
    assert_eq!(state.role(), &Role::Resigned { successors, acknowledged: BTreeSet::new() });
    assert!(effects.contains(&Effect::LostLeader { epoch: Epoch(1) }));
    assert!(!effects.iter().any(|effect| matches!(effect, Effect::WriteElectionState { .. })));
    // The node leaves the epoch, and becomes a candidate like any other voter.
    let effects: Effects = step(&mut state, Event::TimerFired { timer: Timer::Election });
    assert_eq!(effects[0], Effect::WriteElectionState { state: elected(2, None, None) });
    assert_eq!(state.role(), &Role::Unattached);
    fire(&mut state, Timer::Election);
    assert!(matches!(state.role(), Role::Prospective { .. }));
    assert_eq!(state.election(), elected(2, None, None));
}

/// Delivers the voters' responses to the node's pending vote requests.
fn answer_votes(state: &mut State, granted: &[(i32, bool)]) -> Effects {
    let mut effects = Vec::new();
    for (from, granted) in granted {
        let asked = requests(state).into_iter().find(|(to, _)| *to == NodeId(*from));
        let (from, request) = asked.expect("it asks that voter");
        let ElectionState { epoch, leader, .. } = state.election();
        let answer = Answer::Vote(VoteAnswer { granted: *granted });
        let response = Response { epoch, leader, error: Error::None, answer };
        effects.extend(step(state, Event::Answered { from, request, response }));
    }
    effects
}

#[test]
fn election_starts_with_pre_votes_in_the_current_epoch() {
    let mut state = node(3, elected(4, None, None), log(&[(4, 5)]));
    assert!(
        fire(&mut state, Timer::Election)
            .iter()
            .all(|effect| !matches!(effect, Effect::WriteElectionState { .. }))
    );
    for (_, request) in requests(&state) {
        let Request::Vote(vote) = request else { panic!("{request:?}") };
        assert!(vote.pre_vote && vote.epoch == Epoch(4) && vote.last_epoch == Epoch(4));
    }
    let effects = answer_votes(&mut state, &[(2, true)]);
    assert_eq!(effects[0], Effect::WriteElectionState { state: elected(5, None, Some(1)) });
    assert!(matches!(state.role(), Role::Candidate { granted, .. } if granted.len() == 1));
    // Another candidate exists. The node retries after a delay, in the same epoch.
    let effects = answer_votes(&mut state, &[(2, false)]);
    assert_eq!(effects, [set(Timer::Election, 0, 150)]);
    fire(&mut state, Timer::Election);
    assert!(matches!(state.role(), Role::Prospective { .. }));
    answer_votes(&mut state, &[(2, false), (3, false)]);
    assert_eq!((state.role(), state.election()), (&Role::Unattached, elected(5, None, Some(1))));
}

#[test]
fn follower_remains_after_a_lost_pre_vote() {
    let mut state = node(3, elected(4, Some(2), None), log(&[(4, 5)]));
    let requests_before = requests(&state);
    let effects: Effects = step(&mut state, Event::Unreachable { node: NodeId(2) });
    assert_eq!(effects, [set(Timer::Fetch, 0, 30)]);
    let effects: Effects = step(&mut state, Event::Unreachable { node: NodeId(2) });
    assert!(effects.is_empty(), "the timer runs already");
    assert_eq!(requests(&state), requests_before, "it still asks its leader");
    fire(&mut state, Timer::Fetch);
    // The unreachable leader counts as a refusal.
    answer_votes(&mut state, &[(3, false)]);
    assert_eq!((state.role(), state.election()), (&Role::FOLLOWER, elected(4, Some(2), None)));
    assert_eq!(requests(&state), requests_before);
    // The failure of another follower is irrelevant.
    let effects: Effects = step(&mut state, Event::Unreachable { node: NodeId(3) });
    assert!(effects.is_empty());
}

#[test]
fn pre_votes_are_refused_while_the_leader_is_reachable() {
    let pre_vote = |epoch, last_end| {
        let Request::Vote(vote) = vote(epoch, 3, 3, last_end) else { unreachable!() };
        Request::Vote(Vote { pre_vote: true, ..vote })
    };
    let granted = |state: &mut State, request| {
        let before = state.clone();
        let effects = ask(state, request);
        assert_eq!(*state, before);
        respond(&effects).answer == Answer::Vote(VoteAnswer { granted: true })
    };
    let mut state = node(3, elected(4, Some(2), None), log(&[(3, 5)]));
    assert!(granted(&mut state, pre_vote(4, 5)), "it has not heard from its leader yet");
    assert!(!granted(&mut state, pre_vote(4, 4)), "a shorter log");
    let nothing =
        FetchAnswer { high_watermark: None, diverging: None, snapshot: None, records: None };
    receive_answer(&mut state, nothing);
    assert!(!granted(&mut state, pre_vote(4, 5)));
    step::<u8>(&mut state, Event::Unreachable { node: NodeId(2) });
    assert!(granted(&mut state, pre_vote(4, 5)));
    // Nodes that have voted, and candidates, answer for the next epoch.
    assert!(granted(&mut node(3, elected(4, None, Some(2)), log(&[(3, 5)])), pre_vote(4, 5)));
    assert!(granted(&mut node(3, elected(4, None, Some(1)), log(&[(3, 5)])), pre_vote(4, 5)));
    assert!(granted(&mut node(3, elected(4, Some(1), None), log(&[(3, 5)])), pre_vote(4, 5)));
    assert!(!granted(&mut leader(), pre_vote(1, 9)));
    // A higher epoch is adopted, as with any request.
    let mut state = leader();
    let effects = ask(&mut state, pre_vote(6, 9));
    assert_eq!(state.election(), elected(6, None, None));
    assert_eq!(respond(&effects).answer, Answer::Vote(VoteAnswer { granted: true }));
}

/// Regression test: on real clusters, each of these cases left a quorum without a leader for
/// seconds.
#[test]
fn concurrent_pre_votes_do_not_delay_the_election() {
    let pre_vote = |candidate, last_epoch, last_end| {
        let Request::Vote(vote) = vote(4, candidate, last_epoch, last_end) else { unreachable!() };
        Request::Vote(Vote { pre_vote: true, ..vote })
    };
    let granted =
        |effects: &Effects| respond(effects).answer == Answer::Vote(VoteAnswer { granted: true });
    let lost = || {
        let mut state = node(3, elected(4, Some(2), None), log(&[(3, 5)]));
        step::<u8>(&mut state, Event::Unreachable { node: NodeId(2) });
        state
    };
    // A node that grants a pre-vote waits, and one that refuses does not, even if the leader
    // preferred another successor.
    let mut state = lost();
    let effects = ask(&mut state, pre_vote(3, 3, 5));
    assert!(granted(&effects) && effects.contains(&set(Timer::Fetch, 100, 200)), "{effects:?}");
    let effects = ask(&mut state, pre_vote(3, 3, 4));
    assert!(!granted(&effects) && effects.contains(&set(Timer::Fetch, 0, 30)), "{effects:?}");
}

#[test]
fn resigning_leader_sends_its_successors() {
    let mut state = leader();
    ask(&mut state, Request::Fetch(fetch(1, 3, 1, 1)));
    step::<u8>(&mut state, Event::Resign);
    let said = requests(&state);
    let ids = |successors: &[i32]| successors.iter().copied().map(NodeId).collect::<Vec<_>>();
    let end = EndQuorumEpoch { epoch: Epoch(1), leader: NodeId(1), successors: ids(&[3, 2]) };
    assert_eq!(said.len(), 2);
    assert!(said.iter().all(|(_, request)| *request == Request::EndQuorumEpoch(end.clone())));
    let (from, request) = said[0].clone();
    let answer = Answer::EndQuorumEpoch;
    let (epoch, leader) = (Epoch(1), Some(NodeId(1)));
    let response = Response { epoch, leader, error: Error::None, answer };
    step::<u8>(&mut state, Event::Answered { from, request, response });
    assert_eq!(requests(&state).len(), 1, "a voter that has responded gets no second request");

    // The first successor starts its election immediately, and the others with increasing delays. A
    // node that is not listed comes last.
    for (successors, ms) in [
        (&[1, 3][..], 0),
        (&[3, 1], 500),
        (&[3, 4, 5, 1], 500),
        (&[3, 4, 1, 5], 250),
        (&[3], 1000),
        (&[], 1000),
    ] {
        let mut state = node(3, elected(4, Some(2), None), log(&[(3, 5)]));
        let end =
            EndQuorumEpoch { epoch: Epoch(4), leader: NodeId(2), successors: ids(successors) };
        let effects = ask(&mut state, Request::EndQuorumEpoch(end));
        assert!(effects.contains(&set(Timer::Fetch, ms, ms)), "{successors:?}: {effects:?}");
        assert_eq!(state.role(), &Role::Follower { contact: Contact::Lost, download: None });
    }
    // A node that has already lost its leader is not delayed by a request without successors.
    let mut state = node(3, elected(4, Some(2), None), log(&[(3, 5)]));
    step::<u8>(&mut state, Event::Unreachable { node: NodeId(2) });
    let (epoch, leader) = (Epoch(4), NodeId(2));
    let end = EndQuorumEpoch { epoch, leader, successors: Vec::new() };
    assert_eq!(ask(&mut state, Request::EndQuorumEpoch(end)).len(), 1);
    let mut state = node(3, elected(4, None, None), log(&[(3, 5)]));
    for (epoch, leader, error) in [
        (3, 2, Error::FencedLeaderEpoch),
        (5, 77, Error::InvalidRequest),
        (5, 1, Error::InvalidRequest),
    ] {
        let (epoch, leader) = (Epoch(epoch), NodeId(leader));
        let end = EndQuorumEpoch { epoch, leader, successors: Vec::new() };
        assert_eq!(respond(&ask(&mut state, Request::EndQuorumEpoch(end))).error, error);
        assert_eq!(state.election(), elected(4, None, None));
    }
}

#[test]
fn observer_queries_all_voters_and_is_never_a_candidate() {
    let observer = || Config { local: key(9), ..config(3) };
    let restored = Restored { log: log(&[]), ..Restored::default() };
    let (mut state, effects) = start::<u8>(observer(), restored).unwrap();
    assert!(!effects.iter().any(|effect| matches!(effect, Effect::SetTimer { .. })));
    let asked = |state: &State| {
        let fetches = requests(state).into_iter().map(|(to, request)| match request {
            Request::Fetch(fetch) => (to.0, fetch.may_park),
            other => panic!("{other:?}"),
        });
        fetches.collect::<Vec<_>>()
    };
    let all_voters = [(1, false), (2, false), (3, false)];
    assert_eq!(asked(&state), all_voters);
    let (from, request) = requests(&state).remove(0);
    let nothing = || {
        Answer::Fetch(FetchAnswer {
            high_watermark: None,
            diverging: None,
            snapshot: None,
            records: None,
        })
    };
    let response = Response {
        epoch: Epoch(4),
        leader: Some(NodeId(2)),
        error: Error::FencedLeaderEpoch,
        answer: nothing(),
    };
    step::<u8>(&mut state, Event::Answered { from, request, response });
    assert_eq!(asked(&state), [(2, false)]);
    receive_answer(&mut state, answer_with_records(0, 2, 4, 2));
    step::<u8>(&mut state, Event::Flushed { end: Offset(2) });
    assert_eq!((state.high_watermark(), asked(&state)), (Some(Offset(2)), vec![(2, true)]));
    // If the leader denies its leadership, is unreachable or does not respond, the other voters are
    // queried too.
    let (from, request) = requests(&state).remove(0);
    let error = Error::NotLeaderOrFollower;
    let (epoch, leader) = (Epoch(4), Some(NodeId(2)));
    let response = Response { epoch, leader, error, answer: nothing() };
    step::<u8>(&mut state, Event::Answered { from, request, response });
    assert_eq!(asked(&state), all_voters);
    // Only records from the leader are accepted.
    let (from, request) = requests(&state).remove(0);
    let answer = Answer::Fetch(answer_with_records(2, 1, 4, 3));
    let response = Response { epoch, leader, error: Error::None, answer };
    step::<u8>(&mut state, Event::Answered { from, request, response });
    assert_eq!(state.log().end, Offset(2));
    let (from, request) = requests(&state).remove(1);
    let response = Response { epoch, leader, error: Error::None, answer: nothing() };
    step::<u8>(&mut state, Event::Answered { from, request, response });
    assert_eq!(asked(&state), [(2, true)]);
    assert_eq!(fire(&mut state, Timer::Fetch), [set(Timer::Fetch, 2000, 2000)]);
    assert_eq!(asked(&state), all_voters);
    assert_eq!(state.election(), elected(4, Some(2), None));

    // A former candidate or leader that is now an observer does not start an election either, and
    // never votes.
    for (found, role) in [
        (elected(4, None, Some(9)), Role::Unattached),
        (elected(4, Some(9), None), Role::resigned()),
    ] {
        let restored = Restored { election: found, log: log(&[]), ..Restored::default() };
        let (mut state, _) = start::<u8>(observer(), restored).unwrap();
        assert_eq!(state.role(), &role, "{found:?}");
        for pre_vote in [false, true] {
            let Request::Vote(vote) = vote(5, 2, 0, 0) else { unreachable!() };
            let request = Request::Vote(Vote { pre_vote, voter: key(9), ..vote });
            let effects = ask(&mut state, request);
            assert_eq!(respond(&effects).answer, Answer::Vote(VoteAnswer { granted: false }));
        }
        assert_eq!(state.election(), elected(5, None, None));
    }
}

#[test]
fn last_epoch_is_not_exceeded() {
    let mut state = node(3, elected(i32::MAX, None, Some(2)), log(&[]));
    let effects: Effects = step(&mut state, Event::TimerFired { timer: Timer::Election });
    assert_eq!(refusals(&effects), [Refusal::LastEpoch]);
    assert_eq!(state.election(), elected(i32::MAX, None, Some(2)), "the vote stands");
}
