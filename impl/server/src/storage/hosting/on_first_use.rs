//! Partitions that are created on first use.
//!
//! Most partitions of a large cluster are idle. A partition without records on the disk and without
//! other replicas is fully described by the metadata. It needs neither memory nor startup time
//! until the first request for it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kraftig_host::sync::{lock, write_lock};
use kraftig_spec::controller::{self, Topic};
use kraftig_spec::types::{DirectoryId, TopicId};
use kraftig_wire::ErrorCode;

use super::ReplicaManager;
use super::creation::New;
use crate::storage::directories::{ALL_UNUSED, Entries};
use crate::storage::partition::Partition;
use crate::threads::wait;

impl ReplicaManager {
    /// Whether a partition without records can be created on first use.
    pub(super) fn is_unused(&self, partition: &controller::Partition) -> bool {
        partition.replicas == [self.node_id] && self.named_directory(partition).is_some()
    }

    /// Returns the log directory in the metadata. If there are several, a new partition has none
    /// until the controller has received its assignment.
    pub(super) fn named_directory(&self, partition: &controller::Partition) -> Option<usize> {
        match partition.directory(self.node_id) {
            DirectoryId::LOST => None,
            DirectoryId::ABSENT if self.directories.len() == 1 => Some(0),
            id => self.directories.iter().position(|directory| directory.id == id),
        }
    }

    /// Creates a partition on first use.
    pub(super) fn create_on_first_use(
        &self,
        id: TopicId,
        index: i32,
    ) -> Result<Arc<Partition>, ErrorCode> {
        // Held until the partition is registered, so that it is created once, and from current
        // metadata.
        let _making = wait(|| lock(&self.making));
        if self.closed.load(Ordering::Acquire) {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        let (topic, config) = {
            let topics = self.topics();
            let hosted = topics.by_id.get(&id).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
            if let Some(partition) = hosted.partitions.get(&index) {
                return Ok(partition.clone());
            }
            (hosted.topic.clone(), hosted.config.clone())
        };
        let partition = topic.partitions.get(&index).filter(|it| self.is_unused(it));
        let directory = partition.and_then(|partition| self.named_directory(partition));
        let (Some(partition), Some(directory)) = (partition, directory) else {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        };
        let directory = &self.directories[directory];
        let new = New::empty(&topic, index, partition, config, Some(directory.clone()));
        let made = wait(|| {
            let may_create = self.release_names([]);
            self.make(vec![new], may_create).pop()
        });
        let made = made.ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        let mut topics = write_lock(&self.topics);
        if let Some(hosted) = topics.by_id.get_mut(&id) {
            hosted.partitions.insert(index, made.clone());
        }
        Ok(made)
    }

    /// Calls `visit` for each partition of this node that is still unused, with its topic, its
    /// index and the index of its [log directory](Self::directories).
    pub(crate) fn each_unused(&self, mut visit: impl FnMut(&Arc<str>, i32, usize)) {
        // The topics are copied first, because there may be a million partitions to visit. A first
        // use would wait for the read lock meanwhile, and all other requests would wait behind it.
        let topics: Vec<(Arc<Topic>, BTreeSet<i32>)> = {
            let topics = self.topics();
            let used = topics.by_id.values();
            used.map(|it| (it.topic.clone(), it.partitions.keys().copied().collect())).collect()
        };
        for (topic, used) in topics {
            for (index, partition) in &topic.partitions {
                if partition.replicas == [self.node_id]
                    && !used.contains(index)
                    && let Some(directory) = self.named_directory(partition)
                {
                    visit(&topic.name, *index, directory);
                }
            }
        }
    }

    /// Returns the names of all topics with a partition on this node, used or not.
    pub(crate) fn topics_here(&self) -> Vec<Arc<str>> {
        let topics: Vec<(Arc<Topic>, bool)> = {
            let topics = self.topics();
            let is_used = topics.by_id.values();
            is_used.map(|it| (it.topic.clone(), !it.partitions.is_empty())).collect()
        };
        let is_here = |partition: &Arc<controller::Partition>| self.is_unused(partition);
        let here = topics
            .into_iter()
            .filter(|(topic, is_used)| *is_used || topic.partitions.values().any(is_here));
        here.map(|(topic, _)| topic.name.clone()).collect()
    }

    /// Returns the entries for unused partitions in the recovery points of each log directory. They
    /// show which partitions this directory has when another one is offline at startup.
    pub(super) fn unused_entries(&self) -> Vec<Entries> {
        let is_right = self.match_metadata();
        let all = |is_right: &bool| is_right.then(|| (Arc::from(ALL_UNUSED), 0, 0));
        let mut entries: Vec<Entries> =
            is_right.iter().map(|it| all(it).into_iter().collect()).collect();
        if is_right.contains(&false) {
            self.each_unused(|topic, index, directory| {
                if !is_right[directory] {
                    entries[directory].push((topic.clone(), index, 0));
                }
            });
        }
        entries
    }

    /// Returns for each log directory whether it has all partitions that the metadata assigns to
    /// it. The controller may not have received the new assignment of a moved partition yet, or
    /// may have received that of a partition that has not moved yet.
    fn match_metadata(&self) -> Vec<bool> {
        let awaited = self.directories.iter().map(|one| one.awaited.load(Ordering::Acquire));
        let mut is_right: Vec<_> = awaited.map(|moves| moves == 0).collect();
        if is_right.len() == 1 {
            return is_right;
        }
        let topics: Vec<(Arc<Topic>, Vec<Arc<Partition>>)> = {
            let topics = self.topics();
            let used = topics.by_id.values();
            used.map(|it| (it.topic.clone(), it.partitions.values().cloned().collect())).collect()
        };
        for (topic, used) in topics {
            for here in used {
                let place = |one: &Arc<_>| Arc::ptr_eq(one, &here.directory);
                let known = topic.partitions.get(&here.index);
                // A replica that cannot be opened has a placeholder as its directory, and keeps its
                // entries.
                if let Some(named) = known.and_then(|known| self.named_directory(known))
                    && self.directories.iter().position(place).is_some_and(|place| place != named)
                {
                    is_right[named] = false;
                }
            }
        }
        is_right
    }
}
