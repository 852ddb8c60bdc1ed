//! Tests of the positions of a session.

use super::*;

fn fetch(id: u8, partitions: &[(i32, i64)]) -> FetchTopic {
    let partition = |(partition, fetch_offset): &(i32, i64)| FetchPartition {
        partition: *partition,
        fetch_offset: *fetch_offset,
        ..FetchPartition::default()
    };
    FetchTopic {
        topic_id: Uuid([id; 16]),
        partitions: partitions.iter().map(partition).collect(),
        ..FetchTopic::default()
    }
}

fn forget(id: u8, partitions: &[i32]) -> ForgottenTopic {
    ForgottenTopic {
        topic_id: Uuid([id; 16]),
        partitions: partitions.to_vec(),
        ..ForgottenTopic::default()
    }
}

/// Topics with ids below 100 have names.
fn names(topic: TopicRef<'_>) -> Option<Arc<str>> {
    match topic {
        TopicRef::Id(id) => (id.0[0] < 100).then(|| format!("t{}", id.0[0]).into()),
        TopicRef::Name(_) => None,
    }
}

/// Returns the topic, index and offset of each partition, and checks that `find` finds each
/// one.
fn order(session: &Session) -> Vec<(u8, i32, i64)> {
    assert_eq!(session.sorted.len(), session.partitions.len());
    let places = session.in_order((0..session.places()).collect());
    assert_eq!(places.len(), session.len());
    let describe = |place| {
        let (topic, cached) = session.partition(place);
        assert_eq!(session.sorted[session.find(topic, cached.partition).unwrap()], place);
        (topic.id.0[0], cached.partition, cached.offset)
    };
    places.into_iter().map(describe).collect()
}

#[test]
fn a_forgotten_partition_returns_to_its_place_as_a_new_one() {
    let mut session = Session::new(true, &[fetch(1, &[(0, 0)]), fetch(2, &[(0, 0)])], &names);
    let offsets = Offsets { high_watermark: 0, log_start: 0 };
    session.set_last_sent(0, offsets);
    let update = session.resume(1, true, &[], &[forget(1, &[0, 0])], &names);
    assert_eq!(update, Ok(Update::Places { listed: vec![], forgotten: vec![0] }));
    let update = session.resume(2, true, &[fetch(1, &[(0, 5)])], &[], &|_| None);
    assert_eq!(update, Ok(Update::Places { listed: vec![0], forgotten: vec![] }));
    assert_eq!(order(&session), [(2, 0, 0), (1, 0, 5)]);
    let (topic, cached) = session.partition(0);
    assert!(topic.name.is_none() && cached.has_new_offsets(offsets));
}

#[test]
fn places_and_turns_are_reused() {
    let indexes: Vec<i32> = (0..=MIN_KEPT_PLACES as i32).collect();
    let many: Vec<_> = indexes.iter().map(|index| (*index, 0)).collect();
    let mut session = Session::new(true, &[fetch(1, &many), fetch(2, &[(0, 1), (1, 2)])], &names);
    session.move_last(session.places() - 2);
    let update = session.resume(1, true, &[], &[forget(1, &indexes)], &names);
    assert_eq!((update, session.size().memory), (Ok(Update::Rearranged), 3));
    assert_eq!(order(&session), [(2, 1, 2), (2, 0, 1)]);
    session.last_turn = MAX_TURN.try_into().unwrap();
    session.move_last(0);
    assert_eq!(session.resume(2, true, &[], &[], &names), Ok(Update::Rearranged));
    assert_eq!((order(&session), session.last_turn.get()), (vec![(2, 0, 1), (2, 1, 2)], 3));
}

#[test]
fn a_partition_uses_little_memory() {
    assert_eq!(size_of::<CachedPartition>() + size_of::<u32>(), 52);
    let mut session = Session::new(true, &[fetch(1, &[(0, 0), (1, 0), (2, 0)])], &names);
    session.resume(1, true, &[fetch(2, &[(0, 0), (1, 0)])], &[], &names).unwrap();
    assert_eq!((session.partitions.capacity(), session.sorted.capacity()), (5, 5));
    // The session stores the names of unknown topics itself.
    let topic = "x".repeat(520).as_str().into();
    let unknown = FetchTopic { topic, ..fetch(0, &[(0, 0)]) };
    assert_eq!(Session::new(false, &[unknown], &names).size().memory, 2 + 10);
}

