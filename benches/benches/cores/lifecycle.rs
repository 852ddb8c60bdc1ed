//! The lifecycle of a broker: the steps of its process, and those of the controller.

use criterion::Criterion;
use kraftig_spec::broker::{
    Directory, Effect, Event, HeartbeatResult, Metadata, Registered, RegistrationResult, State,
    Timer, step,
};
use kraftig_spec::controller::{self, Heartbeat, HeartbeatReply, Record, Response};
use kraftig_spec::types::{DirectoryId, NodeId, Offset, Uuid};

use crate::cluster::{Cluster, Decided};
use crate::rows::Rows;

const ID: NodeId = NodeId(1);
const EPOCH: i64 = 5000;
const UNFENCED: HeartbeatReply =
    HeartbeatReply { is_caught_up: true, is_fenced: false, should_shut_down: false };

fn metadata(end: i64, is_fenced: bool) -> Event {
    let registered = Some(Registered { epoch: EPOCH, is_fenced, needs_directories: false });
    Event::Metadata(Metadata { end: Offset(end), registered, is_waited_for: false })
}

pub(crate) fn broker(c: &mut Criterion) {
    let mut rows = Rows::new(c, "lifecycle of a broker");
    let accepted = Event::Heartbeat(HeartbeatResult::Accepted(UNFENCED));
    let directory = Directory { id: DirectoryId(Uuid([1; 16])), clean_shutdown: Some(100) };
    let mut state = State::new(ID, true);
    for event in [
        Event::Start,
        Event::CleanShutdownTaken { directories: vec![directory], has_lost_replicas: false },
        Event::Join,
        Event::LogsRecovered,
        Event::Registration(RegistrationResult::Registered(EPOCH)),
        metadata(EPOCH + 1, true),
        accepted.clone(),
    ] {
        step(&mut state, event);
    }

    let unfenced = metadata(EPOCH + 2, false);
    let state = rows.step("metadata: begin to serve", step, &state, unfenced, |effects| {
        effects.contains(&Effect::Serve)
    });
    let state = rows.step("heartbeat accepted", step, &state, accepted, |effects| {
        effects.contains(&Effect::SetTimer(Timer::HeartbeatInterval))
    });
    let timeout = Event::Timeout(Timer::HeartbeatInterval);
    rows.step("timeout: send a heartbeat", step, &state, timeout, |effects| {
        matches!(effects[..], [Effect::SendHeartbeat(_)])
    });
    rows.step("stop: request a controlled shutdown", step, &state, Event::Stop, |effects| {
        matches!(effects.last(), Some(Effect::SendHeartbeat(request)) if request.want_shut_down)
    });
}

/// Whether a decision has this response, and elects another broker for some partition.
fn moves_leaders(decided: &Decided, response: &Response) -> bool {
    let elects = |it: &Record| matches!(it, Record::PartitionChange(change) if change.leader > ID);
    matches!(decided, Ok(it) if it.response == *response && it.records.iter().any(elects))
}

pub(crate) fn controller(c: &mut Criterion) {
    let mut rows = Rows::new(c, "lifecycle on the controller");
    let mut cluster = Cluster::new();
    let decide = Cluster::decide;

    let heartbeat = controller::Event::Heartbeat(cluster.heartbeat(ID));
    rows.step("heartbeat: extend the session", decide, &cluster, &heartbeat, |decided| {
        matches!(decided, Ok(it)
            if it.response == Response::Heartbeat(UNFENCED) && it.records.is_empty())
    });
    let stop = Heartbeat { want_shut_down: true, ..cluster.heartbeat(ID) };
    let stop = controller::Event::Heartbeat(stop);
    rows.step("heartbeat: controlled shutdown", decide, &cluster, &stop, |decided| {
        moves_leaders(decided, &Response::Heartbeat(UNFENCED))
    });

    cluster.end_session(ID);
    let expiry = controller::Event::ExpireSession;
    rows.step("session expired: fence", decide, &cluster, &expiry, |decided| {
        moves_leaders(decided, &Response::ExpireSession(Some(ID)))
    });
    cluster.apply(&expiry);

    let registration = cluster.registration(ID);
    rows.step("registration after a crash", decide, &cluster, &registration, |decided| {
        matches!(decided, Ok(it) if matches!(it.records.last(), Some(Record::RegisterBroker(_))))
    });
    cluster.apply(&registration);

    let heartbeat = controller::Event::Heartbeat(cluster.heartbeat(ID));
    rows.step("heartbeat: unfence", decide, &cluster, &heartbeat, |decided| {
        matches!(decided, Ok(it)
            if it.response == Response::Heartbeat(UNFENCED) && !it.records.is_empty())
    });
}
