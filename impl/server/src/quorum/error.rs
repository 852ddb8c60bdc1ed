//! The errors of the quorum.

use std::path::PathBuf;

use kraftig_log::LogError;
use kraftig_log::snapshot::SnapshotError;
use kraftig_spec::quorum::ConfigError;
use kraftig_spec::types::{DirectoryId, NodeId, Offset};

use super::voters::VotersFault;

/// Why the quorum cannot start or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum QuorumError {
    /// The configuration is invalid for a voter.
    #[error("controller.quorum.voters: {0}")]
    Config(#[from] ConfigError),
    /// The other voters belong to another cluster.
    #[error(
        "this node is formatted for cluster {cluster_id} (cluster.id in meta.properties), but the controllers in its configuration belong to another cluster: {peer} belongs to {other}. Correct controller.quorum.voters or controller.quorum.bootstrap.servers. If this node is new, remove its log directories and format them with the id of that cluster"
    )]
    ForeignCluster {
        /// The cluster id of this node.
        cluster_id: String,
        /// Their cluster id, or a description if it is unknown.
        other: String,
        /// The id and address of such a controller.
        peer: String,
    },
    /// Other nodes respond at the addresses of voters.
    #[error(
        "controller.quorum.voters has node {node} at {address}, but {found} responds there. With so many wrong addresses this node cannot reach a majority. Correct controller.quorum.voters, or node.id of the other nodes"
    )]
    OtherVoter {
        /// The voter.
        node: NodeId,
        /// Its configured address.
        address: String,
        /// The node that responds there.
        found: String,
    },
    /// Another node has the same id.
    #[error(
        "another node with node.id={id} runs at {address}, the address of this node in controller.quorum.voters. The directory.id of its metadata directory is {other}, and that of this node is {directory}. Stop the other node permanently, or give this one another node.id in its configuration and in its formatted directories"
    )]
    SameNodeId {
        /// The id.
        id: NodeId,
        /// The directory id of this node.
        directory: DirectoryId,
        /// The address of the other node.
        address: String,
        /// The directory id of the other node.
        other: DirectoryId,
    },
    /// An error of the log.
    #[error(transparent)]
    Log(#[from] LogError),
    /// A file cannot be read or written.
    #[error(transparent)]
    Disk(#[from] kraftig_log::disk::DiskError),
    /// A snapshot cannot be read or written.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The `quorum-state` file is damaged.
    #[error(transparent)]
    QuorumState(#[from] kraftig_log::quorum_state::QuorumStateError),
    /// A committed batch cannot be read.
    #[error("the committed batch at offset {offset} of the metadata log is damaged: {source}")]
    Batch {
        /// Its base offset.
        offset: i64,
        /// The error.
        source: kraftig_wire::batch::BatchError,
    },
    /// A batch of the log contains invalid voters.
    #[error("the batch at offset {offset} of the metadata log has invalid voters: {source}")]
    Voters {
        /// Its base offset.
        offset: i64,
        /// The error.
        source: VotersFault,
    },
    /// A snapshot contains invalid voters.
    #[error("{}: {}", .0.display(), VotersFault::Nonsense)]
    SnapshotVoters(PathBuf),
    /// A control record cannot be serialized.
    #[error("cannot serialize a control record: {0}")]
    Control(kraftig_wire::EncodeError),
    /// The log could not be truncated at the requested offset.
    #[error(
        "cannot truncate the metadata log to offset {to}, because the offset is inside a batch. The log now ends at {end}. Restore the directory from a backup, or remove it to fetch the log again"
    )]
    Cut {
        /// The requested end offset.
        to: Offset,
        /// The actual end offset.
        end: Offset,
    },
    /// The log is damaged, and not by an incomplete write at its end.
    #[error(
        "{} is damaged at byte {position}, and intact batches follow. They may be committed, so the log is not truncated. Restore the file or the directory from a backup",
        .file.display()
    )]
    Damaged {
        /// The segment file.
        file: PathBuf,
        /// The position of the first byte after the last intact batch.
        position: u64,
    },
    /// The log begins neither at offset 0 nor at the end of a snapshot.
    #[error(
        "the metadata log in {} does not start at offset 0, and there is no snapshot of the records before its start. Files are missing: restore the directory from a backup, or remove it to fetch the log again",
        .directory.display()
    )]
    NoBeginning {
        /// The directory of the log.
        directory: PathBuf,
    },
    /// `kraftig quorum recover` was interrupted after it wrote the lost voters, but before the log
    /// had the new voter set.
    #[error(
        "{}: the recovery of this controller was interrupted. The lost voters are still part of the quorum, but this node rejects their messages. Run `kraftig quorum recover` again to complete it",
        .0.display()
    )]
    Interrupted(PathBuf),
    /// The trace cannot be written.
    #[error(transparent)]
    Trace(kraftig_log::disk::DiskError),
    /// The operating system could not create the thread.
    #[error("cannot start the quorum's thread: {0}")]
    Thread(std::io::Error),
}
