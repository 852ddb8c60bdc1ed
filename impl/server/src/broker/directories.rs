//! Reports the log directory of each replica to the controller (KIP-858).

use std::sync::Arc;
use std::time::Duration;

use kraftig_spec::controller::{Assignment, MAX_ASSIGNMENTS_PER_REQUEST};
use kraftig_spec::types::{DirectoryId, TopicId};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::assign_replicas_to_dirs_request::{
    AssignReplicasToDirsRequest, DirectoryData, PartitionData, TopicData,
};

use super::Broker;

/// The first and the maximum delay before a retry, as in Kafka.
const FIRST_RETRY: Duration = Duration::from_millis(100);
const LAST_RETRY: Duration = Duration::from_secs(10);

/// Sends the pending assignments, one request at a time. Never returns.
pub(crate) async fn assign(broker: Arc<Broker>) {
    let mut retry = FIRST_RETRY;
    loop {
        let assignments = broker.replicas.next_assignments(MAX_ASSIGNMENTS_PER_REQUEST).await;
        let count = assignments.len();
        let left = send(&broker, &assignments).await;
        if left.is_empty() {
            broker.replicas.assignments().confirm(&assignments);
            retry = FIRST_RETRY;
            continue;
        }
        if retry == FIRST_RETRY {
            tracing::warn!(
                "The controller has not stored the log directories of {} of {count} replicas. Sending them again",
                left.len()
            );
        }
        broker.replicas.assignments().put_back(left);
        tokio::time::sleep(retry).await;
        retry = (2 * retry).min(LAST_RETRY);
    }
}

/// Sends assignments. Returns those that the controller has not accepted.
async fn send(broker: &Broker, assignments: &[Assignment]) -> Vec<Assignment> {
    let request = request(broker, assignments);
    let answer = broker.to_controller.send_request(&request, broker.request_timeout()).await;
    let Some(response) = answer.ok().filter(|answer| answer.error_code == ErrorCode::NONE.0) else {
        return assignments.to_vec();
    };
    let mut left = Vec::new();
    for directory in &response.directories {
        for topic in &directory.topics {
            let refused = topic.partitions.iter().filter(|one| one.error_code != ErrorCode::NONE.0);
            left.extend(refused.map(|partition| Assignment {
                topic_id: TopicId(topic.topic_id),
                partition: partition.partition_index,
                directory: DirectoryId(directory.id),
            }));
        }
    }
    left
}

fn request(broker: &Broker, assignments: &[Assignment]) -> AssignReplicasToDirsRequest {
    let mut assignments = assignments.to_vec();
    assignments.sort_unstable_by_key(|one| (one.directory, one.topic_id, one.partition));
    let partition = |one: &Assignment| PartitionData { partition_index: one.partition };
    let topic = |of_topic: &[Assignment]| TopicData {
        topic_id: of_topic[0].topic_id.0,
        partitions: of_topic.iter().map(partition).collect(),
    };
    let directory = |of_directory: &[Assignment]| DirectoryData {
        id: of_directory[0].directory.0,
        topics: of_directory.chunk_by(|a, b| a.topic_id == b.topic_id).map(topic).collect(),
    };
    AssignReplicasToDirsRequest {
        broker_id: broker.id().0,
        broker_epoch: broker.epoch(),
        directories: assignments
            .chunk_by(|a, b| a.directory == b.directory)
            .map(directory)
            .collect(),
    }
}
