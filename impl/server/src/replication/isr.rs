//! Requests ISR changes from the controller (`AlterPartition`, KIP-497).

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use kraftig_host::hash::HashMap;
use kraftig_host::task::{spawn, spawn_blocking};
use kraftig_mutable::mutable;
use kraftig_spec::partition::{AlterFailure, Altered, IsrRequest, Retries};
use kraftig_spec::types::{Epoch, NodeId, TopicId};
use kraftig_wire::messages::alter_partition_request::{
    AlterPartitionRequest, BrokerState, PartitionData, TopicData,
};
use kraftig_wire::messages::alter_partition_response::{
    AlterPartitionResponse, PartitionData as Answered,
};
use kraftig_wire::{ErrorCode, Message as _};

use crate::broker::{Broker, observe};
use crate::controller::handlers::alter_partition;
use crate::controller::{ControllerHandle, ControllerRequest};
use crate::net::client::{ClientError, Connection};
use crate::storage::{Key, Partition, ReplicaManager};
use crate::warnings::warn_occasionally;

/// The first version with the broker epochs of the ISR (KIP-903).
const EPOCHS_VERSION: i16 = 3;
/// Maximum number of partitions per request.
const MAX_AT_ONCE: usize = 10_000;

/// A request and the number of times it was sent. After a retry, the controller may process an
/// earlier copy later than the one that it has answered.
struct CountedRequest {
    broker: Arc<Broker>,
    request: AlterPartitionRequest,
    sent: AtomicUsize,
}

impl CountedRequest {
    /// Counts and traces a copy that is about to be sent.
    fn sending(&self) {
        self.sent.fetch_add(1, Ordering::Relaxed);
        observe::isr_requested(&self.broker, &self.request);
    }

    /// Traces a response, and returns it unless the controller is not the active one.
    fn received(&self, response: AlterPartitionResponse) -> Option<AlterPartitionResponse> {
        observe::isr_received(&self.broker.trace, &response);
        (response.error_code != ErrorCode::NOT_CONTROLLER.0).then_some(response)
    }
}

impl ControllerRequest for CountedRequest {
    type Answer = AlterPartitionResponse;

    async fn handle_locally(
        &self,
        controller: &ControllerHandle,
    ) -> Option<AlterPartitionResponse> {
        self.sending();
        let version = AlterPartitionRequest::MAX_VERSION;
        let handler = alter_partition::handle(controller, version, self.request.clone());
        self.received(controller.observer.call(&self.request, handler).await)
    }

    async fn send(
        &self,
        connection: &Connection,
    ) -> Result<Option<AlterPartitionResponse>, ClientError> {
        self.sending();
        let version = connection.version::<AlterPartitionRequest>()?;
        if version >= EPOCHS_VERSION {
            return Ok(self.received(connection.send_version(version, &self.request).await?));
        }
        let mut request = self.request.clone();
        for partition in request.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            let isr = std::mem::take(&mut partition.new_isr_with_epochs);
            partition.new_isr = isr.iter().map(|member| member.broker_id).collect();
        }
        Ok(self.received(connection.send_version(version, &request).await?))
    }
}

