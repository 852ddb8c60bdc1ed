//! Members that leave, time out or are static.

use super::{REVOKING, STABLE, check};

/// The static member `a` has both tasks in epoch 2.
const STATIC: &str = "topic t 2
    a 0 instance=i -> 2 A01";

#[test]
fn a_member_that_leaves_or_is_silent_is_removed() {
    check(&[
        STABLE,
        "b 0
        b -1 => no current b, no target b, no member b, no timer Session b, \
            no timer Revocation b, epoch 4, answer -1
        state -> Assigning
        session b => nothing
        revocation a => nothing
        a 2 -> 4 A01",
        // The target epoch of an empty group follows its epoch (KAFKA-20442).
        "session a => no current a, no target a, no member a, no timer Session a, \
            no timer Revocation a, epoch 5, target epoch 5, removed a
        state -> Empty",
    ]);
}

#[test]
fn a_member_that_does_not_revoke_in_time_is_removed_also_after_a_load() {
    check(&[
        STABLE,
        REVOKING,
        "restart => timer Session a, timer Revocation a, timer Session b
        b 3 -> 3
        revocation a
        a 2 -> UnknownMember
        b 3 -> 4 A01",
    ]);
}

#[test]
fn each_timer_has_its_own_timeout_also_after_a_load() {
    check(&[
        "config session 7000",
        STABLE,
        REVOKING,
        "timeouts -> 1000 7000
        restart => timer Session a, timer Revocation a, timer Session b
        timeouts -> 7000 1000 7000",
    ]);
    check(&["config delay 3000
        a 0
        timeouts -> 3000 45000
        resume
        timeouts -> 45000 3000"]);
}

#[test]
fn a_full_group_accepts_only_its_members_and_their_successors() {
    check(&[
        STATIC,
        "config max 1
        b 0 => answer MaxSizeReached
        b 0 instance=j => answer MaxSizeReached
        a 0 instance=i -> 2 A01
        a -2 instance=i
        a2 0 instance=i -> 2 A01",
    ]);
}

#[test]
fn a_static_member_returns_to_its_tasks_without_a_rebalance() {
    check(&[
        STATIC,
        "a2 0 instance=i => answer UnreleasedInstance
        a -2 instance=i => current a -2<0 A01, no timer Revocation a, answer -2
        a 2 instance=i => answer FencedMemberEpoch
        a2 0 instance=i client=c => no current a, no target a, no member a, no timer Session a, \
            no timer Revocation a, member a2, target a2 A01, current a2 0<0 A01, \
            current a2 2<0 A01, timer Session a2, answer 2 A01
        commit a2 1 t:0 -> ok
        a 2 instance=i => answer FencedInstance
        a -1 instance=i => answer FencedInstance
        a2 2 instance=j => answer UnknownInstance
        a2 2 instance=i client=c rack=r -> 3 A01
        a2 3 instance=i client=c tags=x -> 4 A01",
    ]);
}

#[test]
fn a_static_member_that_is_away_retains_only_the_tasks_that_it_did_not_have_to_revoke() {
    check(&[
        STATIC,
        REVOKING,
        "a -2 instance=i
        b 3 -> 3 A1
        b 3 rack=r -> 4 A1
        session a
        b 4 -> 5 A01",
    ]);
}

#[test]
fn a_member_cannot_replace_another_static_member() {
    check(&[
        STATIC,
        "b 0
        a -2 instance=i
        b 0 instance=i => answer Member b can't change its InstanceId.",
    ]);
}

#[test]
fn a_shutdown_is_sent_to_all_members_until_the_group_is_empty() {
    check(&[
        STABLE,
        "b 0
        b -1 shutdown -> -1
        a 2 shutdown -> 4 A01 Shutdown b
        c 0 -> 5 - Shutdown b
        a -1
        c -1
        a 0 -> 8 A01
        a 8 shutdown => timer Session a, answer 8 Shutdown a",
    ]);
}
