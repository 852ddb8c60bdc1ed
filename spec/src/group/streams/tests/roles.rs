//! Standby and warm-up tasks: a process has each task only once.

use super::text::tasks;
use super::{TestGroup, check};
use crate::group::streams::{EpochRecord, Record};
use crate::group::{self, MemberState};

/// In epoch 3, member `a` has the only task, and member `b` its standby.
const STANDBY: &str = "topology t,*c
    topic t 1
    topic c 1
    config standbys 1
    a 0 instance=i -> 2 A0
    b 0 -> 3 S0
    a 2 -> 3 A0";

/// Begins an epoch with these target assignments, as another assignor would.
fn retarget(test: &mut TestGroup, targets: &[(&str, &str)]) {
    let latest = test.group.streams().unwrap().latest.clone();
    let epoch = latest.epoch + 1;
    let targets = targets.iter().map(|(id, text)| Record::Target((*id).into(), Some(tasks(text))));
    let epochs = [
        Record::Epoch(Some(Box::new(EpochRecord { epoch, ..latest }))),
        Record::TargetEpoch(Some((epoch, 0))),
    ];
    for record in targets.chain(epochs) {
        test.replay(group::Record::Streams(record));
    }
}

#[test]
fn a_standby_becomes_active_also_if_the_response_is_lost() {
    check(&[
        STANDBY,
        "a -1
        b 3 => target b A0, target epoch 4, current b 4<3 A0, timer Session b, answer 4 A0
        b 3 owns=S0 => timer Session b, answer 4 A0",
    ]);
}

#[test]
fn two_members_exchange_their_roles_without_closing_the_task() {
    let mut test = TestGroup::after(&[STANDBY]);
    retarget(&mut test, &[("a", "S0"), ("b", "A0")]);
    test.check(
        "b 3 => current b 4<3 S0 waits, timer Session b, answer 4 S0
        a 3 => current a 3<3 S0 revokes A0, timer Revocation a, timer Session a, answer 3 S0
        a 3 owns=A0 -> 3 S0
        b 4 -> 4
        a 3 owns=S0 -> 4 S0
        a 3 owns=A0 -> FencedMemberEpoch
        b 4 -> 4 A0",
    );
}

#[test]
fn a_warmup_task_changes_its_role_at_once() {
    let mut test = TestGroup::after(&[STANDBY]);
    retarget(&mut test, &[("b", "W0")]);
    test.check("b 3 => current b 4<3 W0, timer Session b, answer 4 W0");
    retarget(&mut test, &[("b", "S0")]);
    test.check("b 4 -> 5 S0");
}

#[test]
fn a_warmup_task_counts_as_a_standby_of_its_endpoint() {
    let mut test = TestGroup::after(&[STANDBY, "b 3 port=1 -> 4 S0 [1=/t0]"]);
    retarget(&mut test, &[("b", "W0")]);
    test.check("b 4 -> 5 W0");
}

#[test]
fn a_task_waits_for_the_copy_of_another_member_of_its_process() {
    for role in ["A0", "S0"] {
        let mut test = TestGroup::after(&[STANDBY, "b2 0 -> 4 -"]);
        retarget(&mut test, &[("a", "-"), ("b", "-"), ("b2", role)]);
        test.check(&format!(
            "a 3 owns=- -> 5 -
            b2 4 -> 5 -
            b 3 -> 3 -
            b2 5 -> 5
            b 3 owns=- -> 5 -
            b2 5 -> 5 {role}"
        ));
    }
}

#[test]
fn a_member_that_has_missed_a_promotion_still_has_to_revoke_its_copy() {
    let mut test = TestGroup::after(&[STANDBY, "b2 0\n a -1\n b 3 -> 5 A0"]);
    retarget(&mut test, &[("b", "-"), ("b2", "A0")]);
    test.check(
        "b 3 owns=S0 -> 5 -
        b 5 owns=S0 -> 5
        b2 4 -> 6 -
        b 5 owns=- -> 6 -
        b2 6 -> 6 A0",
    );
}

#[test]
fn a_static_member_that_returns_in_another_process_waits_for_the_copies_there() {
    check(&[
        STANDBY,
        "a -2 instance=i
        b2 0 instance=i -> 4 -
        b 3 -> 3 -
        b 3 owns=- -> 4 -
        b2 4 -> 4 A0",
    ]);
}

#[test]
fn a_member_in_an_unknown_state_has_to_join_again() {
    let mut test = TestGroup::after(&[STANDBY]);
    let mut current = test.group.streams().unwrap().members["b"].current.clone();
    current.state = MemberState::Unknown;
    test.replay(group::Record::Streams(Record::Current("b".into(), Some(Box::new(current)))));
    test.check(
        "b 3 => answer FencedMemberEpoch
        b 0 => current b 3<0 S0, timer Session b, answer 3 S0",
    );
}
