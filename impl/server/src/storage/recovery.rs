//! Opens the partitions on the disk when the node starts.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kraftig_host::hash::HashMap;
use kraftig_host::{process, thread};
use kraftig_log::checkpoint::{
    CLEANER, CheckpointError, LOG_START, PARTITION_METADATA, RECOVERY_POINT, REPLICATION,
};
use kraftig_log::disk::{self, DiskError};
use kraftig_log::partition_dir::{self, PartitionDir};
use kraftig_log::{Known, Log, LogConfig, LogError, copy};
use kraftig_spec::controller::{Image, Topic, check_topic_name};
use kraftig_spec::types::{NodeId, TopicId};

use super::directory::{LogDirectory, is_out_of_descriptors};
use super::renames::Mark;
use super::stored_offsets::{
    CHECKPOINTS, Ends, correct, offsets, or_offline, read_offsets, warn_of_short_logs,
};
use super::{FoundIn, in_parallel, now_ms, strays};

/// The directory of the metadata log, which belongs to the quorum.
const METADATA_DIR: &str = "__cluster_metadata-0";

/// The reason why the node cannot start with its log directories.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Each partition with records has an open file, and the limit of open files is lower than the
    /// number of partitions.
    #[error(
        "the log directories have {partitions} partitions, but the process can open only {limit} files. Raise the limit (ulimit -n, LimitNOFILE of systemd) above the number of partitions"
    )]
    OutOfDescriptors {
        /// The number of partitions in the log directories.
        partitions: usize,
        /// The limit of open files.
        limit: u64,
    },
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

/// Whether an error concerns only the files that it names. Other errors mean a disk failure or a
/// lack of resources.
pub(super) fn concerns_only_files(error: &LogError) -> bool {
    let (LogError::Disk(disk) | LogError::Checkpoint(CheckpointError::Disk(disk))) = error else {
        return true;
    };
    matches!(
        disk.source.kind(),
        ErrorKind::NotFound
            | ErrorKind::NotADirectory
            | ErrorKind::IsADirectory
            | ErrorKind::AlreadyExists
            | ErrorKind::DirectoryNotEmpty
            | ErrorKind::CrossesDevices
            | ErrorKind::PermissionDenied
            | ErrorKind::InvalidData
            | ErrorKind::InvalidInput
            | ErrorKind::UnexpectedEof
    )
}

/// Delay before a retry after a lack of file descriptors or disk space.
const RETRY: Duration = Duration::from_millis(if cfg!(test) { 1 } else { 1000 });
/// Maximum number of waits for file descriptors. Apart from connections, only the logs that are
/// already open use any, so few are released.
const MAX_DESCRIPTOR_WAITS: usize = 10;

/// The process of opening all log directories. It ends early when the node stops or runs out of
/// file descriptors.
#[derive(Debug)]
pub(super) struct Opening<'a> {
    stops: &'a AtomicBool,
    out_of_descriptors: AtomicBool,
}

impl<'a> Opening<'a> {
    /// Creates the state. `stops` is set when the node stops.
    pub(super) fn new(stops: &'a AtomicBool) -> Self {
        Self { stops, out_of_descriptors: AtomicBool::new(false) }
    }

    /// Whether the process ended for lack of file descriptors.
    pub(super) fn is_out_of_descriptors(&self) -> bool {
        self.out_of_descriptors.load(Ordering::Acquire)
    }

    /// Runs `work`, which has to succeed before the log directory is used, because a skipped
    /// replica would be recreated. Retries while file descriptors or disk space are lacking.
    /// `None`: the directory is offline, or the process has ended.
    fn retry_until_done<T>(
        &self,
        directory: &LogDirectory,
        work: impl Fn() -> Result<T, LogError>,
    ) -> Option<Result<T, LogError>> {
        let mut waits = 0;
        while !directory.is_offline()
            && !self.stops.load(Ordering::Acquire)
            && !self.is_out_of_descriptors()
            && !process::is_killed()
        {
            match work() {
                Err(error) if !concerns_only_files(&error) => {
                    directory.fail(&error);
                    waits += usize::from(is_out_of_descriptors(&error));
                }
                done => return Some(done),
            }
            if waits > MAX_DESCRIPTOR_WAITS {
                self.out_of_descriptors.store(true, Ordering::Release);
            } else if !directory.is_offline() {
                thread::sleep_for_remedy(RETRY);
            }
        }
        None
    }
}

