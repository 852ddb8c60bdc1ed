//! The replicas found on the disk at startup, which the first image uses or sets aside.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kraftig_host::hash::HashMap;
use kraftig_log::checkpoint::RECOVERY_POINT;
use kraftig_log::{Log, LogError, partition_dir};
use kraftig_spec::controller::{self, Image, Topic};
use kraftig_spec::repair::truncates_at_gap;
use kraftig_spec::types::{NodeId, TopicId};

use super::creation::New;
use super::{ReplicaManager, strays};
use crate::storage::directories::{LogDirectory, Mark, Name};
use crate::storage::now_ms;

/// A replica found on the disk.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) path: PathBuf,
    /// Its log, or the reason why it is unusable. In that case nothing was changed.
    pub(super) log: Result<Log, Unusable>,
    /// The high watermark in the last checkpoint.
    pub(super) high_watermark: i64,
    /// The first offset at which a power loss may have taken batches from the middle of the log.
    pub(super) gap: Option<i64>,
    /// Whether the checkpoint of its log directory had a recovery point for it.
    pub(super) has_recovery_point: bool,
}

impl Found {
    /// Returns a replica without a gap, and without a recovery point in the checkpoint.
    pub(super) fn new(path: PathBuf, log: Result<Log, Unusable>, high_watermark: i64) -> Self {
        Self { path, log, high_watermark, gap: None, has_recovery_point: false }
    }

    pub(super) fn unusable(path: &Path, why: Unusable) -> Self {
        Self::new(path.to_owned(), Err(why), 0)
    }

    /// Truncates the log at its gap. If it `may_be_last_copy`, the later records are set aside.
    fn truncate_at_gap(&mut self, may_be_last_copy: bool) -> Result<(), LogError> {
        if let (Some(gap), Ok(log)) = (self.gap, &mut self.log) {
            tracing::warn!(
                "{} may have lost records at offset {gap}. It is truncated there, so that it cannot differ from the other replicas",
                self.path.display()
            );
            if may_be_last_copy {
                let mut bases = log.describe_segments().into_iter().map(|segment| segment.base.0);
                // Unlike a copy, this works on a full disk.
                log.keep_segments_from(bases.find(|base| *base > gap).unwrap_or(gap));
            }
            log.truncate_to(gap, now_ms())?;
        }
        Ok(())
    }

    /// Moves the recovery point past the gaps that stay. A later start would otherwise truncate the
    /// log there, with all records that were appended in between.
    fn keep_gaps(&mut self, directory: &LogDirectory, name: Name) -> Result<(), LogError> {
        if let Ok(log) = &mut self.log
            && !log.gaps_at_open().is_empty()
        {
            let flushed = log.flush(now_ms())?;
            directory.checkpoints().set(RECOVERY_POINT, [(name, flushed)]);
        }
        Ok(())
    }

    /// Closes a log that was never served. One with a gap is not flushed: that would list its
    /// segments in the manifest, and the next start would take the gap for the work of compaction.
    pub(super) fn close(self, directory: &LogDirectory, now: i64) {
        if self.gap.is_some() {
            // A start after a clean shutdown would not find the gap either.
            directory.set_in_doubt(true);
        } else if let Ok(Err(error)) = self.log.map(|log| log.close(now)) {
            // A shutdown forgets the failures before it.
            directory.set_in_doubt(true);
            directory.fail(&error);
        }
    }

    pub(super) fn is_spare(&self) -> bool {
        matches!(self.log, Err(Unusable::SpareDuplicate))
    }

    /// Returns the topic id, if the replica has one.
    pub(super) fn topic_id(&self) -> Option<TopicId> {
        match &self.log {
            Ok(log) => log.topic_id(),
            Err(_) => partition_dir::topic_id(&self.path),
        }
    }
}

/// The replicas of a log directory, by topic and partition.
pub(super) type Replicas = HashMap<String, BTreeMap<i32, Found>>;

