//! `/in-sync`: whether a node that has started is in sync again, so that the next one may stop.
//!
//! The result is stored once the check has passed. Otherwise the failure of one node could fail the
//! probes of all others, and a load balancer would remove them too.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kraftig_host::task::block_in_place;
use kraftig_spec::controller::Image;
use kraftig_spec::types::{NodeId, Offset};
use kraftig_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use kraftig_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use kraftig_wire::messages::metadata_response::MetadataResponse;
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::broker::{Broker, Peer};
use crate::controller::{ControllerHandle, ControllerRequest};
use crate::net::client::{ClientError, Connection};
use crate::quorum::messages::{PARTITION, TOPIC};
use crate::quorum::{QuorumHandle, QuorumStatus};

/// Maximum wait for one other node.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The leader epochs of partitions, by topic and index.
type LeaderEpochs = BTreeMap<Str, BTreeMap<i32, i32>>;

/// The state of the probe.
pub(super) struct InSync {
    has_passed: AtomicBool,
    /// One check runs at a time, because it sends requests to other nodes.
    checks: Semaphore,
}

impl InSync {
    pub(super) fn new() -> Self {
        Self { has_passed: AtomicBool::new(false), checks: Semaphore::new(1) }
    }

    /// Requires a new check. A node that is not ready may fall behind.
    pub(super) fn reset(&self) {
        self.has_passed.store(false, Ordering::Release);
    }

    /// Checks a node that is ready. The error is the reason why it is not in sync.
    pub(super) async fn check(&self, broker: &Broker) -> Result<(), String> {
        if self.has_passed.load(Ordering::Acquire) {
            return Ok(());
        }
        let Ok(_held_permit) = self.checks.try_acquire() else {
            return Err("Another request is checking this node".to_owned());
        };
        // On the heap, so that the futures of other HTTP requests stay small.
        if broker.config.roles.controller {
            Box::pin(check_controller(broker)).await?;
        }
        if broker.config.roles.broker {
            Box::pin(check_replicas(broker)).await?;
        }
        self.has_passed.store(true, Ordering::Release);
        Ok(())
    }
}

/// Checks that this controller has all metadata that is committed now, and that its vote counts.
async fn check_controller(broker: &Broker) -> Result<(), String> {
    let quorum = &broker.quorum;
    if quorum.status().leader.is_none() {
        return Err("The quorum has no leader".to_owned());
    }
    // A follower's own high watermark is limited by the end of its log, so it does not show a lag.
    let request = HighWatermark(quorum);
    let committed = match broker.to_controller.send_request(&request, TIMEOUT).await {
        Ok(Ok(offset)) => offset,
        Ok(Err(code)) => return Err(format!("The leader of the quorum responds with {code}")),
        Err(why) => return Err(format!("Cannot query the quorum: {why}")),
    };
    let mut statuses = quorum.watch();
    let has_all = |status: &QuorumStatus| status.high_watermark >= Some(committed);
    let is_caught_up = matches!(timeout(TIMEOUT, statuses.wait_for(has_all)).await, Ok(Ok(_)));
    let (status, voters) = (quorum.status(), quorum.voters());
    if !is_caught_up {
        return Err(format!(
            "The metadata log of this controller ends at offset {}, and {committed} is committed",
            status.end
        ));
    }
    if status.is_repairing {
        return Err(quorum.trouble().unwrap_or_default());
    }
    match voters.get(broker.id()) {
        Some(voter) if voters.kraft_version > 0 && Some(voter.replica) != status.local => {
            Err(format!(
                "Voter {} has the former directory {}. Remove it, and add this controller",
                voter.replica.id, voter.replica.directory
            ))
        }
        // This is also the state between the removal of its former directory and its own addition.
        None if voters.kraft_version > 0
            && broker.config.quorum.auto_join_enable
            && !status.was_voter =>
        {
            Err("This controller has not joined the voters yet".to_owned())
        }
        _ => Ok(()),
    }
}

