//! Gives the higher layers of the server access to the state that the partitions share.

use std::sync::atomic::Ordering;
use std::sync::{Arc, TryLockError};

use kraftig_host::sync::lock;
use kraftig_spec::broker::watch::{Desertion, Watch};
use kraftig_spec::controller::Assignment;
use tokio::sync::futures::Notified;

use super::ReplicaManager;
use crate::storage::partition::Partition;
use crate::storage::shared::{Assignments, Catalogs, Fetching, RemoteReads, Tracer};
use crate::trace::BrokerTrace;

impl ReplicaManager {
    /// Enables traces of all replicas. Must be called before the first [`apply`](Self::apply).
    pub(crate) fn enable_trace(&self, trace: BrokerTrace) {
        for directory in self.directories() {
            directory.checkpoints().enable_trace(trace.clone());
        }
        // Called once, so the tracer is not set yet.
        let _ = self.cluster.tracer.set(Arc::new(Tracer::new(trace)));
    }

    /// Returns the trace of this broker.
    pub(crate) fn trace(&self) -> BrokerTrace {
        self.cluster.tracer.get().map_or_default(|tracer| tracer.trace.clone())
    }

    /// Returns the trace and a new number for a `WriteTxnMarkers` request, if there is a trace.
    pub(crate) fn trace_of_markers(&self) -> Option<(&BrokerTrace, u64)> {
        let tracer = self.cluster.tracer.get()?;
        Some((&tracer.trace, tracer.marker_requests.fetch_add(1, Ordering::Relaxed)))
    }

    /// The same for a Produce request that this broker sends to itself.
    pub(crate) fn trace_of_own_write(&self) -> Option<(&BrokerTrace, u64)> {
        let tracer = self.cluster.tracer.get()?;
        Some((&tracer.trace, tracer.own_writes.fetch_add(1, Ordering::Relaxed)))
    }

    /// Returns the time of a monotonic clock in milliseconds.
    pub(crate) fn clock(&self) -> i64 {
        self.cluster.clock()
    }

    /// Returns the number of ISR shrinks, expansions and failed changes of partitions that this
    /// broker leads.
    pub(crate) fn isr_changes(&self) -> [u64; 3] {
        self.cluster.isr_changes.counts()
    }

    /// Counts an ISR change that the controller has refused or not answered.
    pub(crate) fn isr_change_failed(&self) {
        self.cluster.isr_changes.failed();
    }

    /// Completes when this node becomes the leader of partitions with followers, after the future
    /// was created.
    pub(crate) fn leads_more(&self) -> Notified<'_> {
        self.cluster.leads_more.notified()
    }

    /// Whether followers may not have received the latest elections of this node yet.
    pub(crate) fn has_recent_leaderships(&self) -> bool {
        self.cluster.has_news()
    }

    /// Whether a consumer in `rack` should read from another broker than this one.
    pub(crate) fn redirects(&self, rack: &str) -> bool {
        self.cluster.redirects(rack)
    }

    /// Requests the removal of lagging followers from the ISRs. Blocks.
    pub(crate) fn drop_lagging(&self) {
        let keys = std::mem::take(&mut *lock(&self.cluster.to_check_for_lag));
        // A new replica leads before it can be found.
        let is_making = matches!(self.making.try_lock(), Err(TryLockError::WouldBlock));
        for key in keys {
            match self.hosted(key.0, key.1) {
                Some(partition) => partition.drop_lagging(),
                None if is_making => lock(&self.cluster.to_check_for_lag).push(key),
                None => {}
            }
        }
    }

    pub(crate) fn fetching(&self) -> &Fetching {
        &self.cluster.fetching
    }

    /// Examines the replicated partitions that this node leads, as in [`Partition::check_silence`],
    /// and combines the results.
    pub(crate) fn check_silence(&self, watch: &Watch) -> Desertion {
        let (image, own) = (self.cluster.metadata.load_full(), Some(self.cluster.node_id));
        let led = image.partitions().filter(|(_, _, it)| it.leader == own && it.isr.len() > 1);
        let hosted = led.filter_map(|(topic, index, _)| self.hosted(topic.id, index));
        hosted.map(|it| it.check_silence(watch)).fold(Desertion::default(), Desertion::and)
    }

    /// Waits for partitions whose ISR has to change, and returns them.
    pub(crate) async fn next_to_alter(&self) -> Vec<Arc<Partition>> {
        self.hosted_partitions(self.cluster.to_alter.next().await)
    }

    /// Schedules another request for the ISR of a partition.
    pub(crate) fn alter_again(&self, partition: &Partition) {
        self.cluster.to_alter.add(partition.key());
    }

    /// Waits for partitions with a new leader or leader epoch to follow, and returns them.
    pub(crate) async fn next_to_follow(&self) -> Vec<Arc<Partition>> {
        self.hosted_partitions(self.cluster.to_follow.next().await)
    }

    /// Returns the replicas of tiered topics, in the order of their keys.
    pub(crate) fn tiered(&self) -> Vec<Arc<Partition>> {
        let keys = lock(&self.cluster.tiered).clone();
        self.hosted_partitions(keys)
    }

    pub(crate) fn catalogs(&self) -> &Catalogs {
        &self.cluster.catalogs
    }

    pub(crate) fn remote_reads(&self) -> &RemoteReads {
        &self.cluster.remote_reads
    }

    pub(crate) fn assignments(&self) -> &Assignments {
        &self.cluster.assignments
    }

    /// Waits for pending assignments, and removes and returns up to `max_count`.
    pub(crate) async fn next_assignments(&self, max_count: usize) -> Vec<Assignment> {
        self.assignments().next(max_count, |key| self.hosted(key.0, key.1).is_some()).await
    }
}
