//! The errors of a node.

use std::path::PathBuf;

use kraftig_log::LogError;
use kraftig_log::bootstrap::BootstrapError;
use kraftig_log::checkpoint::CheckpointError;
use kraftig_log::disk::DiskError;
use kraftig_log::lock::LockError;
use kraftig_log::meta_properties::{EnsembleError, METADATA_DIR_NAME};
use kraftig_log::quorum_state::QuorumStateError;

use super::lifecycle::RegistrationError;
use crate::config::ConfigError;
use crate::controller::ControllerFailure;
use crate::net::BindError;
use crate::quorum::{LostVotersError, QuorumError};
use crate::storage::OpenError;

/// Why a node cannot start or must stop.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The configuration requires an unsupported feature, or none of its log directories is
    /// formatted.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A log directory is in use.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// The log directories belong to another node, or some are not formatted.
    #[error(transparent)]
    Ensemble(#[from] EnsembleError),
    /// A file cannot be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A listener cannot be bound to its address.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// `bootstrap.checkpoint` is damaged.
    #[error("{}: {source}", .path.display())]
    Bootstrap {
        /// The directory of the file.
        path: PathBuf,
        /// The error.
        source: BootstrapError,
    },
    /// The metadata directory is formatted for a feature level that this node does not support.
    #[error(
        "{} is formatted for another release: {feature} is {level}, and this node serves levels {min} to {max}. \
         The directory has no metadata yet. Delete meta.properties and {METADATA_DIR_NAME} in it, and format it \
         again, with 'kraftig storage format' or with 'kafka-storage.sh format --release-version 4.4'",
        .directory.display()
    )]
    FormattedLevel {
        /// The directory.
        directory: PathBuf,
        /// The name of the feature.
        feature: String,
        /// Its level.
        level: i16,
        /// The lowest supported level.
        min: i16,
        /// The highest supported level.
        max: i16,
    },
    /// The partitions cannot be opened.
    #[error(transparent)]
    Replicas(#[from] OpenError),
    /// The metadata quorum cannot start.
    #[error(transparent)]
    Quorum(#[from] QuorumError),
    /// The file with the lost voters cannot be read.
    #[error(transparent)]
    LostVoters(#[from] LostVotersError),
    /// The controller stopped.
    #[error(transparent)]
    Controller(#[from] ControllerFailure),
    /// The broker cannot register.
    #[error(transparent)]
    Registration(#[from] RegistrationError),
    /// All log directories are offline.
    #[error("all log directories are offline")]
    NoDirectoryLeft,
    /// The runtime or a socket cannot be created.
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

impl NodeError {
    /// Returns the disk error if the start failed for lack of disk space. No data is lost then, and
    /// the start can be retried.
    pub(super) fn out_of_disk_space(&self) -> Option<&DiskError> {
        let error = match self {
            Self::Disk(error)
            | Self::Lock(LockError::Disk(error))
            | Self::Ensemble(EnsembleError::Disk(error)) => error,
            // A single voter becomes the leader and writes as soon as it has started.
            Self::Quorum(error) | Self::Controller(ControllerFailure::Quorum(error)) => match error
            {
                QuorumError::Disk(error)
                | QuorumError::Trace(error)
                | QuorumError::Log(
                    LogError::Disk(error) | LogError::Checkpoint(CheckpointError::Disk(error)),
                )
                | QuorumError::QuorumState(QuorumStateError::Disk(error)) => error,
                _ => return None,
            },
            _ => return None,
        };
        Some(error).filter(|error| error.is_out_of_room())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_waits_for_disk_space_for_the_trace() {
        let failed = |errno| {
            let source = std::io::Error::from(errno);
            let error = DiskError { action: "write the trace", path: "trace".into(), source };
            NodeError::from(QuorumError::Trace(error))
        };
        assert!(failed(std::io::ErrorKind::StorageFull).out_of_disk_space().is_some());
        assert!(failed(std::io::ErrorKind::PermissionDenied).out_of_disk_space().is_none());
    }
}