/// A request for the high watermark of the quorum's leader.
struct HighWatermark<'a>(&'a QuorumHandle);

impl ControllerRequest for HighWatermark<'_> {
    type Answer = Result<Offset, ErrorCode>;

    async fn handle_locally(&self, _controller: &ControllerHandle) -> Option<Self::Answer> {
        self.0.describe().await?.high_watermark.map(Ok)
    }

    async fn send(&self, connection: &Connection) -> Result<Option<Self::Answer>, ClientError> {
        let partitions = vec![PartitionData { partition_index: PARTITION }];
        let topics = vec![TopicData { topic_name: Str::from_static(TOPIC), partitions }];
        let response = connection.send(&DescribeQuorumRequest { topics }).await?;
        let Some(log) = response.topics.first().and_then(|topic| topic.partitions.first()) else {
            return Ok(Some(Err(ErrorCode(response.error_code))));
        };
        Ok(match ErrorCode(log.error_code) {
            // A new leader has no high watermark until it commits a record.
            ErrorCode::NONE => (log.high_watermark >= 0).then_some(Ok(Offset(log.high_watermark))),
            ErrorCode::NOT_LEADER_OR_FOLLOWER => None,
            code => Some(Err(code)),
        })
    }
}

/// Checks that this broker's replicas are in their ISRs, in the metadata of all active brokers.
async fn check_replicas(broker: &Broker) -> Result<(), String> {
    let own_id = broker.id();
    // This takes long if there are many partitions.
    let (epochs, mut others) = block_in_place(|| {
        let image = broker.metadata.load();
        let active: Vec<NodeId> =
            image.brokers.values().filter(|it| it.is_active()).map(|it| it.id).collect();
        own_partitions(&image, own_id).map(|epochs| (epochs, active))
    })?;
    others.retain(|id| *id != own_id);
    let request = &metadata_request(&epochs);
    for id in others {
        let mut peer = Peer::with_timeout(broker, id, TIMEOUT);
        let response = peer.request(|connection| async move { connection.send(request).await });
        let response = response.await.map_err(|why| format!("Cannot query broker {id}: {why}"))?;
        if response.brokers.iter().all(|it| it.node_id != own_id.0) {
            return Err(format!("Broker {id} does not list this broker"));
        }
        if let Some(partition) = first_unconfirmed(&response, &epochs, own_id) {
            return Err(format!("Broker {id} does not list this broker in the ISR of {partition}"));
        }
    }
    Ok(())
}

/// Returns the partitions in whose ISR a broker has to be. Fails unless it is in all of them.
fn own_partitions(image: &Image, id: NodeId) -> Result<LeaderEpochs, String> {
    let mut epochs = LeaderEpochs::new();
    let (mut behind, mut example) = (0_usize, None);
    for (topic, index, partition) in image.partitions() {
        // A partition without a leader may wait for a broker that starts later, and a replica that
        // a reassignment adds was not in sync before the restart.
        let is_required = partition.replicas.contains(&id)
            && image.serving_leader(partition).is_some()
            && !partition.adding_replicas.contains(&id);
        if is_required && partition.isr.contains(&id) {
            let of_topic = epochs.entry(Str::from(&*topic.name)).or_default();
            of_topic.insert(index, partition.leader_epoch);
        } else if is_required {
            behind += 1;
            example = Some((&topic.name, index));
        }
    }
    match example {
        Some((topic, index)) => {
            Err(format!("Replicas that are not in their ISR: {behind}, such as {topic}-{index}"))
        }
        None => Ok(epochs),
    }
}

fn metadata_request(epochs: &LeaderEpochs) -> MetadataRequest {
    let topic =
        |name: &Str| MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(name.clone()) };
    MetadataRequest {
        topics: Some(epochs.keys().map(topic).collect()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    }
}

