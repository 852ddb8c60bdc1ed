//! Traces what an image requires of the replicas: their metadata, and which of them are removed.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::ordmap::DiffItem;
use kraftig_spec::controller::Image;
use kraftig_spec::controller::record::{BROKER_RESOURCE, TOPIC_RESOURCE};
use kraftig_spec::partition::Known;
use kraftig_spec::partition::client_trace::{Line, Partition, Topic};
use kraftig_spec::partition::trace::{Opened, TraceRecord};
use kraftig_spec::types::{DirectoryId, Epoch, Offset};

use crate::storage::hosting::ReplicaManager;
use crate::storage::hosting::found::Replicas;
use crate::storage::shared::TopicConfig;

impl ReplicaManager {
    /// Traces the partitions in use whose metadata or configuration differs between the images.
    pub(in crate::storage::hosting) fn trace_metadata(&self, old: &Image, new: &Image) {
        let Some(tracer) = self.cluster.tracer.get() else { return };
        let changed = self.changed_partitions(old, new);
        if !changed.is_empty() {
            tracer.trace.write_client(|| Line::MetadataApplied(changed));
        }
    }

    /// Traces the logs that a start has found, and that the first image does not need on this
    /// node. Each appears as a replica that is opened and deleted.
    pub(in crate::storage::hosting) fn trace_strays(
        &self,
        directory: DirectoryId,
        strays: &Replicas,
    ) {
        let Some(tracer) = self.cluster.tracer.get() else { return };
        for (topic, replicas) in strays {
            for (partition, found) in replicas {
                let is_stray = found.log.is_ok() || found.is_spare();
                let Some(topic_id) = found.topic_id().filter(|_| is_stray) else { continue };
                let replica = tracer.next_replica();
                let opened = Opened {
                    replica,
                    topic: topic.clone(),
                    topic_id,
                    partition: *partition,
                    directory,
                    high_watermark: Offset::ZERO,
                    log: None,
                };
                tracer.write([TraceRecord::Opened(opened), TraceRecord::Deleted { replica }]);
            }
        }
    }

    fn changed_partitions(&self, old: &Image, new: &Image) -> Vec<(Partition, Known)> {
        let (mut configured, mut are_all_configured) = (BTreeSet::new(), false);
        for change in old.configs.diff(&new.configs) {
            let (DiffItem::Add(resource, _)
            | DiffItem::Remove(resource, _)
            | DiffItem::Update { new: (resource, _), .. }) = change;
            are_all_configured |= resource.resource_type == BROKER_RESOURCE;
            if resource.resource_type == TOPIC_RESOURCE {
                configured.insert(&*resource.name);
            }
        }
        let mut changed = Vec::new();
        let topics: Vec<_> = if are_all_configured || !configured.is_empty() {
            new.topics.values().collect()
        } else {
            let added = old.topics.diff(&new.topics).filter_map(|change| match change {
                DiffItem::Add(_, topic) | DiffItem::Update { new: (_, topic), .. } => Some(topic),
                DiffItem::Remove(..) => None,
            });
            added.collect()
        };
        for topic in topics {
            let is_configured = are_all_configured || configured.contains(&*topic.name);
            let before = old.topics.get(&topic.id).filter(|_| !is_configured);
            if before.is_some_and(|before| Arc::ptr_eq(before, topic)) {
                continue;
            }
            let config = TopicConfig::of(new, &self.settings, self.node_id, &topic.name);
            for (index, partition) in &topic.partitions {
                let is_same = before.and_then(|it| it.partitions.get(index)) == Some(partition);
                if is_same || self.hosted(topic.id, *index).is_none() {
                    continue;
                }
                // Not the conversion of the driver, whose result this is compared with.
                let known = Known {
                    leader: partition.leader,
                    leader_epoch: Epoch(partition.leader_epoch),
                    partition_epoch: partition.partition_epoch,
                    replicas: partition.replicas.clone(),
                    isr: partition.isr.clone(),
                    min_isr: config.min_insync_replicas,
                };
                changed.push(((Topic::Id(topic.id), *index), known));
            }
        }
        changed
    }
}
