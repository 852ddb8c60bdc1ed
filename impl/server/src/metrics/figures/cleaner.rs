//! Metrics of the compaction of logs.

use super::super::page::Page;
use crate::storage::ReplicaManager;

pub(super) fn write(replicas: &ReplicaManager, page: &mut Page<'_>) {
    let figures = replicas.cleaner.figures();
    page.metric(
        "kafka_log_logcleanermanager_max_dirty_percent",
        "Highest share of a log that waits for compaction, in percent",
    )
    .sample(&[], (figures.max_dirty_ratio * 100.0).round());
    page.metric(
        "kafka_log_logcleanermanager_uncleanable_partitions_count",
        "Partitions that are skipped because their compaction has failed",
    )
    .sample(&[], figures.uncleanable);
    page.metric(
        "kafka_log_logcleanermanager_time_since_last_run_ms",
        "Milliseconds since the cleaner last searched for a log to compact",
    );
    if let Some(searched) = figures.searched {
        page.sample(&[], searched.elapsed().as_millis());
    }
    page.metric("kraftig_log_compactions_total", "Completed compactions")
        .sample(&[], figures.compactions);
}
