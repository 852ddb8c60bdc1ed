//! The rules of streams groups as test scripts.
//!
//! A line is an event followed by `->` and its response, or by `=>` and all effects. `a 2` is a
//! heartbeat of member `a` in epoch 2. The members `a` and `a2` share a process. [`text`] explains
//! tasks and topologies. After each event, a replay of the records must restore the same group,
//! also after compaction.

mod assignor;
mod group;
mod kinds;
mod members;
mod offsets;
mod roles;
mod text;
mod topology;

use group::TestGroup;

/// Member `a` has both tasks of the topic `t` in epoch 2.
const STABLE: &str = "topic t 2
    a 0 -> 2 A01";

/// After [`STABLE`], member `a` has to revoke task 1, for which member `b` waits.
const REVOKING: &str = "b 0 -> 3 -
    a 2 -> 2 A0";

fn check(scripts: &[&str]) {
    TestGroup::after(scripts);
}

#[test]
fn the_first_member_brings_the_topology_and_gets_all_tasks() {
    check(&["topic t 2
        a 0 => member a, topology, epoch 2, target a A01, target epoch 2, current a 2<0 A01, \
            timer Session a, answer 2 A01
        a 2 => timer Session a, answer 2
        a 2 owns=A01 => timer Session a, answer 2
        a 2 owns=- => timer Session a, answer 2
        state -> Stable"]);
}

#[test]
fn a_task_moves_when_its_owner_has_reported_it_gone() {
    check(&[
        STABLE,
        "b 0 => member b, epoch 3, target a A0, target b A1, target epoch 3, \
            current b 3<0 - waits, timer Session b, answer 3 -
        state -> Reconciling
        a 2 => current a 2<2 A0 revokes A1, timer Revocation a, timer Session a, answer 2 A0
        a 2 => timer Session a, answer 2
        a 2 owns=A01 => timer Session a, answer 2 A0
        b 3 => timer Session b, answer 3
        a 2 owns=A0 => current a 3<2 A0, no timer Revocation a, timer Session a, answer 3 A0
        state -> Reconciling
        b 3 => current b 3<3 A1, timer Session b, answer 3 A1
        state -> Stable",
    ]);
}

#[test]
fn a_further_revocation_has_a_further_epoch() {
    check(&["topic t 3
        a 0 -> 2 A012
        b 0
        a 2 -> 2 A01
        c 0
        a 2 owns=A01 => current a 3<2 A0 revokes A1, timer Revocation a, timer Session a, \
            answer 3 A0
        a 2 owns=A01 -> 3 A0
        a 3 owns=A0 -> 4 A0"]);
}

#[test]
fn a_malformed_heartbeat_changes_nothing() {
    check(&["\u{1} 0 => answer MemberId can't be empty.
        a 0 instance= => answer InstanceId can't be empty.
        a 0 rack= => answer RackId can't be empty.
        a 0 without=timeout => answer RebalanceTimeoutMs must be provided in first request.
        a 0 without=tasks => answer ActiveTasks must be empty when (re-)joining.
        a 0 owns=S0+W1 => answer StandbyTasks must be empty when (re-)joining.
        a 0 without=topology => answer Topology must be non-null when (re-)joining.
        a -2 => answer InstanceId can't be null.
        a -3 => answer MemberEpoch is -3, but must be greater than or equal to -2.
        a 2 owns=- without=role => answer If one task-type is non-null, all must be non-null.
        a 2 topology => answer Topology can only be provided when (re-)joining."]);
}

#[test]
fn a_heartbeat_needs_its_group_its_member_and_tasks_that_exist() {
    check(&[
        "a 2 => answer GroupNotFound
        a -1 => answer GroupNotFound",
        STABLE,
        "b 2 => answer UnknownMember
        b -1 shutdown => answer UnknownMember
        a 3 => answer FencedMemberEpoch
        a 2 owns=A1:0 => answer Subtopology 1 does not exist in the topology.
        a 2 owns=S2 rack=r => answer Task 2 for subtopology 0 is invalid. Number of tasks for \
            this subtopology: 2
        a 2 => timer Session a, answer 2",
    ]);
}

#[test]
fn after_a_lost_response_the_previous_epoch_is_valid_without_the_tasks_of_others() {
    check(&[
        STABLE,
        REVOKING,
        "a 2 owns=A0 -> 3 A0
        a 2 owns=A0 => timer Session a, answer 3 A0
        a 2 owns=A01 => answer FencedMemberEpoch
        a 2 => answer FencedMemberEpoch
        a 1 owns=A0 => answer FencedMemberEpoch
        b 3 -> 3 A1
        b 3 owns=- -> 3 A1",
    ]);
}

#[test]
fn the_previous_epoch_remains_valid_while_responses_are_lost() {
    check(&[
        STABLE,
        "a 2 rack=r -> 3 A01
        a 2 owns=A01 rack=s -> 4 A01
        a 2 owns=A01 -> 4 A01",
    ]);
}

/// KAFKA-19233.
#[test]
fn a_fenced_member_joins_again_with_its_id() {
    check(&[
        STABLE,
        "a 0 => timer Session a, answer 2 A01",
        REVOKING,
        "a 0 => current a 3<0 A0, no timer Revocation a, timer Session a, answer 3 A0",
    ]);
}

#[test]
fn no_task_is_assigned_until_all_topics_fit() {
    check(&["topology t,>r;<r,*c
        a 0 -> 2 - missing t
        state -> NotReady
        topic t 2
        a 2 -> 3 - create c2,r2
        topic r 2
        a 3 -> 4 - create c2
        topic u 1
        a 4 => timer Session a, answer 4 create c2
        topic c 2
        a 4 -> 5 A01+A1:01
        restart
        state -> Stable
        a 5 => timer Session a, answer 5
        topic t 3
        a 5 -> 5 - Existing topic r has different number of partitions: expected 3, found 2
        state -> NotReady"]);
}

#[test]
fn a_member_may_report_the_tasks_of_a_topic_that_has_lost_partitions() {
    check(&[
        STABLE,
        "topic t 1
        a 2 owns=A01 -> 2 A0
        a 2 owns=A01 -> 2 A0
        a 2 owns=A0 -> 3 A0",
    ]);
}

#[test]
fn reported_tasks_are_not_checked_while_topics_are_missing() {
    check(&[STABLE, "topic t 0\n a 2 owns=A012 -> 2 - missing t"]);
}

#[test]
fn the_first_topology_remains() {
    check(&["topic t 1
        topology epoch 1
        a 0 -> 2 A0
        topology epoch 2
        b 0 => answer Topology updates are not supported yet.
        topology u
        topology epoch 1
        b 0 => answer Topology updates are not supported yet.
        topology epoch 0
        b 0 -> 3 - StaleTopology
        b 3 -> 3 StaleTopology
        a 2 -> 3 A0"]);
}

#[test]
fn an_invalid_topology_or_a_record_that_is_too_large_creates_no_group() {
    check(&["topic t 1
        topology t;*c
        a 0 => answer invalid: No source topics found for subtopology 1
        topology t;t
        config capacity 1
        a 0 => answer TooLarge
        topology t
        a 0 tags=x,y => answer TooLarge
        a 2 => answer GroupNotFound"]);
}

#[test]
fn the_first_assignment_waits_for_further_members() {
    check(&["topic t 2
        config delay 3000
        a 0 => member a, topology, epoch 2, timer Assignment, current a 1<0 -, timer Session a, \
            answer 1 - InitialDelay
        b 0 => member b, epoch 3, current b 1<0 -, timer Session b, answer 1 - InitialDelay
        state -> Assigning
        delayed => target a A0, target b A1, target epoch 3
        a 1 -> 3 A0
        c 0 -> 4 -"]);
}

#[test]
fn the_delay_ends_after_a_load_or_a_time_without_replicas() {
    let delayed = "topic t 1\n config delay 3000\n a 0";
    check(&[delayed, "resume => timer Session a, timer Assignment"]);
    check(&[delayed, "restart => timer Session a\n a 1 -> 2 A0"]);
    check(&[delayed, "a -1\n delayed => nothing\n a 0 -> 3 - InitialDelay"]);
}

#[test]
fn the_next_assignment_waits_for_the_assignment_interval() {
    check(&[
        STABLE,
        "config interval 1000
        after 999
        b 0 -> 2 - AssignmentInterval
        a 2 -> 2 AssignmentInterval
        after 1
        a 2 -> 2 A0",
    ]);
}

#[test]
fn a_change_of_the_settings_or_of_a_member_begins_an_epoch() {
    check(&[
        STABLE,
        "config standbys 1
        a 2 -> 3 A01
        config tags x,y
        a 3 -> 4 A01 MissingTags x,y
        a 4 tags=y -> 5 A01 MissingTags x
        a 5 tags=y => timer Session a, answer 5 MissingTags x",
    ]);
}

#[test]
fn all_members_get_the_table_of_endpoints_once_after_each_change() {
    check(&["topology t,u
        topic t 2
        topic u 1
        a 0 port=1 -> 2 A01 [1=t01+u0/]
        a 2 -> 2
        b 0 port=2 -> 3 - [1=t01+u0/ 2=/]
        a 2 -> 2 A0 [1=t0+u0/ 2=/]
        a 2 owns=A0 -> 3 A0
        b 3 -> 3 A1 [1=t0+u0/ 2=t1/]
        restart
        b 3 -> 3
        a 3 -> 3 [1=t0+u0/ 2=t1/]
        topic u 2
        a 3 -> 4 A0 [1=t0+u0/ 2=t1+u1/]
        b -1
        a 0 -> 6 A01 []"]);
}

#[test]
fn each_host_has_its_endpoint_which_includes_repartition_topics() {
    check(&["topology t,>r;<r
        topic t 1
        topic r 1
        a 0 port=1
        b 0 port=1 -> 3 - [1=r0+t0/ 1=/]"]);
}

#[test]
fn the_members_of_a_process_share_one_endpoint() {
    check(&["topology t,*c
        topic t 2
        topic c 2
        config standbys 1
        config delay 1
        a 0 port=1
        a2 0 port=1
        b 0
        b2 0
        delayed
        a 1 -> 5 A0 [1=t0/]
        a2 1 -> 5 S1 [1=t0/t1]"]);
}

#[test]
fn the_last_reported_offsets_of_existing_tasks_are_retained() {
    let counts = |test: &TestGroup| test.group.streams().unwrap().task_offsets("a").map(<[_]>::len);
    let mut test = TestGroup::after(&[STABLE, "a 2 offsets=A012+A1:0 ends=A0"]);
    assert_eq!(counts(&test), [2, 1]);
    test.check("a 2 offsets=-");
    assert_eq!(counts(&test), [0, 1]);
    test.check("a 2 offsets=A0\n a -1");
    assert_eq!(counts(&test), [0, 0]);
}
