//! Periodic jobs: retention, flushes, checkpoints, and the removal of deleted files.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_host::task::{spawn, spawn_blocking};

use super::{ReplicaManager, moves};
use crate::config::{Config, Properties};
use crate::storage::directories::Kind;
use crate::storage::now_ms;
use crate::storage::partition::{Partition, write_checkpoints};
use crate::storage::upkeep::{containment, verifier};

/// The intervals of the jobs, by Kafka's configuration keys.
#[derive(Debug)]
pub(super) struct Intervals {
    /// `log.initial.task.delay.ms`.
    initial_delay: Duration,
    /// `log.retention.check.interval.ms`.
    retention: Duration,
    /// `log.flush.scheduler.interval.ms`.
    flush: Duration,
    /// `log.flush.offset.checkpoint.interval.ms`.
    recovery_point: Duration,
    /// `log.flush.start.offset.checkpoint.interval.ms`.
    log_start: Duration,
    /// `replica.high.watermark.checkpoint.interval.ms`.
    high_watermark: Duration,
    /// `producer.id.expiration.ms`.
    producer_expiration_ms: AtomicI64,
}

/// A century, which stands for Kafka's "never". That one is beyond the range of `Instant`.
const NEVER: Duration = Duration::from_hours(100 * 365 * 24);

/// Delay before a failed creation of a partition is retried.
const CREATION_RETRY: Duration = Duration::from_secs(1);

