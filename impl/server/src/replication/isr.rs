//! Requests ISR changes from the controller (`AlterPartition`, KIP-497).

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use kraftig_spec::partition::{AlterFailure, Altered};
use kraftig_spec::types::{Epoch, NodeId, TopicId};
use kraftig_wire::messages::alter_partition_request::{
    AlterPartitionRequest, BrokerState, PartitionData, TopicData,
};
use kraftig_wire::messages::alter_partition_response::{
    AlterPartitionResponse, PartitionData as Answered,
};
use kraftig_wire::{ErrorCode, Message as _};

use crate::broker::Broker;
use crate::controller::{ControllerHandle, Question, alter_partition};
use crate::net::client::{ClientError, Connection};
use crate::storage::{IsrRequest, Key, Partition};

/// The first delay before a request without a decision is retried. It doubles up to `MAX_RETRY`.
const RETRY: Duration = Duration::from_millis(50);
const MAX_RETRY: Duration = Duration::from_secs(1);
/// Delay before a retry when the controller has newer metadata than this broker.
const RETRY_OUTDATED: Duration = Duration::from_secs(1);
/// The first version with the broker epochs of the ISR (KIP-903).
const EPOCHS_VERSION: i16 = 3;
/// Maximum number of partitions per request.
const MAX_AT_ONCE: usize = 10_000;

/// A request and the number of times it was sent. After a retry, the controller may process an
/// earlier copy later than the one that it has answered.
struct CountedRequest {
    request: AlterPartitionRequest,
    sent: AtomicUsize,
}

impl Question for CountedRequest {
    type Answer = AlterPartitionResponse;

    async fn here(&self, controller: &ControllerHandle) -> Option<AlterPartitionResponse> {
        self.sent.fetch_add(1, Ordering::Relaxed);
        let version = AlterPartitionRequest::MAX_VERSION;
        let handler = alter_partition::handle(controller, version, self.request.clone());
        is_active(controller.observer.call(&self.request, handler).await)
    }

    async fn there(
        &self,
        connection: &Connection,
    ) -> Result<Option<AlterPartitionResponse>, ClientError> {
        self.sent.fetch_add(1, Ordering::Relaxed);
        let version = connection.version::<AlterPartitionRequest>()?;
        if version >= EPOCHS_VERSION {
            return Ok(is_active(connection.send_version(version, &self.request).await?));
        }
        let mut request = self.request.clone();
        for partition in request.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            let isr = std::mem::take(&mut partition.new_isr_with_epochs);
            partition.new_isr = isr.iter().map(|member| member.broker_id).collect();
        }
        Ok(is_active(connection.send_version(version, &request).await?))
    }
}

/// Returns the response, unless the controller is not the active one.
fn is_active(response: AlterPartitionResponse) -> Option<AlterPartitionResponse> {
    (response.error_code != ErrorCode::NOT_CONTROLLER.0).then_some(response)
}

/// A partition whose request has to be repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Undecided {
    /// The last request, and the time of its next retry.
    last_sent: Option<(IsrRequest, Instant)>,
    /// All requests since this time had a response, so no copies of them are pending.
    answered_since: Instant,
    /// The delay before the next request.
    pause: Duration,
}

impl Undecided {
    fn new(now: Instant) -> Self {
        Self { last_sent: None, answered_since: now, pause: RETRY }
    }

    /// Whether the same request was sent recently. Otherwise each fetch of a replica that may join
    /// would send it, regardless of the delay.
    fn is_delayed(&self, wanted: &IsrRequest, now: Instant) -> bool {
        self.last_sent
            .as_ref()
            .is_some_and(|(last_sent, again)| last_sent == wanted && now < *again)
    }

    /// Whether the `lifetime` of all pending copies has expired.
    fn has_no_copies(&self, now: Instant, lifetime: Duration) -> bool {
        now.saturating_duration_since(self.answered_since) >= lifetime
    }

    fn next_pause(&mut self) -> Duration {
        let next = (2 * self.pause).min(MAX_RETRY);
        std::mem::replace(&mut self.pause, next)
    }
}

