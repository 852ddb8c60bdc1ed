//! Selects the log directory of a new partition.

use std::sync::Arc;

use kraftig_log::checkpoint::RECOVERY_POINT;
use kraftig_spec::controller::MetadataVersion;
use kraftig_spec::types::DirectoryId;

use super::ReplicaManager;
use super::creation::New;
use crate::storage::directories::{ALL_UNUSED, LogDirectory, stored_offsets};

impl ReplicaManager {
    /// Whether the `metadata.version` has cordoned directories.
    pub(crate) fn supports_cordons(&self) -> bool {
        self.cluster.metadata.load().has_level(MetadataVersion::CORDONED_DIRECTORIES)
    }

    /// Returns the ids of the readable log directories in `cordoned.log.dirs`.
    pub fn cordoned_directories(&self) -> Vec<DirectoryId> {
        let cordoned = self.directories.iter().filter(|one| one.is_cordoned());
        cordoned.map(|directory| directory.id).filter(|id| *id != DirectoryId::LOST).collect()
    }

    /// Assigns a log directory to each partition that was not found on the disk: the one that was
    /// requested for it, the one in the metadata, or otherwise the one with the fewest partitions
    /// that is not cordoned. `is_first`: the partitions existed before this start. If a log
    /// directory is offline then, it may contain each partition that the metadata does not assign
    /// to another one. Such a partition is offline and must not be recreated. `unused`: the number
    /// of additional partitions by directory that are created on first use.
    pub(super) fn place(&self, to_make: &mut [New<'_>], is_first: bool, unused: &[usize]) {
        let offline = self.directories.iter().position(|directory| directory.is_offline());
        // After a replica was moved, the metadata may still have its previous directory. The
        // recovery points list all partitions that a directory had at the last checkpoint, with or
        // without records.
        let listed: Vec<_> = if is_first && offline.is_some() {
            let listed = |directory: &Arc<LogDirectory>| {
                (!directory.is_offline())
                    .then(|| stored_offsets::offsets(directory, RECOVERY_POINT))
            };
            self.directories.iter().map(listed).collect()
        } else {
            Vec::new()
        };
        let all_unused = (ALL_UNUSED.to_owned(), 0);
        let mut counts = self.count_partitions(to_make);
        counts.iter_mut().zip(unused).for_each(|(count, unused)| *count += unused);
        let mut missing: Vec<(usize, String)> = vec![(0, String::new()); self.directories.len()];
        for new in to_make.iter_mut().filter(|new| new.directory.is_none()) {
            let id = new.partition.directory(self.node_id);
            let has_id =
                |directory: &Arc<LogDirectory>| directory.id == id && id != DirectoryId::LOST;
            let is_new = !is_first && matches!(id, DirectoryId::UNASSIGNED | DirectoryId::ABSENT);
            let key = (new.topic.name.to_string(), new.index);
            let may_hold = |directory: &usize| match listed.get(*directory) {
                Some(Some(listed)) => listed.contains_key(&key) || listed.contains_key(&all_unused),
                _ => true,
            };
            let named = self.directories.iter().position(has_id).filter(may_hold);
            let named = self.take_preferred(&key).filter(|_| !is_first).or(named);
            let chosen = named.or(offline.filter(|_| !is_new)).unwrap_or_else(|| {
                let online = (0..counts.len()).filter(|one| !self.directories[*one].is_offline());
                let open = online.clone().filter(|one| !self.directories[*one].is_cordoned());
                // The controller may not know yet that all are cordoned.
                open.min_by_key(|one| counts[*one]).or(online.min()).unwrap_or_default()
            });
            counts[chosen] += 1;
            if self.directories[chosen].is_offline() {
                let (count, example) = &mut missing[chosen];
                if *count == 0 {
                    *example = format!("{}-{}", new.topic.name, new.index);
                }
                *count += 1;
            }
            new.directory = Some(self.directories[chosen].clone());
        }
        for (directory, (count, example)) in self.directories.iter().zip(missing) {
            if count > 0 {
                tracing::error!(
                    "{count} partitions are offline, such as {example}: they are, or may be, in the log directory {}, which cannot be read. Make it readable and restart the node. To give up its records, remove it from log.dirs; the partitions then start empty",
                    directory.path.display()
                );
            }
        }
    }

    /// Returns the number of partitions by log directory.
    fn count_partitions(&self, found: &[New<'_>]) -> Vec<usize> {
        let mut counts = vec![0; self.directories.len()];
        if counts.len() > 1 {
            let topics = self.topics();
            let hosted = topics.by_id.values().flat_map(|topic| topic.partitions.values());
            let hosted = hosted.map(|partition| &*partition.directory);
            let found = found.iter().filter_map(|new| new.directory.as_ref());
            for directory in hosted.chain(found) {
                let index = self.directories.iter().position(|one| Arc::ptr_eq(one, directory));
                if let Some(index) = index {
                    counts[index] += 1;
                }
            }
            drop(topics);
            self.each_unused(|_, _, directory| counts[directory] += 1);
        }
        counts
    }
}
