//! Creates partitions, with a log from the disk or a new one, and retries failed creations.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use kraftig_host::sync::lock;
use kraftig_log::checkpoint::REPLICATION;
use kraftig_log::partition_dir::replica_name;
use kraftig_log::{Log, LogError};
use kraftig_spec::controller::{self, Topic};
use kraftig_spec::types::TopicId;

use super::found::Unusable;
use super::strays::Stray;
use super::{ReplicaManager, cores, in_parallel};
use crate::storage::directories::{Location, LogDirectory, concerns_only_files};
use crate::storage::now_ms;
use crate::storage::partition::{self, LazyLog, Partition};
use crate::storage::shared::TopicConfig;

/// A partition to create.
pub(super) struct New<'a> {
    pub(super) topic: &'a Arc<Topic>,
    pub(super) index: i32,
    pub(super) partition: &'a controller::Partition,
    pub(super) config: Arc<TopicConfig>,
    /// Its log directory. `None` if it was not found on the disk.
    pub(super) directory: Option<Arc<LogDirectory>>,
    pub(super) log: Option<Box<Log>>,
    pub(super) high_watermark: i64,
    /// The stray directories that have its records, if it was not found under its own name.
    pub(super) strays: Vec<Stray>,
    /// See [`ReplicaManager::mark_emptied`].
    pub(super) is_emptied: bool,
}

impl<'a> New<'a> {
    /// Returns a partition without a log on the disk.
    pub(super) fn empty(
        topic: &'a Arc<Topic>,
        index: i32,
        partition: &'a controller::Partition,
        config: Arc<TopicConfig>,
        directory: Option<Arc<LogDirectory>>,
    ) -> Self {
        let (log, high_watermark, strays, is_emptied) = (None, 0, Vec::new(), false);
        Self { topic, index, partition, config, directory, log, high_watermark, strays, is_emptied }
    }
}

impl ReplicaManager {
    /// Creates partitions in their log directories. Those whose log cannot be created yet are
    /// retried later.
    pub(super) fn make(&self, to_make: Vec<New<'_>>, may_create: bool) -> Vec<Arc<Partition>> {
        let now = now_ms();
        let to_make: Vec<_> = to_make.into_iter().map(Mutex::new).collect();
        let lowered = Mutex::new(BTreeMap::<_, Vec<_>>::new());
        let made = in_parallel(&to_make, cores(), |new| {
            let mut new = lock(new);
            let mut directory = new.directory.take().unwrap_or_else(|| self.directories[0].clone());
            let (mut log, mut is_made) = (None, true);
            if let Some(mut opened) = new.log.take() {
                opened.set_config(new.config.log.clone());
                if let Err(e) = adopt(&mut opened, new.topic.id, now) {
                    directory.fail(&e);
                }
                let key = (new.topic.id, new.index);
                if new.partition.replicas == [self.node_id]
                    && let Err(e) = self.skip_lost_end(key, &mut opened, new.high_watermark, now)
                {
                    directory.fail(&e);
                }
                if opened.end_offset() < new.high_watermark {
                    let entry = ((new.topic.name.clone(), new.index), opened.end_offset());
                    lock(&lowered).entry(directory.id).or_default().push(entry);
                }
                log = Some(LazyLog::from(*opened));
            } else if !directory.is_offline() {
                let path = directory.path.join(replica_name(&new.topic.name, new.index));
                // A follower gets leader epochs from the records.
                let leads = new.partition.leader == Some(self.node_id);
                let epoch = leads.then_some(new.partition.leader_epoch);
                let create = || LazyLog::create(&path, epoch, new.config.log.clone(), now);
                let may_create = may_create && !self.awaits_rename(&new.topic.name, new.index);
                match may_create.then(create) {
                    Some(Ok(created)) => log = Some(created),
                    Some(Err(error)) if concerns_only_files(&error) => {
                        let why = Unusable::Unopened { path: path.clone(), error };
                        directory = self.unusable(new.topic, new.index, &path, &why);
                    }
                    Some(Err(e)) => {
                        directory.fail(&e);
                        is_made = false;
                    }
                    None => is_made = false,
                }
            }
            let known = partition::known(new.partition, new.config.min_insync_replicas);
            let partition = Partition::new(
                new.topic,
                new.index,
                Location::new(&self.directories, directory),
                log,
                new.config.clone(),
                new.high_watermark,
                self.cluster.clone(),
            );
            partition.notice_at_start(new.is_emptied);
            if new.config.tiering.is_some() {
                partition.register_as_tiered(true);
            } else {
                partition.drop_remote_part(now);
            }
            partition.update_metadata(known);
            (Arc::new(partition), is_made)
        });
        // A high watermark beyond the end would be wrong once the log has grown past it.
        for directory in self.directories.iter().filter(|directory| !directory.is_offline()) {
            if let Some(entries) = lock(&lowered).remove(&directory.id) {
                directory.checkpoints().set(REPLICATION, entries);
            }
        }
        let uncreated =
            made.iter().filter(|(_, made)| !made).map(|(partition, _)| partition.clone());
        lock(&self.uncreated).extend(uncreated);
        made.into_iter().map(|(partition, _)| partition).collect()
    }

    /// Retries the creation of partitions that failed before, and the renames that it may wait for.
    pub(crate) fn retry_creation(&self) {
        let _making = lock(&self.making);
        if self.closed.load(Ordering::Acquire) {
            return;
        }
        self.retry_renames();
        let uncreated = std::mem::take(&mut *lock(&self.uncreated));
        if uncreated.is_empty() {
            return;
        }
        let may_create = self.release_names([]);
        let now = now_ms();
        for partition in uncreated {
            let wanted = self
                .hosted(partition.topic_id, partition.index)
                .is_some_and(|hosted| Arc::ptr_eq(&hosted, &partition));
            let may_create = may_create && !self.awaits_rename(&partition.topic, partition.index);
            if wanted
                && !partition.directory.is_offline()
                && !(may_create && create(&partition, now))
            {
                lock(&self.uncreated).push(partition);
            }
        }
    }
}

/// Prepares a log from the disk for this topic: sets a missing topic id, and flushes records that a
/// crash left unflushed if acknowledgements require flushed records.
fn adopt(log: &mut Log, topic: TopicId, now: i64) -> Result<(), LogError> {
    log.assign_topic_id(topic)?;
    if log.config().flush_messages < i64::MAX && log.flushed_offset() < log.end_offset() {
        log.flush(now)?;
    }
    Ok(())
}

/// Creates the log of a partition. Returns `false` on failure.
fn create(partition: &Partition, now: i64) -> bool {
    let path = partition.path();
    let leads = partition.follows().is_none();
    let epoch = leads.then_some(partition.leadership().epoch);
    match Log::create(&path, partition.topic_id, epoch, partition.config().log.clone(), now) {
        Ok(log) => {
            partition.put_log(log);
            true
        }
        Err(e) => {
            if concerns_only_files(&e) {
                tracing::debug!("{}-{}: {e}", partition.topic, partition.index);
            } else {
                partition.directory.fail(&e);
            }
            false
        }
    }
}
