//! Compaction of topics with `cleanup.policy=compact`. Each thread repeatedly compacts the dirtiest
//! log.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use kraftig_host::clock::Instant;
use kraftig_host::hash::{HashMap, HashSet};
use kraftig_host::sync::lock;
use kraftig_host::thread::{self, JoinHandle};
use kraftig_log::{Compaction, CompactionError, LogError, Resources};
use kraftig_spec::types::TopicId;

use super::Partitions;
use crate::config::CleanerConfig;
use crate::storage::directories::{Brake, LogDirectory, concerns_only_files};
use crate::storage::now_ms;
use crate::storage::partition::Partition;

/// The state that the threads share.
#[derive(Debug)]
pub(crate) struct Cleaner {
    config: ArcSwap<CleanerConfig>,
    threads: Mutex<Threads>,
    claims: Mutex<Claims>,
    brake: Brake,
    /// `kraftig.log.writeback.bytes`.
    write_back_bytes: u32,
    /// Not part of `claims`, whose lock is held during disk I/O.
    figures: Mutex<CleanerFigures>,
}

/// The metrics of the cleaner.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CleanerFigures {
    /// The end of the last search for a log to compact.
    pub(crate) searched: Option<Instant>,
    /// The highest dirty ratio in that search.
    pub(crate) max_dirty_ratio: f64,
    /// The number of partitions that it skipped because their compaction has failed.
    pub(crate) uncleanable: usize,
    /// The number of completed compactions.
    pub(crate) compactions: u64,
}

/// The running threads. Their number follows the configuration.
#[derive(Debug, Default)]
struct Threads {
    /// The partitions, while threads should run.
    partitions: Option<Weak<dyn Partitions>>,
    running: i32,
    handles: Vec<JoinHandle>,
}

/// The logs that no thread may select.
#[derive(Debug, Default)]
struct Claims {
    /// The directories of logs that are being compacted. Names are not sufficient, because a
    /// recreated topic uses the same ones.
    busy: HashSet<PathBuf>,
    /// Partitions that cannot be compacted until the given time, or until the next start of the
    /// node.
    uncleanable: HashMap<(TopicId, i32), Option<Instant>>,
}

/// Time for which a log is skipped after a failure that may end: other logs may free disk space,
/// damage may be repaired, and the limit for a record may be raised.
const FAILURE_BACKOFF: Duration = Duration::from_mins(5);

impl Claims {
    /// Handles a failed compaction. An error of the files concerns only this log. A disk error
    /// takes the directory offline, unless disk space is lacking.
    fn give_up(&mut self, partition: &Partition, error: &LogError) {
        let id = (partition.topic_id, partition.index);
        if partition.suspect_after(error) || matches!(error, LogError::Hole { .. }) {
            let Partition { topic, index, .. } = partition;
            tracing::error!("Cannot compact {topic}-{index}. Retrying in 5 minutes: {error}");
            self.uncleanable.insert(id, Some(Instant::now() + FAILURE_BACKOFF));
            return;
        }
        if concerns_only_files(error) {
            tracing::error!(
                "Cannot compact {}-{}. It is not compacted again until the node restarts: {error}",
                partition.topic,
                partition.index
            );
            self.uncleanable.insert(id, None);
            return;
        }
        partition.directory.fail(error);
        if matches!(error, LogError::Disk(disk) if disk.is_out_of_room()) {
            self.uncleanable.insert(id, Some(Instant::now() + FAILURE_BACKOFF));
        }
    }

    fn is_uncleanable(&self, id: (TopicId, i32)) -> bool {
        let until = self.uncleanable.get(&id);
        until.is_some_and(|until| until.is_none_or(|until| Instant::now() < until))
    }
}

impl Cleaner {
    pub(in crate::storage) fn new(config: &CleanerConfig, write_back_bytes: u32) -> Self {
        Self {
            config: ArcSwap::from_pointee(config.clone()),
            threads: Mutex::default(),
            claims: Mutex::default(),
            brake: Brake::new(config.io_max_bytes_per_second),
            write_back_bytes,
            figures: Mutex::default(),
        }
    }

