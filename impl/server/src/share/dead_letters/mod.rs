//! Writes the records that a share group has given up to its dead-letter topic (KIP-1191).
//! [`route`] decides where they go, and [`batch`] builds them.

mod batch;
mod produce;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_host::task::block_in_place;
use kraftig_spec::controller::{Image, topic_config};
use kraftig_spec::share::dead_letters::{self, Destination, Refusal, Route, TOPIC_CONFIGS, route};
use kraftig_spec::share::partition::{Acquired, Cause};
use kraftig_spec::share::state::Key;
use kraftig_spec::types::{Offset, TopicId};
use kraftig_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use kraftig_wire::{ErrorCode, Str};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::broker::Broker;
use crate::storage::{TopicRef, now_ms};
use crate::warnings::Occasionally;
use batch::{Decompressed, Letters};
use produce::Producer;

/// Maximum number of batches that are built or written at the same time.
const MAX_CONCURRENT_BATCHES: usize = 8;
/// Delay before the second attempt to write a batch. It doubles with each attempt.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(125);
/// Time for which a dead letter waits while its topic cannot be written, or for the download of
/// its record from tiered storage.
const RETRY_TIME: Duration = Duration::from_secs(16);

/// The dead letters of all share partitions that this broker leads.
pub(crate) struct DeadLetters {
    broker: Arc<Broker>,
    producer: Producer,
    permits: Semaphore,
    warnings: Occasionally,
    /// The last decompressed batches, each with its partition. Most have several reports.
    decompressed: Mutex<VecDeque<((TopicId, i32), Decompressed)>>,
    written: AtomicU64,
    lost: AtomicU64,
    requests: AtomicU64,
    failed_requests: AtomicU64,
}

/// The counts since the node started.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Figures {
    /// Dead letters that were written.
    pub(crate) written: u64,
    /// Dead letters that were given up.
    pub(crate) lost: u64,
    /// Produce requests.
    pub(crate) requests: u64,
    /// Produce requests that failed.
    pub(crate) failed_requests: u64,
}

/// Records that wait for their dead letters.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Queued {
    pub(crate) records: Acquired,
    cause: Cause,
    since: Instant,
}

impl Queued {
    pub(crate) fn now(records: Acquired, cause: Cause) -> Self {
        Self { records, cause, since: Instant::now() }
    }
}

/// The failures of a share partition's dead letters since the last success.
#[derive(Debug)]
pub(crate) struct Outage {
    began: Instant,
    failure: Failure,
}

/// The records of a partition that are still to be reported.
#[derive(Clone, Copy, Debug)]
struct Report<'a> {
    group: &'a str,
    topic: TopicId,
    partition: i32,
    records: Acquired,
    cause: Cause,
}

/// Why an attempt has written nothing.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("{0}")]
    Refused(Refusal),
    #[error("Cannot create topic {0}: {1}")]
    Creation(Arc<str>, ErrorCode),
    #[error("Cannot write to topic {0}: {1}")]
    Write(Arc<str>, ErrorCode),
    #[error("The records are being downloaded")]
    Download,
}

impl Failure {
    fn is_retriable(&self) -> bool {
        let (Self::Creation(_, error) | Self::Write(_, error)) = *self else { return false };
        matches!(
            error,
            ErrorCode::NOT_LEADER_OR_FOLLOWER
                | ErrorCode::LEADER_NOT_AVAILABLE
                | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                | ErrorCode::UNKNOWN_TOPIC_ID
                | ErrorCode::NOT_ENOUGH_REPLICAS
                | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
                | ErrorCode::KAFKA_STORAGE_ERROR
                | ErrorCode::NETWORK_EXCEPTION
                | ErrorCode::REQUEST_TIMED_OUT
                | ErrorCode::THROTTLING_QUOTA_EXCEEDED
        )
    }
}

