//! Applies metadata images: creates, configures and deletes partitions, and updates their leaders.

use std::cell::LazyCell;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use imbl::ordmap::DiffItem;
use kraftig_host::clock::Instant;
use kraftig_host::sync::{lock, write_lock};
use kraftig_log::partition_dir::replica_name;
use kraftig_log::{Log, LogError};
use kraftig_mutable::mutable;
use kraftig_spec::controller::record::{BROKER_RESOURCE, TOPIC_RESOURCE};
use kraftig_spec::controller::{self, Assignment, Image, Topic};
use kraftig_spec::types::{DirectoryId, TopicId};

use super::directory::LogDirectory;
use super::location::Location;
use super::partition::{self, LazyLog, Partition};
use super::recovery::{Found, Unusable};
use super::renames::Mark;
use super::roles::RoleChanges;
use super::strays::Stray;
use super::topic_config::TopicConfig;
use super::{FoundIn, HostedTopic, ReplicaManager, cores, in_parallel, now_ms, recovery};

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

type TopicChange<'a> = DiffItem<'a, 'a, TopicId, Arc<Topic>>;

/// The changes of this node's partitions that an image requires, apart from deletions.
struct Plan<'a> {
    to_make: Vec<New<'a>>,
    /// Existing partitions with their new metadata.
    to_update: Vec<(Arc<Partition>, &'a Arc<controller::Partition>)>,
    /// Existing partitions that have changed, and that the metadata has in the directory `LOST`.
    shown_lost: Vec<Arc<Partition>>,
    /// The number of new unused partitions by log directory.
    new_unused: Vec<usize>,
}

/// A log that was on the disk, and its high watermark.
pub(super) type Opened = (Box<Log>, i64);

/// Whether a replica has to process a change. Most changes are of directories only, and the
/// partition may be locked by a write to a slow disk. A leader always needs the latest partition
/// epoch.
fn needs_update(old: &controller::Partition, new: &controller::Partition) -> bool {
    (old.leader, old.leader_epoch) != (new.leader, new.leader_epoch)
        || old.isr != new.isr
        || old.replicas != new.replicas
        || new.replicas.len() > 1 && old.partition_epoch != new.partition_epoch
}

#[mutable]
impl ReplicaManager {
    /// Updates this node's partitions from the image `old`, which was applied before, to `new`. The
    /// first `new` must be at least as recent as the metadata log was when the node started:
    /// partitions on the disk that it does not contain are renamed to `-stray`. No known partition
    /// is recreated while an offline log directory may contain it. Blocks. Does nothing after
    /// [`close`](Self::close).
    pub fn apply(&self, old: &Image, new: &Image) {
        let making = lock(&self.making);
        if self.closed.load(Ordering::Acquire) {
            return;
        }
        let mut found = lock(&self.found).take();
        let is_first = found.is_some();
        if let Some(found) = &mut found {
            recovery::mark_spare_duplicates(found, new, self.node_id);
        }
        let empty = Image::default();
        let old = if is_first { &empty } else { old };

        // Deletions come first, because a recreated topic uses the same directory names.
        let changes: Vec<_> = old.topics.diff(&new.topics).collect();
        let mut gone = Vec::new();
        let mut roles = RoleChanges::default();
        self.apply_deletions(&changes, &mut roles, &mut gone);
        let defaults = Arc::new(TopicConfig::of(new, &self.settings, self.node_id, ""));
        let Plan { mut to_make, to_update, shown_lost, new_unused } =
            self.plan(&changes, new, &defaults, found.as_deref_mut(), &mut roles);
        if is_first {
            self.mark_emptied(&mut to_make);
        }
        let mut found = found.unwrap_or_default();
        let leftovers = self.take_leftovers(&mut found);
        let strays = self.set_aside_unknown(found, new);
        self.forget_strays(&strays, &to_make);
        let may_create = self.stale_entries.forget(&self.directories, gone);
        self.settle_strays(new, &mut to_make, !may_create);
        self.place(&mut to_make, is_first, &new_unused);
        let made = self.make(to_make, may_create);
        self.assignments.supported.store(new.has_directory_assignment(), Ordering::Relaxed);
        let assignments = if new.has_directory_assignment() {
            self.assignments_of(new, &made)
        } else {
            Vec::new()
        };
        let follow = made.iter().filter(|partition| partition.follows().is_some());
        let follow: Vec<_> = follow.map(|partition| partition.key()).collect();
        let topics = changes.iter().filter_map(|change| match change {
            DiffItem::Add(_, topic) | DiffItem::Update { new: (_, topic), .. } => Some(*topic),
            DiffItem::Remove(..) => None,
        });
        self.publish(topics, &made, |topic| self.topic_config(new, topic, &defaults));
        // Only for partitions that are visible to requests.
        self.assignments.extend(assignments);
        for key in follow {
            self.cluster.to_follow.add(key);
        }
        let configured = self.apply_configs(old, new, &defaults);
        if is_first {
            // Locked only for the first image: later, housekeeping may hold this lock for minutes,
            // which must not delay the metadata or the controller.
            *lock(&self.serving) = true;
        }
        drop(making);
        // Without the lock `making`: an append to a slow disk locks its partition, and must not
        // delay the first use of others.
        for (here, config) in configured {
            here.set_config(config);
        }
        for (here, partition) in to_update {
            here.update_metadata(partition::known(partition, here.config().min_insync_replicas));
        }
        self.trace_metadata(old, new);
        self.contain_in(new, &shown_lost);
        self.resume_moves(leftovers, new);
        self.cluster.notify_leaderships();
        roles.log();
    }

