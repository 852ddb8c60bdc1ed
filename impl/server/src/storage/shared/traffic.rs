//! Metrics of the client traffic and the ISR changes of partitions.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock};

use kraftig_host::sync::lock;
use kraftig_spec::partition::Known;
use kraftig_spec::repair::Rereads;
use kraftig_spec::types::{NodeId, Offset};
use kraftig_wire::ErrorCode;

/// The counters of each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Count {
    MessagesIn,
    BytesIn,
    BytesOut,
    ProduceRequests,
    FetchRequests,
    FailedProduceRequests,
    FailedFetchRequests,
}

/// The number of [counts](Count).
pub(crate) const COUNTS: usize = 7;

/// Errors that clients cause or resolve by themselves. Kafka does not count them as failures of the
/// broker.
const EXPECTED: [ErrorCode; 5] = [
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::UNKNOWN_TOPIC_ID,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::FENCED_LEADER_EPOCH,
];
const EXPECTED_PRODUCE: [ErrorCode; 3] =
    [ErrorCode::MESSAGE_TOO_LARGE, ErrorCode::RECORD_LIST_TOO_LARGE, ErrorCode::CORRUPT_MESSAGE];
const EXPECTED_FETCH: [ErrorCode; 3] = [
    ErrorCode::UNKNOWN_LEADER_EPOCH,
    ErrorCode::REPLICA_NOT_AVAILABLE,
    ErrorCode::OFFSET_OUT_OF_RANGE,
];

/// The counters since the start of the node.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    /// [`Count::FetchRequests`], the only counter that changes in a partition without records.
    fetch_requests: AtomicU64,
    /// The other counters, allocated on first use.
    others: OnceLock<Box<Others>>,
}

#[derive(Debug, Default)]
struct Others {
    counters: [AtomicU64; COUNTS],
    rereads: Mutex<Rereads>,
}

impl Traffic {
    fn add(&self, count: Count, by: u64) {
        self.counter(count as usize).fetch_add(by, Ordering::Relaxed);
    }

    fn counter(&self, index: usize) -> &AtomicU64 {
        if index == Count::FetchRequests as usize {
            return &self.fetch_requests;
        }
        &self.others.get_or_init(Box::default).counters[index]
    }

    /// Counts appended records.
    pub(in crate::storage) fn wrote(&self, messages: i64, bytes: usize) {
        self.add(Count::MessagesIn, messages.unsigned_abs());
        self.add(Count::BytesIn, bytes as u64);
    }

    /// Counts records that a client reads.
    pub(crate) fn read(&self, bytes: usize) {
        self.add(Count::BytesOut, bytes as u64);
    }

    /// See [`Rereads::sent`].
    pub(in crate::storage) fn is_read_again(&self, offset: i64, now_ms: i64) -> bool {
        lock(&self.others.get_or_init(Box::default).rereads).sent(Offset(offset), now_ms)
    }

    /// Counts a Produce request for the partition.
    pub(crate) fn produced(&self, error: Option<ErrorCode>) {
        self.add(Count::ProduceRequests, 1);
        let is_failure = |error| !EXPECTED.contains(&error) && !EXPECTED_PRODUCE.contains(&error);
        if error.is_some_and(is_failure) {
            self.add(Count::FailedProduceRequests, 1);
        }
    }

    /// Counts a Fetch request for the partition.
    pub(crate) fn fetched(&self, error: Option<ErrorCode>) {
        self.add(Count::FetchRequests, 1);
        let is_failure = |error| !EXPECTED.contains(&error) && !EXPECTED_FETCH.contains(&error);
        if error.is_some_and(is_failure) {
            self.add(Count::FailedFetchRequests, 1);
        }
    }

    /// Counts Fetch requests of a session that have skipped the idle partition.
    pub(crate) fn skipped(&self, requests: u64) {
        self.add(Count::FetchRequests, requests);
    }

    /// Adds the counters of another partition.
    pub(in crate::storage) fn add_all(&self, other: &Self) {
        for (index, by) in other.counts().into_iter().enumerate() {
            self.counter(index).fetch_add(by, Ordering::Relaxed);
        }
    }

    /// Returns the value of each [`Count`], in their order.
    pub(crate) fn counts(&self) -> [u64; COUNTS] {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let others = self.others.get();
        let mut counts = others.map_or([0; COUNTS], |all| all.counters.each_ref().map(load));
        counts[Count::FetchRequests as usize] = load(&self.fetch_requests);
        counts
    }
}

/// Changes of the ISRs of partitions that this broker leads.
#[derive(Debug, Default)]
pub(crate) struct IsrChanges {
    shrinks: AtomicU64,
    expansions: AtomicU64,
    failures: AtomicU64,
}

impl IsrChanges {
    /// Compares the ISR before a step of a leader with the one after it. Replicas that a
    /// reassignment removes do not count.
    pub(in crate::storage) fn count(&self, before: &[NodeId], now: &Known) {
        let has_left = |id: &NodeId| !now.isr.contains(id) && now.replicas.contains(id);
        if before.iter().any(has_left) {
            self.shrinks.fetch_add(1, Ordering::Relaxed);
        }
        // A new replica has no ISR.
        if !before.is_empty() && now.isr.iter().any(|id| !before.contains(id)) {
            self.expansions.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts an ISR change that the controller has refused or not answered.
    pub(in crate::storage) fn failed(&self) {
        self.failures.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of shrinks, expansions and failures.
    pub(crate) fn counts(&self) -> [u64; 3] {
        [&self.shrinks, &self.expansions, &self.failures].map(|one| one.load(Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::types::Epoch;

    use super::*;

    #[test]
    fn only_failures_of_the_broker_count_as_failed() {
        let traffic = Traffic::default();
        for error in [
            None,
            Some(ErrorCode::NOT_LEADER_OR_FOLLOWER),
            Some(ErrorCode::CORRUPT_MESSAGE),
            Some(ErrorCode::NOT_ENOUGH_REPLICAS),
        ] {
            traffic.produced(error);
            traffic.fetched(error);
        }
        assert_eq!(traffic.counts(), [0, 0, 0, 4, 4, 1, 2]);
    }

    #[test]
    fn isr_changes_are_counted_by_kind() {
        let changes = IsrChanges::default();
        let change = |before: &[i32], now: &[i32]| {
            let ids = |ids: &[i32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
            let known = Known {
                leader: Some(NodeId(1)),
                leader_epoch: Epoch(0),
                partition_epoch: 1,
                replicas: ids(&[1, 2, 3]),
                isr: ids(now),
                min_isr: 1,
            };
            changes.count(&ids(before), &known);
            changes.counts()
        };
        assert_eq!(change(&[1, 2, 3], &[1, 2, 3]), [0, 0, 0]);
        assert_eq!(change(&[1, 2, 3], &[1]), [1, 0, 0]);
        assert_eq!(change(&[1], &[1, 2]), [1, 1, 0]);
        assert_eq!(change(&[1, 2], &[1, 3]), [2, 2, 0]);
        assert_eq!(change(&[], &[1, 2, 3]), [2, 2, 0], "a new replica");
        assert_eq!(change(&[1, 2, 4], &[1, 2]), [2, 2, 0], "a reassignment has removed 4");
    }
}
