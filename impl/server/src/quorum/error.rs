//! The errors of the quorum.

use std::path::PathBuf;

use kraftig_log::LogError;
use kraftig_log::snapshot::SnapshotError;
use kraftig_spec::quorum::ConfigError;
use kraftig_spec::types::{DirectoryId, NodeId, Offset};

use super::voters::VotersFault;

/// The ways out for a node that cannot repair its log by itself.
const REPAIR: &str = "Committed records may be missing, so the node does not start. If there are other voters, fetch the log from them: \
    kraftig quorum reset --config FILE --fetch-again. Otherwise restore the directory from a backup, or continue without these records: \
    kraftig quorum reset --config FILE --accept-loss";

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
    /// Another process has the same id and directory id.
    #[error(
        "this node is a clone: another process with node.id={id} and the same directory.id {directory} runs at {address}, the address of this voter. The metadata directory of one is a copy of the other's. To add a controller, give this node another node.id, delete its directories and format them. To move the voter, stop the other process permanently, and then copy its directories again"
    )]
    Cloned {
        /// The id.
        id: NodeId,
        /// The directory id.
        directory: DirectoryId,
        /// The address of the other process.
        address: String,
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
    #[error(
        "the committed batch at offset {offset} of the metadata log is damaged: {source}. Start this node again: it then fetches the records from the other voters"
    )]
    Batch {
        /// Its base offset.
        offset: i64,
        /// The error.
        source: kraftig_wire::batch::BatchError,
    },
    /// A batch that the controller has not received yet cannot be read.
    #[error(
        "the metadata log is damaged at offset {0}. Start this node again: it then fetches the records from the other voters"
    )]
    Unreadable(Offset),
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
    /// Flushed records of the log are damaged, and no other voter is known to have them.
    #[error("{} is damaged at byte {position}. {REPAIR}", .file.display())]
    Damaged {
        /// The segment file.
        file: PathBuf,
        /// The position of the first byte after the last intact batch.
        position: u64,
    },
    /// The log begins neither at offset 0 nor at the end of a snapshot.
    #[error(
        "the metadata log in {} does not start at offset 0, and there is no snapshot of the records before its start. {REPAIR}",
        .directory.display()
    )]
    NoBeginning {
        /// The directory of the log.
        directory: PathBuf,
    },
    /// A snapshot is damaged, and the log lacks its records.
    #[error("{0}. {REPAIR}")]
    DamagedSnapshot(SnapshotError),
    /// The log of the only voter ends before its flushed records.
    #[error(
        "the metadata log in {} ends at offset {end}, but it was flushed up to offset {flushed}. {REPAIR}",
        .directory.display()
    )]
    Short {
        /// The directory of the log.
        directory: PathBuf,
        /// The end of the intact records.
        end: Offset,
        /// The end of the flushed records.
        flushed: Offset,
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

impl QuorumError {
    /// Describes damage that the node repairs by itself.
    pub(super) fn without_advice(&self) -> String {
        let text = self.to_string();
        text.strip_suffix(REPAIR).unwrap_or(&text).trim_end_matches(['.', ' ']).to_owned()
    }
}