/// A replica in a log directory, as named by its directory.
#[derive(Clone, Debug)]
struct Replica {
    topic: String,
    index: i32,
    path: PathBuf,
    /// The path of a copy of the same replica in another log directory.
    duplicate: Option<PathBuf>,
}

impl Replica {
    fn new(topic: String, index: i32, path: PathBuf) -> Self {
        Self { topic, index, path, duplicate: None }
    }
}

/// The contents of a log directory.
#[derive(Debug, Default)]
pub(super) struct Contents {
    replicas: Vec<Replica>,
    /// Replicas that were being moved here from another log directory.
    futures: Vec<Replica>,
    /// Replicas whose files are to be deleted.
    pub(super) deleted: Vec<PathBuf>,
    /// Replicas that were set aside.
    pub(super) strays: Vec<PathBuf>,
}

impl Contents {
    /// Lists a log directory. It goes offline if that fails.
    pub(super) fn of(directory: &LogDirectory, opening: &Opening<'_>) -> Self {
        match opening.retry_until_done(directory, || Ok(Self::list(&directory.path)?)) {
            Some(Ok(contents)) => return contents,
            Some(Err(error)) => directory.fail(&error),
            None => {}
        }
        Self::default()
    }

    /// Ignores files and directories without a name of Kafka's format, which belong to others.
    fn list(directory: &Path) -> Result<Self, DiskError> {
        let mut contents = Self::default();
        for name in disk::list(directory)? {
            let path = directory.join(&name);
            match PartitionDir::parse(&name) {
                Some(PartitionDir::Replica { topic, partition })
                    if name != METADATA_DIR && check_topic_name(&topic).is_ok() =>
                {
                    contents.replicas.push(Replica::new(topic, partition, path));
                }
                Some(PartitionDir::Future) => {
                    let replica = name.rsplit_once('.').and_then(|(replica, _)| {
                        match PartitionDir::parse(replica) {
                            Some(PartitionDir::Replica { topic, partition }) => {
                                Some((topic, partition))
                            }
                            _ => None,
                        }
                    });
                    let future = replica.map(|(topic, index)| Replica::new(topic, index, path));
                    contents.futures.extend(future);
                }
                Some(PartitionDir::Deleted) => contents.deleted.push(path),
                Some(PartitionDir::Stray) => contents.strays.push(path),
                _ => {}
            }
        }
        Ok(contents)
    }

    /// Returns the number of replicas.
    pub(super) fn count(&self) -> usize {
        self.replicas.len()
    }

    /// Removes and returns the future replicas, by topic and partition.
    pub(super) fn take_futures(&mut self) -> HashMap<(String, i32), PathBuf> {
        let futures = std::mem::take(&mut self.futures).into_iter();
        futures.map(|replica| ((replica.topic, replica.index), replica.path)).collect()
    }
}

