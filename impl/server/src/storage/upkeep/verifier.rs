//! Verifies segments and writes manifests in the background, so that no request waits for that on
//! a thread.

use std::sync::{Arc, Weak};
use std::time::Duration;

use kraftig_host::task::{spawn, spawn_blocking};
use tokio::time::sleep;

use super::Partitions;
use crate::storage::partition::Partition;
use crate::storage::shared::{Cluster, Job};

/// Minimum interval between two runs of a job that has failed or that follows a failed read.
/// Readers can repeat their causes at any rate.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

/// Starts the jobs until the verifier is closed.
pub(in crate::storage) async fn keep_verifying(
    partitions: Weak<dyn Partitions>,
    cluster: Arc<Cluster>,
) {
    while let Some(queued) = cluster.verifier.next().await
        && let Some(partitions) = partitions.upgrade()
    {
        for (key, job) in queued {
            if let Some(partition) = partitions.get(key) {
                spawn(run(partition, job));
            } else {
                cluster.verifier.finish(key, job);
            }
        }
    }
}

async fn run(partition: Arc<Partition>, job: Job) {
    let directory = Arc::clone(&partition.directory);
    // The semaphore is never closed.
    let permit = directory.verifications.acquire().await;
    if job == Job::List {
        // It does not cover the segments that are flushed from now on.
        partition.end_job(job);
    }
    let used = partition.clone();
    let result = spawn_blocking(move || used.run_job(job)).await;
    drop(permit);
    if job != Job::List {
        if matches!(job, Job::Suspect { .. }) || !matches!(result, Ok(Ok(()))) {
            sleep(REPEAT_INTERVAL).await;
        }
        partition.end_job(job);
    }
}