/// Returns one of these partitions whose ISR lacks the broker `id` in a response, or is that of an
/// earlier leader. Topics that were deleted, or that ACLs hide, have no partitions in it.
fn first_unconfirmed(
    response: &MetadataResponse,
    epochs: &LeaderEpochs,
    id: NodeId,
) -> Option<String> {
    response.topics.iter().find_map(|topic| {
        let name = topic.name.as_ref()?;
        let epochs = epochs.get(name)?;
        let partition = topic.partitions.iter().find(|it| {
            let epoch = epochs.get(&it.partition_index);
            epoch.is_some_and(|epoch| it.leader_epoch < *epoch || !it.isr_nodes.contains(&id.0))
        })?;
        Some(format!("{name}-{}", partition.partition_index))
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kraftig_spec::controller::{Partition, Topic};
    use kraftig_spec::types::TopicId;
    use kraftig_wire::messages::metadata_response::{
        MetadataResponsePartition, MetadataResponseTopic,
    };

    use super::*;

    /// Returns a partition on the brokers 1 to 3 in leader epoch 5. The first of the ISR leads.
    fn partition(isr: &[i32], adding: &[i32]) -> Partition {
        let ids = |ids: &[i32]| -> Vec<NodeId> { ids.iter().copied().map(NodeId).collect() };
        Partition {
            replicas: ids(&[1, 2, 3]),
            directories: Vec::new(),
            isr: ids(isr),
            removing_replicas: Vec::new(),
            adding_replicas: ids(adding),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            leader: isr.first().copied().map(NodeId),
            recovering: false,
            leader_epoch: 5,
            partition_epoch: 9,
        }
    }

    fn image(partitions: Vec<Partition>) -> Image {
        let partitions = (0_i32..).zip(partitions.into_iter().map(Arc::new)).collect();
        let topic = Topic { name: "t".into(), id: TopicId::default(), partitions };
        let mut image = Image::default();
        image.topics.insert(topic.id, Arc::new(topic));
        image
    }

    fn first_partition() -> LeaderEpochs {
        LeaderEpochs::from([(Str::from("t"), BTreeMap::from([(0, 5)]))])
    }

    #[test]
    fn only_the_replicas_of_this_broker_count() {
        let image = image(vec![partition(&[1, 2], &[])]);
        assert_eq!(own_partitions(&image, NodeId(2)), Ok(first_partition()));
        assert_eq!(own_partitions(&image, NodeId(4)), Ok(LeaderEpochs::new()));
        let reason = own_partitions(&image, NodeId(3)).unwrap_err();
        assert_eq!(reason, "Replicas that are not in their ISR: 1, such as t-0");
    }

    #[test]
    fn partitions_without_a_leader_and_new_replicas_do_not_count() {
        let image = image(vec![partition(&[], &[]), partition(&[1, 2], &[3])]);
        assert_eq!(own_partitions(&image, NodeId(3)), Ok(LeaderEpochs::new()));
    }

    #[test]
    fn another_broker_has_to_list_this_one_in_a_current_isr() {
        let unconfirmed = |partition_index, leader_epoch, isr: &[i32]| {
            let partition = MetadataResponsePartition {
                partition_index,
                leader_epoch,
                isr_nodes: isr.to_vec(),
                ..MetadataResponsePartition::default()
            };
            let topic = MetadataResponseTopic {
                name: Some(Str::from("t")),
                partitions: vec![partition],
                ..MetadataResponseTopic::default()
            };
            let response = MetadataResponse { topics: vec![topic], ..MetadataResponse::default() };
            first_unconfirmed(&response, &first_partition(), NodeId(2))
        };
        assert_eq!(unconfirmed(0, 5, &[1, 2]), None);
        assert_eq!(unconfirmed(0, 6, &[2]), None);
        assert_eq!(unconfirmed(1, 5, &[1]), None);
        assert_eq!(unconfirmed(0, 5, &[1]).as_deref(), Some("t-0"));
        assert_eq!(unconfirmed(0, 4, &[1, 2]).as_deref(), Some("t-0"));
    }
}
