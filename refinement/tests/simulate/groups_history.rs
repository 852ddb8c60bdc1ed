//! The checks on histories that are written by hand. Times are in milliseconds.

use std::time::Duration;

use kraftig_client::{GroupProtocol, Partition};
use kraftig_refinement::cluster::anomaly::Anomaly;
use kraftig_refinement::cluster::cases;
use kraftig_refinement::cluster::workloads::groups::history::members::{
    Identity, Members, Partitions, Release,
};
use kraftig_refinement::cluster::workloads::groups::history::offsets::{
    Durability, Offsets, Value,
};
use kraftig_refinement::cluster::workloads::groups::history::view::View;
use kraftig_wire::Str;

/// Returns a request that takes 1 ms, to a node whose last commit was sent at `horizon`.
fn view(node: &str, sent: u64, horizon: u64) -> View {
    let [sent, now, horizon] = [sent, sent + 1, horizon].map(Duration::from_millis);
    let (client, node) = ("client".into(), node.into());
    View { client, node, connection: 0, correlation_id: None, sent, now, horizon }
}

fn rule(result: Result<(), Anomaly>) -> String {
    result.err().map_or_default(|anomaly| anomaly.rule)
}

fn key() -> (Str, Partition) {
    ("group".into(), ("topic".into(), 0))
}

fn value(offset: i64) -> Value {
    Value { offset, leader_epoch: -1, metadata: Str::default() }
}

/// Returns a history in which node a has acknowledged the offset 1 at 11 ms.
fn with_offset(durability: Durability) -> Offsets {
    let mut offsets = Offsets::new(durability);
    offsets.requested(&view("a", 10, 1), key(), Some(value(1)), None);
    offsets.acknowledged(&view("a", 10, 1), key());
    offsets
}

#[test]
fn only_a_former_coordinator_may_lack_an_acknowledged_offset() {
    let mut offsets = with_offset(Durability::NeverLacksReplicas);
    let mut read = |view, value| rule(offsets.read(&view, key(), value, false));
    assert_eq!(read(view("b", 20, 5), None), "");
    assert_eq!(read(view("b", 20, 15), None), "OffsetsAreDurable");
    assert_eq!(read(view("a", 20, 1), None), "OffsetsAreDurable");
    assert_eq!(read(view("a", 20, 1), Some(value(2))), "OffsetWasWritten");
}

#[test]
fn a_write_is_excused_at_a_coordinator_that_never_had_to_reflect_it() {
    cases::take();
    let mut offsets = with_offset(Durability::NeverLacksReplicas);
    for (node, horizon) in [("a", 1), ("a", 1), ("b", 5), ("b", 15), ("c", 5)] {
        offsets.read(&view(node, 20, horizon), key(), Some(value(1)), false).unwrap();
    }
    offsets.requested(&view("b", 30, 15), key(), Some(value(2)), None);
    offsets.acknowledged(&view("b", 30, 15), key());
    let counted = cases::take().get("OffsetsAreDurable");
    assert_eq!((counted.checked, counted.excused_count()), (2, 1));
}

#[test]
fn a_fetched_offset_is_lost_only_after_a_load_without_replicas() {
    for (fetched_at, expected) in [(30, "OffsetsAreDurable"), (2000, "")] {
        let mut offsets = with_offset(Durability::MayLackReplicas);
        offsets.requested(&view("a", 20, 10), key(), Some(value(2)), None);
        offsets.read(&view("a", fetched_at, 10), key(), Some(value(2)), false).unwrap();
        let later = offsets.read(&view("b", 3000, 2500), key(), Some(value(1)), false);
        assert_eq!(rule(later), expected);
    }
}

#[test]
fn a_former_coordinator_deletes_nothing() {
    let mut offsets = with_offset(Durability::NeverLacksReplicas);
    for (node, at, expected) in [("b", 20, ""), ("a", 40, "OffsetsAreDurable")] {
        offsets.requested(&view(node, at, 1), key(), None, None);
        offsets.acknowledged(&view(node, at, 1), key());
        let later = offsets.read(&view("a", at + 10, at + 5), key(), Some(value(1)), false);
        assert_eq!(rule(later), expected);
    }
}

