//! Access to the metadata log of a stopped node.

use std::path::Path;

use kraftig_log::disk;
use kraftig_log::lock::{DirLock, FILE_NAME as LOCK, LockError};
use kraftig_log::meta_properties::Ensemble;

use super::locks::{Locks, directories, verify};
use super::options::quorum_options;
use super::{NodeError, ServerOptions};
use crate::config::Config;
use crate::net::client::SharedSecurity;
use crate::quorum::QuorumOptions;

/// The quorum options of a stopped node.
pub struct StoppedNode {
    /// The options with which its quorum would start.
    pub quorum: QuorumOptions,
    locks: Option<Locks>,
}

impl StoppedNode {
    /// Checks the directories as at a start. With `take` they are locked until
    /// [`release`](Self::release). Otherwise nothing is written.
    pub fn find(config: &Config, take: bool) -> Result<Self, NodeError> {
        config.check_served()?;
        let locks = if take {
            Some(Locks::acquire(config)?)
        } else {
            directories(config).try_for_each(check_unused)?;
            None
        };
        let found = || -> Result<QuorumOptions, NodeError> {
            let ensemble = Ensemble::load(&config.log_dirs, &config.metadata_log_dir);
            verify(config, &ensemble)?;
            // The node opens no connections.
            let security = SharedSecurity::default();
            Ok(quorum_options(config, &ensemble, &[], &security, ServerOptions::default())?)
        };
        match (found(), locks) {
            (Ok(quorum), locks) => Ok(Self { quorum, locks }),
            (Err(error), locks) => {
                locks.into_iter().for_each(Locks::release);
                Err(error)
            }
        }
    }

    /// Unlocks the directories.
    pub fn release(self) {
        self.locks.into_iter().for_each(Locks::release);
    }
}

/// Returns an error if a running node uses the log directory. Nothing is written. A node in use has
/// a lock file there.
pub fn check_unused(directory: &Path) -> Result<(), LockError> {
    if !disk::exists(&directory.join(LOCK))? {
        return Ok(());
    }
    match DirLock::acquire(directory) {
        Err(held @ LockError::Held(_)) => Err(held),
        // A drop leaves the lock file in place. A lock file that cannot be opened for writing
        // belongs to a copy.
        _ => Ok(()),
    }
}
