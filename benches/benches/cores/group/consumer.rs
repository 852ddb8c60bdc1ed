//! A consumer group (KIP-848) with the assignor `uniform`.

use criterion::Criterion;
use kraftig_spec::group::consumer::{Consumer, State};
use kraftig_spec::group::{
    Answer, ConsumerHeartbeat, CurrentAssignment, Effect, Event, Group, Kind, Partitions, Record,
};

use super::{
    CALLER, MEMBERS, REBALANCE_MS, TOPIC, TOPIC_ID, answers, client, commit, commits, member,
    records, step,
};
use crate::rows::Rows;

fn consumer(state: &Group) -> &Consumer {
    let Kind::Consumer(consumer) = &state.kind else { panic!("no consumer group: {state:?}") };
    consumer
}

fn current(state: &Group, index: usize) -> CurrentAssignment {
    consumer(state).members[&member(index)].current.clone()
}

/// Returns the heartbeat of a member that joins in epoch 0, or else has the same subscription.
fn heartbeat(index: usize, epoch: i32, owned: Option<Partitions>) -> Event {
    let joins = epoch == 0;
    let heartbeat = ConsumerHeartbeat {
        member: member(index),
        new_id: "".into(),
        epoch,
        instance: None,
        rack: None,
        client: client(),
        rebalance_ms: if joins { REBALANCE_MS } else { -1 },
        topics: joins.then(|| vec![TOPIC.into()]),
        regex: None,
        assignor: None,
        owned,
    };
    Event::ConsumerHeartbeat(CALLER, heartbeat)
}

fn join(index: usize) -> Event {
    heartbeat(index, 0, Some(Partitions::new()))
}

fn is_accepted(effects: &[Effect]) -> bool {
    matches!(answers(effects).next(), Some(Answer::ConsumerHeartbeat(Ok(_))))
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "consumer group");
    let mut state = Group::default();
    for index in 0..MEMBERS {
        step(&mut state, join(index));
    }
    // The members revoke partitions, confirm that, and receive those of the others.
    for _ in 0..3 {
        for index in 0..MEMBERS {
            let CurrentAssignment { epoch, assigned, .. } = current(&state, index);
            step(&mut state, heartbeat(index, epoch, Some(assigned)));
        }
    }
    assert_eq!(consumer(&state).state(), State::Stable);

    let CurrentAssignment { epoch, assigned, .. } = current(&state, 0);
    rows.step("heartbeat", step, &state, heartbeat(0, epoch, None), |effects| {
        is_accepted(effects) && records(effects).next().is_none()
    });
    let offsets = commit(epoch, assigned[&TOPIC_ID].iter().copied());
    step(&mut state, offsets.clone());
    rows.step("OffsetCommit", step, &state, offsets, |effects| commits(effects));
    rows.step("a member joins: new assignment", step, &state, join(MEMBERS), |effects| {
        is_accepted(effects) && records(effects).any(|it| matches!(it, Record::Target(..)))
    });
}
