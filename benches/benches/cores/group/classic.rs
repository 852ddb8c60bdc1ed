//! A classic group, whose leader assigns the partitions.

use bytes::Bytes;
use criterion::Criterion;
use kraftig_spec::group::{self, Answer, Caller, Event, Group, Heartbeat, Join, Protocol, Timer};

use super::{
    CALLER, MEMBERS, PARTITIONS_PER_MEMBER, REBALANCE_MS, answers, client, commit, commits, member,
    step,
};
use crate::rows::Rows;

/// The first member is the leader.
const LEADER: usize = 0;
/// The generation after the first rebalance.
const GENERATION: i32 = 1;
/// A subscription or an assignment.
const EMBEDDED: &[u8] = &[0; 64];

fn join(index: usize, is_new: bool) -> Event {
    let join = Join {
        member: if is_new { "".into() } else { member(index) },
        new_id: member(index),
        instance: None,
        client: client(),
        session_ms: 45_000,
        rebalance_ms: REBALANCE_MS,
        protocol_type: "consumer".into(),
        protocols: vec![Protocol { name: "range".into(), metadata: Bytes::from_static(EMBEDDED) }],
        knows_id_first: false,
        can_skip_assignment: true,
    };
    Event::Join(Caller(index as u64), join)
}

fn sync(index: usize) -> Event {
    let assigned = if index == LEADER { 0..MEMBERS } else { 0..0 };
    let sync = group::Sync {
        member: member(index),
        instance: None,
        generation: GENERATION,
        protocol_type: Some("consumer".into()),
        protocol: Some("range".into()),
        assignments: assigned.map(|to| (member(to), Bytes::from_static(EMBEDDED))).collect(),
    };
    Event::Sync(Caller(index as u64), sync)
}

fn is_assigned(answer: &Answer) -> bool {
    matches!(answer, Answer::Sync(it) if it.error.is_none() && !it.assignment.is_empty())
}

fn has_rejoined(answer: &Answer) -> bool {
    matches!(answer, Answer::Join(it) if it.error.is_none() && it.generation == GENERATION + 1)
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "classic group");
    let mut state = Group::default();
    for index in 0..MEMBERS {
        step(&mut state, join(index, true));
    }
    // The group has grown during its initial delay, so it waits a second time.
    for _ in 0..2 {
        step(&mut state, Event::TimerFired(Timer::Join));
    }
    for index in 1..MEMBERS {
        step(&mut state, sync(index));
    }

    let mut state = rows.step("SyncGroup of the leader", step, &state, sync(LEADER), |effects| {
        answers(effects).filter(|answer| is_assigned(answer)).count() == MEMBERS
    });
    let heartbeat = Heartbeat { member: member(1), instance: None, generation: GENERATION };
    rows.step("heartbeat", step, &state, Event::Heartbeat(CALLER, heartbeat), |effects| {
        matches!(answers(effects).next(), Some(Answer::Heartbeat(Ok(()))))
    });
    let offsets = commit(GENERATION, 0..PARTITIONS_PER_MEMBER as i32);
    step(&mut state, offsets.clone());
    rows.step("OffsetCommit", step, &state, offsets, |effects| commits(effects));

    // The leader comes first, and starts a rebalance.
    for index in 0..MEMBERS - 1 {
        step(&mut state, join(index, false));
    }
    rows.step("JoinGroup of the last member", step, &state, join(MEMBERS - 1, false), |effects| {
        answers(effects).filter(|answer| has_rejoined(answer)).count() == MEMBERS
    });
}
