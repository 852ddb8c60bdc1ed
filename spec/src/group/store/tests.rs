use super::*;
use crate::group::test_scripts::Embedded;
use crate::group::trace::Lookups;
use crate::group::{Caller, Committed, Committing, Config, Heartbeat, TopicPartition, Unstable};
use crate::types::TopicId;

const PRODUCER: i64 = 9;

fn at() -> TopicPartition {
    TopicPartition { topic: "t".into(), partition: 0 }
}

fn commit(offset: i64) -> Event {
    let (topic_id, metadata) = (TopicId::default(), Text::default());
    let offsets =
        vec![Committing { partition: at(), topic_id, offset, leader_epoch: -1, metadata }];
    let member = Text::default();
    let commit = Commit {
        member,
        instance: None,
        epoch: -1,
        knows_epochs: true,
        retention_ms: None,
        offsets,
    };
    Event::Commit(Caller(0), commit)
}

fn record(offset: i64) -> Record {
    let (topic_id, metadata) = (TopicId::default(), Text::default());
    let committed =
        Committed { offset, leader_epoch: -1, metadata, since: 0, expires: None, topic_id };
    Record::Offset(at(), Some(committed))
}

fn in_context<T>(step: impl FnOnce(&Text, Context<'_>) -> T) -> T {
    let (config, topics) = (&Config::default(), &Lookups::default());
    step(&"g".into(), Context { config, topics, embedded: &Embedded, now: 0, fits: &|_| true })
}

impl Store {
    fn apply(&mut self, event: Event) {
        in_context(|id, context| self.step(id, context, event));
    }

    fn kind_while_read_only(&mut self, event: &Event) -> Option<Kind> {
        Some(in_context(|id, context| self.step_read_only(id, context, event))?.kind)
    }

    fn offset(&self, is_stable: bool) -> Result<Option<i64>, Unstable> {
        self.read("g", |group| {
            let Some(group) = group else { return Ok(None) };
            Ok(group.offsets.fetch("t", TopicId::default(), 0, is_stable)?.map(|it| it.offset))
        })
    }
}

#[test]
fn offsets_are_read_when_they_are_committed() {
    let mut store = Store::default();
    store.apply(commit(1));
    assert!(store.read("g", |group| group.is_none()), "there is no such group yet");
    store.all_committed();
    store.apply(commit(2));
    store.apply(commit(3));
    assert_eq!(store.offset(false), Ok(Some(1)));
    store.all_committed();
    assert_eq!(store.offset(false), Ok(Some(3)));
}

#[test]
fn offsets_are_read_until_their_deletion_is_committed() {
    let deleted = Event::TopicDeleted { name: "t".into(), id: TopicId::default() };
    for event in [Event::DeleteOffsets(Caller(0), vec![at()]), Event::Delete(Caller(0)), deleted] {
        let mut store = Store::default();
        store.replay("g".into(), &record(1));
        store.apply(event);
        assert_eq!(store.offset(false), Ok(Some(1)));
        store.all_committed();
        assert_eq!(store.offset(false), Ok(None));
    }
}

#[test]
fn an_open_transaction_is_visible_while_the_first_offset_is_uncommitted() {
    let mut store = Store::default();
    store.replay_pending(PRODUCER, 0, &"g".into(), &record(1));
    store.apply(commit(2));
    assert_eq!(store.offset(true), Err(Unstable));
}

#[test]
fn an_uncommitted_change_hides_no_transaction() {
    let delete = Event::DeleteOffsets(Caller(0), vec![at()]);
    for (event, last) in [(delete, None), (Event::Delete(Caller(0)), None), (commit(3), Some(3))] {
        let mut store = Store::default();
        store.replay("g".into(), &record(1));
        store.replay_pending(PRODUCER, 1, &"g".into(), &record(2));
        store.apply(event);
        assert_eq!((store.offset(true), store.offset(false)), (Err(Unstable), Ok(Some(1))));
        store.end_transaction(PRODUCER, 2, true);
        assert_eq!(store.offset(true), Err(Unstable), "the offset is 2 if the change gets lost");
        store.all_committed();
        assert_eq!(store.offset(true), Ok(last));
    }
}

#[test]
fn an_offset_from_before_a_transaction_is_not_stable_after_it() {
    let mut store = Store::default();
    store.replay("g".into(), &record(1));
    store.apply(commit(2));
    assert_eq!(store.offset(true), Ok(Some(1)), "without a transaction");
    store.replay_pending(PRODUCER, 2, &"g".into(), &record(3));
    store.end_transaction(PRODUCER, 3, true);
    assert_eq!(store.offset(true), Err(Unstable));
    store.all_committed();
    assert_eq!(store.offset(true), Ok(Some(3)));
}

#[test]
fn a_transactional_group_has_no_stable_offset_while_it_is_deleted() {
    for (is_transactional, expected) in [(false, Ok(Some(1))), (true, Err(Unstable))] {
        let mut store = Store::default();
        store.replay("g".into(), &record(1));
        if is_transactional {
            store.replay_pending(PRODUCER, 1, &"g".into(), &record(1));
            store.end_transaction(PRODUCER, 2, true);
        }
        store.apply(Event::Delete(Caller(0)));
        assert_eq!(store.offset(true), expected);
    }
}

#[test]
fn a_marker_ends_no_later_transaction() {
    let mut store = Store::default();
    store.replay_pending(PRODUCER, 5, &"g".into(), &record(1));
    store.end_transaction(PRODUCER, 4, true);
    assert_eq!(store.offset(true), Err(Unstable));
    store.end_transaction(PRODUCER, 6, true);
    assert_eq!(store.offset(true), Ok(Some(1)));
}

#[test]
fn a_repeated_deletion_waits_for_the_first_one_while_heartbeats_do_not() {
    let mut store = Store::default();
    store.replay("g".into(), &record(1));
    let delete = Event::DeleteOffsets(Caller(0), vec![at()]);
    assert_eq!(store.kind_while_read_only(&delete), None);
    store.apply(delete.clone());
    assert_eq!(store.kind_while_read_only(&delete), Some(Kind::Response));
    let heartbeat = Heartbeat { member: "a".into(), instance: None, generation: 1 };
    let heartbeat = Event::Heartbeat(Caller(0), heartbeat);
    assert_eq!(store.kind_while_read_only(&heartbeat), Some(Kind::KeepAlive));
}