#[test]
fn a_transaction_hides_its_offset_and_makes_the_previous_one_unstable() {
    let mut offsets = with_offset(Durability::NeverLacksReplicas);
    offsets.requested(&view("a", 20, 10), key(), Some(value(2)), Some((7, 0)));
    offsets.acknowledged(&view("a", 20, 10), key());
    let early = offsets.read(&view("a", 30, 20), key(), Some(value(2)), false);
    assert_eq!(rule(early), "RefusedOffsetIsInvisible");
    // This is right only if the transaction has been aborted.
    offsets.read(&view("a", 30, 20), key(), Some(value(1)), true).unwrap();
    offsets.commit_requested((7, 0));
    assert_eq!(rule(offsets.committed((7, 0))), "OffsetsAreDurable");
}

fn member(id: &str) -> Identity {
    Identity { id: id.into(), instance: None }
}

fn partitions() -> Partitions {
    [key().1].into()
}

/// Returns a group with a session of 1 s, in which x has the partition at 101 ms, in the epoch 3.
fn with_owner() -> Members {
    let mut members = Members::new("group".into(), Duration::from_secs(1));
    members.uses(GroupProtocol::Consumer);
    members.committed(&view("a", 10, 1));
    members.assigned(&view("a", 100, 90), &member("x"), 3, &partitions()).unwrap();
    members.confirmed(&view("a", 100, 90), &member("x"), 3);
    members
}

#[test]
fn a_classic_heartbeat_after_the_end_of_the_session_extends_nothing() {
    for (at, is_extended) in [(600, true), (1200, false)] {
        let mut members = with_owner();
        members.confirmed_classic(&view("a", at, at - 10), &member("x"), 3);
        let unknown = members.unknown(&view("a", 1300, 1290), &member("x"));
        assert_eq!(unknown.is_err(), is_extended);
    }
}

#[test]
fn a_partition_moves_when_it_is_given_up_or_the_session_has_ended() {
    let assign = |members: &mut Members, at, epoch| {
        rule(members.assigned(&view("a", at, 90), &member("y"), epoch, &partitions()))
    };
    assert_eq!(assign(&mut with_owner(), 500, 4), "OneOwner");
    assert_eq!(assign(&mut with_owner(), 2000, 3), "OneOwner");

    let mut members = with_owner();
    let release = Release { member: member("x"), kept: Some(Partitions::new()) };
    members.release_requested(&view("a", 400, 90), release);
    assert_eq!(assign(&mut members, 500, 4), "");

    let mut members = with_owner();
    assert_eq!(assign(&mut members, 2000, 4), "");
    let accepted = |node| rule(members.accepted(&view(node, 2100, 90), "commit", &member("x"), 3));
    assert_eq!([accepted("a"), accepted("b")], ["FencedMemberFails", ""]);
}

#[test]
fn a_heartbeat_is_disturbed_by_a_request_to_leave_that_is_sent_at_the_same_time() {
    let mut members = with_owner();
    let now = Duration::from_millis(400);
    let [heartbeat, leave] =
        [1, 2].map(|id| View { correlation_id: Some(id), now, ..view("a", 400, 90) });
    let kept = Some(partitions());
    members.release_requested(&heartbeat, Release { member: member("x"), kept });
    members.release_requested(&leave, Release { member: member("x"), kept: None });
    assert!(!members.release_answered(&heartbeat, &member("x")));
}

#[test]
fn a_task_that_has_returned_needs_the_epoch_of_its_return() {
    let mut members = with_owner();
    members.uses_tasks();
    for (at, owner, epoch) in [(2000, "y", 4), (4000, "x", 5), (4100, "x", 6)] {
        members.assigned(&view("a", at, 90), &member(owner), epoch, &partitions()).unwrap();
    }
    let commit = |node, epoch| {
        rule(members.check_task(&view(node, 5000, 90), &member("x"), epoch, &key().1, false))
    };
    assert_eq!([commit("a", 3), commit("a", 5), commit("b", 3)], ["MovedTaskIsFenced", "", ""]);
}

#[test]
fn sessions_last_and_epochs_increase() {
    let members = with_owner();
    let unknown = |at| rule(members.unknown(&view("a", at, 90), &member("x")));
    assert_eq!([unknown(500), unknown(1200)], ["LiveMemberStays", ""]);
    let joined = |epoch| rule(members.joined(&view("a", 200, 90), epoch));
    assert_eq!([joined(2), joined(3)], ["EpochsIncrease", ""]);
}