/// Sends the ISR changes of all waiting partitions in one request at a time. Never returns.
pub(super) async fn alter(broker: &Arc<Broker>) {
    let lifetime = broker.request_timeout();
    let mut undecided: HashMap<Key, Undecided> = HashMap::new();
    loop {
        let partitions = broker.replicas.next_to_alter().await;
        let now = Instant::now();
        // Deleted partitions are not requested again.
        undecided.retain(|_, one| !one.has_no_copies(now, 2 * lifetime));
        let mut wanted: Vec<_> = partitions
            .into_iter()
            .filter_map(|partition| Some((partition.isr_request()?, partition)))
            .filter(|(wanted, partition)| {
                // A timer schedules the delayed ones again.
                !undecided.get(&partition.key()).is_some_and(|known| known.is_delayed(wanted, now))
            })
            .collect();
        for (_, partition) in wanted.drain(wanted.len().min(MAX_AT_ONCE)..) {
            broker.replicas.alter_again(&partition);
        }
        if wanted.is_empty() {
            continue;
        }
        for (_, partition) in &wanted {
            let known = undecided.get(&partition.key());
            if known.is_some_and(|one| one.has_no_copies(now, lifetime)) {
                partition.handle_isr_response(Err(AlterFailure::Expired));
            }
        }
        let counted =
            CountedRequest { request: request(broker, &wanted), sent: AtomicUsize::new(0) };
        let answer = broker.to_controller_for_isrs.send_request(&counted, lifetime).await;
        let answer = answer.ok().filter(|answer| answer.error_code == ErrorCode::NONE.0);
        let answers = by_partition(answer);
        let is_in_doubt = counted.sent.load(Ordering::Relaxed) > 1;
        let mut changed: Option<(&Partition, usize)> = None;
        for (wanted, partition) in &wanted {
            let outcome = outcome(answers.get(&partition.key()));
            let now = Instant::now();
            let known = undecided.entry(partition.key()).or_insert_with(|| Undecided::new(now));
            if is_in_doubt || outcome == Err(AlterFailure::Unanswered) {
                known.answered_since = now;
                partition.handle_isr_response(Err(AlterFailure::Unanswered));
            }
            if outcome.is_err() {
                broker.replicas.isr_change_failed();
            }
            let retry = match &outcome {
                Ok(_) => Duration::ZERO,
                Err(AlterFailure::Outdated) => RETRY_OUTDATED,
                Err(_) => known.next_pause(),
            };
            known.last_sent = Some((wanted.clone(), now + retry));
            let (has_changed, has_more) = partition.handle_isr_response(outcome);
            if has_changed {
                changed = Some(changed.map_or((partition, 1), |(first, count)| (first, count + 1)));
            }
            if has_more {
                again(broker.clone(), partition.clone(), retry);
            } else {
                undecided.remove(&partition.key());
            }
        }
        if let Some((partition, count)) = changed {
            let isr: Vec<_> = partition.in_sync().iter().map(|id| id.0).collect();
            let (topic, index) = (&partition.topic, partition.index);
            tracing::info!(
                "Changed the in-sync replicas of {count} partitions, such as {topic}-{index}: {isr:?}"
            );
        }
    }
}

fn again(broker: Arc<Broker>, partition: Arc<Partition>, after: Duration) {
    tokio::spawn(async move {
        tokio::time::sleep(after).await;
        broker.replicas.alter_again(&partition);
    });
}

/// Creates the request. The partitions are sorted by topic.
fn request(broker: &Broker, wanted: &[(IsrRequest, Arc<Partition>)]) -> AlterPartitionRequest {
    let (me, epoch) = (broker.id(), broker.epoch());
    let partition = |(wanted, partition): &(IsrRequest, Arc<Partition>)| PartitionData {
        partition_index: partition.index,
        leader_epoch: wanted.leader_epoch,
        new_isr_with_epochs: wanted
            .isr
            .iter()
            .map(|member| BrokerState {
                broker_id: member.id.0,
                broker_epoch: if member.id == me { epoch } else { member.broker_epoch },
            })
            .collect(),
        partition_epoch: wanted.partition_epoch,
        ..PartitionData::default()
    };
    let topics = wanted.chunk_by(|(_, one), (_, other)| one.topic_id == other.topic_id);
    let topic = |of_topic: &[(IsrRequest, Arc<Partition>)]| TopicData {
        topic_id: of_topic[0].1.topic_id.0,
        partitions: of_topic.iter().map(partition).collect(),
    };
    AlterPartitionRequest {
        broker_id: me.0,
        broker_epoch: epoch,
        topics: topics.map(topic).collect(),
    }
}