    pub(crate) fn figures(&self) -> CleanerFigures {
        *lock(&self.figures)
    }

    /// Starts the threads, which end at `stop`, or when `partitions` is dropped.
    pub(crate) fn start(self: &Arc<Self>, partitions: Weak<dyn Partitions>) {
        lock(&self.threads).partitions = self.config.load().enable.then_some(partitions);
        self.add_threads();
    }

    /// Applies a changed configuration.
    pub(crate) fn change(self: &Arc<Self>, config: &CleanerConfig) {
        self.config.store(Arc::new(config.clone()));
        self.brake.set_rate(config.io_max_bytes_per_second);
        self.add_threads();
    }

    /// Returns the current `log.cleaner.backoff.ms`.
    pub(in crate::storage) fn backoff_ms(&self) -> i64 {
        self.config.load().backoff_ms
    }

    fn add_threads(self: &Arc<Self>) {
        let mut threads = lock(&self.threads);
        threads.handles.retain(|thread| !thread.is_finished());
        while let Some(partitions) = threads.partitions.clone()
            && threads.running < self.config.load().threads
        {
            let builder = std::thread::Builder::new().name("compaction".to_owned());
            let body = keep_compacting(self.clone(), partitions);
            match thread::spawn(builder, body) {
                Ok(thread) => threads.handles.push(thread),
                Err(error) => {
                    tracing::warn!("Cannot start a compaction thread: {error}");
                    return;
                }
            }
            threads.running += 1;
        }
    }

    /// Returns the number of threads.
    #[cfg(test)]
    pub(crate) fn count(&self) -> i32 {
        lock(&self.threads).running
    }

    /// Whether there are too many threads. If so, the calling thread has to end.
    fn is_surplus(&self) -> bool {
        let mut threads = lock(&self.threads);
        let is_surplus = threads.running > self.config.load().threads;
        threads.running -= i32::from(is_surplus);
        is_surplus
    }

    /// Stops the threads and waits until they have ended.
    pub(in crate::storage) fn stop(&self) {
        self.brake.ends.set();
        let handles = {
            let mut threads = lock(&self.threads);
            threads.partitions = None;
            std::mem::take(&mut threads.handles)
        };
        handles.into_iter().for_each(JoinHandle::join);
    }

    /// Returns the memory limits of each thread.
    fn resources(&self) -> Resources {
        let config = self.config.load();
        let threads = i64::from(config.threads.max(1));
        let each = |bytes: i64| usize::try_from(bytes / threads).unwrap_or_default();
        Resources {
            key_bytes: each(config.dedupe_buffer_size).min(i32::MAX as usize),
            load_factor: config.dedupe_buffer_load_factor,
            // One half for reads, the other one for writes.
            buffer_bytes: each(config.io_buffer_size.into()) / 2,
        }
    }
}

/// The body of a thread.
async fn keep_compacting(cleaner: Arc<Cleaner>, partitions: Weak<dyn Partitions>) {
    while let Some(partitions) = partitions.upgrade() {
        if cleaner.is_surplus() {
            return;
        }
        let pause = if cleaner.compact_dirtiest(&*partitions).await {
            Duration::ZERO
        } else {
            let backoff = cleaner.backoff_ms();
            Duration::from_millis(u64::try_from(backoff).unwrap_or_default().max(1))
        };
        drop(partitions);
        if cleaner.brake.ends.wait(pause).await {
            return;
        }
    }
}

/// A log to compact.
pub(crate) struct Due {
    partition: Arc<Partition>,
    directory: PathBuf,
    /// The log directory that contains `directory`.
    place: Arc<LogDirectory>,
    /// The number of truncations and moves of the log so far.
    truncations: u64,
    ratio: f64,
}

