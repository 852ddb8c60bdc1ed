//! The log directories of a node: their locks and initial checks.

use std::path::{Path, PathBuf};

use kraftig_log::disk::DiskError;
use kraftig_log::lock::{DirLock, LockError};
use kraftig_log::meta_properties::{
    DirState, Ensemble, EnsembleError, FILE_NAME, METADATA_DIR_NAME, MetaProperties,
    MetaPropertiesError, Version,
};

use super::NodeError;
use crate::config::{Config, ConfigError};
use crate::storage::LogDir;

/// The locks of all log directories. A drop leaves the lock files behind, like a killed process.
pub(super) struct Locks {
    held: Vec<DirLock>,
    /// Log directories that cannot be locked. They are not used.
    unreadable: Vec<(PathBuf, DiskError)>,
}

impl Locks {
    /// Locks all existing directories. [`Ensemble::verify_start`] reports the missing ones. The
    /// metadata directory is required; others may be offline.
    pub(super) fn acquire(config: &Config) -> Result<Self, LockError> {
        let mut locks = Self { held: Vec::new(), unreadable: Vec::new() };
        for dir in directories(config) {
            match DirLock::acquire(dir) {
                Ok(lock) => locks.held.push(lock),
                Err(LockError::Disk(error)) if error.is_not_found() => {}
                Err(LockError::Disk(error))
                    if *dir != *config.metadata_log_dir && !error.is_out_of_room() =>
                {
                    locks.unreadable.push((dir.to_owned(), error));
                }
                Err(error) => {
                    locks.release();
                    return Err(error);
                }
            }
        }
        Ok(locks)
    }

    /// Reads the state of the directories. Unreadable ones are marked as such.
    pub(super) fn look(&mut self, config: &Config) -> Ensemble {
        let mut ensemble = Ensemble::load(&config.log_dirs, &config.metadata_log_dir);
        for (unreadable, error) in self.unreadable.drain(..) {
            let state = ensemble.dirs.iter_mut().find(|(dir, _)| *dir == unreadable);
            if let Some((_, state)) = state {
                *state = DirState::Unreadable(MetaPropertiesError::Disk(error));
            }
        }
        for (dir, state) in &ensemble.dirs {
            if let DirState::Unreadable(problem) = state {
                tracing::error!(
                    "Log directory {} is offline: {}: {problem}",
                    dir.display(),
                    dir.join(FILE_NAME).display()
                );
            }
        }
        ensemble
    }

    pub(super) fn release(self) {
        for lock in self.held {
            if let Err(error) = lock.release() {
                tracing::warn!("{error}");
            }
        }
    }
}

/// Checks that the directories belong to this node. If none is formatted, the configuration may
/// name the wrong ones.
pub(super) fn verify(config: &Config, ensemble: &Ensemble) -> Result<(), NodeError> {
    check_zookeeper(config, ensemble)?;
    match ensemble.verify_start(config.node_id) {
        Err(EnsembleError::NoneReadable) => Err(not_formatted(config, ensemble).into()),
        verified => Ok(verified?),
    }
}

/// Returns an error if a controller would start a new cluster in the log directories of a broker
/// with `ZooKeeper`. The new cluster would not have the old topics, so their partitions would be
/// set aside.
pub fn check_zookeeper(config: &Config, ensemble: &Ensemble) -> Result<(), ConfigError> {
    let is_old = |(_, properties): &(&Path, &MetaProperties)| properties.version == Version::V0;
    let has_log = config.metadata_log_dir.join(METADATA_DIR_NAME).exists();
    let Some((dir, _)) = ensemble.formatted().find(is_old) else { return Ok(()) };
    if !config.roles.controller || has_log {
        return Ok(());
    }
    let key = if config.is_set("log.dirs") { "log.dirs" } else { "log.dir" };
    Err(ConfigError {
        key: key.to_owned(),
        value: config.value(key),
        rule: format!("{} is the log directory of a broker with ZooKeeper.", dir.display()),
        way_out: format!(
            "To begin a new cluster, set {key} to a new directory and format that: kraftig storage format. To keep the old topics, migrate their \
             cluster with Kafka 3.9 first."
        ),
    })
}

fn not_formatted(config: &Config, ensemble: &Ensemble) -> ConfigError {
    let found = |dir: &Path| {
        let missing = if dir.exists() { "" } else { " (does not exist)" };
        format!("{}{missing}", dir.display())
    };
    let dirs: Vec<String> = ensemble.dirs.iter().map(|(dir, _)| found(dir)).collect();
    let key = if config.is_set("log.dirs") { "log.dirs" } else { "log.dir" };
    let addresses = config.voters.iter().map(|voter| &voter.address);
    let addresses = addresses.filter(|_| config.bootstrap_servers.is_empty());
    let controllers: Vec<String> =
        addresses.chain(&config.bootstrap_servers).map(ToString::to_string).collect();
    let controllers = controllers.join(",");
    ConfigError {
        key: key.to_owned(),
        value: config.value(key),
        rule: format!("No readable {FILE_NAME} files found in {}.", dirs.join(", ")),
        way_out: format!(
            "If this node has run before, correct {key}. If it is new, format its directories: kraftig storage format --cluster-id ID \
             --config FILE, with the ID of its cluster (ClusterId in kraftig metadata-quorum --bootstrap-controller {controllers} describe \
             --status), or one of kraftig storage random-uuid for a new cluster."
        ),
    }
}

/// Returns `log.dirs` and `metadata.log.dir` without duplicates.
pub(super) fn directories(config: &Config) -> impl Iterator<Item = &Path> {
    let metadata = Some(&config.metadata_log_dir).filter(|dir| !config.log_dirs.contains(dir));
    config.log_dirs.iter().chain(metadata).map(PathBuf::as_path)
}

/// Returns the directories of `log.dirs`. Those that are not readable have no id.
pub(super) fn log_dirs(config: &Config, ensemble: &Ensemble) -> Vec<LogDir> {
    let log_dir = |(path, state): &(PathBuf, DirState)| {
        let id = match state {
            DirState::Formatted(properties) => properties.directory_id,
            _ => None,
        };
        LogDir { path: path.clone(), id, clean: false }
    };
    ensemble.dirs.iter().filter(|(path, _)| config.log_dirs.contains(path)).map(log_dir).collect()
}
