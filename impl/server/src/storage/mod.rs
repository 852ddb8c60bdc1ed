//! The partitions of this node and their log directories. They follow the metadata, and are closed
//! when the node stops.

mod directories;
mod flush;
mod hosting;
mod partition;
mod shared;
mod upkeep;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, RwLock};

use arc_swap::ArcSwap;
use kraftig_host::clock::{self, Instant};
use kraftig_host::hash::{HashMap, HashSet};
use kraftig_host::sync::{lock, read_lock};
use kraftig_host::thread;
use kraftig_log::disk::DiskError;
use kraftig_log::partition_dir::PartitionDir;
use kraftig_spec::controller::{Image, Settings, Topic};
use kraftig_spec::types::{DirectoryId, NodeId, TopicId, Uuid};
use kraftig_wire::ErrorCode;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use crate::config::Config;
use crate::trace::BrokerTrace;

use directories::checkpoints::StaleEntries;
use directories::directory::LogDirectory;
use directories::location::Candidates;
use hosting::found::FoundIn;
use hosting::housekeeping::Intervals;
use hosting::moves::Moves;
use hosting::recovery::recovery_threads;
use shared::assignments::Assignments;
use shared::cluster::Cluster;
use shared::topic_config::TopicConfig;
use upkeep::cleaner::Cleaner;
use upkeep::scrub::Scrub;

pub(crate) use flush::flush;
pub(crate) use hosting::observe::trace_shutdown_files;
pub use hosting::recovery::OpenError;
pub(crate) use hosting::recovery::holds_replica;
pub(crate) use kraftig_spec::partition::{Isolation, Reader};
pub(crate) use partition::observe::describe_batches;
use partition::trace::Tracer;
pub(crate) use partition::validate::{MAX_DECOMPRESSED, Prepared, Refusal, prepare};
pub(crate) use partition::{
    Aborts, Appended, Commit, Extent, FetchPosition, Figures, Located, Next, Offered, Partition,
    Readable, ReplicaFetch, Source, Taken, Visible, Waiter, Wanted,
};
pub(crate) use shared::catalogs::{Prefix, RemotePartition};
pub(crate) use shared::cluster::Key;
pub(crate) use shared::remote_reads::{Download, RemoteJob, RemoteReads, Search, Window};
pub(crate) use shared::traffic::{COUNTS, Count, Traffic};

/// A log directory of this node. If it is readable, it is formatted and locked.
#[derive(Clone, Debug)]
pub struct LogDir {
    /// The path.
    pub path: PathBuf,
    /// Its `directory.id`, or `None` if the directory is unreadable.
    pub id: Option<DirectoryId>,
    /// Whether the last node that used it shut down cleanly, as shown by `.kafka_cleanshutdown`.
    pub clean: bool,
}

/// The partitions of this node.
#[derive(Debug)]
pub struct ReplicaManager {
    node_id: NodeId,
    pub(crate) settings: Arc<Settings>,
    /// `fetch.max.bytes`.
    fetch_max_bytes: usize,
    /// `remote.fetch.max.wait.ms`.
    pending_wait_ms: u32,
    pub(crate) directories: Vec<Arc<LogDirectory>>,
    /// The same directories, shared with the partitions.
    candidates: Arc<Candidates>,
    /// Notified when a directory goes offline.
    directory_gone: Arc<Notify>,
    topics: RwLock<Topics>,
    /// Whether each of `directories` had a clean shutdown.
    clean: Vec<bool>,
    /// Whether this broker has tiered storage. Logs are opened before their topics are known.
    may_be_tiered: bool,
    /// Number of threads that open the partitions of a directory.
    recovery_threads: usize,
    /// The replicas found in each of `directories`, until the first image is applied.
    found: Mutex<Option<Vec<FoundIn>>>,
    /// The replicas that were set aside, and may be needed again.
    strays: Mutex<hosting::strays::Strays>,
    /// Log directories with replicas that were not recovered after a crash. They must not be marked
    /// as cleanly shut down.
    unrecovered: Mutex<HashSet<PathBuf>>,
    /// Partitions whose log could not be created, for retries.
    uncreated: Mutex<Vec<Arc<Partition>>>,
    /// Held while partitions are created and deleted. Acquired before the other locks.
    pub(crate) making: Mutex<()>,
    /// Whether the manager is closed or about to close. No partition is opened, created or deleted
    /// after that.
    pub(crate) closed: AtomicBool,
    /// The directories of deleted partitions, and the time of their removal.
    deleted: Mutex<Vec<(Instant, PathBuf)>>,
    /// Notified when `deleted` changes.
    more_deleted: Arc<Notify>,
    /// Whether the partitions are those of the metadata: true from the first image until the
    /// shutdown. Housekeeping holds the lock while it works, so that the shutdown does not overlap
    /// with it.
    serving: Mutex<bool>,
    stale_entries: StaleEntries,
    /// Replicas whose log directory differs from the metadata.
    assignments: Arc<Assignments>,
    moves: Moves,
    intervals: Intervals,
    pub(crate) cleaner: Cleaner,
    scrub: Scrub,
    cluster: Arc<Cluster>,
    /// The traffic of deleted partitions.
    pub(crate) past_traffic: Traffic,
}