impl Cleaner {
    /// Compacts the log with the highest dirty ratio. Returns `false` if no log is due, or on
    /// failure. Blocks.
    pub(crate) async fn compact_dirtiest(&self, partitions: &dyn Partitions) -> bool {
        let Some(due) = self.take_dirtiest(partitions) else {
            return false;
        };
        let result = match self.begin(&due) {
            Ok(begun) => self.compact(&due, begun).await,
            Err(error) => Err(error),
        };
        self.put_back(&due, result)
    }

    /// Releases the log. Returns `false` if it was not compacted.
    pub(crate) fn put_back(&self, due: &Due, result: Result<(), CompactionError>) -> bool {
        // Waits for a switch that is renaming the files.
        let truncations = due.partition.with_log(|log, _| log.truncations());
        let mut claims = lock(&self.claims);
        claims.busy.remove(&due.directory);
        match result {
            Ok(()) => {
                lock(&self.figures).compactions += 1;
                true
            }
            Err(CompactionError::Ended) => false,
            Err(error @ CompactionError::RecordTooLarge { .. }) => {
                let Partition { topic, index, .. } = &*due.partition;
                tracing::error!(
                    "Cannot compact {topic}-{index}: {error}. Raise this limit of the topic; compaction is retried every 5 minutes."
                );
                claims
                    .uncleanable
                    .insert(due.partition.key(), Some(Instant::now() + FAILURE_BACKOFF));
                false
            }
            // The partition was deleted meanwhile, and its directory renamed.
            Err(CompactionError::Log(_)) if due.partition.offsets().is_none() => false,
            // The log was moved or truncated meanwhile, so its files may be gone.
            Err(CompactionError::Log(error)) if truncations != Some(due.truncations) => {
                if !concerns_only_files(&error) {
                    due.place.fail(&error);
                }
                false
            }
            Err(CompactionError::Log(error)) => {
                claims.give_up(&due.partition, &error);
                false
            }
        }
    }

    /// Returns the number of partitions that are not compacted any more.
    #[cfg(test)]
    pub(crate) fn uncleanable(&self) -> usize {
        lock(&self.claims).uncleanable.len()
    }

    pub(crate) fn take_dirtiest(&self, partitions: &dyn Partitions) -> Option<Due> {
        // A compaction would restart the copy of a replica that moves.
        let moving = partitions.moving();
        let is_moving = |one: &Arc<Partition>| moving.iter().any(|it| Arc::ptr_eq(it, one));
        let mut claims = lock(&self.claims);
        let now = now_ms();
        let mut dirtiest: Option<Due> = None;
        let (mut max_dirty_ratio, mut uncleanable) = (0.0_f64, 0);
        let mut by_directory = HashMap::default();
        for partition in partitions.all() {
            let config = partition.config();
            let id = (partition.topic_id, partition.index);
            if !config.runs_compaction() {
                continue;
            }
            let is_uncleanable = claims.is_uncleanable(id);
            uncleanable += usize::from(is_uncleanable);
            if is_uncleanable || is_moving(&partition) || partition.is_under_repair() {
                continue;
            }
            // After a crash, complete segments may be unflushed, and nothing else flushes them.
            if partition.with_log(|log, _| log.has_unflushed_segments()) == Some(true) {
                // A failure has been logged, and the directory is offline.
                let _ = partition.flush(now);
            }
            let compacted = by_directory
                .entry(partition.directory.path.clone())
                .or_insert_with(|| partition.directory.checkpoints().compacted_offsets());
            let from = compacted.get(&partition.name()).copied();
            let dirty = partition.with_log(|log, high_watermark| {
                let dirty = log.dirty(from, high_watermark, &config.compaction, now);
                let place = Arc::clone(&partition.directory);
                dirty.map(|dirty| (dirty, log.directory().to_owned(), place, log.truncations()))
            });
            if let Some(Ok((dirty, ..))) = &dirty {
                max_dirty_ratio = max_dirty_ratio.max(dirty.ratio());
            }
            match dirty {
                Some(Ok((dirty, directory, place, truncations)))
                    if dirty.is_due(&config.compaction)
                        && !claims.busy.contains(&directory)
                        && dirtiest.as_ref().is_none_or(|other| other.ratio < dirty.ratio()) =>
                {
                    let ratio = dirty.ratio();
                    dirtiest = Some(Due { partition, directory, place, truncations, ratio });
                }
                Some(Err(error)) => claims.give_up(&partition, &error),
                Some(Ok(_)) | None => {}
            }
        }
        claims.busy.extend(dirtiest.as_ref().map(|due| due.directory.clone()));
        let mut figures = lock(&self.figures);
        let searched = Some(Instant::now());
        *figures = CleanerFigures { searched, max_dirty_ratio, uncleanable, ..*figures };
        dirtiest
    }

