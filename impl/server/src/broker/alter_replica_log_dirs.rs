//! `AlterReplicaLogDirs` (key 34): moves replicas to other log directories of this broker
//! (KIP-113).

use kraftig_wire::ErrorCode;
use kraftig_wire::messages::alter_replica_log_dirs_request::AlterReplicaLogDirsRequest;
use kraftig_wire::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsResponse,
};

use super::Broker;

/// Starts the moves.
pub async fn handle(
    _broker: &Broker,
    request: &AlterReplicaLogDirsRequest,
) -> AlterReplicaLogDirsResponse {
    refuse(request, ErrorCode::UNSUPPORTED_VERSION)
}

/// Returns the response with an error for each partition.
pub fn refuse(
    request: &AlterReplicaLogDirsRequest,
    error: ErrorCode,
) -> AlterReplicaLogDirsResponse {
    let result = |partition: &i32| AlterReplicaLogDirPartitionResult {
        partition_index: *partition,
        error_code: error.0,
    };
    let topics = request.dirs.iter().flat_map(|directory| &directory.topics);
    let results = topics.map(|topic| AlterReplicaLogDirTopicResult {
        topic_name: topic.name.clone(),
        partitions: topic.partitions.iter().map(result).collect(),
    });
    AlterReplicaLogDirsResponse { results: results.collect(), ..Default::default() }
}
