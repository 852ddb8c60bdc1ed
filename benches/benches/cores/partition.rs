//! The replicas of a partition with three of them, all in sync.

use criterion::Criterion;
use kraftig_spec::partition::{
    Acks, Answer, Effect, EpochEnd, Epochs, Event, Fetch, FetchAnswer, Fetched, Known, Log,
    PendingWrites, Replica, Request, requests, step,
};
use kraftig_spec::types::{Epoch, NodeId, Offset};

use crate::rows::Rows;

const LEADER: NodeId = NodeId(1);
const FOLLOWERS: [NodeId; 2] = [NodeId(2), NodeId(3)];
/// The epoch of the leader.
const EPOCH: Epoch = Epoch(5);
const RECORDS_PER_EPOCH: i64 = 1000;

/// A log without its records.
struct Offsets {
    epochs: Epochs,
    end: Offset,
}

impl Offsets {
    /// Returns a log with the epochs from 0 to `last`.
    fn until(last: i32) -> Self {
        let start = |epoch: i32| i64::from(epoch) * RECORDS_PER_EPOCH;
        let entries = (0..=last).map(|epoch| (epoch, start(epoch))).collect();
        Self { epochs: Epochs::from_entries(entries).unwrap(), end: Offset(start(last + 1)) }
    }
}

impl Log for Offsets {
    fn start(&self) -> Offset {
        Offset::ZERO
    }

    fn end(&self) -> Offset {
        self.end
    }

    fn safe_end(&self) -> Offset {
        self.end
    }

    fn last_epoch(&self) -> Option<Epoch> {
        self.epochs.epoch_at(self.end.0 - 1).map(Epoch)
    }

    fn end_of_epoch(&self, epoch: Epoch) -> Option<EpochEnd> {
        let (epoch, end) = self.epochs.end_of_epoch(self.end.0, epoch.0, EPOCH.0)?;
        Some(EpochEnd { epoch: Epoch(epoch), end: Offset(end) })
    }
}

/// Runs a step while no replica is about to join the ISR.
fn apply(replica: &mut Replica, log: &Offsets, event: Event) -> Vec<Effect> {
    step(replica, log, &|_| false, event)
}

fn elected(leader: NodeId, leader_epoch: Epoch) -> Event {
    let replicas = vec![LEADER, FOLLOWERS[0], FOLLOWERS[1]];
    Event::Known(Known {
        leader: Some(leader),
        leader_epoch,
        partition_epoch: leader_epoch.0,
        isr: replicas.clone(),
        replicas,
        min_isr: 2,
    })
}

/// Returns a replica at the start of the leader's epoch.
fn replica(id: NodeId) -> Replica {
    let log = Offsets::until(EPOCH.0 - 1);
    let mut replica = Replica::new(id, log.end);
    apply(&mut replica, &log, elected(LEADER, EPOCH));
    replica
}

fn fetch(from: NodeId, offset: Offset, last_epoch: Epoch) -> Event {
    let (leader_epoch, last_epoch) = (Some(EPOCH), Some(last_epoch));
    Event::Fetch(Fetch { from, broker_epoch: 100, leader_epoch, offset, last_epoch })
}

/// Takes a write with `acks=all` from its admission to its acknowledgement. Returns the number of
/// acknowledged writes.
fn write(leader: &mut Replica, log: &mut Offsets, pending: &mut PendingWrites<()>) -> usize {
    leader.admit(Acks::All, None).unwrap();
    log.end = log.end.plus(10);
    let log = &*log;
    apply(leader, log, Event::Grown);
    if leader.delay(Acks::All, log.end, log).commit {
        pending.add(log.end, ());
    }
    let mut acknowledged = 0;
    for follower in FOLLOWERS {
        for effect in apply(leader, log, fetch(follower, log.end, EPOCH)) {
            pending.apply(leader, effect, |(), result| acknowledged += usize::from(result.is_ok()));
        }
    }
    acknowledged
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "partition");
    let mut log = Offsets::until(EPOCH.0);
    let step = |replica: &mut Replica, event: Event| apply(replica, &log, event);

    let mut leader = replica(LEADER);
    step(&mut leader, fetch(FOLLOWERS[0], log.end, EPOCH));
    let diverged = fetch(FOLLOWERS[1], log.end, Epoch(EPOCH.0 - 1));
    rows.step("Fetch requested: diverging", step, &leader, diverged, |effects| {
        matches!(effects[..], [Effect::Answer(Answer::Diverging(_))])
    });
    let last = fetch(FOLLOWERS[1], log.end, EPOCH);
    let mut leader = rows.step("Fetch requested: commit", step, &leader, last, |effects| {
        matches!(effects[..], [Effect::Answer(Answer::Records), Effect::HighWatermark(_)])
    });
    let step_and_request = |replica: &mut Replica, event: Event| {
        step(replica, event);
        requests(replica, &log)
    };
    let lags = Event::Drop(vec![FOLLOWERS[1]]);
    rows.step(
        "a follower lags: AlterPartition",
        step_and_request,
        &leader,
        lags,
        |request| matches!(request, Some(Request::AlterPartition { isr, .. }) if isr.len() == 2),
    );

    let follower = replica(FOLLOWERS[0]);
    let (offset, end) = (log.end, log.end.plus(10));
    let outcome = Fetched::Records { end, high_watermark: offset, log_start: Offset::ZERO };
    let fetched = Event::Fetched(FetchAnswer { leader_epoch: EPOCH, offset, outcome });
    rows.step("Fetch answered: records", step, &follower, fetched, |effects| {
        matches!(effects[..], [Effect::Append, Effect::HighWatermark(_)])
    });
    let election = elected(FOLLOWERS[0], Epoch(EPOCH.0 + 1));
    rows.step("metadata: elected", step, &follower, election, |effects| {
        matches!(effects[..], [Effect::Leads])
    });

    let mut pending = PendingWrites::default();
    rows.repeat(
        "a write with acks=all, and two fetches",
        || write(&mut leader, &mut log, &mut pending),
        |acknowledged| *acknowledged == 1,
    );
}
