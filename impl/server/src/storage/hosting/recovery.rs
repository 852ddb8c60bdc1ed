//! Opens the partitions on the disk when the node starts.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kraftig_host::hash::HashMap;
use kraftig_host::sync::lock;
use kraftig_host::{process, thread};
use kraftig_log::checkpoint::{
    CLEANER, LOG_START, PARTITION_METADATA, RECOVERY_POINT, REPLICATION,
};
use kraftig_log::disk::{self, DiskError};
use kraftig_log::partition_dir::{self, PartitionDir, replica_name};
use kraftig_log::{Known, Log, LogConfig, LogError};
use kraftig_spec::broker::trace::Moment;
use kraftig_spec::controller::{Image, check_topic_name};
use kraftig_spec::types::Offset;
use rustix::process::{Resource, getrlimit};

use super::found::{Found, FoundIn, Removed, Replicas, Unusable};
use super::{ReplicaManager, cores, in_parallel};
use crate::config::Config;
use crate::storage::directories::stored_offsets::{
    CORRECTED, Ends, correct, or_offline, read_offsets, warn_of_short_logs,
};
use crate::storage::directories::{LogDirectory, concerns_only_files, is_out_of_descriptors};
use crate::storage::now_ms;
use crate::storage::shared::TopicConfig;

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

impl ReplicaManager {
    /// Opens the partitions on the disk. After a clean shutdown their indexes are used, otherwise
    /// the unflushed records are read. Must be called before the first [`apply`](Self::apply),
    /// which makes the partitions available. Blocks until all are open or the manager is closed.
    pub fn open(&self) -> Result<(), OpenError> {
        let _making = lock(&self.making);
        if !self.closed.load(Ordering::Acquire) {
            self.trace_shutdown_files(Moment::Opening);
        }
        let opening = Opening::new(&self.closed);
        let list = |directory: &Arc<LogDirectory>| Contents::of(directory, &opening);
        let mut contents: Vec<_> = self.directories.iter().map(list).collect();
        mark_duplicates(&mut contents);
        let partitions = contents.iter().map(|it| it.replicas.len()).sum();
        let config = TopicConfig::of(&Image::default(), &self.settings, self.node_id, "").log;
        let Startup { may_be_tiered, threads, .. } = self.startup;
        let mut all = Vec::new();
        for (directory, contents) in self.directories.iter().zip(contents) {
            let common = Known { clean: directory.was_clean, may_be_tiered, ..Known::default() };
            let (replicas, is_complete, removed) =
                open(directory, &contents, common, &config, threads, &opening);
            // The first image drops their entries, which would otherwise apply to a new log.
            self.directories.add_stale_entries(directory, removed.keys().cloned());
            // A crash may have interrupted a deletion before it removed the entries.
            let removed =
                if directory.was_clean { contents.undeleted(removed) } else { Removed::new() };
            if is_complete {
                directory.set_in_doubt(false);
            }
            for path in contents.deleted {
                self.cluster.removals.add(path, Duration::ZERO);
            }
            all.push(FoundIn { replicas, futures: contents.futures, removed });
            self.add_strays(directory, contents.strays);
        }
        if opening.is_out_of_descriptors() {
            // The logs that were recovered are dropped without a flush, and may have gaps.
            self.directories.iter().filter(|it| !it.was_clean).for_each(|it| it.set_in_doubt(true));
            let limit = getrlimit(Resource::Nofile).current.unwrap_or_default();
            return Err(OpenError::OutOfDescriptors { partitions, limit });
        }
        self.scrub.load();
        *lock(&self.startup.found) = Some(all);
        self.trace_logs_opened();
        Ok(())
    }
}

/// Maximum number of threads that open the partitions of a log directory.
const MAX_RECOVERY_THREADS: usize = 64;

/// How the partitions are opened, and the result.
#[derive(Debug)]
pub(super) struct Startup {
    /// Whether this broker has tiered storage. Logs are opened before their topics are known.
    pub(super) may_be_tiered: bool,
    threads: usize,
    /// The replicas in each log directory, until the first image is applied.
    found: Mutex<Option<Vec<FoundIn>>>,
}

impl Startup {
    pub(super) fn new(config: &Config) -> Self {
        let (may_be_tiered, threads) = (config.tiering.is_some(), recovery_threads(config));
        Self { may_be_tiered, threads, found: Mutex::default() }
    }