/// The replicas that only the checkpoints of a log directory have, with their flushed offsets.
pub(super) type Removed = BTreeMap<Name, Range<i64>>;

/// The replicas found in a log directory.
#[derive(Debug, Default)]
pub(super) struct FoundIn {
    pub(super) replicas: Replicas,
    /// Replicas that were being moved here from another log directory.
    pub(super) futures: HashMap<(String, i32), PathBuf>,
    /// Replicas that it had at a clean shutdown, and that are missing or emptied.
    pub(super) removed: Removed,
}

impl FoundIn {
    /// Whether there is a replica with this name, or the copy of a move.
    pub(super) fn has(&self, topic: &str, index: i32) -> bool {
        self.replicas.get(topic).is_some_and(|replicas| replicas.contains_key(&index))
            || self.futures.contains_key(&(topic.to_owned(), index))
    }

    /// Whether there may be a partition of a topic with this name.
    pub(super) fn has_any_of(&self, topic: &str) -> bool {
        self.replicas.contains_key(topic) || !self.futures.is_empty()
    }
}

/// The reason why a replica on the disk is not served. Its files are not changed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unusable {
    #[error(
        "{error}. {} was not changed. Repair it and restart the node. To give up its records, stop the node and move it out of the log directory; the partition then starts empty",
        .path.display()
    )]
    Unopened { path: PathBuf, error: LogError },
    #[error(
        "it is in both {} and {}, and only one may have all records. Compare them (kraftig dump-log), stop the node, move one of them out of its log directory, and restart the node. If one of the disks has failed before, its copy is probably outdated",
        .path.display(), .other.display()
    )]
    Duplicate { path: PathBuf, other: PathBuf },
    #[error("it is in two log directories, and the cluster needs neither copy")]
    SpareDuplicate,
    #[error(
        "its records are in both {} and {}, which were set aside. Compare them (kraftig dump-log), stop the node, rename the one with the later leader epoch and offset to {name}, and restart the node",
        .path.display(), .other.display()
    )]
    TwoStrays { path: PathBuf, other: PathBuf, name: String },
    #[error(
        "its records are in {}, which cannot get its name back while a log directory is offline or full. Correct that, and restart the node",
        .path.display()
    )]
    StrayWaits { path: PathBuf },
    #[error(
        "it may lack records after a power loss, and cannot be truncated: {0}. Correct that, and restart the node"
    )]
    Untruncated(LogError),
}

/// A log that was on the disk, and its high watermark.
pub(super) type Opened = (Box<Log>, i64);

impl ReplicaManager {
    /// Removes a partition from those found on the disk. Returns its directory, and its log with
    /// the high watermark unless the log cannot be opened.
    pub(super) fn remove_found(
        &self,
        image: &Image,
        found: &mut [FoundIn],
        topic: &Topic,
        index: i32,
        partition: &controller::Partition,
    ) -> Option<(Arc<LogDirectory>, Option<Opened>)> {
        // The unfinished copy of a move would take the place of a spare log.
        let is_moving = |found: &FoundIn| {
            !found.futures.is_empty()
                && found.futures.contains_key(&(topic.name.to_string(), index))
        };
        let is_spare = image.unreplayed.is_none()
            && partition.can_spare(self.node_id)
            && !found.iter().any(is_moving);
        let mut all = self.directories.iter().zip(&mut *found);
        let taken = all
            .find_map(|(directory, found)| Some((directory, take(found, topic, index, is_spare)?)));
        let taken = taken.map(|(directory, replica)| (directory, Some(replica)));
        let (directory, replica) =
            taken.or_else(|| self.take_copy(found, topic, index, partition))?;
        let Some(replica) = replica else { return Some((directory.clone(), None)) };
        Some(self.use_found(image, directory, (topic, index, partition), replica))
    }

