//! Verifies segments and writes manifests in the background, so that no request waits for that on
//! a thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use kraftig_host::sync::lock;
use kraftig_host::task::{spawn, spawn_blocking};
use kraftig_wire::ErrorCode;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::cluster::Cluster;
use super::cluster::Key;
use crate::storage::ReplicaManager;
use crate::storage::partition::Partition;

/// Minimum interval between two runs of a job that has failed or that follows a failed read.
/// Readers can repeat their causes at any rate.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

/// Work on the log of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::storage) enum Job {
    /// Verifies the segments that a read at this offset needs.
    Verify { offset: i64, lists_aborted: bool },
    /// Verifies the segment with this offset again.
    Suspect { offset: i64 },
    /// Adds the flushed and verified segments to the manifest.
    List,
}

/// The jobs of a node.
#[derive(Debug, Default)]
pub(in crate::storage) struct Verifier {
    jobs: Mutex<Jobs>,
    /// Notified when a job is queued, and when the manager closes.
    more: Notify,
    /// A lock for each segment that is being verified for a reader.
    segments: Mutex<BTreeMap<Segment, Arc<Mutex<()>>>>,
    is_closed: AtomicBool,
}

/// A partition, and the base offset of one of its segments.
type Segment = (Key, i64);

#[derive(Debug, Default)]
struct Jobs {
    queued: Vec<(Key, Job)>,
    /// The jobs that make an equal request unnecessary.
    pending: BTreeSet<(Key, Job)>,
}

impl Verifier {
    pub(in crate::storage) fn request(&self, key: Key, job: Job) {
        let mut jobs = lock(&self.jobs);
        if jobs.pending.insert((key, job)) {
            jobs.queued.push((key, job));
            self.more.notify_one();
        }
    }

    /// Lets the next request for this job run it again.
    pub(in crate::storage) fn finish(&self, key: Key, job: Job) {
        lock(&self.jobs).pending.remove(&(key, job));
    }

    /// Runs `work` after the other calls for this segment have returned. Blocks.
    pub(in crate::storage) fn exclusively(
        &self,
        key: Key,
        base: i64,
        work: &mut dyn FnMut() -> Result<(), ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let segment = lock(&self.segments).entry((key, base)).or_default().clone();
        let _exclusive = lock(&segment);
        let result = work();
        lock(&self.segments).remove(&(key, base));
        result
    }

    /// Ends the verifications and the task.
    pub(in crate::storage) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.more.notify_one();
    }

    pub(in crate::storage) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }
}

/// Starts the jobs until the manager is closed.
pub(in crate::storage) async fn keep_verifying(
    manager: Weak<ReplicaManager>,
    cluster: Arc<Cluster>,
) {
    let verifier = &cluster.verifier;
    loop {
        verifier.more.notified().await;
        let Some(manager) = manager.upgrade().filter(|_| !verifier.is_closed()) else { return };
        let queued = std::mem::take(&mut lock(&verifier.jobs).queued);
        for (key, job) in queued {
            if let Some(partition) = manager.hosted(key.0, key.1) {
                spawn(run(partition, job));
            } else {
                verifier.finish(key, job);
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
