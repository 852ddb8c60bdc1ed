//! Takes `-stray` directories back when the cluster relies on their records. Kafka does not.
//!
//! A broker that has started in a [second history] of metadata has renamed the replicas which that
//! history lacked. The first history still counts on them: an empty replica in their place could
//! lead, and make the others truncate their logs.
//!
//! [second history]: kraftig_spec::quorum::History

use std::path::{Path, PathBuf};
use std::sync::Arc;

use kraftig_host::hash::HashMap;
use kraftig_log::disk;
use kraftig_log::partition_dir::{self, PartitionDir, replica_name};
use kraftig_log::{Known, Log, LogError};
use kraftig_spec::controller::Partition;
use kraftig_spec::types::TopicId;

use super::apply::New;
use super::directory::LogDirectory;
use super::recovery::Unusable;
use super::{FoundIn, ReplicaManager, now_ms};

/// A stray directory, and the log directory that has it.
pub(super) type Stray = (Arc<LogDirectory>, PathBuf);

/// The stray directories of this node by topic id and partition. Only the first image needs them.
#[derive(Debug, Default)]
pub(super) struct Strays(HashMap<(TopicId, i32), Vec<Stray>>);

/// Returns the topic id and the partition of a stray directory, if it has them. Its name may have
/// only the beginning of the topic.
fn identity(path: &Path) -> Option<(TopicId, i32)> {
    let (replica, _) = path.file_name()?.to_str()?.rsplit_once('.')?;
    let PartitionDir::Replica { partition, .. } = PartitionDir::parse(replica)? else {
        return None;
    };
    Some((partition_dir::topic_id(path)?, partition))
}

impl ReplicaManager {
    /// Returns the strays that may be taken back. There are none while a log directory is offline,
    /// because it may have the current replica.
    pub(super) fn strays(&self, found: &[FoundIn]) -> Strays {
        let mut strays = Strays::default();
        if self.directories.iter().any(|directory| directory.is_offline()) {
            return strays;
        }
        for (directory, found) in self.directories.iter().zip(found) {
            for path in &found.strays {
                let Some(identity) = identity(path) else { continue };
                strays.0.entry(identity).or_default().push((directory.clone(), path.clone()));
            }
        }
        strays
    }

    /// Returns the strays of a replica that was not found under its own name, unless it can be
    /// copied from its leader.
    pub(super) fn needed_strays(
        &self,
        strays: &Strays,
        replica: (TopicId, i32),
        partition: &Partition,
    ) -> Vec<Stray> {
        let found = strays.0.get(&replica).filter(|_| !partition.can_spare(self.node_id));
        found.cloned().unwrap_or_default()
    }

    /// Gives the needed strays their names again, and opens them. The replicas of other topics with
    /// these names are set aside by now. If `has_stale_checkpoints`, their entries remain, and
    /// would apply to the wrong log.
    pub(super) fn take_back(&self, to_make: &mut [New<'_>], has_stale_checkpoints: bool) {
        for new in to_make {
            let strays = std::mem::take(&mut new.strays);
            let Some(((directory, stray), others)) = strays.split_first() else { continue };
            let (name, path) = (replica_name(&new.topic.name, new.index), stray.clone());
            let opened = if let Some((_, other)) = others.first() {
                Err(Unusable::TwoStrays { path, other: other.clone(), name })
            } else if has_stale_checkpoints || self.awaits_rename(&new.topic.name, new.index) {
                Err(Unusable::StrayWaits { path })
            } else {
                let to = directory.path.join(name);
                reopen(directory, stray, &to, new).map_err(|error| {
                    let is_renamed = disk::exists(stray).is_ok_and(|exists| !exists);
                    Unusable::Unopened { path: if is_renamed { to } else { path }, error }
                })
            };
            new.directory = Some(match opened {
                Ok(log) => {
                    new.log = Some(Box::new(log));
                    directory.clone()
                }
                Err(why) => self.unusable(new.topic, new.index, stray, &why),
            });
        }
    }
}

/// Renames a stray, and recovers all of its log, for which no checkpoint is left.
fn reopen(
    directory: &LogDirectory,
    stray: &Path,
    to: &Path,
    new: &New<'_>,
) -> Result<Log, LogError> {
    if let Some(conflict) = partition_dir::name_conflict(to)? {
        return Err(conflict.into());
    }
    disk::rename(stray, to)?;
    disk::sync_dir(&directory.path)?;
    tracing::warn!(
        "The cluster's metadata relies on the records in {} again. Renamed it to {}",
        stray.display(),
        to.display()
    );
    Log::open(to, Known::default(), new.config.log.clone(), now_ms()).map(|(log, _)| log)
}