impl DeadLetters {
    pub(crate) fn new(broker: Arc<Broker>) -> Self {
        Self {
            broker,
            producer: Producer::default(),
            permits: Semaphore::new(MAX_CONCURRENT_BATCHES),
            warnings: Occasionally::new(),
            decompressed: Mutex::default(),
            written: AtomicU64::default(),
            lost: AtomicU64::default(),
            requests: AtomicU64::default(),
            failed_requests: AtomicU64::default(),
        }
    }

    /// Whether the group has a dead-letter topic.
    pub(crate) fn is_enabled(image: &Image, group: &str) -> bool {
        dead_letters::topic(image, group).is_some()
    }

    pub(crate) fn figures(&self) -> Figures {
        let [written, lost, requests, failed_requests] =
            [&self.written, &self.lost, &self.requests, &self.failed_requests]
                .map(|count| count.load(Ordering::Relaxed));
        Figures { written, lost, requests, failed_requests }
    }

    /// Writes a dead letter for each of the records. Returns when they are committed, or when a
    /// batch cannot be written. The reports of a share partition pass the same `outage`, so those
    /// that are queued behind a failing one wait at the same time.
    pub(crate) async fn report(&self, key: &Key, queued: Queued, outage: &mut Option<Outage>) {
        let (Key { group, topic, partition, .. }, Queued { records, cause, since }) = (key, queued);
        let mut report = Report { group, topic: *topic, partition: *partition, records, cause };
        let (mut delay, mut download_wait) = (FIRST_RETRY_DELAY, Duration::ZERO);
        while report.records.first <= report.records.last {
            if let Some(Outage { began, failure }) = outage {
                let remaining = RETRY_TIME.saturating_sub(since.max(*began).elapsed());
                if remaining.is_zero() {
                    return self.give_up(report, failure);
                }
                sleep(delay.min(remaining)).await;
                delay *= 2;
            }
            match self.attempt(report, download_wait < RETRY_TIME).await {
                Ok(next) => {
                    let count = next.0.abs_diff(report.records.first.0);
                    self.written.fetch_add(count, Ordering::Relaxed);
                    (report.records.first, delay, *outage) = (next, FIRST_RETRY_DELAY, None);
                    download_wait = Duration::ZERO;
                }
                Err(Failure::Download) => {
                    sleep(FIRST_RETRY_DELAY).await;
                    download_wait += FIRST_RETRY_DELAY;
                }
                Err(failure) if failure.is_retriable() => {
                    tracing::debug!("Dead letters of group {group} are delayed: {failure}");
                    let began = outage.as_ref().map_or_else(Instant::now, |outage| outage.began);
                    *outage = Some(Outage { began, failure });
                }
                Err(failure) => {
                    *outage = None;
                    return self.give_up(report, &failure);
                }
            }
        }
    }

    /// Removes the decompressed batch of a partition from the cache.
    pub(crate) fn take_decompressed(&self, partition: (TopicId, i32)) -> Option<Decompressed> {
        let mut cache = lock(&self.decompressed);
        let at = cache.iter().position(|(one, _)| *one == partition)?;
        cache.remove(at).map(|(_, batch)| batch)
    }

    /// Writes one batch, and returns the first offset that it does not report. Unless it
    /// `may_wait`, records that are not downloaded yet get dead letters with only headers.
    async fn attempt(&self, report: Report<'_>, may_wait: bool) -> Result<Offset, Failure> {
        let _permit = self.permits.acquire().await;
        let (config, image) = (self.broker.dynamic.current(), self.broker.metadata.load_full());
        let (prefix, creates) =
            (&config.share.dead_letter_prefix, config.share.creates_dead_letter_topics);
        let to = match route(&image, report.group, report.partition, prefix, creates) {
            Ok(Route::Write(destination)) => destination,
            Ok(Route::Create(name)) => {
                let error = self.create(&name).await;
                return Err(Failure::Creation(name, error));
            }
            Err(refusal) => return Err(Failure::Refused(refusal)),
        };
        let failure = |error| Failure::Write(to.name.clone(), error);
        let leader = to.leader.ok_or_else(|| failure(ErrorCode::LEADER_NOT_AVAILABLE))?;
        let letters = self.letters(&image, report, &to).await;
        if letters.lacks_download && may_wait {
            return Err(Failure::Download);
        }
        let (batch, next) =
            letters.finish().ok_or_else(|| failure(ErrorCode::MESSAGE_TOO_LARGE))?;
        self.requests.fetch_add(1, Ordering::Relaxed);
        match self.producer.produce(&self.broker, leader, &to, batch).await {
            ErrorCode::NONE => Ok(next),
            error => {
                self.failed_requests.fetch_add(1, Ordering::Relaxed);
                Err(failure(error))
            }
        }
    }

