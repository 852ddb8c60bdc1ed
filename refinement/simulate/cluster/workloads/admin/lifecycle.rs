//! Compares the registrations of brokers with what has happened to their processes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use kraftig_spec::controller::{Broker, Partition};
use kraftig_spec::types::{NodeId, Uuid};

use super::Rule;
use super::canary::CANARY;
use super::history::History;
use crate::cluster::anomaly::Anomaly;
use crate::cluster::workloads::metadata::State;
use crate::cluster::world::{Lifetime, directory_id};

/// A log directory that a broker has shown as offline between two times.
pub struct OfflineDirectory {
    pub(super) node: i32,
    pub(super) index: usize,
    pub(super) began: Duration,
    pub(super) ended: Duration,
}

/// The registration of a process.
pub(super) struct Registration {
    pub(super) lifetime: Lifetime,
    /// The registered process before it, and whether no other one has run in between.
    predecessor: Option<(Lifetime, bool)>,
    /// The indexes of the states that contain it.
    states: Range<usize>,
}

impl Registration {
    /// Returns the index of the first state in which it is unfenced.
    pub(super) fn unfenced_at(&self, states: &[State]) -> Option<usize> {
        self.states.clone().find(|index| self.broker(&states[*index]).is_some_and(|it| !it.fenced))
    }

    fn broker<'a>(&self, state: &'a State) -> Option<&'a Broker> {
        state.broker(self.lifetime.node)
    }

    /// Returns the times of the signal and of the exit, if the controller has allowed the shutdown:
    /// without that, a broker exits only after a heartbeat has timed out.
    fn controlled_shutdown(&self, session: Duration) -> Option<(Duration, Duration)> {
        let (signalled, exited) = (self.lifetime.signalled?, self.lifetime.exited?);
        (self.lifetime.was_ready && exited < signalled + session).then_some((signalled, exited))
    }
}

/// Assigns the registrations in the log to processes. A process that has ended during its start may
/// be registered or not, so a broker is left out if the known `incarnations` do not show that.
pub(super) fn registrations(
    states: &[State],
    lifetimes: &[Lifetime],
    incarnations: &BTreeMap<Uuid, Duration>,
) -> Vec<Registration> {
    let mut found = Vec::new();
    for node in lifetimes.iter().map(|it| it.node).collect::<BTreeSet<_>>() {
        let epoch = |index: usize| states[index].broker(node).map(|broker| broker.epoch);
        let begins: Vec<_> = (1..states.len()).filter(|it| epoch(*it) != epoch(it - 1)).collect();
        let mut processes: Vec<_> =
            lifetimes.iter().filter(|it| it.node == node).zip(0..).collect();
        if processes.len() != begins.len() {
            let registered = begins.iter().filter_map(|index| states[*index].broker(node));
            let starts: Vec<&Duration> =
                registered.filter_map(|it| incarnations.get(&it.incarnation_id)).collect();
            processes.retain(|(it, _)| it.was_ready || starts.contains(&&it.started));
        }
        if processes.len() != begins.len() {
            if !begins.is_empty() {
                excuse(lifetimes, node, "the process of a registration is unknown");
            }
            continue;
        }
        for (index, (lifetime, number)) in processes.iter().enumerate() {
            let before = index.checked_sub(1).map(|before| processes[before]);
            found.push(Registration {
                lifetime: **lifetime,
                predecessor: before.map(|(it, its_number)| (*it, its_number + 1 == *number)),
                states: begins[index]..begins.get(index + 1).copied().unwrap_or(states.len()),
            });
        }
    }
    found
}

/// Counts the shutdowns and the restarts of a broker as excused.
pub(super) fn excuse(lifetimes: &[Lifetime], node: i32, reason: &'static str) {
    let own: Vec<&Lifetime> =
        lifetimes.iter().filter(|it| it.node == node && it.was_ready).collect();
    // The last process still runs.
    for ended in own.iter().rev().skip(1) {
        if ended.exited.is_some() {
            Rule::HandsOverBeforeExit.excused(reason);
            Rule::CleanShutdownCounts.excused(reason);
        } else if ended.signalled.is_none() {
            Rule::CrashedIsNotEligible.excused(reason);
        }
    }
}