/// Sends the ISR changes of all waiting partitions in one request at a time. Never returns.
#[mutable]
pub(super) async fn alter(broker: &Arc<Broker>) {
    let lifetime = broker.request_timeout();
    let lifetime_ms = lifetime.as_millis() as i64;
    let mut undecided: HashMap<Key, Retries> = HashMap::default();
    loop {
        let partitions = broker.replicas.next_to_alter().await;
        let (now, epoch) = (broker.replicas.clock(), broker.epoch());
        // Deleted partitions are not requested again.
        undecided.retain(|_, retries| !retries.has_no_copies(now, 2 * lifetime_ms));
        let mut wanted: Vec<_> = partitions
            .into_iter()
            .filter_map(|partition| Some((partition.isr_request(epoch)?, partition)))
            .filter(|(wanted, partition)| {
                // A timer schedules the delayed ones again.
                !undecided.get(&partition.key()).is_some_and(|it| it.is_delayed(wanted, now))
            })
            .collect();
        for (_, partition) in wanted.drain(wanted.len().min(MAX_AT_ONCE)..) {
            broker.replicas.alter_again(&partition);
        }
        if wanted.is_empty() {
            continue;
        }
        for (_, partition) in &wanted {
            let retries = undecided.get(&partition.key());
            if retries.is_some_and(|retries| retries.has_no_copies(now, lifetime_ms)) {
                partition.handle_isr_response(Err(AlterFailure::Expired));
            }
        }
        let request = request(broker.id(), epoch, &wanted);
        let counted = CountedRequest { broker: broker.clone(), request, sent: AtomicUsize::new(0) };
        let answer = broker.to_controller_for_isrs.send_request(&counted, lifetime).await;
        if let Ok(answer) = &answer
            && answer.error_code != ErrorCode::NONE.0
        {
            let error = ErrorCode(answer.error_code);
            warn_occasionally!("The controller refuses changes of in-sync replicas: {error}");
        }
        let answer = answer.ok().filter(|answer| answer.error_code == ErrorCode::NONE.0);
        let answers = by_partition(answer);
        let (copies, now) = (counted.sent.load(Ordering::Relaxed), broker.replicas.clock());
        let mut changed: Option<(&Partition, usize)> = None;
        for (wanted, partition) in &wanted {
            let outcome = outcome(answers.get(&partition.key()));
            let retries = undecided.entry(partition.key()).or_insert_with(|| Retries::new(now));
            let retry = retries.handle_result(wanted.clone(), copies, &outcome, now);
            if retry.is_in_doubt {
                partition.handle_isr_response(Err(AlterFailure::Unanswered));
            }
            if outcome.is_err() {
                broker.replicas.isr_change_failed();
            }
            let (has_changed, has_more) = partition.handle_isr_response(outcome);
            if has_changed {
                changed = Some(changed.map_or((partition, 1), |(first, count)| (first, count + 1)));
            }
            if has_more {
                let after = Duration::from_millis(retry.after_ms.unsigned_abs());
                again(broker.clone(), partition.clone(), after);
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
    spawn(async move {
        tokio::time::sleep(after).await;
        broker.replicas.alter_again(&partition);
    });
}

/// Creates the request. The partitions are sorted by topic.
#[mutable]
fn request(
    me: NodeId,
    epoch: i64,
    wanted: &[(IsrRequest, Arc<Partition>)],
) -> AlterPartitionRequest {
    let partition = |(wanted, partition): &(IsrRequest, Arc<Partition>)| PartitionData {
        partition_index: partition.index,
        leader_epoch: wanted.leader_epoch.0,
        new_isr_with_epochs: wanted
            .isr
            .iter()
            .map(|member| BrokerState { broker_id: member.id.0, broker_epoch: member.broker_epoch })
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
    let topics = answer.map_or_default(|answer| answer.topics).into_iter();
    let partitions = topics.flat_map(|topic| {
        let id = TopicId(topic.topic_id);
        topic.partitions.into_iter().map(move |one| ((id, one.partition_index), one))
    });
    partitions.collect()
}

/// Returns the result for a partition, which may be missing in the response.
#[mutable]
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
    let mut published_offset = broker.controller.published_offset();
    let mut known = None;
    while published_offset.changed().await.is_ok() {
        let brokers = broker.metadata.load().brokers.clone();
        if known.as_ref().is_some_and(|known| brokers.ptr_eq(known)) {
            continue;
        }
        known = Some(brokers);
        in_background(broker, |replicas| {
            for partition in replicas.partitions() {
                partition.recheck_high_watermark();
            }
        })
        .await;
    }
}

/// Checks for lagging replicas twice per `replica.lag.time.max.ms`. Never returns.
pub(super) async fn drop_lagging(broker: &Arc<Broker>) {
    let most = u64::try_from(broker.config.broker.replica_lag_time_max_ms).unwrap_or_default();
    let interval = Duration::from_millis((most / 2).max(1));
    loop {
        tokio::time::sleep(interval).await;
        in_background(broker, ReplicaManager::drop_lagging).await;
    }
}

async fn in_background(broker: &Broker, work: fn(&ReplicaManager)) {
    let replicas = broker.replicas.clone();
    // An error is a panic, which has been logged.
    let _ = spawn_blocking(move || work(&replicas)).await;
}
