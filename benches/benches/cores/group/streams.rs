//! A streams group (KIP-1071) with one stateful task for each partition. Each member has its own
//! process.

use std::sync::Arc;

use criterion::Criterion;
use kraftig_spec::group::streams::{self, InternalTopic, Subtopology, Tasks, Topology};
use kraftig_spec::group::{Answer, Effect, Event, Group, Record, Timer};

use super::{
    CALLER, CHANGELOG, MEMBERS, REBALANCE_MS, TOPIC, answers, client, member, records, step,
};
use crate::rows::Rows;

fn request(index: usize) -> Box<streams::Heartbeat> {
    let mut heartbeat = Box::<streams::Heartbeat>::default();
    heartbeat.member = member(index);
    heartbeat.client = client();
    heartbeat
}

fn join(index: usize) -> Event {
    let subtopology = Subtopology {
        id: "0".into(),
        sources: vec![TOPIC.into()],
        changelogs: vec![InternalTopic { name: CHANGELOG.into(), ..InternalTopic::default() }],
        ..Subtopology::default()
    };
    let mut heartbeat = request(index);
    heartbeat.rebalance_ms = Some(REBALANCE_MS);
    heartbeat.topology = Some(Arc::new(Topology { epoch: 0, subtopologies: vec![subtopology] }));
    heartbeat.owned = Some(Tasks::new());
    heartbeat.has_all_roles = true;
    heartbeat.process = Some(member(index));
    Event::StreamsHeartbeat(CALLER, heartbeat)
}

fn next_heartbeat(state: &Group, index: usize) -> Event {
    let mut heartbeat = request(index);
    heartbeat.epoch = state.streams().unwrap().members[&member(index)].current.epoch;
    Event::StreamsHeartbeat(CALLER, heartbeat)
}

/// Whether the heartbeat is accepted, and nothing delays the group.
fn is_accepted(effects: &[Effect]) -> bool {
    let answer = answers(effects).next();
    matches!(answer, Some(Answer::StreamsHeartbeat(Ok(it))) if it.statuses.is_empty())
}

fn is_target(record: &Record) -> bool {
    matches!(record, Record::Streams(streams::Record::Target(..)))
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "streams group");
    let mut state = Group::default();
    for index in 0..MEMBERS {
        step(&mut state, join(index));
    }
    step(&mut state, Event::TimerFired(Timer::Assignment));
    for index in 0..MEMBERS {
        let event = next_heartbeat(&state, index);
        step(&mut state, event);
    }
    assert_eq!(state.streams().unwrap().state(), "Stable");

    rows.step("heartbeat", step, &state, next_heartbeat(&state, 0), |effects| {
        is_accepted(effects) && records(effects).next().is_none()
    });
    rows.step("a member joins: new assignment", step, &state, join(MEMBERS), |effects| {
        is_accepted(effects) && records(effects).any(is_target)
    });
}
