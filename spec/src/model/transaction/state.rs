//! The state of the transaction model: the coordinator, producers and partitions, and the messages
//! between them.

use super::client::{Client, Request};
use super::invariants::Violations;
use super::partition::Log;
use crate::transaction::{Producer, Transaction};

pub(super) const PRODUCERS: usize = 2;
pub(super) const PARTITIONS: usize = 2;
/// The number of producer ids, which are 1 and 2.
pub(super) const IDS: usize = 2;
/// Maximum number of transactions that any part of the state refers to.
pub(super) const ATTEMPTS: usize = 8;

/// The state of a transaction from its producer's point of view, and its outcome in the partitions,
/// which are a bit each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Attempt {
    /// Whether its producer has requested to commit it.
    pub(super) is_wanted: bool,
    /// Whether the producer has received a response that it is committed.
    pub(super) is_acknowledged: bool,
    /// The partitions with a commit marker.
    pub(super) committed: u8,
    /// The partitions with an abort marker.
    pub(super) aborted: u8,
}

impl Attempt {
    pub(super) fn is_committed_and_aborted(self) -> bool {
        self.aborted != 0 && (self.committed != 0 || self.is_acknowledged)
    }
}

/// The markers that the coordinator sends until all partitions have acknowledged them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct PendingMarkers {
    pub(super) producer: Producer,
    pub(super) commits: bool,
    pub(super) version: u8,
    /// The coordinator epoch in the markers.
    pub(super) coordinator: u8,
    pub(super) partitions: u8,
}

/// A state of the model.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    /// The coordinator's state of the transaction. Each change is a record, so that the next
    /// coordinator has the same state.
    pub(super) transaction: Transaction,
    /// The coordinator's epoch. Only the order of epochs matters: see [`Self::renumber`].
    pub(super) coordinator: u8,
    pub(super) pending_markers: Option<PendingMarkers>,
    /// With the older protocol: the partitions whose marker is in flight, a bit for each. The
    /// coordinator sends the next marker after the response.
    pub(super) unanswered: u8,
    pub(super) has_timer: bool,
    pub(super) clients: [Client; PRODUCERS],
    /// The producer state of each partition, by producer id.
    pub(super) logs: [[Log; IDS]; PARTITIONS],
    pub(super) attempts: [Attempt; ATTEMPTS],
    pub(super) late: Vec<Request>,
    /// For liveness: the remaining number of faults.
    pub(super) faults: u8,
    /// For liveness: the number of producers and transactions that may still begin.
    pub(super) begins: u8,
    pub(super) violations: Violations,
}

impl State {
    /// The producer state of a partition for a producer id. There are no other ids: steps that
    /// would create one are omitted.
    pub(super) fn log(&self, partition: u8, id: i64) -> &Log {
        &self.logs[usize::from(partition)][usize::try_from(id - 1).unwrap_or(0) % IDS]
    }

    pub(super) fn log_mut(&mut self, partition: u8, id: i64) -> &mut Log {
        &mut self.logs[usize::from(partition)][usize::try_from(id - 1).unwrap_or(0) % IDS]
    }

    /// The producer ids with records of an open transaction in a partition, and their states.
    pub(super) fn open_logs(&self, partition: u8) -> impl Iterator<Item = (i64, &Log)> {
        (1..).zip(&self.logs[usize::from(partition)]).filter(|(_, log)| log.open != 0)
    }

    pub(super) fn producers_share_epoch(&self) -> bool {
        let [one, other] = self.clients.map(|client| client.producer);
        one.is_some() && one == other
    }

    /// The transactions that producers, delayed requests or logs refer to, a bit for each.
    pub(super) fn referenced_attempts(&self) -> u8 {
        let clients = self.clients.iter().filter_map(|client| client.attempt);
        let late = self.late.iter().filter_map(|request| match request {
            Request::Write(write) => Some(write.attempt),
            Request::End(_, attempt, _) => Some(*attempt),
            _ => None,
        });
        let open = self.logs.iter().flatten().fold(0, |open, log| open | log.open);
        clients.chain(late).fold(open, |all, attempt| all | 1 << attempt)
    }

    /// Numbers coordinator epochs by rank. The core only compares them, and any number of
    /// coordinators may fail.
    pub(super) fn renumber(&mut self) {
        let marks = self.late.iter_mut().filter_map(|request| match request {
            Request::Mark(mark) => Some(&mut mark.coordinator),
            _ => None,
        });
        let logs = self.logs.iter_mut().flatten().filter_map(|log| log.coordinator.as_mut());
        let pending_markers =
            self.pending_markers.iter_mut().map(|pending_markers| &mut pending_markers.coordinator);
        let mut epochs: Vec<&mut u8> =
            marks.chain(logs).chain(pending_markers).chain([&mut self.coordinator]).collect();
        let used = epochs.iter().fold(0_u32, |used, epoch| used | 1 << **epoch);
        for epoch in &mut epochs {
            **epoch = (used & ((1 << **epoch) - 1)).count_ones() as u8;
        }
    }

    /// Renumbers transactions: `names` contains the new number of each.
    pub(super) fn rename(&mut self, names: [u8; ATTEMPTS]) {
        let name = |attempt: &mut u8| *attempt = names[usize::from(*attempt)];
        let mut attempts = [Attempt::default(); ATTEMPTS];
        for (attempt, new) in self.attempts.iter().zip(names) {
            if let Some(place) = attempts.get_mut(usize::from(new)) {
                *place = *attempt;
            }
        }
        self.attempts = attempts;
        self.clients.iter_mut().filter_map(|client| client.attempt.as_mut()).for_each(name);
        for request in &mut self.late {
            match request {
                Request::Write(write) => name(&mut write.attempt),
                Request::End(_, attempt, _) => name(attempt),
                _ => {}
            }
        }
        for log in self.logs.iter_mut().flatten() {
            let open = (0..ATTEMPTS).filter(|at| log.open >> at & 1 == 1);
            log.open = open.fold(0, |open, at| open | 1 << names[at]);
        }
    }
}
