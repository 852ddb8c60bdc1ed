//! Deletes partitions. Their files are removed after a delay.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::sync::write_lock;
use kraftig_log::{Log, partition_dir};
use kraftig_spec::controller::Topic;

use super::ReplicaManager;
use super::recovery::holds_replica;
use crate::storage::directories::{LogDirectory, Mark};
use crate::storage::partition::Partition;

impl ReplicaManager {
    /// Deletes this node's partitions of a topic, and adds their names to `gone`.
    pub(super) fn delete(&self, topic: &Topic, gone: &mut Vec<(Arc<str>, i32)>) {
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
    pub(super) fn delete_reassigned(
        &self,
        before: &Topic,
        topic: &Topic,
        gone: &mut Vec<(Arc<str>, i32)>,
    ) {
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
                set_unusable_aside(directory, path);
            }
            let delay = Duration::from_millis(partition.config().file_delete_delay_ms);
            match partition.take_log().map(Log::delete) {
                Some(Ok(Some(path))) => {
                    partition.directory.note_rename();
                    self.cluster.removals.add(path, delay);
                }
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
    }
}

/// Renames the directory of an unusable replica to `-stray` when its topic is deleted.
fn set_unusable_aside(directory: &LogDirectory, path: &Path) {
    let is_own = partition_dir::exists_with_exact_name(path).unwrap_or_default();
    if is_own && holds_replica(path).unwrap_or_default() {
        match partition_dir::set_aside(path) {
            Ok(aside) => {
                directory.note_rename();
                tracing::warn!(
                    "The topic of the unusable replica {} was deleted. Renamed the directory to {}",
                    path.display(),
                    aside.display()
                );
            }
            Err(error) if error.is_out_of_room() => {
                directory.fail(&error);
                directory.rename_later(path.to_owned(), Mark::Stray);
            }
            Err(error) => tracing::warn!("{error}"),
        }
    }
}
