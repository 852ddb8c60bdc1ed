//! The trace of a node's partitions, and the numbers in it.

use std::sync::atomic::{AtomicU64, Ordering};

use kraftig_spec::partition::trace::TraceRecord;
use kraftig_spec::trace::Line;

use crate::trace::BrokerTrace;

/// The number of the first Produce request that a broker sends to itself. The requests of its
/// listeners count from 0, and never reach it.
const FIRST_OWN_WRITE: u64 = 1 << 52;

/// The trace of a node's partitions.
#[derive(Debug)]
pub(in crate::storage) struct Tracer {
    pub(in crate::storage) trace: BrokerTrace,
    replicas: AtomicU64,
    pub(in crate::storage) marker_requests: AtomicU64,
    pub(in crate::storage) own_writes: AtomicU64,
}

impl Tracer {
    pub(in crate::storage) fn new(trace: BrokerTrace) -> Self {
        let own_writes = AtomicU64::new(FIRST_OWN_WRITE);
        Self { trace, replicas: AtomicU64::new(0), marker_requests: AtomicU64::new(0), own_writes }
    }

    pub(in crate::storage) fn write(&self, records: impl IntoIterator<Item = TraceRecord>) {
        self.trace.write_all(|| records.into_iter().map(Line::Partition));
    }

    pub(in crate::storage) fn next_replica(&self) -> u64 {
        self.replicas.fetch_add(1, Ordering::Relaxed)
    }
}