impl Intervals {
    pub(super) fn new(config: &Config) -> Self {
        let ms = |ms: i64| Duration::from_millis(u64::try_from(ms).unwrap_or_default()).min(NEVER);
        Self {
            initial_delay: ms(config.log.initial_task_delay_ms),
            retention: ms(config.log.retention_check_interval_ms),
            flush: ms(config.log.flush_scheduler_interval_ms),
            recovery_point: ms(config.log.flush_offset_checkpoint_interval_ms.into()),
            log_start: ms(config.log.flush_start_offset_checkpoint_interval_ms.into()),
            high_watermark: ms(config.broker.high_watermark_checkpoint_interval_ms),
            producer_expiration_ms: AtomicI64::new(config.broker.producer_id_expiration_ms.into()),
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Job {
    Clean,
    Flush,
    Checkpoint(Kind),
    RemoveDeleted,
    /// Closes idle segments, looks for disk space, and retries the creation of partitions.
    Make,
}

/// A scheduled job and its interval.
struct Due {
    job: Job,
    at: Instant,
    interval: Duration,
}

impl ReplicaManager {
    /// Starts the housekeeping, the moves of replicas and the handling of damage on the current
    /// runtime, and the threads of compaction and scrub. All end with the manager.
    pub fn start_housekeeping(self: &Arc<Self>) {
        let partitions = Arc::downgrade(self);
        self.cleaner.start(partitions.clone());
        self.scrub.start(partitions.clone());
        let intervals = &self.intervals;
        let now = Instant::now();
        let due = |job, first, interval: Duration| Due {
            job,
            at: now + first,
            interval: interval.max(Duration::from_millis(1)),
        };
        let checkpoint = |kind, interval| due(Job::Checkpoint(kind), interval, interval);
        let jobs = vec![
            due(Job::Clean, intervals.initial_delay, intervals.retention),
            due(Job::Flush, intervals.initial_delay.max(intervals.flush), intervals.flush),
            checkpoint(Kind::RecoveryPoint, intervals.recovery_point),
            checkpoint(Kind::LogStart, intervals.log_start),
            checkpoint(Kind::HighWatermark, intervals.high_watermark),
            due(Job::RemoveDeleted, Duration::ZERO, NEVER),
            due(Job::Make, CREATION_RETRY, CREATION_RETRY),
        ];
        spawn(run_housekeeping(Arc::downgrade(self), jobs));
        spawn(moves::keep_moving(Arc::downgrade(self)));
        spawn(verifier::keep_verifying(partitions.clone(), self.cluster.clone()));
        spawn(containment::keep_containing(partitions, self.cluster.clone()));
    }

    /// Applies those changes of the configuration that are possible at runtime.
    pub fn change(self: &Arc<Self>, config: &Config) {
        let expiration = config.broker.producer_id_expiration_ms.into();
        self.intervals.producer_expiration_ms.store(expiration, Ordering::Relaxed);
        self.directories.cordon(config);
        self.cleaner.change(&config.cleaner);
        if self.trace().is_enabled() {
            self.trace_settings();
        }
    }

    /// Traces the values with which the periodic jobs treat each replica.
    fn trace_settings(&self) {
        let expiration = self.intervals.producer_expiration_ms.load(Ordering::Relaxed);
        let used = [
            ("log.cleaner.backoff.ms", self.cleaner.backoff_ms()),
            ("producer.id.expiration.ms", expiration),
        ];
        for partition in self.partitions() {
            partition.trace_broker_settings(&used);
        }
    }

    /// Applies the replication rates from the metadata, for all brokers and for this one.
    pub(crate) fn throttle(&self, of_all: &Properties, own: &Properties) {
        self.cluster.throttles.change(of_all, own);
    }

    /// Applies the retention to all partitions. That may take long, so a shutdown interrupts it.
    pub(crate) fn clean(&self, now: i64) {
        let before = now - self.intervals.producer_expiration_ms.load(Ordering::Relaxed);
        for partition in self.partitions() {
            if self.closed.load(Ordering::Acquire) {
                return;
            }
            partition.clean(now, before);
            self.free_scarce_space();
        }
    }

    /// Completes due removals while a disk needs their space, which cannot wait for the end of a
    /// long job. Blocks.
    fn free_scarce_space(&self) {
        let is_open = || !self.closed.load(Ordering::Acquire);
        while is_open() && self.cluster.removals.has_due() && self.is_space_scarce() {
            self.remove_due();
        }
    }

    /// The log directories share the removals, so a full one must not wait behind the others.
    fn is_space_scarce(&self) -> bool {
        self.directories.iter().any(|it| !it.is_offline() && it.space.is_scarce())
    }

    /// Continues to remove deleted files. Returns the time at which to call it again. Blocks.
    pub(crate) fn remove_due(&self) -> Option<Instant> {
        self.cluster.removals.remove_due(Instant::now(), &|| self.is_space_scarce())
    }

    /// Runs `work` like a periodic job: a shutdown waits for it, and it does not run after one.
    pub(crate) fn while_serving<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        let serving = lock(&self.serving);
        (*serving).then(work)
    }

    /// Writes a checkpoint in each log directory.
    fn checkpoint(&self, kind: Kind) {
        let offsets = |partition: Arc<Partition>| Some((partition.clone(), partition.offsets()?));
        for (index, directory) in self.directories.iter().enumerate() {
            write_checkpoints(directory, &[kind], || {
                let all = self.partitions().into_iter();
                let here = all.filter(|partition| Arc::ptr_eq(&partition.directory, directory));
                let unused = match kind {
                    Kind::RecoveryPoint => self.unused_entries().swap_remove(index),
                    Kind::LogStart | Kind::HighWatermark => Vec::new(),
                };
                (here.filter_map(offsets).collect(), unused)
            });
        }
    }

    /// Runs a job. Returns the time of the next run if that differs from the interval. Blocks.
    fn run(&self, job: Job) -> Option<Instant> {
        let serving = lock(&self.serving);
        if !*serving {
            // The checkpoint files are still correct, and there is no newer state.
            return None;
        }
        let now = now_ms();
        match job {
            Job::Clean => self.clean(now),
            Job::Flush => {
                for partition in self.partitions() {
                    partition.flush_if_due(now);
                }
            }
            Job::Checkpoint(kind) => self.checkpoint(kind),
            Job::RemoveDeleted => return self.remove_due(),
            Job::Make => {
                drop(serving);
                self.cluster.open_segments.close_idle();
                self.directories.refresh_space();
                self.retry_creation();
            }
        }
        None
    }
}

async fn run_housekeeping(manager: Weak<ReplicaManager>, mut jobs: Vec<Due>) {
    loop {
        let running = manager.upgrade().filter(|manager| !manager.closed.load(Ordering::Acquire));
        let Some(more_deleted) = running.map(|manager| manager.cluster.removals.more.clone())
        else {
            return;
        };
        let Some(next) = jobs.iter_mut().min_by_key(|due| due.at) else {
            return;
        };
        tokio::select! {
            () = tokio::time::sleep_until(next.at) => {
                let (job, manager) = (next.job, manager.clone());
                let work = move || manager.upgrade().and_then(|manager| manager.run(job));
                // An error is a panic in the job, which has been logged. The next run may succeed.
                let again = spawn_blocking(work).await.unwrap_or_default();
                next.at = again.unwrap_or_else(|| Instant::now() + next.interval);
            }
            () = more_deleted.notified() => {
                for due in jobs.iter_mut().filter(|due| matches!(due.job, Job::RemoveDeleted)) {
                    due.at = Instant::now();
                }
            }
        }
    }
}
