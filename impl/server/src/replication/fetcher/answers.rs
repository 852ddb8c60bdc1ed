//! Handles the responses of the leader.

use std::sync::Arc;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::task::{spawn, spawn_blocking};
use kraftig_log::{before_later_epochs, end_of_batches, lowers_epoch, skips_offsets};
use kraftig_mutable::mutable;
use kraftig_spec::cleanup::Purges;
use kraftig_spec::partition::{EpochEnd, FetchAnswer, Fetched};
use kraftig_spec::types::{Epoch, Offset, TopicId};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::fetch_response::{FetchResponse, PartitionData};
use kraftig_wire::messages::list_offsets_request::ListOffsetsRequest;
use tokio::time::sleep;

use super::super::starts::Start;
use super::bootstrap::tries_store_first;
use super::{FIRST_BACKOFF_DIVISOR, Fetcher, Followed};
use crate::broker::observe;
use crate::replication::Bound;
use crate::storage::{FetchPosition, Key, Next, Partition, Taken, flush};
use crate::warnings::warn_occasionally;

/// Duration of the failures of a partition after which they are logged.
const WARN_AFTER: Duration = Duration::from_secs(5);

#[mutable]
impl Fetcher {
    pub(super) async fn take(&mut self, response: FetchResponse) {
        let error = ErrorCode(response.error_code);
        if !self.session.answered(error, response.session_id) {
            tracing::debug!("Broker {} responded to a fetch with {error}", self.leader);
            self.partitions.values_mut().for_each(|followed| followed.requested = None);
            if error != ErrorCode::FETCH_SESSION_ID_NOT_FOUND {
                sleep(self.broker.config.replication.fetch_backoff / FIRST_BACKOFF_DIVISOR).await;
            }
            return;
        }
        let mut new = Vec::new();
        for topic in response.responses {
            for data in topic.partitions {
                let found = if topic.topic_id.is_zero() {
                    let is_it = |one: &&Followed| {
                        *one.partition.topic == *topic.topic
                            && one.partition.index == data.partition_index
                    };
                    self.partitions.values().find(is_it).map(|one| one.partition.key())
                } else {
                    Some((TopicId(topic.topic_id), data.partition_index))
                };
                let Some(key) = found else { continue };
                let Some(followed) = self.partitions.get_mut(&key) else { continue };
                let Some(requested) = followed.requested else { continue };
                if is_doubtful(&followed.partition, requested, &data)
                    && followed.doubts.refuses(Offset(requested.offset))
                {
                    self.pause(key, ErrorCode::CORRUPT_MESSAGE);
                    continue;
                }
                let partition = followed.partition.clone();
                if data.error_code == ErrorCode::OFFSET_OUT_OF_RANGE.0
                    && !followed.has_tried_store
                    && tries_store_first(&self.broker, &partition, requested)
                {
                    followed.has_tried_store = true;
                    self.begin_bootstrap(partition, requested, true);
                    continue;
                }
                let high_watermark = data.high_watermark;
                let taken = self.take_partition(&partition, requested, data);
                match partition.directory.access(taken).await {
                    Ok(taken) => {
                        new.extend(taken.is_new.then_some(partition));
                        self.choose_lane(key, taken.lag_bytes);
                        if let Some(followed) = self.partitions.get_mut(&key) {
                            let backoff = self.broker.config.replication.fetch_backoff;
                            followed.backoff = backoff / FIRST_BACKOFF_DIVISOR;
                            followed.failing_since = None;
                            followed.has_tried_store = false;
                            followed.high_watermark = high_watermark;
                        }
                        self.changed.insert(key);
                    }
                    Err(ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE) => {
                        self.begin_bootstrap(partition, requested, false);
                    }
                    Err(error) => self.pause(key, error),
                }
            }
        }
        if !new.is_empty() {
            spawn(remove_old_files(new.clone()));
            self.broker.replicas.persist_starts(&new).await;
        }
    }

    /// Passes a partition to the other fetcher if its replica is far behind, or no longer is.
    fn choose_lane(&mut self, key: Key, lag_bytes: Option<u64>) {
        let (Some(followed), Some(lag_bytes)) = (self.partitions.get_mut(&key), lag_bytes) else {
            return;
        };
        followed.is_passed &= lag_bytes > 0;
        let fetch_bytes = self.broker.config.replication.fetch_max_bytes.unsigned_abs().into();
        let lane = self.lane.next(lag_bytes, fetch_bytes, followed.is_passed);
        if lane != self.lane {
            let (topic, index) = (&followed.partition.topic, followed.partition.index);
            tracing::debug!("Replicating {topic}-{index} in the lane {lane:?}");
            self.lanes.assign(key, lane);
        }
    }

    /// Excludes a partition for a while, so that it does not delay the others.
    pub(super) fn pause(&mut self, key: Key, error: ErrorCode) {
        self.exclude(key);
        let Some(followed) = self.partitions.get_mut(&key) else { return };
        let (topic, index) = (&followed.partition.topic, followed.partition.index);
        tracing::debug!("Cannot replicate {topic}-{index} from broker {}: {error}", self.leader);
        // Shorter failures are normal while the brokers receive a new leader.
        if followed.failing_since.get_or_insert_with(Instant::now).elapsed() >= WARN_AFTER {
            warn_occasionally!(
                "Cannot replicate {topic}-{index} from broker {}: {error}",
                self.leader
            );
        }
        self.paused.insert((Instant::now() + followed.backoff, key));
        followed.backoff = (2 * followed.backoff).min(self.broker.config.replication.fetch_backoff);
    }