/// Returns the results of a response by partition.
fn by_partition(answer: Option<AlterPartitionResponse>) -> HashMap<Key, Answered> {
    let topics = answer.map(|answer| answer.topics).unwrap_or_default().into_iter();
    let partitions = topics.flat_map(|topic| {
        let id = TopicId(topic.topic_id);
        topic.partitions.into_iter().map(move |one| ((id, one.partition_index), one))
    });
    partitions.collect()
}

/// Returns the result for a partition, which may be missing in the response.
fn outcome(answered: Option<&Answered>) -> Result<Altered, AlterFailure> {
    let found = answered.ok_or(AlterFailure::Unanswered)?;
    match ErrorCode(found.error_code) {
        ErrorCode::NONE => Ok(Altered {
            leader_epoch: Epoch(found.leader_epoch),
            partition_epoch: found.partition_epoch,
            isr: found.isr.iter().copied().map(NodeId).collect(),
        }),
        ErrorCode::INELIGIBLE_REPLICA | ErrorCode::OPERATION_NOT_ATTEMPTED => {
            Err(AlterFailure::Ineligible)
        }
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::UNKNOWN_TOPIC_ID
        | ErrorCode::FENCED_LEADER_EPOCH
        | ErrorCode::INVALID_UPDATE_VERSION
        | ErrorCode::INVALID_REQUEST
        | ErrorCode::NEW_LEADER_ELECTED => Err(AlterFailure::Outdated),
        _ => Err(AlterFailure::Unanswered),
    }
}

/// Recomputes the high watermarks after each change of the brokers: a replica that was about to
/// join the ISR may be fenced, and no other event may release the records that wait for it. Never
/// returns.
pub(super) async fn recheck_high_watermark(broker: &Arc<Broker>) {
    let mut shown = broker.controller.shown();
    let mut known = None;
    while shown.changed().await.is_ok() {
        let brokers = broker.metadata.load().brokers.clone();
        if known.as_ref().is_some_and(|known| brokers.ptr_eq(known)) {
            continue;
        }
        known = Some(brokers);
        for_all(broker, Partition::recheck_high_watermark).await;
    }
}

/// Checks for lagging replicas twice per `replica.lag.time.max.ms`. Never returns.
pub(super) async fn drop_lagging(broker: &Arc<Broker>) {
    let most = u64::try_from(broker.config.broker.replica_lag_time_max_ms).unwrap_or_default();
    let interval = Duration::from_millis((most / 2).max(1));
    loop {
        tokio::time::sleep(interval).await;
        for_all(broker, Partition::drop_lagging).await;
    }
}

async fn for_all(broker: &Broker, work: fn(&Partition)) {
    let replicas = broker.replicas.clone();
    let work = move || replicas.partitions().iter().for_each(|partition| work(partition));
    // An error is a panic, which has been logged.
    let _ = tokio::task::spawn_blocking(work).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_requests_are_retried_with_backoff() {
        let mut undecided = Undecided::new(Instant::now());
        let pauses: Vec<_> = (0..7).map(|_| undecided.next_pause().as_millis()).collect();
        assert_eq!(pauses, [50, 100, 200, 400, 800, 1000, 1000]);
    }

    #[test]
    fn only_a_different_request_is_sent_immediately() {
        let (now, pause) = (Instant::now(), Duration::from_secs(1));
        let request_at =
            |partition_epoch| IsrRequest { leader_epoch: 1, partition_epoch, isr: vec![] };
        let mut undecided = Undecided::new(now);
        assert!(!undecided.is_delayed(&request_at(1), now));
        undecided.last_sent = Some((request_at(1), now + pause));
        assert!(
            undecided.is_delayed(&request_at(1), now) && !undecided.is_delayed(&request_at(2), now)
        );
        assert!(!undecided.is_delayed(&request_at(1), now + pause));
    }

    #[test]
    fn copies_may_arrive_until_their_lifetime_expires() {
        let (now, lifetime) = (Instant::now(), Duration::from_secs(30));
        let undecided = Undecided::new(now);
        assert!(!undecided.has_no_copies(now + lifetime / 2, lifetime));
        assert!(undecided.has_no_copies(now + lifetime, lifetime));
    }
}
