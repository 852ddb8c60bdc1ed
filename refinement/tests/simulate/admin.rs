//! Tests of `cluster::workloads::admin`.

use std::time::Duration;

use kraftig_refinement::cluster::workloads::admin::history::{Call, Change, History, Reading};
use kraftig_refinement::cluster::workloads::admin::quorum::{Sample, Samples};
use kraftig_refinement::cluster::workloads::metadata::State;
use kraftig_refinement::cluster::workloads::metadata::listener::Role;
use kraftig_refinement::cluster::workloads::metadata::views::View;
use kraftig_spec::controller::Image;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::describe_quorum_response::Standing;

/// Returns the states of a log whose batches have these epochs, and set these levels of a feature.
fn log(batches: &[(i32, i16)]) -> Vec<State> {
    let states = batches.iter().zip(1..).map(|(&(epoch, level), end)| {
        let mut image = Image::default();
        image.features.insert("f".into(), level);
        State { end, epoch, image, voters: None }
    });
    [State::default()].into_iter().chain(states).collect()
}

/// Returns a history in which one change after the other has reported these levels.
fn changes(levels: &[i16], high_watermark: Option<i64>) -> History {
    let change = |(&level, second): (&i16, u64)| {
        let (began, description) = (Duration::from_secs(second), String::new());
        let call = Call {
            description,
            began,
            ended: began,
            error: ErrorCode::NONE,
            is_direct: true,
            high_watermark,
        };
        let holds = move |_: &State, after: &State| after.image.features["f"] == level;
        Change { call, holds: Box::new(holds) }
    };
    History { changes: levels.iter().zip(0..).map(change).collect(), ..History::default() }
}

/// Returns a history in which a controller has shown these levels, on these connections.
fn readings(levels: &[(u32, i16)]) -> History {
    let reading = |&(connection, level): &(u32, i16)| Reading {
        node: 1,
        role: Role::Controller,
        connection,
        began: Duration::ZERO,
        view: View::Features,
        lines: [format!("f={level}")].into(),
    };
    History { readings: levels.iter().map(reading).collect(), ..History::default() }
}

fn broken_rule(history: &History, states: &[State]) -> Option<String> {
    history.check(states, &[], Duration::ZERO).err().map(|anomaly| anomaly.rule)
}

#[test]
fn changes_are_in_the_log_in_their_order() {
    let states = log(&[(1, 1), (1, 2), (2, 3)]);
    let rule = |levels, high_watermark| broken_rule(&changes(levels, high_watermark), &states);
    assert_eq!(rule(&[1, 2, 3], Some(3)), None);
    assert_eq!(rule(&[3, 2], None), None, "a deposed controller knows the end of its epoch");
    assert_eq!(rule(&[2, 1], None).unwrap(), "ChangesAreLinearizable");
    assert_eq!(rule(&[4], None).unwrap(), "ChangesAreLinearizable");
    assert_eq!(rule(&[3], Some(2)).unwrap(), "ChangeIsCommitted");
}

#[test]
fn a_process_shows_committed_states_in_their_order() {
    let states = log(&[(1, 1), (1, 2), (1, 3)]);
    let rule = |levels| broken_rule(&readings(levels), &states);
    assert_eq!(rule(&[(0, 1), (0, 3), (0, 3), (1, 2)]), None);
    assert_eq!(rule(&[(0, 3), (0, 2)]).unwrap(), "ShownMetadataAdvances");
    assert_eq!(rule(&[(0, 4)]).unwrap(), "ShownMetadataIsCommitted");
}

#[test]
fn samples_of_the_quorum_contradict_each_other() {
    let rule = |node, role: &str, change: fn(&mut Standing)| {
        let (epoch, leader_id, voted_id, high_watermark) = (2, 2, 2, 10);
        let first = Standing { epoch, leader_id, voted_id, high_watermark, ..Standing::default() };
        let mut second = Standing { role: role.into(), ..first.clone() };
        change(&mut second);
        let (mut samples, began) = (Samples::default(), Duration::ZERO);
        samples.add(Sample { node: 1, began, ended: began, standing: first }).unwrap();
        let began = Duration::from_secs(1);
        let result = samples.add(Sample { node, began, ended: began, standing: second });
        result.err().map(|anomaly| anomaly.rule)
    };
    assert_eq!(rule(3, "Follower", |it| it.high_watermark = 5), None);
    assert_eq!(rule(3, "Follower", |it| it.leader_id = 1).unwrap(), "OneQuorumLeaderPerEpoch");
    assert_eq!(rule(1, "Follower", |it| it.voted_id = -1).unwrap(), "ElectionStateSurvives");
    assert_eq!(rule(1, "Follower", |it| it.epoch = 1).unwrap(), "ElectionStateSurvives");
    let lower = |it: &mut Standing| it.high_watermark = 5;
    assert_eq!(rule(2, "Leader", lower).unwrap(), "QuorumHighWatermarkAdvances");
}