    /// Deletes the partitions of deleted topics, and those that were reassigned to other brokers.
    fn apply_deletions(
        &self,
        changes: &[TopicChange<'_>],
        roles: &mut RoleChanges,
        gone: &mut Vec<(Arc<str>, i32)>,
    ) {
        for change in changes {
            match change {
                DiffItem::Remove(_, topic) => {
                    roles.remove(topic, self.node_id);
                    self.delete(topic, gone);
                }
                DiffItem::Update { old: (_, before), new: (_, topic) } => {
                    self.delete_reassigned(before, topic, gone);
                }
                DiffItem::Add(..) => {}
            }
        }
    }

    /// Determines the partitions to create and to update. At startup, removes those that the image
    /// `new` contains from the ones `found` on the disk.
    fn plan<'a>(
        &self,
        changes: &[TopicChange<'a>],
        new: &Image,
        defaults: &Arc<TopicConfig>,
        mut found: Option<&mut [FoundIn]>,
        roles: &mut RoleChanges,
    ) -> Plan<'a> {
        // At startup, a missing partition may be in a log directory that is offline.
        let may_wait =
            found.is_none() || !self.directories.iter().any(|directory| directory.is_offline());
        let is_first = found.is_some();
        let mut to_make = Vec::new();
        let mut to_update = Vec::new();
        let mut shown_lost = Vec::new();
        let mut new_unused = vec![0; self.directories.len()];
        for change in changes {
            let (before, topic) = match *change {
                DiffItem::Add(_, topic) => (None, topic),
                DiffItem::Update { old: (_, before), new: (_, topic) } => (Some(before), topic),
                DiffItem::Remove(..) => continue,
            };
            // Evaluated lazily: the configuration may list thousands of throttled replicas, and
            // most changes do not need it.
            let config = LazyCell::new(|| self.topic_config(new, &topic.name, defaults));
            let is_found = found
                .as_deref()
                .unwrap_or_default()
                .iter()
                .any(|found| found.has_any_of(&topic.name));
            for (index, partition) in &topic.partitions {
                let known = before.and_then(|before| before.partitions.get(index));
                if known.is_some_and(|known| known == partition) {
                    continue;
                }
                roles.add(&topic.name, known.map(|known| &**known), partition, self.node_id);
                if !partition.replicas.contains(&self.node_id) {
                    continue;
                }
                if let Some(known) = known
                    && let Some(here) = self.hosted(topic.id, *index)
                {
                    if partition.directory(self.node_id) == DirectoryId::LOST {
                        shown_lost.push(here.clone());
                    }
                    if needs_update(known, partition) {
                        to_update.push((here, partition));
                    }
                    continue;
                }
                let found = found
                    .as_deref_mut()
                    .filter(|_| is_found)
                    .and_then(|found| self.remove_found(new, found, topic, *index, partition));
                let strays = if is_first && found.is_none() {
                    self.needed_strays((topic.id, *index), partition)
                } else {
                    Vec::new()
                };
                let named = self.named_directory(partition);
                if let Some(named) = named.filter(|_| found.is_none() && may_wait)
                    && strays.is_empty()
                    && self.is_unused(partition)
                    && !(new.has_directory_assignment() && partition.directories.is_empty())
                {
                    new_unused[named] += usize::from(known.is_none());
                    continue;
                }
                let (directory, log) = found.unzip();
                let (log, high_watermark) = log.flatten().unzip();
                let new = New::empty(topic, *index, partition, Arc::clone(&config), directory);
                to_make.push(New {
                    log,
                    high_watermark: high_watermark.unwrap_or_default(),
                    strays,
                    ..new
                });
            }
        }
        Plan { to_make, to_update, shown_lost, new_unused }
    }