    /// Starts a compaction. Returns it with the size of the log.
    pub(crate) fn begin(&self, due: &Due) -> Result<(u64, Compaction), CompactionError> {
        let partition = &due.partition;
        // A new segment counts as verified, so its sources and their indexes have to be.
        if partition.verify_from(0).is_err() || partition.is_under_repair() {
            return Err(CompactionError::Ended);
        }
        let (config, now) = (partition.config(), now_ms());
        // Read after the number of truncations, because a truncation lowers it.
        let from = due.place.checkpoints().compacted_offsets().get(&partition.name()).copied();
        let begun = partition.with_log(|log, high_watermark| {
            // After a move, another thread may have claimed the log.
            if log.truncations() != due.truncations || log.directory() != due.directory {
                return Err(CompactionError::Ended);
            }
            let dirty = log.dirty(from, high_watermark, &config.compaction, now)?;
            let resources = self.resources();
            let mut compaction = log.compaction(&dirty, &config.compaction, resources, now)?;
            compaction.limit_records(config.max_record_bytes);
            compaction.write_back_every(self.write_back_bytes);
            Ok((log.size(), dirty.end, compaction))
        });
        let (size, end, mut compaction) = begun.unwrap_or(Err(CompactionError::Ended))?;
        if !partition.store_recovery_point(end) {
            return Err(CompactionError::Ended);
        }
        compaction.limit_purges(partition.purge_limit());
        Ok((size, compaction))
    }

    pub(crate) async fn compact(
        &self,
        due: &Due,
        (size, mut compaction): (u64, Compaction),
    ) -> Result<(), CompactionError> {
        let (partition, since) = (&due.partition, Instant::now());
        let brake = &self.brake;
        let mut pace = |bytes| brake.slow_down(bytes);
        // The log is not locked between the steps, so it may be truncated or deleted meanwhile.
        brake.ends.let_others_run().await;
        while let Some(new) = compaction.next_segment(&mut pace)? {
            brake.ends.let_others_run().await;
            // Without this segment, later ones would lose the tombstones of its records.
            let replaced = partition.replace_segments(new)?.ok_or(CompactionError::Ended)?;
            brake.ends.let_others_run().await;
            let settle = || partition.with_log(|log, _| log.settle()).transpose();
            let finished = replaced.finish_with(&|path| partition.remove_file(path));
            if let Err(error) = finished.and_then(|()| settle()) {
                // The new segment is already visible to readers. If only disk space was lacking,
                // the log completes the replacement later.
                partition.directory.fail(&error);
                return Err(CompactionError::Ended);
            }
        }
        partition.request_listing();
        if !partition.write_compacted_offset(&compaction) {
            // Otherwise the log would be compacted again immediately.
            return Err(CompactionError::Ended);
        }
        let left = partition.size_and_lag().map_or(0, |(size, _)| size);
        tracing::info!(
            "Compacted {}-{} up to offset {} in {:.1} s, from {size} to {left} bytes",
            partition.topic,
            partition.index,
            compaction.end(),
            since.elapsed().as_secs_f64()
        );
        Ok(())
    }
}