#[derive(Debug, Default)]
struct Topics {
    by_id: HashMap<TopicId, HostedTopic>,
    ids: HashMap<Arc<str>, TopicId>,
}

/// A topic of the cluster and its partitions on this node.
#[derive(Debug)]
struct HostedTopic {
    /// The topic in the last applied image.
    topic: Arc<Topic>,
    config: Arc<TopicConfig>,
    /// The partitions, without those that will be [created on first use](hosting::on_first_use).
    partitions: BTreeMap<i32, Arc<Partition>>,
}

/// The reference to a topic in a request. Newer versions use the id instead of the name.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TopicRef<'a> {
    Name(&'a str),
    Id(Uuid),
}

/// Returns the time in milliseconds since 1970.
pub(crate) fn now_ms() -> i64 {
    clock::unix_ms()
}

impl ReplicaManager {
    /// Creates a manager for `directories`. [`open`](Self::open) opens the partitions. `metadata`
    /// is the current image.
    pub fn new(
        config: &Config,
        settings: Arc<Settings>,
        metadata: Arc<ArcSwap<Image>>,
        directories: &[LogDir],
    ) -> Arc<Self> {
        let directory_gone = Arc::new(Notify::new());
        let taken = directories.iter().map(|dir| {
            let gone = directory_gone.clone();
            Arc::new(match dir.id {
                Some(id) => LogDirectory::new(&dir.path, id, gone, directories.len()),
                None => LogDirectory::unreadable(&dir.path, gone),
            })
        });
        let taken: Vec<_> = taken.collect();
        hosting::placement::cordon(&taken, config);
        let cluster = Arc::new(Cluster::new(config, metadata));
        Arc::new(Self {
            node_id: config.node_id,
            settings,
            fetch_max_bytes: usize::try_from(config.broker.fetch_max_bytes).unwrap_or_default(),
            pending_wait_ms: config.broker.remote_fetch_max_wait_ms.unsigned_abs(),
            candidates: Arc::new(Candidates(taken.clone())),
            directories: taken,
            directory_gone,
            topics: RwLock::default(),
            clean: directories.iter().map(|dir| dir.clean).collect(),
            may_be_tiered: config.tiering.is_some(),
            recovery_threads: recovery_threads(config),
            found: Mutex::default(),
            strays: Mutex::default(),
            unrecovered: Mutex::new(
                directories.iter().filter(|dir| !dir.clean).map(|dir| dir.path.clone()).collect(),
            ),
            uncreated: Mutex::default(),
            making: Mutex::default(),
            closed: AtomicBool::new(false),
            deleted: Mutex::default(),
            more_deleted: Arc::new(Notify::new()),
            serving: Mutex::new(false),
            stale_entries: StaleEntries::default(),
            assignments: cluster.assignments.clone(),
            moves: Moves::default(),
            intervals: Intervals::new(config),
            cleaner: Cleaner::new(&config.cleaner),
            scrub: Scrub::new(config, directories.len()),
            cluster,
            past_traffic: Traffic::default(),
        })
    }

