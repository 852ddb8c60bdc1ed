//! A share group (KIP-932) whose partitions are initialized.

use criterion::Criterion;
use kraftig_spec::group::{Answer, Effect, Event, Group, share};

use super::{CALLER, MEMBERS, TOPIC, answers, client, member, records, step};
use crate::rows::Rows;

/// Returns the heartbeat of a member that joins in epoch 0, or else has the same subscription.
fn heartbeat(index: usize, epoch: i32) -> Event {
    let mut heartbeat = share::Heartbeat::default();
    heartbeat.member = member(index);
    heartbeat.epoch = epoch;
    heartbeat.client = client();
    heartbeat.topics = (epoch == 0).then(|| vec![TOPIC.into()]);
    Event::Share(share::Event::Heartbeat(CALLER, heartbeat))
}

fn next_heartbeat(state: &Group, index: usize) -> Event {
    heartbeat(index, state.share().unwrap().members[&member(index)].current.epoch)
}

fn accepted(effects: &[Effect]) -> Option<&share::HeartbeatAnswer> {
    match answers(effects).next()? {
        Answer::Share(share::Answer::Heartbeat(result)) => result.as_ref().ok(),
        _ => None,
    }
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "share group");
    let mut state = Group::default();
    for index in 0..MEMBERS {
        for effect in step(&mut state, heartbeat(index, 0)) {
            if let Effect::Share(share::Effect::Initialize { epoch, .. }) = effect {
                let finished = share::Event::Finished { epoch, failures: Vec::new() };
                step(&mut state, Event::Share(finished));
            }
        }
    }
    for index in 0..MEMBERS {
        let event = next_heartbeat(&state, index);
        step(&mut state, event);
    }

    rows.step("heartbeat", step, &state, next_heartbeat(&state, 0), |effects| {
        accepted(effects).is_some() && records(effects).next().is_none()
    });
    rows.step("a member joins: new assignment", step, &state, heartbeat(MEMBERS, 0), |effects| {
        let assignment = accepted(effects).and_then(|answer| answer.assignment.as_ref());
        assignment.is_some_and(|partitions| !partitions.is_empty())
    });
}
