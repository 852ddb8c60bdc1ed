//! The catalogs of remote segments that this broker has loaded from `__remote_log_metadata`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use kraftig_formats::remote_log::partition_of;
use kraftig_host::sync::lock;
use kraftig_spec::tiering::Catalog;
use kraftig_spec::types::TopicId;

use super::cluster::Key;

/// The loaded partitions of the metadata topic. No other lock is acquired under this one.
#[derive(Debug, Default)]
pub(crate) struct Catalogs(Mutex<Loaded>);

#[derive(Debug, Default)]
struct Loaded {
    /// The number of partitions of the metadata topic.
    count: i32,
    prefixes: BTreeMap<i32, Arc<Prefix>>,
}

/// The result of the first records in a partition of the metadata topic.
#[derive(Clone, Debug)]
pub(crate) struct Prefix {
    /// The id of the metadata topic.
    pub(crate) topic_id: TopicId,
    /// The offset of the next record.
    pub(crate) end: i64,
    pub(crate) partitions: BTreeMap<Key, RemotePartition>,
}

/// A partition that has, or had, remote segments.
#[derive(Clone, Debug)]
pub(crate) struct RemotePartition {
    /// The name of its topic, which may be deleted.
    pub(crate) topic: Arc<str>,
    pub(crate) catalog: Arc<Catalog>,
    /// The offset of the last record that has added a segment.
    pub(crate) last_added: i64,
}

impl Prefix {
    /// Returns the catalog of a partition. It is empty if there are no records about it.
    pub(crate) fn catalog(&self, key: Key) -> Arc<Catalog> {
        self.partitions.get(&key).map_or_default(|partition| partition.catalog.clone())
    }
}

impl Catalogs {
    /// Returns the catalog of a partition if it is loaded. It is never older than an earlier
    /// result, unless the metadata topic has lost records.
    pub(crate) fn get(&self, key: Key) -> Option<Arc<Catalog>> {
        let loaded = lock(&self.0);
        loaded.prefixes.get(&partition_of(key, loaded.count)).map(|prefix| prefix.catalog(key))
    }

    /// Returns a partition of the metadata topic if it is loaded.
    pub(crate) fn prefix(&self, index: i32) -> Option<Arc<Prefix>> {
        lock(&self.0).prefixes.get(&index).cloned()
    }

    /// Replaces one of `count` partitions of the metadata topic. Returns the former value.
    pub(crate) fn publish(&self, index: i32, count: i32, new: Arc<Prefix>) -> Option<Arc<Prefix>> {
        let mut loaded = lock(&self.0);
        loaded.count = count;
        loaded.prefixes.insert(index, new)
    }

    /// Removes a partition of the metadata topic, until it is loaded again.
    pub(crate) fn unload(&self, index: i32) {
        lock(&self.0).prefixes.remove(&index);
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::types::Uuid;

    use super::*;

    #[test]
    fn a_catalog_is_loaded_with_its_own_partition_of_the_metadata_topic() {
        let (catalogs, key) = (Catalogs::default(), (TopicId(Uuid([7; 16])), 0));
        let own = partition_of(key, 2);
        let prefix = Prefix { topic_id: TopicId::default(), end: 0, partitions: BTreeMap::new() };
        assert_eq!(catalogs.get(key), None);
        catalogs.publish(1 - own, 2, Arc::new(prefix.clone()));
        assert_eq!(catalogs.get(key), None);
        catalogs.publish(own, 2, Arc::new(prefix));
        assert_eq!(catalogs.get(key), Some(Arc::default()));
        catalogs.unload(own);
        assert_eq!(catalogs.get(key), None);
    }
}