#[test]
fn partitions_are_added_changed_and_removed() {
    let first = [fetch(2, &[(1, 10), (0, 20)]), fetch(1, &[(7, 30)])];
    let mut session = Session::new(true, &first, &names);
    assert_eq!(order(&session), [(2, 1, 10), (2, 0, 20), (1, 7, 30)]);
    let more = [fetch(1, &[(7, 31), (3, 40)]), fetch(2, &[(2, 50)]), fetch(3, &[(0, 60)])];
    session.resume(1, true, &more, &[forget(2, &[1, 9]), forget(9, &[0])], &names).unwrap();
    assert_eq!(order(&session), [(2, 0, 20), (1, 7, 31), (1, 3, 40), (2, 2, 50), (3, 0, 60)]);
    session.move_last(3);
    session.move_last(1);
    assert_eq!(order(&session), [(1, 7, 31), (2, 2, 50), (3, 0, 60), (1, 3, 40), (2, 0, 20)]);
    session.move_last(1);
    assert_eq!(order(&session)[0], (1, 7, 31));
    let all = [forget(1, &[7, 3]), forget(2, &[0, 2])];
    session.resume(2, true, &[], &all, &names).unwrap();
    assert_eq!((order(&session), session.topics().count()), (vec![(3, 0, 60)], 1));
    session.resume(3, true, &[fetch(4, &[(0, 1)])], &[forget(4, &[0])], &names).unwrap();
    assert_eq!(order(&session), [(3, 0, 60)], "what is asked for and forgotten at once goes");
}

#[test]
fn repeated_partitions_are_stored_once() {
    let twice = [fetch(1, &[(0, 1), (1, 2), (0, 3)]), fetch(2, &[(0, 4)]), fetch(1, &[(0, 5)])];
    let session = Session::new(true, &twice, &names);
    assert_eq!(order(&session), [(1, 0, 5), (1, 1, 2), (2, 0, 4)]);
    let again = vec![fetch(1, &[(0, 1)]); 1000];
    let session = Session::new(true, &again, &names);
    assert_eq!((session.len(), session.topics.len(), session.size().memory), (1, 1, 2));
}

#[test]
fn wrong_requests_change_nothing() {
    let mut session = Session::new(true, &[fetch(1, &[(0, 0)])], &names);
    let mut resume = |epoch, by_id| session.resume(epoch, by_id, &[], &[], &names).map(drop);
    assert_eq!(resume(2, true), Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH));
    assert_eq!(resume(1, false), Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR));
    assert_eq!(resume(1, true), Ok(()));
    assert_eq!(resume(1, true), Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH), "it came twice");
    session.epoch = i32::MAX;
    session.resume(i32::MAX, true, &[], &[], &names).unwrap();
    assert_eq!(session.epoch(), 1);
}

#[test]
fn a_name_stays_with_its_id() {
    let mut session = Session::new(true, &[fetch(1, &[(0, 0)]), fetch(200, &[(0, 0)])], &names);
    let name = |session: &Session, place| session.partition(place).0.name.clone();
    assert_eq!((name(&session, 0).as_deref(), name(&session, 1)), (Some("t1"), None));
    let later = |_: TopicRef<'_>| Some("later".into());
    session.resume(1, true, &[], &[], &later).unwrap();
    assert_eq!(name(&session, 0).as_deref(), Some("t1"), "the topic may be gone");
    assert_eq!(name(&session, 1).as_deref(), Some("later"));
}

#[test]
fn topics_are_requested_by_name() {
    let by_name = |name: &str, partitions| FetchTopic {
        topic: name.into(),
        topic_id: Uuid::ZERO,
        ..fetch(0, partitions)
    };
    let topics = [by_name("b", &[(0, 1)]), by_name("a", &[(0, 2)])];
    let mut session = Session::new(false, &topics, &names);
    session.resume(1, false, &[by_name("b", &[(0, 3)])], &[], &names).unwrap();
    let cached = (0..session.places())
        .map(|place| session.partition(place))
        .map(|(topic, cached)| (topic.name.as_deref(), cached.offset));
    assert_eq!(cached.collect::<Vec<_>>(), [(Some("b"), 3), (Some("a"), 2)]);
}

#[test]
fn a_follower_gets_the_offsets_again_after_a_truncation_or_an_election() {
    let of_follower = |offset, epoch| {
        let mut topic = fetch(1, &[(0, offset)]);
        topic.partitions[0].current_leader_epoch = epoch;
        topic.partitions[0].last_fetched_epoch = 1;
        [topic]
    };
    let offsets = Offsets { high_watermark: 10, log_start: 10 };
    for (offset, epoch, is_repeated) in [(13, 2, false), (10, 2, true), (12, 3, true)] {
        let mut session = Session::new(true, &of_follower(12, 2), &names);
        session.set_last_sent(0, offsets);
        session.resume(1, true, &of_follower(offset, epoch), &[], &names).unwrap();
        assert_eq!(session.partition(0).1.has_new_offsets(offsets), is_repeated);
    }
}

#[test]
fn only_changes_are_returned() {
    let mut session = Session::new(true, &[fetch(1, &[(0, 0)])], &names);
    let offsets = |high_watermark| Offsets { high_watermark, log_start: 0 };
    assert!(session.partition(0).1.has_new_offsets(offsets(0)));
    session.set_last_sent(0, offsets(0));
    session.resume(1, true, &[fetch(1, &[(0, 7)])], &[], &names).unwrap();
    assert!(!session.partition(0).1.has_new_offsets(offsets(0)));
    assert!(session.partition(0).1.has_new_offsets(offsets(1)));
}