    /// Returns the directory of a replica on the disk, and its log with the high watermark unless
    /// the log is unusable.
    pub(super) fn use_found(
        &self,
        image: &Image,
        directory: &Arc<LogDirectory>,
        (topic, index, partition): (&Topic, i32, &controller::Partition),
        mut replica: Found,
    ) -> (Arc<LogDirectory>, Option<Opened>) {
        let truncates = replica.gap.is_some()
            && truncates_at_gap(image, partition, self.node_id, replica.has_recovery_point);
        if !truncates {
            let name = (topic.name.clone(), index);
            replica.keep_gaps(directory, name).unwrap_or_else(|error| directory.fail(&error));
        } else if let Err(error) = replica.truncate_at_gap(!partition.will_follow(self.node_id)) {
            directory.fail(&error);
            // A lack of descriptors or space leaves the directory in use. Even if the log ends at
            // the gap by now, its producers may not match its records.
            directory.set_in_doubt(true);
            replica.log = Err(Unusable::Untruncated(error));
        }
        match replica.log {
            Ok(log) => (directory.clone(), Some((Box::new(log), replica.high_watermark))),
            Err(error) => {
                directory.checkpoints().preserve((topic.name.clone(), index));
                (self.unusable(topic, index, &replica.path, &error), None)
            }
        }
    }

    /// Renames the partitions on the disk that the first image does not contain. Returns their
    /// names.
    pub(super) fn set_aside_unknown(
        &self,
        found: Vec<FoundIn>,
        new: &Image,
    ) -> Vec<(Arc<str>, i32)> {
        let mut strays = Vec::new();
        for (directory, found) in self.directories.iter().zip(found) {
            let left = if new.unreplayed.is_none() {
                self.trace_strays(directory.id, &found.replicas);
                let (left, renamed) = set_aside(directory, found.replicas, &mut strays);
                self.add_strays(directory, renamed);
                left
            } else {
                if !found.replicas.is_empty() {
                    tracing::warn!(
                        "{} has unknown partitions. Their directories are not renamed, because this node cannot read all of the metadata",
                        directory.path.display()
                    );
                }
                found.replicas
            };
            leave(directory, left);
        }
        strays
    }

    /// Marks the checkpoint entries of stray replicas as stale, also those that an unfinished move
    /// has left in its target. A current partition with the same name keeps its entries.
    pub(super) fn forget_strays(&self, strays: &[(Arc<str>, i32)], current: &[New<'_>]) {
        if strays.is_empty() {
            return;
        }
        for directory in self.directories() {
            let is_here = |new: &&New<'_>| {
                new.log.is_some() && new.directory.as_ref().is_some_and(|it| it.id == directory.id)
            };
            let here = current.iter().filter(is_here);
            let here: BTreeSet<_> = here.map(|new| (new.topic.name.clone(), new.index)).collect();
            let stale = strays.iter().filter(|name| !here.contains(name));
            self.directories.add_stale_entries(directory, stale.cloned());
        }
    }

    /// Logs that a replica is unusable, and returns a placeholder for its log directory.
    pub(super) fn unusable(
        &self,
        topic: &Topic,
        index: i32,
        path: &Path,
        why: &Unusable,
    ) -> Arc<LogDirectory> {
        tracing::error!("Partition {}-{index} is offline: {why}", topic.name);
        self.directories.placeholder(path)
    }
}

/// Closes replicas without renaming them, and preserves their checkpoints for a node that knows
/// them.
fn leave(directory: &LogDirectory, replicas: Replicas) {
    for (topic, replicas) in replicas {
        let topic: Arc<str> = topic.into();
        for (index, found) in replicas {
            directory.checkpoints().preserve((topic.clone(), index));
            found.close(directory, now_ms());
        }
    }
}

