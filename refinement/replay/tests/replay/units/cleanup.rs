//! Tests these rules and those of the replicas on two traces, and on changes of them.

use kraftig_replay::broker_trace::{At, parse_line};
use kraftig_replay::cleanup::Cleanup;
use kraftig_replay::cleanup::compactions::check_announcement;
use kraftig_replay::coordinator::Coordinators;
use kraftig_replay::partition::{Durability, Partitions, Replicas};
use kraftig_spec::cleanup::Purges;
use kraftig_spec::cleanup::mutant::{Mutant, Mutants, within};
use kraftig_spec::trace::Line;
use kraftig_spec::types::{NodeId, Offset};

/// Node 1 leads. It purges the batch at 2, deletes up to 4 on request, and lets the rest expire.
const LEADER: &str = include_str!("../../traces/cleanup/leader.jsonl");
/// Node 2 ends at 2 and copies the log again. It deletes up to 4, and is elected.
const FOLLOWER: &str = include_str!("../../traces/cleanup/follower.jsonl");
/// The lines of node 2 up to the response that restarts it, and up to the end of its copy.
const UNTIL_RESTART: usize = 9;
const UNTIL_COPIED: usize = 14;

/// Replays the trace of node 1, and then that of node 2. Returns the rule that they break.
fn broken(leader: &str, follower: &str) -> Option<&'static str> {
    let (mut partitions, mut cleanup) = (Partitions::new(), Cleanup::default());
    let replayed =
        [(NodeId(1), leader), (NodeId(2), follower)].iter().try_for_each(|(id, text)| {
            let mut replicas = Replicas::new(*id, Durability::Guaranteed);
            replicas.traces_cleanup = true;
            text.lines().try_for_each(|text| {
                let line = parse_line(text.as_bytes()).expect(text);
                if let Line::Partition(record) = &line {
                    replicas.record(record, &mut partitions)?;
                }
                let at = At { node: *id, replicas: &replicas, has_all_lines: true };
                cleanup.observe(&at, &line, &partitions, &Coordinators::default())
            })
        });
    replayed.err().map(|deviation| deviation.rule)
}

fn with(trace: &str, before: &str, after: &str) -> String {
    assert_eq!(trace.matches(before).count(), 1, "{before}");
    trace.replace(before, after)
}

/// Removes the only line that has a text.
fn without(trace: &str, text: &str) -> String {
    assert_eq!(trace.matches(text).count(), 1, "{text}");
    trace.split_inclusive('\n').filter(|line| !line.contains(text)).collect()
}

fn first_lines(trace: &str, count: usize) -> String {
    trace.split_inclusive('\n').take(count).collect()
}

#[test]
fn the_traces_break_no_rule() {
    assert_eq!(broken(LEADER, FOLLOWER), None);
}