pub(super) fn check(
    history: &History,
    states: &[State],
    registrations: &[Registration],
    session: Duration,
) -> Result<(), Anomaly> {
    for registration in registrations {
        check_eligibility(states, registration)?;
        if let Some((signalled, exited)) = registration.controlled_shutdown(session) {
            check_handover(history, states, registration, (signalled, exited))?;
            check_directories(history, states, registration, signalled)?;
        }
    }
    Ok(())
}

fn check_eligibility(states: &[State], registration: &Registration) -> Result<(), Anomaly> {
    let Some((predecessor, is_direct)) = registration.predecessor else { return Ok(()) };
    let (before, after) =
        (&states[registration.states.start - 1], &states[registration.states.start]);
    if !after.image.elr_enabled() {
        return Ok(());
    }
    let node = NodeId(predecessor.node);
    let is_eligible = |it: &Partition| it.isr.contains(&node) || it.elr.contains(&node);
    // If only its metadata log fails, a node ends by itself, and still flushes its partitions.
    let has_crashed = predecessor.signalled.is_none() && !predecessor.has_disk_fault;
    let is_clean = predecessor.exited.is_some()
        && is_direct
        && !predecessor.has_disk_fault
        // A shutdown is not clean while a replica has lost records, and has not resigned.
        && !predecessor.has_damage
        && !registration.lifetime.has_disk_fault;
    let (rule, how) = match (has_crashed, is_clean) {
        (true, _) => (Rule::CrashedIsNotEligible, "has crashed"),
        (false, true) => (Rule::CleanShutdownCounts, "has shut down cleanly"),
        (false, false) => return Ok(()),
    };
    let mut is_case = false;
    for (topic, index, partition) in after.image.partitions() {
        let applies = if has_crashed {
            partition.replicas.contains(&node)
        } else {
            // Other partitions need no ELR if their ISR is large enough.
            *topic.name == *CANARY && before.partition(CANARY, index).is_some_and(is_eligible)
        };
        if applies && is_eligible(partition) == has_crashed {
            let (name, offset) = (&topic.name, after.end - 1);
            return Err(rule.broken(format!(
                "broker {node} {how}, but after its next registration at offset {offset}, \
                 {name}-{index} is {partition:?}"
            )));
        }
        is_case |= applies;
    }
    if is_case {
        rule.checked();
    }
    Ok(())
}

fn check_handover(
    history: &History,
    states: &[State],
    registration: &Registration,
    (signalled, exited): (Duration, Duration),
) -> Result<(), Anomaly> {
    let first = registration.unfenced_at(states).unwrap_or(registration.states.start);
    let committed = history.quorum.committed_before(signalled);
    let mut possible = states[first..registration.states.end]
        .iter()
        .filter(|state| state.end >= committed)
        .take_while(|state| !history.quorum.is_appended_after(state, exited));
    let is_fenced = possible.any(|state| registration.broker(state).is_some_and(|it| it.fenced));
    Rule::HandsOverBeforeExit.require(is_fenced, || {
        let node = registration.lifetime.node;
        format!(
            "broker {node} was signalled at {signalled:.3?}, and exited unfenced at {exited:.3?}"
        )
    })
}

/// The heartbeats of a controlled shutdown contain all directories that have failed before it.
fn check_directories(
    history: &History,
    states: &[State],
    registration: &Registration,
    signalled: Duration,
) -> Result<(), Anomaly> {
    let Lifetime { node, started, has_read_error, .. } = registration.lifetime;
    let last = registration.broker(&states[registration.states.end - 1]);
    // A directory that cannot be described looks offline, too.
    let Some(last) = last.filter(|_| !has_read_error) else { return Ok(()) };
    let mut shown = history.offline_directories.iter().filter(|offline| {
        offline.node == node && started < offline.began && offline.ended < signalled
    });
    if shown.clone().next().is_some() {
        Rule::FailedDirectoryIsReported.checked();
    }
    let unreported = shown.find(|it| last.directories.contains(&directory_id(node, it.index)));
    let Some(OfflineDirectory { index, ended, .. }) = unreported else { return Ok(()) };
    Err(Rule::FailedDirectoryIsReported.broken(format!(
        "broker {node} has shown its log directory {} as offline at {ended:.3?}, but the \
         controller has it online after its shutdown at {signalled:.3?}",
        index + 1
    )))
}