    /// Enables traces of all replicas. Must be called before the first [`apply`](Self::apply).
    pub(crate) fn enable_trace(&self, trace: BrokerTrace) {
        for directory in &self.directories {
            lock(&directory.checkpoints).trace = trace.clone();
        }
        // Called once, so the tracer is not set yet.
        let _ = self.cluster.tracer.set(Arc::new(Tracer::new(trace)));
    }

    /// Returns the trace of this broker.
    pub(crate) fn trace(&self) -> BrokerTrace {
        self.cluster.tracer.get().map(|tracer| tracer.trace.clone()).unwrap_or_default()
    }

    /// Returns the trace and a new number for a `WriteTxnMarkers` request, if there is a trace.
    pub(crate) fn trace_of_markers(&self) -> Option<(&BrokerTrace, u64)> {
        let tracer = self.cluster.tracer.get()?;
        Some((&tracer.trace, tracer.marker_requests.fetch_add(1, Ordering::Relaxed)))
    }

    /// The same for a Produce request that this broker sends to itself.
    pub(crate) fn trace_of_own_write(&self) -> Option<(&BrokerTrace, u64)> {
        let tracer = self.cluster.tracer.get()?;
        Some((&tracer.trace, tracer.own_writes.fetch_add(1, Ordering::Relaxed)))
    }

    /// Returns the time of a monotonic clock in milliseconds.
    pub(crate) fn clock(&self) -> i64 {
        self.cluster.clock()
    }

    /// Returns a partition, or the error if this node does not serve it.
    pub(crate) fn find(
        &self,
        topic: TopicRef<'_>,
        index: i32,
    ) -> Result<Arc<Partition>, ErrorCode> {
        let topics = self.topics();
        let hosted = match topic {
            TopicRef::Name(name) => {
                let id = topics.ids.get(name).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
                topics.by_id.get(id).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?
            }
            TopicRef::Id(id) => {
                topics.by_id.get(&TopicId(id)).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?
            }
        };
        if let Some(partition) = hosted.partitions.get(&index) {
            return Ok(partition.clone());
        }
        let Some(partition) = hosted.topic.partitions.get(&index) else {
            return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        };
        if !self.is_unused(partition) {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        let id = hosted.topic.id;
        drop(topics);
        self.create_on_first_use(id, index)
    }

    /// Returns the name of a topic of the cluster.
    pub(crate) fn topic_name(&self, topic: TopicRef<'_>) -> Option<Arc<str>> {
        let topics = self.topics();
        match topic {
            TopicRef::Name(name) => topics.ids.get_key_value(name).map(|(name, _)| name.clone()),
            TopicRef::Id(id) => {
                topics.by_id.get(&TopicId(id)).map(|hosted| hosted.topic.name.clone())
            }
        }
    }

    /// `fetch.max.bytes`.
    pub(crate) fn fetch_max_bytes(&self) -> usize {
        self.fetch_max_bytes
    }

    /// Returns `remote.fetch.max.wait.ms`.
    pub(crate) fn pending_wait_ms(&self) -> u32 {
        self.pending_wait_ms
    }

    /// Returns when all log directories are offline. Then the node must stop.
    pub async fn all_directories_offline(&self) {
        loop {
            // Created before the check, so that no change is missed.
            let gone = self.directory_offline();
            if self.directories.iter().all(|directory| directory.is_offline()) {
                return;
            }
            gone.await;
        }
    }

    /// Completes when a log directory goes offline after the future was created.
    pub(crate) fn directory_offline(&self) -> Notified<'_> {
        self.directory_gone.notified()
    }

    /// Returns the ids of the log directories that have failed since the start.
    pub(crate) fn failed_directories(&self) -> Vec<DirectoryId> {
        let failed = self.directories.iter().filter(|directory| directory.is_offline());
        failed.map(|directory| directory.id).filter(|id| *id != DirectoryId::LOST).collect()
    }

    /// Handles a disk error of a file in a log directory. A segment that cannot be read is
    /// verified instead: it is damaged, or its log was truncated meanwhile.
    pub(crate) fn fail(&self, error: &DiskError) {
        if let Some(base) = partition::unreadable_segment(error)
            && let Some(partition) = self.owner_of(&error.path)
        {
            partition.suspect(base);
            return;
        }
        let holds = |directory: &&Arc<LogDirectory>| error.path.starts_with(&directory.path);
        if let Some(directory) = self.directories.iter().find(holds) {
            directory.fail(error);
        }
    }

