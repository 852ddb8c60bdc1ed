//! Metrics of the records that a leader has and others lack: followers that are behind, and
//! consumers that wait for open transactions.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use kraftig_spec::types::NodeId;

use super::super::page::Page;
use crate::broker::Broker;
use crate::storage::{Figures, Partition, now_ms};

/// Time beyond `transaction.max.timeout.ms` after which a transaction is late, as in KIP-664.
const LATE_AFTER_MS: i64 = 5 * 60 * 1000;

/// The totals of the partitions that a broker leads.
pub(super) struct Backlog {
    /// The number of offsets that each other broker lacks.
    follower_lags: BTreeMap<NodeId, i64>,
    /// The partitions with offsets above the last stable offset, with the number of these.
    unstable: Vec<(Arc<str>, i32, i64)>,
    /// An open transaction is late if its last record is older than this.
    late_before_ms: i64,
    late_partitions: usize,
}

impl Backlog {
    pub(super) fn new(broker: &Broker) -> Self {
        let mut follower_lags = BTreeMap::new();
        for id in broker.metadata.load().brokers.keys().filter(|id| **id != broker.id()) {
            follower_lags.insert(*id, 0);
        }
        let max_timeout_ms = broker.config.transactions.transactions.transaction_max_timeout_ms;
        let late_before_ms = now_ms() - i64::from(max_timeout_ms) - LATE_AFTER_MS;
        Self { follower_lags, unstable: Vec::new(), late_before_ms, late_partitions: 0 }
    }

    pub(super) fn add(&mut self, partition: &Partition, figures: &Figures) {
        for (follower, lag) in &figures.follower_lags {
            *self.follower_lags.entry(*follower).or_default() += lag;
        }
        if figures.unstable_offsets > 0 {
            self.unstable.push((
                partition.topic.clone(),
                partition.index,
                figures.unstable_offsets,
            ));
        }
        // A record without a timestamp has -1.
        let is_late = |written_ms: i64| (0..self.late_before_ms).contains(&written_ms);
        if figures.transaction_written_ms.is_some_and(is_late) {
            self.late_partitions += 1;
        }
    }

    pub(super) async fn write(&self, page: &mut Page<'_>) -> io::Result<()> {
        page.metric(
            "kraftig_replica_lag_offsets",
            "Offsets that another broker lacks in the partitions that this broker leads",
        );
        for (follower, lag) in &self.follower_lags {
            page.sample(&[("replica", &follower.0)], lag);
        }
        page.metric(
            "kafka_server_replicamanager_partitionswithlatetransactionscount",
            "Partitions that this broker leads and that have a hanging transaction",
        )
        .sample(&[], self.late_partitions);
        page.metric(
            "kafka_cluster_partition_laststableoffsetlag",
            "Offsets that open transactions hide from consumers of committed records",
        );
        for (topic, index, offsets) in &self.unstable {
            page.sample(&[("topic", topic), ("partition", index)], offsets);
            page.relieve().await?;
        }
        Ok(())
    }
}
