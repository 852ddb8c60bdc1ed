//! Tests of what the model lacks: several partitions, exact times, and the work that is saved.

use super::*;
use crate::partition::lag::Seen;
use crate::types::Offset;

#[test]
fn a_check_reads_the_new_and_the_activated_partitions_once() {
    let mut agenda = Agenda::default();
    agenda.grow_to(3);
    assert_eq!(agenda.take(), [0, 1, 2]);
    agenda.activate(1);
    agenda.notified(1);
    agenda.grow_to(4);
    agenda.activate(3);
    assert_eq!(agenda.take(), [1, 3]);
    assert!(agenda.take().is_empty());
}

#[test]
fn a_notification_ends_only_the_subscription_of_its_partition() {
    let mut agenda = Agenda::default();
    agenda.grow_to(2);
    assert_eq!([0, 1].map(|place| agenda.subscribes(place)), [true, true]);
    agenda.notified(1);
    assert_eq!([0, 1].map(|place| agenda.subscribes(place)), [false, true]);
}

#[test]
fn the_count_of_changes_may_wrap_around() {
    assert!(has_missed(u32::MAX, 0));
}

#[test]
fn an_append_does_not_wake_a_consumer() {
    assert!(!Change::Append.concerns(Subscriber::Consumer));
}

#[test]
fn an_idle_follower_was_caught_up_at_its_last_fetch() {
    let end = Offset(7);
    let seen = Seen::nothing(0).fetched(end, end, 100);
    assert_eq!(seen_while_idle(seen, 900), seen.fetched(end, end, 500).fetched(end, end, 900));
    // The session stores the time of a fetch only after its reads.
    assert_eq!(seen_while_idle(seen, 50), seen);
}