    /// Returns the partition whose directory has this file.
    fn owner_of(&self, file: &Path) -> Option<Arc<Partition>> {
        let name = file.parent()?.file_name()?.to_str()?;
        let PartitionDir::Replica { topic, partition } = PartitionDir::parse(name)? else {
            return None;
        };
        let id = *self.topics().ids.get(topic.as_str())?;
        self.hosted(id, partition)
    }

    /// Writes the log start offsets of these partitions to the checkpoint, so that deleted records
    /// do not reappear after a crash. Returns `false` on failure.
    pub(crate) async fn persist_starts(&self, partitions: &[Arc<Partition>]) -> bool {
        let places = || partitions.iter().map(|one| one.directory.id).collect::<Vec<_>>();
        loop {
            let before = places();
            let mut is_written = !partitions.iter().any(|one| one.directory.is_offline());
            for directory in &self.directories {
                let here = partitions.iter().filter(|one| Arc::ptr_eq(&one.directory, directory));
                let here: Vec<_> = here.collect();
                is_written &= here.is_empty() || directory.write_start_offsets(&here).await;
            }
            // A partition that has moved meanwhile needs the entry in its new directory.
            if places() == before {
                return is_written;
            }
        }
    }

    /// Returns the number of ISR shrinks, expansions and failed changes of partitions that this
    /// broker leads.
    pub(crate) fn isr_changes(&self) -> [u64; 3] {
        self.cluster.isr_changes.counts()
    }

    /// Counts an ISR change that the controller has refused or not answered.
    pub(crate) fn isr_change_failed(&self) {
        self.cluster.isr_changes.failed();
    }

    fn topics(&self) -> std::sync::RwLockReadGuard<'_, Topics> {
        read_lock(&self.topics)
    }

    /// Completes when this node becomes the leader of partitions with followers, after the future
    /// was created.
    pub(crate) fn leads_more(&self) -> Notified<'_> {
        self.cluster.leads_more.notified()
    }

    /// Whether followers may not have received the latest elections of this node yet.
    pub(crate) fn has_recent_leaderships(&self) -> bool {
        self.cluster.has_news()
    }

    /// Waits for partitions whose ISR has to change, and returns them.
    pub(crate) async fn next_to_alter(&self) -> Vec<Arc<Partition>> {
        self.hosted_partitions(self.cluster.to_alter.next().await)
    }

    /// Schedules another request for the ISR of a partition.
    pub(crate) fn alter_again(&self, partition: &Partition) {
        self.cluster.to_alter.add(partition.key());
    }

    /// Waits for partitions with a new leader or leader epoch to follow, and returns them.
    pub(crate) async fn next_to_follow(&self) -> Vec<Arc<Partition>> {
        self.hosted_partitions(self.cluster.to_follow.next().await)
    }

    /// Returns the current replicas of those partitions that this node has.
    pub(crate) fn hosted_partitions(&self, keys: BTreeSet<Key>) -> Vec<Arc<Partition>> {
        keys.into_iter().filter_map(|(topic, index)| self.hosted(topic, index)).collect()
    }

    fn hosted(&self, topic: TopicId, index: i32) -> Option<Arc<Partition>> {
        self.topics().by_id.get(&topic)?.partitions.get(&index).cloned()
    }

    /// Returns the log directories in the order of `log.dirs`.
    pub(crate) fn directories(&self) -> &[Arc<LogDirectory>] {
        &self.directories
    }

    /// Returns all partitions, except those that will be [created on first use](hosting::on_first_use).
    pub(crate) fn partitions(&self) -> Vec<Arc<Partition>> {
        self.topics().by_id.values().flat_map(|topic| topic.partitions.values().cloned()).collect()
    }
}

/// Minimum number of items for which threads are started.
const MIN_PARALLEL_ITEMS: usize = 64;

/// Returns the number of threads for work that is limited by the processor.
fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Calls `work` for each item, on `threads` threads if there are many items. The results are in the
/// order of the items.
fn in_parallel<T: Sync, R: Send>(
    items: &[T],
    threads: usize,
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    let threads = if items.len() < MIN_PARALLEL_ITEMS { 1 } else { threads };
    thread::map(items, threads, work)
}