    /// Renames the partitions on the disk that the first image does not contain. Returns their
    /// names.
    fn set_aside_unknown(&self, found: Vec<FoundIn>, new: &Image) -> Vec<(Arc<str>, i32)> {
        let mut strays = Vec::new();
        for (directory, found) in self.directories.iter().zip(found) {
            let left = if new.unreplayed.is_none() {
                self.trace_strays(directory.id, &found.replicas);
                let (left, renamed) = recovery::set_aside(directory, found.replicas, &mut strays);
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
            self.leave(directory, left);
        }
        strays
    }

    /// Marks the checkpoint entries of stray replicas as stale, also those that an unfinished move
    /// has left in its target. A current partition with the same name keeps its entries.
    fn forget_strays(&self, strays: &[(Arc<str>, i32)], current: &[New<'_>]) {
        if strays.is_empty() {
            return;
        }
        for directory in &self.directories {
            let is_here = |new: &&New<'_>| {
                new.log.is_some() && new.directory.as_ref().is_some_and(|it| it.id == directory.id)
            };
            let here = current.iter().filter(is_here);
            let here: BTreeSet<_> = here.map(|new| (new.topic.name.clone(), new.index)).collect();
            let stale = strays.iter().filter(|name| !here.contains(name));
            self.stale_entries.add(directory, stale.cloned());
        }
    }

    fn topic_config(
        &self,
        image: &Image,
        topic: &str,
        defaults: &Arc<TopicConfig>,
    ) -> Arc<TopicConfig> {
        if image.configs.contains_key(&controller::ConfigResource::topic(topic)) {
            Arc::new(TopicConfig::of(image, &self.settings, self.node_id, topic))
        } else {
            defaults.clone()
        }
    }

    /// Removes a partition from those found on the disk. Returns its directory, and its log with
    /// the high watermark unless the log cannot be opened.
    fn remove_found(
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
        let taken = all.find_map(|(directory, found)| {
            Some((directory, recovery::take(found, topic, index, is_spare)?))
        });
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
        // In a comparison, a log with a gap would pass for a complete one.
        if (partition.will_follow(self.node_id) || controller::is_compared(image, partition))
            && let Err(error) = replica.truncate_at_gap()
        {
            directory.fail(&error);
            // A lack of descriptors or space leaves the directory in use.
            if replica.log.as_ref().is_ok_and(|log| Some(log.end_offset()) > replica.gap) {
                lock(&self.unrecovered).insert(directory.path.to_path_buf());
                replica.log = Err(Unusable::Untruncated(error));
            }
        }
        match replica.log {
            Ok(log) => (directory.clone(), Some((Box::new(log), replica.high_watermark))),
            Err(error) => {
                directory.preserve_checkpoints(topic.name.clone(), index);
                (self.unusable(topic, index, &replica.path, &error), None)
            }
        }
    }

    /// Closes replicas without renaming them, and preserves their checkpoints for a node that knows
    /// them.
    fn leave(&self, directory: &LogDirectory, replicas: recovery::Replicas) {
        for (topic, replicas) in replicas {
            let topic: Arc<str> = topic.into();
            for (index, found) in replicas {
                directory.preserve_checkpoints(topic.clone(), index);
                self.close_found(directory, found, now_ms());
            }
        }
    }

    /// Closes a log that was never served. One with a gap is not flushed: that would list its
    /// segments in the manifest, and the next start would take the gap for the work of compaction.
    pub(super) fn close_found(&self, directory: &LogDirectory, found: Found, now: i64) {
        if found.gap.is_some() {
            // A start after a clean shutdown would not find the gap either.
            lock(&self.unrecovered).insert(directory.path.to_path_buf());
        } else if let Ok(Err(error)) = found.log.map(|log| log.close(now)) {
            directory.fail(&error);
        }
    }

    /// Logs that a replica is unusable, and returns a placeholder for its log directory.
    fn unusable(
        &self,
        topic: &Topic,
        index: i32,
        path: &Path,
        why: &Unusable,
    ) -> Arc<LogDirectory> {
        tracing::error!("Partition {}-{index} is offline: {why}", topic.name);
        Arc::new(LogDirectory::unreadable(path, self.directory_gone.clone()))
    }

    /// Creates partitions in their log directories. Those whose log cannot be created yet are
    /// retried later.
    pub(super) fn make(&self, to_make: Vec<New<'_>>, may_create: bool) -> Vec<Arc<Partition>> {
        let now = now_ms();
        let to_make: Vec<_> = to_make.into_iter().map(Mutex::new).collect();
        let made = in_parallel(&to_make, cores(), |new| {
            let mut new = lock(new);
            let mut directory = new.directory.take().unwrap_or_else(|| self.directories[0].clone());
            let mut log = new.log.take().map(LazyLog::opened);
            let mut is_made = true;
            if let Some(LazyLog::Built { log, .. }) = &mut log {
                log.set_config(new.config.log.clone());
                if let Err(e) = adopt(log, new.topic.id, now) {
                    directory.fail(&e);
                }
                if new.partition.replicas == [self.node_id]
                    && let Err(e) = self.skip_lost_end(log, now)
                {
                    directory.fail(&e);
                }
            } else if !directory.is_offline() {
                let path = directory.path.join(replica_name(&new.topic.name, new.index));
                // A follower gets leader epochs from the records.
                let leads = new.partition.leader == Some(self.node_id);
                let epoch = leads.then_some(new.partition.leader_epoch);
                let create = || LazyLog::create(&path, epoch, new.config.log.clone(), now);
                let may_create = may_create && !self.awaits_rename(&new.topic.name, new.index);
                match may_create.then(create) {
                    Some(Ok(created)) => log = Some(created),
                    Some(Err(error)) if recovery::concerns_only_files(&error) => {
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
                Location::new(&self.candidates, directory),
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
        let may_create = self.stale_entries.forget(&self.directories, []);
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

    /// Returns the directory assignments to report to the controller: those that differ from the
    /// metadata.
    fn assignments_of(&self, image: &Image, made: &[Arc<Partition>]) -> Vec<Assignment> {
        let online = made.iter().filter(|partition| !partition.directory.is_offline());
        let assignment = |partition: &Arc<Partition>| {
            let known = image.topics.get(&partition.topic_id)?.partitions.get(&partition.index)?;
            let directory = partition.directory.id;
            (known.directory(self.node_id) != directory).then_some(Assignment {
                topic_id: partition.topic_id,
                partition: partition.index,
                directory,
            })
        };
        online.filter_map(assignment).collect()
    }

    /// Makes the partitions in `made` and the current topics visible to requests.
    fn publish<'a>(
        &self,
        changed: impl Iterator<Item = &'a Arc<Topic>>,
        made: &[Arc<Partition>],
        config: impl Fn(&str) -> Arc<TopicConfig>,
    ) {
        let mut topics = write_lock(&self.topics);
        for topic in changed {
            topics.ids.insert(topic.name.clone(), topic.id);
            match topics.by_id.entry(topic.id) {
                Entry::Occupied(mut hosted) => hosted.get_mut().topic = topic.clone(),
                Entry::Vacant(new) => {
                    let (topic, config, partitions) =
                        (topic.clone(), config(&topic.name), BTreeMap::new());
                    new.insert(HostedTopic { topic, config, partitions });
                }
            }
        }
        for made in made.chunk_by(|one, next| one.topic_id == next.topic_id) {
            let Some(topic) = topics.by_id.get_mut(&made[0].topic_id) else { continue };
            let made = made.iter().map(|partition| (partition.index, partition.clone()));
            if topic.partitions.is_empty() {
                // Ascending insertions would leave the nodes of the tree half empty.
                topic.partitions = made.collect();
            } else {
                topic.partitions.extend(made);
            }
        }
    }

    /// Returns the partitions whose configuration has changed. The caller has to update them.
    fn apply_configs(
        &self,
        old: &Image,
        new: &Image,
        defaults: &Arc<TopicConfig>,
    ) -> Vec<(Arc<Partition>, Arc<TopicConfig>)> {
        let mut changed = Vec::new();
        let mut all = false;
        for change in old.configs.diff(&new.configs) {
            let (DiffItem::Add(resource, _)
            | DiffItem::Remove(resource, _)
            | DiffItem::Update { new: (resource, _), .. }) = change;
            match resource.resource_type {
                TOPIC_RESOURCE => changed.push(resource.name.clone()),
                BROKER_RESOURCE => all = true,
                _ => {}
            }
        }
        if changed.is_empty() && !all {
            return Vec::new();
        }
        let changed: Vec<_> = {
            let topics = self.topics();
            let ids = changed.iter().filter_map(|name| topics.ids.get(name));
            let changed = ids.filter_map(|id| topics.by_id.get(id));
            let topic = |hosted: &HostedTopic| hosted.topic.clone();
            if all {
                topics.by_id.values().map(topic).collect()
            } else {
                changed.map(topic).collect()
            }
        };
        let mut configured = Vec::new();
        for topic in changed {
            // Computed before the lock is acquired, because requests wait for it.
            let config = self.topic_config(new, &topic.name, defaults);
            let mut topics = write_lock(&self.topics);
            let Some(hosted) = topics.by_id.get_mut(&topic.id) else { continue };
            hosted.config = config.clone();
            configured.extend(hosted.partitions.values().map(|one| (one.clone(), config.clone())));
        }
        configured
    }

    /// Deletes this node's partitions of a topic, and adds their names to `gone`.
    fn delete(&self, topic: &Topic, gone: &mut Vec<(Arc<str>, i32)>) {
        let hosted = {
            let mut topics = write_lock(&self.topics);
            if topics.ids.get(&topic.name) == Some(&topic.id) {
                topics.ids.remove(&topic.name);
            }
            topics.by_id.remove(&topic.id)
        };
        self.delete_partitions(hosted.into_iter().flat_map(|it| it.partitions.into_values()), gone);
    }

    /// Deletes the partitions of a topic that were reassigned to other nodes, and adds their names
    /// to `gone`.
    fn delete_reassigned(&self, before: &Topic, topic: &Topic, gone: &mut Vec<(Arc<str>, i32)>) {
        let was_here = |index| {
            let before = before.partitions.get(index);
            before.is_some_and(|partition| partition.replicas.contains(&self.node_id))
        };
        let elsewhere =
            topic.partitions.iter().filter(|(_, it)| !it.replicas.contains(&self.node_id));
        let elsewhere: Vec<_> =
            elsewhere.map(|(index, _)| index).filter(|index| was_here(*index)).collect();
        if elsewhere.is_empty() {
            return;
        }
        let hosted: Vec<_> = {
            let mut topics = write_lock(&self.topics);
            let Some(hosted) = topics.by_id.get_mut(&topic.id) else { return };
            elsewhere.into_iter().filter_map(|index| hosted.partitions.remove(index)).collect()
        };
        self.delete_partitions(hosted, gone);
    }

    /// Deletes partitions that are no longer visible to requests. Pending requests fail.
    fn delete_partitions(
        &self,
        partitions: impl IntoIterator<Item = Arc<Partition>>,
        gone: &mut Vec<(Arc<str>, i32)>,
    ) {
        for partition in partitions {
            gone.push((partition.topic.clone(), partition.index));
            // The placeholder of an unusable replica has the path of that replica.
            let path = &*partition.directory.path;
            if !self.directories.iter().any(|one| Arc::ptr_eq(one, &partition.directory))
                && let Some(directory) =
                    self.directories.iter().find(|one| path.parent() == Some(&one.path))
            {
                recovery::set_unusable_aside(directory, path);
            }
            let delay = Duration::from_millis(partition.config().file_delete_delay_ms);
            match partition.take_log().map(Log::delete) {
                Some(Ok(Some(path))) => lock(&self.deleted).push((Instant::now() + delay, path)),
                Some(Err(e)) => {
                    partition.directory.fail(&e);
                    partition.directory.rename_later(partition.path(), Mark::Delete);
                }
                // It never had a directory.
                Some(Ok(None)) | None => {}
            }
            self.cluster.damages.forget(partition.key());
            partition.register_as_tiered(false);
            self.past_traffic.add_all(&partition.traffic);
        }
        self.more_deleted.notify_one();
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
            if recovery::concerns_only_files(&e) {
                tracing::debug!("{}-{}: {e}", partition.topic, partition.index);
            } else {
                partition.directory.fail(&e);
            }
            false
        }
    }
}