    /// Excludes a partition from the fetches, until it is marked as changed.
    pub(super) fn exclude(&mut self, key: Key) {
        let Some(followed) = self.partitions.get_mut(&key) else { return };
        followed.wanted = None;
        self.to_list.insert(key);
        if let Some(requested) = &mut followed.requested {
            // The leader may have ignored the log start offset, which its session does not store.
            // The next request therefore lists the partition, even if it is included again by then.
            requested.log_start = -1;
        }
    }

    /// Handles the response for a partition.
    async fn take_partition(
        &self,
        partition: &Arc<Partition>,
        requested: FetchPosition,
        data: PartitionData,
    ) -> Result<Taken, ErrorCode> {
        let received = data.records.unwrap_or_default();
        let records = before_later_epochs(&received, requested.leader_epoch);
        if records.is_empty() && !received.is_empty() {
            return Err(ErrorCode::FENCED_LEADER_EPOCH);
        }
        let end = end_of_batches(records);
        if end.is_none() && !records.is_empty() {
            // Otherwise the next fetch would immediately request the same records.
            return Err(ErrorCode::CORRUPT_MESSAGE);
        }
        let outcome = match ErrorCode(data.error_code) {
            ErrorCode::NONE if data.diverging_epoch.epoch >= 0 => Fetched::Diverging(EpochEnd {
                epoch: Epoch(data.diverging_epoch.epoch),
                end: Offset(data.diverging_epoch.end_offset),
            }),
            ErrorCode::NONE => {
                let high_watermark = Offset(data.high_watermark);
                let log_start = Offset(data.log_start_offset);
                let end = Offset(end.unwrap_or(requested.offset));
                if data.purged_end > 0 {
                    let purges = Purges { end: Offset(data.purged_end), count: data.purge_count };
                    Fetched::PurgedRecords { end, high_watermark, log_start, purges }
                } else {
                    Fetched::Records { end, high_watermark, log_start }
                }
            }
            ErrorCode::OFFSET_OUT_OF_RANGE => Fetched::OutOfRange {
                end: Offset(self.bound(partition, requested, Bound::End).await?),
                start: Offset(self.bound(partition, requested, Bound::Start).await?),
            },
            error => return Err(error),
        };
        if matches!(outcome, Fetched::Diverging(_))
            && let Next::Fetch { position, .. } = partition.next_fetch(self.leader)
            && position.last_epoch != requested.last_epoch
        {
            // A verification has corrected the epoch that the leader has compared.
            return Ok(Taken::default());
        }
        let (leader_epoch, offset) = (Epoch(requested.leader_epoch), Offset(requested.offset));
        let answer = FetchAnswer { leader_epoch, offset, outcome };
        let taken = self.carry_out(partition, answer, records)?;
        let is_out_of_range = matches!(outcome, Fetched::OutOfRange { .. });
        if is_out_of_range
            && let Next::Fetch { position, .. } = partition.next_fetch(self.leader)
            && position == requested
        {
            // The leader cannot determine whether the logs are equal.
            return Err(ErrorCode::OFFSET_OUT_OF_RANGE);
        }
        Ok(taken)
    }

    fn carry_out(
        &self,
        partition: &Arc<Partition>,
        answer: FetchAnswer,
        records: &[u8],
    ) -> Result<Taken, ErrorCode> {
        let taken = partition.take_answer(answer, records)?;
        partition.count_received(records.len());
        if let Some(offset) = taken.starts_at {
            let partition = partition.clone();
            self.starts.add(Start { partition, leader_epoch: answer.leader_epoch.0, offset });
        }
        if taken.rolled {
            // Flushes the complete segment in the background.
            spawn(flush(partition.clone(), answer.offset.0 + 1));
        }
        taken.failure.map_or(Ok(taken), Err)
    }

    /// Returns the log start or end offset of the leader.
    async fn bound(
        &self,
        partition: &Partition,
        requested: FetchPosition,
        bound: Bound,
    ) -> Result<i64, ErrorCode> {
        let request = bound.request(self.broker.id().0, partition, requested.leader_epoch);
        let connection = self.connection.as_ref().ok_or(ErrorCode::NETWORK_EXCEPTION)?;
        let version = connection.version::<ListOffsetsRequest>();
        let version = version.map_err(|_| ErrorCode::UNSUPPORTED_VERSION)?;
        let answer = self.send_request(version, &request).await;
        let answer = answer.map_err(|_| ErrorCode::NETWORK_EXCEPTION)?;
        observe::offsets_received(&self.broker.trace, self.leader, &request, &answer);
        Bound::offset_in(&answer)
    }
}

/// Whether the records look as if an offset or a leader epoch has changed in the leader's file.
fn is_doubtful(partition: &Partition, requested: FetchPosition, data: &PartitionData) -> bool {
    let records = data.records.as_deref().unwrap_or_default();
    lowers_epoch(records, requested.last_epoch)
        || skips_offsets(records, requested.offset) && !partition.config().compacted
}

/// Removes the files of restarted logs. That may take long, so no fetch waits for it.
async fn remove_old_files(partitions: Vec<Arc<Partition>>) {
    for partition in partitions {
        // A panic has been logged.
        let _ = spawn_blocking(move || partition.remove_deleted()).await;
    }
}
