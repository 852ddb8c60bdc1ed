//! Applies metadata images: determines the partitions to create, configure and delete, and updates
//! their leaders.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use imbl::ordmap::DiffItem;
use kraftig_host::sync::{lock, write_lock};
use kraftig_mutable::mutable;
use kraftig_spec::controller::record::{BROKER_RESOURCE, TOPIC_RESOURCE};
use kraftig_spec::controller::{self, Assignment, Image, Topic};
use kraftig_spec::types::{DirectoryId, NodeId, TopicId};

use super::creation::New;
use super::found::{FoundIn, mark_spare_duplicates};
use super::roles::RoleChanges;
use super::{HostedTopic, ReplicaManager};
use crate::storage::partition::{self, Partition};
use crate::storage::shared::TopicConfig;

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
    /// The partitions that this node leads from now on, although it was not in sync.
    led_unclean: Vec<(&'a Topic, i32)>,
}

/// Whether an election has made `id` the leader although it was out of sync. After a crash of all
/// replicas, one that was in sync also recovers, but it usually lacks nothing.
fn leads_unclean(before: &controller::Partition, now: &controller::Partition, id: NodeId) -> bool {
    let was_in_sync = [&before.isr, &before.elr, &before.last_known_elr].map(|it| it.contains(&id));
    now.recovering && now.leader == Some(id) && now.replicas.len() > 1 && was_in_sync == [false; 3]
}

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
        let mut found = self.startup.take_found();
        let is_first = found.is_some();
        if let Some(found) = &mut found {
            mark_spare_duplicates(found, new, self.node_id);
        }
        let removed = found.as_ref().map(|found| self.removed_only_replicas(found, new));
        let empty = Image::default();
        let old = if is_first { &empty } else { old };

        // Deletions come first, because a recreated topic uses the same directory names.
        let changes: Vec<_> = old.topics.diff(&new.topics).collect();
        let mut gone = Vec::new();
        let mut roles = RoleChanges::default();
        self.apply_deletions(&changes, &mut roles, &mut gone);
        let defaults = Arc::new(TopicConfig::of(new, &self.settings, self.node_id, ""));
        let Plan { mut to_make, to_update, shown_lost, new_unused, led_unclean } =
            self.plan(&changes, new, &defaults, found.as_deref_mut(), &mut roles);
        if is_first {
            self.mark_emptied(&mut to_make);
        }
        let mut found = found.unwrap_or_default();
        let leftovers = self.take_leftovers(&mut found);
        let strays = self.set_aside_unknown(found, new);
        self.forget_strays(&strays, &to_make);
        let may_create = self.release_names(gone);
        self.settle_strays(new, &mut to_make, !may_create);
        self.place(&mut to_make, is_first, &new_unused);
        let made = self.make(to_make, may_create);
        self.assignments().supported.store(new.has_directory_assignment(), Ordering::Relaxed);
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
        self.assignments().extend(assignments);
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
        for (topic, index) in led_unclean {
            self.note_unclean_leader(topic, index);
        }
        for (here, partition) in to_update {
            here.update_metadata(partition::known(partition, here.config().min_insync_replicas));
            here.give_up_inactive(|id| new.brokers.get(&id).is_some_and(|it| it.is_active()));
        }
        self.trace_metadata(old, new);
        self.give_up_removed(removed.unwrap_or_default());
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
        let mut led_unclean = Vec::new();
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
                if known.is_some_and(|known| leads_unclean(known, partition, self.node_id)) {
                    led_unclean.push((&**topic, *index));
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
        Plan { to_make, to_update, shown_lost, new_unused, led_unclean }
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
}
