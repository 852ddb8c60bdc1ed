//! Determines which node responds at the address of a voter.

use std::sync::Weak;
use std::time::Duration;

use kraftig_host::thread::channel;
use kraftig_spec::types::{DirectoryId, NodeId, ReplicaKey};
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use kraftig_wire::{ErrorCode, Request, Str};
use tokio::time::{sleep, timeout};

use super::links::Peer;
use super::messages::{PARTITION, TOPIC};
use super::{Command, QuorumError};
use crate::net::client::{ClientError, ClientOptions, Connection};

/// The endpoint type of controllers in `DescribeCluster`.
const CONTROLLERS: i8 = 2;
/// Delay between two requests of [`watch`].
pub(super) const RETRY: Duration = Duration::from_secs(5);
/// The beginning of the client id of [`watch`]. The directory id of its node follows.
const CLIENT_ID: &str = "own-address-check-";
/// The response of a node to the `ApiVersions` request of its own [`watch`]. It ends the check
/// before any request that needs authorization.
pub(crate) const REACHED_ITSELF: ErrorCode = ErrorCode::DUPLICATE_VOTER;

/// Whether a client id is that of the [`watch`] of the node with this directory.
pub(super) fn is_own_check(client_id: &str, directory: DirectoryId) -> bool {
    client_id.strip_prefix(CLIENT_ID).is_some_and(|id| id == directory.to_string())
}

/// Returns the cluster id of a voter, if available.
pub(super) async fn cluster(connection: &Connection, limit: Duration) -> Option<Str> {
    let request =
        DescribeClusterRequest { endpoint_type: CONTROLLERS, ..DescribeClusterRequest::default() };
    let answer = send_within(connection, &request, limit).await?;
    // The id may be present even if the response has an error.
    Some(answer.cluster_id).filter(|id| !id.is_empty())
}

/// Returns the replica that responds on a connection, if available. Apache Kafka does not return
/// it.
pub(super) async fn node(connection: &Connection, limit: Duration) -> Option<ReplicaKey> {
    let partitions = vec![PartitionData { partition_index: PARTITION }];
    let topics = vec![TopicData { topic_name: Str::from_static(TOPIC), partitions }];
    let answer = send_within(connection, &DescribeQuorumRequest { topics }, limit).await?;
    let standing = &answer.topics.first()?.partitions.first()?.standing;
    // The field has its default value if the node did not set it.
    let is_reported = !standing.role.is_empty();
    is_reported.then_some(ReplicaKey {
        id: NodeId(standing.node_id),
        directory: DirectoryId(standing.directory_id),
    })
}

async fn send_within<R: Request>(
    connection: &Connection,
    request: &R,
    limit: Duration,
) -> Option<R::Response> {
    timeout(limit, connection.send(request)).await.ok()?.ok()
}

/// Checks which node listens at this node's address in the voter set. Two nodes with the same id
/// would both vote and count as one, so this node stops if it finds another one. Repeats the check
/// until it finds itself or the quorum's thread has ended. Nodes of other clusters are ignored. The
/// other node may be about to shut down, so this node stops only after two equal results, `retry`
/// apart.
pub(super) async fn watch(
    own: Peer,
    local: ReplicaKey,
    cluster_id: Str,
    options: ClientOptions,
    retry: Duration,
    commands: Weak<channel::Sender<Command>>,
) {
    let options = ClientOptions { client_id: format!("{CLIENT_ID}{}", local.directory), ..options };
    let mut met = None;
    while commands.strong_count() > 0 {
        let found = namesake(&own, local, &cluster_id, &options).await;
        if found == Some(local.directory) {
            return;
        }
        if let Some(other) = found
            && met == found
            && let Some(commands) = commands.upgrade()
        {
            let Peer { host, port, .. } = own;
            let _ = commands.send(Command::Fail(QuorumError::SameNodeId {
                id: local.id,
                directory: local.directory,
                address: format!("{host}:{port}"),
                other,
            }));
            return;
        }
        met = found;
        sleep(retry).await;
    }
}

/// Returns the directory id of the node at this address if it has the same id and cluster: this
/// node or another one.
async fn namesake(
    own: &Peer,
    local: ReplicaKey,
    cluster_id: &Str,
    options: &ClientOptions,
) -> Option<DirectoryId> {
    let connection = match Connection::open(&own.host, own.port, options).await {
        Err(ClientError::ApiVersions(REACHED_ITSELF)) => return Some(local.directory),
        connection => connection.ok()?,
    };
    let found = node(&connection, options.connect_timeout).await?;
    if found.id != local.id || found.directory == DirectoryId::ABSENT {
        return None;
    }
    if found.directory == local.directory {
        return Some(found.directory);
    }
    let theirs = cluster(&connection, options.connect_timeout).await?;
    (theirs == *cluster_id).then_some(found.directory)
}

#[cfg(test)]
mod tests;