#[test]
fn each_fault_of_a_leader_breaks_its_rule() {
    let early = with(LEADER, r#""now":7000"#, r#""now":5500"#);
    let unreported = without(&without(LEADER, "startsReported"), r#"{"add":2}"#);
    for (trace, rule) in [
        (with(LEADER, r#""end":4,"removed""#, r#""end":7,"removed""#), "CompactsOnlyCommitted"),
        (with(LEADER, r#""purged":{"end":3"#, r#""purged":{"end":7"#), "CompactsOnlyCommitted"),
        (with(LEADER, "[[2,3]]", "[[0,3]]"), "EpochKeepsFirstBatch"),
        (without(LEADER, r#""record":"purged""#), "PurgeIsStored"),
        (without(LEADER, r#""event":"purged""#), "PurgesAreAnnounced"),
        (without(LEADER, "deleteRecords"), "StartHasCause"),
        // The index of the segment is wrong about its batch.
        (with(&early, r#""newest":5000"#, r#""newest":100"#), "StartHasCause"),
        (early, "StartHasCause"),
        (without(LEADER, "startsReported"), "JoinsWithLeadersStart"),
        (unreported, "DeletionAwaitsCandidates"),
        (with(LEADER, r#""before":0,"offset":6"#, r#""before":0,"offset":7"#), "CheckpointIsTrue"),
    ] {
        assert_eq!(broken(&trace, ""), Some(rule), "{trace}");
    }
}

#[test]
fn each_fault_of_a_follower_breaks_its_rule() {
    let copied = r#""safeEnd":6,"compacted":true,"epochs":[[4,0]]"#;
    for (trace, rule) in [
        (without(FOLLOWER, r#""record":"purged""#), "PurgeIsStored"),
        (without(FOLLOWER, r#""before":2,"offset":0"#), "CheckpointIsTrue"),
        (with(FOLLOWER, r#""start":4"#, r#""start":5"#), "StartHasCause"),
        (without(FOLLOWER, r#""start":4"#), "DeletionOutlastsElections"),
        (with(FOLLOWER, copied, &copied.replace("[4,0]", "[3,0]")), "ReplicasAgree"),
        (with(FOLLOWER, r#""offset":4,"end":6"#, r#""offset":4,"end":5"#), "ReplicasAgree"),
    ] {
        assert_eq!(broken(LEADER, &trace), Some(rule), "{trace}");
    }
}

#[test]
fn a_follower_that_ignores_purges_is_found_with_the_same_core() {
    let effects = r#"{"storePurged":{"end":3,"leaderEpoch":4}},"append",{"highWatermark":6}"#;
    let trace = with(&first_lines(FOLLOWER, UNTIL_RESTART), r#"{"restart":0}"#, effects);
    assert_eq!(broken(LEADER, &trace), Some("ReplicaStep"));
    let rule = within(Mutants::of(&[Mutant::IgnoresPurges]), || broken(LEADER, &trace));
    assert_eq!(rule, Some("FollowerMissesNoPurge"));
}

#[test]
fn the_purges_of_a_copy_survive_a_restart() {
    let lines: Vec<&str> = FOLLOWER.split_inclusive('\n').collect();
    let opened = with(
        lines[1],
        r#""end":0,"flushed":0,"safeEnd":0"#,
        r#""end":6,"flushed":6,"safeEnd":6,"epochs":[[4,0]]"#,
    );
    let purged = lines.iter().copied().find(|line| line.contains(r#""record":"purged""#));
    for (purged, rule) in [(purged.unwrap(), None), ("", Some("PurgeIsStored"))] {
        let restart = [lines[0], opened.as_str(), purged, lines[2]].concat();
        assert_eq!(broken(LEADER, &(first_lines(FOLLOWER, UNTIL_COPIED) + &restart)), rule);
    }
}

#[test]
fn the_restart_of_an_empty_log_changes_no_offset() {
    let empty = with(
        &first_lines(FOLLOWER, 3),
        r#""highWatermark":0,"log":{"start":0,"end":0,"flushed":0,"safeEnd":0"#,
        r#""highWatermark":2,"log":{"start":2,"end":2,"flushed":2,"safeEnd":2"#,
    );
    let restart = FOLLOWER.lines().nth(UNTIL_RESTART - 1).unwrap();
    let restart = with(restart, r#""logStart":0"#, r#""logStart":2"#);
    let restart = with(&restart, r#"{"restart":0}"#, r#"{"restart":2}"#);
    let next = r#"{"record":"step","replica":0,"event":"grown"}"#;
    let loaded = r#"{"record":"loaded","replica":0}"#;
    assert_eq!(broken(LEADER, &format!("{empty}{restart}\n{loaded}\n{next}")), None);
    assert_eq!(broken(LEADER, &format!("{empty}{restart}\n{next}")), Some("ReplicaStep"));
}

#[test]
fn records_below_the_purges_need_their_announcement() {
    let purges = |count| Some(Purges { end: Offset(3), count });
    assert!(check_announcement(purges(1), purges(1), Some(Offset(2))).is_ok());
    assert!(check_announcement(purges(1), None, Some(Offset(3))).is_ok());
    assert!(check_announcement(purges(1), None, None).is_ok());
    assert!(check_announcement(purges(1), None, Some(Offset(2))).is_err());
    assert!(check_announcement(purges(2), purges(1), Some(Offset(2))).is_err());
}