/// Marks replicas that exist in two log directories. They are not opened, because that would
/// truncate damaged logs. A replica of an earlier topic with the same name is not a duplicate.
pub(super) fn mark_duplicates(all: &mut [Contents]) {
    let mut seen: HashMap<(String, i32), &mut Replica> = HashMap::default();
    for replica in all.iter_mut().flat_map(|contents| &mut contents.replicas) {
        let key = (replica.topic.clone(), replica.index);
        let Some(first) = seen.get_mut(&key) else {
            seen.insert(key, replica);
            continue;
        };
        let is_replica = |replica: &Replica| holds_replica(&replica.path).unwrap_or(true);
        let ids = [&**first, &*replica].map(|replica| partition_dir::topic_id(&replica.path));
        let differ = matches!(ids, [Some(first), Some(second)] if first != second);
        if !differ && is_replica(first) && is_replica(replica) {
            first.duplicate = Some(replica.path.clone());
            replica.duplicate = Some(first.path.clone());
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

/// Whether a directory with the name of a replica is one. It may belong to the user, or be left
/// from a failed creation.
pub(crate) fn holds_replica(path: &Path) -> Result<bool, DiskError> {
    let is_of_kafka = |name: &String| {
        name == PARTITION_METADATA || Path::new(name).extension() == Some("log".as_ref())
    };
    Ok(disk::list(path)?.iter().any(is_of_kafka))
}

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
}

impl Found {
    pub(super) fn unusable(path: &Path, why: Unusable) -> Self {
        Self { path: path.to_owned(), log: Err(why), high_watermark: 0, gap: None }
    }

    /// Truncates the log at its gap, so that a follower fetches what is missing. It would otherwise
    /// rejoin the ISR without committed records. Only for a log that is not the last copy: the gap
    /// may be harmless.
    pub(super) fn truncate_at_gap(&mut self) -> Result<(), LogError> {
        if let (Some(gap), Ok(log)) = (self.gap, &mut self.log) {
            tracing::warn!(
                "{} may have lost records at offset {gap}. It is truncated there, and fetches the rest from its leader",
                self.path.display()
            );
            log.truncate_to(gap, now_ms())?;
        }
        Ok(())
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

/// Opens the replicas of a log directory. Returns them, and whether all of them are open. `common`
/// lacks only the offsets from the checkpoints.
pub(super) fn open(
    directory: &Arc<LogDirectory>,
    contents: &Contents,
    common: Known,
    config: &Arc<LogConfig>,
    threads: usize,
    opening: &Opening<'_>,
) -> (Replicas, bool) {
    let offsets = |name| {
        let read = opening.retry_until_done(directory, || read_offsets(directory, name));
        read.map(|read| or_offline(directory, read)).unwrap_or_default()
    };
    let recovery_points = offsets(RECOVERY_POINT);
    let starts = offsets(LOG_START);
    let high_watermarks = offsets(REPLICATION);
    // Only committed records are compacted. The correction below reports a disk's error.
    let cleaned = kraftig_log::checkpoint::read_offsets(&directory.path.join(CLEANER));
    let cleaned = cleaned.unwrap_or_default();
    // The same file, after that correction.
    let compacted = LazyCell::new(|| offsets(CLEANER));
    // Log start offsets count as stored from now on. A crash may have interrupted their flush.
    let flush = || disk::sync_dir(&directory.path).map_err(LogError::from);
    if !common.clean
        && !starts.is_empty()
        && let Some(Err(error)) = opening.retry_until_done(directory, flush)
    {
        directory.fail(&error);
    }
    let now = now_ms();
    let opened = in_parallel(&contents.replicas, threads, |replica| {
        let key = (replica.topic.clone(), replica.index);
        let known = Known {
            recovery_point: recovery_points.get(&key).copied().unwrap_or_default(),
            start_offset: starts.get(&key).copied().unwrap_or_default(),
            high_watermark: high_watermarks.get(&key).copied().unwrap_or_default(),
            compacted_end: cleaned.get(&key).copied().unwrap_or_default(),
            ..common
        };
        if let Some(other) = &replica.duplicate {
            let (path, other) = (replica.path.clone(), other.clone());
            return Some(Some(Err(Unusable::Duplicate { path, other })));
        }
        let opened =
            opening.retry_until_done(directory, || open_log(&replica.path, known, config, now))?;
        let unopened = |error| Unusable::Unopened { path: replica.path.clone(), error };
        Some(opened.map_err(unopened).transpose())
    });
    let ends: Ends<'_> = contents
        .replicas
        .iter()
        .zip(&opened)
        .filter_map(|(replica, opened)| match opened {
            Some(Some(Ok((log, _)))) => Some(((&*replica.topic, replica.index), log.end_offset())),
            _ => None,
        })
        .collect();
    warn_of_short_logs(directory, &recovery_points, &ends);
    for name in CHECKPOINTS {
        // After a power loss, high watermarks are often too high. Space is freed only after the
        // start, so they do not wait for it.
        let corrected = match name {
            REPLICATION => Some(correct(directory, name, &ends)),
            _ => opening.retry_until_done(directory, || correct(directory, name, &ends)),
        };
        if let Some(Err(error)) = corrected {
            directory.fail(&error);
        }
    }
    let mut found = Replicas::default();
    let mut is_complete = true;
    for (replica, opened) in contents.replicas.iter().zip(opened) {
        is_complete &= matches!(opened, Some(None | Some(Ok(_))));
        let Some(Some(opened)) = opened else { continue };
        let mut log = opened.map(|(log, recovery)| {
            log_recovery(&replica.topic, replica.index, &log, &recovery);
            log
        });
        let found = found.entry(replica.topic.clone()).or_default();
        let key = (replica.topic.clone(), replica.index);
        let high_watermark = high_watermarks.get(&key).copied().unwrap_or_default();
        if let Ok(log) = &mut log {
            // This removes the transactions that ended below the high watermark.
            log.last_stable_offset(high_watermark);
        }
        let gaps = log.as_ref().map(Log::gaps_at_open).unwrap_or_default();
        let gap = gaps.iter().copied().find(|gap| compacted.get(&key).is_none_or(|end| gap >= end));
        found.insert(replica.index, Found { path: replica.path.clone(), log, high_watermark, gap });
    }
    (found, is_complete)
}

/// Opens the log in `path`. Returns `None` if that directory holds no replica.
fn open_log(
    path: &Path,
    known: Known,
    config: &Arc<LogConfig>,
    now: i64,
) -> Result<Option<(Log, kraftig_log::Recovery)>, LogError> {
    // Looking for one file is faster than listing all.
    let has_metadata = disk::exists(&path.join(PARTITION_METADATA));
    if !has_metadata.unwrap_or_default() && !holds_replica(path)? {
        return Ok(None);
    }
    let (log, recovery) = Log::open(path, known, config.clone(), now)?;
    if !known.clean && log.log_start() > known.start_offset {
        // Its start offset counts as stored, but the removal of segments may not be durable yet.
        disk::sync_dir(path)?;
    }
    Ok(Some((log, recovery)))
}

pub(super) fn log_recovery(topic: &str, index: i32, log: &Log, recovery: &kraftig_log::Recovery) {
    if let Some(damage) = &recovery.damage_kept {
        tracing::warn!("{topic}-{index}: {damage}. The later records remain in the log");
    }
    if let Some(damage) = &recovery.damage {
        tracing::warn!(
            "{topic}-{index}: {damage}. Removed {} bytes from there to the end",
            recovery.bytes_lost
        );
    }
    if let Some(start) = recovery.ignored_start {
        tracing::warn!(
            "{topic}-{index}: {LOG_START} has {start}, but the log ends at {}. It starts at {} instead",
            log.end_offset(),
            log.log_start()
        );
    }
}

/// Removes a replica from those found on the disk, if it belongs to this topic and not to an
/// earlier one with the same name. Without a topic id that is unknown. Such a log is used unless it
/// `is_spare`.
pub(super) fn take(
    found: &mut FoundIn,
    topic: &Topic,
    index: i32,
    is_spare: bool,
) -> Option<Found> {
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

/// Completes the move of a replica to this log directory by removing `-future` from its name.
/// `None` if there is no such replica.
pub(super) fn finish_move(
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
    if partition_dir::topic_id(&future) != Some(topic.id) {
        return None;
    }
    let path = directory.path.join(partition_dir::replica_name(&topic.name, index));
    if let Ok(Some(conflict)) = partition_dir::name_conflict(&path) {
        let log = Err(Unusable::Unopened { path: future.clone(), error: conflict.into() });
        return Some(Found { log, path: future, high_watermark: 0, gap: None });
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
        if let Err(error) = CHECKPOINTS.iter().try_for_each(|name| correct(directory, name, &ends))
        {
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
    Some(Found { log, path, high_watermark: offset(REPLICATION), gap: None })
}

/// Renames the replicas that the metadata does not need to `-stray`, and adds them to `gone`.
/// Returns the new paths, after the replicas that keep their names: needed duplicates, and those
/// that can neither be opened nor assigned to a topic.
pub(super) fn set_aside(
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
            let is_spare = found.is_spare();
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
            renamed.extend(aside.as_ref().ok().cloned());
            match aside {
                Ok(path) if is_spare => tracing::warn!(
                    "{topic}-{index}: {}. Renamed this one to {}",
                    Unusable::SpareDuplicate,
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

/// Renames the directory of an unusable replica to `-stray` when its topic is deleted.
pub(super) fn set_unusable_aside(directory: &LogDirectory, path: &Path) {
    let is_own = partition_dir::exists_with_exact_name(path).unwrap_or_default();
    if is_own && holds_replica(path).unwrap_or_default() {
        match partition_dir::set_aside(path) {
            Ok(aside) => tracing::warn!(
                "The topic of the unusable replica {} was deleted. Renamed the directory to {}",
                path.display(),
                aside.display()
            ),
            Err(error) if error.is_out_of_room() => {
                directory.fail(&error);
                directory.rename_later(path.to_owned(), Mark::Stray);
            }
            Err(error) => tracing::warn!("{error}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use kraftig_log::checkpoint;
    use kraftig_spec::types::{DirectoryId, Uuid};
    use rustix::io::Errno;
    use tokio::sync::Notify;

    use super::*;

    #[test]
    fn no_checkpoint_stays_beyond_the_end_of_its_log() {
        let path = tempfile::tempdir().unwrap();
        let directory =
            LogDirectory::new(path.path(), DirectoryId(Uuid([7; 16])), Arc::default(), 1);
        let config = Arc::new(LogConfig::default());
        let replica = path.path().join("t-0");
        Log::create(&replica, TopicId::default(), None, config.clone(), 0)
            .unwrap()
            .flush(0)
            .unwrap();
        for name in [RECOVERY_POINT, REPLICATION, CLEANER] {
            checkpoint::write_offsets(&path.path().join(name), [("t", 0, 2)].into_iter()).unwrap();
        }
        let (contents, stops) = (Contents::list(path.path()).unwrap(), AtomicBool::new(false));
        open(&Arc::new(directory), &contents, Known::default(), &config, 1, &Opening::new(&stops));
        for name in CHECKPOINTS {
            let stored = checkpoint::read_offsets(&path.path().join(name)).unwrap();
            assert!(stored.values().all(|offset| *offset == 0), "{name}: {stored:?}");
        }
    }

    #[test]
    fn a_lack_of_descriptors_ends_the_opening() {
        let path = Path::new("/nowhere");
        let id = DirectoryId(Uuid([7; 16]));
        let directory = LogDirectory::new(path, id, Arc::new(Notify::new()), 1);
        let stops = AtomicBool::new(false);
        let opening = Opening::new(&stops);
        let error = || DiskError {
            action: "open",
            path: path.to_owned(),
            source: std::io::Error::from(Errno::MFILE),
        };
        assert!(opening.retry_until_done(&directory, || Err::<(), _>(error().into())).is_none());
        assert!(opening.is_out_of_descriptors() && !directory.is_offline());
        assert!(opening.retry_until_done(&directory, || Ok(())).is_none(), "others end too");
    }
}