/// Marks the duplicates that the cluster does not need, so that both copies are set aside. They
/// result from a replica that was removed while its disk had failed, and was then assigned again.
pub(super) fn mark_spare_duplicates(all: &mut [FoundIn], image: &Image, node: NodeId) {
    // The unfinished copy of a move would take the place of both.
    let moving: Vec<_> = all.iter().flat_map(|found| found.futures.keys().cloned()).collect();
    for (topic, replicas) in all.iter_mut().flat_map(|found| &mut found.replicas) {
        for (index, found) in replicas {
            let partition = || image.topic(topic)?.partitions.get(index);
            if matches!(found.log, Err(Unusable::Duplicate { .. }))
                && image.unreplayed.is_none()
                && !moving.contains(&(topic.clone(), *index))
                && partition().is_none_or(|partition| partition.can_spare(node))
            {
                found.log = Err(Unusable::SpareDuplicate);
            }
        }
    }
}

/// Removes a replica from those found on the disk, if it belongs to this topic and not to an
/// earlier one with the same name. Without a topic id that is unknown. Such a log is used unless it
/// `is_spare`.
fn take(found: &mut FoundIn, topic: &Topic, index: i32, is_spare: bool) -> Option<Found> {
    let replicas = found.replicas.get_mut(&*topic.name)?;
    let replica = replicas.get(&index).filter(|found| !found.is_spare())?;
    match (replica.topic_id(), &replica.log) {
        (Some(id), _) if id != topic.id => return None,
        (None, Ok(log)) if log.end_offset() > 0 => {
            if is_spare {
                return None;
            }
            tracing::warn!(
                "{} has no topic id. It is taken for the current topic of this name, because no \
                 other replica is known to have its records",
                replica.path.display()
            );
        }
        _ => {}
    }
    replicas.remove(&index)
}

/// Renames the replicas that the metadata does not need to `-stray`, and adds them to `gone`.
/// Returns the new paths, after the replicas that keep their names: needed duplicates, and those
/// that can neither be opened nor assigned to a topic.
fn set_aside(
    directory: &LogDirectory,
    mut replicas: Replicas,
    gone: &mut Vec<(Arc<str>, i32)>,
) -> (Replicas, Vec<PathBuf>) {
    let mut renamed = Vec::new();
    for (topic, replicas) in &mut replicas {
        let topic: Arc<str> = topic.as_str().into();
        let keeps_name = |found: &Found| match &found.log {
            Ok(_) | Err(Unusable::SpareDuplicate) => false,
            Err(Unusable::Unopened { .. }) => found.topic_id().is_none(),
            Err(_) => true,
        };
        for (index, found) in replicas.extract_if(.., |_, found| !keeps_name(found)) {
            let (is_spare, has_id) = (found.is_spare(), found.topic_id().is_some());
            let aside = match found.log {
                Ok(mut log) => {
                    let stored = strays::store_offsets(&mut log, found.high_watermark, found.gap);
                    if let Err(error) = stored {
                        tracing::warn!("{topic}-{index} cannot be taken back later: {error}");
                        directory.fail(&error);
                    }
                    log.set_aside()
                }
                Err(_) => partition_dir::set_aside(&found.path).map_err(LogError::from),
            };
            if let Ok(path) = &aside {
                directory.note_rename();
                renamed.push(path.clone());
            }
            match aside {
                Ok(path) if is_spare => tracing::warn!(
                    "{topic}-{index}: {}. Renamed this one to {}",
                    Unusable::SpareDuplicate,
                    path.display()
                ),
                Ok(path) if !has_id => tracing::warn!(
                    "{topic}-{index} has no topic id in partition.metadata. Renamed its directory to {}",
                    path.display()
                ),
                Ok(path) => tracing::warn!(
                    "The cluster's metadata does not assign {topic}-{index} with this topic id to this broker. Renamed its directory to {}",
                    path.display()
                ),
                Err(e) => {
                    directory.fail(&e);
                    directory.rename_later(found.path, Mark::Stray);
                }
            }
            gone.push((topic.clone(), index));
        }
        for found in replicas.values() {
            if let Err(error) = &found.log {
                tracing::warn!("Ignoring {}: {error}", found.path.display());
            }
        }
    }
    (replicas, renamed)
}