    pub(super) fn take_found(&self) -> Option<Vec<FoundIn>> {
        lock(&self.found).take()
    }
}

/// Returns the number of threads that open the partitions of a log directory
/// (`num.recovery.threads.per.data.dir`).
fn recovery_threads(config: &Config) -> usize {
    let configured = config.log.recovery_threads.and_then(|threads| usize::try_from(threads).ok());
    configured.map_or_else(cores, |threads| threads.min(MAX_RECOVERY_THREADS))
}

/// Delay before a retry after a lack of file descriptors or disk space.
const RETRY: Duration = Duration::from_millis(if cfg!(test) { 1 } else { 1000 });
/// Maximum number of waits for file descriptors. Apart from connections, only the logs that are
/// already open use any, so few are released.
const MAX_DESCRIPTOR_WAITS: usize = 10;

/// The process of opening all log directories. It ends early when the node stops or runs out of
/// file descriptors.
#[derive(Debug)]
struct Opening<'a> {
    stops: &'a AtomicBool,
    out_of_descriptors: AtomicBool,
}

impl<'a> Opening<'a> {
    /// Creates the state. `stops` is set when the node stops.
    fn new(stops: &'a AtomicBool) -> Self {
        Self { stops, out_of_descriptors: AtomicBool::new(false) }
    }

    /// Whether the process ended for lack of file descriptors.
    fn is_out_of_descriptors(&self) -> bool {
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

/// The contents of a log directory.
#[derive(Debug, Default)]
struct Contents {
    replicas: Vec<Replica>,
    /// Replicas that were being moved here from another log directory.
    futures: HashMap<(String, i32), PathBuf>,
    /// Replicas whose files are to be deleted.
    deleted: Vec<PathBuf>,
    /// Replicas that were set aside.
    strays: Vec<PathBuf>,
}

impl Contents {
    /// Lists a log directory. It goes offline if that fails.
    fn of(directory: &LogDirectory, opening: &Opening<'_>) -> Self {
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
                Some(PartitionDir::Replica { topic, partition: index })
                    if name != METADATA_DIR && check_topic_name(&topic).is_ok() =>
                {
                    contents.replicas.push(Replica { topic, index, path, duplicate: None });
                }
                Some(PartitionDir::Future) => {
                    if let Some(PartitionDir::Replica { topic, partition }) =
                        name.rsplit_once('.').and_then(|(replica, _)| PartitionDir::parse(replica))
                    {
                        contents.futures.insert((topic, partition), path);
                    }
                }
                Some(PartitionDir::Deleted) => contents.deleted.push(path),
                Some(PartitionDir::Stray) => contents.strays.push(path),
                _ => {}
            }
        }
        Ok(contents)
    }

    /// Returns the replicas of `removed` that have no directory which awaits its deletion.
    fn undeleted(&self, mut removed: Removed) -> Removed {
        let names = self.deleted.iter().filter_map(|path| path.file_stem()?.to_str());
        let deleted: BTreeSet<_> = names.collect();
        removed.retain(|(topic, index), _| !deleted.contains(&*replica_name(topic, *index)));
        removed
    }
}

