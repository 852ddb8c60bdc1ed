//! Reports how many bytes of a plan are copied.

use std::collections::BTreeMap;
use std::time::Duration;

use kraftig_tools_common::output::Output;
use kraftig_wire::Str;
use kraftig_wire::messages::describe_log_dirs_request::DescribableLogDirTopic;
use tokio::time::{Instant, timeout};

use super::plan::{Change, Plan};
use super::snapshot::{log_dirs, name, replica_sizes};
use crate::common::words::{bytes, count, list, number};
use crate::kafka::reassign_partitions::cluster::Cluster;

/// The time between two lines, and the maximum wait for the sizes of a broker.
const INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct Progress {
    total_bytes: i64,
    total_partitions: usize,
    finished_bytes: i64,
    finished_partitions: usize,
    next_line_at: Instant,
    /// The bytes and partitions in the previous line.
    reported: Option<(i64, usize)>,
}

impl Progress {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            total_bytes: plan.bytes() + plan.active.iter().map(Change::bytes).sum::<i64>(),
            total_partitions: plan.changes.len() + plan.active.len(),
            finished_bytes: 0,
            finished_partitions: 0,
            next_line_at: Instant::now() + INTERVAL,
            reported: None,
        }
    }

    pub(super) fn finish(&mut self, change: &Change) {
        self.finished_bytes += change.bytes();
        self.finished_partitions += 1;
    }

    /// Prints a line if one is due. If nothing has advanced, it names the moving partitions.
    pub(super) async fn report(&mut self, cluster: &Cluster, moving: &[&Change], out: &Output) {
        if Instant::now() < self.next_line_at {
            return;
        }
        let copied = self.finished_bytes + copied_bytes(cluster, moving).await;
        let state = Some((copied, self.finished_partitions));
        if state == self.reported && !moving.is_empty() {
            let names = list(moving.iter().map(|change| name(&change.key)));
            out.warn(format!("{} Waiting for {names}.", self.line(copied)));
        } else {
            out.warn(self.line(copied));
        }
        (self.reported, self.next_line_at) = (state, Instant::now() + INTERVAL);
    }

    pub(super) fn report_end(&self, out: &Output) {
        if self.total_partitions > 0 {
            out.warn(self.line(self.finished_bytes));
        }
    }

    fn line(&self, copied: i64) -> String {
        format!(
            "Copied {} of {}, and finished {} of {}.",
            bytes(copied),
            bytes(self.total_bytes),
            number(self.finished_partitions),
            count(self.total_partitions, "partition")
        )
    }
}

/// Returns the size of the new replicas, each up to its size in the plan. A broker that does not
/// respond counts as 0.
async fn copied_bytes(cluster: &Cluster, moving: &[&Change]) -> i64 {
    let mut receivers: BTreeMap<i32, BTreeMap<Str, Vec<i32>>> = BTreeMap::new();
    for Change { key: (topic, index), added, .. } in moving.iter().copied() {
        for &broker in added {
            receivers.entry(broker).or_default().entry(topic.clone()).or_default().push(*index);
        }
    }
    let mut copied = 0;
    for (broker, topics) in receivers {
        let topic = |(topic, partitions)| DescribableLogDirTopic { topic, partitions };
        let query = log_dirs(cluster, broker, Some(topics.into_iter().map(topic).collect()));
        let Ok(Ok(directories)) = timeout(INTERVAL, query).await else { continue };
        for (key, size) in replica_sizes(&directories) {
            let change = moving.iter().find(|change| change.key == key);
            copied += change.map_or(0, |change| size.min(change.replica_bytes));
        }
    }
    copied
}
