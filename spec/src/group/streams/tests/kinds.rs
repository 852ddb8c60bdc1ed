//! Streams groups among groups of other kinds, in requests and in the log.

use super::group::CALLER;
use super::{STABLE, TestGroup, check};
use crate::coordinator;
use crate::group::streams::{EpochRecord, Record};
use crate::group::test_scripts::assigned::context;
use crate::group::test_scripts::compaction::replayed;
use crate::group::{
    self, Client, Config, ConsumerHeartbeat, Event, Group, Heartbeat, Store, share,
};

fn consumer_and_share_group() -> [group::Record; 2] {
    [group::Record::Epoch(Some((1, 0))), group::Record::Share(share::Record::Epoch(Some((1, 0))))]
}

#[test]
fn an_empty_streams_group_and_an_empty_classic_group_replace_each_other_and_retain_the_offsets() {
    let test = TestGroup::after(&[
        STABLE,
        "commit a 2 t:0
        classic => answer InconsistentGroupProtocol
        a -1
        classic => no target epoch, no topology, no group, classic group, timer Pending(\"x\"), \
            answer MemberIdRequired
        a 2 => answer NotStreamsGroup
        a 0 => no timer Join, no timer Sync, no timer Pending(\"x\"), no classic group, member a, \
            topology, epoch 2, target a A01, target epoch 2, current a 2<0 A01, timer Session a, \
            answer 2 A01",
    ]);
    assert!(test.group.offsets.get("t", 0).is_some());
}

#[test]
fn offsets_without_a_group_are_a_classic_group_for_kafka() {
    check(&["commit - -1 t:0
        a 2 => answer NotStreamsGroup
        a 0 => no classic group, member a, topology, epoch 2, target a -, target epoch 2, \
            current a 2<0 -, timer Session a, answer 2 - missing t"]);
}

#[test]
fn a_classic_group_with_members_and_groups_of_other_kinds_are_not_replaced() {
    let refused = "a 0 => answer NotStreamsGroup\n a -1 => answer NotStreamsGroup";
    for record in consumer_and_share_group() {
        let mut test = TestGroup::after(&["topic t 1"]);
        test.replay(record);
        test.check(refused);
    }
    let mut test = TestGroup::after(&["topic t 1"]);
    let Event::Join(_, join) = test.event(&["classic"]) else { panic!() };
    test.take(Some(Event::Join(CALLER, group::Join { knows_id_first: false, ..join })));
    test.check(refused);
}

#[test]
fn an_empty_streams_group_refuses_the_heartbeats_of_consumers() {
    let consumer = ConsumerHeartbeat {
        member: "b".into(),
        new_id: "".into(),
        epoch: 0,
        instance: None,
        rack: None,
        client: Client::default(),
        rebalance_ms: 10_000,
        topics: Some(vec!["t".into()]),
        regex: None,
        assignor: None,
        owned: Some([].into()),
    };
    let classic = Heartbeat { member: "a".into(), instance: None, generation: 2 };
    let mut test = TestGroup::after(&[STABLE, "a -1"]);
    let mut take = |event| test.take(Some(event));
    assert_eq!(take(Event::ConsumerHeartbeat(CALLER, consumer)), ["answer GroupIdNotFound"]);
    assert_eq!(take(Event::Heartbeat(CALLER, classic)), ["answer UnknownMemberId"]);
}

#[test]
fn tombstones_create_no_group_and_delete_none_of_another_kind() {
    let tombstones = [
        Record::Current("a".into(), None),
        Record::Target("a".into(), None),
        Record::Member("a".into(), None),
        Record::TargetEpoch(None),
        Record::Topology(None),
        Record::Epoch(None),
    ];
    for tombstone in tombstones.map(group::Record::Streams) {
        assert_eq!(replayed([&tombstone]), Group::default());
        for other in consumer_and_share_group() {
            assert_eq!(replayed([&other, &tombstone]), replayed([&other]));
        }
    }
}

/// A load that runs during compaction can miss the tombstones between two groups (KAFKA-21117).
#[test]
fn the_later_of_two_groups_has_the_id() {
    let streams = group::Record::Streams(Record::Epoch(Some(Box::new(EpochRecord::INITIAL))));
    for other in consumer_and_share_group() {
        assert_eq!(replayed([&other, &streams]), replayed([&streams]));
        assert_eq!(replayed([&streams, &other]), replayed([&other]));
    }
}

#[test]
fn new_epochs_retain_what_a_plugin_of_kafka_has_recorded() {
    let mut test = TestGroup::after(&["topic t 1"]);
    let latest = EpochRecord { description_epochs: (2, 3), ..EpochRecord::INITIAL };
    test.replay(group::Record::Streams(Record::Epoch(Some(Box::new(latest)))));
    test.check("a 0 -> 2 A0\n a -1");
    let latest = &test.group.streams().unwrap().latest;
    assert_eq!((latest.epoch, latest.description_epochs), (3, (2, 3)));
}

#[test]
fn without_replicas_only_a_response_that_grants_nothing_is_sent_at_once() {
    let test = TestGroup::after(&["topic t 2"]);
    let config = Config::default();
    let context = context(&config, &test.topics, 0, &|_| true);
    let mut store = Store::default();
    store.step(&"g".into(), context, test.event(&["a", "0"]));
    store.step(&"g".into(), context, test.event(&["delayed"]));
    store.step(&"g".into(), context, test.event(&["a", "1"]));
    let mut kind = |words: &[&str]| {
        store.step_read_only(&"g".into(), context, &test.event(words)).map(|it| it.kind)
    };
    assert_eq!(kind(&["a", "2"]), Some(coordinator::Kind::KeepAlive));
    assert_eq!(kind(&["a", "1", "owns=-"]), Some(coordinator::Kind::Response));
    assert_eq!(kind(&["b", "0"]), None);

    // The member gets its tasks again, within its epoch.
    store.step(&"g".into(), context, test.event(&["b", "0"]));
    store.step(&"g".into(), context, test.event(&["a", "2"]));
    let repeated = store.step_read_only(&"g".into(), context, &test.event(&["a", "2", "owns=A01"]));
    assert_eq!(repeated.map(|it| it.kind), Some(coordinator::Kind::Response));
}