/// Marks replicas that exist in two log directories. They are not opened, because that would
/// truncate damaged logs. A replica of an earlier topic with the same name is not a duplicate.
fn mark_duplicates(all: &mut [Contents]) {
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

/// Whether a directory with the name of a replica is one. It may belong to the user, or be left
/// from a failed creation.
pub(crate) fn holds_replica(path: &Path) -> Result<bool, DiskError> {
    let is_of_kafka = |name: &String| {
        name == PARTITION_METADATA || Path::new(name).extension() == Some("log".as_ref())
    };
    Ok(disk::list(path)?.iter().any(is_of_kafka))
}

/// Opens the replicas of a log directory. Returns them, whether all of them are open, and those
/// that only the checkpoints have. `common` lacks only the offsets from the checkpoints.
fn open(
    directory: &Arc<LogDirectory>,
    contents: &Contents,
    common: Known,
    config: &Arc<LogConfig>,
    threads: usize,
    opening: &Opening<'_>,
) -> (Replicas, bool, Removed) {
    let offsets = |name| {
        let read = opening.retry_until_done(directory, || read_offsets(directory, name));
        read.map_or_default(|read| or_offline(directory, read))
    };
    let recovery_points = offsets(RECOVERY_POINT);
    let starts = offsets(LOG_START);
    let high_watermarks = offsets(REPLICATION);
    // Only committed records are compacted. The correction below reports a disk's error.
    let cleaned = kraftig_log::checkpoint::read_offsets(&directory.path.join(CLEANER));
    let cleaned = cleaned.unwrap_or_default();
    // The same file, after that correction.
    let compacted = LazyCell::new(|| offsets(CLEANER));
    // Log start offsets count as stored from now on, and the names of removed replicas as free. A
    // crash may have come before their flush.
    let flush = || disk::sync_dir(&directory.path).map_err(LogError::from);
    if !common.clean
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
    let logs = contents.replicas.iter().zip(&opened).filter_map(|(replica, opened)| match opened {
        Some(Some(Ok((log, _)))) => Some(((&*replica.topic, replica.index), log)),
        _ => None,
    });
    let ends: Ends<'_> = logs.clone().map(|(key, log)| (key, log.end_offset())).collect();
    warn_of_short_logs(directory, &recovery_points, &ends);
    // A log may be truncated at its gap, and what follows then is not flushed.
    let lowest_end = |log: &Log| match log.gaps_at_open().first() {
        Some(gap) => end_after_truncation(log, *gap),
        None => log.end_offset(),
    };
    let lowest_ends: Ends<'_> = logs.map(|(key, log)| (key, lowest_end(log))).collect();
    for name in CORRECTED {
        let ends = if name == RECOVERY_POINT { &lowest_ends } else { &ends };
        let corrected = opening.retry_until_done(directory, || correct(directory, name, ends));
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
        let gaps = log.as_ref().map_or_default(Log::gaps_at_open);
        let gap = gaps.iter().copied().find(|gap| compacted.get(&key).is_none_or(|end| gap >= end));
        let (path, has_recovery_point) = (replica.path.clone(), recovery_points.contains_key(&key));
        found.insert(replica.index, Found { path, log, high_watermark, gap, has_recovery_point });
    }
    let is_here = |key: &(String, i32)| {
        found.get(&key.0).is_some_and(|it| it.contains_key(&key.1))
            || contents.futures.contains_key(key)
    };
    let entries = [&recovery_points, &starts, &high_watermarks, &cleaned].into_iter().flatten();
    let removed = entries.filter(|(key, offset)| **offset > 0 && !is_here(key));
    let removed = removed.map(|(key, _)| {
        let [start, end] = [&starts, &recovery_points].map(|it| it.get(key).copied().unwrap_or(0));
        ((key.0.as_str().into(), key.1), start..end)
    });
    let removed = removed.collect();
    (found, is_complete, removed)
}

/// Returns where a truncation at `gap` would end the log: before a hole that reaches up to there.
pub(super) fn end_after_truncation(log: &Log, gap: i64) -> i64 {
    log.holes().truncation_end(Offset(gap)).0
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

#[cfg(test)]
mod tests {
    use kraftig_host::hash::HashSet;
    use kraftig_log::checkpoint;
    use kraftig_spec::types::{DirectoryId, TopicId, Uuid};
    use rustix::io::Errno;
    use tokio::sync::Notify;

    use super::*;

    #[test]
    fn only_a_high_watermark_stays_beyond_the_end_of_its_log() {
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
        for (name, expected) in [(RECOVERY_POINT, 0), (CLEANER, 0), (REPLICATION, 2)] {
            let stored = checkpoint::read_offsets(&path.path().join(name)).unwrap();
            assert_eq!(stored.values().sum::<i64>(), expected, "{name}");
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

    #[test]
    fn the_configured_number_of_threads_opens_the_partitions() {
        let threads = |configured: &str| {
            let properties = [
                ("process.roles", "broker"),
                ("node.id", "2"),
                ("controller.listener.names", "CONTROLLER"),
                ("controller.quorum.voters", "1@localhost:9093"),
                ("num.recovery.threads.per.data.dir", configured),
            ];
            let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let config = Config::from_properties(properties.into()).unwrap();
            let partitions = [(); 10 * MAX_RECOVERY_THREADS];
            let thread = |(): &()| std::thread::current().id();
            let threads = in_parallel(&partitions, recovery_threads(&config), thread);
            threads.into_iter().collect::<HashSet<_>>().len()
        };
        assert_eq!((threads("1"), threads("5"), threads("1000000")), (1, 5, MAX_RECOVERY_THREADS));
    }
}
