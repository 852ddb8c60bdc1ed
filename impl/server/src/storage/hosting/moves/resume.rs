//! The `-future` directories that kraftig or Kafka left at a shutdown or crash.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use kraftig_log::checkpoint::{LOG_START, RECOVERY_POINT, REPLICATION};
use kraftig_log::partition_dir::{self, replica_name};
use kraftig_log::{Known, Log, LogConfig, LogError, copy, disk};
use kraftig_spec::controller::{self, Image, Topic};
use kraftig_spec::moves::{Fate, fate_of_copy};

use crate::storage::directories::stored_offsets::{CORRECTED, Ends, correct, offsets};
use crate::storage::directories::{LogDirectory, concerns_only_files};
use crate::storage::hosting::found::{Found, FoundIn, Unusable};
use crate::storage::hosting::{ReplicaManager, TopicRef};
use crate::storage::now_ms;

/// A `-future` directory, with its log directory, topic and partition.
pub(in crate::storage::hosting) type Leftover = (Arc<LogDirectory>, (String, i32), PathBuf);

impl ReplicaManager {
    /// Looks for the copy of a replica that was not found. Returns its log directory, and the
    /// replica unless that directory is offline.
    pub(in crate::storage::hosting) fn take_copy(
        &self,
        found: &mut [FoundIn],
        topic: &Topic,
        index: i32,
        partition: &controller::Partition,
    ) -> Option<(&Arc<LogDirectory>, Option<Found>)> {
        let named = partition.directory(self.node_id);
        let offline = self.directories.iter().find(|directory| directory.is_offline());
        let key = (topic.name.to_string(), index);
        for (directory, found) in self.directories.iter().zip(found) {
            let Some(future) = found.futures.get(&key) else { continue };
            match fate_of_copy(copy::mark_of(future), directory.id == named, offline.is_some()) {
                Fate::AwaitsSource => return offline.map(|offline| (offline, None)),
                Fate::Replica => {
                    let moved =
                        finish_move(directory, found, topic, index, self.startup.may_be_tiered);
                    if let Some(replica) = moved {
                        return Some((directory, Some(replica)));
                    }
                }
                Fate::Unused => {}
            }
        }
        None
    }

    /// Removes and returns the copies that have not become replicas.
    pub(in crate::storage::hosting) fn take_leftovers(
        &self,
        found: &mut [FoundIn],
    ) -> Vec<Leftover> {
        let mut leftovers = Vec::new();
        for (directory, found) in self.directories.iter().zip(found) {
            let futures = found.futures.drain();
            leftovers.extend(futures.map(|(replica, path)| (directory.clone(), replica, path)));
        }
        leftovers.sort_by(|one, other| one.2.cmp(&other.2));
        leftovers
    }

    /// Starts interrupted moves from the beginning, because the source may have changed in any way
    /// since its copy was written.
    pub(in crate::storage::hosting) fn resume_moves(
        &self,
        leftovers: Vec<Leftover>,
        image: &Image,
    ) {
        for (directory, (topic, index), path) in leftovers {
            let name = replica_name(&topic, index);
            let id = partition_dir::topic_id(&path);
            let known = id.and_then(|id| image.topics.get(&id)?.partitions.get(&index));
            let is_ours = known.is_some_and(|known| known.replicas.contains(&self.node_id));
            let Some(id) = id.filter(|_| is_ours) else {
                if image.unreplayed.is_none() {
                    self.remove_leftover(&directory, &path, &name, false);
                }
                continue;
            };
            let Ok(partition) = self.find(TopicRef::Id(id.0), index) else { continue };
            if partition.directory.is_offline() {
                if self.is_assigned(&partition, &directory) {
                    // The controller would take the replica for online.
                    self.assignments().report(partition.key(), partition.directory.id);
                    directory.set_in_doubt(true);
                }
                continue;
            }
            if !Arc::ptr_eq(&partition.directory, &directory) {
                directory.disclaim(partition.name());
            }
            let has_source = partition.with_log(|_, _| ()).is_some();
            self.remove_leftover(&directory, &path, &name, has_source);
            if let Err(error) = self.start_move(partition, &directory) {
                let path = directory.path.display();
                tracing::warn!("Cannot resume the move of {name} to {path}: {error:?}");
            }
        }
    }

