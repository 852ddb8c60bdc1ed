//! Runs the downloads and searches that readers have queued in [`RemoteReads`].
//!
//! A job starts when it has a slot, when the fetch quota permits, and when the cache has memory for
//! a window. The memory is released when the window is evicted and no response refers to it.

mod download;
mod indexes;
mod quota;
mod reader;
mod scan;
mod search;

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use kraftig_host::task::spawn_in;
use kraftig_spec::types::Offset;
use kraftig_tiering::StoreError;
use kraftig_wire::ErrorCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::Tiering;
use crate::storage::{RemoteJob, RemoteReads};
use crate::warnings::warn_occasionally;
use indexes::IndexCache;
use quota::Quota;

/// Maximum number of jobs that run at the same time.
const MAX_JOBS: usize = 4;
/// Size of the read for a window in bytes, unless a single batch is larger.
const WINDOW_BYTES: usize = 4 << 20;
/// Memory in bytes that a job starts with: a window, and the positions of small batches.
const JOB_BYTES: usize = WINDOW_BYTES + WINDOW_BYTES / 4;
/// Interval at which unused windows and indexes are removed.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(5);

/// The state that all jobs share.
struct Downloader {
    tiering: Arc<Tiering>,
    /// A permit for each byte of the cache.
    memory: Arc<Semaphore>,
    /// `kraftig.remote.storage.cache.bytes`.
    cache_bytes: usize,
    /// Maximum size of a batch in bytes. No checksum covers the field with the size.
    max_batch_bytes: usize,
    indexes: IndexCache,
    quota: Quota,
}

/// Why a job has failed.
#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the remote segment at offset {0} is damaged: {1}")]
    Damaged(Offset, String),
    #[error("no remote segment has the offset {0}")]
    Gap(Offset),
    /// An error that the store has no part in.
    #[error("{0}")]
    Refused(ErrorCode),
}

/// Runs until it is dropped, which ends all jobs.
pub(crate) async fn run(tiering: Arc<Tiering>) {
    let config = &tiering.broker.config;
    let Some(tiered) = &config.tiering else { return };
    let cache_bytes = tiered.cache_bytes.min(Semaphore::MAX_PERMITS);
    let downloader = Arc::new(Downloader {
        tiering: tiering.clone(),
        memory: Arc::new(Semaphore::new(cache_bytes)),
        cache_bytes,
        max_batch_bytes: cache_bytes.max(config.sockets.request_max_bytes as usize),
        indexes: IndexCache::default(),
        quota: Quota::new(),
    });
    downloader.reads().open(tiered.reader_max_pending);
    tokio::select! {
        biased;
        () = downloader.expire() => {}
        () = downloader.clone().dispatch() => {}
    }
}

impl Downloader {
    fn reads(&self) -> &RemoteReads {
        self.tiering.broker.replicas.remote_reads()
    }

    async fn expire(&self) {
        loop {
            sleep(EXPIRY_INTERVAL).await;
            self.reads().expire();
            self.indexes.expire();
        }
    }

    async fn dispatch(self: Arc<Self>) {
        let mut jobs = JoinSet::new();
        loop {
            if jobs.len() == MAX_JOBS {
                jobs.join_next().await;
            }
            self.reads().wait_for_job().await;
            self.wait_for_quota().await;
            let memory = self.reserve(JOB_BYTES, false).await;
            // The job is chosen last, because a more urgent one may have been queued meanwhile.
            let Some(job) = self.reads().begin() else { continue };
            let downloader = self.clone();
            spawn_in(&mut jobs, async move {
                match job {
                    RemoteJob::Download(download) => downloader.download(download, memory).await,
                    RemoteJob::Search(search) => downloader.search(search, memory).await,
                }
            });
        }
    }

    /// Waits until `remote.log.manager.fetch.max.bytes.per.second` permits another read.
    async fn wait_for_quota(&self) {
        while let Some(delay) = self.quota.delay(self.bytes_per_second()) {
            sleep(delay).await;
        }
    }

    fn bytes_per_second(&self) -> u64 {
        let config = self.tiering.broker.dynamic.current();
        config.tiering.as_ref().map_or(u64::MAX, |it| it.fetch_bytes_per_second)
    }

    /// Waits for memory of the cache, at most for all of it. The caller must hold none.
    async fn reserve(&self, bytes: usize, is_needed: bool) -> OwnedSemaphorePermit {
        let permits = u32::try_from(bytes.min(self.cache_bytes)).unwrap_or(u32::MAX);
        let mut acquire = pin!(self.memory.clone().acquire_many_owned(permits));
        loop {
            tokio::select! {
                biased;
                memory = &mut acquire => return memory.expect("the semaphore is never closed"),
                () = self.reads().make_space(is_needed) => {}
            }
        }
    }

    /// Reports the failure of a job, and returns the error for its clients.
    fn failed(&self, topic: &str, partition: i32, problem: &Problem) -> ErrorCode {
        if let Problem::Refused(error) = problem {
            return *error;
        }
        self.tiering.counters.failed_fetches.fetch_add(1, Ordering::Relaxed);
        warn_occasionally!(
            "Cannot read {topic}-{partition} from the remote storage: {problem}. Clients retry"
        );
        ErrorCode::KAFKA_STORAGE_ERROR
    }
}