    /// Returns the first dead letters of a report.
    async fn letters<'a>(
        &self,
        image: &Image,
        report: Report<'a>,
        to: &Destination,
    ) -> Letters<'a> {
        let Broker { settings, replicas, .. } = &*self.broker;
        let max_size = topic_config::effective(image, settings, &to.name, "max.message.bytes");
        let max_size = max_size.and_then(|size| size.trim().parse().ok()).unwrap_or_default();
        let topic = image.topics.get(&report.topic).map(|topic| topic.name.clone());
        let topic = topic.unwrap_or_else(|| report.topic.0.to_string().into());
        let mut letters = Letters::new(report, topic, max_size, now_ms());
        if to.has_copies
            && let Ok(source) = replicas.find(TopicRef::Id(report.topic.0), report.partition)
        {
            let partition = (report.topic, report.partition);
            letters.decompressed = self.take_decompressed(partition);
            // The decompression must not block the connections that share this thread.
            source.directory.access(async { block_in_place(|| letters.copy_from(&source)) }).await;
            let mut cache = lock(&self.decompressed);
            cache.truncate(MAX_CONCURRENT_BATCHES - 1);
            if let Some(batch) = letters.decompressed.take() {
                cache.push_front((partition, batch));
            }
        }
        letters
    }

    /// Requests the creation of a topic. After a success the error is that of an unknown topic,
    /// because this broker has to wait for the metadata.
    async fn create(&self, name: &str) -> ErrorCode {
        let configs = TOPIC_CONFIGS.map(|(name, value)| CreatableTopicConfig {
            name: Str::from_static(name),
            value: Some(Str::from_static(value)),
        });
        let topic = CreatableTopic {
            name: Str::from(name),
            num_partitions: -1,
            replication_factor: -1,
            configs: configs.into(),
            ..CreatableTopic::default()
        };
        let timeout_ms = self.broker.config.broker.request_timeout_ms;
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms, validate_only: false };
        let sent = self.broker.to_controller.send_request(&request, self.broker.request_timeout());
        let Ok(response) = sent.await else { return ErrorCode::REQUEST_TIMED_OUT };
        match response.topics.first().map(|topic| ErrorCode(topic.error_code)) {
            None | Some(ErrorCode::NONE | ErrorCode::TOPIC_ALREADY_EXISTS) => {
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            }
            Some(error) => error,
        }
    }

    /// Warns that the dead-letter topic of a group has no effect at the cluster's level.
    pub(super) fn warn_of_level(&self, group: &str) {
        if self.warnings.is_due() {
            tracing::warn!(
                "Share group {group} has errors.deadletterqueue.topic.name, but no dead letters \
                 are written at this share.version. Run `kraftig features upgrade --feature \
                 share.version=2`, or delete the setting"
            );
        }
    }

    fn give_up(&self, report: Report<'_>, failure: &Failure) {
        let Report { group, topic, partition, records: Acquired { first, last, .. }, .. } = report;
        self.lost.fetch_add(last.0.abs_diff(first.0) + 1, Ordering::Relaxed);
        if self.warnings.is_due() {
            let image = self.broker.metadata.load();
            let topic = image.topics.get(&topic).map_or("a deleted topic", |topic| &topic.name);
            tracing::warn!(
                "Share group {group} skips the offsets {first} to {last} of {topic}, partition \
                 {partition}, without dead letters: {failure}"
            );
        }
    }
}