    /// Deletes a copy. One with records and without a source is renamed to `-stray`.
    fn remove_leftover(&self, directory: &LogDirectory, path: &Path, name: &str, has_source: bool) {
        if directory.is_offline() {
            return;
        }
        let removed = if has_source || Log::check_no_records(path).is_ok() {
            copy::discard(path, name).map(|path| self.cluster.removals.add(path, Duration::ZERO))
        } else {
            copy::set_aside(path, name).map(|aside| {
                tracing::warn!(
                    "The source of the unfinished copy {} is gone. Renamed the copy to {}",
                    path.display(),
                    aside.display()
                );
            })
        };
        if let Err(error) = removed {
            directory.fail(&error);
        }
    }
}

/// Completes the move of a replica to this log directory by removing `-future` from its name.
/// `None` if there is no such replica.
fn finish_move(
    directory: &LogDirectory,
    found: &mut FoundIn,
    topic: &Topic,
    index: i32,
    may_be_tiered: bool,
) -> Option<Found> {
    if found.futures.is_empty() || directory.is_offline() {
        return None;
    }
    let future = found.futures.remove(&(topic.name.to_string(), index))?;
    match partition_dir::read_topic_id(&future) {
        Ok(id) if id == Some(topic.id) => {}
        Ok(_) => return None,
        Err(error) => {
            // An empty replica must not take the place of the only copy.
            let why = Unusable::Unopened { path: future.clone(), error: error.into() };
            return Some(Found::unusable(&future, why));
        }
    }
    let path = directory.path.join(partition_dir::replica_name(&topic.name, index));
    if let Ok(Some(conflict)) = partition_dir::name_conflict(&path) {
        let log = Err(Unusable::Unopened { path: future.clone(), error: conflict.into() });
        return Some(Found::new(future, log, 0));
    }
    let config = Arc::new(LogConfig::default());
    let offset = |name| {
        let offsets = offsets(directory, name);
        offsets.get(&(topic.name.to_string(), index)).copied().unwrap_or_default()
    };
    // The checkpoints are written before the last records are copied.
    let is_incomplete = copy::is_incomplete(&future);
    let recovery_point = if is_incomplete { 0 } else { offset(RECOVERY_POINT) };
    let (start_offset, high_watermark) = (offset(LOG_START), offset(REPLICATION));
    let known =
        Known { recovery_point, start_offset, high_watermark, may_be_tiered, ..Known::default() };
    let renamed = disk::rename(&future, &path).and_then(|()| disk::sync_dir(&directory.path));
    let opened = renamed.map_err(LogError::from);
    let opened = opened.and_then(|()| Log::open(&path, known, config, now_ms()));
    if let Ok((log, _)) = &opened {
        let ends: Ends<'_> = [((&*topic.name, index), log.end_offset())].into_iter().collect();
        if let Err(error) = CORRECTED.iter().try_for_each(|name| correct(directory, name, &ends)) {
            directory.fail(&error);
        }
        copy::unmark(&path);
    }
    match &opened {
        Ok(_) if is_incomplete => tracing::warn!(
            "The source of the unfinished copy {} is gone. The copy is now the replica, and may lack the last records",
            future.display()
        ),
        Ok(_) => tracing::info!(
            "{} was moved here from another log directory, as {}",
            path.display(),
            future.display()
        ),
        Err(error) if !concerns_only_files(error) => directory.fail(error),
        Err(_) => {}
    }
    let log = opened.map(|(log, _)| log);
    let log = log.map_err(|error| Unusable::Unopened { path: path.clone(), error });
    Some(Found::new(path, log, offset(REPLICATION)))
}
