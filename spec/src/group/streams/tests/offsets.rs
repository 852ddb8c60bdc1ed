//! Commits, and the deletion of offsets and groups.

use super::{REVOKING, STABLE, check};

/// The default of `offsets.retention.minutes` passes.
const RETENTION: &str = "after 604800000";

/// KAFKA-19779.
#[test]
fn an_older_epoch_commits_only_for_tasks_that_the_member_has_had_since() {
    for commit in ["commit", "transaction"] {
        let script = "COMMIT a 2 t:0 t:1 -> ok ok
            a 2 owns=A0 -> 3 A0
            COMMIT a 2 t:0 -> ok
            COMMIT a 1 t:0 -> StaleMemberEpoch
            COMMIT a 4 t:0 -> StaleMemberEpoch
            COMMIT a 2 t:0 t:1 -> StaleMemberEpoch StaleMemberEpoch
            COMMIT a 2 u:0 -> StaleMemberEpoch
            COMMIT a 3 t:1 -> ok
            b -1
            a 3 -> 4 A01
            restart
            COMMIT a 2 t:0 -> ok
            COMMIT a 3 t:1 -> StaleMemberEpoch
            COMMIT b 3 t:1 -> UnknownMemberId";
        check(&[STABLE, REVOKING, &script.replace("COMMIT", commit)]);
    }
}

#[test]
fn an_older_epoch_commits_for_a_task_that_is_being_revoked_but_not_for_a_standby() {
    check(&["topology t,>r;<r,*c
        topic t 1
        topic r 1
        topic c 1
        config standbys 1
        a 0 -> 2 A0+A1:0
        a 2 rack=r -> 3 A0+A1:0
        b 0
        a 3 -> 3 A0+S1:0
        commit a 2 r:0 -> ok
        a 3 owns=A0+S1:0 -> 4 A0+S1:0
        commit a 2 r:0 -> StaleMemberEpoch
        commit a 2 t:0 -> ok"]);
}

#[test]
fn old_versions_get_errors_that_they_know() {
    check(&[
        STABLE,
        "commit a 2 t:0 old => answer UnsupportedVersion
        transaction a 2 t:0 old -> ok
        transaction a 1 t:0 old -> IllegalGeneration
        transaction a 3 t:0 old -> IllegalGeneration",
    ]);
}

#[test]
fn a_commit_without_a_member_needs_an_empty_group_or_a_transaction() {
    check(&[
        STABLE,
        "commit - -1 t:0 => answer UnknownMemberId
        transaction - -1 t:0 -> ok
        transaction - -1 t:0 static -> UnknownMemberId
        transaction b -1 t:0 -> UnknownMemberId
        a -1
        commit - -1 t:0 old => offset t:0, answer ok
        commit a 2 t:0 => answer UnknownMemberId",
    ]);
}

#[test]
fn a_member_fetches_offsets_with_its_current_epoch() {
    check(&[
        STABLE,
        "fetch - -1 -> ok
        fetch a 2 -> ok
        fetch a 1 -> StaleMemberEpoch
        fetch a 3 -> StaleMemberEpoch
        fetch a -1 -> StaleMemberEpoch
        fetch b 2 -> UnknownMemberId
        fetch - 2 -> UnknownMemberId",
    ]);
}

#[test]
fn the_offsets_of_inputs_remain_while_the_group_has_members() {
    check(&[
        "topology t,>r;<r
        a 0
        commit a 2 t:0 r:0 u:0 v:0
        delete t:0 r:0 u:0 => no offset u:0, answer GroupSubscribedToTopic GroupSubscribedToTopic ok
        delete group => answer NonEmptyGroup
        expire => nothing",
        RETENTION,
        "expire => no offset v:0
        a -1
        delete t:0 => no offset t:0, answer ok
        expire => no offset r:0, no target epoch, no topology, no group",
    ]);
}

#[test]
fn a_deleted_group_begins_again_with_any_topology() {
    check(&[
        STABLE,
        "commit a 2 t:0
        a -1
        expire => nothing
        delete group => no offset t:0, no target epoch, no topology, no group, answer ok
        topology t;t
        config delay 1
        a 0 -> 1 - InitialDelay
        a -1
        delete group => no timer Assignment, no target epoch, no topology, no group, answer ok",
    ]);
}
